//! Ids of log prefixes: one 64-bit word identifies a whole prefix, so two prefixes are compared in one instruction.
//!
//! `id[i] = mix(id[i - 1], term, command)`. Equal ids mean equal prefixes, except for a hash collision in 64 bits. This
//! module computes the ids from the entries that a replica shows, so the checkers do not rely on what a system says
//! about its own log.

use crate::types::{Command, Entry, Index};

/// The identity of a log prefix.
pub(crate) type PrefixId = u64;

/// The id of the empty prefix.
const EMPTY: PrefixId = 0x9e37_79b9_7f4a_7c15;

// Arbitrary odd constants with well-mixed bits. The salts keep small inputs from making a factor 0 or 1.
const PREFIX_SALT: u64 = 0xa076_1d64_78bd_642f;
const TERM_SALT: u64 = 0xe703_7ed1_a0b4_28db;
const FINAL_FACTOR: u64 = 0x8ebc_6af0_9c88_c6e3;

/// The id of the prefix `before` with one more entry.
#[inline]
pub(crate) fn extend_id(before: PrefixId, entry: Entry) -> PrefixId {
    let command = entry.command.map_or(0, Command::word);
    let with_term = fold_multiply(before ^ PREFIX_SALT, entry.term ^ TERM_SALT);
    fold_multiply(with_term ^ command, FINAL_FACTOR)
}

/// Multiplies to 128 bits and folds the product to 64 bits: every bit of the result depends on all bits of both
/// factors.
#[inline]
fn fold_multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64)
}

/// The ids of all prefixes of one log, by index. Index 0 holds the id of the empty prefix.
#[derive(Clone, Debug)]
pub(crate) struct PrefixIds(Vec<PrefixId>);

impl Default for PrefixIds {
    fn default() -> Self {
        Self(vec![EMPTY])
    }
}

impl PrefixIds {
    /// The index of the last entry.
    #[inline]
    pub(crate) fn last_index(&self) -> Index {
        self.0.len() as Index - 1
    }

    /// The id of the prefix that ends at `index`; `None` after the end of the log.
    #[inline]
    pub(crate) fn id(&self, index: Index) -> Option<PrefixId> {
        self.0.get(usize::try_from(index).ok()?).copied()
    }

    /// Appends an entry and returns the id of the longer prefix.
    #[inline]
    pub(crate) fn push(&mut self, entry: Entry) -> PrefixId {
        let id = self.id_after(self.last_index(), entry);
        self.0.push(id);
        id
    }

    /// The id that `index + 1` would have if `entry` were there. `index` must not be after the end of the log.
    #[inline]
    pub(crate) fn id_after(&self, index: Index, entry: Entry) -> PrefixId {
        extend_id(self.0[index as usize], entry)
    }

    /// Removes the entries after `last`. A shorter log does not change.
    pub(crate) fn truncate(&mut self, last: Index) {
        self.0.truncate(usize::try_from(last).map_or(usize::MAX, |last| last.saturating_add(1)));
    }

    /// The highest index, at most `last`, up to which both logs are equal. `other` must reach `last`.
    pub(crate) fn common_index(&self, other: &Self, last: Index) -> Index {
        let pairs = self.0.iter().zip(&other.0[..=last as usize]);
        // Equal ids imply equal prefixes, so the first match from the end is the common index.
        let mismatches = pairs.rev().position(|(own_id, other_id)| own_id == other_id).unwrap_or(0);
        last.min(self.last_index()) - mismatches as Index
    }

    /// The ids after `from` up to `last`. The log must reach `last`.
    pub(crate) fn between(&self, from: Index, last: Index) -> &[PrefixId] {
        &self.0[from as usize + 1..=last as usize]
    }

    /// Appends entries by their ids.
    pub(crate) fn extend(&mut self, ids: impl IntoIterator<Item = PrefixId>) {
        self.0.extend(ids);
    }

