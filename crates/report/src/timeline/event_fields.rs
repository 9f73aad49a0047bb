//! Decodes a trace record into an event name and named fields for machine-readable output.

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, Partition, Payload, RequestId, TraceEvent, TracedMessage};
use whitewater_sim::trace::{DiskState, Record, Shape};

/// The value of an event field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum FieldValue {
    Number(u64),
    Flag(bool),
    Word(&'static str),
    Node(String),
    Nodes(Vec<String>),
    NodeLists(Vec<Vec<String>>),
}

/// The named fields of an event, in output order.
#[derive(Debug, Default)]
pub(crate) struct EventFields(Vec<(&'static str, FieldValue)>);

impl EventFields {
    fn number(self, name: &'static str, value: u32) -> Self {
        self.with(name, FieldValue::Number(u64::from(value)))
    }

    fn word(self, name: &'static str, value: &'static str) -> Self {
        self.with(name, FieldValue::Word(value))
    }

    fn flag(self, name: &'static str, value: bool) -> Self {
        self.with(name, FieldValue::Flag(value))
    }

    /// Adds a set of nodes, unless it is empty.
    fn nodes(self, name: &'static str, set: u64) -> Self {
        match set {
            0 => self,
            _ => self.with(name, FieldValue::Nodes(node_names(set))),
        }
    }

    fn peer(self, peer: NodeId) -> Self {
        self.with("peer", FieldValue::Node(peer.to_string()))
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
        self.with("cut_links", FieldValue::NodeLists(pairs.collect()))
    }

    /// Returns the numeric fields.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().filter_map(|(name, value)| {
            if let FieldValue::Number(value) = value { Some((*name, *value)) } else { None }
        })
    }

    fn with(mut self, name: &'static str, value: FieldValue) -> Self {
        self.0.push((name, value));
        self
    }
}

impl Serialize for EventFields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.len()))?;
        for (name, value) in &self.0 {
            map.serialize_entry(name, value)?;
        }
        map.end()
    }
}

