//! The digest of a run: 64 bits over every event and its outcome.
//!
//! Equal seeds give equal digests, whatever is checked or traced. The digest detects accidental differences. It is not
//! a cryptographic hash.

/// A running digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest(u64);

impl Default for Digest {
    fn default() -> Self {
        Self(0x243f_6a88_85a3_08d3)
    }
}

impl Digest {
    /// Adds two words to the digest.
    pub(crate) fn absorb(&mut self, a: u64, b: u64) {
        let mixed = self.0 ^ a.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let product = u128::from(mixed) * u128::from(b ^ 0xa409_3822_299f_31d0);
        // Adding `mixed` keeps the earlier input even if the product is zero.
        self.0 = (product as u64 ^ (product >> 64) as u64).wrapping_add(mixed.rotate_left(29));
    }

    /// The digest of everything that was added.
    pub(crate) fn value(self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(words: &[(u64, u64)]) -> u64 {
        let mut digest = Digest::default();
        for &(a, b) in words {
            digest.absorb(a, b);
        }
        digest.value()
    }

    #[test]
    fn digest_depends_on_values_order_and_length() {
        let base = digest(&[(1, 2), (3, 4)]);
        for other in [
            &[(1, 2), (4, 3)][..],
            &[(3, 4), (1, 2)],
            &[(1, 2)],
            &[(1, 2), (3, 4), (0, 0)],
            &[(0, 0), (3, 4)],
        ] {
            assert_ne!(digest(other), base, "{other:?}");
        }
    }

    #[test]
    fn zero_inputs_of_different_lengths_give_distinct_digests() {
        let digests: Vec<u64> = (0..100).map(|n| digest(&vec![(0, 0); n])).collect();
        let distinct: std::collections::BTreeSet<_> = digests.iter().collect();
        assert_eq!(distinct.len(), digests.len());
    }
}
