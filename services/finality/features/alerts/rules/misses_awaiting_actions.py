"""Finds runs that will certainly miss because their pending actions start no rerun, so that they can alert at once."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.event import ENDED
from finality.core.job_key import parse_job_key
from finality.features.actions.known_actions import KnownAction, KnownActions
from finality.features.actions.same_work import is_same_work
from finality.index.attempt_timers import waiting_runs
from finality.index.read_index import IndexReader, Row
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key
from finality.index.tables import changed_ms
from finality.index.waiting_reasons import with_pending_miss


class _ProvisionalRow(Row):
    """An open run's index row, presented as if it had its certain outcome. It ends no later than its latest entry."""

    @property
    def run(self) -> StoredRun:
        """The run with its pending outcome filled in."""
        run = super().run
        end = (run.end or str(changed_ms(self.place) * 10**6)) if run.phase in ENDED else ""
        reason = "NEVER_BEGAN" if is_placeholder_key(run.job) and not run.start else run.reason
        return replace(with_pending_miss(run), outcome=run.pending_cause, end=end, reason=reason)


def certain_misses(
    jobs: IndexReader, actions: KnownActions | None, contract_of: Callable[[StoredRun], Contract | None]
) -> Iterator[Row]:
    """Yield the runs that wait only for actions that start no rerun, each with the outcome that it will get."""
    loaded = [one for own in actions.tenants.values() for one in own.values()] if actions else []
    if actions is None or all(one.rerun and one.work_names is None for one in loaded):
        return
    for row in jobs.ask(waiting_runs):
        run = row.run
        contract = contract_of(run)
        cause = run.pending_cause
        names = {one.action for one in contract.compensations if one.on == cause} if contract else set()
        known = actions.tenants.get(contract.tenant, {}) if contract else {}
        if run.action in names and all(name in known and not _may_rerun(known[name], run) for name in names):
            yield _ProvisionalRow(*row)


def _may_rerun(action: KnownAction, run: StoredRun) -> bool:
    if action.work_names is None:
        return action.rerun
    own = (run.name, run.series, run.reported_series)
    return is_same_work(action.work_names, parse_job_key(run.job).kind, own)
