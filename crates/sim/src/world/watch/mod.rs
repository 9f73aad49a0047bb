//! Evaluates expectations that a condition is true at some point (`sometimes`), at no point (`never`) or at
//! every point (`always`) of a run. These expectations apply only before the recovery phase.

mod completions;
pub(crate) mod deadline;
mod eventually;

use crate::environment::Environment;
use crate::record::request_outcomes::AdminRequestLog;
use crate::replica::{Replica, System};
use crate::verdict::ExpectationResult;
use crate::world::World;
use crate::world::named_nodes::{NamedNodes, Place};
use completions::CompletionTracker;
use deadline::Deadline;
pub(crate) use eventually::Settlement;
use whitewater_check::markers::Markers;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Claim, Plan, Quantifier};
use whitewater_scenario::predicate::{ClusterView, Condition, NodeView, StateDependencies};

/// The evaluation state of a run's condition-based expectations.
#[derive(Debug)]
pub(crate) struct ExpectationWatcher {
    /// The expectations on cluster conditions.
    pub expectations: Vec<WatchedExpectation>,
    /// The parts of the cluster state that the conditions still being watched depend on.
    dependencies: StateDependencies,
    /// A bit set of the coverage markers (named situations, such as a lost write) that had occurred at
    /// the last check.
    seen_coverage_markers: u32,
    pub completions: CompletionTracker,
    has_open_deadline: bool,
    pub settlement: Settlement,
}

/// An expectation that a condition on the cluster state holds, and its evaluation so far.
#[derive(Debug)]
pub(crate) struct WatchedExpectation {
    /// The expectation's position among all of the scenario's expectations.
    pub expectation_index: usize,
    pub quantifier: Quantifier,
    pub condition: Condition,
    /// For an `always` expectation, what must never hold.
    negation: Option<Condition>,
    pub deadline: Option<Box<Deadline>>,
    /// The time at which the condition was first true. Recorded only for `sometimes`, `never` and
    /// `eventually` expectations.
    pub first_true_at: Option<Nanos>,
    /// For an `always` expectation, when the condition was first false, and a description of the values that it read.
    pub counterexample: Option<(Nanos, String)>,
    /// For an end-of-run or pre-recovery expectation, the result at the end of the fault phase.
    pub result_before_recovery: Option<ExpectationResult>,
    /// Whether an `eventually` was false at the end of `run_for`, and either had never been true or a fault was still in effect.
    /// Otherwise it was only between two moments of being true, as `logs equal` is while an entry is on its way.
    pub(crate) is_overdue: bool,
    /// The result of `eventually` once it is settled, and of `finally` before the probes of the last recovery stage.
    pub settled_result: Option<ExpectationResult>,
    /// The parts of the cluster state that the condition depends on. Empty if the condition is not
    /// being watched.
    dependencies: StateDependencies,
}

impl WatchedExpectation {
    /// Returns true for an `eventually` that is still open.
    pub(crate) fn awaits_settlement(&self) -> bool {
        self.quantifier == Quantifier::Eventually && self.deadline.is_none() && self.settled_result.is_none()
    }
}

impl ExpectationWatcher {
    /// Creates a watcher for the plan's expectations.
    pub(crate) fn new(plan: &Plan) -> Self {
        let expectations =
            Vec::from_iter(plan.expect.iter().enumerate().filter_map(|(expectation_index, claim)| {
                let Claim::Condition(quantifier, condition) = claim.clone() else { return None };
                let deadline = Deadline::of(&condition, plan);
                let is_watched = deadline.is_none()
                    && !matches!(quantifier, Quantifier::Finally | Quantifier::BeforeRecovery);
                let dependencies =
                    if is_watched { condition.dependencies() } else { StateDependencies::NOTHING };
                Some(WatchedExpectation {
                    expectation_index,
                    quantifier,
                    negation: (quantifier == Quantifier::Always).then(|| condition.negation()),
                    deadline,
                    condition,
                    first_true_at: None,
                    counterexample: None,
                    result_before_recovery: None,
                    is_overdue: false,
                    settled_result: None,
                    dependencies,
                })
            }));
        Self {
            dependencies: combined_dependencies(&expectations),
            expectations,
            seen_coverage_markers: 0,
            has_open_deadline: false,
            settlement: Settlement::Pending,
            completions: CompletionTracker::new(plan),
        }
    }

    /// When a `never` or `always` expectation was first missed.
    pub(crate) fn first_miss(&self) -> Option<Nanos> {
        let miss_time = |expectation: &WatchedExpectation| {
            let first_true_at =
                expectation.first_true_at.filter(|_| expectation.quantifier == Quantifier::Never);
            first_true_at.or(expectation.counterexample.as_ref().map(|(time, _)| *time))
        };
        self.expectations.iter().filter_map(miss_time).min()
    }
}

