"""The placer service. It becomes the writer of the claims journal while its site is active, and runs periodic tasks."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Any

import msgspec

from finality.core.errors import DependencyError
from finality.core.metrics import MetricSample
from finality.core.names import Names
from finality.features.contracts.apply import applied_contracts
from finality.features.kubernetes.client import Client
from finality.features.kubernetes.job_events import instance_of
from finality.features.kubernetes.login import Login, login_of
from finality.features.placement.claim_documents import ClaimAsked
from finality.features.placement.nodes import Use, node_of
from finality.features.placer.claim_handler import ClaimsFront
from finality.features.placer.claims_journal import Journal
from finality.features.placer.cluster_watch import ClusterWatch
from finality.features.placer.extender import Extender
from finality.features.placer.outcome_feedback import Outcomes
from finality.features.placer.policy_and_status_sync import Reporting
from finality.features.placer.server import PlacerServer, Routes
from finality.features.placer.shared_state import PlacerState
from finality.host.shared_resources import Shared
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.errors import TopicAbsent
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import Context
from finality.settings.placement_table import bytes_of, millicores_of

_WATCH_S = 30  # A dead connection must be noticed before the claim of a Pod expires.
_HEARTBEAT_S = 3.0
_SILENCE_S = 15.0  # A placer that another one has replaced takes over again after this much silence.
_COUNT_S = 30.0  # The first status waits this long for a complete count.
_MARGIN_S = 5.0  # for the former site to notice a switchover, and for its clock


def logins_of(context: Context) -> dict[str, Login]:
    """Return the credentials of each Kubernetes cluster. Raises `UsageError`."""
    clusters = context.placement.clusters
    if not clusters:
        return {"default": login_of(context.kubernetes.kubeconfig, context.kubernetes.context)}
    return {name: login_of(row.kubeconfig, row.context) for name, row in clusters.items() if not row.nodes}


def routes_of(claims: ClaimsFront, extender: Extender, clusters: list[str]) -> Routes:
    """Return the placer's HTTP handlers by path.

    Extender paths without a cluster name use the first Kubernetes cluster.
    """
    routes: dict[str, Callable[[Any], object]] = {
        "/claims": lambda body: claims.claim(msgspec.convert(body, ClaimAsked)),
        "/claims/release": lambda body: claims.release(body["tenant"], body["id"]),
        "/claims/list": lambda body: claims.listed(body["tenants"]),
    }
    for prefix, name in [*(("", name) for name in clusters[:1]), *((f"/{name}", name) for name in clusters)]:
        for verb in (extender.filter, extender.prioritize, extender.bind):
            routes[f"/extender{prefix}/{verb.__name__}"] = partial(verb, name)
    return routes


class PlacerService:
    """The placer's service `Loop`. Its port responds from the start, with errors until it can grant claims."""

    def __init__(self, shared: Shared, address: Address) -> None:
        self._context = context = shared.context
        self._kafka = KafkaSettings.of(context.site(shared.site).kafka)
        self._site = shared.site
        self._desk = desk = PlacerState(context.placement)
        self._watches: dict[str, ClusterWatch] = {}
        self._epoch = 0
        self._is_active = True
        self._began = 0.0
        self._due: dict[str, float] = {}
        for cluster, row in context.placement.clusters.items():
            for name, node in row.nodes.items():
                size = Use(millicores_of(node.cpu), bytes_of(node.memory))
                desk.engine.book.set_node(
                    node_of(cluster, name, node.zone, size, node.labels, desk.options.class_label)
                )
        with ExitStack() as opened:
            opened.callback(shared.retain().release)
            self._active, self._index, notes = shared.active_site(), shared.index(), shared.notes()
            opened.callback(notes.close)
            self._clients = {name: Client(login, _WATCH_S) for name, login in logins_of(context).items()}
            for client in self._clients.values():
                opened.callback(client.close)
            desk.is_backed = self._active.is_backed
            self._reporting, self._outcomes = Reporting(desk, notes, shared.site), Outcomes(desk, self._index.jobs)
            self._index.subscribe(self._outcomes)
            opened.callback(self._index.unsubscribe, self._outcomes)
            opened.callback(self._end, "the placer is stopping")
            extender = Extender(desk, self._clients, context.kubernetes.tenant_of, instance_of(context))
            routes = routes_of(ClaimsFront(desk, self._outcomes.has_ended), extender, list(self._clients))
            server = PlacerServer(address, context.placement, routes)
            opened.callback(server.close)
            self._opened = opened.pop_all()
        SERVICE_LOG.event("listening", f"the placer listens at {server.address}", address=str(server.address))

    def step(self) -> int:
        """Run the tasks that are due, and index a few log records.

        Raises `DependencyError` while Kafka is unreachable.
        """
        self._reporting.read()
        self._lead()
        if self._desk.journal is not None and not self._desk.trouble:
            self._maintain(self._desk.journal)
        return self._index.step()

    def lacks_readiness(self) -> str:
        """Return why the placer cannot grant every claim, or "". At a standby site, it always counts as ready."""
        return (self._desk.trouble or "; ".join(list(self._desk.engine.uncounted.values()))) if self._is_active else ""

    def metrics(self) -> list[MetricSample]:
        """Return the placer's metrics. Only the journal's writer reports quotas and zones."""
        found = [MetricSample("finality_placer_ready", float(not self.lacks_readiness())), *self._index.metrics()]
        return found + ([] if self._desk.trouble else self._reporting.metrics())

    def close(self) -> None:
        """Release the port and the connections. The claims stay in Kafka."""
        self._opened.close()

    def _lead(self) -> None:
        """Become the claims journal's writer whenever this site is active and there is no usable journal."""
        found = self._active.epoch()
        journal = self._desk.journal
        epoch = found.active.epoch if found else 1
        self._is_active = found is None or found.active.site == self._site
        if found is not None and not self._is_active:
            self._end(f"site {found.active.site} is active; use its placer")
        elif journal is not None and journal.is_fenced and time.monotonic() - journal.heard_at < _SILENCE_S:
            SERVICE_LOG.begins("placer_replaced", "another placer writes the claims; run only one at each site")
        elif journal is None or journal.trouble or epoch != self._epoch:
            SERVICE_LOG.ends("placer_replaced")
            self._end((journal.trouble if journal else "") or "the placer is reading its claims")
            self._begin(epoch)

    def _begin(self, epoch: int) -> None:
        """Become the claims journal's writer, and start watching the clusters.

        The former site's claims are not in this journal, so a new epoch starts by waiting for their leases to expire.
        """
        desk = self._desk
        topic = Names.of(self._context.namespace).placement
        try:
            journal = Journal(self._kafka, topic)
        except TopicAbsent:
            raise DependencyError(f"topic {topic} is missing: run 'finality setup apply'") from None
        last = journal.replay.heartbeat
        wait_s = desk.options.seconds("max_lease") + _MARGIN_S
        closed_until = last.closed_until if epoch in (1, last.epoch) else time.time() + wait_s
        self._epoch, self._due, self._began = epoch, {}, time.monotonic()
        with desk.lock:
            self._watches = {name: self._watch(name) for name in self._clients}
            self._reporting.restore()
            desk.closed_until = closed_until
            desk.begin(journal)
        SERVICE_LOG.event("placer_leads", "the placer has read its claims", claims=len(desk.engine.book.claims))

    def _end(self, why: str) -> None:
        with self._desk.lock:
            journal, self._desk.journal, self._desk.absence = self._desk.journal, None, why
        if journal is not None:
            journal.close()
        while self._watches:
            self._watches.popitem()[1].close()

    def _watch(self, name: str) -> ClusterWatch:
        return ClusterWatch(self._desk, name, self._clients[name], self._context.kubernetes.tenant_of)

    def _maintain(self, journal: Journal) -> None:
        desk = self._desk
        if self._is_due("heartbeat", _HEARTBEAT_S):
            journal.write(epoch=self._epoch, closed_until=desk.closed_until)
        if self._is_due("leases", 0.5):
            with desk.lock:
                desk.expire(time.time())
                desk.engine.sharing.forget(time.time())
        for name, watch in self._watches.items():
            if watch.trouble and self._is_due(f"cluster {name}", 2.0):
                SERVICE_LOG.begins("placer_recounts", f"cluster {name} is recounted: {watch.trouble}", name, 15.0)
                watch.close()
                self._watches[name] = self._watch(name)
        if not desk.engine.uncounted or time.monotonic() - self._began > _COUNT_S:
            self._reporting.write()
        if self._index.jobs.catching_up:
            return
        if self._is_due("ended", 300.0):
            self._outcomes.release_ended()
        if self._is_due("sample", desk.options.seconds("sample")) and not desk.engine.uncounted:
            met = self._outcomes.met()
            with desk.lock:
                desk.engine.sharing.sample(met, time.time())
        if len(desk.clusters) > 1 and self._is_due("objectives", 60.0):
            contracts = {key: row.contract.objective for key, row in applied_contracts(self._index.opened()).items()}
            desk.engine.objectives = {key: float(row.met[:-1]) / 100 for key, row in contracts.items() if row}

    def _is_due(self, task: str, every_s: float) -> bool:
        if time.monotonic() < self._due.get(task, 0.0):
            return False
        self._due[task] = time.monotonic() + every_s
        return True
