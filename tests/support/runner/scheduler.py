"""A pytest-xdist scheduler that hands out units in collection order, each as late as possible."""

from __future__ import annotations

from xdist.scheduler import LoadGroupScheduling
from xdist.workermanage import WorkerController


class LongestFirst(LoadGroupScheduling):
    """The stock scheduler queues units behind long tests, where they wait while other workers are idle."""

    def _reschedule(self, node: WorkerController) -> None:
        """A worker starts a test only when it knows the next one, so it needs two pending tests and no more."""
        if node.shutting_down or node not in self.registered_collections:
            return
        while self.workqueue and self._pending_of(self.assigned_work[node]) < 2:
            if self._pending_of(self.assigned_work[node]) == 1 and self._has_only_one_test(node):
                self.workqueue.move_to_end(next(reversed(self.workqueue)), last=False)  # Let the shortest unit wait.
            self._assign_work_unit(node)
        if not self.workqueue:
            node.shutdown()

    def _has_only_one_test(self, node: WorkerController) -> bool:
        """Whether the worker has only received its first test, which is one of the longest."""
        return sum(map(len, self.assigned_work[node].values())) == 1

    def remove_node(self, node: WorkerController) -> str | None:
        """Report the test that crashed its worker as failed. The stock scheduler would also run it again."""
        units = self.assigned_work[node].values()
        crashed = next(((unit, test) for unit in units for test, is_done in unit.items() if not is_done), None)
        if crashed is not None:
            crashed[0][crashed[1]] = True
        super().remove_node(node)
        return None if crashed is None else crashed[1].removesuffix(f"@{self._split_scope(crashed[1])}")
