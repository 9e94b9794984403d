"""Runs a production drill and writes its signed report.

If the drill fails midway, the report is still written and says so. A message gives the active site and how to continue.
"""

from __future__ import annotations

import re
import shutil
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

from finality.core.errors import DependencyError, Failed, FinalityError
from finality.core.log.accept_input import Home
from finality.features.drills.consumer_check import ConsumerCheck, last_published
from finality.features.drills.identity import identity_of
from finality.features.drills.journal import Journal
from finality.features.drills.production.plan import TIMEOUT_S, Move, Plan
from finality.features.drills.production.save_source_records import (
    Places,
    ends_of,
    keep_sources,
    read_upto,
    unread_before,
)
from finality.features.drills.production.saved_records import Extent, extent_of, keep_logs
from finality.features.drills.report import KEY, new_folder, report_of, signing_key, write_report
from finality.features.drills.report_checkpoint_file import STATE_FILE, state_rows
from finality.features.drills.topic_dumps import Written, committed_rows, write_rows
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import describe, end_offsets
from finality.kafka.setup.whole_namespace import settings_of, topic_names
from finality.site.active_site import leading_site
from finality.site.changes.process_reports import ProcessReport, processes_of
from finality.site.fork.report import ProgressLines
from finality.site.open_site import OpenSite, open_site
from finality.site.takeover import TakeoverRequest, take_over
from finality.site.takeover.failback import fail_back
from finality.site.takeover.failback_steps import FailbackSteps
from finality.verify.drill_report.read_report_folder import MAX_BYTES, MAX_LINES

_LOOK_S = 1.0
_OUTCOMES_S = 120.0
_NUMBER = re.compile(r"[0-9.]+")  # Numbers are ignored when messages are compared, because they change while waiting.


def conduct_real(plan: Plan, out: Path, key: Path | None, tell: Callable[[str], None]) -> tuple[dict[str, Any], Path]:
    """Execute the plan, and return the report and its folder."""
    private, public = signing_key(key or KEY)
    extent = extent_of(plan.context, plan.last)  # Recompute it, because the user may have taken long to confirm.
    with new_folder(out, plan.told.name) as folder:
        document = _report(plan, extent, folder, tell, public)
        write_report(folder, document, private)
    return document, folder


def _report(plan: Plan, extent: Extent, folder: Path, tell: Callable[[str], None], key: str) -> dict[str, Any]:
    """Run the drill, and return the unsigned report. `key` is the public signing key."""
    folder.mkdir(0o700, parents=True)  # The report holds the records of real jobs.
    (folder / "raw").mkdir()
    journal = Journal(folder / "raw" / "journal.ndjson", tell)
    journal.note("begin", real=True, epoch=plan.epoch)
    ground: dict[str, Any] = {
        "servers": "clusters",
        "namespace": plan.context.namespace,
        "real": True,
        "killed": "services",
        **identity_of(plan.context),
    }
    for site in extent.places:
        rows = extent.rows(site)
        journal.note("since", site=site, partitions=rows)
        ground.setdefault("since", {})[site] = [row["input"]["position"] for row in rows]
    try:
        trouble = _Drill(plan, extent, folder, journal).run()
    except KeyboardInterrupt:
        tell(f"the drill was interrupted; 'finality site status' shows the active site; {_go_on(plan)}")
        raise
    journal.end(trouble)
    tell("computing the results from the raw records")
    return report_of(folder, plan.told, ground, journal.rows, None, key)


def _go_on(plan: Plan) -> str:
    return f"run 'finality site switchover --to {plan.last}' to reach the drill's planned end state"


