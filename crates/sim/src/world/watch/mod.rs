//! Watches the expectations `sometimes` and `never` while the run goes on. They apply only to the time before the
//! settle phase.

mod completions;

use crate::environment::Environment;
use crate::replica::{Replica, System};
use crate::verdict::Measured;
use crate::world::World;
use crate::world::requests::Requests;
use completions::Completions;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Expect, Plan, Quantifier};
use whitewater_scenario::predicate::{Aspects, ClusterView, Condition, NodeView};

/// What the expectations of a run have seen.
#[derive(Debug)]
pub(crate) struct Watch {
    /// The expectations on conditions: those of `Plan::expect`, then the others.
    pub expected: Vec<Expected>,
    /// What is read by the conditions that are still watched.
    reads: Aspects,
    /// The markers that had occurred at the last check, as a set.
    markers: u32,
    pub completions: Completions,
}

/// An expectation on a condition.
#[derive(Debug)]
pub(crate) struct Expected {
    /// Its position among all expectations.
    pub number: usize,
    pub quantifier: Quantifier,
    pub condition: Condition,
    /// When the condition first held. Only `sometimes` and `never` are watched.
    pub first_seen: Option<Nanos>,
    /// The result of a `finally` or `before_recovery` at the end of `run_for`.
    pub before_recovery: Option<Measured>,
    /// What the condition reads, as long as it is watched.
    reads: Aspects,
}

impl Watch {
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
        let expected = Vec::from_iter(all.filter_map(|(number, one)| {
            let (quantifier, condition) = one?;
            let is_watched = matches!(quantifier, Quantifier::Sometimes | Quantifier::Never);
            let reads = if is_watched { condition.reads() } else { Aspects::NOTHING };
            Some(Expected { number, quantifier, condition, first_seen: None, before_recovery: None, reads })
        }));
        Self { reads: read_by(&expected), expected, markers: 0, completions: Completions::new(plan) }
    }
}

fn read_by(expected: &[Expected]) -> Aspects {
    expected.iter().fold(Aspects::NOTHING, |all, one| all | one.reads)
}

impl<S: System> World<S> {
    /// Must be called after every step and every act. Shows the cluster to the spectator, and evaluates the predicates
    /// that may have changed.
    #[inline]
    pub(crate) fn watch(&mut self) {
        if self.watch.completions.any_pending() {
            self.poll_completions();
        }
        if self.spectator.is_some() {
            self.show();
        }
        let markers = self.environment.checks.markers().seen();
        if self.watch.markers != markers {
            self.watch.markers = markers;
            self.environment.news |= Aspects::MARKERS;
        }
        if self.environment.news != Aspects::NOTHING && self.settle.is_none() {
            self.watch_news();
        }
    }

    /// Must be called when a client has received a response, which is neither a step nor an action.
    #[inline]
    pub(crate) fn watch_answer(&mut self, command: Command) {
        if self.watch.completions.any_pending() && (self.note_response(command) | self.poll_completions()) {
            self.watch();
        }
    }

    /// Evaluates the predicates that may have changed.
    #[inline(never)]
    fn watch_news(&mut self) {
        let news = std::mem::take(&mut self.environment.news);
        self.watch_timeline();
        self.watch_chaos(news);
        if self.watch.reads.meets(news) {
            self.watch_expectations(news);
        }
    }

    /// Evaluates the predicates of expectations that may have changed.
    fn watch_expectations(&mut self, news: Aspects) {
        let mut expected = std::mem::take(&mut self.watch.expected);
        for one in &mut expected {
            if one.reads.meets(news) && one.condition.holds(&self.view()) {
                (one.first_seen, one.reads) = (Some(self.environment.now), Aspects::NOTHING);
            }
        }
        self.watch.reads = read_by(&expected);
        self.watch.expected = expected;
    }

    /// The cluster as predicates see it.
    pub(crate) fn view(&self) -> View<'_, S::Replica> {
        View {
            environment: &self.environment,
            replicas: &self.replicas,
            committed: self.roster.committed.members(),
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
    requests: &'a Requests,
}

impl<R: Replica> ClusterView for View<'_, R> {
    fn nodes(&self) -> usize {
        self.replicas.len()
    }

    fn node(&self, node: usize) -> NodeView {
        let look = &self.environment.looks[node];
        NodeView {
            up: self.environment.processes[node].up,
            role: look.role,
            term: look.term,
            commit_index: look.commit_index,
            last_applied: look.last_applied,
            last_index: look.last_index,
        }
    }

    /// Returns true if at least one node is up, no live node is in the middle of a step, and all live nodes hold the
    /// same entries. Nodes that are neither in the leader's configuration nor in the committed one are
    /// ignored.
    fn logs_equal(&self) -> bool {
        let Environment { looks, processes, .. } = self.environment;
        let leaders = looks.iter().zip(self.replicas).filter(|(look, _)| look.role == Role::Leader);
        let leader = leaders.max_by_key(|(look, _)| look.term).and_then(|(_, replica)| replica.as_ref());
        let members = leader.and_then(Observe::membership).map_or(u64::MAX, Membership::everybody);
        let members = members | self.committed.everybody();
        let belong = (0..).zip(processes.iter().zip(self.replicas));
        let belong = belong.filter(|(node, _)| members & NodeId(*node).bit() != 0).map(|(_, both)| both);
        if belong.clone().any(|(process, _)| process.up && process.blocked) {
            return false;
        }
        let mut live = belong.filter_map(|(_, replica)| replica.as_ref());
        let Some(first) = live.next() else { return false };
        let last = first.look().last_index;
        live.all(|replica| {
            let covered = first.snapshot().0.max(replica.snapshot().0);
            replica.look().last_index == last
                && covered <= last
                && first
                    .term(covered)
                    .is_none_or(|term| replica.term(covered).is_none_or(|other| term == other))
                && (covered..last).rev().all(|before| first.entry(before + 1) == replica.entry(before + 1))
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
        self.completions.time_of(id)
    }

    fn marker(&self, marker: usize) -> u64 {
        self.environment.checks.markers().count(Marker::ALL[marker])
    }
}
