"""Checks what the consumers of the output topics rely on across a takeover.

| finding | invariant |
| --- | --- |
| WITHDRAWN | every record that the new site has published, also as a standby, is in the final history (I14) |
| SAME_ID | from fold version 6 on, no `ce_id` names two entries, at whichever sites they were published (I15) |
| FILLER | each output partition of the new site announces each takeover once, with its epoch and site |
| CONTINUES_AFTER | the filler names the last index before the command, up to which both histories are identical |

Each site's history is recomputed from its input. Its certified log would not do, because the projector reads that log,
and would agree with it even if the site could not continue from it.
"""

from __future__ import annotations

from collections.abc import Iterator

from finality.core.log.accept_input import Home
from finality.core.names import PLAIN_TOPICS
from finality.lab.simulation.check_output_topics import (
    HistoryEntry,
    Published,
    header_of,
    history_of,
    projection_of,
    published,
)
from finality.lab.simulation.places import Place
from finality.lab.simulation.simulated_site import PARTITIONS, SimulatedSite
from finality.verify import CheckFailure
from finality.verify.refold import Refold

_SHOWN = 3


def check_takeover_outputs(site: SimulatedSite) -> list[CheckFailure]:
    """Check the output topics of both sites, in all their generations, after the last takeover.

    This also counts what the checks had to work on, since they prove little without a fork. `outputs.kept` counts the
    records that the new site published as a standby, `outputs.withdrawn.N` the old site's records of fold version N
    that the final history lacks, and `outputs.same_id` the IDs that name two entries.
    """
    findings: list[CheckFailure] = []
    steps = site.world.steps
    for name in [name for name in steps if name.startswith("outputs.")]:  # The checks may run several times.
        del steps[name]
    places = {place.home: place for row in site.takeovers for place in (row.old, row.new)}
    for partition in range(PARTITIONS):
        histories = {home: _recompute(site, place, partition) for home, place in places.items()}
        for takeover in site.takeovers:
            history = projection_of(site, partition, histories[takeover.new.home])
            kept = {record for records in history.values() for record in records}
            if takeover.is_forced or takeover is site.takeovers[-1]:
                findings += _check_withdrawn(takeover.new, partition, kept)
                lost = _all_published(takeover.old, partition) - kept
                steps.update(f"outputs.withdrawn.{_fold_of(histories[takeover.old.home], record)}" for record in lost)
        findings += _check_ids(site, partition, [(places[home], rows) for home, rows in histories.items()])[:_SHOWN]
        findings += list(_check_fillers(site, partition, histories))[:_SHOWN]
        steps.update(
            "outputs.kept"
            for topic in PLAIN_TOPICS
            for record in site.leading.cluster.topics[topic][partition].records
            if header_of(record, "fn-standby")
        )
    return findings


def _check_withdrawn(new: Place, partition: int, kept: set[Published]) -> list[CheckFailure]:
    return [
        CheckFailure("WITHDRAWN", f"partition {partition}, index {record.number}", f"{record.id} was published")
        for record in sorted(_all_published(new, partition) - kept)[:_SHOWN]
    ]


def _recompute(site: SimulatedSite, place: Place, partition: int) -> list[HistoryEntry]:
    refold = Refold(site.genesis, partition, *place.home)
    records = place.cluster.topics["input"][partition].records
    rows = [row for record in records for row in refold.feed_input(record.key, record.value, record.headers)]
    return list(history_of(site, [(row["entry"], row["chain"]) for row in rows]))


def _all_published(place: Place, partition: int) -> set[Published]:
    return {record for topic in PLAIN_TOPICS for record in published(place, topic, partition)}


def _fold_of(history: list[HistoryEntry], record: Published) -> int:
    """Return the fold version of a record's entry, or 0 if the history ends before it."""
    return history[record.number - 1].fold if record.number <= len(history) else 0


def _check_ids(
    site: SimulatedSite, partition: int, histories: list[tuple[Place, list[HistoryEntry]]]
) -> list[CheckFailure]:
    """Find the IDs that name two entries. Only entries from before fold version 6 may share one."""
    named: dict[str, dict[Published, int]] = {}
    for place, history in histories:
        for record in sorted(_all_published(place, partition)):
            named.setdefault(record.id, {})[record] = _fold_of(history, record)
    shared = {record_id: folds for record_id, folds in named.items() if len(folds) > 1}
    site.world.steps.update("outputs.same_id" for _ in shared)
    return [
        CheckFailure("SAME_ID", f"partition {partition}", f"{record_id} names two entries")
        for record_id, folds in shared.items()
        if max(folds.values()) >= 6
    ]


def _check_fillers(
    site: SimulatedSite, partition: int, histories: dict[Home, list[HistoryEntry]]
) -> Iterator[CheckFailure]:
    new = site.leading
    final = histories[new.home]
    takeovers = [row for row in final if row.is_takeover]
    wanted = [(str(row.number), str(row.document["epoch"]), row.document["site"]) for row in takeovers]
    for topic in PLAIN_TOPICS:
        where = f"{topic}, partition {partition}"
        records = new.cluster.topics[topic][partition].records
        fillers = [record for record in records if header_of(record, "fn-continues-after")]
        found = [tuple(header_of(one, name) for name in ("fn-index", "fn-epoch", "fn-active-site")) for one in fillers]
        if found != wanted:
            yield CheckFailure("FILLER", where, f"{found} instead of {wanted}")
            continue
        for takeover, filler in zip(takeovers, fillers, strict=True):
            index = int(header_of(filler, "fn-continues-after"))
            former = histories[site.takeovers[takeover.document["epoch"] - 2].old.home]
            # A site that is lost during a switchover to it may lack the end of the history that it was to continue.
            has_led = takeover.document["epoch"] == 2 or any(
                row.is_takeover and row.document["epoch"] == takeover.document["epoch"] - 1 for row in former
            )
            shared = index if has_led else min(index, len(former))
            if former[:shared] != final[:shared]:
                yield CheckFailure("CONTINUES_AFTER", where, f"the histories already differ at index {index}")
            elif index != (last := _last_before(final, takeover)):
                yield CheckFailure("CONTINUES_AFTER", where, f"{index} instead of {last}")


def _last_before(history: list[HistoryEntry], takeover: HistoryEntry) -> int:
    """Return the last index before the entries of an epoch command, which may begin with lists of source positions."""
    index = takeover.number - 1
    while index and history[index - 1].document.get("op") == "sources":
        index -= 1
    return index
