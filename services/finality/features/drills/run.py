"""Runs a drill's services, load and scenario, and saves the records for its report.

If a drill fails midway, the report is still written and says so, because the records up to then are evidence too.
"""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from finality.core.errors import DependencyError, Failed, FinalityError
from finality.core.log.source_offsets import marks_of
from finality.core.names import Names
from finality.core.plurals import counted
from finality.features.drills.consumer_check import ConsumerCheck
from finality.features.drills.journal import Journal
from finality.features.drills.load import Load
from finality.features.drills.notification_check import Witness
from finality.features.drills.scenario import ScenarioFile
from finality.features.drills.servers import DrillServers
from finality.features.drills.service_supervisor import Services
from finality.features.drills.steps import Operator
from finality.features.drills.topic_dumps import keep_topics, write_rows
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_tail import NotesTail
from finality.kafka.setup.whole_namespace import settings_of
from finality.site.log_reader import LogReader, open_log
from finality.site.open_site import OpenSite, open_site
from finality.site.setup import apply_setup

_SETTLED_S = 20.0  # After this long without new records, a missing outcome is not expected any more.
_UNREAD_S = 180.0  # The same for unread events. Ingest may have to restart and wait for its consumer group.
_LONGEST_S = 600.0
_WITNESS_S = 120.0
_BATCH = 5_000


class Seen(NamedTuple):
    """The progress of a drill: events sent, and jobs left."""

    sent: int
    left: int


class Drill:
    """One execution of a drill scenario.

    `folder` is the report's folder. `show` is called often with the progress. `truth` has the expected outcome of each
    job, and is None unless that was saved.
    """

    def __init__(
        self,
        ground: DrillServers,
        told: ScenarioFile,
        folder: Path,
        journal: Journal,
        show: Callable[[Seen], None],
    ) -> None:
        self._ground = ground
        self._told = told
        self._folder = folder
        self._journal = journal
        self._show = show
        self._voters = [f"r{number}" for number in range(1, told.scenario.voters + 1)]
        self._services = Services(ground.place, self._voters)
        self._load = Load(told.scenario.rate)
        self._witness = Witness(ground.place, journal)
        self._consumer = ConsumerCheck(journal)
        self._operator = Operator(
            ground, self._services, self._load, journal, self._meanwhile, self._consumer.is_flowing
        )
        self.truth: Mapping[str, tuple[str, str]] | None = None

    def run(self) -> str:
        """Run the drill, without writing the report. Return why it could not finish, or ""."""
        trouble = ""
        try:
            self._begin()
            self._operator.run(self._told.scenario)
            self._settle()
        except (FinalityError, OSError) as error:
            trouble = str(error)
            self._journal.tell(f"the drill cannot continue: {trouble}")
        self._load.hold()
        trouble = self._consumer.save(self._folder) or trouble
        self._services.stop()
        self._witness.close()
        for site in self._ground.place.context.sites:
            trouble = self._keep(site) or trouble
        jobs = self._folder / "raw" / "jobs.ndjson.gz"
        logs = self._folder / "logs"
        try:
            self.truth = self._load.truth() | self._witness.truth
            write_rows(jobs, ([job, *words] for job, words in self.truth.items()))
        except OSError as error:
            self.truth = None
            jobs.unlink(missing_ok=True)
            trouble = trouble or f"how jobs must end could not be kept: {error}"
        try:
            shutil.copytree(self._ground.place.folder / "logs", logs, dirs_exist_ok=True)
        except (OSError, shutil.Error) as error:
            shutil.rmtree(logs, ignore_errors=True)
            trouble = trouble or f"the logs of services could not be kept: {error}"
        return trouble

    def _begin(self) -> None:
        place = self._ground.place
        scenario = self._told.scenario
        self._journal.tell(
            f"two sites in namespace {place.context.namespace}, {counted(scenario.partitions, 'partition')}"
        )
        apply_setup(place.context, scenario.partitions, "ticks", place.first)
        contract = self._witness.open()
        self._services.begin(place.first)
        self._services.begin(place.second)
        for site in place.context.sites:
            names = Names.of(place.context.namespace)
            values = settings_of(KafkaSettings.of(place.context.site(site).kafka), names)
            self._journal.note("settings", site=site, values=values)
        self._operator.command("contracts", "apply", str(contract), "--site", place.first, "--wait", "120")
        self._await_validators()
        self._load = Load(scenario.rate)
        self._operator = Operator(
            self._ground,
            self._services,
            self._load,
            self._journal,
            self._meanwhile,
            self._consumer.is_flowing,
            self._witness,
        )
        first = open_site(place.context, place.first)
        self._consumer.start(first, {})
        self._load.send_to(first)
        self._journal.tell(f"sending {scenario.rate:,} events per second to {place.first}")

    def _await_validators(self) -> None:
        """Wait until the standby has the active validator's cursors, which shows that both validators are running.

        On its first start, a validator notifies nothing that happened earlier.
        """
        place = self._ground.place
        site = open_site(place.context, place.second)
        with closing(NotesTail({site.name: site.kafka}, site.names, "alert-mark")) as marks:
            deadline = time.monotonic() + _WITNESS_S
            while not marks.notes.changes:
                if time.monotonic() > deadline:
                    raise Failed(f"the validators did not start within {_WITNESS_S:g} s; see the report's logs")
                self._operator.wait(0.5)
                marks.catch_up()

    def _meanwhile(self) -> None:
        self._witness.step()
        self._load.step()
        self._services.tend()
        self._show(Seen(self._load.acknowledged, 0))

    def _settle(self) -> None:
        """Send the remaining events, and wait until the active site has an outcome for every job or stops
        progressing.
        """
        self._journal.note("load-ended")
        while not self._load.finish():
            self._services.tend()
            time.sleep(0.01)
        self._journal.tell(f"{self._load.acknowledged:,} events were sent; waiting for the outcome of each job")
        deadline = time.monotonic() + _WITNESS_S
        while self._witness.is_waiting and time.monotonic() < deadline:
            self._witness.step()
            self._services.tend()
            time.sleep(0.05)
        site = open_site(self._ground.place.context, self._operator.leads)
        log = Followed(site, self._load.truth() | self._witness.truth, self._load.last_offsets())
        began = time.monotonic()
        with closing(log):
            while (log.missing or log.unread) and time.monotonic() - began < _LONGEST_S:
                if log.idle_s() > (_UNREAD_S if log.unread else _SETTLED_S):
                    break
                log.step()
                self._services.tend()
                self._show(Seen(self._load.acknowledged, len(log.missing)))
        self._consumer.await_end(site, self._services.tend)

    def _keep(self, site: str) -> str:
        """Save all of a site's records or none. Return the error, or "".

        A site that was killed is restarted for this, because its records are evidence.
        """
        context = self._ground.place.context
        folder = self._folder / "raw" / site
        try:
            if self._services.is_down(site):
                self._ground.start(site)
            ids = keep_topics(KafkaSettings.of(context.site(site).kafka), Names.of(context.namespace), folder)
        except (FinalityError, OSError) as error:
            shutil.rmtree(folder, ignore_errors=True)
            return f"the records of {site} could not be kept: {error}"
        self._journal.note("topics", site=site, ids=ids)
        return ""


