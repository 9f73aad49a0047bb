//! Linearizes the calls on one key when the writer of every observed value is known. This needs no search
//! (Gibbons and Korach).
//!
//! The calls form *chains*. A chain starts with a put. It continues with the calls that read the
//! put's value, the reader that changed the value, the calls that read the new value, and so on.
//! The first chain starts with the initial value instead of a put. A linearization never splits a
//! chain: an observed value does not recur after a change, so nothing may change the value before
//! all of its readers have run. The order within a chain is fixed, except that read-only calls of
//! the same value go in invocation order.
//!
//! It remains to order the chains. Chain A must precede chain B if a call of A completed before a
//! call of B was invoked, that is, if the first response of A precedes the last invocation of B. A
//! chain that no other chain must precede can always go first, because that does not affect the
//! order of the others. If there is no such chain, there is no linearization.
//!
//! So there is one candidate order, which is legal if any order is. `verify_order` executes the
//! candidate. If it fails, the point of failure is reported as the furthest point of the search.

use super::{Call, KeyVerdict, MAX_PRECEDING_CALLS, SearchDeadEnd};
use crate::linearize::observed_values::ValueAccess;
use crate::operation::Value;

/// Orders the operations on one key without a search, by linking each write to the operations that
/// read its value. `accesses` gives the value that each operation reads and writes. An order that
/// is found is valid even if those values were guessed. A failure proves a violation only if the
/// values are certain.
pub(super) fn linearize_by_chains(calls: &[Call], accesses: &[ValueAccess]) -> KeyVerdict {
    let mut chains = ChainBuilder::new(calls, accesses);
    chains.build_chains(accesses);
    verify_order(calls, &chains.order_chained_calls())
}

/// The time of a call's response; a call without one sorts after all responses.
fn response_time(call: &Call) -> u64 {
    call.answered.map_or(u64::MAX, |(sequence_number, _)| sequence_number)
}

/// A sequence of calls that must be consecutive in any linearization: a write and the calls that
/// depend on it.
struct CallChain {
    /// The position of this chain's first call in [`ChainBuilder::chained_calls`].
    start: usize,
    end: usize,
    earliest_response: u64,
    last_invocation: u64,
}

/// Groups the calls on one key into chains (sequences that must be consecutive), and orders the
/// chains.
struct ChainBuilder<'a> {
    calls: &'a [Call],
    /// The calls that read a value, sorted by that value. Among the readers of one value, those that
    /// also overwrite it come last.
    readers: Vec<&'a ValueAccess>,
    /// For each of `readers`, whether it is already in a chain.
    is_chained: Vec<bool>,
    /// The positions of the calls in all chains, concatenated chain by chain.
    chained_calls: Vec<usize>,
    chains: Vec<CallChain>,
}

impl<'a> ChainBuilder<'a> {
    fn new(calls: &'a [Call], accesses: &'a [ValueAccess]) -> Self {
        let mut readers: Vec<&ValueAccess> =
            accesses.iter().filter(|access| access.read_value.is_some()).collect();
        // Readers that leave the value unchanged must come before the one that overwrites it.
        readers.sort_by_key(|access| {
            (access.read_value, access.written_value.is_some(), calls[access.position].invoked)
        });
        let is_chained = vec![false; readers.len()];
        Self {
            calls,
            readers,
            is_chained,
            chained_calls: Vec::with_capacity(accesses.len()),
            chains: Vec::new(),
        }
    }

    /// Builds all chains: the first starts with the initial value, and each put starts another.
    fn build_chains(&mut self, accesses: &[ValueAccess]) {
        self.extend_chain(Some(0));
        self.finish_chain();
        for put in accesses.iter().filter(|access| access.read_value.is_none()) {
            self.chained_calls.push(put.position);
            self.extend_chain(put.written_value);
            self.finish_chain();
        }
        // Some calls that read a value may belong to no chain yet: either no chain writes the value
        // that they read, or another call had already overwritten it. Each such call becomes its own
        // chain. If the inferred values are certain, such a call cannot be linearized.
        for reader_index in 0..self.readers.len() {
            if !self.is_chained[reader_index] {
                self.chained_calls.push(self.readers[reader_index].position);
                self.finish_chain();
            }
        }
    }

    /// Appends to the current chain the readers of `written_value`, then the readers of the value that the
    /// last of those wrote, and so on.
    fn extend_chain(&mut self, mut written_value: Option<Value>) {
        while let Some(value) = written_value.take() {
            let start = self.readers.partition_point(|access| access.read_value < Some(value));
            for (access, is_chained) in self.readers[start..].iter().zip(&mut self.is_chained[start..]) {
                // The calls are sorted by the value that they read. Stop at the first one that read a
                // different value, or that is already in another chain.
                if access.read_value != Some(value) || std::mem::replace(is_chained, true) {
                    break;
                }
                self.chained_calls.push(access.position);
                written_value = access.written_value;
            }
        }
    }

