//! Decides whether a longer deadline could help a stalled cluster.

use crate::recording::indexed_trace::{is_positive_reply, is_reply_kind, is_send_of};
use crate::recording::{FrameIndex, Recording};
use crate::why::explainer::{Explainer, LineTopic};
use crate::why::format::format_millis;
use crate::why::liveness::duration::MIN_FAILED_ATTEMPTS;
use crate::why::message_fields::{Message, ReportedFields};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::observe::Role;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::{Record, RecordKind};

const REMEDY: &str = "raise settle_within in whitewater.toml, or with --set";

impl Explainer<'_> {
    /// Adds a line that names `settle_within`, if the cluster may only need more time.
    pub(in crate::why) fn advise_longer_deadline(&mut self, stall: &Finding) {
        // A blamed step, such as a timeout that starts no election, may be part of a design that waits.
        let mut advice =
            self.node_ids().find_map(|node| Some((node, self.advise_on_idle_node(node, stall.at)?)));
        if advice.is_none()
            && !self.has_blamed_step()
            && matches!(stall.stall(), Some(Stall::Recovery | Stall::CatchUp | Stall::Capacity))
        {
            advice = advise_on_slow_progress(self.recording, stall.at);
        }
        if let Some((node, text)) = advice {
            let end = self.recording.frames().len() - 1;
            self.add_step_line(Priority::SLOW_NODE, node, end, "", (LineTopic::Advice, text));
        }
    }

    /// Returns true if `node` is a healthy voter, and nothing is known that keeps a quorum from electing it.
    fn could_win_at_end(&self, node: NodeId) -> bool {
        let mut voters = self.possible_voters_at_end(node);
        // A standing filter shows only in the messages that it drops.
        for (_, record) in self.records(self.recovery_phase_start().unwrap_or(0), usize::MAX) {
            let RecordKind::Dropped(kind) = record.what else { continue };
            let [candidate, voter] =
                if is_reply_kind(kind) { [record.peer, record.node] } else { [record.node, record.peer] };
            if candidate == node && kind.standard_name().contains("Vote") {
                voters &= !voter.bit();
            }
        }
        let members = self.recording.state(node, self.recording.frames().len() - 1).members;
        self.is_healthy_at_end(node)
            && self.is_voter_at_end(node)
            && self.is_quorum(QuorumKind::Election, members, voters)
    }

    /// Advises a longer deadline if `node` could win an election, and has had no leader and no part in an election
    /// for a max election timeout of the wait that began at `since`.
    fn advise_on_idle_node(&self, node: NodeId, since: At) -> Option<String> {
        let recording = self.recording;
        let end = recording.frames().len() - 1;
        let now = recording.frames()[end].time;
        let timeout_start =
            now.checked_sub(recording.election_timeout_max).filter(|time| *time > since.time)?;
        let start = recording.frames().partition_point(|frame| frame.time < timeout_start);
        let has_leader =
            self.node_ids().filter(|other| self.are_connected_at_end(node, *other)).any(|other| {
                recording
                    .history(other)
                    .first_frame_where(start, |state| state.up && state.role == Role::Leader)
                    .is_some()
            });
        let last_time = |is_wanted: fn(&Record) -> bool| {
            let record =
                self.records(0, usize::MAX).rfind(|(_, record)| record.node == node && is_wanted(record));
            record.map_or(0, |(_, record)| record.time).max(since.time)
        };
        let last_election = last_time(|record| {
            record.what == RecordKind::Became(Role::Candidate)
                || is_send_of(record, "RequestVote")
                || is_send_of(record, "PreVote")
        });
        // Both of these restart the election timer (figure 2).
        let last_reset = last_time(|record| {
            record.what == RecordKind::Started
                || is_send_of(record, "RequestVote reply") && is_positive_reply(record)
        });
        (!has_leader && last_election.max(last_reset) < timeout_start && self.could_win_at_end(node)).then(|| {
            format!(
                "{node} is up to date enough to win an election, but has started none for {}; if it waits by design, {REMEDY}",
                format_millis(now - last_election)
            )
        })
    }
}

