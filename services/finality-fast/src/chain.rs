//! The hash chain over entries, as `chain_next` in `core/hashing.py`.

use pyo3::prelude::*;
use sha2::{Digest, Sha256};

pub type Hash = [u8; 32];

/// The end of a chain, which Python passes as a tuple.
#[derive(FromPyObject)]
pub struct ChainEnd(
    /// The stream.
    Hash,
    /// The fold version.
    u32,
    /// The index of the last entry.
    pub u64,
    /// The chain value after that entry.
    Hash,
);

/// An entry, with the position of the input record that caused it and its ordinal within that record.
#[derive(Clone, Copy, PartialEq)]
pub struct PlacedEntry<'a> {
    pub position: u64,
    pub ordinal: u32,
    pub bytes: &'a [u8],
}

impl ChainEnd {
    /// The chain value after each of the entries that come next.
    pub fn values_after(&self, entries: &[PlacedEntry]) -> Vec<Hash> {
        let Self(stream, fold, mut index, mut chain) = *self;
        let mut values = Vec::with_capacity(entries.len());
        for entry in entries {
            let content = Sha256::new_with_prefix(b"finality/entry/1").chain_update(entry.bytes).finalize();
            index += 1;
            let mut link = [0; 136];
            link[..16].copy_from_slice(b"finality/chain/1");
            link[16..48].copy_from_slice(&stream);
            link[48..56].copy_from_slice(&index.to_be_bytes());
            link[56..88].copy_from_slice(&chain);
            link[88..96].copy_from_slice(&entry.position.to_be_bytes());
            link[96..100].copy_from_slice(&entry.ordinal.to_be_bytes());
            link[100..104].copy_from_slice(&fold.to_be_bytes());
            link[104..].copy_from_slice(&content);
            chain = Sha256::digest(link).into();
            values.push(chain);
        }
        values
    }
}
