"""Simulates takeovers: the operator's commands, and the invariants that must then hold.

| kind | what happens |
| --- | --- |
| planned | the command goes to the active site's control topic, and to the other site's once the copy is complete |
| lost | the active site is dead and its brokers are unreachable until the faults end; the other is made active |
| cut | the same, but the old site keeps running and still considers itself active |
| hasty (only in an explicit fault list) | the other site is made active although the active one is healthy |

In a series, each takeover starts as early as `next_takeover.py` allows.

A kind such as `cut at copy.submitted` waits until any process reaches that step, for at most the fault's span.
"""

from __future__ import annotations

from finality.core.log.accept_input import InputTip, accept_input
from finality.core.log.commands import decode_command
from finality.core.log.partition_copy import carried
from finality.core.log.reissued_commands import to_give_again
from finality.core.records import COMMAND, KIND, Record
from finality.lab.simulation.check_output_topics import check_output_topics
from finality.lab.simulation.next_takeover import prepare_takeover
from finality.lab.simulation.operator import command, control_of, record_epoch
from finality.lab.simulation.places import Place, Takeover
from finality.lab.simulation.scheduler import MS, SECOND
from finality.lab.simulation.simulated_site import PARTITIONS, STANDBY, TAKERS, VOTERS, SimulatedSite
from finality.verify import CheckFailure, LogReport, check_log

TAKEOVERS = ("planned", "lost", "cut")
_FOREVER = 2**62
_UNTOLD = 6 * SECOND
_ENDS_WITHIN = 4 * SECOND  # A process that has just started reads everything first.


def take_over(site: SimulatedSite, kind: str) -> None:
    """Start a takeover of the given kind after those that are waiting, unless all faults have ended by then.

    Even the first may have to wait, because the real command is refused under fold version 1.
    """
    site.waiting_takeovers.append(kind)
    if len(site.waiting_takeovers) == 1:
        _start_waiting(site)


def _start_waiting(site: SimulatedSite) -> None:
    while site.waiting_takeovers and not site.met_at:
        if not prepare_takeover(site, site.waiting_takeovers[0], has_all_commands(site)):
            site.world.after(100 * MS, lambda: _start_waiting(site))
            return
        _start(site, site.waiting_takeovers.pop(0))


def _start(site: SimulatedSite, kind: str) -> None:
    takeover = Takeover(kind, len(site.takeovers) + 2, site.leading, site.other)
    site.world.note(f"takeover.{kind}")
    if site.takeovers:
        site.world.note(f"takeover.{kind}.after.{site.takeover}")
    if takeover.is_forced and all(tip.boot[:2] in _voters_of(site, takeover.new) for tip in site.tips(takeover.new)):
        site.world.note("takeover.to_last_leader")
    site.takeovers.append(takeover)
    if takeover.is_forced:
        record_epoch(takeover.new.cluster, takeover)
        _give_again(site, takeover)
    else:
        record_epoch(takeover.old.cluster, takeover)
        _tell_when_copied(site, takeover)
    for name in TAKERS:
        if name not in site.names:
            site.names = (*site.names, name)
            site.start(name)
    if kind in ("lost", "cut"):
        _part(site, takeover)


def _voters_of(site: SimulatedSite, place: Place) -> tuple[str, ...]:
    return STANDBY if place is site.second else VOTERS


def _part(site: SimulatedSite, takeover: Takeover) -> None:
    """Cut all links between the sites."""
    for name in list(site.processes):
        process = site.processes[name]
        if name[0] in "bc":
            process.kafka.cut_until = _FOREVER  # A copier's `kafka` link leads to the site that it reads from.
        else:
            process.far.cut_until = _FOREVER
            if takeover.kind == "lost" and site.place_of(name) is takeover.old:
                site.kill(name)


def _tell_when_copied(site: SimulatedSite, takeover: Takeover) -> None:
    """Append the command to the new site's control topic once every partition of its log contains it."""
    if takeover is not site.takeovers[-1]:
        return
    if site.has_led(takeover.new):
        record_epoch(takeover.new.cluster, takeover)
    else:
        site.world.after(100 * MS, lambda: _tell_when_copied(site, takeover))


def _give_again(site: SimulatedSite, takeover: Takeover) -> None:
    """Reissue the commands that only some partitions had processed, once copying has ended in all partitions."""
    place = takeover.new
    start = (takeover.epoch, 0)
    commands = [_commands_in(place, partition) for partition in range(PARTITIONS)]
    if not all(max(rows, default=(0, 0)) >= start for rows in commands):
        site.world.after(100 * MS, lambda: _give_again(site, takeover))
        return
    before = [{at: value for at, value in rows.items() if at < start} for rows in commands]
    for missing in to_give_again((), before, _commands_of_epoch(site)):
        site.world.note("takeover.given_again", missing.op)
        command(place.cluster, **{name: getattr(missing, name) for name in missing.__struct_fields__[2:]})


