"""Finds the jobs that are one run because their system gave it a new ID, and judges them under the rules for attempts.

It does no I/O. `successor_links.py` applies it to the index, and dry runs apply it to their results.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import islice, pairwise
from urllib.parse import unquote

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.contracts.finish_time import finish_time, finish_verdict
from finality.core.contracts.quantity import format_duration
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.errors import Rejected
from finality.core.event import CONTINUES, ENDED, TRIGGER, UNSCHEDULED
from finality.core.job_key import job_key, parse_job_key
from finality.core.jobs.entry_flags import GAP_IN_REPORTS
from finality.index.period_time import period_time
from finality.index.runs import StoredRun
from finality.index.timeline.adapter.host_slots import next_slot_begin
from finality.index.timeline.adapter.succession import Succession

_RETRIED_BY_NAME = (("gitlab", "job"), ("github", "job"), ("github", "check-run"))  # A retry keeps name and parent.
_FEDERATED_JOB = re.compile(r"([^/]+)/slurm/[^/]+/job/([0-9]{8,10})")
_FIRST_FEDERATED_ID = 2**26  # The bits above a cluster's own job IDs name the cluster that took the submission.
_SKEW_NS = 5 * 10**9
_MAX_LINKS = 4
_MIN_MEMORY_NS = 86_400 * 10**9  # A key is not used for a new run within this time.
_DEFAULT_SETTLE_NS = 30 * 10**9
_TIME_LIMITS = ("deadline", "finishBy", "latency", "runTime")


def links_of(job: str, parent: str, name: str, labels: Mapping[str, str]) -> tuple[str, ...]:
    """Return a job's links. Jobs are linked if they share one, or if the link of one is the key of the other."""
    if CONTINUES in labels:
        key = parse_job_key(job)
        try:
            idents = islice(labels[CONTINUES].split(), _MAX_LINKS)
            return tuple([job_key(key.tenant, key.source, key.instance, key.kind, unquote(ident)) for ident in idents])
        except Rejected:
            return ()
    if parent and name:
        _, source, _, kind, _ = job.split("/")
        return (f"{parent} {name}",) if (source, kind) in _RETRIED_BY_NAME else ()
    if "/slurm/" in job and (found := _FEDERATED_JOB.fullmatch(job)) and int(found[2]) >= _FIRST_FEDERATED_ID:
        return (f"{found[1]}/slurm {found[2]}",)
    return ()


def links_of_run(run: StoredRun) -> tuple[str, ...]:
    """Return the links of a stored job."""
    return links_of(run.job, run.parent, run.name, run.labels)


def is_plain_continuation(run: StoredRun) -> bool:
    """Whether a job has only handed its work to a successor, without a failure or an exceeded time limit."""
    return run.phase == "CONTINUED" and run.reason != "RETRY" and not _is_late(run)


def successions_of(
    runs: Sequence[StoredRun],
    contract_of: Callable[[StoredRun], Contract | None],
    known: Mapping[str, Succession] = {},
    is_release_1_3: bool = False,
) -> dict[str, Succession]:
    """Divide linked jobs into runs, and judge each. Return every job's part by key, or nothing if the links are void.

    `runs` are as their own entries describe them, in any order. `known` has the earlier results, from which the first
    of these jobs takes what it knows about jobs before it. For `is_release_1_3`, see `counting_rules.py`.
    """
    runs = sorted(runs, key=order_of)
    keys = {run.job: run for run in runs}
    copies = {later.job for earlier, later in pairwise(runs) if _is_copy(later, earlier)}
    if len(runs) < 2 or _are_namesakes([run for run in runs if run.job not in copies]):
        return {}
    parts: dict[str, Succession] = {}
    current = _Run(
        runs[0], _resumed_part(runs[0], contract_of(runs[0]), known.get(runs[0].job), keys), contract_of, is_release_1_3
    )
    for run in runs[1:]:
        if run.job in copies:
            current.add_copy(run)
        elif is_release_1_3 or current.is_continued_by(run, keys):
            current.add(run)
        else:
            parts |= current.parts()
            current = current.next_run(run, keys)
    parts |= current.parts()
    return {key: replace(part, period_ns=0) for key, part in parts.items()} if is_release_1_3 else parts


