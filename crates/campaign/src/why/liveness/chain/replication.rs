//! The links from a leader to its matchIndex (§5.2, §5.3).

use super::{Chain, Detail, MissingLink};
use crate::recording::indexed_trace::{is_receipt_of, is_reply_kind, is_sent};
use crate::why::explainer::LineTopic;
use crate::why::facts::Fact::{AtEnd, NeverSince};
use crate::why::facts::{Act, State, say};
use crate::why::format::{format_entry_range, format_millis, message_name};
use crate::why::liveness::duration::STALL_ELECTION_TIMEOUTS;
use crate::why::message_fields::Message;
use std::ops::Range;
use whitewater_check::finding::OTHER_TIMEOUT_REMEDY;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Chain<'_> {
    /// Finds a node that leaves a member without requests for an election timeout: as the last leader, or whenever it leads.
    pub(super) fn heartbeats(&self, node: NodeId) -> Option<MissingLink> {
        let leaderships = self.leaderships(node);
        let last = leaderships.last()?;
        let peers = self.run.peers(node, self.recording.frame_before(last.end));
        peers.filter(|peer| self.run.is_healthy_at_end(*peer)).find_map(|peer| {
            let mut silences =
                Vec::from_iter(leaderships.iter().filter_map(|range| self.silence(node, peer, range)));
            let positions = Vec::from_iter(silences.iter().map(|silence| silence.pos));
            let is_habit = 2 * silences.len() > leaderships.len()
                && self.run.first_of_sustained_failures(&positions).is_some();
            silences.pop().filter(|silence| is_habit || last.end == usize::MAX && silence.pos >= last.start)
        })
    }

    /// The trace positions of each term that `node` has led during the stall, from the step that won it.
    fn leaderships(&self, node: NodeId) -> Vec<Range<usize>> {
        let is_leader_at_first = self.recording.state(node, 0).role == Role::Leader;
        let mut leaderships = Vec::from_iter(is_leader_at_first.then_some(0..usize::MAX));
        for (pos, record) in self.records_of(node, 0) {
            if matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed)
                && let Some(last) = leaderships.last_mut()
            {
                last.end = last.end.min(pos);
            }
            if record.what == RecordKind::Became(Role::Leader) {
                let start = self.recording.trace().step_start(record.step).map_or(pos, |(pos, _)| pos);
                leaderships.push(start..usize::MAX);
            }
        }
        leaderships.retain(|range| range.end > self.since);
        leaderships
    }

    /// The step that should have ended the silence towards `peer` with which a leadership ends.
    fn silence(&self, leader: NodeId, peer: NodeId, leadership: &Range<usize>) -> Option<MissingLink> {
        let recording = self.recording;
        let end = recording.frame_before(leadership.end);
        let own_records =
            |since| self.run.records(since, leadership.end).filter(move |(_, record)| record.node == leader);
        let added = recording
            .history(leader)
            .state_matches_since(end, |state| state.members.all_nodes() & peer.bit() != 0)?;
        let start = leadership.start.max(recording.trace_len(added.saturating_sub(1)));
        let last_request = own_records(start).rfind(|(_, record)| record.peer == peer && is_request(record));
        let (silent_since, last) = last_request.or_else(|| own_records(start).next())?;
        let step_end = self.run.finished_step_end(last.step, leader)?;
        if self.run.inbox_idle_time(leader, step_end, end) <= recording.election_timeout_min() {
            return None;
        }
        let mut timers =
            own_records(silent_since).filter(|(_, record)| record.what == RecordKind::Interval).peekable();
        let first_timer = timers.peek().copied();
        let round = timers.find(|(_, timer)| {
            recording.trace().step_records(timer.step).any(|(_, record)| is_request(record))
        });
        let length = format_millis(self.run.time_between(step_end, end));
        let limit = self.run.describe_min_timeout();
        let rule = format!("every member needs a heartbeat within {limit}; {OTHER_TIMEOUT_REMEDY}");
        if let Some((pos, _)) = round {
            let mut text =
                say!("{leader} sends heartbeats to others, but no request to {peer} for {length}; {rule}");
            if leadership.end == usize::MAX {
                text = text.stating(NeverSince(Act::SendsRequestTo(peer), pos));
            }
            let section = if last_request.is_some() { "§5.3" } else { "§5.2" };
            return Some(MissingLink::new(pos, section, text).with(Detail::AbandonedPeer(peer)));
        }
        // A leader may sleep while it has nothing to tell a follower that does not time out.
        let state = recording.state(leader, end);
        if leadership.end == usize::MAX && recording.state(peer, end).commit_index >= state.last_index {
            return None;
        }
        let silence = format!("sends nothing to {peer} for {length} as leader of term {}", state.term);
        if let Some((pos, _)) = first_timer {
            return Some(MissingLink::new(
                pos,
                "§5.2",
                format!("{leader}'s timer fires, but it {silence}; {rule}"),
            ));
        }
        let (section, timer) = match recording.timers(leader, step_end).interval {
            Some(due) if due.saturating_sub(last.time) > recording.election_timeout_min() => {
                ("§5.6", format!("has no heartbeat due for {}", format_millis(due - last.time)))
            }
            None if !self.run.may_await_custom_timer(step_end) => {
                ("§5.2", "has no heartbeat timer".to_owned())
            }
            Some(_) | None => return None,
        };
        let text = format!("{leader} {timer}, and {silence}; {rule}");
        Some(MissingLink::new(silent_since, section, text).about(LineTopic::Election))
    }

    /// Finds a leader that has long sent only heartbeats to a follower that accepts them, although their prevLogIndex
    /// shows that the follower lacks entries. A leader must retry until the follower has them (§5.3).
    pub(super) fn entries_sent(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let recording = self.recording;
        let start_pos = self.elected_pos(leader);
        let is_to_peer = |record: &Record| is_sent(record) && (record.node, record.peer) == (leader, peer);
        let last_data = self.run.records(start_pos, usize::MAX).rfind(|(_, record)| {
            is_to_peer(record)
                && matches!(
                    self.run.fields.read(record),
                    Message::AppendEntries { count: None | Some(1..), .. } | Message::InstallSnapshot { .. }
                )
        });
        let peer_last_index = recording.state(peer, self.end).last_index;
        let mut records = self.run.records(last_data.map_or(start_pos, |(pos, _)| pos + 1), usize::MAX);
        let idle_heartbeat = records.find(|(pos, record)| {
            let Some(prev_index) = self.run.fields.read(record).prev_index() else { return false };
            let last_index = || recording.state(leader, recording.frame_before(*pos)).last_index;
            is_to_peer(record) && peer_last_index.max(prev_index) < last_index()
        });
        let (pos, _) = idle_heartbeat?;
        // A leader that hears nothing from a follower may rightly wait for it.
        self.first_lasting_miss(leader, pos.max(self.since), &|_, reply| {
            (reply.peer == peer && is_receipt_of(reply, "AppendEntries reply"))
                .then(|| reply.granted() == Some(true))
        })?;
        // A follower that is busy with a snapshot may need that long.
        let idle_time = self.run.inbox_idle_time(peer, recording.frame_before(pos), self.end);
        if idle_time <= STALL_ELECTION_TIMEOUTS * recording.election_timeout_min() {
            return None;
        }
        let text = say!(
            "{leader} sends {peer} heartbeats from here on, but no entries or snapshot, although {peer}'s log {} at the end",
            AtEnd(peer, State::LogEnd(recording.last_log_id(peer, self.end)))
        );
        let link = MissingLink::new(pos, "§5.3", text.stating(NeverSince(Act::SendsDataTo(peer), pos)));
        if let Some((data_pos, data)) = last_data {
            let is_arrival = |pos: usize| recording.trace().send_pos(pos) == Some(data_pos);
            let is_received = self.run.records(data_pos, usize::MAX).any(|(pos, record)| {
                record.node == peer && matches!(record.what, RecordKind::Received(_)) && is_arrival(pos)
            });
            let fate = if is_received { "receives" } else { "never receives" };
            let text =
                format!("{leader} sends {} to {peer}, which {fate} it", self.run.fields.format_message(data));
            return Some(link.with(Detail::Earlier(data_pos, text)));
        }
        Some(link)
    }

    /// Finds a follower whose RPC handler keeps returning an error for AppendEntries. A kit sends that in place of the reply.
    pub(super) fn handler(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let (since, _) = self.repeated_entries(leader, peer)?;
        let request_of = |answer: &Record| {
            let (_, request) = self.recording.trace().step_start(answer.step)?;
            (request.peer == leader && is_receipt_of(request, "AppendEntries")).then_some(request)
        };
        let pos = self.first_lasting_miss(peer, since, &|_, answer| {
            let kind = answer.what.message().filter(|_| is_sent(answer) && answer.peer == leader)?;
            let is_error = kind.name().starts_with("Rpc") && kind.name().ends_with("Error");
            // A handler that blocks answers in a later step, which does not show the request.
            if is_error { request_of(answer).map(|_| true) } else { is_reply_kind(kind).then_some(false) }
        })?;
        let error = self.run.record_at(pos);
        let text = format!(
            "{peer} answers {leader}'s {} with {}, and from here on sends it no reply; it must accept or reject the request",
            self.run.fields.format_message(request_of(error)?),
            message_name(error)
        );
        Some(MissingLink::new(pos, "§5.3", text))
    }

    /// Finds a follower that keeps accepting the same entries, and acknowledges none of them.
    pub(super) fn acknowledgement(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let (pos, entries) = self.repeated_entries(leader, peer)?;
        let acks = Vec::from_iter(self.acks(leader, peer, pos));
        let is_durable = |arrival_pos| {
            let frame = self.recording.frame_before(arrival_pos);
            let last = entries.end - 1;
            self.recording.stored_entry(peer, last, frame) == self.recording.entry(leader, last, frame)
        };
        let answers_entries = |arrival_pos| {
            let request = self.recording.trace().step_start(self.run.record_at(arrival_pos).cause);
            request.is_some_and(|(pos, request)| {
                self.run.fields.read(request).entries().is_some_and(|sent| sent.start == entries.start)
                    && is_durable(pos)
            })
        };
        let &(arrival_pos, index) = acks.iter().find(|(pos, _)| answers_entries(*pos))?;
        let text = format!(
            "{peer} accepts and has stored {} from {leader}, but acknowledges index {index}, now and at every resend; it must acknowledge what it has stored",
            format_entry_range(entries.start, entries.end - 1)
        );
        let link = MissingLink::new(self.recording.trace().send_pos(arrival_pos)?, "§5.3", text);
        acks.iter().all(|(_, index)| *index < entries.start).then_some(link)
    }

    /// Finds a leader that keeps resending entries that the follower has acknowledged, and so never gets to the later ones.
    pub(super) fn match_index(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let (pos, entries) = self.repeated_entries(leader, peer)?;
        let (ack_pos, index) = self.acks(leader, peer, pos).find(|(_, index)| *index >= entries.start)?;
        let is_resend = |_, record: &Record| {
            (is_sent(record) && record.peer == peer)
                .then(|| self.run.fields.read(record).entries())?
                .map(|_| true)
        };
        self.first_lasting_miss(leader, ack_pos, &is_resend)?;
        let text = format!(
            "{leader} receives {peer}'s ack of index {index}, but keeps sending it the entries from index {}; it must advance matchIndex and nextIndex",
            entries.start
        );
        // Copies are only waste if the leader commits what the follower has, and that is all.
        let state = self.recording.state(leader, self.end);
        let is_stuck =
            state.commit_index < index || self.recording.state(peer, self.end).last_index < state.last_index;
        (is_stuck || self.run.is_storm())
            .then(|| MissingLink::new(ack_pos, "§5.3", text).with(Detail::IgnoredReply))
    }

    /// In a message storm, finds a leader that sends entries even on an ack that tells it nothing new.
    pub(super) fn pace(&self, leader: NodeId, peer: NodeId) -> Option<MissingLink> {
        let acks = self.run.is_storm().then(|| Vec::from_iter(self.acks(leader, peer, self.since)))?;
        let mut highest = 0;
        let mut repeats = Vec::new();
        for &(pos, index) in &acks {
            let mut effects = self.recording.trace().step_records(self.run.record_at(pos).step);
            if index <= highest
                && effects.any(|(_, record)| {
                    record.peer == peer && is_sent(record) && self.run.fields.read(record).entries().is_some()
                })
            {
                repeats.push(pos);
            }
            highest = highest.max(index);
        }
        let pos =
            self.run.first_of_sustained_failures(&repeats).filter(|_| repeats.len() > acks.len() / 2)?;
        let text = format!(
            "{leader} sends entries on {peer}'s repeated {}; each ack causes a request, so duplicates multiply ({} such requests)",
            self.run.fields.format_message(self.run.record_at(pos)),
            repeats.len()
        );
        Some(MissingLink::new(pos, "§5.3", text))
    }

    /// If the leader has long begun all entries for `peer` at one index, returns the first such message and its entries.
    fn repeated_entries(&self, leader: NodeId, peer: NodeId) -> Option<(usize, Range<Index>)> {
        let since = self.elected_pos(leader).max(self.since);
        let sent_entries = |record: &Record| {
            (record.peer == peer && is_sent(record)).then(|| self.run.fields.read(record).entries())?
        };
        let last = self.records_of(leader, since).rev().find_map(|(_, record)| sent_entries(record))?;
        let pos = self.first_lasting_miss(leader, since, &|_, record| {
            Some(sent_entries(record)?.start == last.start)
        })?;
        Some((pos, sent_entries(self.run.record_at(pos))?))
    }

    /// The acks of its term that the leader receives from `peer`, with their indexes. Empty if the system reports none.
    fn acks(&self, leader: NodeId, peer: NodeId, since: usize) -> impl Iterator<Item = (usize, Index)> {
        let term = self.recording.state(leader, self.end).term;
        let acks = self.records_of(leader, since).filter(move |(_, record)| {
            is_receipt_of(record, "AppendEntries reply")
                && (record.peer, Term::from(record.term), record.granted()) == (peer, term, Some(true))
        });
        acks.filter_map(|(pos, ack)| Some((pos, self.recording.stated_index(ack.step)?)))
    }
}

fn is_request(record: &Record) -> bool {
    is_sent(record) && record.what.message().is_some_and(|kind| !is_reply_kind(kind))
}
