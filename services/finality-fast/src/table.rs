//! Collects the rows of one write to the job table, as `PendingRows` in `core/results/pending_rows.py` does.

use crate::indices::place_of;
use crate::rows::Rows;
use crate::summary::{Span, Summary};
use indexmap::IndexMap;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyTuple};

/// A longer message may have to be shortened, which Python does.
const MAX_MESSAGE: usize = 256;

#[derive(Default)]
struct Row {
    offsets: Vec<u64>,
    latest: Vec<u8>,
}

/// The class stands in for a list of `JobRow`, which is `row_type`.
#[pyclass(sequence)]
pub struct TableRows {
    rows: IndexMap<Box<[u8]>, Row>,
    row_type: Py<PyAny>,
}

impl TableRows {
    /// The row of a job that has an entry in the block at `offset`.
    fn row_of(&mut self, job: &[u8], offset: u64) -> &mut Row {
        let row = self.rows.entry(job.into()).or_default();
        if row.offsets.last() != Some(&offset) {
            row.offsets.push(offset);
        }
        row
    }
}

#[pymethods]
impl TableRows {
    #[new]
    fn new(row_type: Py<PyAny>) -> Self {
        Self { rows: IndexMap::new(), row_type }
    }

    fn __len__(&self) -> usize {
        self.rows.len()
    }

    fn __getitem__(&self, py: Python, index: isize) -> PyResult<Py<PyAny>> {
        let (job, row) = self.rows.get_index(place_of(index, self.rows.len())?).expect("the place was checked");
        self.row_type.call1(py, (PyBytes::new(py, job), PyTuple::new(py, &row.offsets)?, PyBytes::new(py, &row.latest)))
    }

    /// Adds a block's rows from `start` on, and returns the number of the first one that is left to Python.
    /// `first` is the index of the block's first entry.
    fn add_rows(&mut self, py: Python, rows: &Rows, start: usize, first: u64, offset: u64) -> usize {
        let source = rows.source(py);
        for (at, summary) in rows.summaries.iter().enumerate().skip(start) {
            let usual = summary.as_ref().filter(|one| !one.has_attempt_history && one.message.len() <= MAX_MESSAGE);
            let Some(summary) = usual else { return at };
            write_latest(&mut self.row_of(summary.job.of(source), offset).latest, first + at as u64, summary, source);
        }
        rows.summaries.len()
    }

    /// Adds an entry that Python has read. An empty `latest` keeps the earlier one.
    fn add(&mut self, job: &[u8], offset: u64, latest: &[u8]) {
        let row = self.row_of(job, offset);
        if !latest.is_empty() {
            row.latest = latest.into();
        }
    }

    /// The arguments of `extend.lua` for all rows, as Redis expects them on the wire.
    fn packed<'py>(&self, py: Python<'py>) -> Bound<'py, PyBytes> {
        let mut out = Vec::with_capacity(self.rows.iter().map(|(job, row)| job.len() + row.latest.len() + 40).sum());
        let mut places = Vec::new();
        let mut digits = itoa::Buffer::new();
        for (job, row) in &self.rows {
            places.clear();
            for &offset in &row.offsets {
                places.extend_from_slice(digits.format(offset).as_bytes());
                places.push(b',');
            }
            places.pop();
            for argument in [&**job, &places, &row.latest] {
                for part in [b"$", digits.format(argument.len()).as_bytes(), b"\r\n", argument, b"\r\n"] {
                    out.extend_from_slice(part);
                }
            }
        }
        PyBytes::new(py, &out)
    }
}

/// Replaces `out` with the encoded `LatestEntry` of an entry.
fn write_latest(out: &mut Vec<u8>, index: u64, summary: &Summary, source: &[u8]) {
    let known_or = |span: Span, other| if span.len() == 0 { other } else { span.of(source) };
    let if_ended = |text| if summary.outcome.len() == 0 { b"".as_slice() } else { text };
    let mut digits = itoa::Buffer::new();
    let parts: [&[u8]; 23] = [
        b"[",
        digits.format(index).as_bytes(),
        b",\"",
        summary.phase.of(source),
        b"\",\"",
        summary.outcome.of(source),
        b"\",\"",
        summary.contract.of(source),
        b"\",",
        known_or(summary.delta, b"{}".as_slice()),
        b",",
        known_or(summary.marks, b"[]".as_slice()),
        b",\"",
        if_ended(known_or(summary.end, summary.time.of(source))),
        b"\",\"",
        summary.name.of(source),
        b"\",\"",
        summary.series.of(source),
        b"\",\"",
        summary.message.of(source),
        b"\",\"",
        if_ended(summary.url.of(source)),
        b"\"]",
    ];
    out.clear();
    out.reserve(parts.iter().map(|part| part.len()).sum());
    parts.iter().for_each(|part| out.extend_from_slice(part));
}
