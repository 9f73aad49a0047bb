//! Converts entries and snapshots between Whitewater's form and openraft's.
//!
//! The types of openraft implement serde's traits only with a feature that puts bounds on the user's
//! types, so snapshot metadata is encoded here, with nodes as their numbers.

use super::spec::{NodeIdOf, NodeOf, OpenraftSpec};
use crate::client::machine::BoxError;
use crate::protocol::Entry;
use openraft::entry::{FromAppData, RaftEntry};
use openraft::{
    CommittedLeaderId, LogId, Membership, RaftLogId, RaftTypeConfig, SnapshotMeta, StoredMembership,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) type EntryOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::Entry;
pub(super) type LogIdOf<S> = LogId<NodeIdOf<S>>;
pub(super) type MembershipOf<S> = StoredMembership<NodeIdOf<S>, NodeOf<S>>;
pub(super) type MetaOf<S> = SnapshotMeta<NodeIdOf<S>, NodeOf<S>>;

const INITIAL_VOTERS: [u8; 3] = [1, 2, 3];

fn log_id<S: OpenraftSpec>(term: u64, index: u64) -> LogIdOf<S> {
    // `Raft::initialize` writes index 0 before there is a leader.
    let leader = if index == 0 { Default::default() } else { S::node_id(1) };
    LogId::new(CommittedLeaderId::new(term, leader), index)
}

fn membership<S: OpenraftSpec>(voters: &[u8]) -> Membership<NodeIdOf<S>, NodeOf<S>> {
    let nodes: BTreeMap<_, _> = voters.iter().map(|&voter| (S::node_id(voter), S::node(voter))).collect();
    Membership::new(vec![nodes.keys().cloned().collect()], nodes)
}

/// The entry at an index that Whitewater's log skips: the first membership, or a new leader's blank.
pub(super) fn skipped_entry<S: OpenraftSpec>(term: u64, index: u64) -> EntryOf<S> {
    match index {
        0 => RaftEntry::new_membership(log_id::<S>(0, 0), membership::<S>(&INITIAL_VOTERS)),
        _ => RaftEntry::new_blank(log_id::<S>(term, index)),
    }
}

pub(super) fn entry<S: OpenraftSpec>(entry: &Entry) -> Result<EntryOf<S>, BoxError> {
    let log_id = log_id::<S>(entry.term(), entry.index());
    if let Some(voters) = entry.voters() {
        let voters: Vec<u8> = voters.iter().map(|&voter| voter.try_into()).collect::<Result<_, _>>()?;
        return Ok(RaftEntry::new_membership(log_id, membership::<S>(&voters)));
    }
    let command =
        S::decode(entry.command()).map_err(|error| format!("cannot decode the command: {error}"))?;
    let mut converted = EntryOf::<S>::from_app_data(command);
    converted.set_log_id(&log_id);
    Ok(converted)
}

/// A snapshot as it travels between replicas.
pub(super) struct Transfer<S: OpenraftSpec> {
    /// The number of the node that sends it.
    pub(super) source: u64,
    pub(super) meta: MetaOf<S>,
    pub(super) data: Vec<u8>,
}

/// The first line of an encoded [`Transfer`]. A log ID is a term and an index.
#[derive(Serialize, Deserialize)]
struct Header {
    source: u64,
    snapshot_id: String,
    last_log_id: Option<(u64, u64)>,
    membership_log_id: Option<(u64, u64)>,
    voters: Vec<u8>,
}

impl Header {
    fn meta<S: OpenraftSpec>(&self) -> MetaOf<S> {
        let convert = |id: Option<(u64, u64)>| id.map(|(term, index)| log_id::<S>(term, index));
        SnapshotMeta {
            last_log_id: convert(self.last_log_id),
            last_membership: StoredMembership::new(
                convert(self.membership_log_id),
                membership::<S>(&self.voters),
            ),
            snapshot_id: self.snapshot_id.clone(),
        }
    }
}

impl<S: OpenraftSpec> Transfer<S> {
    pub(super) fn encode(&self) -> Result<Vec<u8>, BoxError> {
        let convert = |id: &Option<LogIdOf<S>>| id.as_ref().map(|id| (id.leader_id.term, id.index));
        let number = |id| (1..=u8::MAX).find(|&number| S::node_id(number) == id);
        let header = Header {
            source: self.source,
            snapshot_id: self.meta.snapshot_id.clone(),
            last_log_id: convert(&self.meta.last_log_id),
            membership_log_id: convert(self.meta.last_membership.log_id()),
            voters: self.meta.last_membership.voter_ids().filter_map(number).collect(),
        };
        // The header can express every log ID and membership that the machine was given.
        if header.meta::<S>() != self.meta {
            return Err(format!(
                "the snapshot's meta has a log ID or a membership that is not in the log: {}; \
                 copy both from the applied entries",
                self.meta
            )
            .into());
        }
        Ok([&serde_json::to_vec(&header)?[..], b"\n", &self.data].concat())
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, BoxError> {
        let end = bytes.iter().position(|&byte| byte == b'\n').ok_or("the snapshot has no header")?;
        let header: Header = serde_json::from_slice(&bytes[..end])?;
        Ok(Self { source: header.source, meta: header.meta::<S>(), data: bytes[end + 1..].to_vec() })
    }
}
