//! A cache of step results, keyed by the node's state and the event that it handles.

use crate::explore::cluster::{ReplayCluster, StepResult};
use crate::explore::state::{ExplorerState, InFlightMessage};
use crate::explore::{AFTER_LAST_EFFECT, Bounds, Choice, ExploreEvent, FingerprintMap, Granularity, model};
use crate::replica::{System, Unsupported, lacks_persistence};
use crate::view::Declarations;
use crate::world::systems::{NodeSystems, cannot_force_timeout_error};
use std::rc::Rc;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{MEMBERS_OPTION, Plan};

/// The maximum number of cached steps that change the state, at about 300 bytes each. Three times
/// as many no-op steps may be cached, at 20 bytes each.
const MAX_CACHED_STEPS: usize = 1 << 20;

/// The sentinel that `result_index_by_key` stores for a step that changes nothing.
const NO_OP_STEP_INDEX: u32 = u32::MAX;

/// Cached step results, and a simulated cluster that executes steps on a cache miss.
pub(super) struct StepCache<S: System> {
    pub cluster: ReplayCluster<S>,
    /// Bitmask of the nodes that differ only in their IDs.
    interchangeable_nodes: u64,
    /// Whether delivered messages stay in flight, so that they can be delivered again.
    allows_redelivery: bool,
    step_results: Vec<StepResult>,
    /// Maps a cache key to an index into `step_results`.
    result_index_by_key: FingerprintMap<u32>,
    /// For each (node state, event) pair, the numbers of effects (sends, writes and so on) after which a
    /// crash gives a distinct outcome.
    crash_point_cache: FingerprintMap<Rc<[u8]>>,
}

impl<S: System> StepCache<S> {
    pub(super) fn new(
        plan: Plan,
        bounds: Bounds,
        waived_properties: Vec<Property>,
    ) -> Result<Self, Unsupported> {
        let systems = NodeSystems::<S>::configure(&plan)?;
        (0..plan.nodes).try_for_each(|node| systems.for_node(NodeId(node)).explorable())?;
        if systems.is_kit() {
            let reason = "`explore` cannot run a Raft in a kit, which has its own timers and draws its own choices; use `fuzz`";
            return Err(Unsupported(reason.to_owned()));
        }
        if !systems.can_force_timeouts() {
            return Err(cannot_force_timeout_error(&plan, "`explore`"));
        }
        if bounds.crashes > 0 && lacks_persistence::<S>() {
            return Err(Unsupported("the system declares no persistence; pass --crashes 0".to_owned()));
        }
        let member_count = plan.system.options.get(MEMBERS_OPTION);
        let has_non_members = member_count.is_some_and(|count| (1..u64::from(plan.nodes)).contains(count));
        // Symmetry reduction is sound only if all nodes start in the same state.
        let is_symmetric = plan.stored.is_empty() && !has_non_members && systems.is_symmetric_in_node_ids();
        let cluster = ReplayCluster::new(plan, bounds.copies.is_none(), waived_properties)?;
        // Messages sent at startup already distinguish the nodes from each other.
        let (allows_redelivery, is_symmetric) =
            (cluster.allows_redelivery, is_symmetric && cluster.envelopes().is_empty());
        Ok(Self {
            cluster,
            interchangeable_nodes: if is_symmetric { u64::MAX } else { 0 },
            allows_redelivery,
            step_results: Vec::new(),
            result_index_by_key: FingerprintMap::default(),
            crash_point_cache: FingerprintMap::default(),
        })
    }

    /// The state in which all nodes have just started.
    pub(super) fn initial_state(&self, remaining_budget: Bounds) -> ExplorerState {
        ExplorerState {
            interchangeable_nodes: self.interchangeable_nodes,
            ..self.cluster.state(remaining_budget)
        }
    }

    /// Returns true if delivered messages stay in flight and can be delivered again.
    pub(super) fn redelivers_messages(&self) -> bool {
        self.allows_redelivery
    }

    /// Returns the result of `choice` in `state`, executing the step on a cache miss. `path` is the
    /// schedule that leads to `state`. Returns `None` if the step changes nothing, which is the most
    /// common case.
    #[inline]
    fn get_or_execute_step(
        &mut self,
        state: &ExplorerState,
        path: &[Choice],
        choice: Choice,
    ) -> Option<&StepResult> {
        let cache_key = state.cache_key(choice);
        let step_index = self.result_index_by_key.get(&cache_key).copied();
        let step_index = step_index.unwrap_or_else(|| self.execute_and_cache(cache_key, state, path, choice));
        self.step_results.get(step_index as usize)
    }

