//! The accelerator's view of a contract, and the evaluation of a job, as in `core/contracts/evaluate.py`.

use crate::job::Job;
use crate::json::{NO_TIME, Writer};
use pyo3::prelude::*;
use std::borrow::Cow;

const DURATION_UNITS: [(&str, u128); 7] = [
    ("d", 86_400_000_000_000),
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

/// One bound of a metric. Its limit is `digits / 10^places`.
#[derive(FromPyObject)]
struct Comparison {
    comparator: String,
    digits: i128,
    places: u32,
}

/// One item of a contract. A metric has `bounds` and a unit, and any other item has a `limit`.
#[derive(FromPyObject)]
pub struct Requirement {
    item: String,
    limit: i128,
    bounds: Vec<Comparison>,
    unit: String,
}

/// The Rust counterpart of `Shape` in `core/jobs/accelerated/translate_contracts.py`.
#[derive(FromPyObject)]
pub struct Shape {
    pub name: String,
    pub version: String,
    /// The member `expected` of an entry, as JSON.
    pub expected: String,
    targets: Vec<String>,
    pub deadline: i128,
    pub settle: i128,
    pub has_schedule: bool,
    /// Whether the schedule says that the runs report only their end.
    pub reports_end: bool,
    /// The outcomes for which the contract has an action.
    pub compensated: Vec<String>,
    requirements: Vec<Requirement>,
}

/// An item, its actual value, and its verdict, which is empty if the item is met.
pub struct Finding<'a> {
    pub item: &'a str,
    pub actual: Cow<'a, str>,
    pub verdict: &'static str,
}

type Judged<'a> = (Cow<'a, str>, &'static str);
const MISSING: Judged = (Cow::Borrowed("MISSING"), "UNKNOWN");

fn verdict(is_met: bool) -> &'static str {
    if is_met { "" } else { "UNMET" }
}

impl Shape {
    pub fn accepts(&self, phase: &str) -> bool {
        self.targets.iter().any(|target| target == phase)
    }

    pub fn limit(&self, item: &str) -> Option<i128> {
        self.requirements.iter().find(|wanted| wanted.item == item).map(|wanted| wanted.limit)
    }

    pub fn judge<'a>(&'a self, job: &Job<'a>) -> Option<Vec<Finding<'a>>> {
        let is_accepted_skip = job.phase == "SKIPPED" && job.is_v7 && self.accepts("SKIPPED");
        let finding = |wanted: &'a Requirement| {
            let (actual, verdict) = match wanted.item.as_str() {
                "phase" if job.phase.is_empty() => MISSING,
                "phase" => (job.phase.into(), verdict(self.accepts(job.phase))),
                "runTime" => wanted.duration(job.start(), job.end),
                "latency" => Some(wanted.duration(job.earliest(), job.end))
                    .filter(|judged| job.created != NO_TIME || judged.1 == "UNMET")
                    .unwrap_or(MISSING),
                "retries" if job.attempts() < 1 => MISSING,
                "retries" => {
                    ((job.attempts() - 1).to_string().into(), verdict(i128::from(job.attempts() - 1) <= wanted.limit))
                }
                item => {
                    let name = item.strip_prefix("metrics.")?;
                    let known = job.metrics.iter().find(|metric| metric.name == name);
                    known.map_or(Some(MISSING), |metric| wanted.metric(metric.value))?
                }
            };
            Some(Finding { item: &wanted.item, actual, verdict: if is_accepted_skip { "" } else { verdict } })
        };
        self.requirements.iter().map(finding).collect()
    }

    /// The outcome of a job that has ended.
    pub fn outcome(&self, job: &Job, findings: &[Finding]) -> &'static str {
        if job.phase == "CANCELLED" && !self.accepts("CANCELLED") {
            "CANCELLED"
        } else if findings.iter().any(|finding| finding.verdict == "UNMET") {
            "VIOLATED"
        } else if findings.iter().all(|finding| finding.verdict.is_empty()) {
            "SATISFIED"
        } else {
            "UNPROVEN"
        }
    }
}

impl Requirement {
    fn duration(&self, begin: i64, end: i64) -> Judged<'static> {
        if begin == NO_TIME || end == NO_TIME {
            return MISSING;
        }
        let length = i128::from(end) - i128::from(begin);
        (format_duration(length).into(), if length < 0 { "UNKNOWN" } else { verdict(length <= self.limit) })
    }

    fn metric(&self, value: &str) -> Option<Judged<'static>> {
        let (whole, fraction) = value.split_once('.').unwrap_or((value, ""));
        let fraction = fraction.trim_end_matches('0');
        let digits: i128 = [whole, fraction].concat().parse().ok()?;
        let mut is_met = true;
        for bound in &self.bounds {
            is_met &= bound.holds(digits, fraction.len().try_into().ok()?)?;
        }
        let mut text = String::from(if digits < 0 { "-" } else { "" });
        let units = whole.trim_start_matches(['-', '0']);
        text.raw(if units.is_empty() { "0" } else { units });
        for (separator, part) in [(".", fraction), (" ", &self.unit)] {
            text.raw(if part.is_empty() { "" } else { separator }).raw(part);
        }
        Some((text.into(), verdict(is_met)))
    }
}

impl Comparison {
    /// Whether `digits / 10^places` is within the bound, or None if the numbers are too large.
    fn holds(&self, digits: i128, places: u32) -> Option<bool> {
        let measured = digits.checked_mul(10i128.checked_pow(self.places)?)?;
        let limit = self.digits.checked_mul(10i128.checked_pow(places)?)?;
        match self.comparator.as_str() {
            "<" => Some(measured < limit),
            "<=" => Some(measured <= limit),
            ">" => Some(measured > limit),
            ">=" => Some(measured >= limit),
            "==" => Some(measured == limit),
            "!=" => Some(measured != limit),
            _ => None,
        }
    }
}

fn format_duration(nanoseconds: i128) -> String {
    let mut text = String::from(["-", "0s", ""][(nanoseconds.signum() + 1) as usize]);
    let mut rest = nanoseconds.unsigned_abs();
    for (unit, size) in DURATION_UNITS {
        if rest >= size {
            text.integer((rest / size) as i128).raw(unit);
            rest %= size;
        }
    }
    text
}