/// Advises a longer deadline if every node that is behind still advanced in the last quarter of the wait that began at
/// `since`, or if that wait was too short to tell. Returns the node that the advice is about.
fn advise_on_slow_progress(recording: &Recording, since: At) -> Option<(NodeId, String)> {
    let now = recording.frames().last()?.time;
    let waited = now.saturating_sub(since.time);
    let span = (waited / 4).max(recording.election_timeout_max);
    let start = recording.frames().partition_point(|frame| frame.time < now.saturating_sub(span));
    let (node, reason) = match advance_of_laggards(recording, start) {
        Some((node, advance)) => {
            (node, format!("{node} still makes progress: in the last {}, {advance}", format_millis(span)))
        }
        None if waited < recording.election_timeout_max.saturating_mul(MIN_FAILED_ATTEMPTS as u64) => {
            (since.node, "the check has waited for less time than a few elections can take".to_owned())
        }
        None => return None,
    };
    Some((node, format!("{reason}; if slow by design, {REMEDY}")))
}

/// The advance of one node that is behind, if one node has led since `start` and all that are behind it have advanced.
fn advance_of_laggards(recording: &Recording, start: FrameIndex) -> Option<(NodeId, String)> {
    let end = recording.frames().len() - 1;
    let leaders = recording.node_ids().filter(|node| recording.state(*node, end).role == Role::Leader);
    let leader = leaders.max_by_key(|node| recording.state(*node, end).term)?;
    let state = recording.state(leader, end);
    if recording.state(leader, start).term != state.term {
        return None;
    }
    let laggards = nodes_in_mask(state.members.all_nodes()).filter(|node| {
        let own = recording.state(*node, end);
        own.up
            && (own.last_applied < state.commit_index
                || recording.last_log_id(*node, end) != recording.last_log_id(leader, end))
    });
    let advances: Option<Vec<_>> =
        laggards.map(|node| Some((node, describe_advance(recording, node, start, end)?))).collect();
    advances?.pop()
}

/// Says how `node` came closer to its leader between two frames, if it did.
fn describe_advance(
    recording: &Recording,
    node: NodeId,
    start: FrameIndex,
    end: FrameIndex,
) -> Option<String> {
    let [before, after] = [start, end].map(|frame| recording.state(node, frame));
    if after.last_applied > before.last_applied {
        return Some(format!("lastApplied rose from {} to {}", before.last_applied, after.last_applied));
    }
    // A follower that only keeps up with new entries does not explain why they are not committed.
    let longest_log = recording.node_ids().map(|node| recording.state(node, start).last_index).max()?;
    if (before.last_index + 1..=longest_log).contains(&after.last_index) {
        return Some(format!("its last index rose from {} to {}", before.last_index, after.last_index));
    }
    // The search for the matching entry and the chunks of a snapshot change nothing until they end.
    let records = recording.trace().records()[recording.trace_len(start)..].iter();
    let arrivals =
        records.filter(|record| record.node == node && matches!(record.what, RecordKind::Received(_)));
    let mut probes = Vec::new();
    let mut chunks = Vec::new();
    let fields = ReportedFields::detect(recording);
    for message in arrivals.map(|record| fields.read(record)) {
        probes.extend(message.prev_index());
        if let Message::InstallSnapshot { chunk, .. } = message {
            chunks.extend(chunk);
        }
    }
    // Messages can overtake each other, or go round in a circle, so the halves are compared by their extremes.
    let (early, late) = chunks.split_at(chunks.len() / 2);
    if let Some((_, to)) = early.iter().max().zip(late.iter().max()).filter(|(from, to)| from < to) {
        return Some(format!("its snapshot advanced from chunk {} to {to}", chunks[0]));
    }
    let (early, late) = probes.split_at(probes.len() / 2);
    let (_, to) = early.iter().min().zip(late.iter().min()).filter(|(from, to)| from > to)?;
    Some(format!("the leader lowered its prevLogIndex from {} to {to}", probes[0]))
}
