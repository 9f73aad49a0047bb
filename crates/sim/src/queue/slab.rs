//! A slab allocator: a table of numbered slots. A freed slot keeps its value, so that the value's
//! heap memory is reused too.

use crate::contract_types::raise_contract_violation;
use std::ops::{Index, IndexMut};

/// A growable table of slots with a free list. Allocating more than `MAX_SLOTS` slots panics.
#[derive(Debug, Default)]
pub(crate) struct Slab<T, const MAX_SLOTS: u32 = { u32::MAX }> {
    slots: Vec<T>,
    free_slots: Vec<u32>,
}

impl<T: Default, const MAX_SLOTS: u32> Slab<T, MAX_SLOTS> {
    /// Frees every slot and keeps their memory.
    pub(crate) fn reset(&mut self) {
        self.free_slots.clear();
        // Push the free slots in reverse, so that a reset slab allocates slots in the same order as a new
        // slab.
        self.free_slots.extend((0..self.slots.len() as u32).rev());
    }

    /// Allocates a slot and returns its number. A reused slot still holds its previous value.
    pub(crate) fn allocate(&mut self) -> u32 {
        if let Some(slot) = self.free_slots.pop() {
            return slot;
        }
        self.add_slot()
    }

    #[cold]
    fn add_slot(&mut self) -> u32 {
        let slot = self.slots.len() as u32;
        if slot >= MAX_SLOTS {
            raise_contract_violation(format_args!(
                "more than {MAX_SLOTS} messages are in flight; look for an unbounded send loop"
            ));
        }
        self.slots.push(T::default());
        slot
    }

    /// Iterates over the values of all slots, including free slots.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.slots.iter_mut()
    }

    /// Iterates over the values of the allocated slots.
    pub(crate) fn used_values(&self) -> impl Iterator<Item = &T> {
        let mut is_slot_used = vec![true; self.slots.len()];
        self.free_slots.iter().for_each(|slot| is_slot_used[*slot as usize] = false);
        self.slots.iter().zip(is_slot_used).filter_map(|(slot, is_used)| is_used.then_some(slot))
    }

    /// How many slots are in use.
    pub(crate) fn used_slot_count(&self) -> usize {
        self.slots.len() - self.free_slots.len()
    }

    /// Frees a slot.
    pub(crate) fn release(&mut self, slot: u32) {
        self.free_slots.push(slot);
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
    fn freed_slab_slot_is_reused_and_keeps_its_heap_allocation() {
        let mut slab: Slab<Vec<u8>> = Slab::default();
        let (first_slot, second_slot) = (slab.allocate(), slab.allocate());
        assert_ne!(first_slot, second_slot);
        slab[first_slot].extend([1, 2, 3]);
        slab.release(first_slot);
        let reused_slot = slab.allocate();
        assert_eq!((reused_slot, slab[reused_slot].capacity() >= 3), (first_slot, true));
    }

    #[test]
    fn reset_slab_allocates_slots_in_the_original_order() {
        let mut slab: Slab<u8> = Slab::default();
        let original_order: Vec<u32> = (0..5).map(|_| slab.allocate()).collect();
        slab.release(3);
        slab.reset();
        assert_eq!((0..5).map(|_| slab.allocate()).collect::<Vec<_>>(), original_order);
    }
}
