//! Gives names to the details of a trace record, for programs that read the trace.

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::nodes_of;
use whitewater_sim::decoded::{LinkState, Partition, Payload, RequestId, TraceEvent, TracedMessage};
use whitewater_sim::trace::{DiskState, Record, Shape};
use whitewater_sim::words::Transferred;

/// The value of a detail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum Detail {
    Number(u64),
    Flag(bool),
    Word(&'static str),
    Node(String),
    Nodes(Vec<String>),
    NodeLists(Vec<Vec<String>>),
}

/// Named details, in order.
#[derive(Debug, Default)]
pub(crate) struct Details(Vec<(&'static str, Detail)>);

impl Details {
    fn number(self, name: &'static str, value: u32) -> Self {
        self.with(name, Detail::Number(u64::from(value)))
    }

    fn word(self, name: &'static str, value: &'static str) -> Self {
        self.with(name, Detail::Word(value))
    }

    fn flag(self, name: &'static str, value: bool) -> Self {
        self.with(name, Detail::Flag(value))
    }

    /// Adds a set of nodes, unless it is empty.
    fn nodes(self, name: &'static str, set: u64) -> Self {
        match set {
            0 => self,
            _ => self.with(name, Detail::Nodes(node_names(set))),
        }
    }

    fn peer(self, peer: NodeId) -> Self {
        self.with("peer", Detail::Node(peer.to_string()))
    }

    fn optional(self, name: &'static str, value: Option<u32>) -> Self {
        match value {
            Some(value) => self.number(name, value),
            None => self,
        }
    }

    fn request(self, request: RequestId) -> Self {
        self.number("client", request.client).number("serial", request.serial)
    }

    fn members(self, members: Membership) -> Self {
        self.nodes("voters", members.voters).nodes("learners", members.learners)
    }

    fn links(self, links: &LinkState) -> Self {
        let pairs = links.cut_links().into_iter().map(|(from, to)| vec![from.to_string(), to.to_string()]);
        self.with("cut_links", Detail::NodeLists(pairs.collect()))
    }

    /// The details that are numbers.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().filter_map(|(name, detail)| {
            if let Detail::Number(value) = detail { Some((*name, *value)) } else { None }
        })
    }

    fn with(mut self, name: &'static str, detail: Detail) -> Self {
        self.0.push((name, detail));
        self
    }
}

impl Serialize for Details {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.len()))?;
        for (name, detail) in &self.0 {
            map.serialize_entry(name, detail)?;
        }
        map.end()
    }
}