class _Drill:
    """One production drill. `extent` is the part of both histories to save in the report's `folder`."""

    def __init__(self, plan: Plan, extent: Extent, folder: Path, journal: Journal) -> None:
        self._plan = plan
        self._context = plan.context
        self._extent = extent
        self._folder = folder
        self._journal = journal
        self._starts: dict[str, Places] = {}
        self._published: dict[str, dict[int, int]] = {}  # the ends of each site's outcomes at the start
        self._consumer = ConsumerCheck(journal)

    def run(self) -> str:
        """Run the drill, without writing the report. Return why it could not finish, or ""."""
        steps = Steps(self._plan, self._journal, self._consumer.is_flowing)
        trouble = ""
        self._look("before")
        try:
            self._begin()
            self._check_readiness()
            steps.run()
            steps.settle()
            self._consumer.await_end(open_site(self._context, steps.leads), lambda: None)
            self._check_readiness()
            leads = leading_site(self._context).name
            if leads != self._plan.last:
                raise Failed(f"a failover outside this drill has made {leads} the active site")
        except (FinalityError, OSError) as error:
            trouble = str(error)
            self._journal.tell(
                f"the drill cannot continue: {trouble}; {steps.leads} was last active; {_go_on(self._plan)}"
            )
        trouble = self._consumer.save(self._folder) or trouble
        self._journal.tell("saving the records of both sites")
        written: list[Written] = []
        for site in self._context.sites:
            trouble = self._keep(site, steps.ends, written) or trouble
        self._look("after")
        if sum([row.lines for row in written]) > MAX_LINES or sum([row.size for row in written]) > MAX_BYTES:
            trouble = trouble or "more records came than a report may hold: 'finality drills verify' will reject them"
        return trouble

    def _begin(self) -> None:
        for name in self._context.sites:
            site = open_site(self._context, name)
            self._journal.note("settings", site=name, values=settings_of(site.kafka, site.names))
            self._starts[name] = read_upto(site)
            if self._context.outputs.outcomes:
                self._published[name] = _outcome_ends(site)
        active = open_site(self._context, self._plan.first)
        if self._context.outputs.outcomes and (starts := last_published(active)):
            self._consumer.start(active, starts)
        else:
            self._journal.tell(f"{active.name} publishes no outcomes topic, so this drill has no consumer")

    def _check_readiness(self) -> None:
        now = time.time_ns() // 10**6
        reports = {name: processes_of(open_site(self._context, name), now) for name in self._context.sites}
        problems = readiness_problems(reports, self._context.alerts.receivers)
        self._journal.note("readiness", problems=problems)
        for problem in problems:
            self._journal.tell(f"the drill will miss a goal: {problem}")

    def _keep(self, name: str, ends: Mapping[str, Places], written: list[Written]) -> str:
        """Save all of a site's records or none. Return the error, or ""."""
        folder = self._folder / "raw" / name
        try:
            site = open_site(self._context, name)
            starts = self._starts[name] if name in self._starts else read_upto(site)
            ids, sources = keep_sources(site, starts, ends[name] if name in ends else read_upto(site), folder)
            written += [*sources, *keep_logs(site, self._extent.places.get(name, {}), folder)]
            if name in self._published:
                topic = site.names.topic("outcomes")
                rows = committed_rows(site.kafka, topic, self._published[name], _outcome_ends(site))
                written.append(write_rows(folder / f"{topic.removeprefix(f'{site.names.namespace}.')}.ndjson.gz", rows))
            if name in self._extent.states:
                written.append(write_rows(folder / STATE_FILE, state_rows(self._extent.states[name])))
        except (FinalityError, OSError) as error:
            shutil.rmtree(folder, ignore_errors=True)
            return f"the records of {name} could not be kept: {error}"
        self._journal.note("topics", site=name, ids=ids)
        return ""

    def _look(self, when: str) -> None:
        """Record the existing topics with their IDs, to prove that the drill created and deleted none."""
        for name, row in self._context.sites.items():
            settings = KafkaSettings.of(row.kafka)
            try:
                topics = topic_names(settings, f"{self._context.namespace}.")
                seen: dict[str, Any] = {"topics": {topic: describe(settings, topic)[0] for topic in topics}}
            except FinalityError as error:
                seen = {"not seen": f"{when}: {error}"}
            self._journal.note("around", when=when, site=name, seen=seen)


def _outcome_ends(site: OpenSite) -> dict[int, int]:
    return end_offsets(site.kafka, site.names.topic("outcomes"), range(site.genesis.partitions), "read_committed")


def readiness_problems(reports: Mapping[str, Sequence[ProcessReport]], receivers: Collection[str]) -> list[str]:
    """Return one sentence for each receiver or action that is missing or disabled at a site.

    The reports are the status reports of the sites' processes. `reports` is keyed by site. `receivers` are those in the
    drill's own configuration.
    """
    everyone = [report for rows in reports.values() for report in rows]
    receivers = {*receivers, *(name for report in everyone for name in report.receivers)}
    actions = {name for report in everyone for name in report.actions}
    found = {row.text for report in everyone for row in report.failures if row.name == "RECEIVER_DISABLED"}
    for site, rows in reports.items():
        for name in receivers.difference(*(report.receivers for report in rows)):
            found.add(f"no running validator at {site} reports the receiver {name}")
        for name in actions.difference(*(report.actions for report in rows)):
            found.add(f"no running executor at {site} reports the action {name}")
    return sorted(found)


