"""The second site takes over in a simulated run: what a person orders, and what then must hold.

| kind | what happens |
| --- | --- |
| planned | the command goes into the control topic of the site that leads; the other site's gets it once copied |
| lost | the first site is dead, and nobody reaches its brokers until faults end; the second one is told to lead |
| cut | the same, but the first site lives on, and everybody there believes to lead |
| hasty (only in a list of faults) | the second site is told to lead while nothing is wrong with the first |
"""

from __future__ import annotations

from finality.core.hashing import encode
from finality.core.log.accept_input import InputTip, accept_input
from finality.core.log.commands import CommandRecord, decode_command
from finality.core.log.control_topic import ControlLog
from finality.core.log.copying import carried
from finality.core.log.given_again import to_give_again
from finality.core.log.read_entries import LogView
from finality.core.records import COMMAND, KIND, Record
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.operator import command
from finality.lab.simulation.simulated_site import PARTITIONS, TAKERS, Place, SimulatedSite
from finality.lab.simulation.world import MS, SECOND
from finality.verify import Finding, LogReport, check_log

__all__ = [
    "TAKEOVERS",
    "accepted_input",
    "check_passed_on",
    "control_of",
    "has_all_commands",
    "meet_again",
    "take_over",
]

TAKEOVERS = ("planned", "lost", "cut")
_FOREVER = 2**62
_UNTOLD = 6 * SECOND
_ENDS_WITHIN = 4 * SECOND  # a process that just began reads everything first


def control_of(cluster: ModelCluster) -> ControlLog:
    """The commands of a site that count."""
    log = ControlLog()
    for record in cluster.topics["control"][0].records:
        log.read(record)
    return log