/// Returns the name and fields of a record's event. `links` is the link state after the record.
#[expect(clippy::too_many_lines, reason = "a table with one arm for each event")]
pub(crate) fn name_and_fields(record: &Record, links: &LinkState) -> (&'static str, EventFields) {
    let fields = EventFields::default();
    match record.event() {
        TraceEvent::Started { term, last_index, snapshot_index: 0 } => {
            ("started", fields.number("term", term).number("entries", last_index))
        }
        TraceEvent::Started { term, last_index, snapshot_index } => (
            "started",
            fields
                .number("term", term)
                .number("entries", last_index.saturating_sub(snapshot_index))
                .number("snapshot", snapshot_index),
        ),
        TraceEvent::ElectionTimeout => ("election_timeout", fields),
        TraceEvent::Interval { timer } => ("interval", fields.optional("timer", timer)),
        TraceEvent::Received { message } => ("received", message_fields(message)),
        TraceEvent::Requested { request } => ("requested", fields.request(request)),
        TraceEvent::Durable => ("durable", fields),
        TraceEvent::Sent { message } => ("sent", message_fields(message)),
        TraceEvent::Lost { message } => ("lost", message_fields(message)),
        TraceEvent::Cut { message } => ("cut", message_fields(message)),
        TraceEvent::Severed { message } => ("severed", message_fields(message)),
        TraceEvent::Dropped { message } => ("dropped", message_fields(message)),
        TraceEvent::Held { message } => ("held", message_fields(message)),
        TraceEvent::Missed { message } => ("missed", message_fields(message)),
        TraceEvent::Wrote { term, from, entries } => {
            ("wrote", fields.number("term", term).number("entries", entries).optional("index", from))
        }
        TraceEvent::WroteSnapshot { last_term, last_index, applied } => (
            "wrote_snapshot",
            fields.number("term", last_term).number("last_index", last_index).number("applied", applied),
        ),
        TraceEvent::Restored { last_index, applied } => {
            ("restored", fields.number("last_index", last_index).number("applied", applied))
        }
        TraceEvent::Syncing => ("syncing", fields),
        TraceEvent::Synced { records } => ("synced", fields.number("records", records)),
        TraceEvent::Applied { index, request: Some(request) } => {
            ("applied", fields.number("index", index).request(request))
        }
        TraceEvent::Applied { index, .. } => ("applied", fields.number("index", index)),
        TraceEvent::Replied { request, index } => ("replied", fields.request(request).number("index", index)),
        TraceEvent::Refused { request } => ("refused", fields.request(request)),
        TraceEvent::Became { role, term, last_index } => (
            "became",
            fields.word("role", role_name(role)).number("term", term).number("last_index", last_index),
        ),
        TraceEvent::Committed { from, commit_index, .. } => {
            ("committed", fields.number("from", from).number("commit_index", commit_index))
        }
        TraceEvent::Truncated { last_index, from } => {
            ("truncated", fields.number("last_index", last_index).number("from", from))
        }
        TraceEvent::Crashed { survived, lost } => {
            ("crashed", fields.number("survived", survived).number("lost", lost))
        }
        TraceEvent::Paused => ("paused", fields),
        TraceEvent::Resumed => ("resumed", fields),
        TraceEvent::Partitioned { partition } => ("partitioned", partition_fields(partition).links(links)),
        TraceEvent::Healed { .. } => ("healed", fields.links(links)),
        TraceEvent::Released { messages } => ("released", fields.number("messages", messages)),
        TraceEvent::Act { number } => ("act", fields.number("act", number)),
        TraceEvent::Settling { .. } => ("settling", fields.links(links)),
        TraceEvent::Torn { readable, entries } => {
            ("torn", fields.number("entries", entries).number("readable", readable))
        }
        TraceEvent::Failed => ("failed", fields),
        TraceEvent::Halted => ("halted", fields),
        TraceEvent::DidNotStart => ("did_not_start", fields),
        TraceEvent::Disk { state } => ("disk", fields.word("state", disk_state_name(state))),
        TraceEvent::Clogged { direction } => ("clogged", fields.word("direction", direction_name(direction))),
        TraceEvent::Unclogged => ("unclogged", fields),
        TraceEvent::ClockRate { parts_per_million, ahead_ms } => {
            let rate = fields.number("parts_per_million", parts_per_million);
            ("clock_rate", if ahead_ms > 0 { rate.number("ahead_ms", ahead_ms) } else { rate })
        }
        TraceEvent::Asked { request } => ("asked", fields.request(request)),
        TraceEvent::AskedAgain { request } => ("asked_again", fields.request(request)),
        TraceEvent::RequestLost { request } => ("request_lost", fields.request(request)),
        TraceEvent::AnswerLost { request } => ("answer_lost", fields.request(request)),
        TraceEvent::Answered { request } => ("answered", fields.request(request)),
        TraceEvent::TransferAsked { to } => ("transfer_asked", fields.peer(to)),
        TraceEvent::TransferEnded { to, outcome } => match outcome {
            Transferred::Done => ("transfer_done", fields.peer(to)),
            Transferred::GaveUp => ("transfer_gave_up", fields.peer(to)),
            Transferred::Refused => ("transfer_refused", fields.peer(to)),
        },
        TraceEvent::ChangeAsked { members } => ("change_asked", fields.members(members)),
        TraceEvent::MembersChanged { members } => ("members_changed", fields.members(members)),
        TraceEvent::ChangeRefused => ("change_refused", fields),
        TraceEvent::SnapshotAsked => ("snapshot_asked", fields),
        _ => ("unknown", fields),
    }
}

/// The kind and the content of a message, as far as the record holds them.
fn message_fields(message: TracedMessage) -> EventFields {
    let TracedMessage { kind, peer, term, payload, .. } = message;
    let base_fields = |name| EventFields::default().peer(peer).word("message", name).number("term", term);
    match payload {
        Payload::RequestVote => base_fields("request_vote"),
        Payload::RequestVoteReply { granted: Some(granted) } => {
            base_fields("request_vote_reply").flag("granted", granted)
        }
        Payload::RequestVoteReply { .. } => base_fields("request_vote_reply"),
        Payload::AppendEntries { prev_log_index, entries } => {
            base_fields("append_entries").number("prev_log_index", prev_log_index).number("entries", entries)
        }
        Payload::AppendEntriesReply { success, match_index } => {
            let reply = base_fields("append_entries_reply");
            match success {
                Some(false) => reply.flag("success", false),
                Some(true) => reply.flag("success", true).number("match_index", match_index),
                None if match_index == 0 => reply,
                None => reply.number("match_index", match_index),
            }
        }
        Payload::InstallSnapshot { last_index, piece: chunk } => base_fields("install_snapshot")
            .number("last_index", last_index)
            .optional("piece", (chunk > 0).then_some(chunk)),
        Payload::Other { .. } => {
            base_fields(if let Kind::Named(name) = kind { name.text() } else { "other" })
        }
        _ => base_fields("other"),
    }
}

