//! Watches the expectations `sometimes` and `never` while the run goes on. They apply only to the time before the
//! settle phase.

use crate::environment::Environment;
use crate::plan::{Expect, Plan};
use crate::predicate::{Aspects, ClusterView, NodeView};
use crate::replica::{Replica, System};
use crate::world::World;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{Nanos, NodeId};

/// When the predicate of each expectation first held. Only `sometimes` and `never` are watched.
#[derive(Debug)]
pub(crate) struct Watch {
    seen: Vec<Option<Nanos>>,
    /// The watched expectations whose predicates have not held yet, with what each predicate reads.
    open: Vec<(usize, Aspects)>,
    /// What all of these predicates read.
    reads: Aspects,
    /// The markers that had occurred at the last check, as a set.
    markers: u32,
}

impl Watch {
    /// Begins to watch the expectations of a plan.
    pub(crate) fn new(plan: &Plan) -> Self {
        let watched = |(number, expect): (usize, &Expect)| {
            let (Expect::Sometimes(predicate) | Expect::Never(predicate)) = expect else { return None };
            Some((number, predicate.reads()))
        };
        let open: Vec<_> = plan.expect.iter().enumerate().filter_map(watched).collect();
        let reads = open.iter().fold(Aspects::NOTHING, |all, &(_, reads)| all | reads);
        Self { seen: vec![None; plan.expect.len()], open, reads, markers: 0 }
    }

    /// When the predicate of an expectation first held.
    pub(crate) fn first_seen(&self, number: usize) -> Option<Nanos> {
        self.seen[number]
    }
}

impl<S: System> World<S> {
    /// Must be called after every step and every act. Shows the cluster to the spectator, and evaluates the predicates
    /// that may have changed.
    #[inline]
    pub(crate) fn watch(&mut self) {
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
        let mut open = std::mem::take(&mut self.watch.open);
        open.retain(|&(number, reads)| {
            let (Expect::Sometimes(predicate) | Expect::Never(predicate)) = &self.plan.expect[number] else {
                return false;
            };
            let holds = reads.meets(news) && predicate.holds(&self.view());
            if holds {
                self.watch.seen[number] = Some(self.environment.now);
            }
            !holds
        });
        self.watch.reads = open.iter().fold(Aspects::NOTHING, |all, &(_, reads)| all | reads);
        self.watch.open = open;
    }

    /// The cluster as predicates see it.
    pub(crate) fn view(&self) -> View<'_, S::Replica> {
        View {
            environment: &self.environment,
            replicas: &self.replicas,
            committed: self.roster.committed.members(),
        }
    }
}

/// The cluster as predicates see it.
pub(crate) struct View<'a, R: Replica> {
    pub environment: &'a Environment,
    pub replicas: &'a [Option<R>],
    /// The last committed configuration.
    pub committed: Membership,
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

    fn marker(&self, marker: usize) -> u64 {
        self.environment.checks.markers().count(Marker::ALL[marker])
    }
}
