"""A virtual site that stops at the end of a process, and continues in the next one from its topics and its job index.

Redis is empty after each such stop, so the reconciler recovers from Kafka.
"""

from __future__ import annotations

import importlib
import json
import pickle
import sys
from pathlib import Path
from types import SimpleNamespace

import finality
from finality.lab.simulation.models.consumer_group import ModelGroup
from promises.configuration import Setup
from promises.day import Day
from promises.managed_series import Teams
from promises.receivers import system_receiver, usual_receivers
from promises.virtual.installation import VirtualInstallation
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product

SECOND = 10**9
_STOPPED_S = 20


class StoredSite(Teams):
    """A virtual site that is saved between turns.

    `settings` are fields of `Setup`, which a module of turns may define as `SETTINGS`. `memo` is kept from one turn to
    the next. The `lost_response_receivers` accept requests but do not respond.
    """

    request = getattr(Teams, "request", None) or Teams.ask  # Release 1.1 brings its own base class, with the old name.

    def __init__(self, folder, settings):
        self._file = folder / "site.pickle"
        self.memo = {}
        self.lost_response_receivers = set()
        setup = Setup([*usual_receivers(), system_receiver()], skips_idle_time=True, **settings)
        if self._file.exists():
            self._resume(folder, setup, pickle.loads(self._file.read_bytes()))
        else:
            super().__init__(folder, [], setup)

    @property
    def now(self):
        return self.site.wall_ns()

    def wait_until(self, time_ns):
        self.site.wait((time_ns - self.now) / SECOND)

    def next_slot(self, minutes):
        period = minutes * 60 * SECOND
        return (self.now // period + 1) * period

    def send(self, series, ident, phase, **fields):
        """Report one event of a run of the tenant acme, and return the run's key. Times are in ns."""
        event = {"job": f"acme/canonical/prod/{series}/{ident}", "series": series, "phase": phase, "at": self.now}
        event |= fields
        times = {name: str(event[name]) for name in ("at", "start", "end", "slot") if name in event}
        self.request("acme", "events/canonical", event | times)
        return event["job"]

    def finish(self, series, ident, phase="SUCCEEDED", **fields):
        """Report an attempt that starts now and takes two seconds."""
        start = self.now
        self.site.wait(2)
        return self.send(series, ident, phase, start=start, end=self.now, **fields)

    def rerun_labels(self, job_part):
        """Wait until Finality starts a rerun of a job whose key has this part. Return the labels of that rerun."""
        for _ in range(60):
            for request in self.sent("rerun"):
                if job_part in request["FINALITY_JOB"]:
                    return {"finality.dev/order": request["FINALITY_ORDER"]}
            self.site.wait(2)
        raise AssertionError(f"No rerun of {job_part} was started: {self.sent('rerun')}")

    def store(self):
        (site,) = self.site.sites.values()
        for service in site.services:
            self.site._stop(service)
        topics = {name: [one.records for one in parts] for name, parts in site.kafka.topics.items()}
        groups = {name: group.committed for name, group in site.kafka.groups.items()}
        state = {"now": self.site.now(), "topics": topics, "groups": groups}
        state |= {"posts": self.posts, "tokens": self.tokens, "memo": self.memo}
        self._file.write_bytes(pickle.dumps(state))

    def _resume(self, folder, setup, state):
        begin = int(state["now"]) + 120 + _STOPPED_S  # An installation starts two minutes before its company.
        company = SimpleNamespace(seed=begin, begin=begin, quiet="", faults=[])
        self.site = VirtualInstallation(company, folder, False, setup)
        self.site.serve = self._serve
        self.day = Day(company, self.site, folder)
        self.posts = state["posts"]
        self.tokens = state["tokens"]
        self.memo = state["memo"]
        kafka = self.site.sites["primary"].kafka
        for name, partitions in state["topics"].items():
            for partition, records in zip(kafka.topics[name], partitions, strict=True):
                partition.records = records
                partition.landed = [0] * len(records)
                partition.sent = [0] * len(records)
                partition.authors = [""] * len(records)
        for name, committed in state["groups"].items():
            group = kafka.groups.setdefault(name, ModelGroup(kafka, sorted({place.topic for place in committed})))
            group.committed = committed

    def _serve(self, url, headers, body):
        status, response = super()._serve(url, headers, body)
        name = url.rpartition("/")[2]
        if message_id := {key.lower(): value for key, value in headers.items()}.get("webhook-id"):
            self.posts[-1] = (name, json.dumps(json.loads(body) | {"id": message_id}))
        return 0 if name in self.lost_response_receivers else status, response


def _main(module, function, folder, root):
    assert Path(finality.__file__).is_relative_to(root), f"{finality.__file__} is not the code in {root}"
    load_product()
    analyse_routes_lazily()
    turns = importlib.import_module(f"promises.releases.{module}")
    site = StoredSite(Path(folder), getattr(turns, "SETTINGS", {}))
    getattr(turns, function)(site)
    site.store()


if __name__ == "__main__":
    _main(*sys.argv[1:])