    /// Executes `choice` and caches the result. Returns the result's index in `step_results`, or
    /// [`NO_OP_STEP_INDEX`] if the step changes nothing.
    #[cold]
    fn execute_and_cache(
        &mut self,
        cache_key: u64,
        state: &ExplorerState,
        path: &[Choice],
        choice: Choice,
    ) -> u32 {
        // Clear a full cache to bound memory use. Evicted steps are executed again when needed.
        if self.step_results.len() >= MAX_CACHED_STEPS
            || self.result_index_by_key.len() >= 4 * MAX_CACHED_STEPS
        {
            self.step_results.clear();
            self.result_index_by_key.clear();
            self.crash_point_cache.clear();
        }
        self.cluster.replay(path);
        // A result may be cached under `cache_key` only if the replay really reached `state`.
        self.cluster.verify_replayed_state(state);
        let Some(step) = self.cluster.step(choice) else { return NO_OP_STEP_INDEX };
        let is_no_op = step.node == state.nodes[state.handling_node(choice.happens).slot()]
            && step.shared_state == state.shared_state
            && step.sent_messages.is_empty()
            && !advances_clocks(choice, &step);
        let step_index = if is_no_op { NO_OP_STEP_INDEX } else { self.step_results.len() as u32 };
        if step_index != NO_OP_STEP_INDEX {
            self.step_results.push(step);
        }
        self.result_index_by_key.insert(cache_key, step_index);
        step_index
    }

    /// Applies `choice` to `state` and appends the resulting events to `path`. Returns true if the
    /// state changed. Removing a message from the network does not count as a change, because any
    /// message may be lost anyway.
    pub(super) fn advance(
        &mut self,
        state: &mut ExplorerState,
        path: &mut Vec<Choice>,
        choice: Choice,
        granularity: Granularity,
    ) -> bool {
        let old_in_flight_count = state.in_flight.len();
        let handling_node = state.handling_node(choice.happens);
        let state_changed = self.apply_choice(state, path, choice);
        if state_changed && granularity == Granularity::Changes {
            // Only newly sent messages, and messages addressed to the node that just changed, can elicit a new
            // reply.
            self.deliver_reply_only_messages(state, path, |index, message: &InFlightMessage| {
                index >= old_in_flight_count || message.to == handling_node
            });
        }
        state_changed
    }

    /// Returns true if `choice` has no effect other than consuming a message.
    pub(super) fn is_no_op(&mut self, state: &ExplorerState, path: &[Choice], choice: Choice) -> bool {
        self.get_or_execute_step(state, path, choice).is_none()
    }

    fn apply_choice(&mut self, state: &mut ExplorerState, path: &mut Vec<Choice>, choice: Choice) -> bool {
        let allows_redelivery = self.allows_redelivery;
        let Some(step) = self.get_or_execute_step(state, path, choice) else { return false };
        path.push(choice);
        let handling_node = state.handling_node(choice.happens);
        state.interchangeable_nodes &= !handling_node.bit();
        let node_index = handling_node.slot();
        let mut state_changed = state.nodes[node_index] != step.node
            || state.shared_state != step.shared_state
            || advances_clocks(choice, step);
        (state.nodes[node_index], state.shared_state) = (step.node, step.shared_state);
        state.remaining_budget.deduct_from_budget(choice);
        if let ExploreEvent::Arrives(index) = choice.happens
            && !allows_redelivery
        {
            state.in_flight.remove(usize::from(index));
        }
        for message in &step.sent_messages {
            // With unlimited redelivery, a second copy of a message enables no new schedule.
            if !allows_redelivery || !state.contains_message(message) {
                state.in_flight.push(*message);
                state_changed = true;
            }
        }
        state.add_history_hashes(&step.history_hashes) || state_changed
    }

    /// Delivers the messages that elicit a reply without changing their receiver. This is sound because
    /// more messages in flight only enable more schedules. `is_candidate` selects the messages to consider.
    fn deliver_reply_only_messages(
        &mut self,
        state: &mut ExplorerState,
        path: &mut Vec<Choice>,
        is_candidate: impl Fn(usize, &InFlightMessage) -> bool,
    ) {
        let mut index = 0;
        while let Some(message) =
            state.in_flight.get(index).copied().filter(|_| index <= usize::from(u8::MAX))
        {
            let node = state.nodes[message.to.slot()];
            let choice = Choice { happens: ExploreEvent::Arrives(index as u8), crash_after: 0 };
            if node.is_up
                && is_candidate(index, &message)
                && let Some(step) = self.get_or_execute_step(state, path, choice)
            {
                let sends_new_message =
                    || step.sent_messages.iter().any(|sent_message| !state.contains_message(sent_message));
                let is_unchanged = step.node == node && step.shared_state == state.shared_state;
                if is_unchanged
                    && sends_new_message()
                    && step.history_hashes.iter().all(|history_hash| state.has_history_hash(*history_hash))
                {
                    self.apply_choice(state, path, choice);
                }
            }
            index += 1;
        }
    }

