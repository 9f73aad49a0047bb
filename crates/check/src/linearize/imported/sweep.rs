//! Sweeps a frontier (a set of partial linearizations) through a history, one event at a time.
//!
//! Operations are linearized only when one of them completes. If the frontier becomes empty, that
//! operation cannot be linearized. An operation in flight has two constraint bits: *must apply* is
//! set while it must still take effect, and *applied* once it has. Three rules keep the frontier
//! small without losing a linearization:
//!
//! - A read takes effect as soon as its value is stored.
//! - After a write, no write or blind append in flight must still apply: it may have been
//!   overwritten unobserved.
//! - Of equal operations, the one that completes first is linearized first.

use super::frontier::{
    ConstraintSet, Frontier, OverflowPolicy, SearchPassLimits, WORK_UNITS_PER_STEP, WORK_UNITS_PER_VISIT,
    WorkBudget,
};
use super::states::{Transition, ValueClass, ValueClasses, relevant_ops};
use super::{BudgetExhausted, RegisterAction, RegisterValue, TimedOp};
use std::collections::{BTreeMap, VecDeque};

/// The factor by which the limit on partial linearizations per state grows after an inconclusive
/// pass.
const FRONTIER_GROWTH_FACTOR: usize = 4;

/// Returns the position of an operation at whose completion the history stops being linearizable,
/// if any. Alternates an over-approximation and an under-approximation, with a growing frontier,
/// until one of them is conclusive.
pub(super) fn find_failing_op(
    initial_value: RegisterValue<'_>,
    ops: &[TimedOp<'_>],
    budget: &mut WorkBudget,
) -> Result<Option<usize>, BudgetExhausted> {
    budget.spend(ops.len() * WORK_UNITS_PER_STEP)?;
    let mut frontier_search = FrontierSearch::new(initial_value, ops);
    let mut max_per_state = 1;
    loop {
        for overflow_policy in [OverflowPolicy::Merge, OverflowPolicy::Drop] {
            let mut limits =
                SearchPassLimits { max_per_state, overflow_policy, has_overflowed: false, budget };
            let failing_op = frontier_search.run(&mut limits)?;
            // Merging partial linearizations can only make the check more lenient, and dropping them can only
            // make it stricter. So a violation under `Merge`, or a pass under `Drop`, is conclusive.
            if !limits.has_overflowed || failing_op.is_some() == (overflow_policy == OverflowPolicy::Merge) {
                return Ok(failing_op);
            }
        }
        max_per_state *= FRONTIER_GROWTH_FACTOR;
    }
}

/// An operation in the linearization search, with the position of its bits in the constraint sets.
#[derive(Clone, Copy)]
struct TrackedOp<'a> {
    position: usize,
    transition: Transition<'a>,
    completed_at: Option<u64>,
    is_required: bool,
    applied_bit: usize,
}

impl TrackedOp<'_> {
    /// The constraint bit that is set while the operation must still take effect. Only operations that
    /// complete have this bit.
    fn must_apply_bit(&self) -> usize {
        self.applied_bit + 1
    }
}

/// The in-flight operations that perform the same state transition, and so are interchangeable.
#[derive(Default)]
struct EquivalentOps<'a> {
    /// The operations that will complete, sorted by completion time.
    completing_ops: Vec<TrackedOp<'a>>,
    /// The operations that never complete, sorted by invocation time. They take effect in this order.
    timed_out_ops: Vec<TrackedOp<'a>>,
}

impl<'a> EquivalentOps<'a> {
    /// Returns the first operation that must still take effect, and the first operation that has not
    /// taken effect, if that one is optional.
    fn next_candidates(
        &self,
        constraints: &ConstraintSet,
    ) -> (Option<&TrackedOp<'a>>, Option<&TrackedOp<'a>>) {
        let is_applied = |op: &TrackedOp<'_>| constraints.contains(op.applied_bit);
        let must_apply = |op: &&TrackedOp<'_>| constraints.contains(op.must_apply_bit());
        let optional_op = match self.completing_ops.iter().find(|op| !is_applied(op)) {
            Some(first_op) => Some(first_op).filter(|first_op| !must_apply(first_op)),
            None => self.timed_out_ops.get(self.timed_out_ops.partition_point(is_applied)),
        };
        (self.completing_ops.iter().find(must_apply), optional_op)
    }
}

/// A history of one key, prepared for an event-by-event search for a linearization.
pub(super) struct FrontierSearch<'a> {
    value_classes: ValueClasses<'a>,
    initial_linearization: (ValueClass, ConstraintSet),
    /// Each invocation (`false`) and completion (`true`), in order.
    events: Vec<(bool, TrackedOp<'a>)>,
    /// The operations in flight that will complete.
    completing_ops: Vec<TrackedOp<'a>>,
    /// The operations in flight that change the state.
    ops_by_transition: BTreeMap<Transition<'a>, EquivalentOps<'a>>,
}

