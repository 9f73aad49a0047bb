//! A member's view of its own storage and of its peers': stamps outgoing messages, and checks incoming ones.

pub(super) mod cluster_id;
pub(super) mod metadata;
pub(super) mod stamp;
pub(super) mod version;

use alloc::vec::Vec;

use crate::features::Time;
use crate::service::identity::metadata::Metadata;
use crate::service::identity::stamp::{Note, Stamp};
use crate::service::identity::version::StorageVersion;
use crate::service::rules::ServiceRules;
use crate::types::{Index, NodeId, Term};

/// What the version in a message says about its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SenderStorage {
    /// It continues what was seen before, or the message was delayed.
    Consistent,
    /// The sender is a new node with the ID of an earlier one.
    Replaced,
    /// The sender has lost writes, or has been replaced since it sent the message.
    Outdated,
}

#[derive(Debug)]
pub(super) struct Identity {
    pub(super) metadata: Metadata,
    pub(super) rules: ServiceRules,
    run_id: u64,
    /// Messages carry only a durable version, because a crash may legitimately lose a later one.
    durable_version: StorageVersion,
    /// Whether a peer's version has advanced since the metadata was last written.
    pub(super) has_unsaved_versions: bool,
    /// For each node ID, the time from which a leader's next message to it carries all versions.
    next_gossip_times: Vec<Time>,
    encoded: Vec<u8>,
}

impl Identity {
    /// `metadata` must be durable, or be written before the next message.
    pub(super) fn new(metadata: Metadata, run_id: u64, rules: ServiceRules) -> Self {
        Self {
            durable_version: metadata.version,
            metadata,
            rules,
            run_id,
            has_unsaved_versions: false,
            next_gossip_times: Vec::new(),
            encoded: Vec::new(),
        }
    }

    pub(super) fn count_write(&mut self) {
        self.metadata.version.advance(self.run_id);
    }

    pub(super) fn encode(&mut self) -> &[u8] {
        self.has_unsaved_versions = false;
        self.metadata.encode(&mut self.encoded);
        &self.encoded
    }

    pub(super) fn on_synced(&mut self) {
        self.durable_version = self.metadata.version;
    }

    pub(super) fn stamp(&self, to: NodeId, note: Option<Note>) -> Stamp {
        let recipient = self.metadata.peers.iter().find(|(peer, _)| *peer == to).map(|(_, version)| *version);
        Stamp { cluster: self.metadata.cluster, sender: Some(self.durable_version), recipient, note }
    }

    /// Puts the latest durable version into a stamp, unless that is from the time when the storage was empty.
    #[inline]
    pub(super) fn refresh(&self, stamp: &mut Stamp) {
        stamp.sender.iter_mut().for_each(|version| *version = self.durable_version);
    }

    /// Returns all known versions for a leader's message to `to`, at most once per `interval`.
    pub(super) fn gossip(&mut self, to: NodeId, now: Time, interval: Time) -> Option<Note> {
        let slot = usize::from(to.0);
        if slot >= self.next_gossip_times.len() {
            self.next_gossip_times.resize(slot + 1, 0);
        }
        (now >= self.next_gossip_times[slot]).then(|| {
            self.next_gossip_times[slot] = now.saturating_add(interval);
            Note::Versions(self.metadata.peers.iter().copied().filter(|(peer, _)| *peer != to).collect())
        })
    }

    /// Returns true if this node's storage lacks a write that the sender has seen.
    pub(super) fn has_lost_writes(&self, stamp: &Stamp) -> bool {
        stamp.recipient.is_some_and(|seen| !self.metadata.version.includes(&seen, &self.rules))
    }

    /// Compares a version of `peer` with the latest one seen, and keeps it if it is a successor.
    pub(super) fn observe(&mut self, peer: NodeId, version: &StorageVersion) -> SenderStorage {
        let peers = &mut self.metadata.peers;
        let Some((_, seen)) = peers.iter_mut().find(|(known_peer, _)| *known_peer == peer) else {
            peers.push((peer, *version));
            self.has_unsaved_versions = true;
            return SenderStorage::Consistent;
        };
        let is_same_node = version.admission == seen.admission;
        if version.includes(seen, &self.rules) {
            self.has_unsaved_versions |= version.write_count != seen.write_count || !is_same_node;
            *seen = *version;
            if is_same_node { SenderStorage::Consistent } else { SenderStorage::Replaced }
        } else if is_same_node && !seen.is_forked && seen.includes(version, &self.rules) {
            // A backup that has not written yet looks like a delayed message. The stamp of the reply stops it.
            SenderStorage::Consistent
        } else {
            // Either version may be the delayed one, but whichever the peer has now lacks a write of the other.
            self.has_unsaved_versions |= is_same_node && !seen.is_forked;
            seen.is_forked |= is_same_node;
            SenderStorage::Outdated
        }
    }

    /// Where the leader's log ended when it admitted this node.
    pub(super) fn log_at_admission(&self) -> (Term, Index) {
        (self.admission_term(), self.metadata.admission_index)
    }

    pub(super) fn admission_term(&self) -> Term {
        self.metadata.version.admission.0
    }
}
