//! The hash chain over entries, as `chain_next` in `core/hashing.py`.

use pyo3::buffer::PyBuffer;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};
use sha2::{Digest, Sha256};

const MAX_ENTRY: usize = 65_536;
const MAX_POSITION: u64 = (1 << 53) - 1;
const CONTROL_MARK: &[u8] = br#""kind":"control""#;

type Hash = [u8; 32];

/// The stream, the fold version, and the index and the chain value of the last entry.
#[derive(FromPyObject)]
pub struct Chain(Hash, u32, u64, Hash);

impl Chain {
    fn extend(&mut self, position: u64, ordinal: u32, entry: &[u8]) {
        self.2 += 1;
        let leaf = Sha256::new_with_prefix(b"finality/entry/1").chain_update(entry).finalize();
        let link = Sha256::new_with_prefix(b"finality/chain/1")
            .chain_update(self.0)
            .chain_update(self.2.to_be_bytes())
            .chain_update(self.3)
            .chain_update(position.to_be_bytes())
            .chain_update(ordinal.to_be_bytes())
            .chain_update(self.1.to_be_bytes());
        self.3 = link.chain_update(leaf).finalize().into();
    }
}

/// An `own_type` for each `EmittedEntry` of one input record. None of them may be a control entry.
#[pyfunction]
pub fn extend_chain<'py>(
    mut chain: Chain,
    made: Bound<'py, PyList>,
    position: Bound<'py, PyAny>,
    input_chain: Bound<'py, PyAny>,
    own_type: Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyList>> {
    let (py, place) = (made.py(), position.extract()?);
    let rows = PyList::empty(py);
    for one in made {
        let (ordinal, entry) = (one.getattr(intern!(py, "ordinal"))?, one.getattr(intern!(py, "entry"))?);
        chain.extend(place, ordinal.extract()?, entry.cast::<PyBytes>()?.as_bytes());
        let (index, kind) = (one.getattr(intern!(py, "index"))?, one.getattr(intern!(py, "kind"))?);
        let link = PyBytes::new(py, &chain.3);
        rows.append(own_type.call1((index, &position, ordinal, kind, entry, link, &input_chain))?)?;
    }
    Ok(rows)
}

/// The chain value after each `BlockRow`, given the position and the ordinal of the entry before them.
///
/// Returns None for a block with a control entry, and for one that Python would reject for its rows.
#[pyfunction]
pub fn follow_rows<'py>(
    mut chain: Chain,
    rows: Bound<'py, PyList>,
    mut last: (u64, i64),
) -> PyResult<Option<Vec<Bound<'py, PyBytes>>>> {
    let (py, mut links, mut entry) = (rows.py(), Vec::with_capacity(rows.len()), Vec::new());
    let control = memchr::memmem::Finder::new(CONTROL_MARK);
    for row in rows {
        let position = row.getattr(intern!(py, "position"))?.extract::<u64>();
        let ordinal = row.getattr(intern!(py, "ordinal"))?.extract::<u32>();
        let (Ok(position), Ok(ordinal)) = (position, ordinal) else { return Ok(None) };
        let raw = PyBuffer::<u8>::get(&row.getattr(intern!(py, "entry"))?)?;
        let is_next =
            if position == last.0 { i64::from(ordinal) == last.1 + 1 } else { position > last.0 && ordinal == 0 };
        if !is_next || position > MAX_POSITION || raw.item_count() > MAX_ENTRY {
            return Ok(None);
        }
        entry.resize(raw.item_count(), 0);
        raw.copy_to_slice(py, &mut entry)?;
        if control.find(&entry).is_some() {
            return Ok(None);
        }
        chain.extend(position, ordinal, &entry);
        links.push(PyBytes::new(py, &chain.3));
        last = (position, ordinal.into());
    }
    Ok(Some(links))
}
