//! The event queue. It returns events by due time, and events of equal time in the order in which they were scheduled.
//!
//! Ties are broken by a sequence number rather than by position in memory, so omitting one event
//! never reorders two others. Time, sequence number and event word form one 128-bit sort key.
//!
//! Most events are due within half a second. They are kept unsorted on a timing wheel: insertion
//! needs no comparison, and a bitmap finds the next occupied slot. When time reaches a slot, its
//! events move into a usually small heap that sorts them. Events beyond the wheel's horizon wait in
//! an overflow heap. The worst-case cost per event is logarithmic.
//!
//! The queue prefetches each event one call ahead, so that the cache misses of finding it overlap
//! with the processing of the previous event.

pub(crate) mod event;
pub(crate) mod fifo;
pub(crate) mod slab;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::iter;
use whitewater_check::types::Nanos;

/// The length of a slot of the wheel, as a power of two in nanoseconds: 131 us.
const SLOT_BITS: u32 = 17;

/// The number of wheel slots (half a second in total), and of words in their occupancy bitmap.
const SLOTS: usize = BITMAP_WORDS * 64;
const BITMAP_WORDS: usize = 64;

/// The null index that ends a linked list.
const NIL: u32 = u32::MAX;

/// A due time, a sequence number and an event word, packed into one sort key.
type Entry = u128;

/// A sentinel that sorts after all real entries.
const NO_ENTRY: Entry = Entry::MAX;

/// A linked list node, either in a wheel slot or in the free list.
#[derive(Clone, Copy, Debug)]
struct WheelNode {
    entry: Entry,
    next: u32,
}

/// A queue of words, each with its due time.
#[derive(Debug)]
pub(crate) struct EventQueue {
    /// The earliest event, or [`NO_ENTRY`] if it has not been looked up yet.
    prefetched: Entry,
    /// The events in the current slot.
    current_heap: BinaryHeap<Reverse<Entry>>,
    /// The number of the current slot, counted from time 0.
    current_slot: u64,
    /// The list heads of the next `SLOTS - 1` slots.
    wheel: Box<[u32; SLOTS]>,
    /// One bit per slot, set if the slot has entries. In a busy cluster, the next occupied slot is
    /// nearly always in the same word as the current one.
    occupied: [u64; BITMAP_WORDS],
    wheel_nodes: Vec<WheelNode>,
    free_list: u32,
    /// The events beyond the end of the wheel, and the slot of the first of them.
    overflow: BinaryHeap<Reverse<Entry>>,
    overflow_slot: u64,
    sequence: u32,
}

impl Default for EventQueue {
    fn default() -> Self {
        Self {
            prefetched: NO_ENTRY,
            current_heap: BinaryHeap::new(),
            current_slot: 0,
            wheel: Box::new([NIL; SLOTS]),
            occupied: [0; BITMAP_WORDS],
            wheel_nodes: Vec::new(),
            free_list: NIL,
            overflow: BinaryHeap::new(),
            overflow_slot: u64::MAX,
            sequence: 0,
        }
    }
}

impl EventQueue {
    /// Removes all events. Keeps the memory.
    pub(crate) fn reset(&mut self) {
        self.current_heap.clear();
        self.overflow.clear();
        // Skip refilling the wheel if it has not been used since the last reset.
        if !self.wheel_nodes.is_empty() {
            self.wheel_nodes.clear();
            self.wheel.fill(NIL);
            self.occupied.fill(0);
        }
        (self.current_slot, self.overflow_slot, self.free_list, self.sequence) = (0, u64::MAX, NIL, 0);
        self.prefetched = NO_ENTRY;
    }

    /// Schedules `word` for `time`, which must not be before the event that was taken out last.
    ///
    /// # Panics
    ///
    /// After 2^32 events in one run. The limit on events ends a run long before.
    #[inline]
    pub(crate) fn push(&mut self, time: Nanos, word: u32) {
        self.sequence = self.sequence.checked_add(1).expect("a run ends before 2^32 events");
        self.insert(u128::from(time) << 64 | u128::from(self.sequence) << 32 | u128::from(word));
    }