class _Run:
    """The jobs of one run so far, in their order. `_last` is the latest that is no copy."""

    def __init__(
        self,
        first: StoredRun,
        part: Succession,
        contract_of: Callable[[StoredRun], Contract | None],
        is_release_1_3: bool,
    ) -> None:
        self._contract_of = contract_of
        self._is_release_1_3 = is_release_1_3
        if part.first_job == first.job:
            part = self._after_own_restart(first, part)
        else:
            first, part = self._judged(first, part)
        self._last = first
        self._counted = first
        self._does_stand = False
        self._named = set(links_of_run(first))
        self._parts = {first.job: replace(part, is_checkpoint=CONTINUES in first.labels)}

    def is_continued_by(self, run: StoredRun, keys: Collection[str]) -> bool:
        """Whether the next linked job is a successor, and not the first job of another run."""
        earlier = self._last
        part = self._parts[earlier.job]
        if self._is_key_reused_by(run):
            return False
        if earlier.phase == "CONTINUED":
            return True
        is_name_shared = _shares_name(earlier, run, keys)
        if _has_completed(earlier, is_name_shared):
            return False
        if not is_name_shared and run.began < run.slot_ns:
            return True  # A schedule has taken this retry for the early run of its next slot.
        if run.slot and part.slot:
            return run.slot == part.slot
        if run.labels.get(TRIGGER) == "scheduled" and run.slot_ns > (earlier.reported_end_ns or earlier.began):
            return False
        if not is_name_shared or run.labels.get(TRIGGER) in UNSCHEDULED:
            return True
        # A name alone does not distinguish a restart from the next run, so the times must.
        contract = self._contract_of(earlier)
        if run.appeared >= next_slot_begin(contract, int(part.slot or part.first_ns)):
            return False
        return not (0 < part.pause_ns <= 2 * _pause_ns(earlier, run) and self._has_settled(earlier, run))

    def _is_key_reused_by(self, run: StoredRun) -> bool:
        """Whether this run has named a job whose key a much later one now has."""
        return run.job in self._named and run.appeared > self._parts[self._last.job].first_ns + _MIN_MEMORY_NS

    def next_run(self, first: StoredRun, keys: Collection[str]) -> _Run:
        """Start the run that follows this one."""
        earlier = self._last
        is_name_reused = _shares_name(earlier, first, keys) and _has_completed(earlier, True)
        pause_ns = _pause_ns(earlier, first) if is_name_reused else self._parts[earlier.job].pause_ns
        part = replace(_first_part(first, self._contract_of(first)), previous_run=self._counted.job, pause_ns=pause_ns)
        return _Run(first, part, self._contract_of, self._is_release_1_3)

    def add(self, run: StoredRun) -> None:
        """Add a successor, which may stand for the run from now on."""
        earlier = self._last
        counted = self._counted
        before = self._parts[earlier.job]
        has_settled = self._has_settled(earlier, run)
        if earlier is counted:
            self._does_stand = _is_met(earlier) or (_has_failed(earlier) and (has_settled or _is_late(earlier)))
        is_end_unknown = earlier.phase != "CONTINUED" and earlier.phase in ENDED and not earlier.end
        part = _next_part(before, earlier, run, has_settled or is_end_unknown or _is_met(earlier))
        run, part = self._judged(run, part)
        is_too_late = counted.phase == "CONTINUED" and _has_expired(counted, self._parts[counted.job])
        if not is_too_late and _takes_over(run, counted, self._does_stand):
            self._counted = run
        self._last = run
        self._named.update(links_of_run(run))
        self._parts[run.job] = replace(
            part,
            was_missed=before.was_missed or (self._does_stand and _has_failed(counted)),
            is_checkpoint=self._counted is run and CONTINUES in run.labels,
        )

    def _has_settled(self, earlier: StoredRun, run: StoredRun) -> bool:
        """Whether a successor appeared at least the settle time after the ending. CONTINUED announces the successor."""
        end_ns = earlier.reported_end_ns or earlier.ended
        settle_ns = self._settle_ns(earlier)
        if earlier.phase == "CONTINUED" or end_ns is None:
            return False
        return not settle_ns or run.appeared >= end_ns + settle_ns

    def _settle_ns(self, run: StoredRun) -> int:
        if not (run.contract[1] or self._is_release_1_3):
            return 0  # The built-in contract has none.
        contract = self._contract_of(run)
        return contract.settle if contract else _DEFAULT_SETTLE_NS

    def _after_own_restart(self, run: StoredRun, part: Succession) -> Succession:
        """Let the run's limits count from a job's own further attempt or rerun, if the one before it had settled."""
        starts_ns = [
            int(later.start)
            for earlier, later in pairwise(run.attempt_history)
            if later.start
            and (later.rerun or (earlier.end and int(later.start) - int(earlier.end) >= self._settle_ns(run)))
        ]
        if self._is_release_1_3 or not starts_ns:
            return part
        return replace(
            part, since_ns=max(part.since_ns, *starts_ns), deadline_since_ns=max(part.deadline_since_ns, *starts_ns)
        )

    def _judged(self, run: StoredRun, part: Succession) -> tuple[StoredRun, Succession]:
        """Judge a successor by the limits of the whole run, and return it and its part with the result."""
        contract = self._contract_of(run)
        part = self._after_own_restart(run, part)
        is_in_time = contract is not None and not self._is_release_1_3 and _is_in_time(run, part, contract)
        if is_in_time:
            run = replace(run)
            _drop_deadline(run)
        return run, replace(part, is_in_time=is_in_time, unmet=_unmet_limits(run, part, contract) if contract else {})

    def add_copy(self, run: StoredRun) -> None:
        """Add a job that only repeats the result of the last one."""
        part = self._parts[self._last.job]
        self._parts[run.job] = Succession(first_job=part.first_job, first_ns=part.first_ns)

    def parts(self) -> dict[str, Succession]:
        """Return each job's part by key."""
        counted = self._counted.job
        return {
            key: replace(
                part,
                counted_as="" if key == counted else counted,
                others=tuple([other for other in self._parts if other != key]) if key == counted else (),
                has_successor=key != self._last.job,
            )
            for key, part in self._parts.items()
        }


