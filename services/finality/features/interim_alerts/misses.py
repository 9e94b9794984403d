"""Gives the outbox the misses that one certified entry proves and describes. All others wait for the job index."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from itertools import batched

from finality.core.contracts.contract import AlertRules, Contract
from finality.core.interfaces import Clock
from finality.core.log.read_entries import CertifiedEntry
from finality.features.alerts.checkpoints import position_of
from finality.features.alerts.rules.describe_problem import is_repeat, problem_of, with_remarks, zone_of
from finality.features.alerts.rules.misses_from_entries import ContractOf, record_of
from finality.features.alerts.service import Alerting
from finality.features.interim_alerts.linked_runs import FoundMiss, LinkedRuns, is_linked_in
from finality.index.branches import member_labels
from finality.index.changes_from_entries import is_indexed
from finality.index.launched_spark_runs import is_left_to_launcher
from finality.index.partial_entry_decoder import decode_head
from finality.index.places import place_of
from finality.index.read_index import IndexReader
from finality.index.rows import Row
from finality.index.run_merging import decode_run, encode_inherited
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key
from finality.index.timeline.adapter.executions import execution_of
from finality.index.timeline.verdicts import judge
from finality.runtime.failed_items import SetAside

# The usual tasks process each miss again, so reading ahead through a whole storm would only slow them down.
MAX_AHEAD = 500  # misses of one contract in one period
_PERIOD_NS = 60 * 10**9
_AT_ONCE = 100  # The usual tasks may hold the lock for a whole step, so it is not taken for each miss.


class InterimMisses:
    """Records new misses in the outbox. It never changes or ends a miss that the outbox has.

    `is_history` says whether a run was imported. `has_label_filters` means that a receiver selects alerts by labels.
    """

    def __init__(
        self,
        alerting: Alerting,
        contract_of: ContractOf,
        is_history: Callable[[StoredRun], bool],
        has_label_filters: bool,
        built_in_settle_ns: int,
        clock: Clock,
    ) -> None:
        self._alerting = alerting
        self._contract_of = contract_of
        self._is_history = is_history
        self._has_label_filters = has_label_filters
        self._built_in_settle_ns = built_in_settle_ns
        self._clock = clock
        self._linked = LinkedRuns()
        self._recorded = Counter[tuple[str, str]]()  # by tenant and contract, in the current period
        self._period_ends_ns = 0
        self._failed = SetAside("the outcome of job", clock)

    def take(self, partition: int, entries: Iterable[CertifiedEntry]) -> None:
        """Collect the misses and the links among these entries. Raises `DependencyError`."""
        for certified in entries:
            head = decode_head(certified.entry)
            if head.kind in ("delta", "outcome", "amendment") and is_indexed(head.kind, head.job):
                with self._failed.guard(head.job):
                    self._linked.note(certified)
                    if head.kind != "amendment" and head.is_miss():
                        self._hold(partition, certified)

    def record(self, read_since_ns: int, is_limited: bool, jobs: IndexReader | None) -> None:
        """Record the collected misses that can be decided, given that `take` has had every entry after this time.

        With `is_limited`, those of a contract beyond `MAX_AHEAD` a minute are left to the usual tasks. `jobs` is the
        job index, if it has all entries that `take` will never get. Raises `DependencyError`.
        """
        if (now_ns := self._clock.monotonic_ns()) >= self._period_ends_ns:
            self._period_ends_ns = now_ns + _PERIOD_NS
            self._recorded.clear()
        for some in batched(self._linked.release(read_since_ns), _AT_ONCE, strict=False):
            with self._alerting.lock:
                cursors = self._alerting.cursors()
                for found in some:
                    position = position_of(found.certified.epoch, found.certified.number)
                    is_processed = found.partition in cursors and position <= cursors[found.partition].number
                    is_beyond_limit = is_limited and self._recorded[_contract_key(found.run)] >= MAX_AHEAD
                    if not (is_processed or is_beyond_limit or (jobs and is_linked_in(jobs, found.run.job))):
                        with self._failed.guard(found.run.job):
                            self._record_if_new(found)

    def _contract(self, run: StoredRun) -> Contract | None:
        return self._contract_of(run.tenant, *run.contract) if run.contract[1] else None

    def _hold(self, partition: int, certified: CertifiedEntry) -> None:
        run = decode_run(certified.entry)
        if self._is_history(run):
            return
        contract = self._contract(run)
        if run.miss and not (_needs_other_runs(run, contract) or self._needs_labels(run, contract)):
            settle_ns = contract.settle if contract else self._built_in_settle_ns
            self._linked.hold(FoundMiss(partition, certified, run, run.time_ns - settle_ns))

    def _record_if_new(self, found: FoundMiss) -> None:
        partition, certified, run, _ = found
        contract = self._contract(run)
        registry = self._alerting.registry
        run.alias = run.alias_under(registry.aliases)
        run.split = member_labels(run, contract) if run.group else ()
        if not (self._alerting.outbox.misses.find("subject", run.job) or registry.dismissal(run)):
            self._record(_row_of(partition, certified, run), contract)

    def _record(self, row: Row, contract: Contract | None) -> None:
        alerting = self._alerting
        run = row.dated_run
        facts = judge(execution_of([run], lambda version: contract)).miss
        if facts is None:
            return
        rules = (contract.alerts if contract else None) or AlertRules("contract" if run.contract[1] else "series")
        profile, labels = alerting.registry.describe(run.tenant, run.group, contract, run.labels)
        problem = problem_of(run.miss, row, "", rules)._replace(
            profile=profile, receivers=rules.receivers_for(labels) or (), zone=zone_of(contract)
        )
        miss = record_of(alerting.routed(with_remarks(problem, run, 1, [], "", "")), row, facts)
        if alerting.outbox.misses.find("failing", miss.scope):
            return  # Only the index knows whether a success has ended that alert, so that this miss is news.
        miss.is_recurring = bool(run.group)  # Until the index knows better, the miss must not age out of its alert.
        miss.links = tuple(filter(None, (miss.parent, miss.rerun)))
        alerting.outbox.add(miss, alerting.now_ms(), is_repeat(run))
        self._recorded[_contract_key(run)] += 1

    def _needs_labels(self, run: StoredRun, contract: Contract | None) -> bool:
        """Whether the entry may lack labels that decide who gets the alert. Only a real run's outcome has them all."""
        if run.outcome and not is_placeholder_key(run.job):
            return False
        if run.origin[1] == "github" and not (run.labels or is_placeholder_key(run.job)):
            return True  # Its branch decides its member.
        if self._has_label_filters or (contract is not None and contract.alerts and contract.alerts.routes):
            return True
        return contract is not None and not run.labels.keys() >= set(contract.split_by)


