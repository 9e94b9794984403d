//! Computes how an event or the end of the settle window changes a job, as in `core/jobs/job_rules.py`.
//!
//! These functions only compute a change. The store applies it, so a job that is left to Python is untouched.

use crate::description::PARENT;
use crate::entries::Statement;
use crate::event::{Event, has_ended};
use crate::job::Job;
use crate::json::NO_TIME;
use crate::limits::{ended_late, follow_schedule, is_history, lacks_schedule, settle_time, was_created_earlier, watch};
use crate::shape::Shape;

const MAX_ENTRY: usize = 65_536;
const HOUR: i128 = 3_600_000_000_000;
const DELAYED_LABEL: &str = "finality.delayed";

/// `is_behind`: some reports are delayed.
#[derive(Clone, Copy)]
pub struct Time {
    pub log_time: i64,
    pub is_behind: bool,
}

pub struct Change {
    /// The job's item. That of a finished job still lacks the index of its outcome.
    pub body: String,
    pub entry: Option<String>,
    pub is_final: bool,
    /// Whether a timer of the job waits for the next tick.
    pub is_waiting: bool,
    /// When a newly set timer for a time limit is due.
    pub limit_due: Option<i128>,
    /// When a newly set timer for the deadline is due.
    pub deadline_due: Option<i128>,
    /// The parent under which the job is filed from now on, if that has changed.
    pub parent: Option<String>,
}

pub fn observe<'a>(mut job: Job<'a>, shape: &Shape, event: &Event<'a>, time: Time) -> Option<Change> {
    let is_overdue = 0 < job.deadline && job.deadline <= time.log_time.into();
    let may_have_failed = event.phase == "CANCELLED" && event.reason == "TIMEOUT";
    if is_overdue || may_have_failed || job.needs_reports(event, shape.limit("runTime").is_some(), shape.settle)? {
        return None;
    }
    let parent = job.description.text(PARENT);
    let attempts = job.attempts();
    let earliest = job.earliest();
    let moved = job.merge(event)?;
    let may_restart = shape.deadline != 0 && job.attempts() > attempts.max(1);
    if may_restart || was_created_earlier(&job, shape, earliest) || !job.has_current_metrics() {
        return None;
    }
    if !parent.is_empty() && job.description.text(PARENT) != parent {
        return None;
    }
    job.silent_since = 0;
    job.is_imported |= event.history && job.stored != 0;
    let deadline_due = follow_schedule(&mut job, shape, event, time.log_time);
    let class = if has_ended(job.phase) { "due" } else { "pending" };
    let limit_due = watch(&mut job, shape, time.log_time);
    if class == "pending" {
        job.settle = if job.due == 0 { 0 } else { job.settle };
    } else if settle_time(&job, shape) == 0 {
        return conclude(event.job, job, shape, time);
    } else if moved || job.settle == 0 {
        job.settle = -settle_time(&job, shape);
    }
    let findings = shape.judge(&job)?;
    let statement = Statement { key: event.job, job: &job, shape, findings: &findings, time: time.log_time };
    let signature = statement.signature(class);
    let entry = (signature != job.signature).then(|| statement.delta(class));
    let new_parent =
        Some(job.description.text(PARENT)).filter(|new| parent.is_empty() && !new.is_empty()).map(String::from);
    let is_waiting = job.deadline < 0 || job.settle < 0;
    let body = Job { signature: &signature, ..job }.write();
    fitting(Change { body, entry, is_final: false, is_waiting, limit_due, deadline_due, parent: new_parent })
}

/// Makes the outcome of an ended job final, unless the contract has an action for it.
pub fn conclude(key: &str, mut job: Job, shape: &Shape, time: Time) -> Option<Change> {
    let findings = shape.judge(&job).filter(|_| has_ended(job.phase))?;
    let outcome = shape.outcome(&job, &findings);
    let may_be_cut_short = outcome == "CANCELLED"
        && (job.slot.is_some()
            || job.description.labels.iter().any(|(name, value)| *name == "trigger" && value.1 == "scheduled")
            || findings.iter().any(|one| matches!(one.item, "runTime" | "latency") && one.verdict == "UNMET"));
    let may_be_postponed = time.is_behind && lacks_schedule(&job, shape);
    // Only Python knows whether the start may have been lost in a gap.
    let lacks_start = job.phase == "SUCCEEDED"
        && job.earliest() == NO_TIME
        && shape.limit("runTime").or(shape.limit("latency")).is_some();
    if may_be_cut_short || lacks_start || may_be_postponed || ended_late(&job, shape) {
        return None;
    }
    let entry = Statement { key, job: &job, shape, findings: &findings, time: time.log_time }.outcome(outcome);
    if !shape.compensated.is_empty() && !is_history(&job, shape) && !is_imported(&job) {
        if shape.compensated.iter().any(|on| on == outcome) {
            return None;
        }
        job.has_rare_part = true; // Looking for an action creates it.
    }
    (job.deadline, job.settle, job.silent_since, job.signature) = (0, 0, 0, "");
    fitting(Change {
        body: job.write(),
        entry: Some(entry),
        is_final: true,
        is_waiting: false,
        limit_due: None,
        deadline_due: None,
        parent: None,
    })
}

fn is_imported(job: &Job) -> bool {
    job.end != NO_TIME
        && job.reason != "NEVER_BEGAN"
        && job.description.labels.iter().all(|label| label.0 != DELAYED_LABEL)
        && job.stored != 0
        && i128::from(job.end) + HOUR < job.stored
}

fn fitting(change: Change) -> Option<Change> {
    change.entry.as_ref().is_none_or(|entry| entry.len() <= MAX_ENTRY).then_some(change)
}
