//! The timers of a job under fold version 4, as in `core/jobs/time_limits.py`.

use crate::event::{first_known, has_ended, Event};
use crate::job::Job;
use crate::json::NO_TIME;
use crate::shape::Shape;

const ENDING_WAIT: i128 = 60_000_000_000;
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

/// How long a waiting timer for a run's ending runs from this tick on.
pub fn wait_after_pause(job: &Job, wait: i128, previous: i128, now: i128) -> i128 {
    let seen = job.stored.max(job.latest.into());
    let was_unread = job.earliest() == job.latest && seen < now - ENDING_WAIT - PAUSE;
    if job.is_v4 && previous > 0 && seen > 0 && (was_unread || (previous < seen && seen < now - PAUSE)) {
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

/// Whether an ended job is EXPIRED by its own times.
pub fn ended_late(job: &Job, shape: &Shape) -> bool {
    let is_known = shape.deadline != 0 && job.end != NO_TIME && job.earliest() != NO_TIME;
    is_known && i128::from(job.end) - i128::from(job.earliest()) > shape.deadline
}
