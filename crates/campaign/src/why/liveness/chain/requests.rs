//! The links that every request has: it carries its sender's term, and it gets a reply.

use super::{Chain, Detail, MissingLink};
use crate::recording::indexed_trace::{is_receipt_of, is_reply_kind, is_send_of, is_sent};
use crate::why::format::{format_millis, format_nodes, message_name};
use std::collections::BTreeMap;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

/// The names of the RPC requests to which the receiver must reply.
const RPC_REQUEST_NAMES: [&str; 5] =
    ["AppendEntries", "InstallSnapshot", "Heartbeat", "RequestVote", "PreVote"];

impl Chain<'_> {
    /// Finds a node whose requests to running nodes keep carrying an earlier term than its own, so that they are rejected (§5.1).
    pub(super) fn term_of_requests(&self, node: NodeId) -> Option<MissingLink> {
        let own_term = |pos: usize| self.recording.state(node, self.recording.frame_before(pos)).term;
        let is_up = |peer| self.recording.state(peer, self.end).up;
        let pos = RPC_REQUEST_NAMES.into_iter().find_map(|name| {
            // Term 0 means that the message does not expose its term, and the trace saturates a very large one.
            self.first_lasting_miss(node, self.since, &|pos, record| {
                (is_send_of(record, name) && is_up(record.peer))
                    .then(|| (1..u32::MAX).contains(&record.term) && Term::from(record.term) < own_term(pos))
            })
        })?;
        let request = self.run.record_at(pos);
        let mut text = format!(
            "{node} is in term {}, but sends {} this and every later {} with an earlier term ({})",
            own_term(pos),
            request.peer,
            message_name(request),
            request.term
        );
        // A node that makes one call at a time waits for those that get no reply.
        let is_futile_call = |call: &&Record| {
            (call.node, call.term, call.what.message()) == (node, request.term, request.what.message())
                && is_sent(call)
                && call.step < request.step
                && !is_up(call.peer)
        };
        let calls = Vec::from_iter(self.recording.trace().records()[..pos].iter().filter(is_futile_call));
        if let Some(first) = calls.first() {
            let peers = format_nodes(calls.iter().fold(0, |peers, call| peers | call.peer.bit()));
            let delay = format_millis(request.time - first.time);
            text += &format!(
                ", {delay} after calling nodes that are down ({peers}); requests must go out in parallel"
            );
        }
        Some(MissingLink::new(pos, "§5.1", text))
    }

    /// Finds a node that keeps ignoring one kind of request from a peer.
    pub(super) fn replies(&self, node: NodeId) -> Option<MissingLink> {
        let mut unanswered_requests: BTreeMap<(NodeId, &str), Vec<usize>> = BTreeMap::new();
        for (pos, record) in
            self.run.records(self.since, usize::MAX).filter(|(_, record)| record.node == node)
        {
            if let Some(rpc_name) =
                RPC_REQUEST_NAMES.into_iter().find(|rpc_name| is_receipt_of(record, rpc_name))
            {
                unanswered_requests.entry((record.peer, rpc_name)).or_default().push(pos);
            } else if is_sent(record)
                && !RPC_REQUEST_NAMES.iter().any(|rpc_name| is_send_of(record, rpc_name))
            {
                // If this message is sent while handling a request, it answers only that kind of request. Otherwise
                // assume that it answers all of the peer's requests.
                let event = self.recording.trace().step_start(record.step).map(|(_, event)| event);
                let answered_rpc = RPC_REQUEST_NAMES
                    .into_iter()
                    .find(|rpc_name| event.is_some_and(|event| is_receipt_of(event, rpc_name)));
                unanswered_requests.retain(|(peer, rpc_name), _| {
                    *peer != record.peer
                        || answered_rpc.is_some_and(|answered_name| answered_name != *rpc_name)
                });
            }
        }
        for ((_, rpc_name), mut positions) in unanswered_requests {
            positions.retain(|pos| match rpc_name.ends_with("Vote") {
                true => self.should_grant_vote(*pos),
                false => {
                    Term::from(self.run.record_at(*pos).term)
                        >= self.recording.state(node, self.recording.frame_before(*pos)).term
                }
            });
            // Ignore requests that arrived while the node had unsynced writes, because the reply may be waiting
            // for an fsync in the background.
            let syncs_in_background =
                self.run.first_record_pos(node, RecordKind::Durable, 0, usize::MAX).is_some();
            positions.retain(|pos| !syncs_in_background || self.are_writes_synced(node, *pos));
            if let Some(first_pos) = self.run.first_of_sustained_failures(&positions) {
                let request = self.run.record_at(first_pos);
                let decision = format!(
                    "{node} replies neither to {}'s {} nor to later ones",
                    request.peer,
                    self.run.fields.format_message(request)
                );
                let text = format!("{decision}{}", self.run.unknown_sender_clause(first_pos));
                return Some(match rpc_name {
                    // A voter may deny a request by ignoring it.
                    "RequestVote" | "PreVote" => {
                        MissingLink::new(first_pos, "§5.2", text).with(Detail::Vote(decision))
                    }
                    "InstallSnapshot" => MissingLink::new(first_pos, "figure 13", text),
                    _ => MissingLink::new(first_pos, "§5.3", text),
                });
            }
        }
        None
    }

    /// Finds a node in a later term that keeps ignoring its leader, which so never learns of that term (§5.1).
    pub(super) fn later_term(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let own_term = |pos: usize| self.recording.state(peer, self.recording.frame_before(pos)).term;
        let pos = self.first_lasting_miss(peer, self.since, &|pos, record| {
            if record.peer != leader {
                None
            } else if is_sent(record) && record.what.message().is_some_and(is_reply_kind) {
                Some(false)
            } else {
                (is_receipt_of(record, "AppendEntries") || is_receipt_of(record, "Heartbeat"))
                    .then(|| Term::from(record.term) < own_term(pos))
            }
        })?;
        let text = format!(
            "{peer} is in term {}, but rejects neither {leader}'s {} nor later ones; a rejection would tell {leader} of that term",
            own_term(pos),
            self.run.fields.format_message(self.run.record_at(pos))
        );
        Some(MissingLink::new(pos, "§5.1", text))
    }

    fn are_writes_synced(&self, node: NodeId, pos: usize) -> bool {
        self.run.last_record_pos(node, RecordKind::Wrote, 0, pos)
            <= self.run.last_record_pos(node, RecordKind::Synced, 0, pos)
    }
}
