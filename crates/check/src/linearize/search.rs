//! The general search: tries all orders of the calls on one key (Wing and Gong), with memoization (Lowe).
//!
//! The search works for any history of one key, and the tests compare `chains.rs` with it. If many
//! calls overlap, the search needs too many steps to finish.
//!
//! The completed calls are in a list of events, in time order. Any call invoked before the first response in
//! the list may be next. The search removes one of them and continues with the rest; on failure, it restores
//! the call and tries the next. A state is a set of linearized calls and the resulting value. A *pending*
//! call, one without a response, may take effect at any time after its invocation, or never. Orders with
//! few consecutive pending calls are tried first. Three rules prune the search without losing an order:
//!
//! - A completed get, or a failed compare-and-set, is linearized as soon as its result matches, because it
//!   changes nothing.
//! - A pending call that changes nothing is left out.
//! - A pending call is left out if a put immediately overwrites its value.

use super::{Call, KeyVerdict, MAX_PRECEDING_CALLS, SearchDeadEnd};
use crate::operation::{Operation, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Searches the calls of one key for a legal order.
pub(super) fn search_all_orders(calls: &[Call], positions: &[usize], remaining_steps: u64) -> KeyVerdict {
    LinearizationSearch::new(calls, positions).run(remaining_steps)
}

/// The positions of the head nodes of the search's two circular linked lists: one of completed calls
/// and their responses, and one of calls that never got a response.
const COMPLETED_LIST_HEAD: usize = 0;
const UNANSWERED_LIST_HEAD: usize = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HistoryEvent {
    ListHead,
    /// The invocation of the call at this position, with the list node of its response.
    CompletedInvocation {
        position: usize,
        response_node: usize,
    },
    Response {
        position: usize,
    },
    /// The invocation of a call that never got a response.
    UnansweredInvocation {
        position: usize,
    },
}

/// An element of the linked list of completed calls, or of the list of calls without a response.
#[derive(Clone, Copy, Debug)]
struct ListNode {
    event: HistoryEvent,
    time: u64,
    prev: usize,
    next: usize,
}

/// A call that the search has linearized.
#[derive(Clone, Copy, Debug)]
struct LinearizedCall {
    list_node: usize,
    position: usize,
    /// The value of the key before this call.
    previous_value: Value,
    /// Whether this call is read-only and returned the current value. Backtracking then need not try
    /// other calls in its place.
    is_matching_read: bool,
    is_completed: bool,
    /// The number of consecutive calls without a response that end with this call; 0 if this call
    /// completed.
    consecutive_unanswered: usize,
}

/// The state of a backtracking search for a linearization of the calls on one key.
struct LinearizationSearch<'a> {
    calls: &'a [Call],
    list_nodes: Vec<ListNode>,
    /// The value of the key after the calls that have been linearized so far.
    stored_value: Value,
    linearized_calls: Vec<LinearizedCall>,
    /// The number of completed calls that have been linearized.
    completed_calls_linearized: usize,
    completed_call_count: usize,
    /// The hash of the set of linearized calls; see [`call_hash`].
    call_set_hash: u128,
    /// The search states already tried, as (hash of the set of linearized calls, value of the key,
    /// number of calls without a response at the end of the order).
    visited_states: BTreeSet<(u128, Value, usize)>,
    /// How many calls without a response the current pass may place in a row.
    max_consecutive_unanswered: usize,
    /// Whether `max_consecutive_unanswered` excluded a call that could have been linearized.
    hit_unanswered_limit: bool,
    /// The point at which the search got furthest before it had to backtrack, with the number of
    /// completed calls that it had linearized there.
    furthest_dead_end: Option<(usize, SearchDeadEnd)>,
}

impl<'a> LinearizationSearch<'a> {
    fn new(calls: &'a [Call], positions: &[usize]) -> Self {
        let new_list_head =
            |head| ListNode { event: HistoryEvent::ListHead, time: u64::MAX, prev: head, next: head };
        let mut search = Self {
            calls,
            list_nodes: vec![new_list_head(COMPLETED_LIST_HEAD), new_list_head(UNANSWERED_LIST_HEAD)],
            stored_value: 0,
            linearized_calls: Vec::new(),
            completed_calls_linearized: 0,
            completed_call_count: 0,
            call_set_hash: 0,
            visited_states: BTreeSet::new(),
            max_consecutive_unanswered: 0,
            hit_unanswered_limit: true,
            furthest_dead_end: None,
        };
        search.build_lists(positions);
        search
    }

