//! A snapshot as the adapter stores it.
//!
//! A snapshot's data stands in for the state. Each chunk names its snapshot and its place in it, so that the simulator can
//! check the file that a follower assembles.

use super::convert::{to_log_id, to_raft_members, to_sim_members, to_sim_position, to_words};
use super::{LogId, StoredMembership};
use whitewater_check::membership::Membership;
use whitewater_sim::contract_types::{Snapshot, StateName};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Replica;

/// The bytes of four words: the state, the snapshot's last index, the chunk's number and the number of chunks.
pub(super) const CHUNK_LEN: usize = 32;

/// How far a state machine has got. After a restart, that is the snapshot, so the later entries are applied again.
#[derive(Clone, Debug, Default)]
pub(super) struct Applied {
    pub(super) log_id: Option<LogId>,
    pub(super) members: StoredMembership,
}

/// A snapshot, or by default the lack of one.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredSnapshot {
    pub(super) applied: Applied,
    pub(super) state: StateName,
}

impl StoredSnapshot {
    /// Reads what [`Self::attach_members`] has stored.
    pub(super) fn load(snapshot: Snapshot, effects: &Effects<'_, impl Replica>) -> Self {
        let [voters, outgoing, learners, index, term] = to_words(effects.attached(snapshot.state));
        let members = to_raft_members(Membership { voters, outgoing, learners });
        let members = StoredMembership::new(Some(to_log_id(index, term)), members);
        let log_id = Some(to_log_id(snapshot.last_index, snapshot.last_term));
        Self { applied: Applied { log_id, members }, state: snapshot.state }
    }

    pub(super) fn attach_members(&self, effects: &mut Effects<'_, impl Replica>) {
        let Membership { voters, outgoing, learners } = to_sim_members(self.applied.members.membership());
        let (index, term) = to_sim_position(*self.applied.members.log_id());
        let words = [voters, outgoing, learners, index, term];
        effects.attach(self.state, words.map(u64::to_le_bytes).as_flattened());
    }

    pub(super) fn to_sim(&self) -> Snapshot {
        let (last_index, last_term) = to_sim_position(self.applied.log_id);
        Snapshot { last_index, last_term, state: self.state }
    }

    pub(super) fn to_file(&self, chunk_count: u64) -> Vec<u8> {
        let last_index = self.to_sim().last_index;
        let words = (1..=chunk_count).flat_map(|number| [self.state.0, last_index, number, chunk_count]);
        words.flat_map(u64::to_le_bytes).collect()
    }
}