    /// Calls `visit` once for `event` without a crash, then once for each distinct point at which the
    /// node can crash while handling `event`.
    pub(super) fn for_each_crash_point(
        &mut self,
        state: &ExplorerState,
        path: &mut Vec<Choice>,
        event: ExploreEvent,
        mut visit: impl FnMut(&mut Self, &mut Vec<Choice>, Choice),
    ) {
        visit(self, path, Choice { happens: event, crash_after: 0 });
        if !state.may_crash_during(event) {
            return;
        }
        let cache_key = state.cache_key(Choice { happens: event, crash_after: 0 });
        let crash_points = self.crash_point_cache.get(&cache_key).cloned().unwrap_or_else(|| {
            let crash_points: Rc<[u8]> = self.find_crash_points(state, path, event).into();
            self.crash_point_cache.insert(cache_key, Rc::clone(&crash_points));
            crash_points
        });
        crash_points
            .iter()
            .for_each(|&crash_after| visit(self, path, Choice { happens: event, crash_after }));
    }

    /// Returns the effect counts after which crashing during `event` has a distinct outcome. If two
    /// crash points leave the same disk contents, only the point that sent more messages is kept,
    /// because losing messages covers the other.
    fn find_crash_points(&mut self, state: &ExplorerState, path: &[Choice], event: ExploreEvent) -> Vec<u8> {
        let handling_node = state.handling_node(event);
        let mut step_result_for = |event, crash_after| {
            self.get_or_execute_step(state, path, Choice { happens: event, crash_after }).cloned()
        };
        let (Some(crash_before_event), Some(crash_after_last_effect)) = (
            step_result_for(ExploreEvent::Crash(handling_node), 0),
            step_result_for(event, AFTER_LAST_EFFECT),
        ) else {
            return Vec::new();
        };
        let makes_redundant = |step: &StepResult, other: &StepResult| {
            step.node == other.node
                && step.shared_state == other.shared_state
                && step.sent_messages.starts_with(&other.sent_messages)
                && other.history_hashes.iter().all(|history_hash| step.history_hashes.contains(history_hash))
        };
        // Crashing before the event can make a crash during the event redundant, but only if the event does
        // not advance the clocks.
        let event_advances_clocks =
            advances_clocks(Choice { happens: event, crash_after: 0 }, &crash_after_last_effect);
        let (mut crash_points, mut distinct_outcomes) =
            (Vec::new(), if event_advances_clocks { Vec::new() } else { vec![crash_before_event] });
        // Try the crash after the last effect first, because that crash can make earlier crash points
        // redundant.
        for crash_after in [AFTER_LAST_EFFECT].into_iter().chain(1..AFTER_LAST_EFFECT) {
            let Some(step) = step_result_for(event, crash_after) else { return crash_points };
            // The step's effect count is unknown, so stop once a crash gives the same result as crashing after
            // the last effect.
            let reached_last_effect = crash_after != AFTER_LAST_EFFECT && step == crash_after_last_effect;
            if !distinct_outcomes.iter().any(|other| makes_redundant(other, &step)) {
                crash_points.push(crash_after);
                distinct_outcomes.push(step);
            }
            if reached_last_effect {
                return crash_points;
            }
        }
        self.cluster.set_error(format!(
            "a step has {AFTER_LAST_EFFECT} or more effects, too many to crash after each; use shorter logs, or \
             --crashes 0"
        ));
        crash_points
    }

    /// Replays `path` in the simulator and checks the resulting state for violations.
    pub(super) fn check_state(
        &mut self,
        state: &ExplorerState,
        path: &[Choice],
    ) -> Result<Option<Finding>, Unsupported> {
        self.cluster.replay(path);
        self.cluster.verify_replayed_state(state);
        self.cluster.run_final_checks();
        self.cluster.ensure_no_error().map(|()| self.cluster.violation().cloned())
    }
}

/// Returns true if a choice advances the clocks of a system that reads them.
fn advances_clocks(choice: Choice, step: &StepResult) -> bool {
    step.shared_state.reads_clock && model::clock_advance_before(choice.happens).is_some()
}
