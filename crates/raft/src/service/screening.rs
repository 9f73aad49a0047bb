//! Decides whether a message may reach the node: it must come from this cluster, and neither side may have lost
//! writes that the other has seen.

use alloc::format;

use crate::features::Time;
use crate::message::{Body, Extension};
use crate::service::Raft;
use crate::service::envelope::Envelope;
use crate::service::error::Error;
use crate::service::identity::SenderStorage;
use crate::service::identity::cluster_id::ClusterName;
use crate::service::identity::stamp::{Note, Stamp};
use crate::service::identity::version::StorageVersion;
use crate::service::state_machine::StateMachine;
use crate::service::storage::Storage;
use crate::types::{NodeId, Role};

/// After how many max election timeouts a node that hears only from another cluster's leader stops.
const FOREIGN_LEADER_TIMEOUTS: Time = 2;

/// Which cluster has addressed this node since it started.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum ClusterContact {
    #[default]
    None,
    ForeignLeaderSince(Time),
    Own,
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Returns true if the node should handle the Raft message in `envelope`.
    #[inline]
    pub(super) fn screen(&mut self, envelope: &Envelope<M::Command>) -> Result<bool, Error> {
        match envelope.stamp() {
            Some(stamp) if self.is_empty() => {
                self.receive_while_empty(envelope.from(), stamp).map(|()| false)
            }
            Some(stamp) => self.screen_stamped(envelope, stamp),
            // Only a node without an identity sends no stamp.
            None => Err(Error::WrongCluster { from: envelope.from() }),
        }
    }

    fn screen_stamped(&mut self, envelope: &Envelope<M::Command>, stamp: &Stamp) -> Result<bool, Error> {
        let (from, message) = (envelope.from(), envelope.message());
        // An empty node need not know its cluster yet.
        if stamp.cluster != self.cluster() && (stamp.cluster.is_some() || stamp.sender.is_some()) {
            self.on_foreign_message(envelope);
            return Err(Error::WrongCluster { from });
        }
        let (Some(sender), Some(identity)) = (&stamp.sender, &mut self.driver.persistence.identity) else {
            if let Some(Note::JoinRequest { run_id }) = stamp.note {
                self.receive_join_request(from, run_id, stamp.recipient);
            }
            return Ok(false);
        };
        self.cluster_contact = ClusterContact::Own;
        if identity.has_lost_writes(stamp) {
            identity.metadata.outdated_by = Some(from);
            // The node stops either way. If the verdict cannot be stored, a peer repeats it after a restart.
            _ = self.driver.persistence.save_metadata();
            self.driver.stop(Error::OutdatedStorage { reported_by: from });
            return Ok(false);
        }
        // A node of an earlier term may take this node for its predecessor with the same ID.
        // A reply to a pre-vote is not binding, and keeps its sender's term: dropping it could prevent every election.
        let is_pre_vote_reply = matches!(message.body, Body::Extension(Extension::PreVoteReply { .. }));
        let concerns_this_node = message.term >= identity.admission_term() || is_pre_vote_reply;
        let is_raft_message = !matches!(message.body, Body::Extension(Extension::StorageCheck));
        if self.observe_version(from, sender) == SenderStorage::Outdated {
            // The stamp of the reply stops the sender. A reply to a check could be answered in turn, endlessly.
            if is_raft_message {
                self.send_note(from, None);
            }
            return Ok(false);
        }
        if let Some(Note::Versions(versions)) = &stamp.note {
            versions.iter().for_each(|(peer, version)| _ = self.observe_version(*peer, version));
        }
        Ok(is_raft_message && concerns_this_node)
    }

    fn observe_version(&mut self, peer: NodeId, version: &StorageVersion) -> SenderStorage {
        let identity = self.driver.persistence.identity.as_mut();
        let storage = identity.map_or(SenderStorage::Consistent, |identity| identity.observe(peer, version));
        // The new node has none of the entries that its predecessor acknowledged.
        if storage == SenderStorage::Replaced && self.node.progress(peer).is_some() {
            self.node.reset_progress(peer, self.node.log().last_index());
        }
        storage
    }

    /// Stops the node if it appears to run on another cluster's storage. A node that has heard from its own cluster,
    /// or is configured for it, never stops, so that a stray cluster cannot take down a healthy one.
    fn on_foreign_message(&mut self, envelope: &Envelope<M::Command>) {
        if !(self.settings.rules.yields_to_other_cluster)(self.settings.cluster.is_some()) {
            return;
        }
        let is_from_leader = matches!(
            envelope.message().body,
            Body::AppendEntries { .. } | Body::InstallSnapshot(_) | Body::Extension(Extension::Piece { .. })
        );
        // A leader without a cluster ID is normal while the nodes are restarted one by one to give them one.
        if !is_from_leader || envelope.cluster().is_none() || self.node.role() == Role::Leader {
            return;
        }
        let (now, timeout) = (self.driver.timers.now, self.node.features.election_timeout_max);
        match self.cluster_contact {
            ClusterContact::None => self.cluster_contact = ClusterContact::ForeignLeaderSince(now),
            ClusterContact::ForeignLeaderSince(since) if now - since >= FOREIGN_LEADER_TIMEOUTS * timeout => {
                let (own, foreign) = (ClusterName(self.cluster()), ClusterName(envelope.cluster()));
                self.driver.stop(Error::WrongStorage(format!(
                    "the storage belongs to {own}, but only {}, the leader of {foreign}, talks to this node; \
                     if the storage is the right one, as after a forced recovery, configure the node with its cluster ID; \
                     otherwise start it from its own storage, or with an empty one to join {foreign}",
                    envelope.from()
                )));
            }
            ClusterContact::ForeignLeaderSince(_) | ClusterContact::Own => {}
        }
    }

    /// Stores the peers' versions if no write has done so for an election timeout. Otherwise a cluster that is
    /// stopped while idle would forget its last write, and miss a backup that lacks only that one.
    #[inline]
    pub(super) fn save_versions_when_idle(&mut self) {
        let (persistence, now) = (&mut self.driver.persistence, self.driver.timers.now);
        if !persistence.identity.as_ref().is_some_and(|identity| identity.has_unsaved_versions) {
            self.versions_unsaved_since = None;
        } else if now - *self.versions_unsaved_since.get_or_insert(now)
            >= self.node.features.election_timeout_max
        {
            self.versions_unsaved_since = None;
            self.driver.run_unless_stopped(|driver| driver.persistence.save_metadata());
        }
    }
}
