"""An `Installation` in virtual time. One thread steps all services in turn, and skips idle time."""

from __future__ import annotations

import asyncio
import heapq
import io
import itertools
import os
import signal
import sys
import tempfile
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from functools import partial
from math import ceil
from pathlib import Path
from unittest.mock import patch

from finality.cli.main import command_line
from finality.core.errors import FinalityError
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.records import GENESIS, KIND
from finality.features.scripts import command as script_command
from finality.features.scripts.child import Exit
from finality.features.scripts.reported_run import ReportedRun
from finality.lab.simulation.scheduler import SECOND, World
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import load_context
from promises.configuration import Setup, write_configuration
from promises.day import Day
from promises.faults import SITE_SWITCHES, draw_faults
from promises.model import iso
from promises.plan import draw_company, end_some_hung_runs
from promises.receivers import system_receiver
from promises.reporters import TOPIC
from promises.stories.player import StoryPlayer, prepare
from promises.stories.replay import Replay, company_of
from promises.virtual.kafka import PARTITIONS
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.site import VirtualSite
from promises.virtual.substitution import MissingSubstitute, load_product, substitute

_EPOCH = 1_700_000_000  # The simulator's Kafka gives records this time at the start.
_BEGIN = _EPOCH + 38_800  # 09:00 UTC
_PERIOD = 180
_ROUNDS = 9
_URL = "http://127.0.0.1:9"  # Nothing connects to it.
# between two rounds of steps
_BUSY_NS = 2 * SECOND
_IDLE_NS = 5 * SECOND


def play_day(seed, profile="faults", is_verbose=False):
    """Return the day that was played. The calling process cannot use the product afterwards."""
    uses_defaults = profile != "calm" and seed % 11 == 4  # No day in `fixed_cases.py` has such a seed.
    company = draw_company(seed, _BEGIN, _PERIOD, _ROUNDS, profile == "calm", uses_defaults)
    company.faults = draw_faults(company) if profile == "faults" else []
    company.receivers.append(system_receiver())
    if profile != "calm":
        end_some_hung_runs(company)
    with _installation(
        company, Setup(company.receivers, channel_tenant=company.channel_tenant), is_verbose
    ) as installation:
        day = Day(company, installation, installation.folder)
        installation.serve = day.serve
        installation.run(day.connect())
        installation.run(day.play(tail_s=2 * _PERIOD))
    return day


def play_story(story, is_verbose=False, index_url=""):
    """Like `play_day`, for a story. With `index_url`, the job index is in that PostgreSQL database."""
    company, setup = prepare(story)
    setup.index_url = index_url
    analyse_routes_lazily()
    with _installation(company, setup, is_verbose) as installation:
        player = StoryPlayer(story, company, installation)
        installation.serve = player.serve
        installation.run(player.play())
    return player


def play_recording(recording, restart, is_verbose=False):
    """Like `play_day`, for the recording of a story. `restart` may be None."""
    analyse_routes_lazily()
    with _installation(company_of(recording), Setup(skips_idle_time=True), is_verbose) as installation:
        replay = Replay(recording, restart, installation)
        installation.serve = replay.serve
        installation.run(replay.play())
    return replay


@contextmanager
def _installation(company, setup, is_verbose):
    load_product()
    for name in [name for name in os.environ if name.startswith("FINALITY_") and name != "FINALITY_FAST"]:
        del os.environ[name]
    with tempfile.TemporaryDirectory(prefix="finality-promises-") as folder:
        installation = VirtualInstallation(company, Path(folder), is_verbose, setup)
        try:
            yield installation
        except (Exception, MissingSubstitute) as error:
            raise RuntimeError(f"Seed {company.seed} stopped at {iso(installation.now())}: {error}") from error


