"""Warns about jobs that a contract does not select only because of invisible characters in a name."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.glob import Glob
from finality.core.job_key import parse_job_key
from finality.core.plurals import counted
from finality.sources.lookalike_names import spelled_out, visible

__all__ = ["near_misses"]

_MAX_WARNINGS = 10


def near_misses(contracts: Sequence[Contract], unselected: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return the warnings. `unselected` has the latest entry of each job that no contract selects."""
    patterns = [("series", one, one.series) for one in contracts if one.series]
    patterns += [("name", one, one.names) for one in contracts if one.names]
    cleaned = [(field, contract, own, Glob(visible(own.pattern))) for field, contract, own in patterns]
    odd = [row for row in cleaned if row[2].pattern != row[3].pattern]
    found: Counter[tuple[str, str, str, str]] = Counter()
    for entry in unselected:
        looks = {field: visible(entry.get(field, "")) for field in ("series", "name")}
        is_plain = all(text == entry.get(field, "") for field, text in looks.items())
        for field, contract, own, plain in odd if is_plain else cleaned:
            text = entry.get(field, "")
            if text and plain.matches(looks[field]) and not own.matches(text) and _fits(contract, entry["job"]):
                found[contract.name, field, text, own.pattern] += 1
    return list(_warnings(found))


def _fits(contract: Contract, job: str) -> bool:
    key = parse_job_key(job)
    return contract.tenant == key.tenant and contract.source in (None, key.source) and contract.kind in (None, key.kind)


def _warnings(found: Counter[tuple[str, str, str, str]]) -> Iterator[str]:
    for (contract, field, text, pattern), count in found.most_common(_MAX_WARNINGS):
        yield (
            f"{contract}: it does not select {counted(count, 'job')} with the {field} {spelled_out(text)}, which "
            f"differs from {spelled_out(pattern)} only by invisible characters; correct the name or the selector"
        )
