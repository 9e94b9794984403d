"""An `Installation` of two real sites, each with one `finality serve`."""

from __future__ import annotations

import json
import os
import shlex
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.lab.proxy import Mode
from finality.settings import load_context
from finality.site.open_site import open_site
from promises.configuration import write_configuration
from promises.reporters import TOPIC
from serve.served import write_config
from support.cases.running import finality as start_process
from support.command import finality
from support.servers.kafka_case import KafkaCase

_WITHOUT_COPIER = ("--only", "ingest,reconciler,projector,api,validator,executor")


class RealInstallation:
    """`starter` starts `finality serve`. `serve` must be set to the company's endpoints before the day begins.

    `links` are the proxies through which each site's Kafka is reached from the other site, if there are any.
    """

    quiet = ""  # The sites start before the company is drawn, so the judge must be given their `alerts.quiet`.

    def __init__(self, folder, stack, starter, voters=("r1",), links=None):
        self._voters = voters
        self._links = links or {}
        self._other_voters = {}
        self._folder = folder
        self._stack = stack
        self._starter = starter
        self._active = "primary"
        self.standby = "dr"
        self._over = threading.Event()
        self._producing = threading.Lock()
        self.errors = []
        self._sites = {}
        self._urls = {}
        self._scripts = []
        self._second = None
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
        self._server.installation = self
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        self._url = f"http://127.0.0.1:{self._server.server_port}"
        servers = write_config(folder, stack, ("primary", "dr")).read_text()
        servers = servers.replace("redis = ", f"voters = {json.dumps(voters)}\nredis = ")
        self._config = write_configuration(folder, servers, self._url, self.quiet)
        self._kafka = {}
        self._producers = {}
        for name in ("primary", "dr"):
            kafka = self._kafka[name] = KafkaCase(
                KafkaSettings.of({"bootstrap.servers": stack.cluster(name).bootstrap})
            )
            self._producers[name] = kafka.appender(kafka.create(TOPIC, 1, {}))
            self._start(name)
            self._other_voters[name] = [
                starter(self._config_at(name), "--only", "reconciler", "--replica", voter, site=name)
                for voter in voters[1:]
            ]
        self._sites["primary"].logs("alerts_begin")

    now = staticmethod(time.time)
    serve = staticmethod(lambda *_: (200, b""))  # The first heartbeat can come before the day is set up.

    def run(self, activity):
        try:
            for moment in activity:
                if self._over.wait(max(0, moment - time.time())):
                    return
        except Exception as error:
            self.errors.append(error)
            self._over.set()

    def spawn(self, activity):
        threading.Thread(target=self.run, args=(activity,), daemon=True).start()

    def request(self, method, path, token, body):
        """It outwaits a pause, so that the company learns of every report that Finality has stored."""
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        try:
            with urlopen(
                Request(self._urls[self._active] + path, body or None, headers, method=method), timeout=60
            ) as got:
                return got.status, got.read()
        except HTTPError as error:
            return error.code, error.read()
        except OSError, HTTPException:
            return 0, b""

    def command(self, *words):
        done = finality("--config", self._config, *words, folder=self._folder, fresh=True)
        return done.code, done.err if done.code else done.out

    def produce(self, value):
        with self._producing:
            producer = self._producers[self._active]
            ticket = producer.append(0, None, value, ())
            producer.flush(15)
            is_stored = any(report.ticket == ticket and not report.error for report in producer.poll())
            if not is_stored:
                producer.reset()
            return is_stored

    def published_outcomes(self):
        site = open_site(load_context(str(self._config)), self._active)
        settings = site.kafka
        topic = site.names.topic("outcomes")
        partitions = end_offsets(settings, topic)
        return [
            record.value
            for number in partitions
            for record in read_to_end(settings, topic, number, 0, "read_committed")
        ]

    def run_script(self, run, attempt, token):
        spool = self._folder / "spools" / run.host / run.series.name
        variables = {"FINALITY_URL": self._url, "FINALITY_TOKEN": token, "FINALITY_SPOOL": str(spool)}
        variables["FINALITY_BACKGROUND"] = "none"
        lines = [f'echo {name}={value} >> "$FINALITY_METRICS"' for name, value in attempt.metrics.items()]
        lines += [f"echo {shlex.quote(attempt.output)} >&2"] if attempt.output else []
        is_stuck = attempt.ending in ("hung", "killed")
        lines += ["exec sleep 900"] if is_stuck else [f"sleep {attempt.seconds}", f"test {attempt.ending} != failed"]
        words = [
            sys.executable,
            "-m",
            "finality",
            "exec",
            "--name",
            run.series.name,
            "--",
            "sh",
            "-c",
            "\n".join(lines),
        ]
        yield attempt.start
        quiet = {"stdin": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, "start_new_session": True}
        self._scripts.append(script := subprocess.Popen(words, env=os.environ | attempt.variables | variables, **quiet))
        if attempt.ending == "killed":
            yield attempt.end
            script.terminate()

    def begin_fault(self, fault):
        process = self._sites[self._active].process
        if fault.kind == "stop":
            process.kill()
        elif fault.kind == "pause":
            process.signal(signal.SIGSTOP)
        elif fault.kind in ("kafka", "redis"):
            self._server_of(fault.kind).pause()
        elif fault.kind == "second-validator":
            words = ("run", "validator", "--site", self._active, "--listen", "127.0.0.1:0")
            self._second = start_process(self._folder / "second.log", self._config, *words)
        elif fault.kind == "failover":
            self._sites[self.standby].process.kill()
            self._start(self.standby, *_WITHOUT_COPIER)

    def end_fault(self, fault):
        process = self._sites[self._active].process
        if fault.kind == "stop":
            self._start(self._active)
        elif fault.kind == "pause":
            process.signal(signal.SIGCONT)
        elif fault.kind in ("kafka", "redis"):
            self._server_of(fault.kind).resume()
        elif fault.kind == "second-validator":
            assert self._second.code is None, self._second
            self._second.kill()
        elif fault.kind == "failover":
            process.kill()
            for voter in self._other_voters[self._active]:
                voter.process.kill()
            self._server_of("kafka").kill()

    def partition(self, begin, end):
        """Both sites keep running, and the company can still reach both."""
        for moment, mode in ((begin, Mode.SWALLOW), (end, Mode.CALM)):
            yield moment
            for link in self._links.values():
                link.mode = mode

    def use_standby(self):
        self._active, self.standby = self.standby, self._active

    def close(self):
        self._over.set()
        for script in self._scripts:
            script.terminate()
        if self._second is not None:
            self._second.kill()
        self._starter.kill_all()
        for link in self._links.values():
            link.mode = Mode.CALM
        self._server.shutdown()
        self._server.server_close()
        self._stack.heal(180)
        for name, kafka in self._kafka.items():
            self._producers[name].close()
            kafka.clean()

    def _start(self, name, *words):
        self._sites[name] = self._starter(self._config_at(name), "--replica", self._voters[0], *words, site=name)
        self._urls[name] = self._sites[name].url

    def _config_at(self, name):
        path = self._folder / f"{name}.toml"
        text = self._config.read_text()
        for other in self._links.keys() - {name}:
            text = text.replace(self._stack.cluster(other).bootstrap, f"127.0.0.1:{self._links[other].port}")
        if self._links and not path.exists():
            path.write_text(text)
        return path if self._links else self._config

    def _server_of(self, kind):
        return self._stack.redis if kind == "redis" else self._stack.brokers(self._active)[0]


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body = self.server.installation.serve(self.path, self.headers, sent)
        with suppress(OSError):
            if status:
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

    do_GET = do_POST  # noqa: N815

    def log_message(self, *_):
        pass
