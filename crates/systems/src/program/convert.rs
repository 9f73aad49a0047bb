//! Converts nodes, commands, entries and messages between simulator types and the line protocol.

use crate::program::errors::fail_step;
use crate::program::link::cluster_size;
use crate::program::protocol::{self, CommandName, Members, Sent};
use crate::program::stored::RunStore;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry, NodeId};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contract_types::Snapshot;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Replica;

/// The highest client number in a command. Higher numbers are reserved for commands that encode a
/// cluster configuration.
const MAX_CLIENT_NUMBER: u32 = 1 << 23;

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

pub(super) fn decode_command(text: &str) -> Command {
    let client_and_serial = text
        .strip_prefix('c')
        .and_then(|text| text.split_at_checked(text.bytes().position(|byte| byte == b'#')?));
    let parsed_numbers = client_and_serial
        .and_then(|(client, serial)| Some((client.parse::<u32>().ok()?, serial[1..].parse().ok()?)));
    let valid_numbers = parsed_numbers
        .filter(|(client, serial)| *client <= MAX_CLIENT_NUMBER && (1..1 << 40).contains(serial));
    let (client, serial) = valid_numbers.unwrap_or_else(|| {
        fail_step(format!("invalid command `{text}`; use the string from the `request` event unchanged"))
    });
    // Version 1 of the line protocol also accepts `c0` as a name for the first client.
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
    let to_bitmask = |ids: &[u8]| ids.iter().fold(0, |mask, id| mask | decode_node(*id).bit());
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
        command: command.map(|command| CommandName(command).to_string().into()),
        members: members.map(encode_members).map(Box::new),
        payload: None,
    }
}

pub(super) fn decode_entry(entry: &protocol::Entry<'_>) -> Entry {
    let config_command = entry.members.as_ref().and_then(|members| decode_members(members).to_command());
    Entry {
        term: entry.term,
        command: config_command.or_else(|| entry.command.as_deref().map(decode_command)),
    }
}

/// Converts a protocol snapshot to the simulator's type.
pub(super) fn decode_snapshot<R: Replica>(
    snapshot: &protocol::Snapshot<'_>,
    store: &RunStore,
    effects: &Effects<'_, R>,
) -> Snapshot {
    let state = store.captured_state(snapshot, effects).unwrap_or_else(|| {
        fail_step(format!("unknown snapshot state `{}`; create it with `capture` first", snapshot.state))
    });
    Snapshot { last_index: snapshot.last_index, last_term: snapshot.last_term, state }
}

/// Summarizes a sent message for the checkers.
pub(super) fn message_info(sent_message: &Sent<'_>) -> MessageInfo {
    let kind = match sent_message.kind.as_ref() {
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
                    MessageName::VALID_NAME_DESCRIPTION
                ))
            },
            Kind::Named,
        ),
    };
    if sent_message.term.is_none() && !matches!(kind, Kind::Named(_)) {
        fail_step(format!(
            "`send` of kind `{}` has no `term`; set it to the sender's current term",
            sent_message.kind
        ));
    }
    MessageInfo {
        kind,
        term: sent_message.term.unwrap_or(0),
        granted: sent_message.granted,
        acknowledged: sent_message.acknowledged,
        commit_index: sent_message.commit_index,
        prev_log_index: sent_message.prev_log_index,
        entries: sent_message.entries,
    }
}
