"""Finds the runs whose outcome waits only for actions that start no rerun. Their notification does not wait."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.event import ENDED
from finality.features.actions.known_actions import KnownActions
from finality.index.attempt_timers import waiting_runs
from finality.index.attempts import pending_cause
from finality.index.read_index import IndexReader, Row
from finality.index.runs import Run
from finality.index.tables import changed_ms
from finality.index.waiting import with_pending_miss

__all__ = ["certain_misses"]


class _ProvisionalRow(Row):
    """The entry of an open run, read as the outcome that will follow. Its end is at most the time of that entry."""

    @property
    def run(self) -> Run:
        """The run with that outcome."""
        run = super().run
        end = str(changed_ms(self.place) * 10**6) if run.phase in ENDED else ""
        return replace(with_pending_miss(run), outcome=pending_cause(run), end=end)


def certain_misses(
    jobs: IndexReader, actions: KnownActions | None, contract_of: Callable[[Run], Contract | None]
) -> Iterator[Row]:
    """Each of these runs, with the outcome that it will get."""
    if actions is None or all(one.rerun for own in actions.tenants.values() for one in own.values()):
        return
    for row in jobs.ask(waiting_runs):
        run = row.run
        contract = contract_of(run)
        cause = pending_cause(run)
        names = {one.action for one in contract.compensations if one.on == cause} if contract else set()
        known = actions.tenants.get(contract.tenant, {}) if contract else {}
        if run.action in names and all(name in known and not known[name].rerun for name in names):
            yield _ProvisionalRow(*row)
