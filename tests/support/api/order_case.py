"""Executors in this process: the real loop and real targets, with an in-memory topic, consumer group and notes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import Record
from finality.features.actions.action_file import Action, read_action
from finality.features.actions.action_request import Order
from finality.features.actions.executor_loop import Executor
from finality.features.actions.rate_limits import Limits
from finality.features.actions.request_store import ExecutorState
from finality.features.actions.targets import ExecutionContext, Result, carry_out
from finality.runtime.service_log import ServiceLog, plain_lines
from finality.settings import ActionOptions
from support.api.kept_notes import InMemoryNotes
from support.waiting import until

PARTITION = SourcePartition("commands", "id", 0)
HOUR = 3_600 * 10**9


class Killed(BaseException):
    """Simulates the death of the process."""


class Topic:
    """Records of one partition, and the group's offset."""

    def __init__(self) -> None:
        self.values: list[bytes] = []
        self.committed = 0
        self.timestamp = 0


class _Member:
    """A `GroupReader` that always holds the partition."""

    def __init__(self, topic: Topic) -> None:
        self._topic = topic
        self._next = topic.committed
        self._opened = [(PARTITION, topic.committed)]

    def poll(self, limit: int, timeout_s: float) -> list[RawRecord]:
        found = self._topic.values[self._next : self._next + limit]
        rows = [
            RawRecord(PARTITION, Record(0, self._next + at, None, value, (), self._topic.timestamp))
            for at, value in enumerate(found)
        ]
        self._next += len(found)
        return rows

    def opened(self) -> list[tuple[SourcePartition, int]]:
        opened, self._opened = self._opened, []
        return opened

    def closed(self) -> list[SourcePartition]:
        return []

    def unread(self) -> dict[SourcePartition, int]:
        return {}

    def commit(self, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        for _, offset in offsets:
            self._topic.committed = offset

    def close(self) -> None: ...


class ExecutorCase:
    """A harness for executors with a fake clock.

    now: ns UTC, which the test advances. results: each result of an action request that was reported to the log,
    including duplicates. lines: the service's log output.
    """

    def __init__(self, *actions: Action, **options: Any) -> None:
        self.now = 1_750_000_000 * 10**9
        self.actions = {(action.metadata.tenant, action.metadata.name): action for action in actions}
        self.options = ActionOptions(**options)
        self.topic = Topic()
        self.notes = InMemoryNotes()
        self.results: list[tuple[str, bool]] = []
        self.lines: list[str] = []
        self.log = ServiceLog(plain_lines(self.lines.append), lambda: self.now / 1e9)
        self.leads = True
        self.crash_at_step = ""
        self._all: list[Executor] = []

    def wall_ns(self) -> int:
        return self.now

    def monotonic_ns(self) -> int:
        return self.now

    def at(self, step: str, partition: int) -> None:
        """See `StepHook`."""
        if step == self.crash_at_step:
            self.crash_at_step = ""
            raise Killed

    def tell(self, orders: Mapping[str, bool], jobs: Mapping[str, str]) -> None:
        """See `Answers`."""
        self.results += orders.items()

    def begin(self, **more: Any) -> Executor:
        """Create an executor whose only state is the topic, the group's offset and the notes."""
        self.notes = self.notes.read_again(self.now)

        def work(action: Action, order: Order, is_again: bool) -> Result:
            means = ExecutionContext(
                self.options, action.spec, order, is_again=is_again, is_closing=lambda: made.is_closing
            )
            return carry_out(action, means)

        made = Executor(
            _Member(self.topic),
            ExecutorState(self.notes, self),
            self.actions,
            work,
            self,
            lambda: self.leads,
            self,
            self.log,
            self,
            Limits(self.options),
            **more,
        )
        self._all.append(made)
        return made

    def run(self, executor: Executor, count: int) -> None:
        """Step the executor until it has reported `count` results. Raises `Killed`."""
        until(
            lambda: len(self.results) >= count,
            lambda: f"{count} orders; the results were {self.results}",
            executor.step,
        )

    def close(self) -> None:
        for executor in self._all:
            executor.close()


def enqueue_request(case: ExecutorCase, number: int, action: str = "rerun", job: str = "", **fields: Any) -> str:
    """Append an action request to the topic, and return its ID."""
    import json

    ident = f"{number:032x}"
    order = {
        "action": action,
        "attempt": 1,
        "budget": 2,
        "contract": ["nightly", "aaebe7c49e85"],
        "epoch": 1,
        "expires_after": str(HOUR),
        "id": ident,
        "job": job or f"acme/canonical/prod/nightly/{number}",
        "kind": "command",
        "time": str(case.now),
        **fields,
    }
    case.topic.values.append(json.dumps(order).encode())
    return ident


def action_of(spec: str, name: str = "rerun") -> Action:
    """An action of the tenant acme. spec: YAML in flow style."""
    text = (
        f"apiVersion: finality.dev/v1alpha1\nkind: Action\nmetadata: {{name: {name}, tenant: acme}}\nspec:\n  {spec}\n"
    )
    action, faults = read_action(text, "action.yaml")
    assert action is not None, [fault.render() for fault in faults]
    return action
