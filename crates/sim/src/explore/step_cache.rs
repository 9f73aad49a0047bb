//! A cache of step results, keyed by the node's state and the event that it handles.

use crate::explore::cluster::{ReplayCluster, Step};
use crate::explore::model;
use crate::explore::state::{InFlight, State};
use crate::explore::{Bounds, Choice, ExploreEvent, Granularity, LAST_EFFECT, Table};
use crate::replica::{System, Unsupported};
use crate::world::systems::{Systems, unforceable_error};
use std::rc::Rc;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{MEMBERS_OPTION, Plan};

/// The maximum number of cached steps that have an effect, at about 300 bytes each. Three times as
/// many no-op steps may be cached, at 20 bytes each.
const MAX_CACHED_STEPS: usize = 1 << 20;

/// The index stored for a step that has no effect.
const NO_OP_INDEX: u32 = u32::MAX;

/// Cached step results, and a real cluster that executes steps on a cache miss.
pub(super) struct StepCache<S: System> {
    pub cluster: ReplayCluster<S>,
    /// Bitmask of the nodes that differ only in their IDs.
    symmetric_nodes: u64,
    /// Whether delivered messages stay in flight, so that they can be delivered again.
    redelivers: bool,
    steps: Vec<Step>,
    /// Maps a cache key to an index into `steps`.
    step_indexes: Table<u32>,
    /// For each event of a node, the effect counts after which a crash has a distinct outcome.
    crash_point_cache: Table<Rc<[u8]>>,
}

impl<S: System> StepCache<S> {
    pub(super) fn new(plan: Plan, bounds: Bounds, waived: Vec<Property>) -> Result<Self, Unsupported> {
        let systems = Systems::<S>::configure(&plan)?;
        (0..plan.nodes).try_for_each(|node| systems.for_node(NodeId(node)).explorable())?;
        if !systems.can_force_timeouts() {
            return Err(unforceable_error(&plan, "`explore`"));
        }
        let member_count = plan.system.options.get(MEMBERS_OPTION);
        let has_non_members = member_count.is_some_and(|count| (1..u64::from(plan.nodes)).contains(count));
        // Symmetry reduction is sound only if all nodes start in the same state.
        let is_symmetric = plan.stored.is_empty() && !has_non_members && systems.treat_nodes_alike();
        let cluster = ReplayCluster::new(plan, bounds.copies.is_none(), waived)?;
        // Messages sent at startup already distinguish the nodes from each other.
        let (redelivers, is_symmetric) = (cluster.redelivers, is_symmetric && cluster.envelopes().is_empty());
        Ok(Self {
            cluster,
            symmetric_nodes: if is_symmetric { u64::MAX } else { 0 },
            redelivers,
            steps: Vec::new(),
            step_indexes: Table::default(),
            crash_point_cache: Table::default(),
        })
    }

    /// The state in which all nodes have just started.
    pub(super) fn initial_state(&self, remaining: Bounds) -> State {
        State { symmetric_nodes: self.symmetric_nodes, ..self.cluster.state(remaining) }
    }

    /// Returns true if delivered messages stay in flight, which makes a no-op delivery unobservable.
    pub(super) fn redelivers_messages(&self) -> bool {
        self.redelivers
    }

    /// The effect of `choice` on the node that handles it. `path` is the path to `state`. Returns `None`
    /// for a no-op, the most common case, which needs no access to `steps`.
    #[inline]
    fn cached_step(&mut self, state: &State, path: &[Choice], choice: Choice) -> Option<&Step> {
        let key = state.cache_key(choice);
        let index = self.step_indexes.get(&key).copied();
        let index = index.unwrap_or_else(|| self.execute_and_cache(key, state, path, choice));
        self.steps.get(index as usize)
    }

    /// Executes `choice` and caches the result. Returns its index, or [`NO_OP_INDEX`] for a no-op.
    #[cold]
    fn execute_and_cache(&mut self, key: u64, state: &State, path: &[Choice], choice: Choice) -> u32 {
        // Bounds memory use. Evicted steps are executed again when they are next needed.
        if self.steps.len() >= MAX_CACHED_STEPS || self.step_indexes.len() >= 4 * MAX_CACHED_STEPS {
            self.steps.clear();
            self.step_indexes.clear();
            self.crash_point_cache.clear();
        }
        self.cluster.replay(path);
        // A result may be cached under `key` only if the replay really reached `state`.
        self.cluster.expect_state(state);
        let Some(step) = self.cluster.step(choice) else { return NO_OP_INDEX };
        let is_no_op = step.node == state.nodes[state.actor(choice.happens).slot()]
            && step.shared == state.shared
            && step.sent.is_empty()
            && !advances_clocks(choice, &step);
        let index = if is_no_op { NO_OP_INDEX } else { self.steps.len() as u32 };
        if index != NO_OP_INDEX {
            self.steps.push(step);
        }
        self.step_indexes.insert(key, index);
        index
    }

    /// Applies `choice` and appends the resulting events to `path`. Returns true if the state changed.
    /// Merely consuming a message does not count, because any message may also be lost.
    pub(super) fn advance(
        &mut self,
        state: &mut State,
        path: &mut Vec<Choice>,
        choice: Choice,
        granularity: Granularity,
    ) -> bool {
        let old_len = state.in_flight.len();
        let actor = state.actor(choice.happens);
        let changed = self.apply_choice(state, path, choice);
        if changed && granularity == Granularity::Changes {
            // Only new messages, and those to the node that just changed, need to be reconsidered.
            self.deliver_reply_only_messages(state, path, |index, message: &InFlight| {
                index >= old_len || message.to == actor
            });
        }
        changed
    }

