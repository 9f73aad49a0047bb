//! Log prefix hashes: one 64-bit word identifies a whole prefix, so two prefixes are compared in
//! one instruction.
//!
//! `hash[i] = mix(hash[i - 1], term, command)`. Equal hashes mean equal prefixes, barring a 64-bit
//! collision. This module computes the hashes from the entries that a replica exposes, so the
//! checkers do not rely on what a system reports about its own log.

use crate::types::{Command, Entry, Index};
use crate::window::{ForgottenHistory, Window};

/// A chained hash that identifies a log prefix: all entries up to some index.
pub(crate) type PrefixHash = u64;

/// The hash of the empty log prefix.
const EMPTY_PREFIX_HASH: PrefixHash = 0x9e37_79b9_7f4a_7c15;

// Arbitrary odd constants with well-mixed bits. The salts keep small inputs from making a factor 0 or 1.
const PREFIX_SALT: u64 = 0xa076_1d64_78bd_642f;
const TERM_SALT: u64 = 0xe703_7ed1_a0b4_28db;
const FINAL_MULTIPLIER: u64 = 0x8ebc_6af0_9c88_c6e3;

/// Returns the hash of the log prefix that results from appending `entry` to the prefix with hash
/// `previous_hash`.
#[inline]
pub(crate) fn extend_prefix_hash(previous_hash: PrefixHash, entry: Entry) -> PrefixHash {
    let command = entry.command.map_or(0, Command::word);
    let hash_with_term = fold_multiply(previous_hash ^ PREFIX_SALT, entry.term ^ TERM_SALT);
    fold_multiply(hash_with_term ^ command, FINAL_MULTIPLIER)
}

/// Multiplies to 128 bits and folds the product to 64 bits: every bit of the result depends on all bits of both
/// factors.
#[inline]
fn fold_multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64)
}

/// The hashes of all prefixes of one log, by last index. Index 0 holds the hash of the empty
/// prefix.
#[derive(Clone, Debug)]
pub(crate) struct PrefixHashes {
    hashes: Window<PrefixHash>,
    /// The hashes that were kept when those around them were forgotten, sorted by index.
    landmarks: Vec<(Index, PrefixHash)>,
}

impl Default for PrefixHashes {
    fn default() -> Self {
        let mut empty_log = Self { hashes: Window::default(), landmarks: Vec::new() };
        empty_log.clear();
        empty_log
    }
}

