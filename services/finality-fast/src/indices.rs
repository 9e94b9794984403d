//! Resolves Python's indices and slices for the classes that stand in for lists.

use pyo3::exceptions::{PyIndexError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PySlice;
use std::ops::Range;

#[derive(FromPyObject)]
pub enum Subscript<'py> {
    One(isize),
    Some(Bound<'py, PySlice>),
}

/// The place that an index means. A negative one counts from the end.
pub fn place_of(index: isize, length: usize) -> PyResult<usize> {
    let place = if index < 0 { length.checked_add_signed(index) } else { Some(index.unsigned_abs()) };
    place.filter(|&place| place < length).ok_or_else(|| PyIndexError::new_err("index out of range"))
}

pub fn range_of(slice: &Bound<PySlice>, length: usize) -> PyResult<Range<usize>> {
    let found = slice.indices(length.try_into()?)?;
    if found.step != 1 {
        return Err(PyValueError::new_err("a slice must not have a step"));
    }
    let start = found.start.unsigned_abs();
    Ok(start..start + found.slicelength)
}
