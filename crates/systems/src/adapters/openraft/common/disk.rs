//! Stores openraft's vote and log IDs on the simulated disk, and recovers a node from that disk.

use super::convert::{to_leader_id, to_log_entry, to_log_id, to_sim_term, to_words};
use super::io::IoState;
use super::snapshot::StoredSnapshot;
use super::{LogId, Vote};
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;
use whitewater_sim::contract_types::HardState;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Replica, StartState};

pub(super) const COMMIT_KEY: &str = "committed";
/// The simulated log cannot start beyond its snapshot. So a purge beyond it is stored as a value.
pub(super) const PURGE_KEY: &str = "purged";

/// Rebuilds openraft's vote, snapshot and log from the simulated disk.
pub(super) fn recover(
    start_state: &StartState<'_>,
    initial_members: Membership,
    effects: &mut Effects<'_, impl Replica>,
) -> IoState {
    let HardState { term, vote } = start_state.hard_state;
    let vote = vote.map(|_| Vote { leader_id: to_leader_id(term), committed: effects.kept() == [1] });
    let mut snapshot = StoredSnapshot::default();
    if start_state.snapshot.last_index > 0 {
        effects.restore(start_state.snapshot);
        snapshot = StoredSnapshot::load(start_state.snapshot, effects);
    }
    // openraft would claim the missing entries, and stop when it has to apply them. The checks cannot follow such a log.
    assert!(
        load_log_id(PURGE_KEY, effects) <= snapshot.applied.log_id,
        "openraft purged its log before it stored the snapshot, and a crash has left it with neither"
    );
    let entries = (start_state.snapshot.last_index + 1..).zip(start_state.log);
    IoState {
        commit: load_log_id(COMMIT_KEY, effects),
        log: entries.map(|(index, entry)| to_log_entry(index, entry, initial_members)).collect(),
        last_purged: snapshot.applied.log_id,
        applied: snapshot.applied.clone(),
        snapshot,
        vote,
        // Request IDs start at the current time, so that IDs from before a crash are not reused.
        last_request_id: effects.clock(),
        ..IoState::default()
    }
}

pub(super) fn save_vote(vote: Vote, effects: &mut Effects<'_, impl Replica>) {
    let voted_for = NodeId(vote.leader_id.node_id as u8);
    effects.keep(&[vote.committed.into()]);
    effects.write(Some(HardState { term: to_sim_term(&vote.leader_id), vote: Some(voted_for) }), None);
    effects.sync();
}

pub(super) fn save_log_id(key: &str, log_id: LogId, effects: &mut Effects<'_, impl Replica>) {
    let words = [log_id.index + 1, to_sim_term(&log_id.leader_id)];
    effects.set_value(key, Some(words.map(u64::to_le_bytes).as_flattened()));
    effects.write(None, None);
    effects.sync();
}

fn load_log_id(key: &str, effects: &Effects<'_, impl Replica>) -> Option<LogId> {
    let [index, term] = to_words(effects.stored_values().find(|(name, _)| *name == key)?.1);
    Some(to_log_id(index, term))
}