def take_over(site: SimulatedSite, kind: str) -> None:
    """Order it, and start what follows from it. The command refuses where fold version 1 rules; then it is given again
    after the switch, unless all faults have ended meanwhile."""
    assert site.second is not None
    if site.takeover or site.met_at:
        return
    if any(tip.fold < 2 for tip in site.tips(site.second)):
        site.world.after(SECOND // 2, lambda: take_over(site, kind))
        return
    site.takeover = kind
    site.world.note(f"takeover.{kind}")
    first, second = site.cluster, site.second.cluster
    order = encode(CommandRecord(epoch=2, number=0, op="epoch", site="dr", generation=1))
    if kind == "planned":
        first.append("control", 0, None, order, ((KIND, COMMAND),))
        _tell_when_copied(site, order)
    else:
        second.append("control", 0, None, order, ((KIND, COMMAND),))
        _give_again(site)
    for name in TAKERS:
        site.names = (*site.names, name)
        site.start(name)
    if kind in ("lost", "cut"):
        _part(site, kind)


def _part(site: SimulatedSite, kind: str) -> None:
    """Nothing crosses between the sites any more."""
    for name in list(site.processes):
        process = site.processes[name]
        if name[0] == "c":
            process.kafka.cut_until = _FOREVER  # a copier's near brokers are those that it reads from
        else:
            process.far.cut_until = _FOREVER
            if kind == "lost" and site.place_of(name) is site.places[0]:
                site.kill(name)


def _tell_when_copied(site: SimulatedSite, order: bytes) -> None:
    """The second site's control gets the command once its logs hold it everywhere."""
    assert site.second is not None
    if all(_is_passed_on(site, partition) for partition in range(PARTITIONS)):
        site.second.cluster.append("control", 0, None, order, ((KIND, COMMAND),))
    else:
        site.world.after(100 * MS, lambda: _tell_when_copied(site, order))


def _is_passed_on(site: SimulatedSite, partition: int) -> bool:
    """The second site's log names it as active."""
    place = site.second
    assert place is not None
    records = place.cluster.topics["log"][partition].records
    view = LogView(site.genesis, partition, place.home)
    for record in records:
        view.read(record)
    return view.tip.active == place.home


def _give_again(site: SimulatedSite) -> None:
    """Commands that only a part of the partitions had folded, as soon as the copy has ended everywhere."""
    assert site.second is not None
    place = site.second
    commands = [_commands_in(place, partition) for partition in range(PARTITIONS)]
    if not all(max(rows, default=(0, 0)) >= (2, 0) for rows in commands):
        site.world.after(100 * MS, lambda: _give_again(site))
        return
    before = [{at: value for at, value in rows.items() if at < (2, 0)} for rows in commands]
    given = [row.value for row in control_of(place.cluster).commands]
    for missing in to_give_again((), before, given):
        site.world.note("takeover.given_again", missing.op)
        command(place.cluster, **{name: getattr(missing, name) for name in missing.__struct_fields__[2:]})


def _commands_in(place: Place, partition: int) -> dict[tuple[int, int], bytes]:
    """The commands that the fold of a partition takes, by epoch and number."""
    found: dict[tuple[int, int], bytes] = {}
    for record in accepted_input(place, partition):
        known = decode_command(record.value or b"") if (KIND, COMMAND) in record.headers else None
        if known is not None and record.value is not None:
            found.setdefault((known.epoch, known.number), record.value)
    return found


def has_all_commands(site: SimulatedSite) -> bool:
    """Every partition of the second site took the same contracts, and all that its control topic holds."""
    assert site.second is not None
    wanted = {_contract(row.value) for row in control_of(site.second.cluster).commands}
    found = [set(map(_contract, _commands_in(site.second, number).values())) for number in range(PARTITIONS)]
    return all(row == found[0] and row >= wanted for row in found)


def _contract(value: bytes) -> bytes:
    known = decode_command(value)
    return bytes(known.document) if known is not None else b""


def meet_again(site: SimulatedSite) -> None:
    """The sites see each other again. The old one's control topic gets the command, too, but not at once: its services
    have to hear of it from the other site."""
    site.met_at = site.world.now
    site.world.after(_UNTOLD, lambda: _tell_old_site(site))


def _tell_old_site(site: SimulatedSite) -> None:
    if site.takeover in ("lost", "cut", "hasty") and site.second is not None:
        order = control_of(site.second.cluster).order
        if order is not None and control_of(site.cluster).order is None:
            site.cluster.append("control", 0, None, order.value, ((KIND, COMMAND),))


def accepted_input(place: Place, partition: int) -> list[Record]:
    """The input records that count at a site, as if each had been written there."""
    tip, found = InputTip(), []
    for record in place.cluster.topics["input"][partition].records:
        answer = accept_input(record.key, record.value, record.headers, tip, place.home)
        if not isinstance(answer, str):
            tip = answer.tip
            found.append(Record(partition, record.offset, record.key, record.value, carried(record.headers)))
    return found


def _has_just_woken(site: SimulatedSite, author: str, at: int) -> bool:
    """Who stood still in the middle of an append ends it before he can hear of anything."""
    process = site.processes.get(author.partition(".")[0])
    return process is not None and 0 <= at - process.wakes_at < SECOND


def check_passed_on(site: SimulatedSite, partition: int, new: LogReport) -> list[Finding]:
    """The old site's log is sound in itself; after a planned takeover it is a prefix of the new one's, and its input
    has no place for anything more."""
    old = site.places[0]
    topics = old.cluster.topics
    report = check_log(
        site.genesis, partition, old.home, *(topics[name][partition].records for name in ("input", "log"))
    )
    findings = [row._replace(place=f"old site, {row.place}") for row in report.findings]
    findings = [row for row in findings if row.name != "BEHIND"]  # what follows its end is another site's to certify
    if site.takeover != "planned":
        place = topics["log"][partition]
        late = [
            at
            for at, author in zip(place.landed, place.authors, strict=True)
            if at > site.met_at + _ENDS_WITHIN and not _has_just_woken(site, author, at)
        ]
        lasts = late and site.met_at and late[0] < site.met_at + _UNTOLD
        return findings + ([Finding("GOES_ON", f"partition {partition}", "the old site writes on")] if lasts else [])
    rows, others = ([(row.number, row.chain) for row in found.attested] for found in (report, new))
    if rows != others[: len(rows)]:
        findings.append(Finding("FORKED", f"partition {partition}", "after a planned takeover"))
    if b'"op":"epoch"' not in report.attested[-1].entry:
        findings.append(Finding("NOT_ENDED", f"partition {partition}", "the old site's log ends elsewhere"))
    return findings