def _commands_of_epoch(site: SimulatedSite) -> list[bytes]:
    """Return the commands of the latest epoch in the active site's control topic."""
    epoch = len(site.takeovers) + 1
    return [row.value for row in control_of(site.leading.cluster).commands if row.place[0] == epoch]


def _commands_in(place: Place, partition: int) -> dict[tuple[int, int], bytes]:
    """Return the accepted commands in a partition's input, by epoch and number."""
    found: dict[tuple[int, int], bytes] = {}
    for record in accepted_input(place, partition):
        known = decode_command(record.value or b"") if (KIND, COMMAND) in record.headers else None
        if known is not None and record.value is not None:
            found.setdefault((known.epoch, known.number), record.value)
    return found


def has_all_commands(site: SimulatedSite) -> bool:
    """Return whether all partitions of the active site have the same contracts, including all of its epoch."""
    wanted = set(map(_contract, _commands_of_epoch(site)))
    found = [set(map(_contract, _commands_in(site.leading, number).values())) for number in range(PARTITIONS)]
    return all(row == found[0] and row >= wanted for row in found)


def _contract(value: bytes) -> bytes:
    known = decode_command(value)
    return bytes(known.document) if known is not None else b""


def meet_again(site: SimulatedSite) -> None:
    """Record that the sites are connected again.

    The old site's control topic gets the failover command only after a delay, so that its services have to learn of the
    failover from the other site.
    """
    site.met_at = site.world.now
    site.world.after(_UNTOLD, lambda: _tell_old_site(site))


def _tell_old_site(site: SimulatedSite) -> None:
    if site.takeovers and site.takeovers[-1].is_forced:
        record_epoch(site.other.cluster, site.takeovers[-1])


def accepted_input(place: Place, partition: int) -> list[Record]:
    """Return the input records that a site accepts, as if each had been written there rather than copied."""
    tip = InputTip()
    found = []
    for record in place.cluster.topics["input"][partition].records:
        answer = accept_input(record.key, record.value, record.headers, tip, place.home)
        if not isinstance(answer, str):
            tip = answer.tip
            found.append(Record(partition, record.offset, record.key, record.value, carried(record.headers)))
    return found


def _has_just_woken(site: SimulatedSite, author: str, at: int) -> bool:
    """Return whether the process has just resumed.

    If paused during an append, it completes that before it reads anything.
    """
    process = site.processes.get(author.partition(".")[0])
    return process is not None and 0 <= at - process.wakes_at < SECOND


def check_passed_on(site: SimulatedSite, takeover: Takeover, partition: int, new: LogReport) -> list[CheckFailure]:
    """Check that the old site's log and output topics are consistent after a failover.

    After a planned switchover, it must also be a prefix of the new site's log, and must end with the epoch command.
    """
    old = takeover.old
    topics = old.cluster.topics
    report = check_log(
        site.genesis, partition, old.home, *(topics[name][partition].records for name in ("input", "log"))
    )
    findings = report.findings + check_output_topics(site, old, partition, report.attested)
    findings = [row._replace(place=f"old site, {row.place}") for row in findings]
    # Input after the end of this log is certified by the new site.
    findings = [row for row in findings if row.name != "BEHIND"]
    if old not in site.places:  # Its projector was stopped when the site got new topics.
        findings = [row for row in findings if row.name != "PLAIN_BEHIND"]
    if takeover.is_forced:
        place = topics["log"][partition]
        late = [  # A process cannot recall a record that the network still holds.
            at
            for at, author in zip(place.sent, place.authors, strict=True)
            if at > site.met_at + _ENDS_WITHIN and not _has_just_woken(site, author, at)
        ]
        lasts = late and site.met_at and late[0] < site.met_at + _UNTOLD
        return findings + (
            [CheckFailure("GOES_ON", f"partition {partition}", "the old site writes on")] if lasts else []
        )
    rows, others = ([(row.number, row.chain) for row in found.attested] for found in (report, new))
    if rows != others[: len(rows)]:
        findings.append(CheckFailure("FORKED", f"partition {partition}", "after a planned takeover"))
    if b'"op":"epoch"' not in report.attested[-1].entry:
        findings.append(CheckFailure("NOT_ENDED", f"partition {partition}", "the old site's log ends elsewhere"))
    return findings