class VirtualInstallation:
    """The product's services in virtual time. `running` is the service whose code is being executed.

    The installation has a second site only if the company's faults include a switchover or a failover.
    """

    def __init__(self, company, folder, is_verbose, setup=None):
        self.setup = setup or Setup()
        self.world = World(str(company.seed))
        self.folder = folder
        self.hostname = "finality"
        self.world.skip((company.begin - 120 - _EPOCH) * SECOND)
        self.running = None
        self.deferred = []
        self.standby = "dr"
        self.newest_fold = FOLD_VERSION
        self._activity_queue = []
        self._order = itertools.count()
        self._errors = []
        self._is_verbose = is_verbose
        self._next_round_at = self._work_count = 0
        self._loop = asyncio.new_event_loop()
        names = ("dr", "primary") if any(fault.kind in SITE_SWITCHES for fault in company.faults) else ("primary",)
        table = '[sites.{0}]\nkafka = {{"bootstrap.servers" = "{0}:9092"}}\nredis = {{url = "redis://{0}"}}\n'
        sites = "".join(map(table.format, names))
        self._write_configuration = partial(write_configuration, folder, sites, _URL, company.quiet, self.setup)
        self._config = str(self._write_configuration())
        self.context = load_context(self._config)
        substitute(self)
        SERVICE_LOG.write = self._log
        self.sites = {name: VirtualSite(self, name) for name in reversed(names)}
        self._active = self.sites["primary"]
        self._active.is_quiet = False
        voters = tuple(Voters(1, name, ("r1",)) for name in names)
        nonce = self.world.dice("genesis").randbytes(16).hex()
        parameters = Parameters(self.setup.digest_every, memory=str(self.setup.memory_days * 86_400 * SECOND))
        fold = self.setup.fold or FOLD_VERSION
        genesis = Genesis(1, str(self.wall_ns()), nonce, parameters, PARTITIONS, "primary", voters, fold)
        record = (None, encode_genesis(genesis), ((KIND, GENESIS),))
        for partition in range(PARTITIONS):
            self._active.kafka.append("input", partition, *record)
        for site in self.sites.values():
            site.kafka.append("control", 0, *record)
            (site.ingest_from if site is self._active else site.copy_from)(self._active)

    def wall_ns(self):
        return _EPOCH * SECOND + self.world.now

    def now(self):
        return self.wall_ns() / SECOND

    def spawn(self, activity):
        heapq.heappush(self._activity_queue, (self.world.now, next(self._order), activity))

    def run(self, activity):
        for time in activity:
            self.wait(time - self.now())

    def wait(self, seconds):
        """Advance the time. If a service calls this, it returns immediately, so that the other services can run."""
        world = self.world
        until = self.world.now + ceil(seconds * SECOND)
        while self.running is None and world.now < until:
            if self._work_count != (work_count := sum(site.kafka.work_count for site in self.sites.values())):
                self._work_count, self._next_round_at = work_count, min(self._next_round_at, world.now + _BUSY_NS)
            world.sleep(
                min(until, self._next_round_at, self._activity_queue[0][0] if self._activity_queue else until)
                - world.now
            )
            if world.now >= self._next_round_at:
                self._step_services()
                self._next_round_at = world.now + _IDLE_NS
            while self._activity_queue and self._activity_queue[0][0] <= world.now:
                activity = heapq.heappop(self._activity_queue)[2]
                if (time := next(activity, None)) is not None:
                    heapq.heappush(self._activity_queue, (ceil((time - _EPOCH) * SECOND), next(self._order), activity))

    def request(self, method, path, token, body):
        (api,) = self._active.named("api")
        if api.app is None or api.is_held:
            return 0, b""
        with self._inside(api):
            return self._loop.run_until_complete(_call(api.app, method, path, token, body))

    def command(self, *arguments):
        """Return the exit code and the standard output. `last_stderr` keeps the standard error."""
        self.last_stderr = io.StringIO()
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(self.last_stderr):
            try:
                code = command_line(arguments[0])(["--config", self._config, *arguments], standalone_mode=False)
            except FinalityError as error:
                self._log("warning", "command", f"{arguments[:2]}: {error}", {})
                return error.exit_code, str(error)
        return code or 0, output.getvalue()

    def produce(self, value):
        kafka = self._active.kafka
        return not kafka.link.is_cut and kafka.append(TOPIC, 0, None, value, ()) >= 0

    def published_outcomes(self):
        return [record.value for partition in self._active.kafka.topics["outcomes"] for record in partition.held()]

    def run_script(self, run, attempt, token):
        """Run an attempt under `finality exec`.

        Only the child process is simulated; reporting and spooling are real.
        """
        spool = self.folder / "spools" / run.host / run.series.name
        variables = {**attempt.variables, "FINALITY_URL": _URL, "FINALITY_TOKEN": token, "FINALITY_SPOOL": str(spool)}
        yield attempt.start
        with patch.dict(os.environ, variables), patch.object(self, "hostname", run.host):
            script = ReportedRun(run.series.name, lambda warning: None)
            script.begin()
        if attempt.ending == "hung":
            return
        yield attempt.end
        code = {"succeeded": 0, "failed": 1, "killed": -signal.SIGTERM}[attempt.ending]
        with patch.dict(os.environ, variables), patch.object(self, "hostname", run.host):
            for name, value in attempt.metrics.items():
                script.metric(name, float(value))
            ended = Exit(code, 0.1, 10**7, False, code < 0, code < 0)
            script_command._report(script, ended, attempt.output, "", {}, "")

    def reload(self, receivers):
        """Reload the settings of these receivers as `finality serve` does, which rebuilds the validator."""
        self._write_configuration()
        self.context = load_context(self._config)
        for site in self.sites.values():
            for service in site.named("validator"):
                self._stop(service)
            site.adopt(self.context, receivers)

    def jump(self, seconds):
        """Suspend all machines. The reconciler then restarts, so that it accepts the new time."""
        self.world.skip(ceil(seconds * SECOND))
        for service in self._active.named("reconciler"):
            self._stop(service)

    def delete_index(self):
        """Restart the services that use the job index without its file, so that they rebuild it from the log."""
        site = self._active
        for name in ("validator", "executor", "api"):
            self._stop(*site.named(name))
        files = list(self.folder.glob(f"{site.name}.sqlite*"))
        assert files, "The site has no index file."
        assert not site.has_open_index, "A service would go on using the deleted file."
        for file in files:
            file.unlink()
        self._next_round_at = self.world.now

    def begin_fault(self, fault):
        site = self._active
        if fault.kind in ("stop", "pause"):
            for service in site.named(fault.target):
                service.is_held = True
                if fault.kind == "stop":
                    self._stop(service)
        elif fault.kind in ("kafka", "redis"):
            link = site.kafka.link if fault.kind == "kafka" else site.redis_link
            link.cut_until = 2**62
        elif fault.kind == "second-validator":
            site.add_validator()
        elif fault.kind == "failover":
            self.sites[self.standby].named("copier")[0].is_held = True

    def end_fault(self, fault):
        site = self._active
        is_lost = fault.kind == "failover"
        site.kafka.link.cut_until = site.redis_link.cut_until = 2**62 * is_lost
        for service in site.services:
            service.is_held = is_lost
        self._next_round_at = self.world.now  # A stopped service would otherwise stay down beyond the fault's end.
        if fault.kind in SITE_SWITCHES:
            self.sites[self.standby].is_quiet = False
        if fault.kind == "second-validator":
            self._stop(site.services.pop())

    def use_standby(self):
        self._active.is_quiet = True
        self._active = site = self.sites[self.standby]
        site.services.remove(*site.named("copier"))
        for origin in self.sites.values():
            site.ingest_from(origin)

    def _step_services(self):
        for service in [service for site in self.sites.values() for service in site.running()]:
            self.running = service
            service.step()
            while self.deferred:
                self.deferred.pop(0)()
        self.running = None
        assert not self._errors, self._errors[0]

    def _stop(self, service):
        with self._inside(service):
            service.stop()

    @contextmanager
    def _inside(self, service):
        self.running = service
        yield
        self.running = None

    def _log(self, level, event, text, values):
        if "unexpected " in text:
            self._errors.append(text)
        if self._is_verbose:
            print(iso(self.now())[11:23], event, text, file=sys.__stderr__)


async def _call(app, method, target, token, body):
    """Send one request to an ASGI application, and return the status and the body."""
    path, _, query = target.partition("?")
    headers = {"host": "127.0.0.1:8080", "authorization": f"Bearer {token}", "content-type": "application/json"}
    scope = {"type": "http", "http_version": "1.1", "method": method, "scheme": "http", "root_path": "", "state": {}}
    scope |= {"path": path, "raw_path": path.encode(), "query_string": query.encode()}
    scope |= {"client": ("127.0.0.1", 1), "server": ("127.0.0.1", 8080)}
    scope["headers"] = [(name.encode(), value.encode()) for name, value in headers.items()]
    requests = asyncio.Queue()
    sent = []
    requests.put_nowait({"type": "http.request", "body": body})

    async def send(message):
        sent.append(message)
        if message["type"] == "http.response.body" and not message.get("more_body"):
            requests.put_nowait({"type": "http.disconnect"})

    await app(scope, requests.get, send)
    return sent[0]["status"], b"".join(message.get("body", b"") for message in sent[1:])
