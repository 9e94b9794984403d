"""Warns about receivers and series that a contract refers to but that do not exist.

The validator publishes the names in the notes, because the process that applies a contract may have neither its
settings nor its index.
"""

from __future__ import annotations

import time
from collections import abc
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from difflib import get_close_matches
from heapq import nlargest
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import msgspec

from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.document import After, FollowedBy
from finality.core.errors import FinalityError
from finality.core.note_collections import Collection
from finality.core.notes import Notes
from finality.core.series_aliases import NO_ALIASES, RENAMES, Aliases, aliases_of
from finality.features.series.overview import named_series
from finality.features.series.records import SHARES
from finality.features.series.settings_lookup import Registry
from finality.index.read_index import IndexReader
from finality.index.series_queries import series_names
from finality.options import ReceiverOptions

if TYPE_CHECKING:
    from finality.site.open_site import OpenSite


_MAX_SERIES = 5_000
_MAX_BYTES = 300_000
_BYTES_PER_S = 200  # A long list that keeps changing is written less often.
_REUSE_S = 2  # The contracts of one folder share a read of the notes.
_ONLY = "configured"


class _Receivers(msgspec.Struct, frozen=True):
    """The tenants of each receiver. An empty list stands for all."""

    tenants: dict[str, tuple[str, ...]]


class _Series(msgspec.Struct, frozen=True):
    """A tenant's series. `names` is None if there are too many. The note is not replaced before `until` (s UTC)."""

    names: list[str] | None
    until: int = 0


RECEIVER_NAMES = Collection("receiver-names", _Receivers, key=_ONLY, about="The names of the validator's receivers")
SERIES_NAMES = Collection("series-names", _Series, key="TENANT", about="The names of a tenant's series")
_KINDS: tuple[Collection[Any], ...] = (RECEIVER_NAMES, SERIES_NAMES, SHARES, RENAMES)


def publish_names(jobs: IndexReader, receivers: Mapping[str, ReceiverOptions], notes: Notes, now: int) -> None:
    """Publish the receiver and series names that have changed to the notes topic. `now` is in ns UTC."""
    if RECEIVER_NAMES.get(notes, _ONLY, now) != (own := _tenants_of(receivers)):
        RECEIVER_NAMES.put(notes, _ONLY, own, now)
    for tenant, found in jobs.ask(series_names, _MAX_SERIES).items():
        size = len(msgspec.json.encode(found))
        old = SERIES_NAMES.get(notes, tenant, now)
        names = found if size <= _MAX_BYTES else None
        if old is None or (old.names != names and old.until <= now // 10**9):
            SERIES_NAMES.put(notes, tenant, _Series(names, now // 10**9 + size // _BYTES_PER_S), now)


def name_warnings(
    site: OpenSite, contract: Contract, others: Sequence[Contract], notes: Notes | None = None
) -> list[Fault]:
    """Like `unknown_names`, with the site's configuration, and with its notes unless they are given."""
    terms = contract.terms
    if not (contract.alerts and contract.alerts.routes) and not (terms and (terms.upstream or terms.followed_by)):
        return []
    return unknown_names(contract, others, site.context.alerts.receivers, notes or _RECENT.read(site), time.time_ns())


def aliases_at(site: OpenSite, notes: Notes | None = None) -> Aliases:
    """Return the former names of series from the site's notes, unless these are given or cannot be read."""
    notes = notes or _RECENT.read(site)
    return aliases_of(notes, time.time_ns()) if notes else NO_ALIASES


def unknown_names(
    contract: Contract,
    others: Sequence[Contract],
    configured: Mapping[str, ReceiverOptions],
    notes: Notes | None,
    now: int,
) -> list[Fault]:
    """Return warnings about unknown names. They are not errors, because a name may exist later.

    `notes` is None if they cannot be read.
    """
    published = RECEIVER_NAMES.get(notes, _ONLY, now) if notes else None
    tenants = _tenants_of(configured).tenants | (published.tenants if published else {})
    usable = [name for name, only in tenants.items() if not only or contract.tenant in only]
    found = list(_receiver_faults(contract, usable)) if configured or published else []
    return [*found, *_series_faults(contract, others, notes, now)] if notes else found


def _receiver_faults(contract: Contract, usable: list[str]) -> Iterator[Fault]:
    for number, (_, names) in enumerate(contract.alerts.routes if contract.alerts else ()):
        for name in [name for name in names if name not in usable]:
            reason = f"names {name!r}, which is not a receiver of tenant {contract.tenant}"
            advice = _suggestion(name, usable) or "add it to alerts.receivers in the site's configuration"
            yield Fault(("spec", "alerts", "routes", number, "receivers"), reason, advice, warning=True)


def _series_faults(contract: Contract, others: Sequence[Contract], notes: Notes, now: int) -> Iterator[Fault]:
    if (terms := contract.terms) is None:
        return
    names = (SERIES_NAMES.get(notes, contract.tenant, now) or _Series([])).names
    known = {*(names or ()), *(named_series(one) for one in (contract, *others) if one.tenant == contract.tenant)}
    aliases = aliases_of(notes, now)
    fields: dict[str, abc.Collection[After | FollowedBy]] = {
        "after": terms.upstream,
        "followedBy": terms.followed_by.values(),
    }
    for field, rows in fields.items():
        for number, term in enumerate(rows):
            place = ("spec", field, number, "series")
            if isinstance(term, After) and term.tenant and term.tenant != contract.tenant:
                if contract.tenant not in Registry(notes, lambda: now).shared_with(term.tenant, term.series):
                    reason = f"is {term.series!r}, which tenant {term.tenant} does not share with {contract.tenant}"
                    yield Fault(place, reason, "check 'finality series shared', or ask them to share it", warning=True)
            elif (
                aliases.current(contract.tenant, term.series) not in known
                and term.series not in known
                and names is not None
            ):
                reason = f"is {term.series!r}, which has no known run in tenant {contract.tenant} yet"
                advice = _suggestion(term.series, known) or "check the name with 'finality series list'"
                yield Fault(place, reason, advice, warning=True)


def _suggestion(name: str, known: abc.Collection[str]) -> str:
    """Suggest a similar name. Only those with the most letter pairs in common are compared, because that is slow."""
    pairs = set(pairwise(name))
    likely = nlargest(
        10, sorted(known), key=lambda other: len(pairs.intersection(pairwise(other))) / max(len(name), len(other))
    )
    return "".join(f"did you mean {near!r}?" for near in get_close_matches(name, likely, 1, 0.7))


def _tenants_of(receivers: Mapping[str, ReceiverOptions]) -> _Receivers:
    return _Receivers({name: one.tenants for name, one in receivers.items() if not one.has_only_destinations})


class _RecentNotes:
    """Caches the notes that the warnings need. It keeps no others, because all notes together can be large."""

    _last: tuple[OpenSite | None, float, Notes | None] = (None, 0, None)

    def read(self, site: OpenSite) -> Notes | None:
        from finality.kafka.notes_topic import read_notes

        known, until, notes = self._last
        if known is not site or time.monotonic() >= until:
            notes = None
            with suppress(FinalityError):
                everything = read_notes({site.name: site.kafka}, site.names)[0]
                notes = Notes()
                for kind in _KINDS:
                    for ident, document in kind.all(everything, time.time_ns()).items():
                        kind.put(notes, ident, document, 0, share=None)
            self._last = (site, time.monotonic() + _REUSE_S, notes)
        return notes


_RECENT = _RecentNotes()