fn combined_dependencies(expectations: &[WatchedExpectation]) -> StateDependencies {
    expectations
        .iter()
        .fold(StateDependencies::NOTHING, |combined, expectation| combined | expectation.dependencies)
}

impl<S: System> World<S> {
    /// Notifies the observer and evaluates the predicates that may have changed. Must be called after
    /// every step and every action.
    #[inline]
    pub(crate) fn after_event(&mut self) {
        self.observe_catch_ups();
        if self.expectation_watcher.completions.has_pending_actions() {
            self.poll_completions();
        }
        if self.expectation_watcher.has_open_deadline {
            deadline::observe(self);
        }
        if self.observer.is_some() {
            self.notify_observer();
        }
        let seen_markers = self.environment.checks.markers().full_mask();
        // The checker counts coverage markers without setting a change flag, so detect new markers here.
        if self.expectation_watcher.seen_coverage_markers != seen_markers {
            self.expectation_watcher.seen_coverage_markers = seen_markers;
            self.environment.changed_condition_inputs |= StateDependencies::COVERAGE_MARKERS;
        }
        // Scenario conditions do not apply in the recovery phase. Leave `changed_condition_inputs` set then,
        // because the liveness check reads it to decide when to test for convergence.
        if self.environment.changed_condition_inputs != StateDependencies::NOTHING && self.recovery.is_none()
        {
            self.evaluate_changed_conditions();
        }
    }

    /// Updates the tracked timeline actions after a client receives a response. A response is neither a
    /// step nor an action, so `after_event` is not otherwise called.
    #[inline]
    pub(crate) fn after_response(&mut self, command: Command) {
        // Use `|` instead of `||`, because both calls update state and so both must run.
        if self.expectation_watcher.completions.has_pending_actions()
            && (self.record_response(command) | self.poll_completions())
        {
            self.after_event();
        }
    }

    /// Re-evaluates the timeline triggers, random fault triggers and expectations after a state change.
    #[inline(never)]
    fn evaluate_changed_conditions(&mut self) {
        // Nodes start one after another, in order, and the cluster has no state to judge until the last has.
        if self.environment.processes.last().is_some_and(|process| process.incarnation == 0) {
            return;
        }
        let changed_inputs = std::mem::take(&mut self.environment.changed_condition_inputs);
        self.poll_timeline();
        self.check_fault_triggers(changed_inputs);
        if self.expectation_watcher.dependencies.intersects(changed_inputs) {
            self.evaluate_watched_expectations(changed_inputs);
        }
    }

    /// Evaluates each watched expectation whose condition depends on the state in `changed_inputs`.
    fn evaluate_watched_expectations(&mut self, changed_inputs: StateDependencies) {
        let mut expectations = std::mem::take(&mut self.expectation_watcher.expectations);
        for expectation in &mut expectations {
            if !expectation.dependencies.intersects(changed_inputs) {
                continue;
            }
            let holds = |condition: &Condition| condition.holds(&self.cluster_view());
            if let Some(negation) = &expectation.negation {
                if holds(negation) {
                    expectation.counterexample =
                        Some((self.environment.now, self.describe_condition_now(&expectation.condition)));
                    expectation.dependencies = StateDependencies::NOTHING;
                }
            } else if holds(&expectation.condition) {
                // Only the first occurrence matters, so stop watching the condition.
                (expectation.first_true_at, expectation.dependencies) =
                    (Some(self.environment.now), StateDependencies::NOTHING);
            }
        }
        self.expectation_watcher.dependencies = combined_dependencies(&expectations);
        self.expectation_watcher.expectations = expectations;
    }

    /// Returns a read-only view of the cluster, for evaluating scenario conditions.
    pub(crate) fn cluster_view(&self) -> LiveClusterView<'_, S::Replica> {
        LiveClusterView {
            environment: &self.environment,
            replicas: &self.replicas,
            committed_config: self.membership.committed_configs.members(),
            completions: &self.expectation_watcher.completions,
            admin_requests: &self.admin_requests,
            names: &self.timeline.names,
            earlier_markers: None,
            naming_entry: None,
            is_final: self.recovery.is_some(),
        }
    }
}

impl<R: Replica> LiveClusterView<'_, R> {
    /// Returns true if the condition holds, but would not without the events in `earlier_markers`.
    pub(crate) fn holds_only_through(&self, condition: &Condition, earlier_markers: &Markers) -> bool {
        condition.holds(self)
            && !condition.holds(&LiveClusterView { earlier_markers: Some(earlier_markers), ..*self })
    }
}

