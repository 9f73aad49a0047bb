//! The event queue. Events are popped in order of due time, and events with the same due time in
//! the order in which they were scheduled.
//!
//! Ties are broken by a sequence number rather than by position in memory, so omitting one event
//! never reorders two others. The time, the sequence number and the packed event form one 128-bit
//! sort key.
//!
//! Most events are due within half a second. Those events are kept unsorted in the buckets of a
//! timing wheel: insertion needs no comparison, and a bitmap finds the next occupied bucket. When
//! time reaches a bucket, the bucket's events move into a heap, usually small, that sorts them.
//! Events beyond the wheel's horizon wait in an overflow heap. The worst-case cost per event is
//! logarithmic.
//!
//! Each `pop` also looks up the following event, so that the cache misses of the lookup overlap
//! with the processing of the popped event.

pub(crate) mod event;
pub(crate) mod fifo;
pub(crate) mod slab;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::iter;
use whitewater_check::types::Nanos;

/// Each bucket of the timing wheel spans 2^17 ns (131 us).
const BUCKET_WIDTH_BITS: u32 = 17;

/// The buckets of [`EventQueue::with_wide_buckets`] span 2^22 ns (4 ms).
const WIDE_BUCKET_WIDTH_BITS: u32 = 22;

/// The number of buckets in the timing wheel, which together span half a second unless they are wide.
const WHEEL_BUCKETS: usize = OCCUPANCY_BITMAP_WORDS * 64;
/// The number of 64-bit words in the bitmap of non-empty buckets.
const OCCUPANCY_BITMAP_WORDS: usize = 64;

/// The null index that ends a linked list.
const END_OF_LIST: u32 = u32::MAX;

/// An event's due time, sequence number and packed `ScheduledEvent`, combined into one sort key.
type QueuedEvent = u128;

/// A sentinel that sorts after all real events.
const NO_EVENT: QueuedEvent = QueuedEvent::MAX;

/// A linked list node, which is either in a bucket of the timing wheel or in the free list.
#[derive(Clone, Copy, Debug)]
struct BucketListNode {
    event: QueuedEvent,
    next: u32,
}

/// A priority queue of packed `ScheduledEvent`s, ordered by due time.
#[derive(Debug)]
pub(crate) struct EventQueue {
    /// The earliest event in the queue, or [`NO_EVENT`] if the earliest event has not been looked up
    /// yet.
    cached_earliest_event: QueuedEvent,
    /// The events in the timing wheel's current bucket.
    current_bucket_heap: BinaryHeap<Reverse<QueuedEvent>>,
    /// The number of the timing wheel's current bucket, counted from time 0.
    current_bucket: u64,
    bucket_width_bits: u32,
    /// The timing wheel: the head of a linked list of events for each of the next `WHEEL_BUCKETS - 1`
    /// buckets.
    bucket_heads: Box<[u32; WHEEL_BUCKETS]>,
    /// One bit per bucket, set if the bucket holds events. In a busy cluster, the next occupied bucket
    /// is nearly always in the same bitmap word as the current bucket.
    occupied_buckets: [u64; OCCUPANCY_BITMAP_WORDS],
    list_nodes: Vec<BucketListNode>,
    free_list_head: u32,
    /// The events that are due too far in the future to fit on the timing wheel.
    overflow_heap: BinaryHeap<Reverse<QueuedEvent>>,
    /// The bucket number of the earliest event in `overflow_heap`.
    first_overflow_bucket: u64,
    last_push_number: u32,
}

impl Default for EventQueue {
    fn default() -> Self {
        Self {
            cached_earliest_event: NO_EVENT,
            current_bucket_heap: BinaryHeap::new(),
            current_bucket: 0,
            bucket_width_bits: BUCKET_WIDTH_BITS,
            bucket_heads: Box::new([END_OF_LIST; WHEEL_BUCKETS]),
            occupied_buckets: [0; OCCUPANCY_BITMAP_WORDS],
            list_nodes: Vec::new(),
            free_list_head: END_OF_LIST,
            overflow_heap: BinaryHeap::new(),
            first_overflow_bucket: u64::MAX,
            last_push_number: 0,
        }
    }
}

