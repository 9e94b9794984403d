//! The sum of SHAKE-128 over state items, as `item_sum` in `core/hashing.py`, for eight items at a time.
//!
//! The permutation works on arrays with one element for each item, which the compiler turns into vector instructions.
//! Source: FIPS 202.

use pyo3::prelude::*;
use pyo3::types::PyBytes;

const TAG: &[u8] = b"finality/item/1";
const RATE: usize = 168;
const WIDTH: usize = 8;
const LIMBS: usize = 32;
/// Items wait until eight have the same number of blocks. Longer ones are rare, and are hashed at once.
const MAX_BLOCKS: usize = 16;
const ROTATIONS: [u32; 25] =
    [0, 1, 62, 28, 27, 36, 44, 6, 55, 20, 3, 10, 43, 25, 39, 41, 45, 15, 21, 8, 18, 2, 61, 56, 14];

type Lane = [u64; WIDTH];
type Sponge = [Lane; 25];

const ROUND_CONSTANTS: [u64; 24] = {
    let (mut constants, mut register, mut step) = ([0; 24], 1u8, 0);
    while step < 24 * 7 {
        constants[step / 7] |= ((register & 1) as u64) << ((1 << (step % 7)) - 1);
        register = (register << 1) ^ if register & 0x80 == 0 { 0 } else { 0x71 };
        step += 1;
    }
    constants
};

macro_rules! for_each_of_five {
    ($name:ident, $body:block) => {
        for_each_of_five!($name, $body, 0 1 2 3 4)
    };
    ($name:ident, $body:block, $($value:literal)*) => {{
        $({ let $name: usize = $value; $body })*
    }};
}

#[inline(always)]
fn permute_portably(sponge: &mut Sponge) {
    for constant in ROUND_CONSTANTS {
        for item in 0..WIDTH {
            let (mut columns, mut moved) = ([0u64; 5], [0u64; 25]);
            for_each_of_five!(x, { for_each_of_five!(y, { columns[x] ^= sponge[x + 5 * y][item] }) });
            for_each_of_five!(x, {
                let parity = columns[(x + 4) % 5] ^ columns[(x + 1) % 5].rotate_left(1);
                for_each_of_five!(y, {
                    let lane = sponge[x + 5 * y][item] ^ parity;
                    moved[y + 5 * ((2 * x + 3 * y) % 5)] = lane.rotate_left(ROTATIONS[x + 5 * y]);
                });
            });
            for_each_of_five!(y, {
                for_each_of_five!(x, {
                    sponge[x + 5 * y][item] =
                        moved[x + 5 * y] ^ (!moved[(x + 1) % 5 + 5 * y] & moved[(x + 2) % 5 + 5 * y]);
                });
            });
            sponge[0][item] ^= constant;
        }
    }
}

#[cfg(target_arch = "x86_64")]
fn permute(sponge: &mut Sponge) {
    #[target_feature(enable = "avx512f")]
    fn with_avx512(sponge: &mut Sponge) {
        permute_portably(sponge);
    }
    #[target_feature(enable = "avx2")]
    fn with_avx2(sponge: &mut Sponge) {
        permute_portably(sponge);
    }
    // SAFETY: each function is called only if the processor has the instructions that it was compiled for.
    if is_x86_feature_detected!("avx512f") {
        unsafe { with_avx512(sponge) }
    } else if is_x86_feature_detected!("avx2") {
        unsafe { with_avx2(sponge) }
    } else {
        permute_portably(sponge);
    }
}

#[cfg(not(target_arch = "x86_64"))]
fn permute(sponge: &mut Sponge) {
    permute_portably(sponge);
}

/// Padded items of the same length, and whether each one is subtracted.
#[derive(Default)]
struct Batch {
    padded: Vec<u8>,
    negated: Vec<bool>,
}

/// The limbs start with the most significant one. Carries are propagated only at the end.
#[derive(Default)]
pub struct Sum {
    limbs: [i128; LIMBS],
    batches: [Batch; MAX_BLOCKS + 1],
}

impl Sum {
    pub fn add(&mut self, item: &[u8]) {
        self.push(item, false);
    }

    pub fn subtract(&mut self, item: &[u8]) {
        self.push(item, true);
    }

    /// The sum modulo 2^2048, big-endian.
    pub fn total(mut self) -> Vec<u8> {
        (0..self.batches.len()).for_each(|number| self.hash(number));
        for at in (1..LIMBS).rev() {
            self.limbs[at - 1] += self.limbs[at] >> 64;
        }
        self.limbs.iter().flat_map(|&limb| (limb as u64).to_be_bytes()).collect()
    }

    fn push(&mut self, item: &[u8], negated: bool) {
        let blocks = (TAG.len() + item.len()) / RATE + 1;
        let number = if blocks <= MAX_BLOCKS { blocks } else { 0 };
        let batch = &mut self.batches[number];
        let end = batch.padded.len() + blocks * RATE;
        for part in [TAG, item, &[0x1f]] {
            batch.padded.extend_from_slice(part);
        }
        batch.padded.resize(end, 0);
        batch.padded[end - 1] |= 0x80;
        batch.negated.push(negated);
        if number == 0 || batch.negated.len() == WIDTH {
            self.hash(number);
        }
    }

    fn hash(&mut self, number: usize) {
        let Batch { padded, negated } = &mut self.batches[number];
        let Some(length) = padded.len().checked_div(negated.len()) else { return };
        let mut sponge: Sponge = [[0; WIDTH]; 25];
        for start in (0..length).step_by(RATE) {
            for (item, whole) in padded.chunks_exact(length).enumerate() {
                for (lane, word) in sponge.iter_mut().zip(whole[start..start + RATE].as_chunks::<8>().0) {
                    lane[item] ^= u64::from_le_bytes(*word);
                }
            }
            permute(&mut sponge);
        }
        for (at, limb) in self.limbs.iter_mut().enumerate() {
            if at == RATE / 8 {
                permute(&mut sponge);
            }
            for (word, &is_negated) in sponge[at % (RATE / 8)].iter().zip(negated.iter()) {
                let value = i128::from(word.swap_bytes());
                *limb += if is_negated { -value } else { value };
            }
        }
        padded.clear();
        negated.clear();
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
