//! Explains why a cluster makes no progress (§5.6): faults that last until the end, why no leader is elected, and why a
//! leader cannot commit.

use crate::recording::Moment;
use crate::recording::indexed_trace::{is_granted, is_sent, received_kind, receives, sent_kind};
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{
    format_log_end, format_message, format_millis, format_nodes, format_trigger, join_list, role_name,
};
use crate::why::priority::Priority;
use crate::why::quorums::QuorumKind;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{DiskState, Record, RecordKind};

const NANOS_PER_SECOND: Nanos = 1_000_000_000;

/// After this many minimum election timeouts, a leadership transfer counts as failed and an
/// election as long past.
const STALL_TIMEOUTS: Nanos = 20;

impl Explainer<'_> {
    pub(in crate::why) fn explain_stall(&mut self) {
        let recording = self.recording;
        let last_moment = recording.moments().len().saturating_sub(1);
        let since = self.settle_start().unwrap_or(0);
        self.settle_start().into_iter().for_each(|start| self.add_settle_start(start));
        self.show_recovery_crashes();
        let unresolved_since = self.last_recovery_crash().unwrap_or(since);
        self.node_ids().for_each(|node| self.report_permanent_faults(node, last_moment));
        self.node_ids().for_each(|node| self.report_halt(node, since, last_moment));
        self.node_ids().for_each(|node| _ = self.check_configuration(node, last_moment));
        if self.check_stuck_request(last_moment) {
            return;
        }
        self.explain_no_leader(unresolved_since.max(self.lasting_election(last_moment).unwrap_or(0)));
        self.node_ids().for_each(|node| self.check_ignored_term(node, last_moment));
        self.node_ids().for_each(|node| self.check_apply_stall(node, last_moment));
        self.node_ids().for_each(|node| self.check_skipped_tail(node, last_moment));
        self.node_ids().for_each(|node| self.report_backlog(node, last_moment));
        self.check_rejections(unresolved_since);
        self.check_heartbeats(since);
        for (node, term) in self.leaders(last_moment) {
            let state = recording.state(node, last_moment);
            let text = (
                Topic::End,
                format!(
                    "{node} is still leader of term {term}; its log {}, commitIndex is {}",
                    format_log_end(recording.last_log_id(node, last_moment)),
                    state.commit_index
                ),
            );
            self.add_step_line(Priority::STALLED_LEADER, node, last_moment, "§5.3", text);
            self.check_missed_commit(node, last_moment);
            self.report_followers(node, last_moment);
            self.peers(node, last_moment).for_each(|peer| {
                self.report_slow_follower(node, peer, recording.moment_before(unresolved_since), last_moment)
            });
            self.check_endless_transfer(node);
        }
        self.check_stuck_exchanges(since, last_moment);
    }

    /// The position of the last election, if its winner has led for a long time since. Earlier elections are over.
    fn lasting_election(&self, last_moment: Moment) -> Option<usize> {
        let (pos, elected) = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| record.what == RecordKind::Became(Role::Leader))?;
        let has_lasted = self.elapsed(self.recording.moment_after(pos), last_moment)
            > STALL_TIMEOUTS * self.recording.election_timeout_min();
        (has_lasted && self.leaders(last_moment).contains(&(elected.node, elected.term.into())))
            .then_some(pos)
    }

    /// A leader rejects requests during a leadership transfer, but must abort the transfer after the
    /// maximum election timeout (thesis §3.10).
    fn check_endless_transfer(&mut self, leader: NodeId) {
        let is_on_leader = |record: &Record| record.node == leader;
        let refusal = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| is_on_leader(record) && record.what == RecordKind::Refused);
        let Some((pos, refusal)) = refusal else { return };
        let ends_transfer = |record: &Record| {
            let end_events = [Transferred::Done, Transferred::GaveUp]
                .map(|outcome| Some(AdminEvent::TransferEnded(outcome)));
            is_on_leader(record)
                && (matches!(record.what, RecordKind::Became(_))
                    || end_events.contains(&AdminEvent::of(record)))
        };
        let begins_transfer = |record: &Record| {
            let refusal_event = Some(AdminEvent::TransferEnded(Transferred::Refused));
            let is_refused = self
                .recording
                .trace()
                .step_records(record.step)
                .any(|(_, other)| AdminEvent::of(other) == refusal_event);
            is_on_leader(record) && AdminEvent::of(record) == Some(AdminEvent::TransferAsked) && !is_refused
        };
        let since = self.records(0, pos).rfind(|(_, record)| ends_transfer(record)).map_or(0, |(pos, _)| pos);
        let requests: Vec<_> =
            self.records(since, pos).filter(|(_, record)| begins_transfer(record)).collect();
        // An accepted request for another target starts a new transfer, with a new deadline.
        let is_replaced = |(start_pos, request): &(usize, &Record)| {
            let transfer_span = *start_pos..self.overdue_timer(*start_pos, pos).unwrap_or(pos);
            requests.iter().any(|(pos, other)| transfer_span.contains(pos) && other.peer != request.peer)
        };
        let Some(&(start_pos, request)) = requests.iter().find(|request| !is_replaced(request)) else {
            return;
        };
        let waited = refusal.time - request.time;
        if waited > STALL_TIMEOUTS * self.recording.election_timeout_min() {
            let (to, seconds) = (request.peer, waited / NANOS_PER_SECOND);
            let text =
                format!("{leader} still rejects requests {seconds}s into its leadership transfer to {to}");
            self.add_line(Priority::ENDLESS_TRANSFER, pos, "thesis §3.10", text);
            if let Some(timer) = self.overdue_timer(start_pos, pos) {
                let text = format!(
                    "{leader} does not abort the transfer to {to} when its timer fires {} after the request; \
                     the max election timeout is {}",
                    format_millis(self.record(timer).time - request.time),
                    format_millis(self.recording.election_timeout_max)
                );
                self.blame_at(timer, "thesis §3.10", text);
            }
            self.add_admin_request(start_pos);
            self.add_target_removal(start_pos);
        }
    }

    /// The first timer of a node before `until` that fires more than the longest election timeout after
    /// `start_pos`, by the node's own clock.
    fn overdue_timer(&self, start_pos: usize, until: usize) -> Option<usize> {
        let Record { node, step, .. } = *self.record(start_pos);
        let deadline =
            self.recording.leader_clock(node, step)?.saturating_add(self.recording.election_timeout_max);
        let is_overdue = |record: &Record| {
            let is_timer = record.node == node
                && matches!(record.what, RecordKind::Interval | RecordKind::ElectionTimeout);
            is_timer && self.recording.leader_clock(node, record.step).is_some_and(|clock| clock > deadline)
        };
        self.records(start_pos, until).find(|(_, record)| is_overdue(record)).map(|(pos, _)| pos)
    }

    /// Reports the faults that last until the end of the run and keep a node from working.
    fn report_permanent_faults(&mut self, node: NodeId, last_moment: Moment) {
        let Some(faults) =
            self.recording.final_faults(node).filter(|_| self.recording.state(node, last_moment).up)
        else {
            return;
        };
        let is_kind = |kind: RecordKind| move |record: &Record| record.node == node && record.what == kind;
        let links = LinkState::after(self.recording.trace().records());
        let cuts =
            links.partitions().filter(|(_, partition)| partition.cut_links().any(|(_, to)| to == node));
        if let Some((pos, _)) = cuts.last().filter(|_| faults.unheard != 0) {
            let text = format!("a partition blocks messages to {node} from {}", format_nodes(faults.unheard));
            self.add_line(Priority::LASTING_FAULT, pos, "", text);
        }
        if faults.paused {
            self.add_at_last_match(
                is_kind(RecordKind::Paused),
                format!("{node} is paused for the rest of the run"),
            );
        }
        let disk_fault = match faults.disk {
            DiskState::Works | DiskState::Damaged | DiskState::Wiped => return,
            DiskState::Stalled => "stalls",
            DiskState::Failing => "fails",
            DiskState::Full => "is full",
        };
        self.add_at_last_match(
            is_kind(RecordKind::Disk(faults.disk)),
            format!("{node}'s disk {disk_fault} for the rest of the run"),
        );
    }

    /// Reports a node that halts after faults have ended, and is down at the end.
    fn report_halt(&mut self, node: NodeId, since: usize, last_moment: Moment) {
        let is_halt = |record: &Record| record.node == node && record.what == RecordKind::Halted;
        let halt = self.records(since, usize::MAX).rfind(|(_, record)| is_halt(record));
        if let Some((pos, _)) = halt.filter(|_| !self.recording.state(node, last_moment).up) {
            let crash = self.first_record(node, RecordKind::Crashed, pos, usize::MAX).unwrap_or(pos);
            self.add_line(Priority::LASTING_FAULT, crash, "", (Topic::Crash, format!("{node} halts")));
        }
    }

    /// Adds a line at the last record that matches the predicate, for a condition that began there.
    fn add_at_last_match(&mut self, predicate: impl Fn(&Record) -> bool, text: String) {
        if let Some((pos, _)) = self.records(0, usize::MAX).rfind(|(_, record)| predicate(record)) {
            self.add_line(Priority::LASTING_FAULT, pos, "", text);
        }
    }

    /// A node that receives a message with a higher term must adopt that term (§5.1), except that it may
    /// ignore RequestVote while it hears from a leader (thesis §4.2.3). The node is not blamed if it
    /// adopts or persists the term at any time.
    fn check_ignored_term(&mut self, node: NodeId, last_moment: Moment) {
        let recording = self.recording;
        let must_update_term = |kind: Kind| match kind {
            Kind::AppendEntries | Kind::AppendEntriesReply | Kind::RequestVoteReply => true,
            Kind::Named(_) => kind.standard_name().ends_with("Reply"),
            Kind::RequestVote | Kind::InstallSnapshot | Kind::Other => false,
        };
        let written_terms = self
            .records(0, usize::MAX)
            .filter(|(_, record)| record.node == node && record.what == RecordKind::Wrote)
            .map(|(_, record)| Term::from(record.term));
        let entered_terms = recording.history(node).frames.iter().map(|(_, state)| state.term);
        let highest_term = written_terms.chain(entered_terms).max().unwrap_or(0);
        // A PreVoteReply may repeat the term of the request, which no node has entered.
        let is_proposed_term = |pos: usize, event: &Record| {
            receives(event, "PreVoteReply")
                && (is_granted(event)
                    || recording.trace().send_pos(pos).is_some_and(|send_pos| {
                        let sent_at = recording.step_end(self.record(send_pos).step, event.peer);
                        recording.state(event.peer, sent_at).term < Term::from(event.term)
                    }))
        };
        let ignores_term = |moment: &Moment| {
            let Some((pos, event)) = recording.step_event(node, *moment) else { return false };
            received_kind(event.what).is_some_and(must_update_term)
                && recording.state(node, *moment).up
                && highest_term < Term::from(event.term)
                && !is_proposed_term(pos, event)
        };
        let Some(moment) = (0..=last_moment).rev().find(ignores_term) else { return };
        let Some((_, event)) = recording.step_event(node, moment) else { return };
        let state = recording.state(node, moment);
        let text = format!(
            "{node} remains {} in term {}{}",
            role_name(state.role),
            state.term,
            format_trigger(event)
        );
        self.blame_step(node, moment, "§5.1", text);
    }

    /// Returns true if the system may be waiting for a numbered timer, which a recording shows only once it
    /// fires.
    pub(in crate::why) fn may_await_numbered_timer(&self, since: Moment) -> bool {
        let moments = self.recording.moments();
        let remaining =
            moments.last().zip(moments.get(since)).map_or(0, |(end, start)| end.time - start.time);
        let is_numbered = |record: &Record| matches!(record.event(), TraceEvent::Interval { timer: Some(_) });
        remaining < self.recording.election_timeout_min()
            || self.records(0, usize::MAX).any(|(_, record)| is_numbered(record))
    }

    /// A leader must send heartbeats to every node before an election timeout expires (§5.2, §5.6).
    /// Blames the last leader elected after this trace position that did not.
    fn check_heartbeats(&mut self, since: usize) {
        let recording = self.recording;
        let end = recording.moments().last().map_or(0, |info| info.time);
        let is_election = |record: &Record| record.what == RecordKind::Became(Role::Leader);
        let (mut blamed_timer, mut blamed_silence) = (false, false);
        for (pos, record) in self.records(since, usize::MAX).rev().filter(|(_, record)| is_election(record)) {
            let (leader, term) = (record.node, record.term);
            let term_end = self.records(pos + 1, usize::MAX).find(|(_, later)| {
                let ends = matches!(later.what, RecordKind::Became(_) | RecordKind::Crashed);
                later.node == leader && ends
            });
            let duration = term_end.map_or(end, |(_, later)| later.time) - record.time;
            let elected_at = recording.step_end(record.step, leader);
            let timers = recording.timers(leader, elected_at);
            let next_heartbeat = timers.interval.map_or(0, |due| due.saturating_sub(record.time));
            // Some leaders start the timer only when a follower replies.
            let has_no_timer = (elected_at..recording.moments().len())
                .take_while(|moment| recording.state(leader, *moment).role == Role::Leader)
                .map(|moment| recording.timers(leader, moment))
                .all(|timers| timers.interval.is_none() && timers.election.is_none());
            let is_leader = recording.state(leader, elected_at).role == Role::Leader;
            // A node with one timer for all its deadlines may bring it forward in a later step.
            let fires_in_time = self
                .records(pos, usize::MAX)
                .take_while(|(_, later)| later.time <= record.time + recording.election_timeout_min())
                .any(|(_, later)| later.node == leader && later.what == RecordKind::Interval);
            if has_no_timer && is_leader && !blamed_timer && !self.may_await_numbered_timer(elected_at) {
                let text = (
                    Topic::Election,
                    format!("{leader} never starts its heartbeat timer as leader in term {term}"),
                );
                self.blame_at(pos, "§5.2", text);
                blamed_timer = true;
            } else if next_heartbeat > recording.election_timeout_min() && !fires_in_time && !blamed_timer {
                let text = (
                    Topic::Election,
                    format!(
                        "{leader} becomes leader of term {term} with its next heartbeat due in {} (min \
                 election timeout {})",
                        format_millis(next_heartbeat),
                        format_millis(recording.election_timeout_min())
                    ),
                );
                self.blame_at(pos, "§5.6", text);
                blamed_timer = true;
            }
            let from = recording.trace_len(elected_at.saturating_sub(1));
            let leadership = || self.records(from, term_end.map_or(usize::MAX, |(pos, _)| pos));
            let sends_to = |peer: NodeId| {
                let is_to_peer =
                    |(_, sent): (usize, &Record)| (sent.node, sent.peer) == (leader, peer) && is_sent(sent);
                leadership().any(is_to_peer)
            };
            let peers = self.peers(leader, self.recording.moment_before(pos));
            let skipped: Vec<NodeId> = peers.filter(|peer| !sends_to(*peer)).collect();
            if duration > recording.election_timeout_min() && !skipped.is_empty() && !blamed_silence {
                let text =
                    format!("{leader} sends nothing to {} while leader of term {term}", join_list(skipped));
                self.blame_at(pos, "§5.2", text);
                blamed_silence = true;
            }
        }
    }

    /// A leader must commit what a quorum holds (§5.3). Reports the step in which it could have done so.
    fn check_missed_commit(&mut self, leader: NodeId, last_moment: Moment) {
        let recording = self.recording;
        let state = recording.state(leader, last_moment);
        // The commit may be waiting in the leader's queue.
        if !self.has_ack_data() || self.backlogged_since(leader, last_moment).is_some() {
            return;
        }
        let mut match_indexes = self.acked_indexes(leader, state.term, last_moment);
        match_indexes.push((leader, recording.history(leader).disk.entries_at(last_moment).len() as Index));
        match_indexes.sort_by_key(|(_, index)| std::cmp::Reverse(*index));
        let mut replica_set = 0;
        let quorum_ack = match_indexes.iter().find(|(node, _)| {
            replica_set |= node.bit();
            self.is_quorum(QuorumKind::Commit, state.members, replica_set)
        });
        let Some((_, index)) = quorum_ack.copied() else { return };
        let is_current_term = recording.term_at(leader, index, last_moment) == Some(state.term);
        if !is_current_term || index <= state.commit_index {
            return;
        }
        // Report the first entry that it could have committed: under load, that shows when the stall began.
        let log = recording.history(leader).memory.entries_at(last_moment);
        let is_from_term = |entry_index: &Index| {
            log.get(*entry_index as usize - 1).is_some_and(|entry| entry.term == state.term)
        };
        let index = (state.commit_index + 1..index).find(is_from_term).unwrap_or(index);
        let holders = |moment: Moment| {
            let match_indexes = self.acked_indexes(leader, state.term, moment);
            let acked = match_indexes
                .iter()
                .filter(|(_, acked_index)| *acked_index >= index)
                .fold(0, |set, (node, _)| set | node.bit());
            acked | recording.stored_entry(leader, index, moment).map_or(0, |_| leader.bit())
        };
        // The set of replicas only grows during a leadership, so a binary search finds the first quorum.
        let adopted_at = recording
            .history(leader)
            .true_since(last_moment, |past| past.members == state.members)
            .unwrap_or(0);
        let moments: Vec<Moment> = self.steps_of(leader).filter(|moment| *moment >= adopted_at).collect();
        let first = moments
            .partition_point(|moment| !self.is_quorum(QuorumKind::Commit, state.members, holders(*moment)));
        let moment = moments.get(first).copied().unwrap_or(last_moment);
        let text = format!(
            "{leader} leaves entry {index} from its term uncommitted, although a quorum ({}) has it from here on",
            format_nodes(holders(moment))
        );
        self.blame_step(leader, moment, "§5.3", text);
    }

    /// Reports the last message from a leader to each follower, and the last reply.
    fn report_followers(&mut self, leader: NodeId, last_moment: Moment) {
        for peer in self.peers(leader, last_moment) {
            let is_message = |record: &Record, from: NodeId, to: NodeId, expected: Kind| {
                let kind = sent_kind(record.what).map(|(kind, _)| kind);
                (record.node, record.peer, kind) == (from, to, Some(expected))
            };
            let records = || self.records(0, usize::MAX);
            let last_request =
                records().rfind(|(_, record)| is_message(record, leader, peer, Kind::AppendEntries));
            let reply =
                records().rfind(|(_, record)| is_message(record, peer, leader, Kind::AppendEntriesReply));
            let up = self.recording.state(peer, last_moment).up;
            if up {
                self.explain_false_ack(leader, peer, last_moment);
                self.check_unacked_match_index(leader, peer);
                let answered_request =
                    reply.and_then(|(_, reply)| self.recording.trace().step_start(reply.step));
                let append = answered_request.and_then(|(pos, _)| self.append_at(pos));
                append.into_iter().for_each(|received| {
                    self.check_append(&received);
                });
            }
            let log = self.recording.last_log_id(peer, last_moment);
            let status =
                if up { format!("{peer}'s log {}", format_log_end(log)) } else { format!("{peer} is down") };
            if !up {
                self.report_final_crash(peer);
            }
            let Some((pos, record)) = last_request else {
                let text = format!("{leader} has sent no AppendEntries to {peer}; {status}");
                self.add_step_line(Priority::STALLED_REPLICATION, leader, last_moment, "§5.3", text);
                continue;
            };
            // A leader may back off from a node that is down, or that has not yet read its earlier messages.
            if up && self.backlogged_since(peer, last_moment).is_none() {
                self.check_neglected_follower(leader, peer);
            }
            self.check_last_snapshot_send(leader, peer);
            let last_ack = reply.map_or(String::new(), |(_, reply)| match reply.granted() {
                // The reply to a heartbeat may acknowledge nothing.
                Some(true) if self.has_ack_data() && reply.event().log_index() > 0 => {
                    format!(" and it last acked index {}", reply.event().log_index())
                }
                Some(_) | None => String::new(),
            });
            let acked =
                self.acked_indexes(leader, self.recording.state(leader, last_moment).term, last_moment);
            let is_explained = self.has_blame();
            if !up
                || is_explained
                || acked.contains(&(peer, self.recording.state(leader, last_moment).last_index))
            {
                continue;
            }
            let text =
                format!("{leader} sends its last {} to {peer}; {status}{last_ack}", format_message(record));
            self.add_line(Priority::STALLED_REPLICATION, pos, "§5.3", text);
        }
    }

    /// A leader must repeat its requests until it gets a reply (§5.3). If it has not sent anything to a follower for a
    /// long time, reports the first heartbeat that only went to others.
    fn check_neglected_follower(&mut self, leader: NodeId, peer: NodeId) {
        let recording = self.recording;
        let is_to_peer = |record: &Record| (record.node, record.peer) == (leader, peer) && is_sent(record);
        let Some((last_send_pos, last_send)) =
            self.records(0, usize::MAX).rfind(|(_, record)| is_to_peer(record))
        else {
            return;
        };
        if recording
            .moments()
            .last()
            .is_none_or(|end| end.time - last_send.time <= recording.election_timeout_min())
        {
            return;
        }
        let is_timer = |record: &Record| record.node == leader && record.what == RecordKind::Interval;
        let step_sends =
            |record: &Record| recording.trace().step_records(record.step).any(|(_, sent)| is_sent(sent));
        let heartbeat = self
            .records(last_send_pos + 1, usize::MAX)
            .find(|(_, record)| is_timer(record) && step_sends(record));
        if let Some((pos, _)) = heartbeat {
            let is_reply = |record: &Record| {
                (record.node, record.peer) == (leader, peer) && received_kind(record.what).is_some()
            };
            let since_reply =
                self.records(0, last_send_pos + 1).rev().take_while(|(_, record)| !is_reply(record));
            let unanswered_note = match since_reply.filter(|(_, record)| is_to_peer(record)).count() {
                0 | 1 => String::new(),
                count => format!(" after {count} unanswered messages"),
            };
            let text = format!(
                "{leader} stops sending to {peer}{unanswered_note}, but still sends heartbeats to others"
            );
            self.blame_at(pos, "§5.3", text);
            self.add_message_losses(self.undelivered(leader.bit(), peer.bit(), pos).into_iter().collect());
        }
    }

    /// Reports the crash of a node that is down at the end.
    fn report_final_crash(&mut self, node: NodeId) {
        let is_crash = |record: &Record| record.node == node && record.what == RecordKind::Crashed;
        let crash = self.records(0, usize::MAX).rfind(|(_, record)| is_crash(record));
        if let Some((pos, _)) = crash.filter(|(pos, _)| !self.is_recovery_crash(*pos)) {
            self.add_line(
                Priority::PERMANENT_CRASH,
                pos,
                "",
                (Topic::Crash, format!("{node} crashes and never restarts")),
            );
        }
    }
}
