//! Explains a follower that never catches up because its leader sends it only heartbeats.

use crate::recording::indexed_trace::is_sent;
use crate::recording::node_history::NodeState;
use crate::why::explainer::Explainer;
use crate::why::facts::Fact::{AtEnd, Does, NeverSince};
use crate::why::facts::{Act, State, say};
use crate::why::format::format_message;
use crate::why::liveness::stalled_cluster::STALL_ELECTION_TIMEOUTS;
use crate::why::priority::Priority;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Blames a leader that has long sent only heartbeats to a follower that accepts them, although their prevLogIndex
    /// shows that the follower lacks entries. A leader must retry until the follower has them (§5.3).
    pub(super) fn check_only_heartbeats(&mut self, leader: NodeId, peer: NodeId) -> bool {
        let (recording, last_time_point) = (self.recording, self.recording.moments().len() - 1);
        let is_leader = |state: &NodeState| state.role == Role::Leader;
        let Some(leads_since) = recording.history(leader).state_matches_since(last_time_point, is_leader)
        else {
            return false;
        };
        let start_pos = recording.trace_len(leads_since.saturating_sub(1));
        let is_to_peer = |record: &Record| is_sent(record) && (record.node, record.peer) == (leader, peer);
        let last_data = self.records(start_pos, usize::MAX).rfind(|(_, record)| {
            let payload = record.event().payload();
            is_to_peer(record)
                && matches!(
                    payload,
                    Some(Payload::AppendEntries { entries: 1.., .. } | Payload::InstallSnapshot { .. })
                )
        });
        let peer_last_index = recording.state(peer, last_time_point).last_index;
        let mut records = self.records(last_data.map_or(start_pos, |(pos, _)| pos + 1), usize::MAX);
        let idle_heartbeat = records.find(|(pos, record)| {
            let Some(Payload::AppendEntries { prev_log_index, .. }) = record.event().payload() else {
                return false;
            };
            let last_index = || recording.state(leader, recording.moment_before(*pos)).last_index;
            is_to_peer(record) && peer_last_index.max(Index::from(prev_log_index)) < last_index()
        });
        let Some((pos, _)) = idle_heartbeat else { return false };
        // A follower that is busy with a snapshot may need that long.
        let idle_time = self.inbox_idle_time(peer, recording.moment_before(pos), last_time_point);
        if idle_time <= STALL_ELECTION_TIMEOUTS * recording.election_timeout_min() {
            return false;
        }
        let text = say!(
            "{leader} sends {peer} heartbeats from here on, but no entries or snapshot, although {peer}'s log {} at the end",
            AtEnd(peer, State::LogEnd(recording.last_log_id(peer, last_time_point)))
        );
        self.blame_record(pos, "§5.3", text.stating(NeverSince(Act::SendsDataTo(peer), pos)));
        if let Some((data_pos, data)) = last_data {
            let is_arrival = |pos: usize| recording.trace().send_pos(pos) == Some(data_pos);
            let is_received = self.records(data_pos, usize::MAX).any(|(pos, record)| {
                record.node == peer && matches!(record.what, RecordKind::Received(_)) && is_arrival(pos)
            });
            let fate = if is_received { "receives" } else { "never receives" };
            let text = say!("{leader} sends {} to {peer}, which {fate} it", format_message(data));
            self.add_line(Priority::SNAPSHOT_SENT, data_pos, "", text.stating(Does(Act::SendsDataTo(peer))));
        }
        true
    }
}
