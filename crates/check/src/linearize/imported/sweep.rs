//! Moves a frontier of partial linearizations through a history, one event at a time.
//!
//! Operations are linearized only when one of them completes. If the frontier becomes empty, that one is the
//! offender. An operation in flight has two constraints: it is *owed* while it must still take effect, and
//! *spent* once it has. Three rules keep the frontier small without losing a linearization:
//!
//! - A read takes effect as soon as its value is stored.
//! - After a write, no write or blind append in flight is owed: it may have been overwritten unobserved.
//! - Of equal operations, the one with the earliest deadline goes first.

use super::frontier::{Budget, Constraints, Frontier, Limits, Overflow, UNITS_PER_STEP, VISIT_COST};
use super::states::{State, States, Transition, relevant_ops};
use super::{Action, Op, Text, Undecided};
use std::collections::{BTreeMap, VecDeque};

/// The factor by which the frontier widens after an inconclusive sweep.
const WIDTH_GROWTH: usize = 4;

/// The position of an operation at whose completion the history is not linearizable, if there is one.
/// Approximates from both sides with a growing width until one side is certain.
pub(super) fn find_offender(
    initial: Text<'_>,
    ops: &[Op<'_>],
    budget: &mut Budget,
) -> Result<Option<usize>, Undecided> {
    budget.spend(ops.len() * UNITS_PER_STEP)?;
    let mut sweep = Sweep::new(initial, ops);
    let mut width = 1;
    loop {
        for overflow in [Overflow::Merge, Overflow::Drop] {
            let mut limits = Limits { width, overflow, overflowed: false, budget };
            let offender = sweep.run(&mut limits)?;
            // Merging only adds linearizations and dropping only removes them, so a violation under
            // `Merge` or a pass under `Drop` is certain.
            if !limits.overflowed || offender.is_some() == (overflow == Overflow::Merge) {
                return Ok(offender);
            }
        }
        width *= WIDTH_GROWTH;
    }
}

/// An operation and the bits of its constraints.
#[derive(Clone, Copy)]
struct Entry<'a> {
    position: usize,
    transition: Transition<'a>,
    completed: Option<u64>,
    required: bool,
    spent_bit: usize,
}

impl Entry<'_> {
    /// Only operations that complete have this bit.
    fn owed_bit(&self) -> usize {
        self.spent_bit + 1
    }
}

/// Equal operations in flight.
#[derive(Default)]
struct Group<'a> {
    /// Those that will complete, by deadline.
    completing: Vec<Entry<'a>>,
    /// Those that never complete, by invocation. They are spent in this order.
    indeterminate: Vec<Entry<'a>>,
}

impl<'a> Group<'a> {
    /// The first operation that is owed, and the first unspent one if that is another.
    fn candidates(&self, constraints: &Constraints) -> (Option<&Entry<'a>>, Option<&Entry<'a>>) {
        let is_spent = |entry: &Entry<'_>| constraints.has(entry.spent_bit);
        let is_owed = |entry: &&Entry<'_>| constraints.has(entry.owed_bit());
        let optional = match self.completing.iter().find(|entry| !is_spent(entry)) {
            Some(first) => Some(first).filter(|first| !is_owed(first)),
            None => self.indeterminate.get(self.indeterminate.partition_point(is_spent)),
        };
        (self.completing.iter().find(is_owed), optional)
    }
}

/// A history that is prepared for sweeping.
pub(super) struct Sweep<'a> {
    states: States<'a>,
    start: (State, Constraints),
    /// Each invocation (`false`) and completion (`true`), in order.
    events: Vec<(bool, Entry<'a>)>,
    /// The operations in flight that will complete.
    completing: Vec<Entry<'a>>,
    /// The operations in flight that change the state.
    groups: BTreeMap<Transition<'a>, Group<'a>>,
}