    /// Creates a chain from the calls appended since the previous chain.
    fn finish_chain(&mut self) {
        let (start, end) = (self.chains.last().map_or(0, |chain| chain.end), self.chained_calls.len());
        let calls = self.chained_calls[start..].iter().map(|&position| &self.calls[position]);
        let earliest_response = calls.clone().map(response_time).min().unwrap_or(u64::MAX);
        let last_invocation = calls.map(|call| call.invoked).max().unwrap_or(0);
        self.chains.push(CallChain { start, end, earliest_response, last_invocation });
    }

    /// Returns an order of the calls that is legal if any order is. It starts with the initial value's
    /// chain, and then repeatedly takes a chain that no remaining chain must precede: a chain whose
    /// last invocation is before the first response of every other chain.
    ///
    /// Only two chains need to be tried: the chain with the earliest first response, and the chain with
    /// the earliest last invocation. If any other chain qualifies, its last invocation precedes the
    /// earliest response. Then so does the earliest last invocation, whose chain therefore qualifies as
    /// well.
    fn order_chained_calls(&self) -> Vec<usize> {
        let chains_sorted_by = |sort_key: fn(&CallChain) -> u64| {
            // The first chain holds the calls that depend on the key's initial value, so it always goes
            // first and is not sorted.
            let mut chain_indexes: Vec<usize> = (1..self.chains.len()).collect();
            chain_indexes.sort_by_key(|&chain_index| sort_key(&self.chains[chain_index]));
            chain_indexes
        };
        let by_invocation = chains_sorted_by(|chain| chain.last_invocation);
        let by_response = chains_sorted_by(|chain| chain.earliest_response);
        let (mut invocation_queue, mut response_queue) =
            (by_invocation.iter().peekable(), by_response.iter().peekable());
        let mut is_placed = vec![false; self.chains.len()];
        let mut order = Vec::with_capacity(self.chained_calls.len());
        let mut next_chain = Some(0);
        while let Some(chain_index) = next_chain {
            is_placed[chain_index] = true;
            order.extend_from_slice(
                &self.chained_calls[self.chains[chain_index].start..self.chains[chain_index].end],
            );
            while invocation_queue.next_if(|&&chain_index| is_placed[chain_index]).is_some() {}
            while response_queue.next_if(|&&chain_index| is_placed[chain_index]).is_some() {}
            next_chain = invocation_queue.peek().zip(response_queue.peek()).map(
                |(&&earliest_invoked, &&earliest_completed)| {
                    let can_go_next = self.chains[earliest_invoked].last_invocation
                        <= self.chains[earliest_completed].earliest_response;
                    if can_go_next { earliest_invoked } else { earliest_completed }
                },
            );
        }
        order
    }
}

/// Executes the calls in the given order. Fails at the first call whose result differs from its response,
/// or that was invoked after a later call in the order had completed.
fn verify_order(calls: &[Call], order: &[usize]) -> KeyVerdict {
    // Precompute the earliest response in each suffix of the order, so that checking the real-time
    // order takes one comparison per call.
    let mut earliest_responses = vec![u64::MAX; order.len() + 1];
    for i in (0..order.len()).rev() {
        earliest_responses[i] = earliest_responses[i + 1].min(response_time(&calls[order[i]]));
    }
    let mut stored_value = 0;
    for (i, &position) in order.iter().enumerate() {
        let Call { operation, invoked, answered: response } = calls[position];
        let outcome = operation.apply(stored_value);
        let result_matches = response.is_none_or(|(_, result)| result == outcome.result);
        if !result_matches || invoked > earliest_responses[i] {
            let blocked = blocked_calls(calls, &order[i..], earliest_responses[i]);
            // The report lists the calls that were linearized and those that could not come next. If
            // the failing call was invoked too late to be a candidate for the next position, list it as
            // the last linearized call instead.
            let preceding_calls_end = i + usize::from(!blocked.contains(&position));
            let preceding_calls =
                order[preceding_calls_end.saturating_sub(MAX_PRECEDING_CALLS)..preceding_calls_end].to_vec();
            return KeyVerdict::NotLinearizable(SearchDeadEnd {
                stored_value,
                preceding_calls,
                blocked_calls: blocked,
            });
        }
        stored_value = outcome.stored;
    }
    KeyVerdict::Linearizable
}

/// The completed calls that real-time order allows to be linearized next, in invocation order: those
/// invoked before the first response among the remaining calls.
fn blocked_calls(calls: &[Call], remaining_calls: &[usize], earliest_response: u64) -> Vec<usize> {
    let could_be_next = |&position: &usize| {
        let call = &calls[position];
        call.answered.is_some() && call.invoked <= earliest_response
    };
    let mut blocked: Vec<usize> = remaining_calls.iter().copied().filter(could_be_next).collect();
    blocked.sort_by_key(|&position| calls[position].invoked);
    blocked
}
