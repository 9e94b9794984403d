//! SHA-256 of many messages at once, for processors that have no SHA instructions.
//!
//! The compression function works on arrays with one element for each message, which the compiler turns into vector
//! instructions. Source: FIPS 180-4.

use sha2::{Digest, Sha256};

pub type Hash = [u8; 32];

const BLOCK: usize = 64;
const WIDTH: usize = 16;
/// Fewer messages than this are hashed more quickly one by one.
const FEWEST: usize = 3;

const ROUND_CONSTANTS: [u32; 64] = fractions_of_roots(3);
const FIRST_STATE: [u32; 8] = fractions_of_roots(2);

/// The first 32 bits of the fractional part of each prime's square root or cube root.
const fn fractions_of_roots<const N: usize>(degree: u32) -> [u32; N] {
    let mut fractions = [0; N];
    let mut found = 0;
    let mut number: u128 = 2;
    while found < N {
        let mut divisor = 2;
        while !number.is_multiple_of(divisor) {
            divisor += 1;
        }
        if divisor == number {
            fractions[found] = whole_root(number << (32 * degree), degree) as u32;
            found += 1;
        }
        number += 1;
    }
    fractions
}

const fn whole_root(number: u128, degree: u32) -> u128 {
    let mut root: u128 = 0;
    let mut bit = 1 << 36;
    while bit > 0 {
        if (root | bit).pow(degree) <= number {
            root |= bit;
        }
        bit >>= 1;
    }
    root
}

/// One word of each of `N` messages.
type Words<const N: usize> = [u32; N];

#[inline(always)]
fn round(state: [u32; 8], word: u32) -> [u32; 8] {
    let [a, b, c, d, e, f, g, h] = state;
    let choice = g ^ (e & (f ^ g));
    let majority = b ^ ((a ^ b) & (b ^ c));
    let of_e = e.rotate_right(6) ^ e.rotate_right(11) ^ e.rotate_right(25);
    let of_a = a.rotate_right(2) ^ a.rotate_right(13) ^ a.rotate_right(22);
    let sum = h.wrapping_add(word).wrapping_add(choice).wrapping_add(of_e);
    [sum.wrapping_add(majority).wrapping_add(of_a), a, b, c, d.wrapping_add(sum), e, f, g]
}

/// The first 16 elements of `schedule` hold one block of each message.
#[inline(always)]
fn compress<const N: usize>(state: &mut [Words<N>; 8], schedule: &mut [Words<N>; 64]) {
    for at in 16..64 {
        schedule[at] = std::array::from_fn(|lane| {
            let far = schedule[at - 15][lane];
            let near = schedule[at - 2][lane];
            let of_far = far.rotate_right(7) ^ far.rotate_right(18) ^ (far >> 3);
            let of_near = near.rotate_right(17) ^ near.rotate_right(19) ^ (near >> 10);
            schedule[at - 16][lane].wrapping_add(of_far).wrapping_add(schedule[at - 7][lane]).wrapping_add(of_near)
        });
    }
    let mut working = *state;
    for (words, constants) in schedule.as_chunks::<8>().0.iter().zip(ROUND_CONSTANTS.as_chunks::<8>().0) {
        for lane in 0..N {
            let mut own = lane_of(&working, lane);
            for at in 0..8 {
                own = round(own, words[at][lane].wrapping_add(constants[at]));
            }
            for at in 0..8 {
                working[at][lane] = own[at];
            }
        }
    }
    for at in 0..8 {
        for lane in 0..N {
            state[at][lane] = state[at][lane].wrapping_add(working[at][lane]);
        }
    }
}

/// The state of one message.
#[inline(always)]
fn lane_of<const N: usize>(state: &[Words<N>; 8], lane: usize) -> [u32; 8] {
    let [a, b, c, d, e, f, g, h] = state;
    [a[lane], b[lane], c[lane], d[lane], e[lane], f[lane], g[lane], h[lane]]
}

