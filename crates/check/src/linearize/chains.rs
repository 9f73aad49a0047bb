//! Linearizes the calls on one key when the writer of every observed value is known. This needs no search
//! (Gibbons and Korach).
//!
//! The calls form *chains*. A chain is a put, the calls that read its value, the one of them that changed
//! the value, the calls that read the new value, and so on. The first chain starts with the initial value
//! instead of a put. A linearization never splits a chain: an observed value does not recur after a change,
//! so nothing may change it before all of its readers. The order within a chain is fixed, except for
//! read-only calls of the same value, which are put in invocation order.
//!
//! It remains to order the chains. Chain A must precede chain B if a call of A completed before a call of B
//! was invoked, that is, if the first response of A precedes the last invocation of B. A chain that no other
//! chain must precede can always go first, because that does not affect the order of the others. If there
//! is no such chain, there is no linearization.
//!
//! So there is one candidate order, which is legal if any order is. `verify_order` executes it to verify this. If it
//! fails, the point of failure is reported as the furthest point of the search.

use super::{CONTEXT_CALLS, Call, DeadEnd, KeyResult};
use crate::linearize::observed_values::Access;
use crate::operation::Value;

/// Orders all calls on one key that must take effect, given the value that each reads and writes. An order
/// that it finds is legal even if those values are a guess. A failure is certain only if they are.
pub(super) fn linearize(calls: &[Call], accesses: &[Access]) -> KeyResult {
    let mut chains = Chains::new(calls, accesses);
    chains.build_chains(accesses);
    verify_order(calls, &chains.candidate_order())
}

/// The time of a call's response; a call without one sorts after all responses.
fn response_time(call: &Call) -> u64 {
    call.answered.map_or(u64::MAX, |(order, _)| order)
}

/// A chain: calls that must come directly after one another.
struct Chain {
    /// The start of this chain's half-open range in [`Chains::sequence`].
    start: usize,
    end: usize,
    first_response: u64,
    last_invocation: u64,
}

/// All chains of one key, with the data to build them.
struct Chains<'a> {
    calls: &'a [Call],
    /// The calls that read a value, sorted by that value. For equal values, the calls that change it are last.
    readers: Vec<Access>,
    /// For each of `readers`, whether it is already in a chain.
    is_chained: Vec<bool>,
    /// The calls of all chains, one chain after the other.
    sequence: Vec<usize>,
    chains: Vec<Chain>,
}

impl<'a> Chains<'a> {
    fn new(calls: &'a [Call], accesses: &[Access]) -> Self {
        let mut readers: Vec<Access> =
            accesses.iter().filter(|access| access.reads.is_some()).copied().collect();
        // Readers that leave the value unchanged must come before the one that overwrites it.
        readers.sort_by_key(|access| (access.reads, access.writes.is_some(), calls[access.position].invoked));
        let is_chained = vec![false; readers.len()];
        Self { calls, readers, is_chained, sequence: Vec::with_capacity(accesses.len()), chains: Vec::new() }
    }

    /// Builds all chains: the first starts with the initial value, and each put starts another.
    fn build_chains(&mut self, accesses: &[Access]) {
        self.extend_chain(Some(0));
        self.finish_chain();
        for put in accesses.iter().filter(|access| access.reads.is_none()) {
            self.sequence.push(put.position);
            self.extend_chain(put.writes);
            self.finish_chain();
        }
        // A call is left over if no chain leads to the value that it read, or if another call had
        // already changed that value. It becomes its own chain. If the accesses are certain, no
        // linearization contains it.
        for row in 0..self.readers.len() {
            if !self.is_chained[row] {
                self.sequence.push(self.readers[row].position);
                self.finish_chain();
            }
        }
    }

    /// Appends the readers of the value `written`, then the readers of the value that one of them wrote, and so on.
    fn extend_chain(&mut self, mut written: Option<Value>) {
        while let Some(value) = written.take() {
            let start = self.readers.partition_point(|access| access.reads < Some(value));
            for (access, is_chained) in self.readers[start..].iter().zip(&mut self.is_chained[start..]) {
                // Stop at the readers of the next value, or if another chain has already taken these.
                if access.reads != Some(value) || std::mem::replace(is_chained, true) {
                    break;
                }
                self.sequence.push(access.position);
                written = access.writes;
            }
        }
    }