/// The name of an event, and its details. `links` is the state after the record.
#[expect(clippy::too_many_lines, reason = "a table with one arm for each event")]
pub(crate) fn of(record: &Record, links: &LinkState) -> (&'static str, Details) {
    let none = Details::default();
    match record.event() {
        TraceEvent::Started { term, last_index, snapshot_index: 0 } => {
            ("started", none.number("term", term).number("entries", last_index))
        }
        TraceEvent::Started { term, last_index, snapshot_index } => (
            "started",
            none.number("term", term)
                .number("entries", last_index.saturating_sub(snapshot_index))
                .number("snapshot", snapshot_index),
        ),
        TraceEvent::ElectionTimeout => ("election_timeout", none),
        TraceEvent::Interval { timer } => ("interval", none.optional("timer", timer)),
        TraceEvent::Received { message } => ("received", message_details(message)),
        TraceEvent::Requested { request } => ("requested", none.request(request)),
        TraceEvent::Durable => ("durable", none),
        TraceEvent::Sent { message } => ("sent", message_details(message)),
        TraceEvent::Lost { message } => ("lost", message_details(message)),
        TraceEvent::Cut { message } => ("cut", message_details(message)),
        TraceEvent::Severed { message } => ("severed", message_details(message)),
        TraceEvent::Dropped { message } => ("dropped", message_details(message)),
        TraceEvent::Held { message } => ("held", message_details(message)),
        TraceEvent::Missed { message } => ("missed", message_details(message)),
        TraceEvent::Wrote { term, from, entries } => {
            ("wrote", none.number("term", term).number("entries", entries).optional("index", from))
        }
        TraceEvent::WroteSnapshot { last_term, last_index, applied } => (
            "wrote_snapshot",
            none.number("term", last_term).number("last_index", last_index).number("applied", applied),
        ),
        TraceEvent::Restored { last_index, applied } => {
            ("restored", none.number("last_index", last_index).number("applied", applied))
        }
        TraceEvent::Syncing => ("syncing", none),
        TraceEvent::Synced { records } => ("synced", none.number("records", records)),
        TraceEvent::Applied { index, request: Some(request) } => {
            ("applied", none.number("index", index).request(request))
        }
        TraceEvent::Applied { index, .. } => ("applied", none.number("index", index)),
        TraceEvent::Replied { request, index } => ("replied", none.request(request).number("index", index)),
        TraceEvent::Refused { request } => ("refused", none.request(request)),
        TraceEvent::Became { role, term, last_index } => {
            ("became", none.word("role", part(role)).number("term", term).number("last_index", last_index))
        }
        TraceEvent::Committed { from, commit_index, .. } => {
            ("committed", none.number("from", from).number("commit_index", commit_index))
        }
        TraceEvent::Truncated { last_index, from } => {
            ("truncated", none.number("last_index", last_index).number("from", from))
        }
        TraceEvent::Crashed { survived, lost } => {
            ("crashed", none.number("survived", survived).number("lost", lost))
        }
        TraceEvent::Paused => ("paused", none),
        TraceEvent::Resumed => ("resumed", none),
        TraceEvent::Partitioned { partition } => ("partitioned", cut(partition).links(links)),
        TraceEvent::Healed { .. } => ("healed", none.links(links)),
        TraceEvent::Released { messages } => ("released", none.number("messages", messages)),
        TraceEvent::Act { number } => ("act", none.number("act", number)),
        TraceEvent::Settling { .. } => ("settling", none.links(links)),
        TraceEvent::Torn { readable, entries } => {
            ("torn", none.number("entries", entries).number("readable", readable))
        }
        TraceEvent::Failed => ("failed", none),
        TraceEvent::Halted => ("halted", none),
        TraceEvent::DidNotStart => ("did_not_start", none),
        TraceEvent::Disk { state } => ("disk", none.word("state", disk(state))),
        TraceEvent::Clogged { direction } => ("clogged", none.word("direction", side(direction))),
        TraceEvent::Unclogged => ("unclogged", none),
        TraceEvent::ClockRate { parts_per_million, ahead_ms } => {
            let rate = none.number("parts_per_million", parts_per_million);
            ("clock_rate", if ahead_ms > 0 { rate.number("ahead_ms", ahead_ms) } else { rate })
        }
        TraceEvent::Asked { request } => ("asked", none.request(request)),
        TraceEvent::AskedAgain { request } => ("asked_again", none.request(request)),
        TraceEvent::RequestLost { request } => ("request_lost", none.request(request)),
        TraceEvent::AnswerLost { request } => ("answer_lost", none.request(request)),
        TraceEvent::Answered { request } => ("answered", none.request(request)),
        TraceEvent::TransferAsked { to } => ("transfer_asked", none.peer(to)),
        TraceEvent::TransferEnded { to, outcome } => match outcome {
            Transferred::Done => ("transfer_done", none.peer(to)),
            Transferred::GaveUp => ("transfer_gave_up", none.peer(to)),
            Transferred::Refused => ("transfer_refused", none.peer(to)),
        },
        TraceEvent::ChangeAsked { members } => ("change_asked", none.members(members)),
        TraceEvent::MembersChanged { members } => ("members_changed", none.members(members)),
        TraceEvent::ChangeRefused => ("change_refused", none),
        TraceEvent::SnapshotAsked => ("snapshot_asked", none),
        _ => ("unknown", none),
    }
}

/// The kind and the content of a message, as far as the record holds them.
fn message_details(message: TracedMessage) -> Details {
    let TracedMessage { kind, peer, term, payload, .. } = message;
    let named = |name| Details::default().peer(peer).word("message", name).number("term", term);
    match payload {
        Payload::RequestVote => named("request_vote"),
        Payload::RequestVoteReply { granted: Some(granted) } => {
            named("request_vote_reply").flag("granted", granted)
        }
        Payload::RequestVoteReply { .. } => named("request_vote_reply"),
        Payload::AppendEntries { prev_log_index, entries } => {
            named("append_entries").number("prev_log_index", prev_log_index).number("entries", entries)
        }
        Payload::AppendEntriesReply { success, match_index } => {
            let reply = named("append_entries_reply");
            match success {
                Some(false) => reply.flag("success", false),
                Some(true) => reply.flag("success", true).number("match_index", match_index),
                None if match_index == 0 => reply,
                None => reply.number("match_index", match_index),
            }
        }
        Payload::InstallSnapshot { last_index, piece } => named("install_snapshot")
            .number("last_index", last_index)
            .optional("piece", (piece > 0).then_some(piece)),
        Payload::Other { .. } => named(if let Kind::Named(name) = kind { name.text() } else { "other" }),
        _ => named("other"),
    }
}

