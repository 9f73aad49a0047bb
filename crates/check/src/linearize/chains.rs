//! Finds the legal order of the calls on one key when it is known which call wrote each value that another call found.
//! This needs no search (Gibbons and Korach).
//!
//! The calls form *chains*. A chain is a put, the calls that found its value, the one of them that changed the value,
//! the calls that found the new value, and so on. The first chain starts with the initial value instead of a put. A
//! legal order never splits a chain: a found value does not come back after a change, so no other call may change it
//! before all calls that found it have come. The order within a chain is given. Only calls that find the same value and
//! change nothing can be exchanged; they come in the order in which they were invoked.
//!
//! What remains is the order of the chains. Chain A must come before chain B if a call of A was answered before a call
//! of B was invoked. That is the case if the first answer of A comes before the last invocation of B. A chain that no
//! other chain must precede can always come first, because the order of the others does not change. If there is no such
//! chain, there is no legal order.
//!
//! So there is one candidate order, and it is legal if any order is. `walk` executes it from the start to see whether
//! it is legal. If it is not, the place where it fails is the furthest point that the judge reports.

use super::{CONTEXT_CALLS, Call, Found, Impasse};
use crate::linearize::observed_values::Part;
use crate::operation::Value;

/// Orders all calls of one key that must take effect. `parts` says what each of them finds and makes. An order that
/// this function finds is legal even if `parts` is only a guess. "No order" is certain only if `parts` is.
pub(super) fn order(calls: &[Call], parts: &[Part]) -> Found {
    let mut chains = Chains::new(calls, parts);
    chains.collect(parts);
    walk(calls, &chains.in_order())
}

/// The time of a call's answer; an unanswered call counts as later than all answers.
fn answer(call: &Call) -> u64 {
    call.answered.map_or(u64::MAX, |(order, _)| order)
}

/// A chain: calls that must come directly after one another.
struct Chain {
    /// The part of [`Chains::line`] that holds this chain: from `from` up to, but without, `to`.
    from: usize,
    to: usize,
    first_answer: u64,
    last_question: u64,
}

/// All chains of one key, with the data to build them.
struct Chains<'a> {
    calls: &'a [Call],
    /// The calls that found a value, sorted by this value. For equal values, the calls that change it come last.
    finders: Vec<Part>,
    /// For each of `finders`, whether it is already in a chain.
    taken: Vec<bool>,
    /// The calls of all chains, one chain after the other.
    line: Vec<usize>,
    chains: Vec<Chain>,
}

impl<'a> Chains<'a> {
    fn new(calls: &'a [Call], parts: &[Part]) -> Self {
        let mut finders: Vec<Part> = parts.iter().filter(|part| part.finds.is_some()).copied().collect();
        finders.sort_by_key(|part| (part.finds, part.makes.is_some(), calls[part.position].invoked));
        let taken = vec![false; finders.len()];
        Self { calls, finders, taken, line: Vec::with_capacity(parts.len()), chains: Vec::new() }
    }

    /// Builds all chains: the first one starts with the initial value, and each put starts another one. A call is left
    /// over if no chain leads to the value that it found, or if another call of its chain had already changed that
    /// value. It becomes a chain of its own. If `parts` is certain, no legal order contains it.
    fn collect(&mut self, parts: &[Part]) {
        self.follow(Some(0));
        self.close();
        for put in parts.iter().filter(|part| part.finds.is_none()) {
            self.line.push(put.position);
            self.follow(put.makes);
            self.close();
        }
        for row in 0..self.finders.len() {
            if !self.taken[row] {
                self.line.push(self.finders[row].position);
                self.close();
            }
        }
    }

    /// Adds the calls that found the value `made`, then those that found the value that one of them made, and so on.
    fn follow(&mut self, mut made: Option<Value>) {
        while let Some(value) = made.take() {
            let from = self.finders.partition_point(|part| part.finds < Some(value));
            for (part, taken) in self.finders[from..].iter().zip(&mut self.taken[from..]) {
                if part.finds != Some(value) || std::mem::replace(taken, true) {
                    break;
                }
                self.line.push(part.position);
                made = part.makes;
            }
        }
    }

