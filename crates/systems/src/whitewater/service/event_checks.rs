//! Compares the events that a node reports with the messages that it has really received.

use std::collections::BTreeMap;
use whitewater_check::types::{Command, Term};
use whitewater_raft::message::{Body, Extension};
use whitewater_raft::service::{Envelope, Event, Members, NodeId, Status};

#[derive(Debug, Default)]
pub(super) struct EventChecks {
    /// The term and the sender of the latest message that only a leader sends.
    leader: Option<(Term, NodeId)>,
    reported_leader: Option<NodeId>,
    /// The configuration of the latest event.
    members: Option<Members>,
    /// The step since which each voter has been one in this node's configuration.
    voter_since: BTreeMap<NodeId, u32>,
    /// The latest step in which each peer is known to have been empty.
    empty_at: BTreeMap<NodeId, u32>,
}

impl EventChecks {
    /// `empty_at` is the step that sent the message, if its sender was empty then.
    pub(super) fn on_receive(&mut self, envelope: &Envelope<Command>, empty_at: Option<u32>) {
        let message = envelope.message();
        if matches!(
            message.body,
            Body::AppendEntries { .. }
                | Body::InstallSnapshot(_)
                | Body::Extension(Extension::Piece { .. } | Extension::Heartbeat { .. })
        ) {
            self.leader = Some((message.term, envelope.from()));
        }
        if let Some(step) = empty_at {
            let latest = self.empty_at.entry(envelope.from()).or_default();
            *latest = step.max(*latest);
        }
    }

    /// The number of peers that have been empty since this node started.
    pub(super) fn empty_peer_count(&self) -> usize {
        self.empty_at.len()
    }

    /// Panics if the event is false.
    pub(super) fn check(&mut self, event: &Event, step: u32, status: &Status) {
        let is_true = match event {
            Event::LeaderElected(term, leader) => {
                self.reported_leader = Some(*leader);
                if *leader == status.id {
                    *term <= status.term
                } else {
                    self.leader == Some((*term, *leader))
                }
            }
            Event::LeaderLost(leader) => self.reported_leader.take() == Some(*leader),
            Event::Joined(cluster) => !status.is_empty && *cluster == status.cluster,
            Event::ListedAsVoter(_) | Event::AwaitsFounders(_) | Event::ClusterExists => status.is_empty,
            Event::ElectionStarted(term) => *term <= status.term,
            Event::SnapshotStored(index) => *index <= status.snapshot_index,
            Event::PeerLostState(peer) => self
                .empty_at
                .get(peer)
                .zip(self.voter_since.get(peer))
                .is_some_and(|(empty, voter)| empty >= voter),
            Event::MembersChanged(members) => {
                self.voter_since.retain(|node, _| members.is_voter(*node));
                // The configuration that a node starts with is older than that step.
                let since = if self.members.is_some() { step } else { 0 };
                for voter in members.voters.union(members.outgoing).iter() {
                    self.voter_since.entry(voter).or_insert(since);
                }
                self.members.replace(**members) != Some(**members)
            }
            // Whether a reply counts depends on its sender's storage, which only the node compares.
            Event::PeerUnreachable(_)
            | Event::PeerReachable(_)
            | Event::SnapshotRejected(_)
            | Event::SnapshotTaskLost
            | _ => true,
        };
        assert!(is_true, "the node reports an event that did not happen: {event}");
    }

    /// Panics if an idle node has not reported its configuration.
    pub(super) fn check_idle(&self, members: &Members) {
        assert!(self.members.is_none_or(|reported| reported == *members), "no event reports {members}");
    }
}
