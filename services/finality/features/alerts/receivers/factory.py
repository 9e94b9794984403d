"""Builds receivers from their configuration."""

from __future__ import annotations

from finality.core.errors import UsageError
from finality.features.alerts.receivers.alertmanager import Alertmanager
from finality.features.alerts.receivers.apprise import Apprise
from finality.features.alerts.receivers.interface import Kind
from finality.features.alerts.receivers.mail import Mail
from finality.features.alerts.receivers.pagerduty import PagerDuty
from finality.features.alerts.receivers.plugin import PluginReceiver
from finality.features.alerts.receivers.slack import Slack
from finality.features.alerts.receivers.slack_bot import SlackBot
from finality.features.alerts.receivers.standard_webhook import StandardWebhook
from finality.features.alerts.receivers.teams import Teams
from finality.formats.text_files import read_text_file
from finality.settings import ReceiverOptions


def kind_of(name: str, options: ReceiverOptions, destination: str = "") -> Kind:
    """Build a receiver from its settings, to send to its own recipients or to `destination`.

    Raises `UsageError` for an unusable key.
    """
    key = key_of(name, options)
    recipients = (destination,) if destination else options.recipients
    try:
        if options.kind == "plugin":
            return PluginReceiver(options.plugin)
        if options.kind == "pagerduty":
            return PagerDuty(options.url, key)
        if options.kind == "alertmanager":
            return Alertmanager(options.url)
        if options.is_slack_bot:
            return SlackBot(options.url, key, "".join(recipients))
        if options.kind == "slack":
            return Slack(options.url)
        if options.kind == "teams":
            return Teams(options.url)
        if options.kind == "apprise":
            return Apprise(options.url)
        if options.kind == "email":
            return Mail(options.url, key, options.sender, recipients)
        return StandardWebhook(options.url, key)
    except UsageError as error:
        raise UsageError(f"alerts.receivers.{name}: {error}") from None


def key_of(name: str, options: ReceiverOptions) -> str:
    """A receiver's key, from the settings or from its file. Raises `UsageError`."""
    place = f"alerts.receivers.{name}: key_file {options.key_file}"
    if not options.key_file:
        return options.key
    try:
        key = read_text_file(options.key_file).strip()
    except OSError as error:
        raise UsageError(f"{place} cannot be read: {error.strerror}") from None
    if not key:
        raise UsageError(f"{place} is empty")
    return key