    #[inline(always)]
    fn insert(&mut self, entry: Entry) {
        // Wraps for a slot before the current one, which prefetching may already have passed.
        let ahead = slot_of(entry).wrapping_sub(self.current_slot);
        if (1..SLOTS as u64).contains(&ahead) {
            self.insert_into_wheel(entry, slot_of(entry) as usize % SLOTS);
        } else {
            self.insert_into_heap(entry);
        }
    }

    /// Takes out the next event. Returns its time and word.
    #[inline(always)]
    pub(crate) fn pop(&mut self) -> Option<(Nanos, u32)> {
        let entry = if self.prefetched == NO_ENTRY { self.pop_next()? } else { self.prefetched };
        self.prefetched = self.pop_next().unwrap_or(NO_ENTRY);
        Some(((entry >> 64) as Nanos, entry as u32))
    }

    /// Takes out the next event if it is due at `now` or before. Returns its word.
    pub(crate) fn pop_due(&mut self, now: Nanos) -> Option<u32> {
        if self.prefetched == NO_ENTRY {
            self.prefetched = self.pop_next()?;
        }
        let is_due = (self.prefetched >> 64) as Nanos <= now;
        is_due.then(|| self.pop()).flatten().map(|(_, word)| word)
    }

    /// Removes the first event after `prefetched`.
    #[inline(always)]
    fn pop_next(&mut self) -> Option<Entry> {
        if self.current_heap.is_empty() {
            self.advance()
        } else {
            self.current_heap.pop().map(|Reverse(entry)| entry)
        }
    }

    /// Removes the events for which `is_cancelled` returns true. The others keep their order.
    pub(crate) fn cancel(&mut self, is_cancelled: impl Fn(u32) -> bool) {
        let remaining: Vec<Entry> = self.entries().filter(|entry| !is_cancelled(*entry as u32)).collect();
        // Keep the sequence counter, so that later events still sort after the remaining ones.
        let (current_slot, sequence) = (self.current_slot, self.sequence);
        self.reset();
        (self.current_slot, self.sequence) = (current_slot, sequence);
        remaining.into_iter().for_each(|entry| self.insert(entry));
    }

