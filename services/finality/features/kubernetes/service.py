"""The loop of the Kubernetes component. Every replica serves the webhook, and the leader does the rest."""

from __future__ import annotations

import time
from collections import Counter
from contextlib import ExitStack

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.metrics import MetricSample, by_label
from finality.features.kubernetes.checkpoint import Checkpoints
from finality.features.kubernetes.client import Client
from finality.features.kubernetes.collector import Collector
from finality.features.kubernetes.event_outputs import HttpOutlet, KafkaOutlet, Outlet
from finality.features.kubernetes.leader_term import Term
from finality.features.kubernetes.lease import Lease
from finality.features.kubernetes.login import login_of
from finality.features.kubernetes.site_link import SiteLink
from finality.features.kubernetes.webhook import Webhook
from finality.host.shared_resources import Shared
from finality.runtime.service_log import SERVICE_LOG


class KubernetesService:
    """The Kubernetes component's `Loop`.

    With `kubernetes.url`, it only collects, and needs neither Kafka nor a site.
    """

    def __init__(self, shared: Shared) -> None:
        self._context = shared.context
        self._options = options = shared.context.kubernetes
        login = login_of(options.kubeconfig, options.context)
        self._term: Term | None = None
        self._epoch: int | None = None
        self._outlet: Outlet | None = None
        with ExitStack() as opened:
            self._client = Client(login, parse_written_duration(options.watch_timeout) // 10**9)
            opened.callback(self._client.close)
            self._link = link = None if options.url else SiteLink(shared, self._client)
            if link is not None:
                opened.callback(link.close)
            if options.webhook_listen:
                opened.callback(Webhook(options, lambda: link.contracts if link else ()).close)
            namespace = options.lease_namespace or login.namespace
            self._checkpoints = Checkpoints(self._client, namespace, f"{options.lease}-checkpoint")
            self._lease = Lease(self._client, namespace, options.lease, lambda: self._current_epoch() is not None)
            opened.callback(self._lease.close)
            opened.callback(self._end_term)
            self._opened = opened.pop_all()

    def step(self) -> int:
        """Do one round of work. Raises `DependencyError` while Kafka or the API server is unreachable."""
        epoch = self._current_epoch() if self._lease.is_held() else None
        if epoch != self._epoch:
            self._end_term()
        if self._link is not None:
            self._link.follow()
        self._report([self._lease.trouble, *(self._term.troubles() if self._term else ())])
        if epoch is None:
            time.sleep(0.2)
            return 0
        term = self._term = self._term or self._begin_term(epoch)
        count = term.step(self._lease.is_held)
        if self._link is not None:
            self._link.lead(term, epoch, self._lease.is_held)
        return count

    def metrics(self) -> list[MetricSample]:
        """Return the component's metrics. Only the leader reports more than whether it leads."""
        term = self._term
        link = self._link
        found = [MetricSample("finality_kubernetes_leader", term is not None)]
        if term is not None:
            found += [
                MetricSample("finality_kubernetes_events_total", term.collector.sent),
                MetricSample("finality_kubernetes_vanished_jobs_total", term.collector.vanished),
                MetricSample("finality_kubernetes_broken_watches", len(term.troubles())),
            ]
        if term is not None and link is not None:
            counts = Counter((row.resource["kind"], row.reason) for row in link.results)
            found += [
                MetricSample("finality_kubernetes_resources", count, labels) for labels, count in sorted(counts.items())
            ]
            found.append(MetricSample("finality_kubernetes_status_writes_total", link.statuses.writes))
            if link.guard is not None:
                found.append(MetricSample("finality_kubernetes_cordoned_nodes", len(link.guard.cordoned)))
                found += by_label("finality_kubernetes_evictions_total", link.guard.evictions)
        return found

    def close(self) -> None:
        """Save the checkpoint, and give up the Lease."""
        self._opened.close()

    def _current_epoch(self) -> int | None:
        return 1 if self._link is None else self._link.epoch()

    def _begin_term(self, epoch: int) -> Term:
        link = self._link
        options = self._options
        self._outlet = self._outlet or (HttpOutlet(options) if link is None else KafkaOutlet(link.site()))
        log = options.url if link is None else link.log_id(epoch)
        collector = Collector(self._context, self._client, self._checkpoints, self._outlet, log)
        self._epoch = epoch
        SERVICE_LOG.event("kubernetes_leads", "this replica holds the Lease and watches the cluster")
        return Term(options, self._client, collector, link is not None)

    def _end_term(self) -> None:
        term, outlet, self._term, self._outlet, self._epoch = self._term, self._outlet, None, None, None
        if term is not None and self._link is not None:
            self._link.stop_leading()
        if term is not None:
            term.close(self._lease.is_held())
        if outlet is not None:
            outlet.close()

    def _report(self, troubles: list[str]) -> None:
        if trouble := next(filter(None, troubles), ""):
            SERVICE_LOG.begins("kubernetes_away", trouble, quiet_period_s=10.0)
