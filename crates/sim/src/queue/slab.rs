//! A table of numbered slots. Slots are reused together with the memory of their contents.

use crate::contract_types::contract_violation;
use std::ops::{Index, IndexMut};

/// A growable table with a free list. It panics if more than `MAX_SLOTS` slots are needed.
#[derive(Debug, Default)]
pub(crate) struct Slab<T, const MAX_SLOTS: u32 = { u32::MAX }> {
    slots: Vec<T>,
    free: Vec<u32>,
}

impl<T: Default, const MAX_SLOTS: u32> Slab<T, MAX_SLOTS> {
    /// Frees every slot and keeps their memory.
    pub(crate) fn reset(&mut self) {
        self.free.clear();
        // Reversed, so that a reused slab hands out slots in the same order as a new one.
        self.free.extend((0..self.slots.len() as u32).rev());
    }

    /// Returns a free slot. It may still hold what its last user left there.
    pub(crate) fn allocate(&mut self) -> u32 {
        if let Some(slot) = self.free.pop() {
            return slot;
        }
        self.grow()
    }

    #[cold]
    fn grow(&mut self) -> u32 {
        let slot = self.slots.len() as u32;
        if slot >= MAX_SLOTS {
            contract_violation(format_args!(
                "more than {MAX_SLOTS} messages are in flight; look for an unbounded send loop"
            ));
        }
        self.slots.push(T::default());
        slot
    }

    /// Every slot, in use or not.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.slots.iter_mut()
    }

    /// The slots that are in use.
    pub(crate) fn occupied(&self) -> impl Iterator<Item = &T> {
        let mut in_use = vec![true; self.slots.len()];
        self.free.iter().for_each(|slot| in_use[*slot as usize] = false);
        self.slots.iter().zip(in_use).filter_map(|(slot, in_use)| in_use.then_some(slot))
    }

    /// How many slots are in use.
    pub(crate) fn in_use(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Frees a slot.
    pub(crate) fn release(&mut self, slot: u32) {
        self.free.push(slot);
    }
}

impl<T, const MAX_SLOTS: u32> Index<u32> for Slab<T, MAX_SLOTS> {
    type Output = T;

    fn index(&self, slot: u32) -> &T {
        &self.slots[slot as usize]
    }
}

impl<T, const MAX_SLOTS: u32> IndexMut<u32> for Slab<T, MAX_SLOTS> {
    fn index_mut(&mut self, slot: u32) -> &mut T {
        &mut self.slots[slot as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_slot_is_reused_with_its_allocation() {
        let mut slab: Slab<Vec<u8>> = Slab::default();
        let (a, b) = (slab.allocate(), slab.allocate());
        assert_ne!(a, b);
        slab[a].extend([1, 2, 3]);
        slab.release(a);
        let reused = slab.allocate();
        assert_eq!((reused, slab[reused].capacity() >= 3), (a, true));
    }

    #[test]
    fn reset_slab_allocates_slots_in_the_original_order() {
        let mut slab: Slab<u8> = Slab::default();
        let first: Vec<u32> = (0..5).map(|_| slab.allocate()).collect();
        slab.release(3);
        slab.reset();
        assert_eq!((0..5).map(|_| slab.allocate()).collect::<Vec<_>>(), first);
    }
}
