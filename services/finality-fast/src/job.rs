//! A plain open job: one without flags, rival claims or rare fields other than numbered attempts and metrics.
//!
//! The store keeps each job as the body of its state item. This module reads one, merges an event into it as
//! `core/jobs/job.py` does, and writes it again.

use crate::description::{read_order, write_order, Description};
use crate::event::{has_ended, is_plain_name, Event, Order, MAX_METRICS};
use crate::json::{Reader, Writer, LIST, NO_TIME};

const MAX_ATTEMPTS: usize = 256;
/// The rare part of an item after the metrics, if it holds nothing else.
const REST_OF_RARE_PART: &str = r#",[],[],[],"","","",[],"0",[0,"-1"],"","0",[],"","0",""]"#;

pub struct Metric<'a> {
    pub name: &'a str,
    order: Order,
    pub value: &'a str,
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
        if !reader.expect(",0,")?.skip("null") {
            job.read_rare_part(reader)?;
        }
        if reader.skip(",") {
            job.silent_since = reader.number()?;
        }
        if reader.skip(",") {
            job.description = Description::read(reader)?;
        }
        reader.expect("]")?.is_at_end().then_some(job)
    }

    fn read_rare_part(&mut self, reader: &mut Reader<'a>) -> Option<()> {
        self.has_rare_part = true;
        reader.expect("[")?.each(LIST, |reader| {
            self.numbered.push((reader.expect("[")?.integer()?, reader.next()?.time()?));
            reader.expect("]").map(drop)
        })?;
        reader.next()?.each(LIST, |reader| {
            let name = reader.expect("[")?.text().filter(|name| is_plain_name(name))?;
            self.metrics.push(Metric { name, order: read_order(reader.next()?)?, value: reader.next()?.text()? });
            reader.expect(",0]").map(drop)
        })?;
        reader.expect(REST_OF_RARE_PART).map(drop)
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
        out.number(self.deadline).raw(",").number(self.settle).raw(",").text(self.signature).raw(",0,");
        if self.has_rare_part || !self.numbered.is_empty() || !self.metrics.is_empty() {
            self.write_rare_part(&mut out);
        } else {
            out.raw("null");
        }
        if !self.description.is_empty() {
            self.description.write(out.raw(",").number(self.silent_since).raw(","));
        } else if self.silent_since != 0 {
            out.raw(",").number(self.silent_since);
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
            write_order(out.raw("[").text(metric.name).raw(","), metric.order).raw(",").text(metric.value).raw(",0],");
        }
        out.close(']').raw(REST_OF_RARE_PART);
    }

    /// Returns whether the greatest order key has moved.
    pub fn merge(&mut self, event: &Event<'a>) -> Option<bool> {
        let order = event.order()?;
        self.created = earliest(self.created, known_or(event.created, event.at));
        self.latest = self.latest.max(event.at);
        self.merge_attempt(event.attempt, event.start)?;
        for &(name, value) in &event.metrics {
            self.merge_metric(Metric { name, order, value })?;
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
            Ok(at) if metric.order > self.metrics[at].order => self.metrics[at] = metric,
            Ok(at) if metric.order == self.metrics[at].order && metric.value != self.metrics[at].value => return None,
            Ok(_) => {}
            Err(at) => self.metrics.insert(at, metric),
        }
        (self.metrics.len() <= MAX_METRICS).then_some(())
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
        if message.order < self.order && (is_earlier || self.phase == "SUCCEEDED") {
            ""
        } else {
            message.text
        }
    }
}

fn known_or(time: i64, other: i64) -> i64 {
    if time == NO_TIME {
        other
    } else {
        time
    }
}

fn earliest(one: i64, other: i64) -> i64 {
    known_or(one, other).min(known_or(other, one))
}