fn node_names(set: u64) -> Vec<String> {
    nodes_of(set).map(|node| node.to_string()).collect()
}

fn cut(partition: Partition) -> Details {
    let name = match partition.shape {
        Shape::Isolated => "isolated",
        Shape::Deaf => "deaf",
        Shape::Mute => "mute",
        Shape::Groups => "groups",
        Shape::Bridge => "bridge",
        Shape::Ring => "ring",
    };
    let details =
        Details::default().word("shape", name).with("nodes", Detail::Nodes(node_names(partition.nodes)));
    let groups: Vec<_> = partition.groups().into_iter().map(node_names).collect();
    if groups.is_empty() { details } else { details.with("groups", Detail::NodeLists(groups)) }
}

fn disk(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "works",
        DiskState::Stalled => "stalled",
        DiskState::Failing => "failing",
        DiskState::Full => "full",
        DiskState::Damaged => "damaged",
        DiskState::Wiped => "wiped",
    }
}

fn side(direction: Direction) -> &'static str {
    match direction {
        Direction::Both => "both",
        Direction::In => "in",
        Direction::Out => "out",
    }
}

pub(crate) fn part(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeline::sample_records::every_kind;
    use std::collections::BTreeSet;
    use whitewater_sim::trace::What;

    fn said(what: What, term: u32, a: u32, b: u32) -> String {
        let (node, peer) = (NodeId(0), NodeId(2));
        let (word, details) =
            of(&Record { time: 7, step: 1, cause: 0, term, a, b, node, peer, what }, &LinkState::default());
        format!("{word} {}", serde_json::to_string(&details).unwrap())
    }

    #[test]
    fn every_detail_has_a_name_that_says_what_it_is() {
        let table = [
            (said(What::Wrote, 0, 4, 0), r#"wrote {"term":0,"entries":0,"index":4}"#),
            (said(What::Wrote, 3, 0, 0), r#"wrote {"term":3,"entries":0}"#),
            (said(What::Interval, 3, 0, 0), r#"interval {}"#),
            (said(What::Interval, 3, 8, 0), r#"interval {"timer":7}"#),
            (said(What::Applied, 9, 1, 2), r#"applied {"index":9,"client":1,"serial":2}"#),
            (said(What::Applied, 9, 0, 0), r#"applied {"index":9}"#),
            (
                said(What::Sent(Kind::AppendEntries), 3, 5, 2),
                r#"sent {"peer":"n3","message":"append_entries","term":3,"prev_log_index":5,"entries":2}"#,
            ),
            (
                said(What::Lost(Kind::RequestVoteReply), 3, 0, 1),
                r#"lost {"peer":"n3","message":"request_vote_reply","term":3,"granted":true}"#,
            ),
            (
                said(What::Received(Kind::AppendEntriesReply), 3, 0, 0),
                r#"received {"peer":"n3","message":"append_entries_reply","term":3,"success":false}"#,
            ),
            (
                said(What::Became(Role::Leader), 3, 8, 0),
                r#"became {"role":"leader","term":3,"last_index":8}"#,
            ),
            (
                said(What::Partitioned(Shape::Deaf), 0, 0b101, 0),
                r#"partitioned {"shape":"deaf","nodes":["n1","n3"],"cut_links":[]}"#,
            ),
            (said(What::Disk(DiskState::Full), 0, 0, 0), r#"disk {"state":"full"}"#),
        ];
        for (said, expected) in table {
            assert_eq!(said, expected);
        }
    }

    #[test]
    fn the_reference_describes_every_event_field_and_value() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../whitewater/docs/formats.md");
        let reference = std::fs::read_to_string(path).unwrap();
        let mut words = BTreeSet::new();
        for record in every_kind() {
            let (name, details) = of(&record, &LinkState::default());
            words.insert(name);
            for (field, value) in details.0 {
                words.insert(field);
                if let Detail::Word(word) = value {
                    words.insert(word);
                }
            }
        }
        assert!(words.len() > 100 && !words.contains("unknown"), "{words:?}");
        words.retain(|word| !reference.contains(&format!("`{word}`")));
        assert!(words.is_empty(), "docs/formats.md does not describe {words:?}");
    }
}
