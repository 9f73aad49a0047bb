//! The discovered states, each with the path by which it was first reached.

use whitewater_sim::explore::{Choice, Table};

const TABLE_ENTRY_BYTES: usize = 9;

/// The edge by which a state was first reached: its parent in the previous level, and the choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Branch {
    pub parent: u32,
    pub choice: Choice,
}

/// All states discovered so far. Level `n` holds those that are `n` choices from the initial state.
#[derive(Debug, Default)]
pub(super) struct Tree {
    /// Levels 1 and up. Level 0 is the initial state.
    pub levels: Vec<Vec<Branch>>,
    seen: Table<()>,
    checked: Table<()>,
}

impl Tree {
    /// A tree that contains only the initial state.
    pub(super) fn new(initial_fingerprint: u64) -> Self {
        let mut tree = Self::default();
        tree.insert(initial_fingerprint);
        tree
    }

    pub(super) fn from_parts(levels: Vec<Vec<Branch>>, seen: Vec<u64>, checked: Vec<u64>) -> Self {
        let table =
            |fingerprints: Vec<u64>| fingerprints.into_iter().map(|fingerprint| (fingerprint, ())).collect();
        Self { levels, seen: table(seen), checked: table(checked) }
    }

    /// The fingerprints of the discovered states and of the checked states, each sorted.
    pub(super) fn sorted_tables(&self) -> [Vec<u64>; 2] {
        [&self.seen, &self.checked].map(|table| {
            let mut fingerprints: Vec<u64> = table.keys().copied().collect();
            fingerprints.sort_unstable();
            fingerprints
        })
    }

    pub(super) fn state_count(&self) -> u64 {
        self.seen.len() as u64
    }

    /// The number of states in a level.
    pub(super) fn width(&self, level: usize) -> usize {
        level.checked_sub(1).map_or(1, |previous| self.levels[previous].len())
    }

    pub(super) fn contains(&self, fingerprint: u64) -> bool {
        self.seen.contains_key(&fingerprint)
    }

    /// Adds a state. Returns false if it was already present.
    pub(super) fn insert(&mut self, fingerprint: u64) -> bool {
        self.seen.insert(fingerprint, ()).is_none()
    }

    pub(super) fn is_checked(&self, fingerprint: u64) -> bool {
        self.checked.contains_key(&fingerprint)
    }

    pub(super) fn mark_checked(&mut self, fingerprints: impl IntoIterator<Item = u64>) {
        self.checked.extend(fingerprints.into_iter().map(|fingerprint| (fingerprint, ())));
    }

    /// Computes the path to a state, as one index per level, excluding the initial state.
    pub(super) fn path(&self, level: usize, index: u32, path: &mut Vec<u32>) {
        path.clear();
        let mut index = index;
        for states in self.levels[..level].iter().rev() {
            path.push(index);
            index = states[index as usize].parent;
        }
        path.reverse();
    }

    /// The peak memory use while `additional` states are added. A full table is copied into one of twice its
    /// size, so both exist at once.
    pub(super) fn peak_bytes(&self, additional: usize) -> usize {
        let table_bytes = |table: &Table<()>| match table.len() + additional > table.capacity() {
            true => 3 * table.capacity().max(additional) * TABLE_ENTRY_BYTES,
            false => table.capacity() * TABLE_ENTRY_BYTES,
        };
        let branches: usize = self.levels.iter().map(Vec::capacity).sum();
        table_bytes(&self.seen) + table_bytes(&self.checked) + (branches + additional) * size_of::<Branch>()
    }
}
