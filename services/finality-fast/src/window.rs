//! A replica's uncertified entries, as `Window` in `core/quorum/window.py`.

use crate::chain::{ChainEnd, Hash, PlacedEntry};
use crate::emitted::Entry;
use crate::indices::place_of;
use crate::rows::Rows;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use std::collections::VecDeque;

const SPARE_ROWS: usize = 4_096;

struct OwnEntry {
    entry: Entry,
    position: u64,
    chain: Hash,
    input_chain: Hash,
}

impl OwnEntry {
    fn placed(&self) -> PlacedEntry<'_> {
        PlacedEntry { position: self.position, ordinal: self.entry.ordinal, bytes: &self.entry.bytes }
    }
}

/// `own_type` is the class `OwnEntry`.
#[pyclass(sequence)]
pub struct Window {
    entries: VecDeque<OwnEntry>,
    own_type: Py<PyAny>,
}

impl Window {
    /// The chain values of a block's entries, if they are the first ones here and continue the chain at `end`.
    pub fn known_values(&self, end: &ChainEnd, block: &[PlacedEntry]) -> Option<Vec<Hash>> {
        let own = self.entries.iter().take(block.len());
        let is_same = own.clone().map(OwnEntry::placed).eq(block.iter().copied());
        let continues = is_same && end.values_after(block.get(..1)?) == [self.entries[0].chain];
        continues.then(|| own.map(|own| own.chain).collect())
    }
}

#[pymethods]
impl Window {
    #[new]
    fn new(own_type: Py<PyAny>) -> Self {
        Self { entries: VecDeque::new(), own_type }
    }

    fn __len__(&self) -> usize {
        self.entries.len()
    }

    fn __getitem__(&self, py: Python, index: isize) -> PyResult<Py<PyAny>> {
        let own = &self.entries[place_of(index, self.entries.len())?];
        let Entry { index, ordinal, kind, bytes } = &own.entry;
        let [entry, chain, input_chain] = [&**bytes, &own.chain, &own.input_chain].map(|one| PyBytes::new(py, one));
        self.own_type.call1(py, (index, own.position, ordinal, &**kind, entry, chain, input_chain))
    }

    fn append(&mut self, own: &Bound<PyAny>) -> PyResult<()> {
        let py = own.py();
        self.entries.push_back(OwnEntry {
            entry: Entry::copy_of(own, own.getattr(intern!(py, "number"))?.extract()?)?,
            position: own.getattr(intern!(py, "position"))?.extract()?,
            chain: own.getattr(intern!(py, "chain"))?.extract()?,
            input_chain: own.getattr(intern!(py, "input_chain"))?.extract()?,
        });
        Ok(())
    }

    /// Appends the entries of one input record, and returns the last chain value. None of them may be a control entry.
    fn extend_chain<'py>(
        &mut self,
        end: ChainEnd,
        made: &Bound<'py, PyAny>,
        position: u64,
        input_chain: Hash,
    ) -> PyResult<Option<Bound<'py, PyBytes>>> {
        let entries = Entry::all_of(made)?;
        let placed: Vec<_> =
            entries.iter().map(|entry| PlacedEntry { position, ordinal: entry.ordinal, bytes: &entry.bytes }).collect();
        let values = end.values_after(&placed);
        let last = values.last().map(|value| PyBytes::new(made.py(), value));
        for (entry, chain) in entries.into_iter().zip(values) {
            self.entries.push_back(OwnEntry { entry, position, chain, input_chain });
        }
        Ok(last)
    }

    fn clear(&mut self) {
        self.drop_first(self.entries.len());
    }

    fn drop_first(&mut self, count: usize) {
        self.entries.drain(..count);
        if self.entries.capacity() > 4 * self.entries.len() + SPARE_ROWS {
            self.entries.shrink_to(2 * self.entries.len());
        }
    }

    fn fitting(&self, start: usize, room: i64, row_bytes: i64) -> (usize, i64) {
        let mut count = 0;
        let mut size = 0;
        for own in self.entries.range(start..) {
            let larger = size + own.entry.bytes.len() as i64 + row_bytes;
            if larger > room || own.entry.kind == "control" {
                break;
            }
            count += 1;
            size = larger;
        }
        (count, size)
    }

    /// The first entries as the rows of a block, or None if Python must check them.
    fn packed_rows(&self, py: Python, count: usize, row_type: Py<PyAny>) -> Option<Rows> {
        let entries: Vec<_> = self.entries.range(..count).map(OwnEntry::placed).collect();
        Rows::write(py, &entries, row_type)
    }
}