def apply_succession(run: StoredRun, part: Succession) -> None:
    """Make a job describe its whole run, if it stands for it."""
    run.succession = part
    if part.counted_as:
        return
    run.attempts = max(run.attempts or 1, part.attempts)
    run.slot = part.slot or run.slot
    if part.is_in_time:
        _drop_deadline(run)
    if part.unmet and run.outcome:
        run.outcome = "EXPIRED" if _has_expired(run, part) else "VIOLATED"
        run.expected = run.expected | {item: texts[0] for item, texts in part.unmet.items()}
        run.actual = run.actual | {item: texts[1] for item, texts in part.unmet.items()}
        run.delta = run.delta | dict.fromkeys(part.unmet, "UNMET")


def order_of(run: StoredRun) -> tuple[int, int, int, str]:
    """Order jobs by when they appeared. A copy follows its original, and numeric IDs break the remaining ties."""
    is_revoked = run.phase == "CONTINUED" and run.origin[1] == "slurm"  # All clusters get the job at the same time.
    return 0 if is_revoked else run.began, run.attempts or 0, len(run.job), run.job


def _is_copy(run: StoredRun, original: StoredRun) -> bool:
    """Whether a later attempt of the parent has only copied a job's result. A job that is settling has no `end` yet."""
    is_same = (run.start, run.phase) == (original.start, original.phase) and len({run.end, original.end} - {""}) < 2
    return is_same and bool(run.start) and run.phase in ENDED and not run.created and run.origin[1] == "github"


def _are_namesakes(tries: Sequence[StoredRun]) -> bool:
    """Whether some of the jobs exist side by side under one name or ID, so that a successor fits none of them."""
    key = parse_job_key(tries[0].job)
    if (key.source, key.kind) == ("github", "job"):
        return len({run.attempts for run in tries}) < len(tries)
    if key.source == "github":
        return any(
            earlier.phase not in ENDED or run.began + _SKEW_NS < (earlier.reported_end_ns or 0)
            for earlier, run in pairwise(tries)
        )
    return key.source == "slurm" and sum(run.phase != "CONTINUED" for run in tries) > 1


def _has_completed(run: StoredRun, is_name_shared: bool) -> bool:
    """Whether a job has left no work for a successor. A skipped one has, unless only a name links it to the next."""
    return run.phase == "SUCCEEDED" or run.standing_success is not None or (is_name_shared and run.phase == "SKIPPED")


def _shares_name(earlier: StoredRun, run: StoredRun, keys: Collection[str]) -> bool:
    """Whether the labels of two jobs have a name in common that is none of these job keys."""
    shared = set(links_of_run(earlier)).intersection(links_of_run(run)) if CONTINUES in run.labels else ()
    return any(link not in keys for link in shared)


def _pause_ns(earlier: StoredRun, run: StoredRun) -> int:
    return max(0, run.appeared - (earlier.reported_end_ns or earlier.began))


def _resumed_part(
    run: StoredRun, contract: Contract | None, known: Succession | None, jobs: Mapping[str, StoredRun]
) -> Succession:
    """Return the part of the first of these jobs, with what it knew about the jobs that are not among them."""
    part = _first_part(run, contract)
    if known is None or not known.first_job:
        return part
    first = jobs.get(known.first_job)
    if first is None or (first is not run and first.appeared > known.first_ns + _MIN_MEMORY_NS):
        return known
    if known.first_job == run.job and known.previous_run not in jobs:
        return replace(part, previous_run=known.previous_run, pause_ns=known.pause_ns)
    return part


