//! The records of a partition of the topic `state`, as `Contents` in `core/quorum/state_topic.py` collects them.

use crate::store::outcome_index;
use indexmap::IndexMap;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

type Bytes<'py> = Bound<'py, PyBytes>;
type Row<'py> = (Option<Bytes<'py>>, Option<Bytes<'py>>);
type Owned = Box<[u8]>;

#[pyclass]
#[derive(Default)]
pub struct Contents {
    values: IndexMap<Owned, Owned>,
    /// The records whose commit record has not come yet.
    flush: Vec<(Owned, Option<Owned>)>,
    marker: Option<Owned>,
    /// The bytes that are held.
    #[pyo3(get)]
    size: usize,
    /// Whether an item was too large for one record. Only Python joins the pieces.
    #[pyo3(get)]
    has_pieces: bool,
}

fn body_of(value: &[u8]) -> &[u8] {
    memchr::memchr(b' ', value).map_or(&[], |space| &value[space + 1..])
}

fn to_python<'py>(py: Python<'py>, value: Option<&[u8]>) -> Option<Bytes<'py>> {
    value.map(|value| PyBytes::new(py, value))
}

impl Contents {
    fn commit(&mut self) {
        self.values.reserve(self.flush.len());
        for (key, value) in std::mem::take(&mut self.flush) {
            let length = key.len();
            self.size -= match value {
                Some(value) => self.values.insert(key, value).map_or(0, |old| length + old.len()),
                None => length + self.values.swap_remove(&key).map_or(0, |old| length + old.len()),
            };
        }
    }
}

#[pymethods]
impl Contents {
    #[new]
    fn new() -> Self {
        Self::default()
    }

    /// Takes the next records, each as its key and its value.
    fn read(&mut self, rows: Vec<Row>) {
        for (key, value) in &rows {
            let key = key.as_ref().map_or(&[][..], |key| key.as_bytes());
            let value = value.as_ref().map(|value| value.as_bytes());
            if key == b"marker" {
                self.marker = value.map(Owned::from);
                self.commit();
            } else {
                self.has_pieces |= key.contains(&0) || value.is_some_and(|value| body_of(value).starts_with(b"+"));
                self.size += key.len() + value.map_or(0, <[u8]>::len);
                self.flush.push((key.into(), value.map(Owned::from)));
            }
        }
    }

    #[getter]
    fn marker<'py>(&self, py: Python<'py>) -> Option<Bytes<'py>> {
        to_python(py, self.marker.as_deref())
    }

    /// Sorts the items so that the finished jobs come last, in the order of their outcomes. Returns their number.
    fn sort(&mut self, py: Python<'_>) -> usize {
        py.detach(|| {
            self.values.sort_by_cached_key(|key, value| {
                let body = body_of(value);
                let head = std::str::from_utf8(&body[..memchr::memchr(b',', body).map_or(0, |comma| comma + 1)]);
                head.ok().filter(|_| key.starts_with(b"j/")).and_then(outcome_index).unwrap_or(0)
            });
        });
        self.values.len()
    }

    fn items<'py>(&self, py: Python<'py>, start: usize, count: usize) -> Vec<Bytes<'py>> {
        let rows = self.values.get_range(start..self.values.len().min(start + count)).into_iter().flatten();
        rows.map(|(key, value)| PyBytes::new(py, &[key, &[0][..], body_of(value)].concat())).collect()
    }

    /// Removes up to `count` records and returns them. Reading all that it returns restores the same contents.
    fn drain<'py>(&mut self, py: Python<'py>, count: usize) -> Vec<Row<'py>> {
        let row = |key: &[u8], value: Option<&[u8]>| (to_python(py, Some(key)), to_python(py, value));
        if !self.values.is_empty() {
            let start = self.values.len().saturating_sub(count);
            return self.values.drain(start..).map(|(key, value)| row(&key, Some(&value))).collect();
        }
        if let Some(marker) = self.marker.take() {
            return vec![row(b"marker", Some(&marker))];
        }
        self.flush.drain(..count.min(self.flush.len())).map(|(key, value)| row(&key, value.as_deref())).collect()
    }
}
