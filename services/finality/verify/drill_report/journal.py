"""Parses a drill's journal, which records what the drill did and observed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from operator import index
from typing import Any

from finality.core.errors import Failed
from finality.verify.drill_report.read_report_folder import Folder

JOURNAL = "raw/journal.ndjson"
LONGEST = 31 * 86_400  # the longest drill, in seconds
_BREAKS = ("kill", "pause", "resume", "start", "cut", "heal", "flush-redis")


class Journal:
    """The contents of a drill's journal. Raises `Failed` if it is missing or has an invalid line.

    - `began` and `ended` are in ms since 1970. `events` lists the injected faults and their repairs.
    - `faults` has the time and the site of each fault, and `commands` the start and the target of each takeover.
    - `awaited` has the target and the epoch of each expected automatic failover. `load_ended` is in ms, or None.
    - `ids` has the topic IDs by (site, topic).
    - `real` is true if the drill ran in the real namespace, where the epochs up to `epoch` predate it.
    - `since` has, by site, the state at which each partition's records start. `positions` has only its input positions.
    - `consumer_after` and `consumer_upto` have the range of indexes that the consumer had to read in each partition.
    """

    def __init__(self, folder: Folder) -> None:
        self.began = self.ended = -1
        self.trouble = ""
        self.events: list[dict[str, Any]] = []
        self.faults: list[tuple[int, str]] = []
        self.commands: list[tuple[int, str]] = []
        self.awaited: list[tuple[str, int]] = []
        self.load_ended: int | None = None
        self.ids: dict[tuple[str, str], str] = {}
        self.witnessed = Witnessed()
        self.clean = True
        self.real = False
        self.epoch = 1
        self.since: dict[str, Any] = {}
        self.positions: dict[str, list[int]] = {}
        self.consumer_after: list[int] | None = None
        self.consumer_upto: list[int] | None = None
        self._settings: dict[str, dict[str, Any]] = {}  # by site
        self._around: dict[str, dict[str, Any]] = {}  # by site, then before and after
        if JOURNAL not in folder.files:
            raise Failed(f"{JOURNAL} is missing; the results cannot be recomputed without it")
        for number, line in enumerate(folder.rows(JOURNAL), 1):
            try:
                self._read(line)
            except KeyError, TypeError, ValueError, AttributeError:
                raise Failed(f"{JOURNAL}, line {number}: is not a valid journal line") from None
        self.faults.sort()
        if self.began < 0 or self.ended < self.began:
            raise Failed(f"{JOURNAL} has no 'begin', or no 'end' after it")
        if self.ended - self.began > LONGEST * 1_000:
            raise Failed(f"{JOURNAL}: the drill lasted longer than the limit of {LONGEST} seconds")

    def _read(self, line: dict[str, Any]) -> None:
        at = _whole(line["at"])
        what = line["do"]
        self.witnessed.read(line)
        is_fault = line.get("fault") is True
        if is_fault:
            self.faults.append((at, line["what"].split(".")[0]))
        if what in _BREAKS:
            self.events.append({"at": at, "what": f"{what} {line['what']}".strip(), "fault": is_fault})
        if what == "begin":
            self.began = at
            self.real = line.get("real") is True
            self.epoch = _whole(line.get("epoch", 1))
        elif what in ("takeover", "failback"):
            self.commands.append((at, line["to"]))
        elif what == "await-failover":
            self.awaited.append((line["to"], _whole(line["epoch"])))
        elif what == "load-ended":
            self.load_ended = at
        elif what == "since":
            self.since[line["site"]] = line["partitions"]
            self.positions[line["site"]] = [_whole(row["input"]["position"]) for row in line["partitions"]]
        elif what == "consumer":
            self.consumer_after = [_whole(number) for number in line["after"]]
        elif what == "consumed":
            self.consumer_upto = [_whole(number) for number in line["upto"]]
        elif what == "end":
            self.ended, self.trouble = at, line["trouble"]
        elif what == "topics":
            self.ids |= {(line["site"], topic): str(name) for topic, name in line["ids"].items()}
        elif what == "settings":
            self._settings.setdefault(line["site"], {}).update(line["values"])
        elif what == "around":
            self._around.setdefault(line["site"], {})[line["when"]] = line["seen"]
        elif what == "left":
            self.clean = self.clean and not line["names"]

    @property
    def settings(self) -> list[dict[str, Any]]:
        """The settings that differ between sites."""
        found = []
        for name in sorted({name for values in self._settings.values() for name in values}):
            values = {site: known[name] for site, known in self._settings.items() if name in known}
            if len(values) < len(self._settings) or len({str(value) for value in values.values()}) > 1:
                found.append({"name": name, "values": values})
        return found

    @property
    def untouched(self) -> bool:
        """Whether the resources outside the drill are the same after it as before."""
        return all(
            seen.keys() >= {"before", "after"} and seen["before"] == seen["after"] for seen in self._around.values()
        )


def _whole(number: Any) -> int:
    if type(number) is not int:
        raise TypeError
    return number


class Witnessed:
    """Tallies a drill's notifications and reruns. Reports of earlier releases have none.

    `read` raises `KeyError` or `TypeError` for a malformed line.
    """

    def __init__(self) -> None:
        self._is_present = False
        self._lost_at: dict[str, int] = {}  # by failing job
        self._healthy: set[str] = set()
        self._notified: dict[str, int] = {}
        self._reruns: Counter[str] = Counter()
        self._problems: set[str] | None = None

    def read(self, line: Mapping[str, Any]) -> None:
        """Process the journal's next line."""
        match line["do"]:
            case "witness":
                self._is_present = True
            case "trial":
                self._lost_at[line["failing"]] = index(line["since"])
                self._healthy.add(line["healthy"])
            case "notified":
                self._notified.setdefault(line["job"], index(line["received"]))
            case "rerun":
                self._reruns[line["job"]] += 1
            case "readiness":
                self._problems = {*(self._problems or ()), *line["problems"]}

    def results(self) -> dict[str, int | None]:
        """Return the measured value of each notification, rerun or readiness goal for which the journal has data, by
        goal name.
        """
        if self._problems is not None:
            return {"unready": len(self._problems)}
        if not self._is_present:
            return {}
        silent = self._lost_at.keys() - self._notified.keys()
        delays = [] if silent else [self._notified[job] - at for job, at in self._lost_at.items()]
        found = {
            "unnotified": len(silent),
            "not_rerun_once": len([job for job in self._lost_at if self._reruns[job] != 1]),
            "healthy_touched": len(self._healthy & {*self._notified, *self._reruns}),
            "notified_ms": max(delays, default=None),
        }
        return found if self._lost_at else dict.fromkeys(found)