    /// All scheduled events, in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Nanos, u32)> {
        self.entries().map(|entry| ((entry >> 64) as Nanos, entry as u32))
    }

    fn entries(&self) -> impl Iterator<Item = Entry> {
        let lists = self.wheel.iter().flat_map(|&first| {
            let node_at = |index: u32| self.wheel_nodes.get(index as usize);
            iter::successors(node_at(first), move |node| node_at(node.next)).map(|node| node.entry)
        });
        let heaps = self.current_heap.iter().chain(&self.overflow).map(|Reverse(entry)| *entry);
        let prefetched = Some(self.prefetched).filter(|&prefetched| prefetched != NO_ENTRY);
        heaps.chain(lists).chain(prefetched)
    }

    #[inline]
    fn insert_into_wheel(&mut self, entry: Entry, slot: usize) {
        let node = WheelNode { entry, next: self.wheel[slot] };
        self.occupied[slot / 64] |= 1 << (slot % 64);
        if let Some(free) = self.wheel_nodes.get_mut(self.free_list as usize) {
            self.wheel[slot] = self.free_list;
            self.free_list = std::mem::replace(free, node).next;
        } else {
            self.wheel[slot] = self.wheel_nodes.len() as u32;
            self.wheel_nodes.push(node);
        }
    }

    /// Adds an entry that has no slot on the wheel.
    #[inline(never)]
    fn insert_into_heap(&mut self, mut entry: Entry) {
        if slot_of(entry) <= self.current_slot {
            // The prefetched entry must remain the earliest one.
            if entry < self.prefetched && self.prefetched != NO_ENTRY {
                std::mem::swap(&mut entry, &mut self.prefetched);
            }
            self.current_heap.push(Reverse(entry));
        } else {
            self.overflow.push(Reverse(entry));
            self.overflow_slot = self.overflow_slot.min(slot_of(entry));
        }
    }

    /// Advances to the next occupied slot when `current_heap` is empty. Returns its earliest entry.
    #[inline(always)]
    fn advance(&mut self) -> Option<Entry> {
        let next_slot = self.next_occupied_slot();
        if next_slot >= self.overflow_slot {
            return self.advance_to_overflow(next_slot);
        }
        self.current_slot = next_slot;
        self.drain_slot(next_slot as usize % SLOTS)
    }

    /// The slow path of `advance`: the next event is in `overflow`, or the queue is empty.
    #[inline(never)]
    fn advance_to_overflow(&mut self, next_slot: u64) -> Option<Entry> {
        let Reverse(first) = self.overflow.pop()?;
        self.current_slot = slot_of(first);
        while let Some(entry) =
            self.overflow.peek().filter(|Reverse(entry)| slot_of(*entry) == self.current_slot).copied()
        {
            self.overflow.pop();
            self.current_heap.push(entry);
        }
        self.overflow_slot = self.overflow.peek().map_or(u64::MAX, |Reverse(entry)| slot_of(*entry));
        // Events scheduled later for the same slot went onto the wheel, and must be merged in.
        if next_slot == self.current_slot {
            let entry = self.drain_slot(next_slot as usize % SLOTS);
            self.current_heap.extend(entry.map(Reverse));
        }
        self.current_heap.push(Reverse(first));
        self.current_heap.pop().map(|Reverse(entry)| entry)
    }

    /// Empties a slot of the wheel. Returns its earliest entry and moves the others to `current_heap`.
    #[inline]
    fn drain_slot(&mut self, slot: usize) -> Option<Entry> {
        self.occupied[slot / 64] &= !(1 << (slot % 64));
        let index = std::mem::replace(&mut self.wheel[slot], NIL);
        let first = self.wheel_nodes.get_mut(index as usize)?;
        let next = std::mem::replace(&mut first.next, self.free_list);
        let entry = first.entry;
        self.free_list = index;
        // A slot with a single entry needs no sorting, so it bypasses the heap.
        if next == NIL { Some(entry) } else { self.drain_slot_rest(entry, next) }
    }

    #[inline(never)]
    fn drain_slot_rest(&mut self, first: Entry, mut next: u32) -> Option<Entry> {
        self.current_heap.push(Reverse(first));
        while let Some(node) = self.wheel_nodes.get_mut(next as usize) {
            self.current_heap.push(Reverse(node.entry));
            let index = std::mem::replace(&mut next, std::mem::replace(&mut node.next, self.free_list));
            self.free_list = index;
        }
        self.current_heap.pop().map(|Reverse(entry)| entry)
    }

    /// The next occupied slot after the current one; `u64::MAX` if there is none.
    #[inline]
    fn next_occupied_slot(&self) -> u64 {
        let first = (self.current_slot + 1) as usize % SLOTS;
        let (word, bit) = (first / 64, first % 64);
        let bits_ahead = self.occupied[word] >> bit;
        if bits_ahead != 0 {
            return self.current_slot + 1 + u64::from(bits_ahead.trailing_zeros());
        }
        self.scan_occupied_slots(first)
    }

    /// The slow path of `next_occupied_slot`: scans the bitmap beyond the word that contains `first`.
    #[inline(never)]
    fn scan_occupied_slots(&self, first: usize) -> u64 {
        // The word of `first` is also the last to be searched, for the slots before `first`.
        let mut words = (1..=BITMAP_WORDS).map(|ahead| (first / 64 + ahead) % BITMAP_WORDS);
        let Some(word) = words.find(|&word| self.occupied[word] != 0) else { return u64::MAX };
        let slot = word * 64 + self.occupied[word].trailing_zeros() as usize;
        self.current_slot + 1 + (slot.wrapping_sub(first) % SLOTS) as u64
    }
}

