//! The rows of one block of the certified log. The class stands in for a list of `BlockRow`.
//!
//! It holds only rows that are in order and within the size limit, and no control entry. Other blocks are left to
//! `core/log/check_block_entries.py`.

use crate::chain::{ChainEnd, PlacedEntry};
use crate::indices::{Subscript, place_of};
use crate::json::{LIST, Reader};
use crate::summary::{Span, Summary};
use crate::window::Window;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};

const MAX_ENTRY: usize = 65_536;
const MAX_POSITION: u64 = (1 << 53) - 1;
const CONTROL_MARK: &[u8] = br#""kind":"control""#;

struct Row {
    position: u64,
    ordinal: u32,
    entry: Span,
}

impl Row {
    fn follows(&self, earlier: &Self) -> bool {
        if self.position == earlier.position {
            self.ordinal.checked_sub(1) == Some(earlier.ordinal)
        } else {
            self.position > earlier.position && self.ordinal == 0
        }
    }
}

/// `row_type` makes a `BlockRow` from a position, an ordinal and an entry.
#[pyclass(frozen, sequence)]
pub struct Rows {
    /// The bytes to which all spans refer. `list` is the JSON list of the rows.
    source: Py<PyBytes>,
    list: Span,
    rows: Vec<Row>,
    /// One for each row of a block that was read, and None for an unusual entry.
    pub summaries: Vec<Option<Summary>>,
    row_type: Py<PyAny>,
}

impl Rows {
    pub fn source<'a>(&'a self, py: Python<'a>) -> &'a [u8] {
        self.source.as_bytes(py)
    }

    pub fn entry<'a>(&'a self, py: Python<'a>, at: usize) -> &'a [u8] {
        self.rows[at].entry.of(self.source(py))
    }

    /// Encodes entries as the rows of a block.
    pub fn write(py: Python, entries: &[PlacedEntry], row_type: Py<PyAny>) -> Option<Self> {
        let mut out = Vec::with_capacity(entries.iter().map(|entry| entry.bytes.len() + 24).sum());
        let mut rows = Vec::with_capacity(entries.len());
        let mut digits = itoa::Buffer::new();
        for &PlacedEntry { position, ordinal, bytes } in entries {
            out.extend_from_slice(if rows.is_empty() { b"[[" } else { b",[" });
            for number in [position, ordinal.into()] {
                out.extend_from_slice(digits.format(number).as_bytes());
                out.push(b',');
            }
            rows.push(Row { position, ordinal, entry: Span::new(out.len(), out.len() + bytes.len()) });
            out.extend_from_slice(bytes);
            out.push(b']');
        }
        out.push(b']');
        let source = PyBytes::new(py, &out).unbind();
        Self { source, list: Span::new(0, out.len()), rows, summaries: Vec::new(), row_type }.checked(py)
    }

    fn row<'py>(&self, py: Python<'py>, at: usize) -> PyResult<Bound<'py, PyAny>> {
        let entry = PyBytes::new(py, self.entry(py, at));
        self.row_type.bind(py).call1((self.rows[at].position, self.rows[at].ordinal, entry))
    }

    fn as_list<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        PyList::new(py, (0..self.rows.len()).map(|at| self.row(py, at)).collect::<PyResult<Vec<_>>>()?)
    }

    fn checked(self, py: Python) -> Option<Self> {
        let is_usual = self.rows.last()?.position <= MAX_POSITION
            && self.rows.windows(2).all(|two| two[1].follows(&two[0]))
            && self.rows.iter().all(|row| row.entry.len() <= MAX_ENTRY)
            && memchr::memmem::find(self.list.of(self.source(py)), CONTROL_MARK).is_none();
        is_usual.then_some(self)
    }
}