impl<'a> Sweep<'a> {
    pub(super) fn new(initial: Text<'_>, ops: &[Op<'a>]) -> Self {
        let relevant = relevant_ops(ops);
        let states = States::new(relevant.iter().map(|&position| ops[position]));
        let end = ops.iter().filter(|op| op.required).map(Op::deadline).max().unwrap_or(0);
        let mut times = Vec::new();
        for position in relevant {
            times.push((ops[position].invoked, false, position));
            times.extend(ops[position].completed.map(|time| (time, true, position)));
        }
        // Events after the last required completion cannot change the verdict.
        times.retain(|&(time, ..)| time <= end);
        // At equal times invocations sort first, so intervals that touch are concurrent.
        times.sort_unstable();
        let (mut bit_count, mut free_bits, mut in_flight) =
            (0, Vec::new(), BTreeMap::<usize, Entry<'a>>::new());
        let event = |(_, _, position): (u64, bool, usize)| {
            if let Some(entry) = in_flight.remove(&position) {
                free_bits.push(entry.spent_bit);
                return (true, entry);
            }
            let Op { action, completed, required, .. } = ops[position];
            // Reuse the bits of completed operations to keep the constraint sets small.
            let spent_bit = completed.and_then(|_| free_bits.pop()).unwrap_or(bit_count);
            bit_count = bit_count.max(spent_bit + 1 + usize::from(completed.is_some()));
            let entry =
                Entry { position, transition: states.transition(action), completed, required, spent_bit };
            in_flight.insert(position, entry);
            (false, entry)
        };
        let events = times.into_iter().map(event).collect();
        let start = (states.state_of(initial), Constraints::none(bit_count));
        Self { states, start, events, completing: Vec::new(), groups: BTreeMap::new() }
    }

    /// Returns the position of the operation whose completion empties the frontier.
    pub(super) fn run(&mut self, limits: &mut Limits<'_>) -> Result<Option<usize>, Undecided> {
        self.completing.clear();
        self.groups.clear();
        let mut frontier = vec![self.start.clone()];
        for event in 0..self.events.len() {
            limits.budget.spend(frontier.len() + self.completing.len() + self.groups.len())?;
            match self.events[event] {
                (true, entry @ Entry { completed: Some(time), .. }) => {
                    frontier = self.complete(&entry, time, frontier, limits)?;
                    if frontier.is_empty() {
                        return Ok(Some(entry.position));
                    }
                    self.retire(&entry, time);
                }
                (_, entry) => self.invoke(entry, &mut frontier),
            }
        }
        Ok(None)
    }

    fn invoke(&mut self, entry: Entry<'a>, frontier: &mut [(State, Constraints)]) {
        for (state, constraints) in frontier {
            // A read of the current value takes effect immediately, so it is never owed.
            if entry.required && entry.transition != Action::Read(*state) {
                constraints.add(entry.owed_bit());
            }
        }
        self.completing.extend(entry.completed.map(|_| entry));
        // Reads are never tried as transitions: they take effect when their value is stored.
        if matches!(entry.transition, Action::Read(_)) {
            return;
        }
        let Group { completing, indeterminate } = self.groups.entry(entry.transition).or_default();
        let rank = |entry: &Entry<'_>| (entry.completed, entry.position);
        match entry.completed {
            None => indeterminate.push(entry),
            Some(_) => {
                completing.insert(completing.partition_point(|other| rank(other) < rank(&entry)), entry)
            }
        }
    }

    /// Forgets a completed operation, and the indeterminate ones that can no longer be observed.
    fn retire(&mut self, entry: &Entry<'a>, time: u64) {
        self.completing.retain(|other| other.position != entry.position);
        self.groups.retain(|transition, group| {
            group.completing.retain(|other| other.position != entry.position);
            let is_live = |state| self.states.state_at(state, time) != State::Unobserved;
            !group.completing.is_empty()
                || !group.indeterminate.is_empty() && transition.written().is_none_or(is_live)
        });
    }

    /// Extends each partial linearization in every way that allows `target` to complete.
    fn complete(
        &mut self,
        target: &Entry<'a>,
        time: u64,
        frontier: Vec<(State, Constraints)>,
        limits: &mut Limits<'_>,
    ) -> Result<Vec<(State, Constraints)>, Undecided> {
        let mut search = CompletionSearch::default();
        for (state, constraints) in frontier {
            search.visit(target, self.states.state_at(state, time), constraints, true, limits)?;
        }
        while let Some((state, before)) = search.queue.pop_front() {
            let was_owed = before.has(target.owed_bit());
            // Skip a queued linearization that a less constrained one has replaced.
            if !search.visited[usize::from(was_owed)].contains(state, &before) {
                continue;
            }
            limits.budget.spend(2 * self.groups.len() + self.completing.len())?;
            for (&transition, group) in &self.groups {
                let Some(state) = self.states.apply(state, transition) else { continue };
                let state = self.states.state_at(state, time);
                let (owed, optional) = group.candidates(&before);
                // An optional operation whose result is never observed cannot help, so skip it.
                for entry in owed.into_iter().chain(optional.filter(|_| state != State::Unobserved)) {
                    limits.budget.spend(VISIT_COST + self.completing.len() / 2)?;
                    let is_due = was_owed || entry.position == target.position;
                    search.visit(target, state, self.linearize(entry, state, &before), is_due, limits)?;
                }
            }
        }
        Ok(search.next.into_vec())
    }

    /// The constraints after `entry` has taken effect and left `state`.
    fn linearize(&self, entry: &Entry<'a>, state: State, before: &Constraints) -> Constraints {
        let mut after = before.clone();
        after.add(entry.spent_bit);
        // A write in flight may have been overwritten unobserved just before this one, so it is no
        // longer owed.
        let masks_writes = state == State::Unobserved || matches!(entry.transition, Action::Write(_));
        for other in &self.completing {
            let is_settled = match other.transition {
                Action::Read(read) => read == state,
                Action::Write(_) | Action::Append(_, None) => masks_writes,
                Action::Swap(..) | Action::Append(_, Some(_)) => false,
            };
            if is_settled || other.position == entry.position {
                after.remove(other.owed_bit());
            }
        }
        after
    }
}

/// The search at one completion.
#[derive(Default)]
struct CompletionSearch {
    queue: VecDeque<(State, Constraints)>,
    /// What was queued, by whether the target is owed. Merging across the two would lose successors.
    visited: [Frontier; 2],
    next: Frontier,
}

impl CompletionSearch {
    /// `is_due` is false if the last operation could as well be linearized after the target completes.
    fn visit(
        &mut self,
        target: &Entry<'_>,
        state: State,
        mut constraints: Constraints,
        is_due: bool,
        limits: &mut Limits<'_>,
    ) -> Result<(), Undecided> {
        let is_owed = constraints.has(target.owed_bit());
        let may_write = !matches!(target.transition, Action::Read(_)) && !constraints.has(target.spent_bit);
        // Keep searching only while the target must, or still may, take effect.
        if (is_owed || may_write)
            && let Some(stored) = self.visited[usize::from(is_owed)].insert(state, &constraints, limits)?
        {
            self.queue.push_back((state, stored.clone()));
        }
        if is_due && !is_owed {
            // The target's bits are reused by later operations, so clear them.
            constraints.remove(target.spent_bit);
            self.next.insert(state, &constraints, limits)?;
        }
        Ok(())
    }
}
