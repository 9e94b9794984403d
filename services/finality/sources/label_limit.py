"""Keeps the labels that contracts name within the limit on a job's labels.

The state machine keeps `trigger` and then the labels whose names sort first. If that would drop a named label, ingest
drops other labels in its place. This happens before the input log, so it works under every fold version.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from finality.core.contracts.contract import Contract
from finality.core.event import ORDER_LABEL, TRIGGER
from finality.core.jobs.describing.description import MAX_LABELS, is_plain_name

__all__ = ["labels_named_by", "with_room_for"]

_IN_PREDICATE = re.compile(r"""labels\s*\.\s*(\w+)|labels\s*\[\s*["']([^"']+)["']|["']([^"']+)["']\s+in\s+labels""")
_ROOM = MAX_LABELS - 1  # Ingest can still add `finality.delayed`.


def labels_named_by(contract: Contract) -> Iterator[str]:
    """The labels in a contract's selector, `splitBy`, routes, `sameLabels` and predicates."""
    yield from contract.split_by
    yield from (name for name, _ in contract.labels)
    for wanted, _ in contract.alerts.routes if contract.alerts else ():
        yield from wanted
    predicates = list(contract.predicates.values())
    if contract.terms is not None:
        predicates += contract.terms.conditions.values()
        for term in contract.terms.followed_by.values():
            yield from term.same_labels
    for predicate in predicates:
        yield from map("".join, _IN_PREDICATE.findall(predicate.source))


def with_room_for(labels: dict[str, str], named: Collection[str]) -> dict[str, str]:
    """Drop enough other labels that the label limit will not drop any of those in `named`, which contracts refer to."""
    in_order = sorted(filter(is_plain_name, labels), key=lambda name: (name != TRIGGER, name))
    if not any(name in named or name == ORDER_LABEL for name in in_order[_ROOM:]):  # It links a rerun to its request.
        return labels
    needed = [name for name in in_order if name in named or name == TRIGGER or name.startswith("finality.")]
    others = [name for name in in_order if name not in needed]
    dropped = set(others[max(0, _ROOM - len(needed)) :])
    return {name: value for name, value in labels.items() if name not in dropped}
