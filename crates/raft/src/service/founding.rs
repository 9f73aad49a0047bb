//! How empty nodes found a cluster.
//!
//! An empty node cannot tell whether it is new or has lost its state. So the first founder waits until all others have said that
//! they are empty too, and until any cluster that has it as a member has had time to contact it. It then leads as the only
//! voter, with the others as learners, and promotes them once it has admitted them all.
//!
//! Until that promotion is complete, the cluster serves no request, because one disk would hold its whole state. That also keeps two
//! clusters from both serving if their nodes were given different founders, and one node is among both.

use core::time::Duration;

use crate::features::Time;
use crate::members::{Members, NodeSet};
use crate::service::Raft;
use crate::service::driver::mix;
use crate::service::error::Error;
use crate::service::identity::cluster_id::ClusterId;
use crate::service::identity::metadata::Metadata;
use crate::service::identity::stamp::{Note, Stamp};
use crate::service::output::Event;
use crate::service::state_machine::StateMachine;
use crate::service::storage::Storage;
use crate::types::{NodeId, Stored};

/// For how many max election timeouts after its start a node founds no cluster. A leader or a candidate contacts it within one.
const LISTENING_TIMEOUTS: Time = 2;

/// What an empty node knows about the founders.
#[derive(Debug)]
pub(super) struct Founding {
    listens_until: Time,
    /// From the call of `bootstrap` until this node has a cluster, or knows of one.
    founders: Option<NodeSet>,
    /// The nodes that have said that they are empty since they were last asked.
    empty_nodes: NodeSet,
    has_seen_cluster: bool,
    has_warned: bool,
}

impl Founding {
    pub(super) fn new(started_at: Time, max_election_timeout: Time) -> Self {
        Self {
            listens_until: started_at.saturating_add(LISTENING_TIMEOUTS * max_election_timeout),
            founders: None,
            empty_nodes: NodeSet::default(),
            has_seen_cluster: false,
            has_warned: false,
        }
    }

    /// Records what a message to the empty run `own_run_id` says about its sender.
    pub(super) fn observe(&mut self, from: NodeId, stamp: &Stamp, own_run_id: u64) {
        if stamp.sender.is_some() || stamp.cluster.is_some() {
            self.has_seen_cluster = true;
        } else if matches!(stamp.note, Some(Note::JoinReply { run_id, .. }) if run_id == own_run_id) {
            // Only such a reply is known to be later than the loss of this node's storage.
            self.empty_nodes = self.empty_nodes.union(NodeSet::from_iter([from]));
        }
    }

    /// The founders that keep the node `id` from founding the cluster.
    fn awaited(&self, founders: NodeSet, id: NodeId) -> NodeSet {
        let first = founders.iter().next();
        let is_awaited =
            |node: &NodeId| *node != id && (Some(*node) == first || !self.empty_nodes.contains(*node));
        founders.iter().filter(is_awaited).collect()
    }
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Founds a cluster with `founders` as its voters, unless one exists. Call it after every start of every node, and
    /// give all nodes the same `founders`. It does nothing on a node that has a cluster, or is no founder.
    ///
    /// The founder with the lowest ID founds the cluster once all others have told it that they are empty, and it has run for two
    /// max election timeouts without hearing from a cluster. The cluster serves requests when all founders have joined it.
    /// [`Event::AwaitsFounders`] and [`Event::ClusterExists`] say why a node founds none.
    ///
    /// Name all nodes that the cluster starts with, rather than adding some later: the other founders are what keeps a node that
    /// has lost its storage, and is cut off, from founding a second cluster.
    ///
    /// # Errors
    ///
    /// [`Error::Invalid`] if `founders` is empty.
    pub fn bootstrap(
        &mut self,
        now: Duration,
        founders: impl IntoIterator<Item = NodeId>,
    ) -> Result<(), Error> {
        let founders = NodeSet::from_iter(founders);
        if founders.is_empty() {
            return Err(Error::Invalid("a cluster needs at least one founder".into()));
        }
        self.step(now, |raft| {
            if raft.is_empty() && founders.contains(raft.id()) && raft.founding.founders != Some(founders) {
                raft.founding.founders = Some(founders);
                raft.ask_founders();
            }
        })
    }

    /// Asks the other founders whether they are empty, if this node is to found a cluster. Their earlier answers expire.
    pub(super) fn ask_founders(&mut self) {
        let Some(founders) = self.founding.founders else { return };
        let awaited = self.founding.awaited(founders, self.id());
        let is_overdue = self.driver.timers.now > self.founding.listens_until;
        if is_overdue && !awaited.is_empty() && !self.founding.has_warned {
            self.founding.has_warned = true;
            self.driver.report(Event::AwaitsFounders(awaited));
        }
        self.founding.empty_nodes = NodeSet::default();
        self.ask_to_join(founders.iter(), None);
    }

    /// Returns true from the founding of a cluster until its leader appends another configuration.
    #[inline]
    pub(super) fn awaits_founders(&self) -> bool {
        // No other configuration with learners has index 0.
        self.node.state().members_since == 0 && !self.members().learners.is_empty()
    }

    /// Returns true while the cluster cannot survive the loss of its first founder: until the joint configuration that promotes
    /// the others has ended. No snapshot is taken meanwhile, because it would replace the configuration of index 0.
    #[inline]
    pub(super) fn is_founding(&self) -> bool {
        let follows_first_config = || {
            let index = self.node.state().members_since.saturating_sub(1);
            self.node
                .config_history
                .configs_in_effect_from(index)
                .first()
                .is_some_and(|config| config.index == 0)
        };
        self.awaits_founders() || (self.members().outgoing.len() == 1 && follows_first_config())
    }

    #[inline]
    pub(super) fn advance_founding(&mut self) {
        if let Some(founders) = self.founding.founders {
            self.found_if_safe(founders);
        }
        if self.awaits_founders()
            && self.pending_change.is_none()
            && self.driver.membership_changes.is_empty()
        {
            // This is refused until the node leads and every founder has caught up. Each later step tries again.
            _ = self.node.change_members(self.members().all_nodes(), NodeSet::default(), &mut self.driver);
        }
    }

    #[cold]
    fn found_if_safe(&mut self, founders: NodeSet) {
        let Founding { listens_until, has_seen_cluster, .. } = self.founding;
        if !self.is_empty() {
            self.founding.founders = None;
        } else if has_seen_cluster || self.cluster().is_some() {
            self.founding.founders = None;
            self.driver.report(Event::ClusterExists);
        } else if self.settings.rules.founds_at_once {
            self.found(NodeSet::default());
        } else if self.driver.timers.now < listens_until {
            self.driver.timers.deadline = self.driver.timers.deadline.min(listens_until);
        } else if self.founding.awaited(founders, self.id()).is_empty() {
            self.found(founders.iter().skip(1).collect());
        }
    }

    fn found(&mut self, learners: NodeSet) {
        self.founding.founders = None;
        let members = Members { learners, ..Members::of(&[self.id()]) };
        let cluster = Some(ClusterId(mix(self.settings.run_id)));
        self.create_identity(Metadata { cluster, ..Metadata::default() }, members);
        let stored = Stored { hard_state: self.node.hard_state(), ..Stored::default() };
        self.node = self.settings.start_node(self.node.features, members, stored, &mut self.driver);
        // An empty node has granted no lease that it would have to wait for.
        self.node.last_contact.leader_contact_time = None;
        self.node.election_timeout(&mut self.driver);
    }
}
