//! The records of the output topics, as `PlainRecords` in `core/results/output_record.py` builds them.

use crate::indices::{Subscript, place_of, range_of};
use crate::rows::Rows;
use crate::summary::Span;
use indexmap::IndexMap;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};
use std::ops::Range;
use std::sync::Arc;

/// The number of bytes of an entry's chain hash that end its ID from fold version 6 on.
const ID_HASH_BYTES: usize = 8;

/// What all records of one kind have in common; see `SharedHeaders` in Python.
#[derive(FromPyObject)]
struct SharedHeaders {
    out_type: Py<PyAny>,
    id_prefix: Vec<u8>,
    version: Py<PyAny>,
    source: Py<PyAny>,
    kind: Py<PyAny>,
    content_type: Py<PyAny>,
    partition: Py<PyAny>,
    epoch: Py<PyAny>,
    standby: Option<Py<PyAny>>,
}

struct Item {
    index: u64,
    id_hash: Option<u64>,
    entry: Span,
    job: Span,
    outcome: Span,
    is_rerun: bool,
}

/// Returns the record's `ce_id`. `number` is its index in decimal digits.
fn record_id(prefix: &[u8], number: &[u8], hash: Option<u64>) -> Vec<u8> {
    let mut id = Vec::with_capacity(prefix.len() + number.len() + 1 + 2 * ID_HASH_BYTES);
    id.extend_from_slice(prefix);
    id.extend_from_slice(number);
    if let Some(hash) = hash {
        id.push(b'-');
        id.extend((0..2 * ID_HASH_BYTES).rev().map(|place| b"0123456789abcdef"[(hash >> (4 * place)) as usize & 15]));
    }
    id
}

/// The entries are copied, so that a few waiting records do not keep a whole block in memory.
struct Items {
    headers: SharedHeaders,
    bytes: Vec<u8>,
    items: Vec<Item>,
}

impl Items {
    fn keep(&mut self, bytes: &[u8]) -> Span {
        self.bytes.extend_from_slice(bytes);
        Span::new(self.bytes.len() - bytes.len(), self.bytes.len())
    }

    fn record<'py>(&self, py: Python<'py>, at: usize) -> PyResult<Bound<'py, PyAny>> {
        let item = &self.items[at];
        let shared = &self.headers;
        let mut digits = itoa::Buffer::new();
        let number = digits.format(item.index).as_bytes();
        let key = PyBytes::new(py, item.job.of(&self.bytes));
        let id = PyBytes::new(py, &record_id(&shared.id_prefix, number, item.id_hash));
        let id = (intern!(py, "ce_id"), id).into_pyobject(py)?;
        let index = (intern!(py, "fn-index"), PyBytes::new(py, number)).into_pyobject(py)?;
        let subject = (intern!(py, "ce_subject"), &key).into_pyobject(py)?;
        let headers = [
            shared.version.bind(py),
            id.as_any(),
            shared.source.bind(py),
            shared.kind.bind(py),
            shared.content_type.bind(py),
            shared.partition.bind(py),
            index.as_any(),
            shared.epoch.bind(py),
            subject.as_any(),
        ];
        let headers = PyList::new(py, headers)?;
        if let Some(standby) = &shared.standby {
            headers.append(standby)?;
        }
        let value = PyBytes::new(py, item.entry.of(&self.bytes));
        shared.out_type.bind(py).call1((item.index, &key, value, headers))
    }
}

/// Consecutive records of one topic. The class stands in for a list of `Out`, and builds each one when it is read.
#[pyclass(frozen, sequence)]
pub struct Records {
    all: Arc<Items>,
    range: Range<usize>,
}

impl Records {
    fn items(&self) -> &[Item] {
        &self.all.items[self.range.clone()]
    }
}

#[pymethods]
impl Records {
    fn __len__(&self) -> usize {
        self.range.len()
    }

    fn __getitem__<'py>(&self, py: Python<'py>, subscript: Subscript<'py>) -> PyResult<Bound<'py, PyAny>> {
        let first = self.range.start;
        match subscript {
            Subscript::One(index) => self.all.record(py, first + place_of(index, self.range.len())?),
            Subscript::Some(slice) => {
                let Range { start, end } = range_of(&slice, self.range.len())?;
                Ok(Bound::new(py, Self { all: self.all.clone(), range: first + start..first + end })?.into_any())
            }
        }
    }

    fn __iter__(&self) -> RecordIterator {
        RecordIterator { all: self.all.clone(), range: self.range.clone() }
    }

    /// The total size of the values.
    #[getter]
    fn size(&self) -> usize {
        self.items().iter().map(|item| item.entry.len()).sum()
    }

    /// How often each outcome occurs. A rerun is counted through its original job.
    fn outcomes(&self) -> Vec<(String, usize)> {
        let mut counts = IndexMap::<&[u8], usize>::new();
        for item in self.items() {
            *counts.entry(item.outcome.of(&self.all.bytes)).or_default() += usize::from(!item.is_rerun);
        }
        counts.into_iter().map(|(outcome, count)| (String::from_utf8_lossy(outcome).into(), count)).collect()
    }
}

#[pyclass]
struct RecordIterator {
    all: Arc<Items>,
    range: Range<usize>,
}

#[pymethods]
impl RecordIterator {
    fn __iter__(this: PyRef<Self>) -> PyRef<Self> {
        this
    }

    fn __next__<'py>(&mut self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyAny>>> {
        self.range.next().map(|at| self.all.record(py, at)).transpose()
    }
}

/// Splits the rows from `start` on into the records of deltas and of outcomes, up to the first row that is left to
/// Python. Also returns the number of that row. `first` is the index of the block's first entry. If the IDs end
/// with a hash, `chain` has the chain value before the block and then the one after each entry.
#[pyfunction]
pub fn split_rows(
    py: Python,
    rows: &Rows,
    start: usize,
    first: u64,
    chain: Option<&[u8]>,
    headers: [Bound<PyAny>; 2],
) -> PyResult<([Records; 2], usize)> {
    let source = rows.source(py);
    let chain_values = chain.map(|chain| chain.as_chunks::<32>().0);
    let usual: Vec<_> = (start..).zip(rows.summaries[start..].iter().map_while(Option::as_ref)).collect();
    let records_of = |is_outcome: bool| {
        let chosen = usual.iter().filter(|(_, summary)| summary.is_outcome == is_outcome);
        let sizes = chosen.clone().map(|(at, one)| rows.entry(py, *at).len() + one.job.len() + one.outcome.len());
        let headers = headers[usize::from(is_outcome)].extract()?;
        let mut all = Items { headers, bytes: Vec::with_capacity(sizes.sum()), items: Vec::new() };
        for &(at, summary) in chosen {
            let item = Item {
                index: first + at as u64,
                id_hash: chain_values.and_then(|values| values[at + 1].first_chunk()).copied().map(u64::from_be_bytes),
                entry: all.keep(rows.entry(py, at)),
                job: all.keep(summary.job.of(source)),
                outcome: all.keep(summary.outcome.of(source)),
                is_rerun: summary.is_rerun,
            };
            all.items.push(item);
        }
        PyResult::Ok(Records { range: 0..all.items.len(), all: Arc::new(all) })
    };
    Ok(([records_of(false)?, records_of(true)?], start + usual.len()))
}
