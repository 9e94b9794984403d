//! A plain open job: one without conflicting outcomes, flags other than IMPORTED, or rare fields other than numbered
//! attempts, metrics and a slot.
//!
//! The store keeps each job as the body of its state item. This module reads one, merges an event into it as
//! `core/jobs/job.py` does, and writes it again.

use crate::description::{Description, read_order, write_order};
use crate::event::{Event, MAX_METRICS, Order, first_known, has_ended, is_plain_name, rank_of};
use crate::json::{LIST, NO_TIME, Reader, Writer};

const MAX_ATTEMPTS: usize = 256;
/// The rare part of an item between the metrics and the slot, if it holds nothing else.
const REST_OF_RARE_PART: &str = r#",[],[],[],"","","",[],"0",[0,"-1"],"","0",[],"","0","""#;
const IMPORTED: i64 = 16_384;
/// Every job's item has this flag.
const CURRENT: i64 = 65_536;
/// This flag stores `Job::is_v7`.
const V7: i64 = 262_144;

pub struct Metric<'a> {
    pub name: &'a str,
    order: Order,
    pub value: &'a str,
    /// The attempt and the time of the value; see `core/jobs/latest_metric_values.py`.
    origin: (i64, i64),
}

impl<'a> Metric<'a> {
    fn reported(name: &'a str, value: &'a str, event: &Event) -> Option<Self> {
        let has_ended = has_ended(event.phase);
        let time = first_known([event.at, event.end, if has_ended { NO_TIME } else { event.start }]);
        let order = if event.revision == NO_TIME {
            let rank = if event.phase.is_empty() { 8 } else { rank_of(event.phase)? };
            (0, event.attempt, i128::from(time?) * 16 + rank)
        } else {
            event.order()?
        };
        let has_failed = event.attempt == 0 && matches!(event.phase, "FAILED" | "RETRYING");
        let origin = (if has_failed { -1 } else { event.attempt }, time.unwrap_or(NO_TIME));
        let has_rule = matches!(name, "finality.finish_by" | "finality.no_action" | "finality.time_limit");
        (!has_rule).then_some(Self { name, order, value, origin })
    }

    /// Values are only compared here if this is equal.
    fn kind(&self) -> (i64, i64) {
        (self.order.0, self.origin.0.max(0))
    }
}

#[derive(Default)]
pub struct Job<'a> {
    pub contract: (&'a str, &'a str),
    pub order: Order,
    pub phase: &'a str,
    pub reason: &'a str,
    pub word: &'a str,
    pub starts: Vec<i64>,
    pub numbered: Vec<(i64, i64)>,
    pub metrics: Vec<Metric<'a>>,
    /// Whether the item has a rare part even if that holds nothing.
    pub has_rare_part: bool,
    pub end: i64,
    pub created: i64,
    pub latest: i64,
    pub deadline: i128,
    pub settle: i128,
    pub signature: &'a str,
    pub silent_since: i128,
    pub description: Description<'a>,
    pub stored: i128,
    pub due: i128,
    pub running: i128,
    /// Whether one of its events was marked as history.
    pub is_imported: bool,
    /// Whether it was first seen under fold version 7.
    pub is_v7: bool,
    /// The slot from which its deadline counts.
    pub slot: Option<i64>,
}

impl<'a> Job<'a> {
    pub fn new(contract: (&'a str, &'a str)) -> Self {
        Self { contract, order: (-2, 0, 0), end: NO_TIME, created: NO_TIME, latest: NO_TIME, ..Self::default() }
    }

    pub fn read(body: &'a str) -> Option<Self> {
        let reader = &mut Reader::new(body);
        let mut job = Self::new((reader.expect("[0,")?.text()?, reader.next()?.text()?));
        job.order = read_order(reader.next()?)?;
        (job.phase, job.reason, job.word) = (reader.next()?.text()?, reader.next()?.text()?, reader.next()?.text()?);
        reader.expect(",[],")?.each(LIST, |reader| reader.time().map(|start| job.starts.push(start)))?;
        (job.end, job.created, job.latest) = (reader.next()?.time()?, reader.next()?.time()?, reader.next()?.time()?);
        (job.deadline, job.settle) = (reader.next()?.number()?, reader.next()?.number()?);
        job.signature = reader.next()?.text()?;
        let flags = reader.next()?.integer().filter(|flags| flags & !(IMPORTED | V7) == CURRENT)?;
        job.is_imported = flags & IMPORTED != 0;
        job.is_v7 = flags & V7 != 0;
        if !reader.next()?.skip("null") {
            job.read_rare_part(reader)?;
        }
        job.silent_since = reader.next()?.number()?;
        if !reader.next()?.skip("null") {
            job.description = Description::read(reader)?;
        }
        job.stored = reader.next()?.number()?;
        if reader.skip(",") {
            (job.due, job.running) = (reader.number()?, reader.next()?.number()?);
        }
        reader.expect("]")?.is_at_end().then_some(job).filter(Self::has_current_metrics)
    }