impl<'a> FrontierSearch<'a> {
    pub(super) fn new(initial_value: RegisterValue<'_>, ops: &[TimedOp<'a>]) -> Self {
        let relevant_positions = relevant_ops(ops);
        let value_classes = ValueClasses::new(relevant_positions.iter().map(|&position| ops[position]));
        let end_time = ops.iter().filter(|op| op.is_required).map(TimedOp::deadline).max().unwrap_or(0);
        let mut timed_events = Vec::new();
        for position in relevant_positions {
            timed_events.push((ops[position].invoked_at, false, position));
            timed_events.extend(ops[position].completed_at.map(|time| (time, true, position)));
        }
        // Events after the last required completion cannot change the verdict.
        timed_events.retain(|&(time, ..)| time <= end_time);
        // At equal times invocations sort first, so intervals that touch are concurrent.
        timed_events.sort_unstable();
        let (mut bit_count, mut free_bits, mut in_flight) =
            (0, Vec::new(), BTreeMap::<usize, TrackedOp<'a>>::new());
        let to_event = |(_, _, position): (u64, bool, usize)| {
            if let Some(op) = in_flight.remove(&position) {
                free_bits.push(op.applied_bit);
                return (true, op);
            }
            let TimedOp { action, completed_at, is_required, .. } = ops[position];
            // Each operation in flight occupies bits in the constraint bit sets. Reuse the bits of
            // completed operations to keep those sets small.
            let applied_bit = completed_at.and_then(|_| free_bits.pop()).unwrap_or(bit_count);
            bit_count = bit_count.max(applied_bit + 1 + usize::from(completed_at.is_some()));
            let op = TrackedOp {
                position,
                transition: value_classes.to_transition(action),
                completed_at,
                is_required,
                applied_bit,
            };
            in_flight.insert(position, op);
            (false, op)
        };
        let events = timed_events.into_iter().map(to_event).collect();
        let initial_linearization = (value_classes.class_of(initial_value), ConstraintSet::empty(bit_count));
        Self {
            value_classes,
            initial_linearization,
            events,
            completing_ops: Vec::new(),
            ops_by_transition: BTreeMap::new(),
        }
    }

    /// Makes one pass over the history. Returns the position of the first operation at whose completion
    /// no partial linearization remains.
    pub(super) fn run(
        &mut self,
        limits: &mut SearchPassLimits<'_>,
    ) -> Result<Option<usize>, BudgetExhausted> {
        self.completing_ops.clear();
        self.ops_by_transition.clear();
        let mut frontier = vec![self.initial_linearization.clone()];
        for event_index in 0..self.events.len() {
            limits.budget.spend(frontier.len() + self.completing_ops.len() + self.ops_by_transition.len())?;
            match self.events[event_index] {
                (true, op @ TrackedOp { completed_at: Some(time), .. }) => {
                    frontier = self.on_completion(&op, time, frontier, limits)?;
                    if frontier.is_empty() {
                        return Ok(Some(op.position));
                    }
                    self.forget_completed_op(&op, time);
                }
                (_, op) => self.on_invocation(op, &mut frontier),
            }
        }
        Ok(None)
    }

    fn on_invocation(&mut self, op: TrackedOp<'a>, frontier: &mut [(ValueClass, ConstraintSet)]) {
        for (state, constraints) in frontier {
            // A read of the key's current value can be linearized immediately, so do not mark it as
            // still having to take effect.
            if op.is_required && op.transition != RegisterAction::Read(*state) {
                constraints.insert(op.must_apply_bit());
            }
        }
        self.completing_ops.extend(op.completed_at.map(|_| op));
        // The search never branches on a read: a read is linearized as soon as the key holds the value
        // that the read returned.
        if matches!(op.transition, RegisterAction::Read(_)) {
            return;
        }
        let EquivalentOps { completing_ops, timed_out_ops } =
            self.ops_by_transition.entry(op.transition).or_default();
        let sort_key = |op: &TrackedOp<'_>| (op.completed_at, op.position);
        match op.completed_at {
            None => timed_out_ops.push(op),
            Some(_) => completing_ops
                .insert(completing_ops.partition_point(|other_op| sort_key(other_op) < sort_key(&op)), op),
        }
    }

    /// Forgets a completed operation, and the timed-out operations whose values can no longer be
    /// observed.
    fn forget_completed_op(&mut self, op: &TrackedOp<'a>, time: u64) {
        self.completing_ops.retain(|other_op| other_op.position != op.position);
        self.ops_by_transition.retain(|transition, group| {
            group.completing_ops.retain(|other_op| other_op.position != op.position);
            let is_observable =
                |state| self.value_classes.class_at_time(state, time) != ValueClass::Unobservable;
            !group.completing_ops.is_empty()
                || !group.timed_out_ops.is_empty() && transition.written_value().is_none_or(is_observable)
        });
    }

    /// Extends each partial linearization in every way that allows `completing_op` to complete.
    fn on_completion(
        &mut self,
        completing_op: &TrackedOp<'a>,
        time: u64,
        frontier: Vec<(ValueClass, ConstraintSet)>,
        limits: &mut SearchPassLimits<'_>,
    ) -> Result<Vec<(ValueClass, ConstraintSet)>, BudgetExhausted> {
        let mut search = CompletionSearch::default();
        for (state, constraints) in frontier {
            search.visit(
                completing_op,
                self.value_classes.class_at_time(state, time),
                constraints,
                true,
                limits,
            )?;
        }
        while let Some((state, old_constraints)) = search.queue.pop_front() {
            let completing_must_apply = old_constraints.contains(completing_op.must_apply_bit());
            // Skip a queued partial linearization that has since been replaced by a less constrained one.
            if !search.visited[usize::from(completing_must_apply)].contains(state, &old_constraints) {
                continue;
            }
            limits.budget.spend(2 * self.ops_by_transition.len() + self.completing_ops.len())?;
            for (&transition, group) in &self.ops_by_transition {
                let Some(state) = self.value_classes.apply(state, transition) else { continue };
                let state = self.value_classes.class_at_time(state, time);
                let (required_op, optional_op) = group.next_candidates(&old_constraints);
                // An optional operation whose result is never observed cannot help, so skip it.
                for op in
                    required_op.into_iter().chain(optional_op.filter(|_| state != ValueClass::Unobservable))
                {
                    limits.budget.spend(WORK_UNITS_PER_VISIT + self.completing_ops.len() / 2)?;
                    let must_precede_completion =
                        completing_must_apply || op.position == completing_op.position;
                    search.visit(
                        completing_op,
                        state,
                        self.constraints_after(op, state, &old_constraints),
                        must_precede_completion,
                        limits,
                    )?;
                }
            }
        }
        Ok(search.next_frontier.into_vec())
    }

    /// Returns the constraints after `op` has taken effect and changed the key to `state`.
    fn constraints_after(
        &self,
        op: &TrackedOp<'a>,
        state: ValueClass,
        old_constraints: &ConstraintSet,
    ) -> ConstraintSet {
        let mut new_constraints = old_constraints.clone();
        new_constraints.insert(op.applied_bit);
        // Another write in flight may have taken effect just before this operation and been overwritten
        // unobserved, so that write no longer has to take effect.
        let hides_earlier_writes =
            state == ValueClass::Unobservable || matches!(op.transition, RegisterAction::Write(_));
        for other_op in &self.completing_ops {
            let need_not_apply = match other_op.transition {
                RegisterAction::Read(read_state) => read_state == state,
                RegisterAction::Write(_) | RegisterAction::Append(_, None) => hides_earlier_writes,
                RegisterAction::Swap(..) | RegisterAction::Append(_, Some(_)) => false,
            };
            if need_not_apply || other_op.position == op.position {
                new_constraints.remove(other_op.must_apply_bit());
            }
        }
        new_constraints
    }
}

