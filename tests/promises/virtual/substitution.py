"""Replaces the product's outside interfaces: clocks, randomness, threads, Kafka, Redis, HTTP and subprocesses.

No product logic is replaced. The substitution cannot be undone, so each day has its own process. In that process,
opening a real connection or starting a thread fails, which reveals a missing substitute.
"""

from __future__ import annotations

import importlib
import io
import json
import os
import pkgutil
import random
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from email.parser import BytesHeaderParser
from functools import cache, partial
from pathlib import Path
from types import SimpleNamespace
from urllib.error import HTTPError, URLError
from urllib.request import build_opener

import litestar.concurrency

import finality
from finality.api.analysis.pool import InProcess
from finality.features.alerts.http_post import http_post
from finality.features.alerts.smtp_post import Reply
from finality.features.scripts.background import QUICK_RETRY_S, RETRY_S
from finality.features.scripts.delivery import Delivery
from finality.features.scripts.spool_sender import keep_sending
from finality.lab.simulation.models.votes import ModelVoteStore
from finality.lab.simulation.recover_replica import begin
from finality.outbound.http_messages import PossiblySent, Response
from finality.runtime.run_loop import spare_collector
from finality.state_files.state_file import StateFile
from promises.virtual import kafka

_UNUSED = ("__main__", "airflow", "testing", "bucket", "solver", "placer", "stream.", "keda", "protobuf")
_LAZY_LIBRARIES = (
    "attrs",
    "anyio._backends._asyncio",
    "litestar._kwargs",
    "litestar.plugins.pydantic",
    "re2",
    "typer._adapters",
)


@cache
def load_product():
    """Import the product before the days' processes are forked, including what it would import lazily."""
    for module in pkgutil.walk_packages(finality.__path__, "finality."):
        if not any(part in module.name for part in _UNUSED):
            importlib.import_module(module.name)
    for name in _LAZY_LIBRARIES:
        importlib.import_module(name)
    spare_collector()


def substitute(installation):
    """Rebind every global name in the product that refers to one of the replaced objects."""
    clock = _clock(installation)
    table = _kafka(installation) | _threads(installation) | _network(installation)
    table["runtime.read_batching:gathering"] = lambda reader, _: reader  # A virtual poll never waits.
    replaced = {id(pkgutil.resolve_name(f"finality.{name}")): new for name, new in table.items()}
    replaced |= {id(time): clock, id(time.monotonic): clock.monotonic, id(time.sleep): clock.sleep}
    replaced[id(ThreadPoolExecutor)] = lambda *_, **__: _Pool(installation)
    replaced[id(build_opener)] = lambda *_: SimpleNamespace(open=partial(_open_url, installation))
    modules = [module for name, module in sys.modules.items() if name.startswith("finality.")]
    names = [(module, name, value) for module in modules for name, value in vars(module).items()]
    for module, name, value in names:
        if id(value) in replaced:
            setattr(module, name, replaced[id(value)])
    sys.modules["finality.api.intake.kafka_producer"]._LOOK_S = 0
    sys.modules[
        "finality.kafka.intake_heartbeat"
    ].BEAT_S = 0.9  # A skipped beat and an idle round must not count as a gap.
    os.urandom = random._urandom = installation.world.dice("urandom").randbytes
    litestar.concurrency._run_sync_asyncio = _call_now
    subprocess.Popen = partial(_run_action, installation)
    socket.gethostname = lambda: installation.hostname
    socket.socket.connect = threading.Thread.start = _raise_missing_substitute


class MissingSubstitute(BaseException):
    """The product reached outside the simulation. It is a `BaseException`, so that the product cannot swallow it."""


def _raise_missing_substitute(*arguments, **_):
    raise MissingSubstitute(f"The product left the simulation through {arguments[:2]}; add a substitute for that.")


def _clock(installation):
    world = installation.world
    clock = SimpleNamespace(**vars(time))
    clock.time, clock.time_ns, clock.sleep = installation.now, installation.wall_ns, installation.wait
    clock.monotonic = clock.perf_counter = lambda: world.now / 1e9
    clock.monotonic_ns = clock.clock_gettime_ns = lambda *_: world.now
    return clock


