//! Evaluates the `sometimes` and `never` expectations during the run. They apply only before the
//! recovery phase.

mod completions;

use crate::environment::Environment;
use crate::replica::{Replica, System};
use crate::verdict::ExpectationResult;
use crate::world::World;
use crate::world::requests::AdminRequestLog;
use completions::Completions;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Expect, Plan, Quantifier};
use whitewater_scenario::predicate::{Aspects, ClusterView, Condition, NodeView};

/// The evaluation state of a run's condition-based expectations.
#[derive(Debug)]
pub(crate) struct ExpectationWatcher {
    /// The expectations on conditions: those of `Plan::expect`, then the others.
    pub expectations: Vec<WatchedExpectation>,
    /// The parts of the cluster state that the still-watched conditions read.
    reads: Aspects,
    /// The markers that had occurred at the last check, as a set.
    markers: u32,
    pub completions: Completions,
}

/// An expectation on a condition.
#[derive(Debug)]
pub(crate) struct WatchedExpectation {
    /// Its position among all expectations.
    pub index: usize,
    pub quantifier: Quantifier,
    pub condition: Condition,
    /// When the condition first held. Only `sometimes` and `never` are watched.
    pub first_seen: Option<Nanos>,
    /// The result of a `finally` or `before_recovery` at the end of `run_for`.
    pub before_recovery: Option<ExpectationResult>,
    /// What the condition reads, as long as it is watched.
    reads: Aspects,
}

impl ExpectationWatcher {
    /// Begins to watch the expectations of a plan, which still has its annotations.
    pub(crate) fn new(plan: &Plan) -> Self {
        let basic = plan.expect.iter().map(|expect| match expect {
            Expect::Finally(predicate) => Some((Quantifier::Finally, Condition::from(predicate.clone()))),
            Expect::Sometimes(predicate) => Some((Quantifier::Sometimes, predicate.clone().into())),
            Expect::Never(predicate) => Some((Quantifier::Never, predicate.clone().into())),
            Expect::Violates(_)
            | Expect::LeaderWithin(_)
            | Expect::CommittedAtLeast(_)
            | Expect::Measured { .. } => None,
        });
        let all = basic.chain(plan.expected_conditions().cloned().map(Some)).enumerate();
        let expectations = Vec::from_iter(all.filter_map(|(index, expectation)| {
            let (quantifier, condition) = expectation?;
            let is_watched = matches!(quantifier, Quantifier::Sometimes | Quantifier::Never);
            let reads = if is_watched { condition.dependencies() } else { Aspects::NOTHING };
            Some(WatchedExpectation {
                index,
                quantifier,
                condition,
                first_seen: None,
                before_recovery: None,
                reads,
            })
        }));
        Self {
            reads: aspects_read_by(&expectations),
            expectations,
            markers: 0,
            completions: Completions::new(plan),
        }
    }
}

fn aspects_read_by(expectations: &[WatchedExpectation]) -> Aspects {
    expectations.iter().fold(Aspects::NOTHING, |all, expectation| all | expectation.reads)
}

impl<S: System> World<S> {
    /// Notifies the observer and evaluates the predicates that may have changed. Must be called after
    /// every step and every action.
    #[inline]
    pub(crate) fn after_event(&mut self) {
        if self.watch.completions.any_pending() {
            self.poll_completions();
        }
        if self.observer.is_some() {
            self.notify_observer();
        }
        let markers = self.environment.checks.markers().seen();
        // The checker counts markers without setting a change flag, so detect new ones here.
        if self.watch.markers != markers {
            self.watch.markers = markers;
            self.environment.changed_aspects |= Aspects::MARKERS;
        }
        // During recovery, conditions no longer apply and the liveness check consumes the change flags.
        if self.environment.changed_aspects != Aspects::NOTHING && self.recovery.is_none() {
            self.evaluate_changed_conditions();
        }
    }

