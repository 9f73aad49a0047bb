//! The digest of a run: a 64-bit hash of every event and its outcome.
//!
//! The same seed gives the same digest, regardless of which checks or traces are enabled. The
//! digest detects accidental nondeterminism and is not a cryptographic hash.

/// An incrementally computed hash of a run's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest(u64);

impl Default for Digest {
    fn default() -> Self {
        Self(0x243f_6a88_85a3_08d3)
    }
}

impl Digest {
    /// Adds two words to the digest.
    pub(crate) fn add_words(&mut self, a: u64, b: u64) {
        let mixed_state = self.0 ^ a.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let product = u128::from(mixed_state) * u128::from(b ^ 0xa409_3822_299f_31d0);
        // Add `mixed_state` back in, so that earlier input still affects the digest when the product is zero.
        self.0 = (product as u64 ^ (product >> 64) as u64).wrapping_add(mixed_state.rotate_left(29));
    }

    /// The digest of everything that was added.
    pub(crate) fn value(self) -> u64 {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest_of(word_pairs: &[(u64, u64)]) -> u64 {
        let mut digest = Digest::default();
        for &(a, b) in word_pairs {
            digest.add_words(a, b);
        }
        digest.value()
    }

    #[test]
    fn digest_changes_with_input_values_order_or_length() {
        let baseline_digest = digest_of(&[(1, 2), (3, 4)]);
        for other_input in [
            &[(1, 2), (4, 3)][..],
            &[(3, 4), (1, 2)],
            &[(1, 2)],
            &[(1, 2), (3, 4), (0, 0)],
            &[(0, 0), (3, 4)],
        ] {
            assert_ne!(digest_of(other_input), baseline_digest, "{other_input:?}");
        }
    }

    #[test]
    fn all_zero_inputs_of_different_lengths_give_distinct_digests() {
        let digests: Vec<u64> = (0..100).map(|n| digest_of(&vec![(0, 0); n])).collect();
        let distinct_digests: std::collections::BTreeSet<_> = digests.iter().collect();
        assert_eq!(distinct_digests.len(), digests.len());
    }
}
