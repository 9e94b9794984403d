"""Tasks and items fail alone, back off, and report their failure until they recover."""

import pytest

from finality.core.errors import Fenced, IntegrityFault, Retry
from finality.runtime.failed_items import SetAside
from finality.runtime.failure_alerts import Failures
from finality.runtime.tasks import Task, TaskTable
from finality.runtime.tenant_queue import in_turns


class Case:
    """A task that raises `error`, followed by one that works."""

    def __init__(self, error):
        self.now = 0
        self.error = error
        self.tries = []
        self.table = TaskTable("validator", [Task("faulty", self.faulty), Task("healthy", lambda: 1)], self)

    def wall_ns(self):
        return self.now * 10**9

    monotonic_ns = wall_ns

    def faulty(self):
        self.tries.append(self.now)
        if self.error:
            raise self.error

    def run(self, seconds):
        for _ in range(seconds):
            self.now += 1
            assert self.table.step() == 1


def test_a_failing_task_backs_off_alone_and_recovers(failures):
    case = Case(KeyError("bug"))
    case.run(60)
    assert case.tries == [1, 2, 3, 5, 10, 20, 40, 60]
    assert "unexpected KeyError" in failures()["faulty"]
    assert {row.labels: row.value for row in case.table.metrics()} == {("faulty",): 0, ("healthy",): 60}
    case.error = None
    case.run(21)
    assert (case.tries[-2:], failures()) == ([80, 81], {})


def test_an_unavailable_dependency_alerts_only_if_it_lasts(failures):
    case = Case(Retry("no broker"))
    case.run(29)
    assert failures() == {}
    case.run(20)
    assert failures()["faulty"].endswith("no broker")
    case.table.close()
    assert failures() == {}


@pytest.mark.parametrize("error", [Fenced("elsewhere"), IntegrityFault("LOG_SHRUNK", "gone")])
def test_integrity_faults_and_fencing_are_not_contained(error):
    with pytest.raises(type(error)):
        Case(error).run(1)
    with pytest.raises(type(error)), SetAside("job").guard("a"):
        raise error


def test_an_item_is_not_blamed_for_an_unavailable_dependency(failures):
    with pytest.raises(Retry), SetAside("job").guard("a"):
        raise Retry("no broker")
    assert failures() == {}


def test_alerts_are_bounded_printable_and_end_when_their_item_is_gone():
    now = [0]
    registry = Failures(lambda: now[0])
    for number in range(100):
        registry.report("ITEM_SET_ASIDE", str(number), "a\x1b\n" * 1_000, lasts_s=10)
    registry.report("TASK_FAILED", "task", "broken")
    assert len(registry.current()) == 21
    assert all(row.text.isprintable() and len(row.text) <= 500 for row in registry.current())
    now[0] = 10
    assert [row.subject for row in registry.current()] == ["task"]


def test_a_long_task_leaves_the_rest_for_later_steps():
    case = Case(None)
    done = []

    def long_task():
        for number in range(3):
            case.now += 1
            done.append(number)
            yield

    tasks = [Task("long", long_task, every_s=60), Task("short", lambda: done.append("short"))]
    table = TaskTable("validator", tasks, case)
    counts = [table.step() for _ in range(5)]
    assert done == [0, "short", 1, "short", 2, "short", "short", "short"]
    assert counts == [1, 1, 1, 0, 0]


def test_a_long_task_that_fails_starts_again(failures):
    case = Case(KeyError("bug"))

    def long_task():
        case.now += 1
        yield
        case.faulty()

    table = TaskTable("validator", [Task("long", long_task, every_s=60)], case)
    table.step()
    table.step()
    assert "unexpected KeyError" in failures()["long"]
    case.error = None
    case.now += 1
    assert [table.step(), table.step()] == [1, 0]
    assert failures() == {}


def test_tenants_take_turns():
    assert in_turns(["a1", "a2", "a3", "b1", "c1", "b2"], lambda item: item[0]) == ["a1", "b1", "c1", "a2", "b2", "a3"]
