//! Splits a pack into its events, for the usual packs that `core/log/packs.py` reads.

use crate::indices::place_of;
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use std::ops::Range;

/// The class stands in for a list of the events' bytes.
#[pyclass(frozen, sequence)]
pub struct PackedEvents {
    value: Py<PyBytes>,
    lines: Vec<Range<usize>>,
}

impl PackedEvents {
    pub fn event<'a>(&'a self, py: Python<'a>, at: usize) -> &'a [u8] {
        &self.value.as_bytes(py)[self.lines[at].clone()]
    }
}

#[pymethods]
impl PackedEvents {
    /// Returns the events and the sum of the steps, if each event has a source record of its own, in ascending order.
    #[staticmethod]
    fn read(value: Bound<PyBytes>, steps: &[u8]) -> Option<(Self, u64)> {
        let mut count = 1;
        let mut sum = 0;
        for step in std::str::from_utf8(steps).ok()?.split(' ') {
            let is_number = step.len() <= 9 && step.bytes().all(|byte| byte.is_ascii_digit());
            sum += step.parse::<u64>().ok().filter(|&step| is_number && step > 0)?;
            count += 1;
        }
        let bytes = value.as_bytes();
        let mut lines = Vec::with_capacity(count);
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', bytes).chain([bytes.len()]) {
            lines.push(start..end);
            start = end + 1;
        }
        (lines.len() == count).then(|| (Self { value: value.unbind(), lines }, sum))
    }

    fn __len__(&self) -> usize {
        self.lines.len()
    }

    fn __getitem__<'py>(&self, py: Python<'py>, index: isize) -> PyResult<Bound<'py, PyBytes>> {
        Ok(PyBytes::new(py, self.event(py, place_of(index, self.lines.len())?)))
    }
}