    fn read_rare_part(&mut self, reader: &mut Reader<'a>) -> Option<()> {
        self.has_rare_part = true;
        reader.expect("[")?.each(LIST, |reader| {
            self.numbered.push((reader.expect("[")?.integer()?, reader.next()?.time()?));
            reader.expect("]").map(drop)
        })?;
        reader.next()?.each(LIST, |reader| {
            let name = reader.expect("[")?.text().filter(|name| is_plain_name(name))?;
            let (order, value) = (read_order(reader.next()?)?, reader.next()?.text()?);
            let origin = (reader.expect(",0,")?.integer()?, reader.next()?.time()?);
            let is_plain = value != "NaN" && self.metrics.last().is_none_or(|last| last.name != name);
            self.metrics.push(Metric { name, order, value, origin });
            reader.expect("]").filter(|_| is_plain).map(drop)
        })?;
        if reader.expect(REST_OF_RARE_PART)?.skip(",") {
            self.slot = Some(reader.time().filter(|&slot| slot != NO_TIME)?);
        }
        reader.expect("]").map(drop)
    }

    /// The body of the item of an open job.
    pub fn write(&self) -> String {
        let mut out = String::with_capacity(1_024);
        out.raw("[0,").text(self.contract.0).raw(",").text(self.contract.1).raw(",");
        write_order(&mut out, self.order).raw(",").text(self.phase).raw(",").text(self.reason).raw(",");
        out.text(self.word).raw(",[],[");
        for &start in &self.starts {
            out.number(start).raw(",");
        }
        out.close(']').raw(",").time(self.end).raw(",").time(self.created).raw(",").time(self.latest).raw(",");
        out.number(self.deadline).raw(",").number(self.settle).raw(",").text(self.signature).raw(",");
        out.integer(i64::from(self.is_imported) * IMPORTED + i64::from(self.is_v7) * V7 + CURRENT).raw(",");
        if self.has_rare_part || self.slot.is_some() || !self.numbered.is_empty() || !self.metrics.is_empty() {
            self.write_rare_part(&mut out);
        } else {
            out.raw("null");
        }
        out.raw(",").number(self.silent_since).raw(",");
        if self.description.is_empty() {
            out.raw("null");
        } else {
            self.description.write(&mut out);
        }
        out.raw(",").number(self.stored);
        if self.due != 0 {
            out.raw(",").number(self.due).raw(",").number(self.running);
        }
        out.push(']');
        out
    }

    fn write_rare_part(&self, out: &mut String) {
        out.raw("[[");
        for &(attempt, start) in &self.numbered {
            out.raw("[").integer(attempt).raw(",").time(start).raw("],");
        }
        out.close(']').raw(",[");
        for metric in &self.metrics {
            write_order(out.raw("[").text(metric.name).raw(","), metric.order).raw(",").text(metric.value).raw(",0");
            out.raw(",").integer(metric.origin.0).raw(",").time(metric.origin.1).raw("],");
        }
        out.close(']').raw(REST_OF_RARE_PART);
        if let Some(slot) = self.slot {
            out.raw(",").time(slot);
        }
        out.push(']');
    }

    /// Whether Python must keep the job's attempts apart from this event on, as in `core/jobs/attempts/reports.py`.
    pub fn needs_reports(&self, event: &Event, has_run_time: bool, settle: i128) -> Option<bool> {
        let is_interrupted = |phase| matches!(phase, "PAUSED" | "RETRYING" | "CANCELLING");
        let has_new_start = event.start != NO_TIME && self.starts.first().is_some_and(|&start| start != event.start);
        let changes_ending = match (has_ended(self.phase), has_ended(event.phase)) {
            (true, true) => (event.phase, known_or(event.end, event.at)) != (self.phase, self.end),
            (true, false) if event.phase.is_empty() => false,
            (true, false) => {
                let order = event.order()?;
                let is_after_end = order.0 == 0 && self.end != NO_TIME && order.2.div_euclid(16) > i128::from(self.end);
                order > self.order || self.phase == "CANCELLED" || is_after_end
            }
            (false, true) => {
                let opened = if self.order.0 == 0 { self.order.2.div_euclid(16) } else { self.latest.into() };
                let end = known_or(event.end, event.at);
                let margin = if event.phase == "CANCELLED" { settle } else { 0 };
                let has_times = !self.phase.is_empty() && opened != i128::from(NO_TIME) && end != NO_TIME;
                event.order()? < self.order || (has_times && opened > i128::from(end) - margin)
            }
            (false, false) => false,
        };
        let is_requeued = has_run_time
            && match (self.phase, event.phase) {
                ("RUNNING", "PENDING") => event.order()? > self.order,
                ("PENDING", "RUNNING") => event.order()? <= self.order,
                _ => false,
            };
        Some(
            event.attempt > 1
                || (event.attempt == 0 && has_new_start)
                || (has_run_time && (is_interrupted(event.phase) || is_interrupted(self.phase)))
                || is_requeued
                || changes_ending,
        )
    }

