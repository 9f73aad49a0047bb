//! Decides whether a longer deadline could help a stalled cluster.

use crate::recording::{FrameIndex, Recording};
use crate::why::format::format_millis;
use crate::why::liveness::duration::MIN_FAILED_ATTEMPTS;
use crate::why::message_fields::{Message, ReportedFields};
use whitewater_check::observe::Role;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::RecordKind;

/// Advises a longer deadline if every node that is behind still advanced in the last quarter of the wait that began at
/// `since`, or if that wait was too short to tell. Returns the node that the advice is about.
pub(in crate::why) fn advise_longer_deadline(recording: &Recording, since: At) -> Option<(NodeId, String)> {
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
    Some((
        node,
        format!("{reason}; if slow by design, raise settle_within in whitewater.toml, or with --set"),
    ))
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