class Steps:
    """Runs the switchovers and failbacks of a production drill with the ordinary commands, one after the other.

    Operators or their process supervisor start the services that a command lists. Each step gives them the same time
    for that. `leads` is the last known active site. `ends` has the end offsets of each site's source topics, once
    `settle` has run. `is_flowing` returns whether every partition has published an outcome in an epoch.
    """

    def __init__(self, plan: Plan, journal: Journal, is_flowing: Callable[[int], bool]) -> None:
        self.leads = plan.first
        self._is_flowing = is_flowing
        self._context = plan.context
        self._plan = plan
        self._journal = journal
        self.ends: dict[str, Places] = {}

    def run(self) -> None:
        """Run all planned switchovers and failbacks. Raises `Failed` if one does not finish in time."""
        for epoch, move in enumerate(self._plan.moves, self._plan.epoch + 1):
            self._ask_for(f"before {move.to} becomes active", f"ingest --from {self.leads} --site {move.to}")
            time.sleep(move.wait_s)
            self._move(move)
            self._await_outcomes(epoch)

    def _await_outcomes(self, epoch: int) -> None:
        """Wait for an outcome in every partition, which ends the recovery time. The report shows a timeout."""
        self._journal.tell(f"waiting up to {_OUTCOMES_S / 60:.0f} minutes for a run to end in every partition")
        deadline = time.monotonic() + _OUTCOMES_S
        while not self._is_flowing(epoch) and time.monotonic() < deadline:
            time.sleep(_LOOK_S)

    def settle(self) -> None:
        """Wait until ingest has read the source topics to their current ends.

        A timeout is not an error, because the report shows what is missing.
        """
        sites = [open_site(self._context, name) for name in self._context.sites]
        ends = [ends_of(site) for site in sites]

        def unread() -> str:
            try:
                rows = [unread_before(site, places) for site, places in zip(sites, ends, strict=True)]
            except DependencyError as error:
                return str(error)
            topics = [topic for row in rows for topic in row]
            return f"ingest has not read all of {', '.join(sorted(set(topics)))} yet" if topics else ""

        self._wait(unread)
        self.ends = {site.name: places for site, places in zip(sites, ends, strict=True)}

    def _move(self, move: Move) -> None:
        """Wait until the site is ready, and switch over to it.

        The measurement starts with the command. The old site keeps working while the drill waits for operators.
        """
        old = self.leads
        self._journal.tell(f"asking {move.to} to take over from {old}")
        if move.is_return:
            progress = ProgressLines(self._journal.tell)
            way = FailbackSteps(self._context, move.to, TIMEOUT_S, self._lead, creates=False, progress=progress)
            fail_back(way, self._say, prepare=True)
            self._journal.note("failback", to=move.to, kind="planned")
            fail_back(way, self._say)
        else:
            trouble = self._wait(lambda: self._refusal(move.to))
            if trouble:
                raise Failed(f"{move.to} could not take over within {TIMEOUT_S / 60:.0f} minutes: {trouble}")
            self._journal.note("takeover", to=move.to, kind="planned")
            self._lead(Home(move.to, 0))
        self.leads = move.to
        self._ask_for("from now on", f"ingest --site {move.to}", f"copier --from {move.to} --site {old}")

    def _ask_for(self, when: str, *services: str) -> None:
        """Print the services that the operator must start."""
        self._say(f"required {when}, unless already running ('finality serve' starts these automatically):")
        for words in services:
            self._say(f"  start: finality run {words}")

    def _lead(self, home: Home) -> None:
        take_over(self._context, TakeoverRequest(planned=True, forced=False, to=home.site), TIMEOUT_S, self._say)

    def _refusal(self, to: str) -> str:
        """Return why a switchover would be rejected now, or ""."""
        try:
            take_over(
                self._context, TakeoverRequest(planned=True, forced=False, to=to), 0, lambda line: None, dry_run=True
            )
        except (Failed, DependencyError) as error:
            return str(error)
        return ""

    def _wait(self, trouble: Callable[[], str]) -> str:
        """Poll `trouble` until it is empty or the time is up, and return its last result.

        Each new result is printed.
        """
        deadline = time.monotonic() + TIMEOUT_S
        known = ""
        while (answer := trouble()) and time.monotonic() < deadline:
            if _NUMBER.sub("", answer) != known:
                known = _NUMBER.sub("", answer)
                self._say(f"{answer}; waiting up to {TIMEOUT_S / 60:.0f} minutes")
            time.sleep(_LOOK_S)
        return answer

    def _say(self, line: str) -> None:
        self._journal.note("said", line=line)
        self._journal.tell(line)
