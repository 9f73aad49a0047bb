//! The discovered states, each with the path by which it was first reached.

use whitewater_sim::explore::{Choice, FingerprintMap};

const BYTES_PER_FINGERPRINT_SLOT: usize = 9;

/// The edge by which the search first reached a state: the index of its parent state in the previous
/// level, and the scheduling choice made in that parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ParentEdge {
    pub parent: u32,
    pub choice: Choice,
}

/// All states that the breadth-first search has discovered so far. Level `n` holds the states that
/// are `n` scheduling choices away from the initial state.
#[derive(Debug, Default)]
pub(super) struct StateTree {
    /// The states at each depth, starting at depth 1. The initial state, at depth 0, is not stored.
    pub levels: Vec<Vec<ParentEdge>>,
    discovered_states: FingerprintMap<()>,
    /// Hashes of the states that passed the safety check. Each hash covers only the data that the check
    /// reads, so states that agree on that data are checked once.
    safety_checked_hashes: FingerprintMap<()>,
}

impl StateTree {
    /// A tree that contains only the initial state.
    pub(super) fn new(initial_fingerprint: u64) -> Self {
        let mut tree = Self::default();
        tree.insert(initial_fingerprint);
        tree
    }

    pub(super) fn from_parts(
        levels: Vec<Vec<ParentEdge>>,
        discovered_states: Vec<u64>,
        safety_checked_hashes: Vec<u64>,
    ) -> Self {
        let to_hash_set =
            |fingerprints: Vec<u64>| fingerprints.into_iter().map(|fingerprint| (fingerprint, ())).collect();
        Self {
            levels,
            discovered_states: to_hash_set(discovered_states),
            safety_checked_hashes: to_hash_set(safety_checked_hashes),
        }
    }

    /// The sorted fingerprints of all discovered states, and those of the states whose safety properties
    /// were checked.
    pub(super) fn sorted_fingerprints(&self) -> [Vec<u64>; 2] {
        [&self.discovered_states, &self.safety_checked_hashes].map(|table| {
            let mut fingerprints: Vec<u64> = table.keys().copied().collect();
            fingerprints.sort_unstable();
            fingerprints
        })
    }

    pub(super) fn state_count(&self) -> u64 {
        self.discovered_states.len() as u64
    }

    /// The number of states at the given depth of the search.
    pub(super) fn level_size(&self, level: usize) -> usize {
        level.checked_sub(1).map_or(1, |level_index| self.levels[level_index].len())
    }

    pub(super) fn contains(&self, fingerprint: u64) -> bool {
        self.discovered_states.contains_key(&fingerprint)
    }

    /// Records a state's fingerprint as discovered. Returns false if the state was already known.
    pub(super) fn insert(&mut self, fingerprint: u64) -> bool {
        self.discovered_states.insert(fingerprint, ()).is_none()
    }

    pub(super) fn is_safety_checked(&self, fingerprint: u64) -> bool {
        self.safety_checked_hashes.contains_key(&fingerprint)
    }

    pub(super) fn mark_safety_checked(&mut self, fingerprints: impl IntoIterator<Item = u64>) {
        self.safety_checked_hashes.extend(fingerprints.into_iter().map(|fingerprint| (fingerprint, ())));
    }

    /// Writes the path from the initial state to a given state into the output vector, as one state
    /// index per level. The initial state is not included.
    pub(super) fn write_path_to(&self, level: usize, state_index: u32, indexes: &mut Vec<u32>) {
        indexes.clear();
        let mut state_index = state_index;
        for level_edges in self.levels[..level].iter().rev() {
            indexes.push(state_index);
            state_index = level_edges[state_index as usize].parent;
        }
        indexes.reverse();
    }

    /// Estimates the peak memory use while `added_state_count` states are added. A full hash table grows by
    /// copying into a table of twice its size, so it briefly needs three times its current memory.
    pub(super) fn peak_memory_bytes(&self, added_state_count: usize) -> usize {
        let table_bytes =
            |table: &FingerprintMap<()>| match table.len() + added_state_count > table.capacity() {
                true => 3 * table.capacity().max(added_state_count) * BYTES_PER_FINGERPRINT_SLOT,
                false => table.capacity() * BYTES_PER_FINGERPRINT_SLOT,
            };
        let edge_capacity: usize = self.levels.iter().map(Vec::capacity).sum();
        table_bytes(&self.discovered_states)
            + table_bytes(&self.safety_checked_hashes)
            + (edge_capacity + added_state_count) * size_of::<ParentEdge>()
    }
}
