//! The general search: tries all orders of the calls on one key (Wing and Gong), with memoization (Lowe).
//!
//! It works for any history of one key, and the tests compare `chains.rs` with it. If many calls overlap, it needs too
//! many steps to finish.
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

use super::{CONTEXT_CALLS, Call, DeadEnd, KeyResult};
use crate::operation::{Operation, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Searches the calls of one key for a legal order.
pub(super) fn search(calls: &[Call], positions: &[usize], steps: u64) -> KeyResult {
    Search::new(calls, positions).run(steps)
}

/// The heads of the two circular lists: completed calls with their responses, and pending calls.
const COMPLETED: usize = 0;
const PENDING: usize = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Head,
    /// The invocation of the call at this position, with the list node of its response.
    Call {
        position: usize,
        response: usize,
    },
    Response {
        position: usize,
    },
    /// The invocation of a call that never got a response.
    Pending {
        position: usize,
    },
}

/// A node of one of the two lists.
#[derive(Clone, Copy, Debug)]
struct ListNode {
    event: Event,
    time: u64,
    prev: usize,
    next: usize,
}

/// A call that the search has linearized.
#[derive(Clone, Copy, Debug)]
struct LinearizedCall {
    node: usize,
    position: usize,
    /// The value before this call.
    before: Value,
    /// Whether no alternative needs to be tried here, because the call is read-only and its result matches.
    forced: bool,
    is_completed: bool,
    /// The number of consecutive pending calls that end with this one; 0 if it completed.
    pending_run: usize,
}

/// The search of one key.
struct Search<'a> {
    calls: &'a [Call],
    nodes: Vec<ListNode>,
    /// The value of the key now.
    stored: Value,
    linearized: Vec<LinearizedCall>,
    /// The number of completed calls that have been linearized.
    linearized_completed: usize,
    total_completed: usize,
    /// The hash of the set of linearized calls; see [`call_hash`].
    set_hash: u128,
    /// The visited states: the set of linearized calls, the value, and the number of trailing pending calls.
    visited: BTreeSet<(u128, Value, usize)>,
    /// The max number of consecutive pending calls in the current pass.
    max_pending_run: usize,
    /// Whether that limit excluded a call that could have been linearized.
    hit_limit: bool,
    /// The dead end with the most linearized completed calls, and their number.
    furthest: Option<(usize, DeadEnd)>,
}

impl<'a> Search<'a> {
    fn new(calls: &'a [Call], positions: &[usize]) -> Self {
        let head = |head| ListNode { event: Event::Head, time: u64::MAX, prev: head, next: head };
        let mut search = Self {
            calls,
            nodes: vec![head(COMPLETED), head(PENDING)],
            stored: 0,
            linearized: Vec::new(),
            linearized_completed: 0,
            total_completed: 0,
            set_hash: 0,
            visited: BTreeSet::new(),
            max_pending_run: 0,
            hit_limit: true,
            furthest: None,
        };
        search.build_lists(positions);
        search
    }