    /// Returns true if `choice` has no effect other than consuming a message.
    pub(super) fn is_no_op(&mut self, state: &State, path: &[Choice], choice: Choice) -> bool {
        self.cached_step(state, path, choice).is_none()
    }

    fn apply_choice(&mut self, state: &mut State, path: &mut Vec<Choice>, choice: Choice) -> bool {
        let redelivers = self.redelivers;
        let Some(step) = self.cached_step(state, path, choice) else { return false };
        path.push(choice);
        let actor = state.actor(choice.happens);
        state.symmetric_nodes &= !actor.bit();
        let node = actor.slot();
        let mut changed =
            state.nodes[node] != step.node || state.shared != step.shared || advances_clocks(choice, step);
        (state.nodes[node], state.shared) = (step.node, step.shared);
        state.remaining.consume(choice);
        if let ExploreEvent::Arrives(index) = choice.happens
            && !redelivers
        {
            state.in_flight.remove(usize::from(index));
        }
        for message in &step.sent {
            // With unlimited redelivery, a second copy of a message enables no new schedule.
            if !redelivers || !state.contains_message(message) {
                state.in_flight.push(*message);
                changed = true;
            }
        }
        state.add_facts(&step.facts) || changed
    }

    /// Delivers the messages that elicit a reply without changing their receiver. This is sound because
    /// more messages in flight only enable more schedules. `is_candidate` selects the messages to consider.
    fn deliver_reply_only_messages(
        &mut self,
        state: &mut State,
        path: &mut Vec<Choice>,
        is_candidate: impl Fn(usize, &InFlight) -> bool,
    ) {
        let mut index = 0;
        while let Some(message) =
            state.in_flight.get(index).copied().filter(|_| index <= usize::from(u8::MAX))
        {
            let node = state.nodes[message.to.slot()];
            let choice = Choice { happens: ExploreEvent::Arrives(index as u8), crash_after: 0 };
            if node.is_up
                && is_candidate(index, &message)
                && let Some(step) = self.cached_step(state, path, choice)
            {
                let sends_new_message = || step.sent.iter().any(|sent| !state.contains_message(sent));
                let is_unchanged = step.node == node && step.shared == state.shared;
                if is_unchanged && sends_new_message() && step.facts.iter().all(|fact| state.has_fact(*fact))
                {
                    self.apply_choice(state, path, choice);
                }
            }
            index += 1;
        }
    }

    /// Calls `visit` with the event alone, then with the event and each distinct mid-step crash point.
    pub(super) fn for_each_crash_variant(
        &mut self,
        state: &State,
        path: &mut Vec<Choice>,
        event: ExploreEvent,
        mut visit: impl FnMut(&mut Self, &mut Vec<Choice>, Choice),
    ) {
        visit(self, path, Choice { happens: event, crash_after: 0 });
        if !state.may_crash_in(event) {
            return;
        }
        let key = state.cache_key(Choice { happens: event, crash_after: 0 });
        let points = self.crash_point_cache.get(&key).cloned().unwrap_or_else(|| {
            let points: Rc<[u8]> = self.crash_points(state, path, event).into();
            self.crash_point_cache.insert(key, Rc::clone(&points));
            points
        });
        points.iter().for_each(|&crash_after| visit(self, path, Choice { happens: event, crash_after }));
    }

    /// The effect counts after which a crash has a distinct outcome. Of two crashes that leave the same
    /// disk, only the one that sent more messages is kept, because any message may also be lost.
    fn crash_points(&mut self, state: &State, path: &[Choice], event: ExploreEvent) -> Vec<u8> {
        let actor = state.actor(event);
        let mut step_for = |event, crash_after| {
            self.cached_step(state, path, Choice { happens: event, crash_after }).cloned()
        };
        let (Some(crash_before), Some(full_step)) =
            (step_for(ExploreEvent::Crash(actor), 0), step_for(event, LAST_EFFECT))
        else {
            return Vec::new();
        };
        let subsumes = |step: &Step, other: &Step| {
            step.node == other.node
                && step.shared == other.shared
                && step.sent.starts_with(&other.sent)
                && other.facts.iter().all(|fact| step.facts.contains(fact))
        };
        // If the event advances the clocks, a crash before it subsumes no crash during it.
        let is_timed = advances_clocks(Choice { happens: event, crash_after: 0 }, &full_step);
        let (mut points, mut steps) = (Vec::new(), if is_timed { Vec::new() } else { vec![crash_before] });
        // The crash after the last effect goes first, so that it can subsume earlier crash points.
        for crash_after in [LAST_EFFECT].into_iter().chain(1..LAST_EFFECT) {
            let Some(step) = step_for(event, crash_after) else { return points };
            // The step's number of effects is unknown. Stop once a crash equals one after the last effect.
            let is_last = crash_after != LAST_EFFECT && step == full_step;
            if !steps.iter().any(|other| subsumes(other, &step)) {
                points.push(crash_after);
                steps.push(step);
            }
            if is_last {
                return points;
            }
        }
        self.cluster.set_error(format!(
            "a step has {LAST_EFFECT} or more effects, too many to crash after each; use shorter logs, or \
             --crashes 0"
        ));
        points
    }

    /// Replays `path` in a real cluster and checks the resulting state for violations.
    pub(super) fn check_state(
        &mut self,
        state: &State,
        path: &[Choice],
    ) -> Result<Option<Finding>, Unsupported> {
        self.cluster.replay(path);
        self.cluster.expect_state(state);
        self.cluster.run_final_checks();
        self.cluster.check_error().map(|()| self.cluster.violation().cloned())
    }
}

/// Returns true if a choice advances the clocks of a system that reads them.
fn advances_clocks(choice: Choice, step: &Step) -> bool {
    step.shared.reads_clock && model::clock_advance_before(choice.happens).is_some()
}
