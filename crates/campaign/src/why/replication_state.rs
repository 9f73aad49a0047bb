//! Explains why a leader believes that a follower has entries that it lacks.

use crate::recording::Moment;
use crate::recording::indexed_trace::{is_granted, is_sent, receives};
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::format_message;
use crate::why::priority::Priority;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::{DiskState, RecordKind};

impl Explainer<'_> {
    /// Returns true, and blames the step, if a leader's final matchIndex is one that the peer has neither
    /// acked nor reached.
    pub(super) fn check_unacked_match_index(&mut self, leader: NodeId, peer: NodeId) -> bool {
        let recording = self.recording;
        let Some((moment, index)) = recording.last_match_index(leader, peer) else { return false };
        let Some((pos, event)) = recording.step_event(leader, moment) else { return false };
        let has_reached = recording.history(peer).first_where(0, |state| state.last_index >= index).is_some();
        if has_reached || !self.has_ack_data() || self.last_ack(leader, peer, index).is_some() {
            return false;
        }
        let text = format!(
            "{leader} advances matchIndex for {peer} to {index}{}, although {peer} has not acked that index",
            self.describe_trigger(leader, moment)
        );
        self.blame_at(pos, "§5.3", text);
        let sends_to_peer = recording
            .trace()
            .step_records(event.step)
            .filter(|(_, record)| is_sent(record) && record.peer == peer);
        self.add_message_losses(sends_to_peer.map(|(pos, _)| pos).collect());
        true
    }

    /// The position at which a leader last received an ack of at least this index from a peer.
    fn last_ack(&self, leader: NodeId, peer: NodeId, index: Index) -> Option<usize> {
        let ack = self.records(0, usize::MAX).rfind(|(_, record)| {
            (record.node, record.peer) == (leader, peer)
                && receives(record, "AppendEntries reply")
                && is_granted(record)
                && record.event().log_index() >= index
        });
        ack.map(|(pos, _)| pos)
    }

    /// The committed entry that had removed a node before its disk was wiped, and a node that holds it.
    fn removal_before_wipe(&self, node: NodeId, wipe: usize) -> Option<(NodeId, Index)> {
        let moment = self.recording.moment_before(wipe);
        let commit_index = |holder| self.recording.state(holder, moment).commit_index;
        let holder = self.node_ids().max_by_key(|holder| commit_index(*holder))?;
        let newest_first = self.config_entries(holder, moment).into_iter().rev();
        let (index, _) = newest_first.take_while(|(_, members)| !is_member(*members, node)).last()?;
        (index <= commit_index(holder)).then_some((holder, index))
    }

    /// Returns true if a node was not a member when its disk was wiped. Adds lines for the configuration
    /// entries that removed it and added it again.
    pub(super) fn report_replaced_disk(&mut self, node: NodeId, wipe: usize) -> bool {
        let Some((holder, removal_index)) = self.removal_before_wipe(node, wipe) else { return false };
        self.add_config_append(holder, removal_index, self.recording.moment_before(wipe));
        let text = format!("{node}'s disk is replaced with an empty one while it is not a member");
        self.add_line(Priority::DISK_LOSS, wipe, "", (Topic::Crash, text));
        let last_moment = self.recording.moments().len() - 1;
        let readdition = self.node_ids().find_map(|holder| {
            let mut configs = self.config_entries(holder, last_moment).into_iter();
            Some((
                holder,
                configs.find(|(index, members)| *index > removal_index && is_member(*members, node))?.0,
            ))
        });
        readdition.into_iter().for_each(|(holder, index)| self.add_config_append(holder, index, last_moment));
        true
    }

    /// Blames a leader that keeps nextIndex above an index that the peer acked, if that ack predates the
    /// replacement of the peer's disk.
    pub(super) fn check_ack_from_replaced_disk(
        &mut self,
        leader: NodeId,
        peer: NodeId,
        index: Index,
        last_moment: Moment,
    ) {
        let recording = self.recording;
        let Some(ack) = self.last_ack(leader, peer, index) else { return };
        let send_pos = recording.trace().send_pos(ack).unwrap_or(ack);
        let wipe = self.last_record(peer, RecordKind::Disk(DiskState::Wiped), send_pos, usize::MAX);
        let Some(wipe) = wipe.filter(|wipe| self.report_replaced_disk(peer, *wipe)) else { return };
        let since = recording
            .history(leader)
            .true_since(last_moment, |state| state.role == Role::Leader && is_member(state.members, peer));
        let added_at = since.and_then(|since| self.steps_of(leader).find(|moment| *moment >= since));
        let Some(added_at) = added_at.filter(|added_at| recording.trace_len(*added_at) > wipe) else {
            return;
        };
        if ack < recording.trace_len(added_at) {
            let text = format!("{leader} adds {peer} again, but still relies on an ack from its old disk");
            self.blame_step(leader, added_at, "§5.3", text);
        } else {
            let text = format!(
                "{leader} receives {peer}'s {}, sent before its disk was replaced",
                format_message(self.record(ack))
            );
            self.add_line(Priority::DISK_LOSS, ack, "", (Topic::Start, text));
        }
    }
}

fn is_member(members: Membership, node: NodeId) -> bool {
    members.all_nodes() & node.bit() != 0
}
