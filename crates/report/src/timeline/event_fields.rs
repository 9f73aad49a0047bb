//! Decodes a trace record into an event name and named fields for machine-readable output.

use crate::timeline::append_fields::AppendFields;
use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};
use std::collections::BTreeSet;
use whitewater_campaign::role_name;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, Partition, Payload, RequestId, TraceEvent, TracedMessage};
use whitewater_sim::trace::{DiskState, PartitionShape, Record};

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
    fn with_number(self, name: &'static str, value: u32) -> Self {
        self.with_field(name, FieldValue::Number(u64::from(value)))
    }

    fn with_keyword(self, name: &'static str, value: &'static str) -> Self {
        self.with_field(name, FieldValue::Word(value))
    }

    fn with_flag(self, name: &'static str, value: bool) -> Self {
        self.with_field(name, FieldValue::Flag(value))
    }

    /// Adds a field that lists the nodes in the bitmask `node_mask`. Adds nothing if the bitmask is empty.
    fn with_nodes(self, name: &'static str, node_mask: u64) -> Self {
        match node_mask {
            0 => self,
            _ => self.with_field(name, FieldValue::Nodes(node_names(node_mask))),
        }
    }

    fn with_peer(self, peer: NodeId) -> Self {
        self.with_field("peer", FieldValue::Node(peer.to_string()))
    }

    fn with_optional_number(self, name: &'static str, value: Option<u32>) -> Self {
        match value {
            Some(value) => self.with_number(name, value),
            None => self,
        }
    }

    fn with_request(self, request: RequestId) -> Self {
        self.with_number("client", request.client).with_number("serial", request.serial)
    }

    fn with_members(self, members: Membership) -> Self {
        self.with_nodes("voters", members.voters).with_nodes("learners", members.learners)
    }

    fn with_cut_links(self, links: &LinkState) -> Self {
        self.with_these_cut_links(links.cut_links())
    }

    /// Adds the field `cut_links`, or replaces it.
    pub(crate) fn with_these_cut_links(mut self, links: BTreeSet<(NodeId, NodeId)>) -> Self {
        self.0.retain(|(name, _)| *name != "cut_links");
        let pairs = links.into_iter().map(|(from, to)| vec![from.to_string(), to.to_string()]);
        self.with_field("cut_links", FieldValue::NodeLists(pairs.collect()))
    }

    /// Returns the numeric fields.
    pub(crate) fn numeric_fields(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.0.iter().filter_map(|(name, value)| {
            if let FieldValue::Number(value) = value { Some((*name, *value)) } else { None }
        })
    }

    fn with_field(mut self, name: &'static str, value: FieldValue) -> Self {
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
pub(crate) fn event_name_and_fields(
    record: &Record,
    links: &LinkState,
    known: AppendFields,
) -> (&'static str, EventFields) {
    let message_fields = |message| message_fields(message, known);
    let fields = EventFields::default();
    match record.event() {
        TraceEvent::Started { term, last_index, snapshot_index, release } => {
            let fields = fields
                .with_number("term", term)
                .with_number("entries", last_index.saturating_sub(snapshot_index))
                .with_optional_number("snapshot", Some(snapshot_index).filter(|index| *index > 0));
            match release {
                None => ("started", fields),
                Some(release) => ("started", fields.with_keyword("release", release.name())),
            }
        }
        TraceEvent::ElectionTimeout => ("election_timeout", fields),
        TraceEvent::Interval { timer: timer_id } => {
            ("interval", fields.with_optional_number("timer", timer_id))
        }
        TraceEvent::Received { message } => ("received", message_fields(message)),
        TraceEvent::Requested { request } => ("requested", fields.with_request(request)),
        TraceEvent::Durable => ("durable", fields),
        TraceEvent::Sent { message } => ("sent", message_fields(message)),
        TraceEvent::Lost { message } => ("lost", message_fields(message)),
        TraceEvent::Cut { message } => ("cut", message_fields(message)),
        TraceEvent::Severed { message } => ("severed", message_fields(message)),
        TraceEvent::Dropped { message } => ("dropped", message_fields(message)),
        TraceEvent::Held { message } => ("held", message_fields(message)),
        TraceEvent::Missed { message } => ("missed", message_fields(message)),
        TraceEvent::Wrote { term, from: first_index, entries: entry_count } => (
            "wrote",
            fields
                .with_number("term", term)
                .with_number("entries", entry_count)
                .with_optional_number("index", first_index),
        ),
        TraceEvent::WroteSnapshot { last_term, last_index, applied: applied_index } => (
            "wrote_snapshot",
            fields
                .with_number("term", last_term)
                .with_number("last_index", last_index)
                .with_number("applied", applied_index),
        ),
        TraceEvent::Restored { last_index, applied: applied_index } => {
            ("restored", fields.with_number("last_index", last_index).with_number("applied", applied_index))
        }
        TraceEvent::Syncing => ("syncing", fields),
        TraceEvent::Synced { records: write_count } => ("synced", fields.with_number("records", write_count)),
        TraceEvent::Applied { index, request: Some(request) } => {
            ("applied", fields.with_number("index", index).with_request(request))
        }
        TraceEvent::Applied { index, .. } => ("applied", fields.with_number("index", index)),
        TraceEvent::Replied { request, index } => {
            ("replied", fields.with_request(request).with_number("index", index))
        }
        TraceEvent::Refused { request } => ("refused", fields.with_request(request)),
        TraceEvent::Became { role, term, last_index } => (
            "became",
            fields
                .with_keyword("role", role_name(role))
                .with_number("term", term)
                .with_number("last_index", last_index),
        ),
        TraceEvent::Committed { from: old_commit_index, commit_index, .. } => (
            "committed",
            fields.with_number("from", old_commit_index).with_number("commit_index", commit_index),
        ),
        TraceEvent::Truncated { last_index, from: old_last_index } => {
            ("truncated", fields.with_number("last_index", last_index).with_number("from", old_last_index))
        }
        TraceEvent::Crashed { survived: surviving_writes, lost: lost_writes } => {
            ("crashed", fields.with_number("survived", surviving_writes).with_number("lost", lost_writes))
        }
        TraceEvent::Paused => ("paused", fields),
        TraceEvent::Resumed => ("resumed", fields),
        TraceEvent::Partitioned { partition } => {
            ("partitioned", partition_fields(partition).with_cut_links(links))
        }
        TraceEvent::Healed { .. } => ("healed", fields.with_cut_links(links)),
        TraceEvent::Released { messages: message_count } => {
            ("released", fields.with_number("messages", message_count))
        }
        TraceEvent::Act { number: action_number } => ("act", fields.with_number("act", action_number)),
        TraceEvent::Settling { .. } => ("settling", fields.with_cut_links(links)),
        TraceEvent::Torn { readable: readable_entries, entries: entry_count } => {
            ("torn", fields.with_number("entries", entry_count).with_number("readable", readable_entries))
        }
        TraceEvent::PartialWrite { part } => {
            let fields = fields.with_keyword("last_step", part.last_step.name());
            (
                "partial_write",
                fields.with_number("position", part.position).with_number("lost", part.lost_entries),
            )
        }
        TraceEvent::BackupRestored { term, last_index } => {
            ("backup_restored", fields.with_number("term", term).with_number("last_index", last_index))
        }
        TraceEvent::Failed => ("failed", fields),
        TraceEvent::Halted => ("halted", fields),
        TraceEvent::DidNotStart => ("did_not_start", fields),
        TraceEvent::Disk { state } => ("disk", fields.with_keyword("state", disk_state_name(state))),
        TraceEvent::Clogged { direction } => {
            ("clogged", fields.with_keyword("direction", direction_name(direction)))
        }
        TraceEvent::Unclogged => ("unclogged", fields),
        TraceEvent::ClockRate { parts_per_million, ahead_ms } => {
            let rate_fields = fields.with_number("parts_per_million", parts_per_million);
            (
                "clock_rate",
                if ahead_ms > 0 { rate_fields.with_number("ahead_ms", ahead_ms) } else { rate_fields },
            )
        }
        TraceEvent::Asked { request } => ("asked", fields.with_request(request)),
        TraceEvent::AskedAgain { request } => ("asked_again", fields.with_request(request)),
        TraceEvent::RequestLost { request } => ("request_lost", fields.with_request(request)),
        TraceEvent::AnswerLost { request } => ("answer_lost", fields.with_request(request)),
        TraceEvent::Answered { request } => ("answered", fields.with_request(request)),
        TraceEvent::TransferAsked { to: target } => ("transfer_asked", fields.with_peer(target)),
        TraceEvent::TransferEnded { to: target, outcome } => match outcome {
            Transferred::Done => ("transfer_done", fields.with_peer(target)),
            Transferred::GaveUp => ("transfer_gave_up", fields.with_peer(target)),
            Transferred::Refused => ("transfer_refused", fields.with_peer(target)),
        },
        TraceEvent::ChangeAsked { members } => ("change_asked", fields.with_members(members)),
        TraceEvent::MembersChanged { members } => ("members_changed", fields.with_members(members)),
        TraceEvent::ChangeRefused => ("change_refused", fields),
        TraceEvent::SnapshotAsked => ("snapshot_asked", fields),
        _ => ("unknown", fields),
    }
}

/// Returns a message's peer, kind and term, and the parts of its payload that the trace recorded.
fn message_fields(message: TracedMessage, known: AppendFields) -> EventFields {
    let TracedMessage { kind, peer, term, payload, .. } = message;
    let base_fields =
        |name| EventFields::default().with_peer(peer).with_keyword("message", name).with_number("term", term);
    match payload {
        Payload::RequestVote => base_fields("request_vote"),
        Payload::RequestVoteReply { granted: Some(granted) } => {
            base_fields("request_vote_reply").with_flag("granted", granted)
        }
        Payload::RequestVoteReply { .. } => base_fields("request_vote_reply"),
        Payload::AppendEntries { prev_log_index, entries: entry_count } => base_fields("append_entries")
            .with_optional_number("prev_log_index", known.prev_index(prev_log_index))
            .with_optional_number("entries", known.count(entry_count)),
        Payload::AppendEntriesReply { success, match_index } => {
            let reply_fields = base_fields("append_entries_reply");
            match success {
                Some(false) => reply_fields.with_flag("success", false),
                Some(true) => reply_fields.with_flag("success", true).with_number("match_index", match_index),
                None if match_index == 0 => reply_fields,
                None => reply_fields.with_number("match_index", match_index),
            }
        }
        Payload::InstallSnapshot { last_index, piece: chunk_number } => base_fields("install_snapshot")
            .with_number("last_index", last_index)
            .with_optional_number("piece", (chunk_number > 0).then_some(chunk_number)),
        Payload::Other { .. } => {
            base_fields(if let Kind::Named(name) = kind { name.text() } else { "other" })
        }
        _ => base_fields("other"),
    }
}

fn node_names(node_mask: u64) -> Vec<String> {
    nodes_in_mask(node_mask).map(|node| node.to_string()).collect()
}

fn partition_fields(partition: Partition) -> EventFields {
    let shape_name = match partition.shape {
        PartitionShape::Isolated => "isolated",
        PartitionShape::Deaf => "deaf",
        PartitionShape::Mute => "mute",
        PartitionShape::Groups => "groups",
        PartitionShape::Bridge => "bridge",
        PartitionShape::Ring => "ring",
    };
    let fields = EventFields::default()
        .with_keyword("shape", shape_name)
        .with_field("nodes", FieldValue::Nodes(node_names(partition.nodes)));
    let groups: Vec<_> = partition.groups().into_iter().map(node_names).collect();
    if groups.is_empty() { fields } else { fields.with_field("groups", FieldValue::NodeLists(groups)) }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeline::sample_records::records_of_every_kind;
    use std::collections::BTreeSet;
    use whitewater_check::observe::Role;
    use whitewater_sim::trace::RecordKind;

    fn event_json(kind: RecordKind, term: u32, a: u32, b: u32) -> String {
        let (node, peer) = (NodeId(0), NodeId(2));
        let (name, fields) = event_name_and_fields(
            &Record { time: 7, step: 1, cause: 0, term, a, b, node, peer, what: kind },
            &LinkState::default(),
            AppendFields::detect(&[]),
        );
        format!("{name} {}", serde_json::to_string(&fields).unwrap())
    }

    #[test]
    fn trace_events_serialize_to_json_with_named_fields() {
        let cases = [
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
                event_json(RecordKind::Partitioned(PartitionShape::Deaf), 0, 0b101, 0),
                r#"partitioned {"shape":"deaf","nodes":["n1","n3"],"cut_links":[]}"#,
            ),
            (event_json(RecordKind::Disk(DiskState::Full), 0, 0, 0), r#"disk {"state":"full"}"#),
        ];
        for (actual, expected) in cases {
            assert_eq!(actual, expected);
        }
    }

    #[test]
    fn reference_docs_mention_every_trace_event_name_field_and_value() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../whitewater/docs/reference/formats.md");
        let formats_doc = std::fs::read_to_string(path).unwrap();
        let mut terms = BTreeSet::new();
        for record in records_of_every_kind() {
            let (name, fields) =
                event_name_and_fields(&record, &LinkState::default(), AppendFields::detect(&[]));
            terms.insert(name);
            for (field, value) in fields.0 {
                terms.insert(field);
                if let FieldValue::Word(keyword) = value {
                    terms.insert(keyword);
                }
            }
        }
        assert!(terms.len() > 100 && !terms.contains("unknown"), "{terms:?}");
        terms.retain(|word| !formats_doc.contains(&format!("`{word}`")));
        assert!(terms.is_empty(), "docs/reference/formats.md does not describe {terms:?}");
    }
}
