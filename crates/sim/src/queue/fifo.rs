//! A first-in, first-out queue that touches as little memory as possible.
//!
//! A plain `VecDeque` cycles through its whole buffer even when it holds few items. Once a long
//! stall has enlarged the buffer, nearly every push would miss the CPU cache. `Fifo` avoids those
//! misses by returning to the start of the buffer whenever the queue becomes empty.

use std::collections::VecDeque;

/// A FIFO queue that reuses the start of its buffer whenever it becomes empty.
#[derive(Clone, Debug)]
pub(crate) struct Fifo<T>(VecDeque<T>);

impl<T> Default for Fifo<T> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<T> Fifo<T> {
    /// Adds an item at the back of the queue.
    #[inline]
    pub(crate) fn push(&mut self, item: T) {
        self.0.push_back(item);
    }

    /// Adds an item at the front of the queue.
    pub(crate) fn push_front(&mut self, item: T) {
        self.0.push_front(item);
    }

    /// Removes and returns the item at the front of the queue.
    #[inline]
    pub(crate) fn pop(&mut self) -> Option<T> {
        let front_item = self.0.pop_front();
        if self.0.is_empty() {
            // Clearing an empty `VecDeque` moves its head back to the start of the buffer.
            self.0.clear();
        }
        front_item
    }

    /// The item at the front of the queue.
    pub(crate) fn first(&self) -> Option<&T> {
        self.0.front()
    }

    /// The number of items in the queue.
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns true if the queue holds no items.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over the items, front to back.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }

    /// Removes and returns all items, front to back.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = T> {
        self.0.drain(..)
    }

    /// Removes all items.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

impl<T: Copy> Fifo<T> {
    /// Adds items at the back of the queue.
    #[inline]
    pub(crate) fn extend(&mut self, items: &[T]) {
        self.0.extend(items);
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
        fn fifo_matches_vec_deque_under_random_operations(operations in prop::collection::vec(prop::option::of(0_u8..9), 0..60)) {
            let (mut fifo, mut model) = (Fifo::default(), VecDeque::new());
            for operation in operations {
                match operation {
                    None => prop_assert_eq!(fifo.pop(), model.pop_front()),
                    Some(0) => {
                        fifo.push_front(0);
                        model.push_front(0);
                    }
                    Some(item) => {
                        fifo.extend(&[item, item + 1]);
                        model.extend([item, item + 1]);
                    }
                }
                prop_assert_eq!((fifo.first(), fifo.len()), (model.front(), model.len()));
            }
            prop_assert!(fifo.iter().eq(&model));
            prop_assert!(fifo.drain().eq(model));
        }
    }

    #[test]
    fn emptied_fifo_reuses_the_start_of_its_buffer() {
        let mut fifo = Fifo::default();
        (0..100).for_each(|n| fifo.push(n));
        while fifo.pop().is_some() {}
        let mut addresses = (0..20).map(|n| {
            fifo.push(n);
            let address = std::ptr::from_ref(fifo.first().expect("it holds one"));
            fifo.pop();
            address
        });
        let first_address = addresses.next();
        assert!(addresses.all(|address| Some(address) == first_address));
    }
}