impl EventQueue {
    /// A queue that sorts more, but touches a thirtieth of the wheel's memory. The full wheels of many interleaved
    /// runs would not fit in the processor's cache.
    pub(crate) fn with_wide_buckets() -> Self {
        Self { bucket_width_bits: WIDE_BUCKET_WIDTH_BITS, ..Self::default() }
    }

    /// Removes all events, keeping the allocations.
    pub(crate) fn reset(&mut self) {
        self.current_bucket_heap.clear();
        self.overflow_heap.clear();
        // The timing wheel needs clearing only if an event has been inserted since the last reset.
        if !self.list_nodes.is_empty() {
            self.list_nodes.clear();
            let buckets_by_word =
                self.bucket_heads.as_chunks_mut::<64>().0.iter_mut().zip(&mut self.occupied_buckets);
            for (bucket_heads, word) in buckets_by_word.filter(|(_, word)| **word != 0) {
                bucket_heads.fill(END_OF_LIST);
                *word = 0;
            }
        }
        (self.current_bucket, self.first_overflow_bucket, self.free_list_head, self.last_push_number) =
            (0, u64::MAX, END_OF_LIST, 0);
        self.cached_earliest_event = NO_EVENT;
    }

    /// Schedules a packed event for `time`, which must not be earlier than the last event popped.
    ///
    /// # Panics
    ///
    /// After 2^32 pushes in one run. A run's event limit ends the run before that.
    #[inline]
    pub(crate) fn push(&mut self, time: Nanos, packed_event: u32) {
        self.last_push_number = self.last_push_number.checked_add(1).expect("a run ends before 2^32 events");
        self.insert(
            u128::from(time) << 64 | u128::from(self.last_push_number) << 32 | u128::from(packed_event),
        );
    }

    #[inline(always)]
    fn insert(&mut self, event: QueuedEvent) {
        // Prefetching may have advanced `current_bucket` past this event's bucket. The subtraction then
        // wraps, and the event goes to a heap.
        let buckets_ahead = self.bucket_of(event).wrapping_sub(self.current_bucket);
        if (1..WHEEL_BUCKETS as u64).contains(&buckets_ahead) {
            self.insert_into_wheel(event, self.bucket_of(event) as usize % WHEEL_BUCKETS);
        } else {
            self.insert_into_heap(event);
        }
    }

    /// Removes the earliest event. Returns the due time and the packed event.
    #[inline(always)]
    pub(crate) fn pop(&mut self) -> Option<(Nanos, u32)> {
        let event = if self.cached_earliest_event == NO_EVENT {
            self.pop_ignoring_cached()?
        } else {
            self.cached_earliest_event
        };
        self.cached_earliest_event = self.pop_ignoring_cached().unwrap_or(NO_EVENT);
        Some(((event >> 64) as Nanos, event as u32))
    }

    /// Removes and returns the earliest event, if that event is due at or before `now`.
    pub(crate) fn pop_due(&mut self, now: Nanos) -> Option<u32> {
        if self.cached_earliest_event == NO_EVENT {
            self.cached_earliest_event = self.pop_ignoring_cached()?;
        }
        let is_due = (self.cached_earliest_event >> 64) as Nanos <= now;
        is_due.then(|| self.pop()).flatten().map(|(_, packed_event)| packed_event)
    }

    /// Removes and returns the earliest event other than `cached_earliest_event`.
    #[inline(always)]
    fn pop_ignoring_cached(&mut self) -> Option<QueuedEvent> {
        if self.current_bucket_heap.is_empty() {
            self.advance_bucket()
        } else {
            self.current_bucket_heap.pop().map(|Reverse(event)| event)
        }
    }