    /// Must be called when a client has received a response, which is neither a step nor an action.
    #[inline]
    pub(crate) fn after_response(&mut self, command: Command) {
        // `|` instead of `||`, because both calls update state.
        if self.watch.completions.any_pending() && (self.record_response(command) | self.poll_completions()) {
            self.after_event();
        }
    }

    /// Evaluates the predicates that may have changed.
    #[inline(never)]
    fn evaluate_changed_conditions(&mut self) {
        let changed = std::mem::take(&mut self.environment.changed_aspects);
        self.poll_timeline();
        self.check_chaos_triggers(changed);
        if self.watch.reads.intersects(changed) {
            self.watch_expectations(changed);
        }
    }

    /// Evaluates the predicates of expectations that may have changed.
    fn watch_expectations(&mut self, changed: Aspects) {
        let mut expectations = std::mem::take(&mut self.watch.expectations);
        for expectation in &mut expectations {
            if expectation.reads.intersects(changed) && expectation.condition.holds(&self.view()) {
                // Only the first occurrence matters, so stop watching the condition.
                (expectation.first_seen, expectation.reads) = (Some(self.environment.now), Aspects::NOTHING);
            }
        }
        self.watch.reads = aspects_read_by(&expectations);
        self.watch.expectations = expectations;
    }

    /// The cluster as predicates see it.
    pub(crate) fn view(&self) -> View<'_, S::Replica> {
        View {
            environment: &self.environment,
            replicas: &self.replicas,
            committed: self.membership.committed.members(),
            completions: &self.watch.completions,
            requests: &self.requests,
        }
    }
}

/// The cluster as predicates see it.
pub(crate) struct View<'a, R: Replica> {
    pub environment: &'a Environment,
    pub replicas: &'a [Option<R>],
    /// The last committed configuration.
    pub committed: Membership,
    completions: &'a Completions,
    requests: &'a AdminRequestLog,
}

impl<R: Replica> ClusterView for View<'_, R> {
    fn nodes(&self) -> usize {
        self.replicas.len()
    }

    fn node(&self, node: usize) -> NodeView {
        let observation = &self.environment.observations[node];
        NodeView {
            up: self.environment.processes[node].up,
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
        let members = leader.and_then(Observe::membership).map_or(u64::MAX, Membership::all_nodes);
        let members = members | self.committed.all_nodes();
        let member_nodes = (0..).zip(processes.iter().zip(self.replicas));
        let member_nodes =
            member_nodes.filter(|(node, _)| members & NodeId(*node).bit() != 0).map(|(_, state)| state);
        // A node in mid-step may have a log that is not yet durable or checked.
        if member_nodes.clone().any(|(process, _)| process.up && process.blocked) {
            return false;
        }
        let mut live = member_nodes.filter_map(|(_, replica)| replica.as_ref());
        let Some(first) = live.next() else { return false };
        let last = first.look().last_index;
        live.all(|replica| {
            // Nodes compact at different indexes, so compare only the entries that both still have.
            let snapshot_index = first.snapshot().0.max(replica.snapshot().0);
            replica.look().last_index == last
                && snapshot_index <= last
                && first
                    .term(snapshot_index)
                    .is_none_or(|term| replica.term(snapshot_index).is_none_or(|other| term == other))
                // Compare from the end, where logs are most likely to differ.
                && (snapshot_index..last)
                    .rev()
                    .all(|prev_index| first.entry(prev_index + 1) == replica.entry(prev_index + 1))
        })
    }

    fn committed_configuration(&self) -> Membership {
        self.committed
    }

    fn response_time(&self, id: &str) -> Option<Nanos> {
        self.completions.response_time_of(id)
    }

    fn obstacle(&self, id: &str) -> Option<String> {
        self.completions.obstacle_of(id, self.requests)
    }

    fn completion_time(&self, id: &str) -> Option<Nanos> {
        self.completions.completion_time_of(id)
    }

    fn marker(&self, marker: usize) -> u64 {
        self.environment.checks.markers().count(Marker::ALL[marker])
    }
}