def _kafka(installation):
    def on_cluster(function):
        def call(settings, *arguments, **options):
            return function(installation.sites[settings.servers.partition(":")[0]].kafka, *arguments, **options)

        return call

    def vote_store(opened, replica, boot, **_):
        site = installation.sites[opened.name]
        store = ModelVoteStore(site.redis, site.redis_link, replica, boot)
        store.troubles = []
        return store

    def recover(cluster, names, genesis, home, partitions):
        folder = Path(tempfile.mkdtemp(dir=installation.folder))
        files = {number: StateFile(folder / f"{number}.sqlite") for number in partitions}
        return {number: begin(cluster, genesis, home, number, file) for number, file in files.items()}

    reads = ("describe", "end_offsets", "start_offsets", "offsets_at", "read_to_end", "messages_to_end")
    clients = {f"read_to_end:{name}": getattr(kafka.VirtualCluster, name) for name in reads} | {
        "read_to_end:RecordPicker": kafka.Picker,
        "recent_end:recent_end": lambda cluster, topic, _: cluster.end_offsets(topic, (0,))[0],
        "connection_check:greet": kafka.VirtualCluster.greet,
        "reader:KafkaReader": kafka.Reader,
        "appender:KafkaAppender": kafka.Appender,
        "group_reader:KafkaGroupReader": kafka.GroupReader.of_own_topics,
        "external_topic_reader:ExistingTopicReader": kafka.GroupReader.of_existing_topics,
        "external_topic_reader:visible_topics": kafka.VirtualCluster.visible_topics,
        "connection:open_consumer": lambda cluster, *_: (kafka.Consumer(cluster), None),
        "shared_fetch:Subscription": kafka.NoSubscription,
        "connection:open_admin": _raise_missing_substitute,
        "connection:open_producer": _raise_missing_substitute,
    }
    return {f"kafka.client.{name}": on_cluster(client) for name, client in clients.items()} | {
        "kafka.load_state:recover": on_cluster(recover),
        "kafka.replay_dead_letters:source_topics": on_cluster(kafka.VirtualCluster.source_topics),
        "kafka.setup.generations:newest_names": lambda settings, names, *_: names,
        "site.roles:statuses_of": lambda *_: [],  # The models of Kafka and Redis cannot report a site's status.
        "runtime.start_check:require_start": lambda *_: None,  # The model has no permissions or size limits.
        "site.open_site:vote_store_of": vote_store,
    }


def _threads(installation):
    def repeat(work, every_s, name):
        installation.running.periodic_tasks.append(work)
        return threading.Event()

    def retries(work, stop):
        while not stop.is_set() and not work():
            yield installation.now() + RETRY_S

    def quick_retries(work, duration_s):
        deadline = installation.now() + duration_s
        while installation.now() + QUICK_RETRY_S < deadline:
            yield installation.now() + QUICK_RETRY_S
            if work():
                return

    def start_sender(folder, *settings):
        pauses = keep_sending(Delivery(*settings))
        installation.spawn(installation.now() + pause_s for pause_s in pauses)
        return True

    def background(work):
        work()
        return SimpleNamespace(wait=lambda seconds=None: True)

    return {
        "api.access.connection_owner:can_tell_users": lambda: True,
        "api.analysis.pool:WorkerPool": lambda *_: InProcess(),
        "api.access.token_refresher:repeat": repeat,
        "kafka.client.concurrent_calls:map_concurrently": lambda work, items: list(map(work, items)),
        "features.scripts.background:keep_trying": lambda *given: installation.spawn(retries(*given)),
        "features.scripts.background:retry_for": lambda *given: installation.spawn(quick_retries(*given)),
        "features.scripts.start_sender:start_sender": start_sender,
        "runtime.task_thread:repeat": repeat,
        "features.scripts.background:Background": background,
        "features.actions.targets.program_end:wait_for_program": lambda *_: ("", True),
        "features.alerts.rate_limited_sender:SenderThread": _SynchronousSender,
        "features.topics.registry.schema_checks:SchemaWatch": lambda *_: None,  # It only warns about changed schemas.
    }


def _network(installation):
    def send(request, *_, **__):
        status, body = installation.serve(request.url, request.headers, request.body)
        if not status:
            raise PossiblySent("the connection was closed without a response")
        return Response(status, {}, body)

    def server(app, address, *_):
        installation.running.app = app
        return SimpleNamespace(address=address, lives=True, close=lambda: None)

    def smtp_post(url, message, *_):
        mailbox = BytesHeaderParser().parsebytes(message)["To"].partition("@")[0]
        installation.serve(f"{url}/receivers/{mailbox}", {}, message)
        return Reply(250, "accepted", arrived=True)

    return {
        "outbound.request:send": send,
        "api.http.serve:Server": server,
        "features.alerts.smtp_post:smtp_post": smtp_post,
    }


def _open_url(installation, request, timeout):
    status, body = installation.serve(request.full_url, dict(request.header_items()), request.data)
    if not status:
        raise URLError("connection refused")
    response = HTTPError(request.full_url, status, "", {}, io.BytesIO(body))
    if status >= 400:
        raise response
    return response


def _run_action(installation, words, env, **_):
    """Post an action's variables to the company, as `action_command.py` does."""
    installation.serve(words[-1], {}, json.dumps({name: env[name] for name in env if name.startswith("FINALITY_")}))
    return SimpleNamespace(returncode=0)


async def _call_now(function, *arguments, **options):
    return function(*arguments, **options)


class _SynchronousSender(kafka.Client):
    def __init__(self, name, route=None):
        self._route = route
        self._answer = None
        self.is_away = False

    def give(self, post):
        self._answer = http_post(post, 20, self._route)
        self.is_away = True

    def answer(self, wait_s):
        answer, self._answer, self.is_away = self._answer, None, False
        return answer


class _Pool(Executor):
    def __init__(self, installation):
        self._installation = installation

    def submit(self, function, /, *arguments):
        future = _Deferred(partial(function, *arguments))
        self._installation.deferred.append(future.run)
        return future


class _Deferred(Future):
    """Work that runs after the current step, or earlier if its result is needed."""

    def __init__(self, work):
        super().__init__()
        self._work = work

    def run(self):
        if not self.done():
            try:
                self.set_result(self._work())
            except Exception as error:
                self.set_exception(error)

    def result(self, timeout=None):
        self.run()
        return super().result()
