//! The sum of SHAKE-128 over state items, as `item_sum` in `core/hashing.py`.

use pyo3::prelude::*;
use pyo3::types::PyBytes;
use shake::{ExtendableOutput, Shake128, Update};

const LIMBS: usize = 32;

/// The limbs start with the most significant one. Carries are propagated only at the end.
#[derive(Default)]
pub struct Sum {
    limbs: [i128; LIMBS],
}

impl Sum {
    pub fn add(&mut self, item: &[u8]) {
        self.push(item, 1);
    }

    pub fn subtract(&mut self, item: &[u8]) {
        self.push(item, -1);
    }

    /// The sum modulo 2^2048, big-endian.
    pub fn total(mut self) -> Vec<u8> {
        for at in (1..LIMBS).rev() {
            self.limbs[at - 1] += self.limbs[at] >> 64;
        }
        self.limbs.iter().flat_map(|&limb| (limb as u64).to_be_bytes()).collect()
    }

    fn push(&mut self, item: &[u8], sign: i128) {
        let mut hash = [0; 8 * LIMBS];
        Shake128::default().chain(b"finality/item/1").chain(item).finalize_xof_into(&mut hash);
        for (limb, word) in self.limbs.iter_mut().zip(hash.as_chunks().0) {
            *limb += sign * i128::from(u64::from_be_bytes(*word));
        }
    }
}

/// The sum over `added` less that over `removed`, modulo 2^2048 and big-endian.
#[pyfunction]
pub fn sum_items<'py>(
    py: Python<'py>,
    added: Vec<Bound<'py, PyBytes>>,
    removed: Vec<Bound<'py, PyBytes>>,
) -> Bound<'py, PyBytes> {
    let mut sum = Sum::default();
    added.iter().for_each(|item| sum.add(item.as_bytes()));
    removed.iter().for_each(|item| sum.subtract(item.as_bytes()));
    PyBytes::new(py, &sum.total())
}