def _contract_key(run: StoredRun) -> tuple[str, str]:
    return run.tenant, run.contract[0]


def _needs_other_runs(run: StoredRun, contract: Contract | None) -> bool:
    """Whether earlier entries or other jobs decide if a miss is new, if it notifies, or which incident it joins."""
    if run.standing_failure or ((run.attempts or 1) > 1 and not run.attempt_history and not run.outcome):
        return True
    if "RERUN" in run.marks or run.phase == "CONTINUED" or is_left_to_launcher(run):
        return True
    if contract is None:
        return bool(run.contract[1]) or is_placeholder_key(run.job)
    has_threshold = contract.alerts is not None and contract.alerts.failure_threshold > 1
    return has_threshold or (contract.terms is not None and bool(contract.terms.after))


def _row_of(partition: int, certified: CertifiedEntry, run: StoredRun) -> Row:
    """Return an entry as the job index would hold it."""
    return Row(
        id=0,
        place=place_of(run.time_ns // 10**6, certified.number),
        partition=partition,
        number=certified.number,
        entry=certified.entry,
        position=certified.position,
        ordinal=certified.ordinal,
        previous=certified.previous,
        chain=certified.chain,
        epoch=certified.epoch,
        term=certified.term,
        voters=" ".join(certified.voters),
        inherited=encode_inherited(run),
    )
