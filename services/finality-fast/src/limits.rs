//! The timers of a job, as in `core/jobs/time_limits.py`.

use crate::event::{Event, first_known, has_ended};
use crate::job::Job;
use crate::json::NO_TIME;
use crate::shape::Shape;

const ENDING_WAIT: i128 = 60_000_000_000;
const RECHECK: i128 = 5_000_000_000;
const SCHEDULE_WAIT: i128 = 10_000_000_000;
const PAUSE: i128 = 10_000_000_000;
const LEAST_WAIT: i128 = 30_000_000_000;

/// How long the deadline timer of a new job runs.
pub fn first_wait(deadline: i128, job: &Job, event: &Event) -> i128 {
    match first_known([event.created, event.start, event.at]).filter(|_| deadline != 0 && job.stored != 0) {
        None => deadline,
        Some(begun) => match i128::from(begun) + deadline - job.stored {
            ..=0 => ENDING_WAIT,
            left => left.max(ENDING_WAIT).min(deadline),
        },
    }
}

/// The duration of a timer for a run's end that starts at this tick. It is shortened after a pause in processing.
pub fn wait_after_pause(job: &Job, wait: i128, previous: i128, now: i128) -> i128 {
    let seen = job.stored.max(job.latest.into());
    let was_unread = job.earliest() == job.latest && seen < now - ENDING_WAIT - PAUSE;
    if previous > 0 && seen > 0 && (was_unread || (previous < seen && seen < now - PAUSE)) {
        return wait.min(LEAST_WAIT).max(wait - (now - seen));
    }
    wait
}

/// Keeps the timer for `runTime` and `latency` up to date. Returns the time at which a new timer is due.
pub fn watch(job: &mut Job, shape: &Shape, log_time: i64) -> Option<i128> {
    let known = |time: i64| (time != NO_TIME).then_some(i128::from(time));
    let now = job.stored.max(log_time.into());
    let run_time = shape.limit("runTime").filter(|_| job.phase == "RUNNING");
    if run_time.is_none() || job.start() != NO_TIME {
        job.running = 0;
    } else if job.running == 0 {
        job.running = known(job.latest).unwrap_or(now).max(1);
    }
    let latency = shape.limit("latency").filter(|_| !has_ended(job.phase));
    let created = known(job.earliest()).or((job.stored != 0).then_some(job.stored));
    let limits = [run_time.zip(known(job.start()).or(Some(job.running))), latency.zip(created)];
    let due = limits.into_iter().flatten().map(|(limit, since)| (since + limit + 1).max(1)).min().unwrap_or(0);
    if due == job.due && (due == 0 || job.settle != 0) {
        return None;
    }
    job.due = due;
    job.settle = if due == 0 || due > now { due } else { -ENDING_WAIT };
    (job.settle > 0).then_some(due)
}

/// Takes a slot from an event, and moves the deadline timer to it. Returns the time at which a new timer is due.
pub fn follow_schedule(job: &mut Job, shape: &Shape, event: &Event, log_time: i64) -> Option<i128> {
    if !shape.has_schedule || event.slot == NO_TIME || !event.may_be_scheduled() || Some(event.slot) <= job.slot {
        return None;
    }
    job.slot = Some(event.slot);
    if shape.deadline == 0 {
        return None;
    }
    let due = i128::from(event.slot) + shape.deadline;
    if due > job.stored.max(log_time.into()) {
        job.deadline = due;
        return Some(due);
    }
    if !(1..=i128::from(log_time) + RECHECK).contains(&job.deadline) {
        job.deadline = -ENDING_WAIT;
    }
    None
}

/// Whether an event may have shortened the deadline timer. `before` is the job's earliest time before that event.
pub fn was_created_earlier(job: &Job, shape: &Shape, before: i64) -> bool {
    let is_watched = shape.deadline != 0 && !has_ended(job.phase);
    is_watched && before != NO_TIME && i128::from(job.earliest()) < i128::from(before) - ENDING_WAIT
}

fn is_beyond_deadline(job: &Job, shape: &Shape, time: i128) -> bool {
    shape.deadline != 0 && job.begun() != NO_TIME && i128::from(job.begun()) < time - shape.deadline
}

/// Whether an ended job is EXPIRED by its own times.
pub fn ended_late(job: &Job, shape: &Shape) -> bool {
    job.reason != "NEVER_BEGAN" && is_beyond_deadline(job, shape, job.end.into())
}

/// Whether an ended job cannot be judged without the slot that the validator sends; see `core/jobs/missing_reports.py`.
pub fn lacks_schedule(job: &Job, shape: &Shape) -> bool {
    let needs_slot = shape.has_schedule && shape.deadline != 0 && job.slot.is_none();
    needs_slot
        && shape.accepts(job.phase)
        && ((shape.reports_end && job.earliest() == NO_TIME) || ended_late(job, shape))
}

/// The length of an ended job's settle window.
pub fn settle_time(job: &Job, shape: &Shape) -> i128 {
    if shape.settle < SCHEDULE_WAIT && lacks_schedule(job, shape) { SCHEDULE_WAIT } else { shape.settle }
}

/// Whether the job's entries have the mark HISTORY: it was imported, and was over when its first event was stored.
pub fn is_history(job: &Job, shape: &Shape) -> bool {
    job.is_imported
        && if has_ended(job.phase) {
            i128::from(job.end) <= job.stored
        } else {
            (1..=job.stored).contains(&job.due) || is_beyond_deadline(job, shape, job.stored)
        }
}