/// The slot in which an entry is due, counted from time 0.
#[inline]
fn slot_of(entry: Entry) -> u64 {
    (entry >> 64) as u64 >> SLOT_BITS
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn events_pop_by_time_then_by_insertion_order(times in prop::collection::vec(0_u64..5, 0..50)) {
            let mut queue = EventQueue::default();
            for (word, &time) in times.iter().enumerate() {
                queue.push(time, word as u32);
            }
            let mut expected: Vec<(u64, u32)> = times.iter().enumerate().map(|(i, &t)| (t, i as u32)).collect();
            expected.sort_by_key(|&(time, _)| time);
            let popped: Vec<(u64, u32)> = iter::from_fn(|| queue.pop()).collect();
            prop_assert_eq!(popped, expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Compares the queue with an unsorted list that is searched for its minimum, as time advances.
        #[test]
        fn wheel_and_overflow_events_pop_in_time_order(
            steps in prop::collection::vec((prop::bool::weighted(0.6), 0_u32..36, any::<u32>()), 0..400),
        ) {
            let (mut queue, mut model) = (EventQueue::default(), Vec::new());
            let (mut now, mut word) = (0, 0);
            for (pushes, bits, low) in steps {
                if pushes {
                    let time = now + (u64::from(low) << 4 >> (36 - bits));
                    word += 1;
                    queue.push(time, word);
                    model.push((time, word));
                    continue;
                }
                let earliest = model.iter().copied().min();
                prop_assert_eq!(queue.pop(), earliest);
                model.retain(|event| Some(*event) != earliest);
                now = earliest.map_or(now, |(time, _)| time);
            }
            model.sort_unstable();
            let mut scheduled: Vec<(u64, u32)> = queue.iter().collect();
            scheduled.sort_unstable();
            prop_assert_eq!(&scheduled, &model);
            prop_assert_eq!(iter::from_fn(|| queue.pop()).collect::<Vec<_>>(), model);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn cancel_removes_events_and_preserves_order_of_the_rest(
            near_times in prop::collection::vec(0_u64..1 << 22, 0..60),
            far_times in prop::collection::vec(0_u64..1 << 34, 0..20),
            pops in 0_usize..40,
        ) {
            let mut queue = EventQueue::default();
            for (word, time) in near_times.iter().chain(&far_times).enumerate() {
                queue.push(*time, word as u32);
            }
            (0..pops).for_each(|_| _ = queue.pop());
            let mut remaining: Vec<(u64, u32)> = queue.iter().filter(|(_, word)| word % 3 != 0).collect();
            queue.cancel(|word| word % 3 == 0);
            let last = remaining.iter().map(|(time, _)| *time).max().unwrap_or(1 << 34);
            queue.push(last, 1_000);
            remaining.push((last, 1_000));
            remaining.sort_unstable();
            prop_assert_eq!(iter::from_fn(|| queue.pop()).collect::<Vec<_>>(), remaining);
        }
    }

    #[test]
    fn reset_queue_is_empty_and_reusable() {
        let mut queue = EventQueue::default();
        for time in [5, 1 << 20, 1 << 40] {
            queue.push(time, 1);
        }
        queue.pop();
        queue.reset();
        assert_eq!(queue.pop(), None);
        queue.push(3, 7);
        assert_eq!((queue.pop(), queue.pop()), (Some((3, 7)), None));
    }

    #[test]
    fn maximum_time_round_trips_through_the_queue() {
        let mut queue = EventQueue::default();
        queue.push(u64::MAX, u32::MAX);
        queue.push(u64::MAX - 1, 0);
        assert_eq!(
            (queue.pop(), queue.pop(), queue.pop()),
            (Some((u64::MAX - 1, 0)), Some((u64::MAX, u32::MAX)), None)
        );
    }
}