#[pymethods]
impl Rows {
    /// Reads the rows of an encoded block. Also returns the block without them, which the caller must check.
    #[staticmethod]
    fn read<'py>(value: Bound<'py, PyBytes>, row_type: Py<PyAny>) -> Option<(Self, Bound<'py, PyBytes>)> {
        let py = value.py();
        let text = std::str::from_utf8(value.as_bytes()).ok().filter(|text| u32::try_from(text.len()).is_ok())?;
        let mut reader = Reader::new(text);
        reader.expect(r#"{"chain":"#)?.text()?;
        let start = reader.expect(r#","entries":"#)?.place()?;
        let mut rows = Vec::new();
        let mut summaries = Vec::new();
        reader.each(LIST, |reader| {
            let position = reader.expect("[")?.integer()?.try_into().ok()?;
            let ordinal = reader.next()?.integer()?.try_into().ok()?;
            let first = reader.next()?.place()?;
            summaries.push(Summary::read(reader)?);
            rows.push(Row { position, ordinal, entry: Span::new(first, reader.consumed()) });
            reader.expect("]").map(drop)
        })?;
        let list = Span::new(start, reader.consumed());
        let rest = PyBytes::new(py, [&text[..start], "[]", &text[reader.consumed()..]].concat().as_bytes());
        Some((Self { source: value.unbind(), list, rows, summaries, row_type }.checked(py)?, rest))
    }

    fn __len__(&self) -> usize {
        self.rows.len()
    }

    fn __getitem__<'py>(&self, py: Python<'py>, subscript: Subscript<'py>) -> PyResult<Bound<'py, PyAny>> {
        match subscript {
            Subscript::One(index) => self.row(py, place_of(index, self.rows.len())?),
            Subscript::Some(slice) => self.as_list(py)?.as_any().get_item(slice),
        }
    }

    fn __eq__(&self, other: &Bound<PyAny>) -> PyResult<bool> {
        self.as_list(other.py())?.eq(other)
    }

    /// A collision-resistant hash of the bytes from which the rows were read.
    fn fingerprint<'py>(&self, py: Python<'py>) -> Bound<'py, PyBytes> {
        PyBytes::new(py, blake3::hash(self.source(py)).as_bytes())
    }

    /// The JSON list of the rows.
    fn encoded<'py>(&self, py: Python<'py>) -> Bound<'py, PyBytes> {
        if self.list.len() == self.source(py).len() {
            return self.source.bind(py).clone();
        }
        PyBytes::new(py, self.list.of(self.source(py)))
    }

    /// The number of the first delta or outcome of the usual form from `start` on, or else the number of rows.
    fn next_usual(&self, start: usize) -> usize {
        start + self.summaries[start..].iter().take_while(|summary| summary.is_none()).count()
    }

    /// The chain values after all rows, joined. If `own` is a `Window` with the same entries, its values are reused.
    fn follow<'py>(&self, end: ChainEnd, own: &Bound<'py, PyAny>) -> Bound<'py, PyBytes> {
        let py = own.py();
        let source = self.source(py);
        let entries: Vec<_> = (self.rows.iter())
            .map(|row| PlacedEntry { position: row.position, ordinal: row.ordinal, bytes: row.entry.of(source) })
            .collect();
        let known = own.cast::<Window>().ok().and_then(|window| window.borrow().known_values(&end, &entries));
        PyBytes::new(py, known.unwrap_or_else(|| end.values_after(&entries)).as_flattened())
    }

    /// An `entry_type`, the class `CertifiedEntry`, for each row from `start` up to `stop`. `first` is the index of the
    /// block's first entry. `chain` has the value before the block and then the result of `follow`, and `proof` has
    /// the last five fields of every entry.
    fn certified<'py>(
        &self,
        entry_type: &Bound<'py, PyAny>,
        start: usize,
        stop: usize,
        first: u64,
        chain: &[u8],
        proof: [Bound<'py, PyAny>; 5],
    ) -> PyResult<Vec<Bound<'py, PyAny>>> {
        let py = entry_type.py();
        let values = chain.as_chunks::<32>().0;
        let [offset, term, epoch, voters, fold] = &proof;
        let mut previous = PyBytes::new(py, &values[start]);
        let mut entries = Vec::with_capacity(stop - start);
        for at in start..stop {
            let Row { position, ordinal, .. } = self.rows[at];
            let entry = PyBytes::new(py, self.entry(py, at));
            let after = PyBytes::new(py, &values[at + 1]);
            let index = first + at as u64;
            let fields = (index, position, ordinal, entry, previous, &after, offset, term, epoch, voters, fold);
            entries.push(entry_type.call1(fields)?);
            previous = after;
        }
        Ok(entries)
    }
}