    /// Returns whether the greatest order key has moved.
    pub fn merge(&mut self, event: &Event<'a>) -> Option<bool> {
        let order = event.order()?;
        let is_bound = event.phase.is_empty() || has_ended(event.phase);
        self.created = earliest(self.created, known_or(event.created, if is_bound { NO_TIME } else { event.at }));
        self.latest = self.latest.max(event.at);
        self.merge_attempt(event.attempt, event.start)?;
        for &(name, value) in &event.metrics {
            self.merge_metric(Metric::reported(name, value, event)?)?;
        }
        self.description.merge(event, order)?;
        if event.phase.is_empty() || order < self.order {
            return Some(false);
        }
        let end = if has_ended(event.phase) { known_or(event.end, event.at) } else { NO_TIME };
        let content = (event.phase, event.reason, event.word);
        if order == self.order {
            self.end = earliest(self.end, end);
            return (content == (self.phase, self.reason, self.word)).then_some(false);
        }
        (self.order, self.end, (self.phase, self.reason, self.word)) = (order, end, content);
        Some(true)
    }

    fn merge_attempt(&mut self, attempt: i64, start: i64) -> Option<()> {
        if attempt > self.attempts().max(1) {
            self.running = 0;
        }
        if attempt != 0 {
            match self.numbered.binary_search_by_key(&attempt, |row| row.0) {
                Ok(at) => self.numbered[at].1 = earliest(self.numbered[at].1, start),
                Err(at) => self.numbered.insert(at, (attempt, start)),
            }
        } else if let (Err(at), true) = (self.starts.binary_search(&start), start != NO_TIME) {
            self.starts.insert(at, start);
        }
        (self.starts.len().max(self.numbered.len()) <= MAX_ATTEMPTS).then_some(())
    }

    fn merge_metric(&mut self, metric: Metric<'a>) -> Option<()> {
        match self.metrics.binary_search_by_key(&metric.name, |known| known.name) {
            Ok(at) if metric.kind() != self.metrics[at].kind() => return None,
            Ok(at) if metric.order == self.metrics[at].order && metric.origin != self.metrics[at].origin => {
                return None;
            }
            Ok(at) if metric.order > self.metrics[at].order => self.metrics[at] = metric,
            Ok(at) if metric.order == self.metrics[at].order && metric.value != self.metrics[at].value => return None,
            Ok(_) => {}
            Err(at) => self.metrics.insert(at, metric),
        }
        (self.metrics.len() <= MAX_METRICS).then_some(())
    }

    /// Whether every metric certainly belongs to the last attempt.
    pub fn has_current_metrics(&self) -> bool {
        self.metrics.iter().map(|metric| metric.origin).all(|(attempt, time)| match attempt {
            -1 if self.phase == "SUCCEEDED" => false,
            1.. => self.numbered.last().is_some_and(|last| attempt >= last.0),
            _ => self.attempts() < 2 || (self.start() != NO_TIME && time >= self.start()),
        })
    }

    /// The earliest of the creation and the starts.
    pub fn earliest(&self) -> i64 {
        self.numbered.iter().map(|row| row.1).chain(self.starts.first().copied()).fold(self.created, earliest)
    }

    /// The time from which the deadline counts.
    pub fn begun(&self) -> i64 {
        self.slot.unwrap_or_else(|| self.earliest())
    }

    pub fn attempts(&self) -> i64 {
        self.numbered.last().map_or(0, |row| row.0).max(self.starts.len() as i64)
    }

    /// The start of the last attempt.
    pub fn start(&self) -> i64 {
        self.numbered.last().map(|row| row.1).or(self.starts.last().copied()).unwrap_or(NO_TIME)
    }

    /// The job's message, unless a later attempt or a success has superseded it.
    pub fn message(&self) -> &'a str {
        let Some(message) = self.description.message else { return "" };
        let is_earlier = match message.attempt {
            0 => message.at != NO_TIME && message.at < self.start(),
            attempt => attempt < self.numbered.last().map_or(0, |row| row.0),
        };
        if message.order < self.order && (is_earlier || self.phase == "SUCCEEDED") { "" } else { message.text }
    }
}

fn known_or(time: i64, other: i64) -> i64 {
    if time == NO_TIME { other } else { time }
}

fn earliest(one: i64, other: i64) -> i64 {
    known_or(one, other).min(known_or(other, one))
}
