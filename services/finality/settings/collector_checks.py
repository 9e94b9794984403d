"""Checks of the tables [collectors.NAME] that their types cannot express."""

from __future__ import annotations

import re
from collections.abc import Callable

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import UsageError
from finality.options import GITHUB_URL, CollectorOptions, SourceOptions
from finality.outbound.proxy_and_tls import DIRECT, ENVIRONMENT, is_proxy_url
from finality.settings.tables import Context

__all__ = ["check_collectors"]

_NAME = re.compile(r"[A-Za-z0-9_-]{1,60}")
_URL = re.compile(r"https?://(?:[\w.-]+|\[[0-9a-fA-F:]+\])(?::[1-9][0-9]{0,4})?(?:/[\w.~%/-]*)?", re.ASCII)
_HTTP = ("url", "token_env", "token_file", "ca_file")
_SETTINGS = {"slurm": ("command",), "jenkins": (*_HTTP, "user")}
_WATCHED = {
    "github": (r"[\w.-]+/[\w.-]+", "repositories, such as acme/shop"),
    "gitlab": (r"[\w.-]+(/[\w.-]+)+", "projects by their paths, such as acme/shop"),
    "slurm": (r"[\w.-]+", "clusters by their names"),
}


def check_collectors(context: Context, is_protected: Callable[[str], bool]) -> None:
    """Raise `UsageError` for the first invalid collector. `is_protected` checks whether a URL may receive a secret."""
    servers: dict[tuple[str, str, str], tuple[str, str]] = {}
    for name, row in context.collectors.items():
        wrong = _wrong_times(row) or _wrong_settings(row) or _wrong_connection(row, is_protected)
        if not _NAME.fullmatch(name):
            wrong = "the name may contain only letters, digits, '-' and '_'"
        source, url = context.sources.get(row.kind, SourceOptions()), (row.url or GITHUB_URL).rstrip("/")
        keys = (row.kind, row.tenant or source.tenant, row.instance or source.instance)
        other, other_url = servers.setdefault(keys, (name, url))
        if other_url != url and row.kind != "temporal":  # Temporal's run IDs are unique across servers.
            wrong = wrong or f"its jobs would get the same keys as those of {other}; give it its own instance"
        if wrong:
            raise UsageError(f"{context.path}: collectors.{name}: {wrong}")


def _wrong_times(row: CollectorOptions) -> str:
    for setting in ("interval", "overlap", "max_lag", "backfill"):
        text = getattr(row, setting)
        try:
            if not 10**9 <= parse_written_duration(text) <= 366 * 86_400 * 10**9:
                return f"{setting} must be between 1s and 366d"
        except ValueError as error:
            return f"{setting} {text!r} {error}"
    return (
        ""
        if parse_written_duration(row.max_lag) > parse_written_duration(row.interval)
        else "max_lag must be longer than interval"
    )


def _wrong_settings(row: CollectorOptions) -> str:
    for setting in (*_HTTP, "user", "command"):
        if getattr(row, setting) and setting not in _SETTINGS.get(row.kind, _HTTP):
            return f"the kind {row.kind} has no setting {setting}; remove it"
    pattern, what = _WATCHED.get(row.kind, (r".+", "names that are not empty"))
    is_missing = not row.watch and row.kind in ("github", "gitlab")
    if is_missing or not all(re.fullmatch(pattern, entry, re.ASCII) for entry in row.watch):
        return f"watch must list {what}"
    return ""


def _wrong_connection(row: CollectorOptions, is_protected: Callable[[str], bool]) -> str:
    url, has_token = row.url or (GITHUB_URL if row.kind == "github" else ""), bool(row.token_env or row.token_file)
    if row.kind != "slurm" and not _URL.fullmatch(url):
        return "url must be the server's address without a login, such as https://ci.example.com"
    if row.token_env and row.token_file:
        return "set either token_env or token_file"
    if has_token and not is_protected(url):
        return "url must start with https://, because the token is sent to it"
    if row.kind == "jenkins" and has_token != bool(row.user):
        return "set both user and a token, or neither"
    if row.proxy not in (DIRECT, ENVIRONMENT) and not is_proxy_url(row.proxy):
        return f'proxy must be "{DIRECT}", "{ENVIRONMENT}" or a URL such as http://proxy.example.com:3128'
    return ""