    /// Copies the entries of `other` after the end of this log, up to `last`. `other` must reach `last`.
    pub(crate) fn copy_up_to(&mut self, other: &Self, last: Index) {
        for &id in &other.0[self.0.len()..=last as usize] {
            self.0.push(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn prefixes(entries: &[(u64, u64)]) -> PrefixIds {
        let mut prefixes = PrefixIds::default();
        for &(term, serial) in entries {
            prefixes.push(Entry { term, command: (serial > 0).then(|| Command::new(0, serial)) });
        }
        prefixes
    }

    #[test]
    fn ids_differ_from_the_first_differing_entry_on() {
        let (a, b) = (prefixes(&[(1, 0), (1, 1), (2, 2)]), prefixes(&[(1, 0), (1, 3), (2, 2)]));
        assert_eq!(a.id(1), b.id(1));
        assert_ne!(a.id(2), b.id(2));
        assert_ne!(a.id(3), b.id(3));
        assert_eq!(a.id(4), None);
        assert_eq!(a.id(u64::MAX), None);
    }

    #[test]
    fn id_depends_on_term_command_and_position() {
        let ids: Vec<_> = [&[(1, 0)][..], &[(2, 0)], &[(1, 1)], &[(1, 2)], &[(2, 1)], &[(1, 0), (1, 0)]]
            .into_iter()
            .map(|entries| prefixes(entries).id(entries.len() as Index))
            .collect();
        for (i, a) in ids.iter().enumerate() {
            assert!(!ids[..i].contains(a), "{i} has the id of an earlier one");
        }
    }

    #[test]
    fn ids_of_small_terms_and_serials_do_not_collide() {
        let mut ids: Vec<_> =
            (0..64).flat_map(|term| (0..64).map(move |serial| prefixes(&[(term, serial)]).id(1))).collect();
        ids.sort_unstable();
        ids.dedup();
        assert_eq!(ids.len(), 64 * 64);
    }

    #[test]
    fn copy_and_truncate_preserve_source_ids() {
        let source = prefixes(&[(1, 0), (1, 1), (2, 2)]);
        let mut log = prefixes(&[(1, 0)]);
        log.copy_up_to(&source, 3);
        assert_eq!(log.id(3), source.id(3));
        log.truncate(1);
        assert_eq!((log.last_index(), log.id(1), log.id(2)), (1, source.id(1), None));
        log.truncate(u64::MAX);
        assert_eq!(log.last_index(), 1);
    }

    fn log() -> impl Strategy<Value = Vec<(u64, u64)>> {
        prop::collection::vec((1..3_u64, 0..2_u64), 0..8)
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
        })]

        /// Compares two logs with a common start by ids and entry by entry, then copies the rest of one log by its ids.
        #[test]
        fn common_prefix_by_ids_matches_entrywise_comparison(
            (entries, other, shared) in (log(), log(), 0..8_usize),
            last in 0..9_usize,
        ) {
            let mut other = other;
            let shared = shared.min(entries.len());
            other.splice(..shared.min(other.len()), entries[..shared].iter().copied());
            let last = last.min(other.len());
            let common = entries.iter().zip(&other[..last]).take_while(|(a, b)| a == b).count() as Index;
            let (mut prefixes, full) = (prefixes(&entries), prefixes(&other));
            prop_assert_eq!(prefixes.common_index(&full, last as Index), common);
            let between: Vec<_> = (common + 1..=last as Index).map(|index| full.id(index).unwrap()).collect();
            prop_assert_eq!(full.between(common, last as Index), &between[..]);
            prefixes.truncate(common);
            prefixes.extend(between);
            let ids = |log: &PrefixIds| (0..=last as Index + 1).map(|index| log.id(index)).collect::<Vec<_>>();
            let mut truncated = full.clone();
            truncated.truncate(last as Index);
            prop_assert_eq!(ids(&prefixes), ids(&truncated));
        }
    }
}