def _first_part(run: StoredRun, contract: Contract | None) -> Succession:
    has_slot = bool(run.slot) and contract is not None and contract.expect is not None
    return Succession(
        attempts=run.attempts or 1,
        first_ns=run.appeared,
        since_ns=run.appeared,
        deadline_since_ns=run.slot_ns if has_slot else run.appeared,
        finish_ns=finish_time(run.metrics.get(FINISH_METRIC)) or 0,
        slot=run.slot,
        first_job=run.job,
    )


def _next_part(before: Succession, earlier: StoredRun, run: StoredRun, restarts: bool) -> Succession:
    is_retry = earlier.phase != "CONTINUED" or earlier.reason == "RETRY"
    return replace(
        before,
        attempts=max(before.attempts + is_retry, run.attempts or 1),
        since_ns=run.appeared if restarts else before.since_ns,
        deadline_since_ns=run.appeared if restarts else before.deadline_since_ns,
        finish_ns=0 if _is_met(earlier) else before.finish_ns,
        period_ns=before.period_ns or (_period_ns(earlier, before) if is_retry else 0),
        previous_run="",
    )


def _period_ns(run: StoredRun, part: Succession) -> int:
    """Return the time at which reports count a run that ends with this job."""
    return period_time(replace(run, slot=part.slot or run.slot))


def _takes_over(run: StoredRun, counted: StoredRun, does_stand: bool) -> bool:
    """Whether a successor stands for the run from now on. `does_stand` says that the result so far has settled."""
    if run.phase == "CANCELLED" and run.outcome != "SATISFIED":
        return not (_is_met(counted) or _has_failed(counted))
    if _is_met(run) or (run.miss and run.outcome and not is_plain_continuation(run)):
        return True
    return not does_stand or (_is_met(counted) and _has_failed(run) and bool(run.miss))


def _is_met(run: StoredRun) -> bool:
    return run.outcome == "SATISFIED" or (not run.outcome and run.phase == "SUCCEEDED" and not run.delta)


def _has_failed(run: StoredRun) -> bool:
    """Whether a job is a miss, or will be one when it has settled."""
    return not is_plain_continuation(run) and bool(run.miss or (run.pending_cause and run.delta))


def _is_late(run: StoredRun) -> bool:
    return any(run.delta.get(item) == "UNMET" for item in _TIME_LIMITS)


def _has_expired(run: StoredRun, part: Succession) -> bool:
    return any(item in part.unmet or run.delta.get(item) == "UNMET" for item in ("deadline", "finishBy"))


def _is_in_time(run: StoredRun, part: Succession, contract: Contract) -> bool:
    """Whether a retry has missed the deadline only as counted from its slot, and not from its own start."""
    end_ns = run.reported_end_ns
    if run.delta.get("deadline") != "UNMET" or run.phase not in ENDED or end_ns is None or run.attempt_history:
        return False
    return 0 < run.slot_ns < part.deadline_since_ns and end_ns - part.deadline_since_ns <= (contract.deadline or 0)


def _drop_deadline(run: StoredRun) -> None:
    """Give a job the outcome that its other requirements give it."""
    run.delta = {item: verdict for item, verdict in run.delta.items() if item != "deadline"}
    if run.outcome != "EXPIRED":
        return
    if run.phase == "CANCELLED" and run.delta.get("phase") == "UNMET":
        run.outcome = "CANCELLED"
    elif "UNMET" in run.delta.values():
        run.outcome = "VIOLATED"
    else:
        run.outcome = "UNPROVEN" if run.delta or GAP_IN_REPORTS in run.marks else "SATISFIED"


def _unmet_limits(run: StoredRun, part: Succession, contract: Contract) -> dict[str, tuple[str, str]]:
    """Return the limits that cover all attempts, and that the run had exceeded when this job ended without failing."""
    end_ns = run.reported_end_ns
    if end_ns is None or not (_is_met(run) or run.phase == "CONTINUED"):
        return {}
    unmet = {}
    spans = (("deadline", contract.deadline, part.deadline_since_ns), ("latency", contract.latency, part.since_ns))
    for item, limit_ns, since_ns in spans:
        if limit_ns and since_ns and end_ns - since_ns > limit_ns:
            unmet[item] = (f"<= {format_duration(limit_ns)}", format_duration(end_ns - since_ns))
    if contract.finish_by and 0 < part.finish_ns < end_ns:
        unmet["finishBy"] = (contract.expected["finishBy"], finish_verdict(str(part.finish_ns // 10**9), end_ns)[0])
    if contract.retries is not None and part.attempts - 1 > contract.retries:
        unmet["retries"] = (contract.expected["retries"], str(part.attempts - 1))
    return unmet