    /// Fills both lists with all events, in the order in which they happened.
    fn build_lists(&mut self, positions: &[usize]) {
        let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * positions.len());
        for &position in positions {
            let Call { invoked, answered, .. } = self.calls[position];
            events.push((invoked, false, position));
            events.extend(answered.map(|(time, _)| (time, true, position)));
        }
        events.sort_unstable();
        let mut call_nodes: BTreeMap<usize, usize> = BTreeMap::new();
        for (time, is_response, position) in events {
            let node = self.nodes.len();
            if is_response {
                let call = call_nodes.remove(&position).expect("a call comes before its answer");
                self.nodes[call].event = Event::Call { position, response: node };
                self.append(COMPLETED, time, Event::Response { position });
            } else if self.calls[position].answered.is_some() {
                self.total_completed += 1;
                call_nodes.insert(position, node);
                self.append(COMPLETED, time, Event::Call { position, response: node });
            } else {
                self.append(PENDING, time, Event::Pending { position });
            }
        }
    }

    fn append(&mut self, head: usize, time: u64, event: Event) {
        let (node, last) = (self.nodes.len(), self.nodes[head].prev);
        self.nodes.push(ListNode { event, time, prev: last, next: head });
        (self.nodes[last].next, self.nodes[head].prev) = (node, node);
    }

    /// Searches with an increasing limit on consecutive pending calls, until it finds an order or the limit
    /// excludes nothing.
    fn run(mut self, mut steps: u64) -> KeyResult {
        while std::mem::take(&mut self.hit_limit) {
            self.max_pending_run += 1;
            self.visited.clear();
            match self.search_pass(&mut steps) {
                Some(true) => return KeyResult::Linearizable,
                Some(false) => {}
                None => return KeyResult::OutOfSteps,
            }
        }
        let (_, dead_end) = self.furthest.expect("it is noted before anything is taken back");
        KeyResult::NotLinearizable(dead_end)
    }

    /// Returns true if there is an order within the current limit on pending calls; `None` if the steps run out.
    fn search_pass(&mut self, steps: &mut u64) -> Option<bool> {
        let mut node = self.nodes[COMPLETED].next;
        while self.linearized_completed < self.total_completed {
            *steps = steps.checked_sub(1)?;
            let next = match self.nodes[node].event {
                Event::Call { position, .. } => Some(self.try_call(node, position)),
                // No later completed call can be next, so try the pending ones.
                Event::Response { .. } => Some(self.nodes[PENDING].next),
                // A pending call can be next only if it was invoked before the first remaining response.
                Event::Pending { position } if self.nodes[node].time < self.first_response() => {
                    Some(self.try_call(node, position))
                }
                Event::Pending { .. } | Event::Head => self.backtrack(),
            };
            match next {
                Some(next) => node = next,
                None => return Some(false),
            }
        }
        Some(true)
    }

    /// Linearizes the call if its result matches and it leads to a new state. Returns the next list node to try.
    fn try_call(&mut self, node: usize, position: usize) -> usize {
        let Call { operation, answered, .. } = self.calls[position];
        let (applied, before) = (operation.apply(self.stored), self.stored);
        let changes_value = applied.stored != before;
        let run_len = self.linearized.last().map_or(0, |call| call.pending_run);
        // A pending call may never have happened, so skip orders in which it changes nothing or a put
        // immediately overwrites it.
        let overwrites_pending = run_len > 0 && matches!(operation, Operation::Put { .. });
        let is_allowed =
            answered.map_or(changes_value, |(_, result)| result == applied.result) && !overwrites_pending;
        let is_completed = answered.is_some();
        let pending_run = if is_completed { 0 } else { run_len + 1 };
        // If the limit cut off a valid call, a failed pass is inconclusive and must be repeated.
        self.hit_limit |= is_allowed && pending_run > self.max_pending_run;
        let set_hash = self.set_hash ^ call_hash(position);
        if !is_allowed
            || pending_run > self.max_pending_run
            || !self.visited.insert((set_hash, applied.stored, pending_run))
        {
            return self.nodes[node].next;
        }
        let returns_value = matches!(operation, Operation::Get { .. } | Operation::CompareAndSet { .. });
        // A matching read changes nothing, so linearizing it now cannot rule out any order.
        let forced = is_completed && returns_value && !changes_value;
        self.linearized.push(LinearizedCall { node, position, before, forced, is_completed, pending_run });
        self.linearized_completed += usize::from(is_completed);
        (self.set_hash, self.stored) = (set_hash, applied.stored);
        self.remove_call(node);
        self.nodes[COMPLETED].next
    }

    /// Undoes linearized calls up to the last one that has an alternative. Returns the next list node to try;
    /// `None` if the search is exhausted.
    fn backtrack(&mut self) -> Option<usize> {
        self.update_furthest();
        while let Some(call) = self.linearized.pop() {
            self.restore_call(call.node);
            self.linearized_completed -= usize::from(call.is_completed);
            self.set_hash ^= call_hash(call.position);
            self.stored = call.before;
            if !call.forced {
                return Some(self.nodes[call.node].next);
            }
        }
        None
    }

    /// The time of the first response still in the list. The next call must have been invoked before it.
    fn first_response(&self) -> u64 {
        let mut node = self.nodes[COMPLETED].next;
        while matches!(self.nodes[node].event, Event::Call { .. }) {
            node = self.nodes[node].next;
        }
        self.nodes[node].time
    }

    fn update_furthest(&mut self) {
        // Keep the deepest dead end, which is the one that is reported.
        if self.furthest.as_ref().is_some_and(|&(count, _)| count >= self.linearized_completed) {
            return;
        }
        let first = self.linearized.len().saturating_sub(CONTEXT_CALLS);
        let before = self.linearized[first..].iter().map(|call| call.position).collect();
        let mut stuck = Vec::new();
        let mut node = self.nodes[COMPLETED].next;
        while let Event::Call { position, .. } = self.nodes[node].event {
            stuck.push(position);
            node = self.nodes[node].next;
        }
        self.furthest = Some((self.linearized_completed, DeadEnd { stored: self.stored, before, stuck }));
    }

    /// Removes a call and its response from their list.
    fn remove_call(&mut self, node: usize) {
        self.unlink(node);
        if let Event::Call { response, .. } = self.nodes[node].event {
            self.unlink(response);
        }
    }

    /// Puts back the call that was removed last.
    fn restore_call(&mut self, node: usize) {
        // Relink in the reverse order of removal, because each node keeps its old neighbours.
        if let Event::Call { response, .. } = self.nodes[node].event {
            self.link(response);
        }
        self.link(node);
    }

    fn unlink(&mut self, node: usize) {
        let ListNode { prev, next, .. } = self.nodes[node];
        (self.nodes[prev].next, self.nodes[next].prev) = (next, prev);
    }

    fn link(&mut self, node: usize) {
        let ListNode { prev, next, .. } = self.nodes[node];
        (self.nodes[prev].next, self.nodes[next].prev) = (node, node);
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
