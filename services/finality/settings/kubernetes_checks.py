"""Checks the table `[kubernetes]`."""

from __future__ import annotations

import re
from collections.abc import Callable

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import UsageError
from finality.settings.tables import Context

__all__ = ["check_kubernetes"]

_TENANT = re.compile(r"[A-Za-z0-9][-A-Za-z0-9_.]{0,62}")
_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_RESOURCE = re.compile(r"[a-z0-9.-]+/[a-z0-9]+/[a-z0-9-]+")


def check_kubernetes(context: Context, is_safe: Callable[[str], bool]) -> None:
    """Raise `UsageError` for the first invalid setting. `is_safe` checks whether a token may be sent to a URL."""
    options, place = context.kubernetes, f"{context.path}: kubernetes"
    for name in (*options.namespaces, *options.tenants, options.lease):
        if not _NAME.fullmatch(name):
            raise UsageError(f"{place}: {name[:70]!r} is not a Kubernetes name; use a-z, 0-9 and '-'")
    for name in filter(None, (*options.tenants.values(), options.tenant, options.instance)):
        if not _TENANT.fullmatch(name):
            raise UsageError(f"{place}: {name[:70]!r} cannot be part of a job key; use letters, digits and -_.")
    for name in options.resources:
        if not _RESOURCE.fullmatch(name):
            raise UsageError(f"{place}.resources: write {name[:70]!r} as GROUP/VERSION/PLURAL")
    if not _is_watch_timeout(options.watch_timeout):
        raise UsageError(f"{place}.watch_timeout: write whole seconds or minutes from 5s to 99m, such as 30s")
    if options.webhook_listen and not (options.webhook_cert and options.webhook_key):
        raise UsageError(f"{place}.webhook_listen needs webhook_cert and webhook_key")
    if options.url and options.guard != "off":
        raise UsageError(f"{place}.guard needs the site's node reports; remove it, or remove url")
    if options.url and not is_safe(options.url):
        raise UsageError(f"{place}.url must start with https://")


def _is_watch_timeout(text: str) -> bool:
    try:
        seconds, rest = divmod(parse_written_duration(text), 10**9)
    except ValueError:
        return False
    return not rest and 5 <= seconds <= 99 * 60
