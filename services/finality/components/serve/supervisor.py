"""Starts and stops components to match the role of the site. The supervisor is a component itself."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from math import inf

from finality.components.launch import Launch
from finality.components.serve.components_by_role import VOTER, Task, tasks_of
from finality.components.serve.site_role import Kind, Role, role_of
from finality.components.table import COMPONENTS
from finality.core.interfaces import ActiveSite
from finality.core.metrics import MetricSample
from finality.host.runner import Policy, Runner, collect_closed
from finality.runtime.service_log import SERVICE_LOG
from finality.site.open_site import open_site

_STEP_S = 0.1  # After a switchover, consumers wait for the copier of the new standby.
_TAKEOVER_S = 10.0
_RECHECK_S = 1.0  # between two checks of a role that is not settled
_ARCHIVE_S = 30.0  # The archive role can last for days, so between these full checks only new topics are looked for.
_RESTART_S = 1.0  # A component can learn of a role change before the supervisor does, and must not restart in a loop.


class Supervisor:
    """The loop that starts and stops components as the site's role changes.

    `launch` holds the options for all components, and `addresses` where each one listens. `start` hands a component to
    the host, which also stops it at the end. `before` is the supervisor that was closed for a reload, whose components
    this one takes over.
    """

    def __init__(
        self,
        launch: Launch,
        selected: Sequence[str],
        addresses: Mapping[str, str],
        start: Callable[[Runner], None],
        before: Supervisor | None = None,
    ) -> None:
        self._active = launch.shared.active_site()
        self._shared = launch.shared.retain()
        self._launch = launch
        self._selected = selected
        self._addresses = addresses
        self._start = start
        self._running: dict[Task, Runner] = before._running if before else {}
        self._stopping: dict[Task, Runner] = before._stopping if before else {}
        self._role: Role | None = before._role if before else None
        self._role_for: ActiveSite | None = None
        self._checked_at = self._confirm_at = 0.0
        self._changed_at_s = -inf

    def step(self) -> int:
        """Check the role, then start and stop components. Raises `DependencyError` while the site's Kafka is down."""
        if self._role is not None:
            time.sleep(_STEP_S)
        role = self._current_role()
        wanted = tasks_of(role, self._selected, self._shared.context, self._shared.site)
        self._retire(wanted)
        busy = {task.component for task in self._stopping}
        for task in wanted:
            if task not in self._running and task.component not in busy:
                self._running[task] = self._runner(task, role)
                self._start(self._running[task])
            if task in self._running:
                self._running[task].labels["service"] = _label(task, role)
        return 0

    def metrics(self) -> list[MetricSample]:
        """Return the metric that shows the site's role."""
        role = self._role
        return (
            [MetricSample("finality_site_role", int(role.kind is kind), (kind.value,)) for kind in Kind] if role else []
        )

    def close(self) -> None:
        """Release the shared resources. They close once the last component has ended."""
        self._shared.release()

    def _is_in_takeover(self) -> bool:
        is_moving = self._role is not None and self._role.kind in (Kind.TAKING_OVER, Kind.HANDING_OVER)
        return is_moving and time.monotonic() - self._changed_at_s < _TAKEOVER_S

    def _current_role(self) -> Role:
        epoch = self._active.epoch()
        known = self._role
        active = epoch.active if epoch is not None else None
        recheck_s = 0.0 if self._is_in_takeover() else _RECHECK_S
        is_fresh = known is not None and (known.is_settled or time.monotonic() - self._checked_at < recheck_s)
        if known is not None and active is not None and active.epoch != known.epoch:
            self._changed_at_s = time.monotonic()
        if known is not None and is_fresh and active == self._role_for:
            return known
        site = open_site(self._shared.context, self._shared.site)
        self._checked_at = time.monotonic()
        is_archive = known is not None and (known.kind, known.generation) == (Kind.ARCHIVE, site.home.generation)
        if known is not None and is_archive and active == self._role_for and self._checked_at < self._confirm_at:
            return known
        role = role_of(site, epoch)
        self._role, self._role_for, self._confirm_at = role, active, self._checked_at + _ARCHIVE_S
        if known is not None and known.generation != role.generation:
            self._shared.topics_changed()
        self._report(role, known)
        return role

    def _report(self, role: Role, before: Role | None) -> None:
        site = self._shared.site
        if before is None or (before.kind, before.epoch) != (role.kind, role.epoch):
            SERVICE_LOG.ends("not_replicating")
            text = f"the role of site {site} is: {role.kind} (epoch {role.epoch})"
            SERVICE_LOG.event("role", text, role=role.kind.value, epoch=role.epoch)
        if role.kind is Kind.ARCHIVE:
            advice = f"run 'finality site failback --prepare --to {site}' to resume"
            if self._shared.context.failover.is_on:
                advice = "it becomes the standby once its stranded events are recovered"
            text = f"{role.reason}, so {site} replicates nothing; {advice}"
            SERVICE_LOG.begins("not_replicating", text)
        elif role.kind is Kind.HANDING_OVER and before is not None and not self._is_in_takeover():
            SERVICE_LOG.begins("not_replicating", f"replication to {site} has not started: {role.reason}")

    def _retire(self, wanted: Sequence[Task]) -> None:
        for task, runner in list(self._running.items()):
            if task not in wanted:
                runner.stop()
                self._stopping[task] = self._running.pop(task)
            elif runner.ended_at is not None and time.monotonic() - runner.ended_at > _RESTART_S:
                del self._running[task]
        ended = [task for task, runner in self._stopping.items() if runner.ended_at is not None]
        for task in ended:
            del self._stopping[task]
        if ended:
            collect_closed()

    def _runner(self, task: Task, role: Role) -> Runner:
        row = COMPONENTS[task.component]
        launch = self._launch._replace(origin=task.origin, listen=self._addresses.get(task.component, ""))
        labels = {"service": _label(task, role), "site": self._shared.site}
        labels |= {"replica": launch.replica} if row.has_replica else {}
        # A former site may be lost, empty or being repaired. The active site is ready, and keeps running, without it.
        reads_former_site = task.component == "ingest" and bool(task.origin)
        labels |= {"origin": task.origin} if reads_former_site else {}
        # Events must still be accepted while a shared index is unavailable.
        gates = not reads_former_site and not (self._shared.context.index.url and row.needs_index)
        policy = Policy(inf, may_be_fenced=True, gates_readiness=gates, restarts=not row.is_engine)
        policy = policy._replace(origin=task.origin, turn=launch.turn if row.has_replica else 0)
        # The copier fails when the active site has lost records, which is when the rest of the standby is needed.
        is_copier = task.component == "copier"
        policy = policy._replace(is_optional=reads_former_site or is_copier, halts=is_copier)
        return Runner(labels, lambda: row.build(launch), policy)


def _label(task: Task, role: Role) -> str:
    return VOTER[not role.is_named_active] if task.component in VOTER else task.component
