"""Builds the executor on the Kafka drivers.

Each site may run one or more executors. Those of one site share the partitions of the commands topic.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path

from finality.clock import SystemClock
from finality.core.backing import MARGIN_S
from finality.core.errors import DependencyError, ResourceUnavailable, UsageError
from finality.core.interfaces import NoStepHook, StepHook
from finality.core.notes import Notes
from finality.core.plurals import counted
from finality.features.actions.action_file import Action, read_actions
from finality.features.actions.action_request import Order
from finality.features.actions.executor_loop import Executor
from finality.features.actions.namespace_owners import namespace_owners
from finality.features.actions.permitted_values import scope_warning
from finality.features.actions.rate_limits import Limits
from finality.features.actions.request_store import ExecutorState
from finality.features.actions.still_needed_check import NeedCheck, Question, ask_validator
from finality.features.actions.targets.dispatch import ExecutionContext, Result, carry_out
from finality.host.shared_resources import Shared
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.group_reader import KafkaGroupReader
from finality.kafka.client.read_to_end import start_offsets
from finality.kafka.notes_topic import read_notes
from finality.kafka.send_command import read_control
from finality.outbound.proxy_and_tls import Route
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context
from finality.site.internal_events import OwnEvents
from finality.site.open_site import OpenSite


class _Answers(OwnEvents):
    """Writes the results of action requests to the input log as events."""

    def tell(self, orders: Mapping[str, bool], jobs: Mapping[str, str]) -> None:
        """Write one result event per request.

        `orders` maps request IDs to success, and `jobs` maps them to job keys.
        """
        self.send([{"job": jobs[ident], "answers": {"command": ident, "ok": ok}} for ident, ok in orders.items()])


def actions_of(context: Context) -> dict[tuple[str, str], Action]:
    """Load the actions from the folder `actions.folder`. Raises `UsageError` if it is missing or a file is invalid."""
    folder = Path(context.path).parent / context.actions.folder
    if not folder.is_dir():
        raise ResourceUnavailable(f"the action folder {folder} does not exist; create it, or set actions.folder")
    Route(ca_file=context.actions.ca_file).checked("actions")
    return read_actions(folder)


def _read_other_sites(site: OpenSite, notes: Notes) -> None:
    """Add the notes of the other sites that are reachable, which say what their executors have already sent.

    A process follows those sites only in the background, so a new executor could otherwise repeat a request first.
    """
    others = {name: row for name, row in site.context.sites.items() if name != site.name}
    for name, row in others.items():
        with suppress(DependencyError, UsageError):
            found, _ = read_notes({name: KafkaSettings.of(row.kafka)}, site.names)
            for key, value in found.values().items():
                notes.read(name, key, value)


def executor_of(
    site: OpenSite,
    hook: StepHook | None = None,
    shared: Shared | None = None,
    tenants: Callable[[Notes, int], set[str]] = lambda notes, now: set(),
) -> Executor:
    """Build the executor. Raises `UsageError` for an action that cannot be read.

    `shared` holds the resources of the host process. `tenants` finds the tenants that exist at a given time.
    """
    context = site.context
    clock = SystemClock()
    shared = shared or Shared(context, site.name)
    actions = shared.keep("executor", lambda: actions_of(context))
    notes, active = shared.notes(), shared.active_site()
    control = read_control(site.kafka, site.names)
    first_epoch = control.last[0]
    if first_epoch > 1:
        _read_other_sites(site, notes.notes)
    topic = site.names.topic("commands")

    def over_gap(topic_id: str, partition: int, offset: int) -> int:
        """Skip the offsets that retention has deleted. Their requests expired long ago."""
        return max(offset, start_offsets(site.kafka, topic, (partition,))[partition])

    @cache
    def ask_index() -> Callable[[Question], str | None]:
        from finality.features.actions.still_needed_from_index import IndexCheck

        return IndexCheck(shared.index(), notes.notes, clock).answer

    def answer(question: Question) -> str | None:
        return ask_index()(question) if shared.has_index else ask_validator(notes.notes, question, clock.wall_ns())

    def work(action: Action, order: Order, is_again: bool) -> Result:
        owners = namespace_owners(context, tenants(notes.notes, clock.wall_ns()).union(tenant for tenant, _ in actions))
        means = ExecutionContext(
            context.actions, action.spec, order, is_again=is_again, is_closing=lambda: executor.is_closing
        )
        return carry_out(action, means, owners)

    def lost_at() -> int:
        """Return when the old site's backing had ended at the latest, in ns UTC, or 0 without such a failover."""
        known = active.epoch() if context.failover.is_on else None
        return known.began_ms * 10**6 - int(MARGIN_S * 1e9) if known is not None and known.is_forced else 0

    for warning in filter(None, map(scope_warning, actions.values())):
        SERVICE_LOG.event("scope_unstated", warning, "warning")
    SERVICE_LOG.event("actions", f"loaded {counted(len(actions), 'action')}", count=len(actions))
    executor: Executor = Executor(
        KafkaGroupReader(site.kafka, site.names.group("executor"), f"{context.namespace}.", (topic,), over_gap),
        ExecutorState(notes, clock),
        actions,
        work,
        _Answers(site),
        active.may_act,
        clock,
        SERVICE_LOG,
        hook or NoStepHook(),
        Limits(context.actions),
        need=NeedCheck(answer, clock),
        epoch=lambda: known.active.epoch if (known := active.epoch()) else first_epoch,
        restored_at=control.restored_at,
        lost_at=lost_at,
    )
    return executor
