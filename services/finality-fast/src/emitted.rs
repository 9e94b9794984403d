//! The entries of one input record. The class stands in for a list of `EmittedEntry` from `core/jobs/entries.py`.

use crate::indices::place_of;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use std::borrow::Cow;
use std::sync::Arc;

#[derive(Clone)]
pub struct Entry {
    pub index: u64,
    pub ordinal: u32,
    pub kind: Cow<'static, str>,
    pub bytes: Arc<[u8]>,
}

impl Entry {
    /// Copies an `EmittedEntry`, or an `OwnEntry`, whose index has another name.
    pub fn copy_of(given: &Bound<PyAny>, index: u64) -> PyResult<Self> {
        let py = given.py();
        Ok(Self {
            index,
            ordinal: given.getattr(intern!(py, "ordinal"))?.extract()?,
            kind: given.getattr(intern!(py, "kind"))?.extract::<String>()?.into(),
            bytes: given.getattr(intern!(py, "entry"))?.cast::<PyBytes>()?.as_bytes().into(),
        })
    }

    /// Copies the entries of an `Emitted` or of a list.
    pub fn all_of(given: &Bound<PyAny>) -> PyResult<Vec<Self>> {
        match given.cast::<Emitted>() {
            Ok(emitted) => Ok(emitted.borrow().entries.clone()),
            Err(_) => given.try_iter()?.map(|one| Self::copy_of_emitted(&one?)).collect(),
        }
    }

    fn copy_of_emitted(given: &Bound<PyAny>) -> PyResult<Self> {
        Self::copy_of(given, given.getattr(intern!(given.py(), "index"))?.extract()?)
    }
}

/// `entry_type` is the class `EmittedEntry`.
#[pyclass(sequence)]
pub struct Emitted {
    pub entries: Vec<Entry>,
    entry_type: Py<PyAny>,
}

#[pymethods]
impl Emitted {
    #[new]
    fn new(entry_type: Py<PyAny>) -> Self {
        Self { entries: Vec::new(), entry_type }
    }

    fn __len__(&self) -> usize {
        self.entries.len()
    }

    fn __getitem__(&self, py: Python, index: isize) -> PyResult<Py<PyAny>> {
        let entry = &self.entries[place_of(index, self.entries.len())?];
        self.entry_type.call1(py, (entry.index, entry.ordinal, &*entry.kind, PyBytes::new(py, &entry.bytes)))
    }

    fn __iadd__(&mut self, more: &Bound<PyAny>) -> PyResult<()> {
        self.entries.append(&mut Entry::all_of(more)?);
        Ok(())
    }

    fn append(&mut self, given: &Bound<PyAny>) -> PyResult<()> {
        self.entries.push(Entry::copy_of_emitted(given)?);
        Ok(())
    }
}