class Followed:
    """Tracks the work that the active site still has to process during a drill.

    `missing` has the jobs that lack their expected outcome. `unread` has the last offset of each source partition that
    is not fully ingested. Neither decides the verdict, which comes from the saved records.
    """

    def __init__(
        self, site: OpenSite, truth: Mapping[str, tuple[str, str]], sources: Mapping[tuple[str, int], int]
    ) -> None:
        partitions = range(site.genesis.partitions)
        self._log = LogReader(*open_log(site, dict.fromkeys(partitions)))
        self._input = site.reader("input", dict.fromkeys(partitions, 0))
        self._truth = truth
        self.missing = {job for job, words in truth.items() if words[1]}
        self.unread = dict(sources)
        self.moved_at = time.monotonic()

    def step(self) -> None:
        """Read the next records."""
        with suppress(DependencyError):  # The next step retries.
            for read in self._log.poll(_BATCH, 0.05):
                for entry in read.entries:
                    self._hear(entry.decoded())
                    self.moved_at = time.monotonic()
            for place, at in marks_of(self._input.poll(_BATCH, 0.05)).items():
                self.moved_at = time.monotonic()
                if at.offset >= self.unread.get(place, at.offset + 1):
                    del self.unread[place]

    def idle_s(self) -> float:
        """Return the seconds since the last new record."""
        return time.monotonic() - self.moved_at

    def close(self) -> None:
        """Close the connections."""
        self._log.close()
        self._input.close()

    def _hear(self, entry: Mapping[str, object]) -> None:
        job = str(entry.get("job", ""))
        if entry["kind"] in ("delta", "outcome", "amendment") and job in self._truth:
            words = str(entry.get("phase", "")), str(entry.get("outcome", ""))
            if words == self._truth[job] or not self._truth[job][1]:
                self.missing.discard(job)
            else:
                self.missing.add(job)
