"""Gives each run one verdict, which reports, budgets and success rates count."""

from __future__ import annotations

import msgspec

from finality.index.series_members import Member
from finality.index.timeline.records import MET, Attempt, Category, Execution, MissFacts, Success
from finality.index.timeline.standing import recovers

_FAILURES = ("missed", "not_judged", "waiting")


class Verdict(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The verdict on a run, as one of its jobs carries it.

    A missed slot and its late run are each other's `partner` and have the same category. Exactly one job of a run has
    `is_counted`, and lists show that one. An interval's placeholder stands for `moved_slot` if a late report has moved
    its interval. A placeholder `is_void`, and no miss, if its partner has left it no interval to stand for, or has
    started in time and is still open.
    """

    execution: Execution
    category: Category
    is_counted: bool = True
    partner: str = ""
    missed_at: int = 0  # For an unlisted rerun, the time of the miss for which it was started.
    open_run: tuple[Member, int] | None = None
    is_void: bool = False
    moved_slot: int = 0

    @property
    def miss(self) -> MissFacts | None:
        """The job's own miss, whether or not it stands."""
        own = self.execution
        last, first = _deciding_attempts(own)
        if last.result not in _FAILURES or self.is_void:
            return None
        return MissFacts(
            job=own.job,
            member=own.member,
            at=self.missed_at or self.moved_slot or first.at,
            began=last.started,
            attempt=last.number,
            slot=own.slot,
            needs_scheduler=own.needs_scheduler,
            partner=self.partner,
            is_slot=own.empty_slot is not None and (bool(self.partner) or not own.request),
            open_run=self.open_run,
            host=own.host_slots,
            host_tag=own.host,
        )

    @property
    def success(self) -> Success | None:
        """The job's own success. It can recover other misses even if its run counts as missed."""
        own = self.execution
        last, _ = _deciding_attempts(own)
        if last.result != "met":
            return None
        repeats = (own.slot or own.first_start) if last.is_rerun or last.number > 1 else 0
        return Success(
            own.job, own.member, last.started, last.at, own.slot, own.trigger, last.is_rerun, own.host, repeats
        )


def judge(execution: Execution) -> Verdict:
    """Judge a run that has one job."""
    result = _deciding_attempts(execution)[0].result
    if result == "met" and execution.was_corrected:
        return Verdict(execution, "repaired")
    return Verdict(execution, "open" if result == "waiting" else result)


def judge_rerun(rerun: Execution, original: Execution) -> Verdict:
    """Judge a rerun that its original job does not list. It is no run of its own, and does not move that miss."""
    miss = judge(original).miss
    return Verdict(rerun, judge(original).category, False, missed_at=miss.at if miss else 0)


def judge_slot(slot: Execution, late: Execution) -> tuple[Verdict, Verdict]:
    """Judge a missed slot together with the run that was reported for it, and return the verdict for each job.

    The run is met if only its report was late, or if a rerun has repaired it. Any other success that started after the
    grace period leaves the miss.
    """
    assert slot.empty_slot is not None
    of_slot = judge(slot)
    of_late = judge(late)
    is_punctual = late.is_punctual_for(slot.empty_slot)
    make_up = of_slot.success
    failure = Verdict(late, of_late.category, partner=slot.job).miss
    is_made_up = make_up is not None and failure is not None and recovers(make_up, failure)
    if of_late.success is not None and (is_punctual or of_late.success.is_rerun):
        category: Category = "repaired"
        is_late_counted = True
    elif of_late.category == "missed" and not is_made_up:
        category = "missed"
        is_late_counted = True
    elif of_late.category == "not_judged" and is_punctual and of_slot.category not in MET:
        category = "not_judged"
        is_late_counted = True
    else:
        category = of_slot.category
        is_late_counted = False
    open_run = None if late.has_outcome or failure else (late.member, 0 if late.has_ended else late.reported)
    return Verdict(slot, category, not is_late_counted, late.job, 0, open_run), Verdict(
        late, category, is_late_counted, slot.job
    )


def is_disproved_by(slot: Execution, late: Execution) -> bool:
    """Whether a run that has no result yet has shown that it started in time for a slot that was reported as missed."""
    assert slot.empty_slot is not None
    is_punctual = late.is_start_reported and late.is_punctual_for(slot.empty_slot)
    return is_punctual and judge(late).category == "open" and judge(slot).category == "missed"


def judge_void_slot(slot: Execution, run: Execution) -> Verdict:
    """Judge a slot that was not missed after all. The run that shows this counts by itself."""
    return Verdict(slot, judge(run).category, False, run.job, is_void=True)


def _deciding_attempts(execution: Execution) -> tuple[Attempt, Attempt]:
    """Return the attempt that decides the result, and the one that dates it.

    Only a success undoes a failure, and a result holds while a further attempt is open or if it is cancelled. A failed
    rerun does not move the time of a miss, so it cannot make a miss stand again that has recovered.
    """
    deciding = execution.attempts[0]
    dating = deciding
    for attempt in execution.attempts[1:]:
        if attempt.result in ("open", "cancelled") and deciding.result not in ("open", "cancelled"):
            continue
        is_failed_rerun = attempt.is_rerun and attempt.result in _FAILURES and deciding.result in _FAILURES
        if not is_failed_rerun:
            dating = attempt
        if not (attempt.result == "waiting" and deciding.result == "missed"):
            deciding = attempt
    return deciding, dating
