//! 64-bit state fingerprints. Two distinct states collide with a probability of about 2^-64.

use std::hash::{BuildHasherDefault, Hash, Hasher};

/// A hasher that gives the same results in every process and on all machines with the same word
/// size.
#[derive(Clone, Copy, Debug)]
pub struct FingerprintHasher(u64);

impl Default for FingerprintHasher {
    fn default() -> Self {
        Self(0x243f_6a88_85a3_08d3)
    }
}

impl Hasher for FingerprintHasher {
    fn finish(&self) -> u64 {
        folded_multiply(self.0, 0x9e37_79b9_7f4a_7c15)
    }

    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            // Start from the chunk's length, so that short chunks that differ only in leading zero bytes hash
            // differently.
            let word = chunk.iter().fold(chunk.len() as u64, |word, byte| word << 8 | u64::from(*byte));
            self.write_u64(word);
        }
    }

    #[inline]
    fn write_u64(&mut self, word: u64) {
        self.0 = folded_multiply(self.0 ^ word, 0xa409_3822_299f_31d1).wrapping_add(self.0.rotate_left(23));
    }

    #[inline]
    fn write_u8(&mut self, word: u8) {
        self.write_u64(u64::from(word));
    }

    #[inline]
    fn write_u32(&mut self, word: u32) {
        self.write_u64(u64::from(word));
    }

    #[inline]
    fn write_usize(&mut self, word: usize) {
        self.write_u64(word as u64);
    }

    #[inline]
    fn write_isize(&mut self, word: isize) {
        self.write_u64(word as u64);
    }
}

/// A hash map keyed by fingerprint.
#[expect(clippy::disallowed_types, reason = "values are looked up, and nothing depends on their order")]
pub type FingerprintMap<T> = std::collections::HashMap<u64, T, BuildHasherDefault<FingerprintHasher>>;

/// Multiplies to 128 bits and XORs the high and low halves.
#[inline]
fn folded_multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    product as u64 ^ (product >> 64) as u64
}

/// Hashes a value deterministically. Use this function to implement `Replica::fingerprint` and
/// `Replica::fingerprint_of`.
#[must_use]
pub fn fingerprint(value: &impl Hash) -> u64 {
    let mut hasher = FingerprintHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn similar_inputs_have_distinct_fingerprints() {
        let words = (0..64).map(|bit| 1_u64 << bit).chain([0, u64::MAX]);
        let pair_fingerprints: BTreeSet<u64> =
            words.clone().flat_map(|a| words.clone().map(move |b| fingerprint(&(a, b)))).collect();
        assert_eq!(pair_fingerprints.len(), 66 * 66);
        assert_ne!(fingerprint(&[0_u8; 3]), fingerprint(&[0_u8; 4]));
        assert_ne!(fingerprint(&"ab"), fingerprint(&"ba"));
    }
}
