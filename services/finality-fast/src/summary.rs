//! Finds the members of a delta or an outcome that the output topics and the job table need.

use crate::json::{LIST, OBJECT, Reader};

/// How the keys of the heartbeat's probes begin; see `core/heartbeat_probe.py`.
const PROBE_PREFIX: &str = "_finality/heartbeat/";

/// A part of a block's bytes.
#[derive(Clone, Copy, Default)]
pub struct Span {
    start: u32,
    end: u32,
}

impl Span {
    pub fn new(start: usize, end: usize) -> Self {
        let [start, end] = [start, end].map(|place| u32::try_from(place).expect("no record has 4 GB"));
        Self { start, end }
    }

    pub fn len(self) -> usize {
        (self.end - self.start) as usize
    }

    pub fn of(self, source: &[u8]) -> &[u8] {
        &source[self.start as usize..self.end as usize]
    }
}

/// Texts are escaped and have no quotes. `delta` and `marks` are canonical JSON. A missing member is empty.
#[derive(Default)]
pub struct Summary {
    pub is_outcome: bool,
    pub is_rerun: bool,
    pub has_attempt_history: bool,
    pub contract: Span,
    pub delta: Span,
    pub end: Span,
    pub job: Span,
    pub marks: Span,
    pub message: Span,
    pub name: Span,
    pub outcome: Span,
    pub phase: Span,
    pub series: Span,
    pub time: Span,
    pub url: Span,
}

impl Summary {
    /// Checks an entry and moves the reader past it. The inner option is None for an entry that is left to Python.
    pub fn read(reader: &mut Reader) -> Option<Option<Self>> {
        let start = reader.clone();
        if let Some(summary) = Self::read_usual(reader) {
            return Some(Some(summary));
        }
        *reader = start;
        reader.pass().map(|()| None)
    }

    fn read_usual(reader: &mut Reader) -> Option<Self> {
        let mut summary = Self::default();
        let mut kind = "";
        let mut job = "";
        // A repeated member replaces the earlier one, as it does in Python.
        reader.each(OBJECT, |reader| {
            let name = reader.text()?;
            reader.expect(":")?;
            match name {
                "kind" => kind = reader.text()?,
                "job" => (summary.job, job) = text(reader)?,
                "contract" => {
                    summary.contract = text(reader.expect("[")?)?.0;
                    reader.next()?.text()?;
                    reader.expect("]")?;
                }
                "delta" => summary.delta = delta(reader)?,
                "marks" => (summary.marks, summary.is_rerun) = marks(reader)?,
                "end" => summary.end = text(reader)?.0,
                "message" => summary.message = text(reader)?.0,
                "name" => summary.name = text(reader)?.0,
                "outcome" => summary.outcome = text(reader).filter(|found| !found.1.contains('\\'))?.0,
                "phase" => summary.phase = text(reader)?.0,
                "series" => summary.series = text(reader)?.0,
                "time" => summary.time = text(reader)?.0,
                "url" => summary.url = text(reader)?.0,
                "attempt_history" => summary.has_attempt_history = reader.pass().map(|()| true)?,
                "code" | "position" | "sha256" => return None,
                _ => reader.pass()?,
            }
            Some(())
        })?;
        summary.is_outcome = kind == "outcome";
        let is_usual_job = !job.is_empty() && !job.contains('\\') && !job.starts_with(PROBE_PREFIX);
        (is_usual_job && (summary.is_outcome || kind == "delta")).then_some(summary)
    }
}

#[inline(always)]
fn text<'a>(reader: &mut Reader<'a>) -> Option<(Span, &'a str)> {
    let text = reader.text()?;
    let end = reader.consumed() - 1;
    Some((Span::new(end - text.len(), end), text))
}

/// An object of texts with ascending names, and without white space.
fn delta(reader: &mut Reader) -> Option<Span> {
    let start = reader.place()?;
    let mut last = None;
    let mut length = 1;
    reader.each(OBJECT, |reader| {
        let name = reader.text().filter(|&name| last < Some(name))?;
        last = Some(name);
        length += name.len() + reader.expect(":")?.text()?.len() + r#""":"","#.len();
        Some(())
    })?;
    Some(Span::new(start, reader.consumed())).filter(|span| span.len() == length.max(2))
}

/// A list of texts without white space, and whether one of them is RERUN.
fn marks(reader: &mut Reader) -> Option<(Span, bool)> {
    let start = reader.place()?;
    let mut is_rerun = false;
    let mut length = 1;
    reader.each(LIST, |reader| {
        let mark = reader.text()?;
        is_rerun |= mark == "RERUN";
        length += mark.len() + r#""","#.len();
        Some(())
    })?;
    let span = Span::new(start, reader.consumed());
    (span.len() == length.max(2)).then_some((span, is_rerun))
}
