//! Converts nodes, commands, entries and messages between simulator types and the line protocol.

use crate::program::errors::fail_step;
use crate::program::link::cluster_size;
use crate::program::protocol::{self, Members, Sent};
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry, NodeId};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contract_types::{Snapshot, StateName};

/// The highest client number. Commands with higher numbers encode configurations.
const MAX_CLIENT: u32 = 1 << 23;

pub(super) fn encode_node(node: NodeId) -> u8 {
    node.0 + 1
}

pub(super) fn decode_node(id: u8) -> NodeId {
    let node_count = cluster_size();
    if !(1..=node_count).contains(&id) {
        fail_step(format!(
            "invalid node {id}; node IDs start at 1, and the last in this cluster is {node_count}"
        ));
    }
    NodeId(id - 1)
}

/// Formats a command as in traces: client 1's fifth request is `c1#5`.
pub(super) fn encode_command(command: Command) -> String {
    format!("c{}#{}", command.client() + 1, command.serial())
}

pub(super) fn decode_command(text: &str) -> Command {
    let parts = text.strip_prefix('c').and_then(|text| text.split_once('#'));
    let numbers =
        parts.and_then(|(client, serial)| Some((client.parse::<u32>().ok()?, serial.parse().ok()?)));
    let in_range = numbers.filter(|(client, serial)| *client <= MAX_CLIENT && (1..1 << 40).contains(serial));
    let (client, serial) = in_range.unwrap_or_else(|| {
        fail_step(format!("invalid command `{text}`; use the string from the `request` event unchanged"))
    });
    // Protocol 1 also allows `c0` for the first client.
    Command::new(client.saturating_sub(1), serial)
}

pub(super) fn encode_members(members: Membership) -> Members {
    let to_ids = |mask: u64| nodes_in_mask(mask).map(encode_node).collect();
    Members {
        voters: to_ids(members.voters),
        outgoing: to_ids(members.outgoing),
        learners: to_ids(members.learners),
    }
}

pub(super) fn decode_members(members: &Members) -> Membership {
    let to_bitmask = |ids: &[u8]| ids.iter().fold(0, |to_bitmask, id| to_bitmask | decode_node(*id).bit());
    Membership {
        voters: to_bitmask(&members.voters),
        outgoing: to_bitmask(&members.outgoing),
        learners: to_bitmask(&members.learners),
    }
}

pub(super) fn encode_entry(entry: &Entry) -> protocol::Entry<'static> {
    let members = entry.command.and_then(Membership::from_command);
    let command = entry.command.filter(|_| members.is_none());
    protocol::Entry {
        term: entry.term,
        command: command.map(|command| encode_command(command).into()),
        members: members.map(encode_members),
    }
}

pub(super) fn decode_entry(decode_entry: &protocol::Entry<'_>) -> Entry {
    let config_command =
        decode_entry.members.as_ref().and_then(|members| decode_members(members).to_command());
    Entry {
        term: decode_entry.term,
        command: config_command.or_else(|| decode_entry.command.as_deref().map(decode_command)),
    }
}

/// Converts a snapshot, looking up the state that the program captured under its name.
pub(super) fn decode_snapshot(
    snapshot: &protocol::Snapshot<'_>,
    states: &BTreeMap<String, StateName>,
) -> Snapshot {
    let name = snapshot.state.as_ref();
    let state = states.get(name).unwrap_or_else(|| {
        fail_step(format!("unknown snapshot state `{name}`; create it with `capture` first"))
    });
    Snapshot { last_index: snapshot.last_index, last_term: snapshot.last_term, state: *state }
}

/// Summarizes a sent message for the checkers.
pub(super) fn message_info(sent: &Sent<'_>) -> MessageInfo {
    let kind = match sent.kind.as_ref() {
        "request_vote" => Kind::RequestVote,
        "request_vote_reply" => Kind::RequestVoteReply,
        "append_entries" => Kind::AppendEntries,
        "append_entries_reply" => Kind::AppendEntriesReply,
        "install_snapshot" => Kind::InstallSnapshot,
        name => MessageName::new(name).map_or_else(
            || {
                fail_step(format!(
                    "invalid message kind `{name}`; expected request_vote, request_vote_reply, \
                     append_entries, append_entries_reply, install_snapshot or a custom name ({})",
                    MessageName::FORM
                ))
            },
            Kind::Named,
        ),
    };
    if sent.term.is_none() && !matches!(kind, Kind::Named(_)) {
        fail_step(format!(
            "`send` of kind `{}` has no `term`; set it to the sender's current term",
            sent.kind
        ));
    }
    MessageInfo {
        kind,
        term: sent.term.unwrap_or(0),
        granted: sent.granted,
        acknowledged: sent.acknowledged,
        commit_index: sent.commit_index,
        prev_log_index: sent.prev_log_index,
        entries: sent.entries,
    }
}