fn node_names(set: u64) -> Vec<String> {
    nodes_in_mask(set).map(|node| node.to_string()).collect()
}

fn partition_fields(partition: Partition) -> EventFields {
    let name = match partition.shape {
        Shape::Isolated => "isolated",
        Shape::Deaf => "deaf",
        Shape::Mute => "mute",
        Shape::Groups => "groups",
        Shape::Bridge => "bridge",
        Shape::Ring => "ring",
    };
    let details = EventFields::default()
        .word("shape", name)
        .with("nodes", FieldValue::Nodes(node_names(partition.nodes)));
    let groups: Vec<_> = partition.groups().into_iter().map(node_names).collect();
    if groups.is_empty() { details } else { details.with("groups", FieldValue::NodeLists(groups)) }
}

fn disk_state_name(state: DiskState) -> &'static str {
    match state {
        DiskState::Works => "works",
        DiskState::Stalled => "stalled",
        DiskState::Failing => "failing",
        DiskState::Full => "full",
        DiskState::Damaged => "damaged",
        DiskState::Wiped => "wiped",
    }
}

fn direction_name(direction: Direction) -> &'static str {
    match direction {
        Direction::Both => "both",
        Direction::In => "in",
        Direction::Out => "out",
    }
}

pub(crate) fn role_name(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeline::sample_records::records_of_every_kind;
    use std::collections::BTreeSet;
    use whitewater_sim::trace::RecordKind;

    fn event_json(kind: RecordKind, term: u32, a: u32, b: u32) -> String {
        let (node, peer) = (NodeId(0), NodeId(2));
        let (name, details) = name_and_fields(
            &Record { time: 7, step: 1, cause: 0, term, a, b, node, peer, what: kind },
            &LinkState::default(),
        );
        format!("{name} {}", serde_json::to_string(&details).unwrap())
    }

    #[test]
    fn events_serialize_with_named_fields() {
        let table = [
            (event_json(RecordKind::Wrote, 0, 4, 0), r#"wrote {"term":0,"entries":0,"index":4}"#),
            (event_json(RecordKind::Wrote, 3, 0, 0), r#"wrote {"term":3,"entries":0}"#),
            (event_json(RecordKind::Interval, 3, 0, 0), r#"interval {}"#),
            (event_json(RecordKind::Interval, 3, 8, 0), r#"interval {"timer":7}"#),
            (event_json(RecordKind::Applied, 9, 1, 2), r#"applied {"index":9,"client":1,"serial":2}"#),
            (event_json(RecordKind::Applied, 9, 0, 0), r#"applied {"index":9}"#),
            (
                event_json(RecordKind::Sent(Kind::AppendEntries), 3, 5, 2),
                r#"sent {"peer":"n3","message":"append_entries","term":3,"prev_log_index":5,"entries":2}"#,
            ),
            (
                event_json(RecordKind::Lost(Kind::RequestVoteReply), 3, 0, 1),
                r#"lost {"peer":"n3","message":"request_vote_reply","term":3,"granted":true}"#,
            ),
            (
                event_json(RecordKind::Received(Kind::AppendEntriesReply), 3, 0, 0),
                r#"received {"peer":"n3","message":"append_entries_reply","term":3,"success":false}"#,
            ),
            (
                event_json(RecordKind::Became(Role::Leader), 3, 8, 0),
                r#"became {"role":"leader","term":3,"last_index":8}"#,
            ),
            (
                event_json(RecordKind::Partitioned(Shape::Deaf), 0, 0b101, 0),
                r#"partitioned {"shape":"deaf","nodes":["n1","n3"],"cut_links":[]}"#,
            ),
            (event_json(RecordKind::Disk(DiskState::Full), 0, 0, 0), r#"disk {"state":"full"}"#),
        ];
        for (actual, expected) in table {
            assert_eq!(actual, expected);
        }
    }

    #[test]
    fn formats_doc_covers_every_event_field_and_value() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../whitewater/docs/reference/formats.md");
        let reference = std::fs::read_to_string(path).unwrap();
        let mut words = BTreeSet::new();
        for record in records_of_every_kind() {
            let (name, details) = name_and_fields(&record, &LinkState::default());
            words.insert(name);
            for (field, value) in details.0 {
                words.insert(field);
                if let FieldValue::Word(word) = value {
                    words.insert(word);
                }
            }
        }
        assert!(words.len() > 100 && !words.contains("unknown"), "{words:?}");
        words.retain(|word| !reference.contains(&format!("`{word}`")));
        assert!(words.is_empty(), "docs/reference/formats.md does not describe {words:?}");
    }
}
