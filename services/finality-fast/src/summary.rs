//! Finds the members of a delta or an outcome that the output topics need.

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

/// Texts are escaped and have no quotes. A missing member is empty.
#[derive(Default)]
pub struct Summary {
    pub is_outcome: bool,
    pub is_rerun: bool,
    pub job: Span,
    pub outcome: Span,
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
                "marks" => summary.is_rerun = has_rerun(reader)?,
                "outcome" => summary.outcome = text(reader).filter(|found| !found.1.contains('\\'))?.0,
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

/// Whether a list of texts has RERUN.
fn has_rerun(reader: &mut Reader) -> Option<bool> {
    let mut is_rerun = false;
    reader.each(LIST, |reader| {
        is_rerun |= reader.text()? == "RERUN";
        Some(())
    })?;
    Some(is_rerun)
}
