//! Explains the violations of figure 2 that the checker has found in a message, and shows the harmless departures that
//! may have slowed a cluster down.

use crate::recording::indexed_trace::{is_receipt_of, received_kind, sent_kind};
use crate::text::{format_number, role_name};
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_log_end, format_millis, format_stacks};
use crate::why::priority::Priority;
use whitewater_check::finding::Finding;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Blames the step that broke a rule of figure 2. Returns false for any other violation.
    #[expect(clippy::too_many_lines, reason = "a table with one arm for each kind of evidence")]
    pub(super) fn explain_figure_2_violation(&mut self, violation: &Finding) -> bool {
        let fields = self.fields;
        match *self.recording.evidence(violation.property) {
            [Evidence { at, says: Statement::SentWithoutLeading { term, .. } }] => {
                self.blame_unelected_sender(at, term)
            }
            [first, second] if violation.property == Property::ElectionSafety => {
                if [first, second].iter().all(|leader| matches!(leader.says, Statement::Leads { .. })) {
                    return false;
                }
                for leader in [first, second] {
                    if let Statement::Sent { term, .. } = leader.says {
                        self.blame_unelected_sender(leader.at, term);
                    } else if let Statement::Leads { term } = leader.says {
                        self.queue_explanation(ExplainTask::Election(leader.at.node, term));
                    }
                }
            }
            [
                Evidence { at: heard_at, says: Statement::Heard { leader, term: leader_term } },
                Evidence { at, says: Statement::StoodSoon { term, after } },
            ] => {
                self.depends_on_clocks = true;
                self.queue_explanation(ExplainTask::Election(leader, leader_term));
                self.show_step(heard_at, |node, request| {
                    format!("{node} answers {leader}'s {}", fields.format_message(request))
                });
                self.blame_event(at, "§5.2", |node, event| {
                    format!(
                        "{node} starts an election for term {term}{}, only {} after hearing from its leader",
                        fields.format_trigger(event),
                        format_millis(after)
                    )
                });
            }
            [
                Evidence { at: silent_at, says: Statement::FellSilent { term: leader_term, has_sent } },
                Evidence { at, says: Statement::StoodAfterSilence { term, after } },
            ] => {
                self.queue_explanation(ExplainTask::Election(silent_at.node, leader_term));
                self.blame_silence(silent_at, leader_term, has_sent, at, &format_millis(after));
                let stacks = match &self.recording.silent_leader_stacks[..] {
                    [] => String::new(),
                    stacks => format!("; meanwhile {} reports: {}", silent_at.node, format_stacks(stacks)),
                };
                self.show_step(at, |node, _| {
                    format!("{node} times out, and starts an election for term {term}{stacks}")
                });
            }
            [
                Evidence { at: silent_at, says: Statement::NeglectedFollower { term: leader_term, .. } },
                Evidence { at, says: Statement::StoodAfterSilence { term, after } },
            ] => {
                self.queue_explanation(ExplainTask::Election(silent_at.node, leader_term));
                self.blame_neglect(silent_at, leader_term, at);
                self.show_step(at, |node, _| {
                    format!("{node} times out {} after that leader last sent it anything, and starts an election for term {term}", format_millis(after))
                });
            }
            [Evidence { at, says: Statement::AcknowledgedOtherEntry { leader, term, index } }] => {
                self.queue_explanation(ExplainTask::Election(leader, term));
                let frame = self.recording.step_end(at.step, at.node);
                self.queue_explanation(ExplainTask::EntryOrigin(at.node, index, frame));
                self.blame_event(at, "§5.3", |node, event| {
                    format!(
                        "{node} acknowledges index {index} to {leader}{}, although {leader}'s log does not have the entry that {node} has there",
                        fields.format_trigger(event)
                    )
                });
            }
            [
                Evidence {
                    at: stood_at,
                    says: Statement::StoodWithLog { term: candidate_term, index: candidate_index },
                },
                Evidence { at, says: Statement::VotedWithLog { candidate, term, index } },
            ] => {
                let candidate_log = format_log_end((candidate_index, candidate_term));
                // A program's log is known from its writes.
                let log =
                    if self.recording.is_of_program { "the log that it has written" } else { "its log" };
                self.show_step(stood_at, |node, _| format!("{node} requests votes; {log} {candidate_log}"));
                self.blame_outdated_vote(at, candidate, &format_log_end((index, term)));
            }
            [
                Evidence {
                    at,
                    says:
                        Statement::StoredStaleEntries { leader, term, .. }
                        | Statement::AcknowledgedStaleRequest { leader, term, .. },
                },
            ] => {
                self.add_causal_chain_lines(at.step);
                self.blame_event(at, "§5.1", |node, request| {
                    format!(
                        "{node} accepts {leader}'s {}, although it is in term {term}",
                        fields.format_message(request)
                    )
                });
            }
            [Evidence { at, says: Statement::StoodAsLeader { term } }] => {
                self.queue_explanation(ExplainTask::Election(at.node, term - 1));
                self.blame_event(at, "§5.2", |node, event| {
                    let trigger = fields.format_trigger(event);
                    format!("{node} starts an election for term {term}{trigger}, although it leads and its followers answer")
                });
            }
            [Evidence { at, says: Statement::SentBeyondLog { to, index, last } }] => {
                self.add_causal_chain_lines(at.step);
                self.blame_event(at, "§5.3", |node, event| {
                    format!(
                        "{node} sends {to} an AppendEntries with prevLogIndex {index}{}, although its log ends at index {last}",
                        fields.format_trigger(event)
                    )
                });
            }
            [first, Evidence { at, says: Statement::KeptOnDisk { index, entry } }] => {
                let frame = self.recording.step_end(first.at.step, first.at.node);
                self.queue_explanation(ExplainTask::EntryOrigin(first.at.node, index, frame));
                self.explain_entry_left_on_disk(at, index, entry);
            }
            _ => return false,
        }
        true
    }

    /// Shows the last step of each harmless departure from figure 2.
    pub(super) fn show_departures(&mut self) {
        for (departure, at) in self.recording.departures().iter() {
            if let Some((pos, _)) = self.recording.trace().step_start(at.step) {
                let text = format!("{} {}, which departs from figure 2", at.node, departure.behaviour());
                self.add_line(Priority::DEPARTURE, pos, "", text);
            }
        }
    }

    /// The trace position of the first AppendEntries or InstallSnapshot that `node` sent in `term`.
    pub(super) fn first_leader_message(&self, node: NodeId, term: Term) -> Option<usize> {
        let is_leader_message = |record: &Record| {
            matches!(sent_kind(record.what), Some((Kind::AppendEntries | Kind::InstallSnapshot, _)))
                && (record.node, Term::from(record.term)) == (node, term)
        };
        self.records(0, usize::MAX).find(|(_, record)| is_leader_message(record)).map(|(pos, _)| pos)
    }

    /// Blames the step that leaves a leader silent from `silent_at` until a follower's `timeout`.
    fn blame_silence(&mut self, silent_at: At, term: Term, has_sent: bool, timeout: At, silence: &str) {
        let node = silent_at.node;
        if !has_sent {
            return self.blame_event(self.last_heartbeat_step(silent_at, term), "§5.2", |_, _| {
                format!("{node} sends no heartbeat in its first {silence} as leader of term {term}")
            });
        }
        let is_tick = |record: &Record| {
            record.node == node
                && matches!(record.event(), TraceEvent::Interval { timer: None })
                && (silent_at.step + 1..timeout.step).contains(&record.step)
                && record.time >= silent_at.time
        };
        // An early tick may rightly send nothing, as long as another one follows.
        if let Some((pos, tick)) = self.records(0, usize::MAX).rfind(|(_, record)| is_tick(record))
            && (tick.time >= silent_at.time.midpoint(timeout.time)
                || self.lacks_heartbeat_timer(At { step: tick.step, ..silent_at }, timeout))
        {
            let text = format!(
                "{node}'s timer fires, but it sends no heartbeat as leader of term {term}; its last request was {} ago",
                format_millis(tick.time - silent_at.time)
            );
            return self.blame_record(pos, "§5.2", text);
        }
        let last_heartbeat = self.last_heartbeat_step(silent_at, term);
        let behaviour = if self.lacks_heartbeat_timer(last_heartbeat, timeout) {
            "is left without its heartbeat timer"
        } else {
            "sends its last heartbeat"
        };
        let traffic = if last_heartbeat.step == silent_at.step {
            String::new()
        } else {
            format!("; other traffic hides that until step {}", format_number(silent_at.step))
        };
        self.blame_event(last_heartbeat, "§5.2", |_, _| {
            format!("{node} {behaviour} as leader of term {term}{traffic}, before a silence of {silence}")
        });
    }

    /// Blames the leader's last round of messages before a follower's `timeout`, which left that follower out.
    fn blame_neglect(&mut self, silent_at: At, term: Term, timeout: At) {
        let is_sent = |record: &Record| {
            record.node == silent_at.node
                && sent_kind(record.what).is_some()
                && (silent_at.step + 1..timeout.step).contains(&record.step)
        };
        let is_on_timer = |record: &Record| {
            self.recording
                .trace()
                .step_start(record.step)
                .is_some_and(|(_, event)| event.what == RecordKind::Interval)
        };
        let round = self.records(0, usize::MAX).rfind(|(_, record)| is_sent(record) && is_on_timer(record));
        let Some((pos, message)) = round else {
            // A step that serves one follower owes the others nothing. What is missing is the next heartbeat.
            return self.blame_event(self.last_heartbeat_step(silent_at, term), "§5.2", |node, _| {
                format!(
                    "{node} sends its last heartbeat as leader of term {term}; only other traffic follows"
                )
            });
        };
        let text = format!(
            "{} sends {} to {}, but nothing to {}, which has answered all of its requests",
            silent_at.node,
            self.fields.format_message(message),
            message.peer,
            timeout.node
        );
        self.blame_record(pos, "§5.2", text);
    }

    /// The step that should have led to another heartbeat: the last one up to `silent_at` in which the leader sent on a timer,
    /// or else its first. A later step may have sent entries for another reason.
    fn last_heartbeat_step(&self, silent_at: At, term: Term) -> At {
        let Some(first) = self.first_leader_message(silent_at.node, term) else { return silent_at };
        let is_heartbeat = |record: &Record| {
            record.node == silent_at.node
                && sent_kind(record.what).is_some()
                && record.step <= silent_at.step
                && self
                    .recording
                    .trace()
                    .step_start(record.step)
                    .is_some_and(|(_, event)| event.what == RecordKind::Interval)
        };
        let last = self.records(first, usize::MAX).rfind(|(_, record)| is_heartbeat(record));
        At { step: last.map_or(self.record_at(first), |(_, record)| record).step, ..silent_at }
    }

    /// Returns true if the leader's timers show that no heartbeat could follow `last_heartbeat` before a follower's `timeout`.
    fn lacks_heartbeat_timer(&self, last_heartbeat: At, timeout: At) -> bool {
        let [start, end] = [last_heartbeat, timeout].map(|at| self.recording.step_end(at.step, at.node));
        let timers = |frame| self.recording.timers(last_heartbeat.node, frame);
        // Some libraries have a single timer, and send their heartbeats on an election timeout.
        (start..=end).all(|frame| timers(frame).interval.is_none() && timers(frame).election.is_none())
            && !self.may_await_custom_timer(start)
    }

    fn blame_unelected_sender(&mut self, at: At, term: Term) {
        let Some(pos) = self.first_leader_message(at.node, term) else { return };
        let node = at.node;
        let message = self.record_at(pos);
        let state = self.recording.state(node, self.recording.frame_before(pos));
        // A leader that was deposed just before is the usual sender.
        let mut earlier_states = self.recording.history(node).frames.iter().rev();
        let led = earlier_states.find(|(frame, earlier)| {
            *frame <= self.recording.frame_before(pos) && earlier.role == Role::Leader
        });
        if let Some((_, earlier)) = led {
            self.queue_explanation(ExplainTask::Election(node, earlier.term));
        }
        let mut step_records = self.recording.trace().step_records(message.step).map(|(_, record)| record);
        let request = step_records.next().filter(|event| event.what == RecordKind::Requested);
        let command = request.and_then(|request| request.event().request());
        let append = command
            .filter(|_| {
                step_records.any(|record| matches!(record.event(), TraceEvent::Wrote { entries: 1.., .. }))
            })
            .map_or_else(String::new, |command| format!("appends the client's command {command} and "));
        let may_relay = append.is_empty()
            && (state.role, state.term) == (Role::Follower, Term::from(message.term))
            && self
                .recording
                .trace()
                .step_start(message.step)
                .is_some_and(|(_, event)| received_kind(event.what).is_some());
        let remedy = if may_relay {
            " (if it sends on its leader's behalf, give that message a custom kind)"
        } else {
            ""
        };
        let text = format!(
            "{node} {append}sends {} to {}, although it does not lead that term; it was a {} in term {}{remedy}",
            self.fields.format_message(message),
            message.peer,
            role_name(state.role),
            state.term
        );
        self.blame_record(pos, "§5.2", (LineTopic::Election, text));
    }

    /// The vote may leave after an fsync, in a later step than the request that it answers.
    fn blame_outdated_vote(&mut self, at: At, candidate: NodeId, voter_log: &str) {
        let Some((step_pos, _)) = self.recording.trace().step_start(at.step) else { return };
        let is_request = |record: &Record| {
            (record.node, record.peer) == (at.node, candidate) && is_receipt_of(record, "RequestVote")
        };
        if let Some((pos, _)) = self.records(0, step_pos + 1).rfind(|(_, record)| is_request(record)) {
            let decision = format!("{} votes for {candidate}", at.node);
            let text = format!("{decision}, although its own log is more up-to-date: it {voter_log}");
            self.blame_response(pos, "§5.4.1", &decision, (LineTopic::Vote, text));
        }
    }

    /// Adds a line without blame about a step. `describe` gets its node and the event that began it.
    fn show_step(&mut self, at: At, describe: impl FnOnce(NodeId, &Record) -> String) {
        if let Some((pos, event)) = self.recording.trace().step_start(at.step) {
            self.add_line(Priority::VIOLATION_CONTEXT, pos, "", (LineTopic::Vote, describe(at.node, event)));
        }
    }

    fn blame_event(
        &mut self,
        at: At,
        section: &'static str,
        describe: impl FnOnce(NodeId, &Record) -> String,
    ) {
        if let Some((pos, event)) = self.recording.trace().step_start(at.step) {
            self.blame_record(pos, section, describe(at.node, event));
        }
    }
}