    /// Makes a chain of the calls that were added to the line since the last chain.
    fn close(&mut self) {
        let (from, to) = (self.chains.last().map_or(0, |chain| chain.to), self.line.len());
        let calls = self.line[from..].iter().map(|&position| &self.calls[position]);
        let first_answer = calls.clone().map(answer).min().unwrap_or(u64::MAX);
        let last_question = calls.map(|call| call.invoked).max().unwrap_or(0);
        self.chains.push(Chain { from, to, first_answer, last_question });
    }

    /// The order that is legal if any order is: the first chain, then always a chain that no remaining chain must
    /// precede. Such a chain has its last invocation before the first answer of every other chain.
    ///
    /// Only two chains need to be tried: the one with the earliest first answer, and the one with the earliest last
    /// invocation. If any other chain qualifies, its last invocation comes before the earliest answer. Then the
    /// earliest last invocation does so too, and its chain qualifies as well.
    fn in_order(&self) -> Vec<usize> {
        let sorted_by = |key: fn(&Chain) -> u64| {
            let mut rows: Vec<usize> = (1..self.chains.len()).collect();
            rows.sort_by_key(|&row| key(&self.chains[row]));
            rows
        };
        let by_question = sorted_by(|chain| chain.last_question);
        let by_answer = sorted_by(|chain| chain.first_answer);
        let (mut asked, mut answered) = (by_question.iter().peekable(), by_answer.iter().peekable());
        let mut placed = vec![false; self.chains.len()];
        let mut order = Vec::with_capacity(self.line.len());
        let mut next = Some(0);
        while let Some(row) = next {
            placed[row] = true;
            order.extend_from_slice(&self.line[self.chains[row].from..self.chains[row].to]);
            while asked.next_if(|&&row| placed[row]).is_some() {}
            while answered.next_if(|&&row| placed[row]).is_some() {}
            next = asked.peek().zip(answered.peek()).map(|(&&asked, &&answered)| {
                let free = self.chains[asked].last_question <= self.chains[answered].first_answer;
                if free { asked } else { answered }
            });
        }
        order
    }
}

/// Executes the calls in the given order until one does not fit. A call does not fit if its result differs from its
/// answer, or if a later call of the order was answered before this one was invoked.
fn walk(calls: &[Call], order: &[usize]) -> Found {
    let mut first_answers = vec![u64::MAX; order.len() + 1];
    for place in (0..order.len()).rev() {
        first_answers[place] = first_answers[place + 1].min(answer(&calls[order[place]]));
    }
    let mut stored = 0;
    for (place, &position) in order.iter().enumerate() {
        let Call { operation, invoked, answered } = calls[position];
        let applied = operation.apply(stored);
        let fits = answered.is_none_or(|(_, result)| result == applied.result);
        if !fits || invoked > first_answers[place] {
            let stuck = stuck(calls, &order[place..], first_answers[place]);
            // A call that was invoked too late is not among the stuck calls. Then it is the last one of `before`.
            let last = place + usize::from(!stuck.contains(&position));
            let before = order[last.saturating_sub(CONTEXT_CALLS)..last].to_vec();
            return Found::None(Impasse { stored, before, stuck });
        }
        stored = applied.stored;
    }
    Found::Order
}

/// The answered calls that were invoked before the first remaining answer, in the order of their invocations.
fn stuck(calls: &[Call], left: &[usize], first_answer: u64) -> Vec<usize> {
    let may_come = |&position: &usize| {
        let call = &calls[position];
        call.answered.is_some() && call.invoked <= first_answer
    };
    let mut stuck: Vec<usize> = left.iter().copied().filter(may_come).collect();
    stuck.sort_by_key(|&position| calls[position].invoked);
    stuck
}