    /// Fills the two linked lists with all invocations and responses, in time order.
    fn build_lists(&mut self, positions: &[usize]) {
        let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * positions.len());
        for &position in positions {
            let Call { invoked: invoked_at, answered: response, .. } = self.calls[position];
            events.push((invoked_at, false, position));
            events.extend(response.map(|(time, _)| (time, true, position)));
        }
        events.sort_unstable();
        let mut call_nodes: BTreeMap<usize, usize> = BTreeMap::new();
        for (time, is_response, position) in events {
            let list_node = self.list_nodes.len();
            if is_response {
                let call_node = call_nodes.remove(&position).expect("a call comes before its answer");
                self.list_nodes[call_node].event =
                    HistoryEvent::CompletedInvocation { position, response_node: list_node };
                self.append_event(COMPLETED_LIST_HEAD, time, HistoryEvent::Response { position });
            } else if self.calls[position].answered.is_some() {
                self.completed_call_count += 1;
                call_nodes.insert(position, list_node);
                self.append_event(
                    COMPLETED_LIST_HEAD,
                    time,
                    HistoryEvent::CompletedInvocation { position, response_node: list_node },
                );
            } else {
                self.append_event(
                    UNANSWERED_LIST_HEAD,
                    time,
                    HistoryEvent::UnansweredInvocation { position },
                );
            }
        }
    }

    fn append_event(&mut self, head: usize, time: u64, event: HistoryEvent) {
        let (list_node, last_node) = (self.list_nodes.len(), self.list_nodes[head].prev);
        self.list_nodes.push(ListNode { event, time, prev: last_node, next: head });
        (self.list_nodes[last_node].next, self.list_nodes[head].prev) = (list_node, list_node);
    }

    /// Searches repeatedly, each time allowing more calls without a response in a row, until it finds
    /// an order or that limit excludes nothing.
    fn run(mut self, mut remaining_steps: u64) -> KeyVerdict {
        while std::mem::take(&mut self.hit_unanswered_limit) {
            self.max_consecutive_unanswered += 1;
            self.visited_states.clear();
            match self.search_pass(&mut remaining_steps) {
                Some(true) => return KeyVerdict::Linearizable,
                Some(false) => {}
                None => return KeyVerdict::OutOfSteps,
            }
        }
        let (_, dead_end) = self.furthest_dead_end.expect("it is noted before anything is taken back");
        KeyVerdict::NotLinearizable(dead_end)
    }

    /// Returns true if there is an order within `max_consecutive_unanswered`; `None` if the steps
    /// run out.
    fn search_pass(&mut self, remaining_steps: &mut u64) -> Option<bool> {
        let mut list_node = self.list_nodes[COMPLETED_LIST_HEAD].next;
        // This stays the same while the search walks through the calls without a response, which can be many.
        let mut first_response_time = 0;
        while self.completed_calls_linearized < self.completed_call_count {
            *remaining_steps = remaining_steps.checked_sub(1)?;
            let next = match self.list_nodes[list_node].event {
                HistoryEvent::CompletedInvocation { position, .. } => {
                    Some(self.try_call(list_node, position))
                }
                // A call invoked after this response cannot be next, so go on to the calls without a response.
                HistoryEvent::Response { .. } => {
                    first_response_time = self.list_nodes[list_node].time;
                    Some(self.list_nodes[UNANSWERED_LIST_HEAD].next)
                }
                // A call without a response can be next only if it was invoked before the first remaining response.
                HistoryEvent::UnansweredInvocation { position }
                    if self.list_nodes[list_node].time < first_response_time =>
                {
                    Some(self.try_call(list_node, position))
                }
                HistoryEvent::UnansweredInvocation { .. } | HistoryEvent::ListHead => {
                    let next = self.backtrack();
                    first_response_time = self.first_response_time();
                    next
                }
            };
            match next {
                Some(next) => list_node = next,
                None => return Some(false),
            }
        }
        Some(true)
    }

    /// Linearizes the call if its result matches and it leads to a new state. Returns the next list node to try.
    fn try_call(&mut self, list_node: usize, position: usize) -> usize {
        let Call { operation, answered: response, .. } = self.calls[position];
        let (outcome, previous_value) = (operation.apply(self.stored_value), self.stored_value);
        let changes_value = outcome.stored != previous_value;
        let preceding_unanswered = self.linearized_calls.last().map_or(0, |call| call.consecutive_unanswered);
        // A call without a response may never have happened, so skip orders in which it changes nothing or
        // a put immediately overwrites it.
        let overwrites_unanswered = preceding_unanswered > 0 && matches!(operation, Operation::Put { .. });
        let is_allowed =
            response.map_or(changes_value, |(_, result)| result == outcome.result) && !overwrites_unanswered;
        let is_completed = response.is_some();
        let consecutive_unanswered = if is_completed { 0 } else { preceding_unanswered + 1 };
        // If the limit on consecutive calls without a response excludes a valid call, a failed pass is
        // inconclusive and must be repeated with a higher limit.
        self.hit_unanswered_limit |= is_allowed && consecutive_unanswered > self.max_consecutive_unanswered;
        let call_set_hash = self.call_set_hash ^ call_hash(position);
        if !is_allowed
            || consecutive_unanswered > self.max_consecutive_unanswered
            || !self.visited_states.insert((call_set_hash, outcome.stored, consecutive_unanswered))
        {
            return self.list_nodes[list_node].next;
        }
        let returns_value = matches!(operation, Operation::Get { .. } | Operation::CompareAndSet { .. });
        // A matching read changes nothing, so linearizing it now cannot rule out any order.
        let is_matching_read = is_completed && returns_value && !changes_value;
        self.linearized_calls.push(LinearizedCall {
            list_node,
            position,
            previous_value,
            is_matching_read,
            is_completed,
            consecutive_unanswered,
        });
        self.completed_calls_linearized += usize::from(is_completed);
        (self.call_set_hash, self.stored_value) = (call_set_hash, outcome.stored);
        self.remove_call(list_node);
        self.list_nodes[COMPLETED_LIST_HEAD].next
    }

    /// Undoes linearized calls up to the last one that has an alternative. Returns the next list node to try;
    /// `None` if the search is exhausted.
    fn backtrack(&mut self) -> Option<usize> {
        self.update_furthest_dead_end();
        while let Some(call) = self.linearized_calls.pop() {
            self.restore_call(call.list_node);
            self.completed_calls_linearized -= usize::from(call.is_completed);
            self.call_set_hash ^= call_hash(call.position);
            self.stored_value = call.previous_value;
            if !call.is_matching_read {
                return Some(self.list_nodes[call.list_node].next);
            }
        }
        None
    }

    /// The time of the first response still in the list. The next call must have been invoked before it.
    fn first_response_time(&self) -> u64 {
        let mut list_node = self.list_nodes[COMPLETED_LIST_HEAD].next;
        while matches!(self.list_nodes[list_node].event, HistoryEvent::CompletedInvocation { .. }) {
            list_node = self.list_nodes[list_node].next;
        }
        self.list_nodes[list_node].time
    }

    fn update_furthest_dead_end(&mut self) {
        // Remember the longest linearized prefix at which the search got stuck, because the violation
        // report shows that one.
        if self.furthest_dead_end.as_ref().is_some_and(|&(count, _)| count >= self.completed_calls_linearized)
        {
            return;
        }
        let first_position = self.linearized_calls.len().saturating_sub(MAX_PRECEDING_CALLS);
        let preceding_calls =
            self.linearized_calls[first_position..].iter().map(|call| call.position).collect();
        let mut blocked_calls = Vec::new();
        let mut list_node = self.list_nodes[COMPLETED_LIST_HEAD].next;
        while let HistoryEvent::CompletedInvocation { position, .. } = self.list_nodes[list_node].event {
            blocked_calls.push(position);
            list_node = self.list_nodes[list_node].next;
        }
        self.furthest_dead_end = Some((
            self.completed_calls_linearized,
            SearchDeadEnd { stored_value: self.stored_value, preceding_calls, blocked_calls },
        ));
    }

    /// Removes a call and its response from their list.
    fn remove_call(&mut self, list_node: usize) {
        self.unlink(list_node);
        if let HistoryEvent::CompletedInvocation { response_node, .. } = self.list_nodes[list_node].event {
            self.unlink(response_node);
        }
    }

    /// Reinserts the most recently removed call, and its response, into their list.
    fn restore_call(&mut self, list_node: usize) {
        // Relink in the reverse order of removal, because each node keeps its old neighbours.
        if let HistoryEvent::CompletedInvocation { response_node, .. } = self.list_nodes[list_node].event {
            self.link(response_node);
        }
        self.link(list_node);
    }

    fn unlink(&mut self, list_node: usize) {
        let ListNode { prev, next, .. } = self.list_nodes[list_node];
        (self.list_nodes[prev].next, self.list_nodes[next].prev) = (next, prev);
    }

    fn link(&mut self, list_node: usize) {
        let ListNode { prev, next, .. } = self.list_nodes[list_node];
        (self.list_nodes[prev].next, self.list_nodes[next].prev) = (list_node, list_node);
    }
}

/// A pseudorandom 128-bit hash for each call. The hash of a set is the XOR of its members' hashes, so two
/// different sets collide with a probability of 2^-128.
fn call_hash(position: usize) -> u128 {
    // SplitMix64, with one seed for each half of the word.
    let hash64 = |seed: u64| {
        let mut word = (position as u64 ^ seed).wrapping_add(0x9e37_79b9_7f4a_7c15);
        word = (word ^ word >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ word >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ word >> 31
    };
    u128::from(hash64(0)) << 64 | u128::from(hash64(0xd6e8_feb8_6659_fd93))
}
