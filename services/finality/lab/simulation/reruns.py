"""Simulates chains of reruns: jobs that fail, and a model of the executor and its target.

The model reads the action requests of both sites repeatedly, like executors that crash or that both consider their site
active. Like the real targets, it starts one rerun per request ID. A rerun's events identify the request only by a
label, and are spread over the source partitions, so they can arrive in any order. The model never reports a request's
result.
"""

from __future__ import annotations

import msgspec

from finality.core.event import ORDER_LABEL, Event, encode_event
from finality.lab.simulation.scheduler import MS, SECOND
from finality.lab.simulation.simulated_process import WALL
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.lab.simulation.workload import RAW, Work
from finality.verify import CheckFailure

_BUDGET = 2
_CHAINS = 6
CHAIN_CONTRACT = f"""
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {{name: again, tenant: default}}
spec:
  selector: {{kind: again}}
  settle: none
  compensations: [{{on: VIOLATED, action: again, budget: {_BUDGET}, backoff: 100ms, expires: 1h}}]
"""
_ENDINGS = {True: ("FAILED", "VIOLATED"), False: ("SUCCEEDED", "SATISFIED")}


class Chains:
    """Simulates jobs that fail and are rerun, and adds them to the workload `work`.

    The contract selects the reruns too, so the checks would notice a rerun that requested an action.
    """

    def __init__(self, site: SimulatedSite, work: Work, load: int) -> None:
        self._site = site
        self._work = work
        self._dice = site.world.dice("reruns")
        self._failures = {f"default/sim/x/again/{number}": number % (_BUDGET + 1) for number in range(_CHAINS)}
        self._started: dict[str, set[str]] = {job: set() for job in self._failures}
        for job, failures in self._failures.items():
            work.wanted[job] = _ENDINGS[failures == _BUDGET]
            self._report(int(self._dice.random() * load * 0.7), Event(job=job, attempt=1, phase="FAILED"))
        self._poll()

    def findings(self) -> list[CheckFailure]:
        """Check that no job exceeded its rerun budget, and that each had the reruns that it needed unless input was
        lost.
        """
        found = []
        for job, started in self._started.items():
            allowed = _BUDGET if job in self._failures else 0
            is_sure = allowed and not self._site.forgets and job not in self._work.unsure
            if len(started) > allowed or (is_sure and len(started) != min(self._failures[job] + 1, _BUDGET)):
                found.append(CheckFailure("RERUNS", job, f"{len(started)} were started"))
        return found

    def _poll(self) -> None:
        site = self._site
        # After a failover, a rerun may report before the new site has repeated its request.
        if any(takeover.is_forced for takeover in site.takeovers):
            self._work.unsure |= self._failures.keys()
        for partition in [one for place in site.places for one in place.cluster.topics["commands"]]:
            for record in partition.records:
                request = msgspec.json.decode(record.value or b"{}")
                if request.get("kind") == "command":
                    self._start(request["job"], request["id"], request["attempt"])
        if not site.is_stopped:
            site.world.after(250 * MS, self._poll)

    def _start(self, job: str, ident: str, attempt: int) -> None:
        started = self._started.setdefault(job, set())
        if ident in started:
            return
        started.add(ident)
        if job not in self._failures:
            return
        self._site.world.note("rerun.started", job)
        rerun = f"default/sim/x/again/rerun-{ident}"
        ending = self._work.wanted[rerun] = _ENDINGS[attempt <= self._failures[job]]
        for phase in ("RUNNING", ending[0]):
            event = Event(job=rerun, attempt=1, labels={ORDER_LABEL: ident}, phase=phase)
            self._report(int(self._dice.random() * SECOND), event)

    def _report(self, delay: int, event: Event) -> None:
        world = self._site.world
        topic = self._dice.choice(tuple(RAW))
        partition = self._dice.randrange(RAW[topic])
        value = encode_event(msgspec.structs.replace(event, at=str(WALL + world.now + delay)))
        world.after(delay, lambda: self._append(topic, partition, value))

    def _append(self, topic: str, partition: int, value: bytes) -> None:
        self._site.cluster.append(topic, partition, None, value, ())