    /// Removes the events for which `is_cancelled` returns true. The remaining events keep their order.
    pub(crate) fn cancel(&mut self, is_cancelled: impl Fn(u32) -> bool) {
        let remaining_events: Vec<QueuedEvent> =
            self.queued_events().filter(|event| !is_cancelled(*event as u32)).collect();
        // Keep the sequence counter, so that later events still sort after the remaining ones.
        let (current_bucket, last_push_number) = (self.current_bucket, self.last_push_number);
        self.reset();
        (self.current_bucket, self.last_push_number) = (current_bucket, last_push_number);
        remaining_events.into_iter().for_each(|event| self.insert(event));
    }

    /// All scheduled events, in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Nanos, u32)> {
        self.queued_events().map(|event| ((event >> 64) as Nanos, event as u32))
    }

    fn queued_events(&self) -> impl Iterator<Item = QueuedEvent> {
        // Most buckets are empty, so only those in the bitmap are read.
        let buckets_by_word = self.bucket_heads.as_chunks::<64>().0.iter().zip(&self.occupied_buckets);
        let list_heads = buckets_by_word.flat_map(|(heads, &word)| {
            let remaining_bits = iter::successors(Some(word), |bits| Some(bits & bits.wrapping_sub(1)));
            remaining_bits.map_while(|bits| heads.get(bits.trailing_zeros() as usize))
        });
        let wheel_events = list_heads.flat_map(|&list_head| {
            let list_node_at = |index: u32| self.list_nodes.get(index as usize);
            iter::successors(list_node_at(list_head), move |node| list_node_at(node.next))
                .map(|node| node.event)
        });
        let heap_events =
            self.current_bucket_heap.iter().chain(&self.overflow_heap).map(|Reverse(event)| *event);
        let cached_earliest_event = Some(self.cached_earliest_event)
            .filter(|&cached_earliest_event| cached_earliest_event != NO_EVENT);
        heap_events.chain(wheel_events).chain(cached_earliest_event)
    }

    #[inline]
    fn insert_into_wheel(&mut self, event: QueuedEvent, bucket: usize) {
        let node = BucketListNode { event, next: self.bucket_heads[bucket] };
        self.occupied_buckets[bucket / 64] |= 1 << (bucket % 64);
        if let Some(free_node) = self.list_nodes.get_mut(self.free_list_head as usize) {
            self.bucket_heads[bucket] = self.free_list_head;
            self.free_list_head = std::mem::replace(free_node, node).next;
        } else {
            self.bucket_heads[bucket] = self.list_nodes.len() as u32;
            self.list_nodes.push(node);
        }
    }

    /// Inserts an event that is outside the timing wheel's range: either in or before the current
    /// bucket, or beyond the horizon.
    #[inline(never)]
    fn insert_into_heap(&mut self, mut event: QueuedEvent) {
        if self.bucket_of(event) <= self.current_bucket {
            // Keep the invariant that `cached_earliest_event` is the earliest event in the queue.
            if event < self.cached_earliest_event && self.cached_earliest_event != NO_EVENT {
                std::mem::swap(&mut event, &mut self.cached_earliest_event);
            }
            self.current_bucket_heap.push(Reverse(event));
        } else {
            self.overflow_heap.push(Reverse(event));
            self.first_overflow_bucket = self.first_overflow_bucket.min(self.bucket_of(event));
        }
    }

    /// Advances to the next occupied bucket, and removes and returns that bucket's earliest event.
    /// `current_bucket_heap` must be empty.
    #[inline(always)]
    fn advance_bucket(&mut self) -> Option<QueuedEvent> {
        let next_bucket = self.next_occupied_bucket();
        if next_bucket >= self.first_overflow_bucket {
            return self.advance_to_overflow(next_bucket);
        }
        self.current_bucket = next_bucket;
        self.drain_bucket(next_bucket as usize % WHEEL_BUCKETS)
    }

    /// The slow path of `advance_bucket`: the next event is in `overflow_heap`, or the queue is empty.
    #[inline(never)]
    fn advance_to_overflow(&mut self, next_bucket: u64) -> Option<QueuedEvent> {
        let Reverse(earliest_event) = self.overflow_heap.pop()?;
        self.current_bucket = self.bucket_of(earliest_event);
        while let Some(event) = self
            .overflow_heap
            .peek()
            .filter(|Reverse(event)| self.bucket_of(*event) == self.current_bucket)
            .copied()
        {
            self.overflow_heap.pop();
            self.current_bucket_heap.push(event);
        }
        self.first_overflow_bucket =
            self.overflow_heap.peek().map_or(u64::MAX, |Reverse(event)| self.bucket_of(*event));
        // Events pushed after this bucket came within the horizon are on the timing wheel. Merge them with
        // the events from the overflow heap.
        if next_bucket == self.current_bucket {
            let event = self.drain_bucket(next_bucket as usize % WHEEL_BUCKETS);
            self.current_bucket_heap.extend(event.map(Reverse));
        }
        self.current_bucket_heap.push(Reverse(earliest_event));
        self.current_bucket_heap.pop().map(|Reverse(event)| event)
    }

    /// Empties a bucket of the timing wheel. Returns the bucket's earliest event and moves the other
    /// events to `current_bucket_heap`.
    #[inline]
    fn drain_bucket(&mut self, bucket: usize) -> Option<QueuedEvent> {
        self.occupied_buckets[bucket / 64] &= !(1 << (bucket % 64));
        let index = std::mem::replace(&mut self.bucket_heads[bucket], END_OF_LIST);
        let head_node = self.list_nodes.get_mut(index as usize)?;
        let next = std::mem::replace(&mut head_node.next, self.free_list_head);
        let event = head_node.event;
        self.free_list_head = index;
        // A bucket with a single event needs no sorting, so the event bypasses the heap.
        Some(if next == END_OF_LIST { event } else { self.drain_rest_of_bucket(event, next) })
    }

    #[inline(never)]
    fn drain_rest_of_bucket(&mut self, mut earliest: QueuedEvent, mut next: u32) -> QueuedEvent {
        while let Some(node) = self.list_nodes.get_mut(next as usize) {
            self.current_bucket_heap.push(Reverse(earliest.max(node.event)));
            earliest = earliest.min(node.event);
            let index = std::mem::replace(&mut next, std::mem::replace(&mut node.next, self.free_list_head));
            self.free_list_head = index;
        }
        earliest
    }

    /// The number of the first occupied bucket after the current bucket; `u64::MAX` if there is none.
    #[inline]
    fn next_occupied_bucket(&self) -> u64 {
        let start_bucket = (self.current_bucket + 1) as usize % WHEEL_BUCKETS;
        let (word_index, bit) = (start_bucket / 64, start_bucket % 64);
        let later_bucket_bits = self.occupied_buckets[word_index] >> bit;
        if later_bucket_bits != 0 {
            return self.current_bucket + 1 + u64::from(later_bucket_bits.trailing_zeros());
        }
        self.scan_occupied_buckets(start_bucket)
    }

    /// The slow path of `next_occupied_bucket`: scans the bitmap beyond the word that contains `start_bucket`.
    #[inline(never)]
    fn scan_occupied_buckets(&self, start_bucket: usize) -> u64 {
        // The scan wraps around and ends with the bitmap word that contains `start_bucket`, to cover the buckets
        // before `start_bucket`.
        let mut word_indexes = (1..=OCCUPANCY_BITMAP_WORDS)
            .map(|words_ahead| (start_bucket / 64 + words_ahead) % OCCUPANCY_BITMAP_WORDS);
        let Some(word_index) = word_indexes.find(|&word_index| self.occupied_buckets[word_index] != 0) else {
            return u64::MAX;
        };
        let bucket = word_index * 64 + self.occupied_buckets[word_index].trailing_zeros() as usize;
        self.current_bucket + 1 + (bucket.wrapping_sub(start_bucket) % WHEEL_BUCKETS) as u64
    }

    /// The number of the timing wheel bucket in which an event is due, counted from time 0.
    #[inline]
    fn bucket_of(&self, event: QueuedEvent) -> u64 {
        (event >> 64) as u64 >> self.bucket_width_bits
    }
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
            for (event_id, &time) in times.iter().enumerate() {
                queue.push(time, event_id as u32);
            }
            let mut expected: Vec<(u64, u32)> = times.iter().enumerate().map(|(i, &time)| (time, i as u32)).collect();
            expected.sort_by_key(|&(time, _)| time);
            let popped: Vec<(u64, u32)> = iter::from_fn(|| queue.pop()).collect();
            prop_assert_eq!(popped, expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Interleaves pushes and pops, and compares each popped event with the minimum of a plain list.
        #[test]
        fn near_and_far_future_events_pop_in_time_order(
            operations in prop::collection::vec((prop::bool::weighted(0.6), 0_u32..36, any::<u32>()), 0..400),
            is_wide in any::<bool>(),
        ) {
            let mut queue = if is_wide { EventQueue::with_wide_buckets() } else { EventQueue::default() };
            let mut model = Vec::new();
            let (mut now, mut event_id) = (0, 0);
            for (is_push, delay_bits, random_bits) in operations {
                if is_push {
                    let time = now + (u64::from(random_bits) << 4 >> (36 - delay_bits));
                    event_id += 1;
                    queue.push(time, event_id);
                    model.push((time, event_id));
                    continue;
                }
                let earliest = model.iter().copied().min();
                prop_assert_eq!(queue.pop(), earliest);
                model.retain(|event| Some(*event) != earliest);
                now = earliest.map_or(now, |(time, _)| time);
            }
            model.sort_unstable();
            let mut scheduled_events: Vec<(u64, u32)> = queue.iter().collect();
            scheduled_events.sort_unstable();
            prop_assert_eq!(&scheduled_events, &model);
            prop_assert_eq!(iter::from_fn(|| queue.pop()).collect::<Vec<_>>(), model);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn cancelling_events_preserves_the_order_of_remaining_events(
            near_times in prop::collection::vec(0_u64..1 << 22, 0..60),
            far_times in prop::collection::vec(0_u64..1 << 34, 0..20),
            pop_count in 0_usize..40,
        ) {
            let mut queue = EventQueue::default();
            for (event_id, time) in near_times.iter().chain(&far_times).enumerate() {
                queue.push(*time, event_id as u32);
            }
            (0..pop_count).for_each(|_| _ = queue.pop());
            let mut remaining_events: Vec<(u64, u32)> = queue.iter().filter(|(_, event_id)| event_id % 3 != 0).collect();
            queue.cancel(|event_id| event_id % 3 == 0);
            let latest_time = remaining_events.iter().map(|(time, _)| *time).max().unwrap_or(1 << 34);
            queue.push(latest_time, 1_000);
            remaining_events.push((latest_time, 1_000));
            remaining_events.sort_unstable();
            prop_assert_eq!(iter::from_fn(|| queue.pop()).collect::<Vec<_>>(), remaining_events);
        }
    }

    #[test]
    fn event_queue_is_empty_and_reusable_after_reset() {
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
    fn event_at_maximum_time_is_popped_with_its_time_intact() {
        let mut queue = EventQueue::default();
        queue.push(u64::MAX, u32::MAX);
        queue.push(u64::MAX - 1, 0);
        assert_eq!(
            (queue.pop(), queue.pop(), queue.pop()),
            (Some((u64::MAX - 1, 0)), Some((u64::MAX, u32::MAX)), None)
        );
    }
}