impl PrefixHashes {
    /// Removes all entries and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.hashes.clear();
        self.hashes.push(EMPTY_PREFIX_HASH);
        self.landmarks.clear();
    }

    /// The lowest index from which no hash is forgotten.
    pub(crate) fn first_index(&self) -> Index {
        self.hashes.start()
    }

    /// The index of the last entry.
    #[inline]
    pub(crate) fn last_index(&self) -> Index {
        self.hashes.end() - 1
    }

    /// The hash of the log prefix that ends at `index`; `None` if the log is shorter.
    #[inline]
    pub(crate) fn hash_at(&self, index: Index) -> Option<PrefixHash> {
        let offset = usize::try_from(index.wrapping_sub(self.hashes.start())).unwrap_or(usize::MAX);
        match self.hashes.retained().get(offset) {
            Some(prefix_hash) => Some(*prefix_hash),
            None if index < self.hashes.start() => Some(self.landmark_at(index)),
            None => None,
        }
    }

    /// Like [`Self::hash_at`], but faster, for an index that is not forgotten.
    #[inline]
    pub(crate) fn recent_hash_at(&self, index: Index) -> Option<PrefixHash> {
        self.hashes.get(index).copied()
    }

    #[cold]
    #[inline(never)]
    fn landmark_at(&self, index: Index) -> PrefixHash {
        match self.landmarks.binary_search_by_key(&index, |landmark| landmark.0) {
            Ok(position) => self.landmarks[position].1,
            Err(_) if index == 0 => EMPTY_PREFIX_HASH,
            Err(_) => ForgottenHistory::unwind(),
        }
    }

    /// Forgets the hashes before `index`, except at the ascending `kept_indexes`. The log must reach `index`.
    pub(crate) fn forget_before(&mut self, index: Index, kept_indexes: impl Iterator<Item = Index>) {
        self.landmarks.extend(kept_indexes.filter_map(|kept| Some((kept, *self.hashes.get(kept)?))));
        self.hashes.forget_before(index);
    }

    /// Appends an entry and returns the hash of the extended log.
    #[inline]
    pub(crate) fn push(&mut self, entry: Entry) -> PrefixHash {
        let last_hash = self.hashes.retained().last().expect("the last hash is never forgotten");
        let prefix_hash = extend_prefix_hash(*last_hash, entry);
        self.hashes.push(prefix_hash);
        prefix_hash
    }

    /// The hash of the log up to `index` followed by `entry`. `index` must not be past the end of the
    /// log.
    #[inline]
    pub(crate) fn hash_with_next_entry(&self, index: Index, entry: Entry) -> PrefixHash {
        extend_prefix_hash(self.recent_hash_at(index).expect("the log reaches the index"), entry)
    }

    /// Removes the entries after `last_index`. A shorter log does not change.
    #[inline]
    pub(crate) fn truncate(&mut self, last_index: Index) {
        self.hashes.truncate_after(last_index);
    }

    /// The highest index, at most `last_index`, up to which both logs are equal. `other` must reach `last_index`.
    pub(crate) fn common_index(&self, other: &Self, last_index: Index) -> Index {
        // Equal hashes imply equal prefixes, so the first match from the end is the last common index.
        (1..=last_index.min(self.last_index()))
            .rfind(|&index| self.hash_at(index) == other.hash_at(index))
            .unwrap_or(0)
    }

    /// The prefix hashes after `from_index`, up to and including `last_index`. The log must reach `last_index`.
    #[inline]
    pub(crate) fn hashes_between(&self, from_index: Index, last_index: Index) -> &[PrefixHash] {
        self.hashes.slice(from_index + 1, last_index + 1)
    }

    /// Appends one prefix hash for each new entry, in log order.
    #[inline]
    pub(crate) fn extend(&mut self, hashes: impl IntoIterator<Item = PrefixHash>) {
        for prefix_hash in hashes {
            self.hashes.push(prefix_hash);
        }
    }

    /// Copies the entries of `other` after the end of this log, up to `last_index`. `other` must reach `last_index`.
    pub(crate) fn extend_from_log(&mut self, other: &Self, last_index: Index) {
        self.extend(other.hashes_between(self.last_index(), last_index).iter().copied());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn prefix_hashes_of(entries: &[(u64, u64)]) -> PrefixHashes {
        let mut hashes = PrefixHashes::default();
        for &(term, serial) in entries {
            hashes.push(Entry { term, command: (serial > 0).then(|| Command::new(0, serial)) });
        }
        hashes
    }

    #[test]
    fn prefix_hashes_differ_from_the_first_differing_entry_onward() {
        let (a, b) =
            (prefix_hashes_of(&[(1, 0), (1, 1), (2, 2)]), prefix_hashes_of(&[(1, 0), (1, 3), (2, 2)]));
        assert_eq!(a.hash_at(1), b.hash_at(1));
        assert_ne!(a.hash_at(2), b.hash_at(2));
        assert_ne!(a.hash_at(3), b.hash_at(3));
        assert_eq!(a.hash_at(4), None);
        assert_eq!(a.hash_at(u64::MAX), None);
    }

    #[test]
    fn prefix_hash_depends_on_term_command_and_log_index() {
        let hashes: Vec<_> = [&[(1, 0)][..], &[(2, 0)], &[(1, 1)], &[(1, 2)], &[(2, 1)], &[(1, 0), (1, 0)]]
            .into_iter()
            .map(|entries| prefix_hashes_of(entries).hash_at(entries.len() as Index))
            .collect();
        for (i, a) in hashes.iter().enumerate() {
            assert!(!hashes[..i].contains(a), "{i} has the id of an earlier one");
        }
    }

    #[test]
    fn prefix_hashes_do_not_collide_for_small_terms_and_commands() {
        let mut hashes: Vec<_> = (0..64)
            .flat_map(|term| (0..64).map(move |serial| prefix_hashes_of(&[(term, serial)]).hash_at(1)))
            .collect();
        hashes.sort_unstable();
        hashes.dedup();
        assert_eq!(hashes.len(), 64 * 64);
    }

    #[test]
    fn copied_and_truncated_log_keeps_the_same_prefix_hashes() {
        let source = prefix_hashes_of(&[(1, 0), (1, 1), (2, 2)]);
        let mut log = prefix_hashes_of(&[(1, 0)]);
        log.extend_from_log(&source, 3);
        assert_eq!(log.hash_at(3), source.hash_at(3));
        log.truncate(1);
        assert_eq!((log.last_index(), log.hash_at(1), log.hash_at(2)), (1, source.hash_at(1), None));
        log.truncate(u64::MAX);
        assert_eq!(log.last_index(), 1);
    }

    fn log_strategy() -> impl Strategy<Value = Vec<(u64, u64)>> {
        prop::collection::vec((1..3_u64, 0..2_u64), 0..8)
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
        })]

        /// Finds the common prefix of two logs both by hash and entry by entry, then copies the rest of one
        /// log to the other by its prefix hashes.
        #[test]
        fn common_log_prefix_found_by_hash_matches_entry_by_entry_comparison(
            (entries, other, shared_len) in (log_strategy(), log_strategy(), 0..8_usize),
            last_index in 0..9_usize,
        ) {
            let mut other = other;
            let shared_len = shared_len.min(entries.len());
            other.splice(..shared_len.min(other.len()), entries[..shared_len].iter().copied());
            let last_index = last_index.min(other.len());
            let common_index = entries.iter().zip(&other[..last_index]).take_while(|(a, b)| a == b).count() as Index;
            let (mut hashes, other_hashes) = (prefix_hashes_of(&entries), prefix_hashes_of(&other));
            prop_assert_eq!(hashes.common_index(&other_hashes, last_index as Index), common_index);
            let expected_hashes: Vec<_> = (common_index + 1..=last_index as Index).map(|index| other_hashes.hash_at(index).unwrap()).collect();
            prop_assert_eq!(other_hashes.hashes_between(common_index, last_index as Index), &expected_hashes[..]);
            hashes.truncate(common_index);
            hashes.extend(expected_hashes);
            let hashes_by_index = |log: &PrefixHashes| (0..=last_index as Index + 1).map(|index| log.hash_at(index)).collect::<Vec<_>>();
            let mut truncated_hashes = other_hashes.clone();
            truncated_hashes.truncate(last_index as Index);
            prop_assert_eq!(hashes_by_index(&hashes), hashes_by_index(&truncated_hashes));
        }
    }
}
