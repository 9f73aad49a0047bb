//! Builds and reads the log IDs, entries and snapshot metadata of openraft 0.9.

use super::spec::{CommandOf, NodeIdOf, NodeOf, OpenraftSpec};
use openraft::entry::{FromAppData, RaftEntry, RaftPayload};
use openraft::{
    CommittedLeaderId, LogId, Membership, MessageSummary, RaftLogId, RaftTypeConfig, SnapshotMeta,
    StoredMembership,
};
use std::collections::BTreeMap;

pub(super) type EntryOf<S> = <<S as OpenraftSpec>::Config as RaftTypeConfig>::Entry;
pub(super) type LogIdOf<S> = LogId<NodeIdOf<S>>;
pub(super) type MembershipOf<S> = StoredMembership<NodeIdOf<S>, NodeOf<S>>;
pub(super) type MetaOf<S> = SnapshotMeta<NodeIdOf<S>, NodeOf<S>>;

pub(super) fn log_id<S: OpenraftSpec>(term: u64, index: u64) -> LogIdOf<S> {
    // `Raft::initialize` writes index 0 before there is a leader.
    let leader = if index == 0 { Default::default() } else { S::node_id(1) };
    LogId::new(CommittedLeaderId::new(term, leader), index)
}

pub(super) fn term<S: OpenraftSpec>(id: &LogIdOf<S>) -> u64 {
    id.leader_id.term
}

pub(super) fn command_entry<S: OpenraftSpec>(id: LogIdOf<S>, command: CommandOf<S>) -> EntryOf<S> {
    let mut entry = EntryOf::<S>::from_app_data(command);
    entry.set_log_id(&id);
    entry
}

pub(super) fn membership_entry<S: OpenraftSpec>(id: LogIdOf<S>, voters: &[u8]) -> EntryOf<S> {
    let nodes: BTreeMap<_, _> = voters.iter().map(|&voter| (S::node_id(voter), S::node(voter))).collect();
    RaftEntry::new_membership(id, Membership::new(vec![nodes.keys().cloned().collect()], nodes))
}

pub(super) fn id_of<S: OpenraftSpec>(entry: &EntryOf<S>) -> LogIdOf<S> {
    entry.get_log_id().clone()
}

pub(super) fn membership_in<S: OpenraftSpec>(entry: &EntryOf<S>) -> Option<MembershipOf<S>> {
    Some(StoredMembership::new(Some(id_of::<S>(entry)), entry.get_membership()?.clone()))
}

pub(super) fn membership_text<S: OpenraftSpec>(membership: &MembershipOf<S>) -> String {
    membership.summary()
}

pub(super) fn meta<S: OpenraftSpec>(
    last_log_id: Option<LogIdOf<S>>,
    last_membership: MembershipOf<S>,
    snapshot_id: &str,
) -> MetaOf<S> {
    SnapshotMeta { last_log_id, last_membership, snapshot_id: snapshot_id.to_owned() }
}

pub(super) fn snapshot_id<S: OpenraftSpec>(meta: &MetaOf<S>) -> &str {
    &meta.snapshot_id
}