/// A read-only view of the running cluster, on which scenario conditions are evaluated.
pub(crate) struct LiveClusterView<'a, R: Replica> {
    pub environment: &'a Environment,
    pub replicas: &'a [Option<R>],
    /// The last committed configuration.
    pub committed_config: Membership,
    completions: &'a CompletionTracker,
    admin_requests: &'a AdminRequestLog,
    names: &'a NamedNodes,
    /// The events that do not count.
    earlier_markers: Option<&'a Markers>,
    /// The entry that is about to run, whose names count already.
    naming_entry: Option<Place>,
    /// Whether only expectations of the final state are still open.
    is_final: bool,
}

impl<R: Replica> ClusterView for LiveClusterView<'_, R> {
    fn nodes(&self) -> usize {
        self.replicas.len()
    }

    fn node(&self, node_index: usize) -> NodeView {
        let observation = match &self.replicas[node_index] {
            // A first step can take long to restore a snapshot. Until it ends, the node has its state but no role.
            Some(replica) if self.environment.processes[node_index].is_starting => {
                Observation { role: Role::Follower, ..replica.look() }
            }
            Some(_) | None => self.environment.observations[node_index],
        };
        NodeView {
            up: self.environment.processes[node_index].is_up,
            role: observation.role,
            term: observation.term,
            commit_index: observation.commit_index,
            last_applied: observation.last_applied,
            last_index: observation.last_index,
        }
    }

    /// Returns true if at least one node is up, no live node is in the middle of a step, and all live nodes hold the
    /// same entries. Nodes that are neither in the leader's configuration nor in the committed one are
    /// ignored.
    fn logs_equal(&self) -> bool {
        let Environment { observations, processes, .. } = self.environment;
        let leaders = observations
            .iter()
            .zip(self.replicas)
            .filter(|(observation, _)| observation.role == Role::Leader);
        let leader =
            leaders.max_by_key(|(observation, _)| observation.term).and_then(|(_, replica)| replica.as_ref());
        let member_mask = leader.and_then(Observe::membership).map_or(u64::MAX, Membership::all_nodes);
        let member_mask = member_mask | self.committed_config.all_nodes();
        let member_nodes = (0..).zip(processes.iter().zip(self.replicas));
        let member_nodes = member_nodes
            .filter(|(node, _)| member_mask & NodeId(*node).bit() != 0)
            .map(|(_, node_state)| node_state);
        // A node in the middle of a step may have log entries that are not yet durable or checked. But a
        // run without a quorum can end while a candidate persists its vote.
        if !self.is_final
            && member_nodes.clone().any(|(process, _)| process.is_up && process.is_blocked_on_sync)
        {
            return false;
        }
        let mut live_replicas = member_nodes.filter_map(|(_, replica)| replica.as_ref());
        let Some(first_replica) = live_replicas.next() else { return false };
        let last_index = first_replica.look().last_index;
        live_replicas.all(|replica| {
            // Nodes compact at different indexes, so compare only the entries that both replicas still have.
            let snapshot_index = first_replica.snapshot().0.max(replica.snapshot().0);
            replica.look().last_index == last_index
                && snapshot_index <= last_index
                && first_replica
                    .term(snapshot_index)
                    .is_none_or(|term| replica.term(snapshot_index).is_none_or(|other_term| term == other_term))
                // Compare from the end, where logs are most likely to differ.
                && (snapshot_index..last_index)
                    .rev()
                    .all(|prev_index| first_replica.entry(prev_index + 1) == replica.entry(prev_index + 1))
        })
    }

    fn committed_configuration(&self) -> Membership {
        self.committed_config
    }

    fn named_node(&self, name: &str) -> Option<NodeId> {
        self.names
            .nodes_of(name, self.naming_entry)
            .filter(|nodes| nodes.is_power_of_two())
            .map(|nodes| NodeId(nodes.trailing_zeros() as u8))
    }

    fn response_time(&self, id: &str) -> Option<Nanos> {
        self.completions.response_time_of(id)
    }

    fn obstacle(&self, id: &str) -> Option<String> {
        self.completions.explain_incomplete_action(id, self.admin_requests)
    }

    fn completion_time(&self, id: &str) -> Option<Nanos> {
        self.completions.completion_time_of(id)
    }

    fn marker(&self, marker_index: usize) -> u64 {
        self.environment.checks.markers().count_at(marker_index)
            - self.earlier_markers.map_or(0, |markers| markers.count_at(marker_index))
    }
}
