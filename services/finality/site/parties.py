"""Connects to the three parties of the automatic failover, and changes their grants on behalf of a person."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from contextlib import closing

from msgspec.structs import replace

from finality.core.backing import MAJORITY, WITNESS, Grant
from finality.core.contracts.format_durations import rounded_duration
from finality.core.errors import Failed, FinalityError
from finality.core.names import Names
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.redis.grant_store import GrantStore
from finality.settings import Context
from finality.site.open_site import OpenSite, options_of_table

BACK_COMMAND = "finality site back --fenced 'why the other site cannot run'"
_TRIES = 10  # The voters write several times a second.

Answers = dict[str, Grant | FinalityError]


def party_name(party: str) -> str:
    """Return a party's name for messages."""
    return "the witness" if party == WITNESS else f"the Redis of {party}"


def open_parties(context: Context, nonce: str) -> dict[str, GrantStore]:
    """Return the store of each party, without connecting. `nonce` comes from the installation's genesis."""
    tables = {name: row.redis for name, row in context.sites.items()} | {WITNESS: context.failover.witness}
    names = Names.of(context.namespace)._replace(namespace=f"{context.namespace}.{nonce[:8]}")
    return {
        party: GrantStore(table.all[0], options_of_table(context, table), names.grant(party))
        for party, table in tables.items()
    }


def read_grants(site: OpenSite) -> Answers:
    """Return the grant of each party, or why it could not be read."""
    return _ask_all(site, lambda party, store: store.read())


def change_grants(site: OpenSite, change: Callable[[str, Grant], Grant]) -> Answers:
    """Change the grant of each party that answers, and return the results."""

    def write(party: str, store: GrantStore) -> Grant:
        grant = store.write(None)
        for _ in range(_TRIES):
            wanted = change(party, grant)
            if wanted == grant or (grant := store.write(wanted)) == wanted:
                return grant
        raise Failed(f"{party_name(party)} was busy; run the command again")

    return _ask_all(site, write)


def back_alone(site: OpenSite, epoch: int) -> None:
    """Back the active site on a person's word, until two parties do. Raises if its own Redis rejects that."""

    def change(party: str, grant: Grant) -> Grant:
        return replace(grant, epoch=min(grant.epoch, epoch), alone_in=epoch if party == site.name else 0)

    answer = change_grants(site, change)[site.name]
    if isinstance(answer, FinalityError):
        raise answer


def suspension(grants: Iterable[Grant], now_ms: int) -> str:
    """Return why the automatic failover is suspended, or ""."""
    rows = list(grants)
    if any(row.alone_in for row in rows):
        return "a person has backed the active site"
    for reason, until_ms in (
        ("a command has paused it", max((row.paused_until_ms for row in rows), default=0)),
        ("a voter of the active site was stopped", max((row.stopped_until_ms for row in rows), default=0)),
    ):
        if until_ms > now_ms:
            return f"{reason}, for another {rounded_duration(max(until_ms - now_ms, 1000) * 10**6)}"
    return ""


def readiness_line(site: OpenSite) -> str:
    """Return the state of the automatic failover, for the status. It names no server."""
    answers = read_grants(site)
    grants = [answer for answer in answers.values() if isinstance(answer, Grant)]
    silent = [party_name(party) for party, answer in answers.items() if not isinstance(answer, Grant)]
    if len(grants) < MAJORITY and not any(row.alone_in for row in grants):
        return (
            f"a site that reaches neither {' nor '.join(silent)} publishes no outcomes "
            f"(if the other site is stopped, run: {BACK_COMMAND})"
        )
    if silent:
        return f"automatic failover cannot use {' or '.join(silent)}"
    reason = suspension(grants, time.time_ns() // 10**6)
    return f"automatic failover is suspended, because {reason}" if reason else "automatic failover is on"


def _ask_all(site: OpenSite, ask: Callable[[str, GrantStore], Grant]) -> Answers:
    stores = open_parties(site.context, site.genesis.nonce)

    def answer(party: str) -> Grant | FinalityError:
        try:
            with closing(stores[party]) as store:
                return ask(party, store)
        except FinalityError as error:
            return error

    return dict(zip(stores, map_concurrently(answer, stores), strict=True))