/// Hashes up to `N` padded messages.
#[inline(always)]
fn hash_padded<const N: usize>(messages: &[Vec<u8>], hashes: &mut [Hash]) {
    let mut state = FIRST_STATE.map(|word| [word; N]);
    let mut schedule = [[0; N]; 64];
    let longest = messages.iter().map(Vec::len).max().unwrap_or(0);
    for start in (0..longest).step_by(BLOCK) {
        for (lane, message) in messages.iter().enumerate().take(N) {
            let Some(block) = message.get(start..start + BLOCK) else { continue };
            for (words, word) in schedule.iter_mut().zip(block.as_chunks::<4>().0) {
                words[lane] = u32::from_be_bytes(*word);
            }
        }
        compress(&mut state, &mut schedule);
        for (lane, _) in messages.iter().enumerate().filter(|(_, message)| message.len() == start + BLOCK) {
            for (bytes, word) in hashes[lane].as_chunks_mut::<4>().0.iter_mut().zip(lane_of(&state, lane)) {
                *bytes = word.to_be_bytes();
            }
        }
    }
}

type HashPadded = unsafe fn(&[Vec<u8>], &mut [Hash]);

/// The functions for many messages and for one, if they are quicker than the library on this processor.
#[cfg(target_arch = "x86_64")]
fn quicker_functions() -> Option<(HashPadded, HashPadded)> {
    #[target_feature(enable = "avx512f")]
    fn with_avx512(messages: &[Vec<u8>], hashes: &mut [Hash]) {
        hash_padded::<WIDTH>(messages, hashes);
    }
    #[target_feature(enable = "avx2")]
    fn with_avx2(messages: &[Vec<u8>], hashes: &mut [Hash]) {
        hash_padded::<WIDTH>(messages, hashes);
    }
    #[target_feature(enable = "bmi2")]
    fn with_bmi2(messages: &[Vec<u8>], hashes: &mut [Hash]) {
        hash_padded::<1>(messages, hashes);
    }
    if is_x86_feature_detected!("sha") || !is_x86_feature_detected!("avx2") || !is_x86_feature_detected!("bmi2") {
        return None;
    }
    Some((if is_x86_feature_detected!("avx512f") { with_avx512 } else { with_avx2 }, with_bmi2))
}

#[cfg(not(target_arch = "x86_64"))]
fn quicker_functions() -> Option<(HashPadded, HashPadded)> {
    None
}

fn pad(parts: &[&[u8]], message: &mut Vec<u8>) {
    message.clear();
    parts.iter().for_each(|part| message.extend_from_slice(part));
    let bits = 8 * message.len() as u64;
    message.push(0x80);
    message.resize((message.len() + 8).next_multiple_of(BLOCK) - 8, 0);
    message.extend_from_slice(&bits.to_be_bytes());
}

/// Hashes messages in the quickest way that the processor offers. It keeps its buffers between calls.
pub struct Hasher {
    functions: Option<(HashPadded, HashPadded)>,
    padded: [Vec<u8>; WIDTH],
}

impl Hasher {
    pub fn new() -> Self {
        Self { functions: quicker_functions(), padded: Default::default() }
    }

    /// The hash of one message, which is given in parts.
    pub fn one(&mut self, parts: &[&[u8]]) -> Hash {
        let Some((_, hash_one)) = self.functions else {
            return parts.iter().fold(Sha256::new(), Sha256::chain_update).finalize().into();
        };
        let mut hashes = [Hash::default()];
        pad(parts, &mut self.padded[0]);
        // SAFETY: `quicker_functions` has checked that the processor has the instructions.
        unsafe { hash_one(&self.padded[..1], &mut hashes) };
        hashes[0]
    }

    /// The hash of each message, with `tag` before it.
    pub fn each(&mut self, tag: &[u8], messages: &[&[u8]]) -> Vec<Hash> {
        let Some((hash_many, _)) = self.functions.filter(|_| messages.len() >= FEWEST) else {
            return messages.iter().map(|message| self.one(&[tag, message])).collect();
        };
        // A group takes as long as its longest message, so messages of a similar length go together.
        let mut order: Vec<usize> = (0..messages.len()).collect();
        order.sort_unstable_by_key(|&at| messages[at].len() / BLOCK);
        let mut hashes = vec![Hash::default(); messages.len()];
        for group in order.chunks(WIDTH) {
            for (padded, &at) in self.padded.iter_mut().zip(group) {
                pad(&[tag, messages[at]], padded);
            }
            let mut found = [Hash::default(); WIDTH];
            // SAFETY: as in `one`.
            unsafe { hash_many(&self.padded[..group.len()], &mut found) };
            for (&at, hash) in group.iter().zip(found) {
                hashes[at] = hash;
            }
        }
        hashes
    }
}
