"""Compares a replicated `input` or `log` partition with its source, record by record.

Every record accepted at the source must be accepted at the target in the same order, with the same key, value, headers
and timestamp. Only the copy header may differ. Duplicates are harmless, but are reported too.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from typing import NamedTuple

from finality.core.log.partition_copy import Tail, carried
from finality.core.records import Record
from finality.verify.copy_end import CopyEnd
from finality.verify.findings import CheckFailure, compare_sequences


class CopyReport(NamedTuple):
    """The result of checking a copy.

    `twice` lists the accepted positions that occur more than once in the target. `places` has the numbers of accepted
    records at the source and at the target.
    """

    findings: list[CheckFailure]
    twice: list[int]
    places: tuple[int, int]


def check_copy(
    what: str, source: Tail, target: Tail, source_records: Iterable[Record], target_records: Iterable[Record]
) -> CopyReport:
    """Compare a whole partition with its replica at another site. A replica that only lags is reported as BEHIND.

    `source` and `target` validate the two sides' records from their start, and `what` names the partition in messages.
    """
    wanted: list[Hashable] = ["nothing"]  # a placeholder, because positions count from 1
    wanted += [_content(record) for record in source_records if not source.take(record)]
    found: list[Hashable] = wanted[:1]
    end = CopyEnd()
    for record in target_records:
        if target.take(record):
            end.refused(record, target.place)
        else:
            found.append(_content(record))
    findings = compare_sequences(wanted, found, f"{what}, place")
    why = end.why(target.place)
    if findings and findings[0].name == "BEHIND" and why:
        findings = [CheckFailure(why, f"{what}, place {target.place + 1}", "nothing counts from there on")]
    return CopyReport(findings, end.twice, (source.place, target.place))


def _content(record: Record) -> Hashable:
    return record.key, record.value, tuple(carried(record.headers)), record.timestamp