/// The breadth-first search that extends the partial linearizations when one operation completes.
#[derive(Default)]
struct CompletionSearch {
    queue: VecDeque<(ValueClass, ConstraintSet)>,
    /// The partial linearizations queued so far, in two groups: those in which the operation that is
    /// completing must still take effect, and the others. Merging across the two groups would lose
    /// successors.
    visited: [Frontier; 2],
    next_frontier: Frontier,
}

impl CompletionSearch {
    /// Queues a partial linearization, and adds it to the next frontier if it lets `completing_op` complete.
    /// `must_precede_completion` is false if its last operation could equally be linearized after `completing_op` completes.
    fn visit(
        &mut self,
        completing_op: &TrackedOp<'_>,
        state: ValueClass,
        mut constraints: ConstraintSet,
        must_precede_completion: bool,
        limits: &mut SearchPassLimits<'_>,
    ) -> Result<(), BudgetExhausted> {
        let must_apply = constraints.contains(completing_op.must_apply_bit());
        let has_unapplied_write = !matches!(completing_op.transition, RegisterAction::Read(_))
            && !constraints.contains(completing_op.applied_bit);
        // Keep searching only while the completing operation must, or still may, take effect.
        if (must_apply || has_unapplied_write)
            && let Some(stored_constraints) =
                self.visited[usize::from(must_apply)].insert(state, &constraints, limits)?
        {
            self.queue.push_back((state, stored_constraints.clone()));
        }
        if must_precede_completion && !must_apply {
            // Later operations reuse the completing operation's constraint bits, so clear them.
            constraints.remove(completing_op.applied_bit);
            self.next_frontier.insert(state, &constraints, limits)?;
        }
        Ok(())
    }
}
