//! Builds and reads the log IDs, entries and snapshot metadata of openraft 0.10.

use super::spec::{CommandOf, ConfigOf, OpenraftSpec};
use super::values;
use openraft_0_10::entry::RaftEntry;
use openraft_0_10::type_config::alias;

pub(super) type EntryOf<S> = alias::EntryOf<ConfigOf<S>>;
pub(super) type LogIdOf<S> = alias::LogIdOf<ConfigOf<S>>;
pub(super) type MembershipOf<S> = alias::StoredMembershipOf<ConfigOf<S>>;
pub(super) type MetaOf<S> = alias::SnapshotMetaOf<ConfigOf<S>>;

pub(super) fn log_id<S: OpenraftSpec>(term: u64, index: u64) -> LogIdOf<S> {
    values::log_id::<S::Config>(S::node_id(1), term, index)
}

pub(super) fn term<S: OpenraftSpec>(id: &LogIdOf<S>) -> u64 {
    values::term::<S::Config>(&S::node_id(1), id)
}

pub(super) fn command_entry<S: OpenraftSpec>(id: LogIdOf<S>, command: CommandOf<S>) -> EntryOf<S> {
    RaftEntry::new_normal(id, command)
}

pub(super) fn membership_entry<S: OpenraftSpec>(id: LogIdOf<S>, voters: &[u8]) -> EntryOf<S> {
    S::membership_entry(id, voters.iter().map(|&voter| (S::node_id(voter), S::node(voter))).collect())
}

pub(super) fn id_of<S: OpenraftSpec>(entry: &EntryOf<S>) -> LogIdOf<S> {
    entry.log_id()
}

pub(super) fn membership_in<S: OpenraftSpec>(entry: &EntryOf<S>) -> Option<MembershipOf<S>> {
    values::membership_in::<S::Config>(entry)
}

pub(super) fn membership_text<S: OpenraftSpec>(membership: &MembershipOf<S>) -> String {
    membership.to_string()
}

pub(super) fn meta<S: OpenraftSpec>(
    last_log_id: Option<LogIdOf<S>>,
    last_membership: MembershipOf<S>,
    _snapshot_id: &str,
) -> MetaOf<S> {
    MetaOf::<S> { last_log_id, last_membership }
}

/// Snapshots have no ID in this version.
pub(super) fn snapshot_id<S: OpenraftSpec>(_: &MetaOf<S>) -> &str {
    ""
}
