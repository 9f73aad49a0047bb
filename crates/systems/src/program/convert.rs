//! Nodes, commands, entries and messages, as the world has them and as the lines have them.

use crate::program::errors::blame;
use crate::program::link::cluster_size;
use crate::program::protocol::{self, Members, Sent};
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry, NodeId};
use whitewater_scenario::text::nodes_of;
use whitewater_sim::words::{Snapshot, StateName};

/// The commands of higher client numbers encode configurations.
const MAX_CLIENT: u32 = 1 << 23;

pub(super) fn shown(node: NodeId) -> u8 {
    node.0 + 1
}

pub(super) fn node(number: u8) -> NodeId {
    let nodes = cluster_size();
    if !(1..=nodes).contains(&number) {
        blame(format!("invalid node {number}; node IDs start at 1, and the last in this cluster is {nodes}"));
    }
    NodeId(number - 1)
}

/// As traces show it: client 1 and its fifth request are `c1#5`.
pub(super) fn command_shown(command: Command) -> String {
    format!("c{}#{}", command.client() + 1, command.serial())
}

pub(super) fn command(text: &str) -> Command {
    let parts = text.strip_prefix('c').and_then(|text| text.split_once('#'));
    let numbers =
        parts.and_then(|(client, serial)| Some((client.parse::<u32>().ok()?, serial.parse().ok()?)));
    let known = numbers.filter(|(client, serial)| *client <= MAX_CLIENT && (1..1 << 40).contains(serial));
    let (client, serial) = known.unwrap_or_else(|| {
        blame(format!("invalid command `{text}`; use the string from the `request` event unchanged"))
    });
    // Protocol 1 also allows `c0` for the first client.
    Command::new(client.saturating_sub(1), serial)
}

pub(super) fn members_shown(members: Membership) -> Members {
    let list = |set: u64| nodes_of(set).map(shown).collect();
    Members {
        voters: list(members.voters),
        outgoing: list(members.outgoing),
        learners: list(members.learners),
    }
}

pub(super) fn membership(members: &Members) -> Membership {
    let set = |list: &[u8]| list.iter().fold(0, |set, number| set | node(*number).bit());
    Membership {
        voters: set(&members.voters),
        outgoing: set(&members.outgoing),
        learners: set(&members.learners),
    }
}

pub(super) fn entry_shown(entry: &Entry) -> protocol::Entry<'static> {
    let members = entry.command.and_then(Membership::of);
    let command = entry.command.filter(|_| members.is_none());
    protocol::Entry {
        term: entry.term,
        command: command.map(|command| command_shown(command).into()),
        members: members.map(members_shown),
    }
}

pub(super) fn entry(entry: &protocol::Entry<'_>) -> Entry {
    let change = entry.members.as_ref().and_then(|members| membership(members).to_command());
    Entry { term: entry.term, command: change.or_else(|| entry.command.as_deref().map(command)) }
}

/// A snapshot whose state the program has named.
pub(super) fn named(snapshot: &protocol::Snapshot<'_>, states: &BTreeMap<String, StateName>) -> Snapshot {
    let name = snapshot.state.as_ref();
    let state = states
        .get(name)
        .unwrap_or_else(|| blame(format!("unknown snapshot state `{name}`; create it with `capture` first")));
    Snapshot { last_index: snapshot.last_index, last_term: snapshot.last_term, state: *state }
}

/// What the checks learn of a message.
pub(super) fn info(sent: &Sent<'_>) -> MessageInfo {
    let kind = match sent.kind.as_ref() {
        "request_vote" => Kind::RequestVote,
        "request_vote_reply" => Kind::RequestVoteReply,
        "append_entries" => Kind::AppendEntries,
        "append_entries_reply" => Kind::AppendEntriesReply,
        "install_snapshot" => Kind::InstallSnapshot,
        name => MessageName::new(name).map_or_else(
            || {
                blame(format!(
                    "invalid message kind `{name}`; expected request_vote, request_vote_reply, \
                     append_entries, append_entries_reply, install_snapshot or a custom name ({})",
                    MessageName::FORM
                ))
            },
            Kind::Named,
        ),
    };
    if sent.term.is_none() && !matches!(kind, Kind::Named(_)) {
        blame(format!("`send` of kind `{}` has no `term`; set it to the sender's current term", sent.kind));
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
