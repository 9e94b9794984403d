"""Checks of the table `failover`."""

from __future__ import annotations

import re

from finality.core.errors import UsageError
from finality.core.plurals import counted
from finality.settings.flattened import without_login
from finality.settings.process_checks import check_range
from finality.settings.tables import Context


def check_failover(context: Context) -> None:
    """Raise `UsageError` for the first invalid setting."""
    options = context.failover
    check_range(context, "failover.max_lag", options.max_lag, "1d", "5s")
    check_range(context, "failover.stop_grace", options.stop_grace, "1d")
    if not options.is_on:
        return
    where = f"{context.path}: failover.witness"
    if len(context.sites) != 2:
        sites = counted(len(context.sites), "site")
        raise UsageError(f"{where} needs exactly two sites, but the file has {sites}; remove it until there are two")
    if len(options.witness.all) > 1:
        raise UsageError(f"{where} must be one Redis; set url instead of urls")
    for name, site in context.sites.items():
        if not site.redis.all:
            raise UsageError(f"{where} needs the Redis of both sites; set sites.{name}.redis.url")
        if site.fed_by != "copier":
            raise UsageError(f"{where} cannot be used, because a mirror feeds {name}, which therefore cannot take over")
        if _server(options.witness.all[0]) in map(_server, site.redis.all):
            raise UsageError(f"{where} is the Redis of {name}, and would be lost with it; use one at a third place")


def _server(url: str) -> str:
    """Return a URL without its credentials and the number of its database."""
    return re.sub(r"/[0-9]*$", "", without_login(url))