    /// Creates a chain from the calls appended since the previous chain.
    fn finish_chain(&mut self) {
        let (start, end) = (self.chains.last().map_or(0, |chain| chain.end), self.sequence.len());
        let calls = self.sequence[start..].iter().map(|&position| &self.calls[position]);
        let first_response = calls.clone().map(response_time).min().unwrap_or(u64::MAX);
        let last_invocation = calls.map(|call| call.invoked).max().unwrap_or(0);
        self.chains.push(Chain { start, end, first_response, last_invocation });
    }

    /// The order that is legal if any order is: the first chain, then repeatedly a chain that no remaining
    /// chain must precede. Its last invocation is before the first response of every other chain.
    ///
    /// Only two chains need to be tried: the one with the earliest first response, and the one with the
    /// earliest last invocation. If any other chain qualifies, its last invocation precedes the earliest
    /// response. Then so does the earliest last invocation, and that chain qualifies as well.
    fn candidate_order(&self) -> Vec<usize> {
        let sorted_by = |key: fn(&Chain) -> u64| {
            // Chain 0 starts with the initial value, so it always goes first and is not sorted.
            let mut rows: Vec<usize> = (1..self.chains.len()).collect();
            rows.sort_by_key(|&row| key(&self.chains[row]));
            rows
        };
        let by_invocation = sorted_by(|chain| chain.last_invocation);
        let by_response = sorted_by(|chain| chain.first_response);
        let (mut next_invoked, mut next_completed) =
            (by_invocation.iter().peekable(), by_response.iter().peekable());
        let mut placed = vec![false; self.chains.len()];
        let mut order = Vec::with_capacity(self.sequence.len());
        let mut next = Some(0);
        while let Some(row) = next {
            placed[row] = true;
            order.extend_from_slice(&self.sequence[self.chains[row].start..self.chains[row].end]);
            while next_invoked.next_if(|&&row| placed[row]).is_some() {}
            while next_completed.next_if(|&&row| placed[row]).is_some() {}
            next =
                next_invoked.peek().zip(next_completed.peek()).map(|(&&next_invoked, &&next_completed)| {
                    let can_go_first = self.chains[next_invoked].last_invocation
                        <= self.chains[next_completed].first_response;
                    if can_go_first { next_invoked } else { next_completed }
                });
        }
        order
    }
}

/// Executes the calls in the given order. Fails at the first call whose result differs from its response,
/// or that was invoked after a later call in the order had completed.
fn verify_order(calls: &[Call], order: &[usize]) -> KeyResult {
    // The earliest response of each suffix makes the real-time check one comparison per call.
    let mut first_responses = vec![u64::MAX; order.len() + 1];
    for i in (0..order.len()).rev() {
        first_responses[i] = first_responses[i + 1].min(response_time(&calls[order[i]]));
    }
    let mut stored = 0;
    for (i, &position) in order.iter().enumerate() {
        let Call { operation, invoked, answered } = calls[position];
        let applied = operation.apply(stored);
        let result_matches = answered.is_none_or(|(_, result)| result == applied.result);
        if !result_matches || invoked > first_responses[i] {
            let stuck = blocked_calls(calls, &order[i..], first_responses[i]);
            // A call that was invoked too late is not among the blocked calls, so it ends `before`.
            let last = i + usize::from(!stuck.contains(&position));
            let before = order[last.saturating_sub(CONTEXT_CALLS)..last].to_vec();
            return KeyResult::NotLinearizable(DeadEnd { stored, before, stuck });
        }
        stored = applied.stored;
    }
    KeyResult::Linearizable
}

/// The completed calls that were invoked before the first remaining response, in invocation order.
fn blocked_calls(calls: &[Call], remaining: &[usize], first_response: u64) -> Vec<usize> {
    let is_candidate = |&position: &usize| {
        let call = &calls[position];
        call.answered.is_some() && call.invoked <= first_response
    };
    let mut stuck: Vec<usize> = remaining.iter().copied().filter(is_candidate).collect();
    stuck.sort_by_key(|&position| calls[position].invoked);
    stuck
}
