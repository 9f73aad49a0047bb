//! A first-in, first-out queue that touches as little memory as possible.
//!
//! A plain `VecDeque` moves through its whole capacity even when it is short. After one long stall, each new entry
//! would be far away in memory from the one before, and none would be in the processor's cache. This queue goes back to
//! the beginning of its memory whenever it is empty.

use std::collections::VecDeque;

/// A queue that keeps its memory.
#[derive(Clone, Debug)]
pub(crate) struct Fifo<T>(VecDeque<T>);

impl<T> Default for Fifo<T> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<T> Fifo<T> {
    /// Adds an entry at the end.
    #[inline]
    pub(crate) fn push(&mut self, entry: T) {
        self.0.push_back(entry);
    }

    /// Puts an entry before all others.
    pub(crate) fn push_front(&mut self, entry: T) {
        self.0.push_front(entry);
    }

    /// Removes the first entry and returns it.
    #[inline]
    pub(crate) fn pop(&mut self) -> Option<T> {
        let first = self.0.pop_front();
        if self.0.is_empty() {
            // This makes the `VecDeque` begin again at the start of its memory.
            self.0.clear();
        }
        first
    }

    /// The first entry.
    pub(crate) fn first(&self) -> Option<&T> {
        self.0.front()
    }

    /// How many entries there are.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns true if there is no entry.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All entries, first to last.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }

    /// Removes all entries and returns them, first to last.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = T> {
        self.0.drain(..)
    }

    /// Removes all entries.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

impl<T: Copy> Fifo<T> {
    /// Adds entries at the end.
    #[inline]
    pub(crate) fn extend(&mut self, entries: &[T]) {
        self.0.extend(entries);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Compares the queue with a plain `VecDeque`.
        #[test]
        fn fifo_matches_vec_deque_under_random_operations(steps in prop::collection::vec(prop::option::of(0_u8..9), 0..60)) {
            let (mut fifo, mut model) = (Fifo::default(), VecDeque::new());
            for step in steps {
                match step {
                    None => prop_assert_eq!(fifo.pop(), model.pop_front()),
                    Some(0) => {
                        fifo.push_front(0);
                        model.push_front(0);
                    }
                    Some(entry) => {
                        fifo.extend(&[entry, entry + 1]);
                        model.extend([entry, entry + 1]);
                    }
                }
                prop_assert_eq!((fifo.first(), fifo.len()), (model.front(), model.len()));
            }
            prop_assert!(fifo.iter().eq(&model));
            prop_assert!(fifo.drain().eq(model));
        }
    }

    #[test]
    fn drained_fifo_reuses_the_start_of_its_buffer() {
        let mut fifo = Fifo::default();
        (0..100).for_each(|n| fifo.push(n));
        while fifo.pop().is_some() {}
        let mut addresses = (0..20).map(|n| {
            fifo.push(n);
            let address = std::ptr::from_ref(fifo.first().expect("it holds one"));
            fifo.pop();
            address
        });
        let first = addresses.next();
        assert!(addresses.all(|address| Some(address) == first));
    }
}
