//! Explains an unmet expectation: finds the part of the run that missed it, and shows what happened there.
//!
//! An expectation is not a rule of Raft, so these lines blame no step.

use crate::recording::ConditionHistory;
use crate::why::explainer::{Explainer, Topic};
use crate::why::format::{format_admin_request, format_log_end, format_millis, ordinal};
use crate::why::network::describe_partition;
use crate::why::priority::Priority;
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::verdict::Verdict;

/// How many faults and elections of a period are shown.
const MAX_SHOWN_EVENTS: usize = 8;

/// The positions in the trace at which a period begins and ends.
type Period = (usize, usize);

/// Evaluates the expectations over all seeds as if this run were the only one, like `run` with one
/// seed. A `sometimes` expectation counts only with `checks_sometimes`.
pub(crate) fn evaluate_single_run(verdict: &mut Verdict, checks_sometimes: bool) {
    for expected in &mut verdict.expected {
        expected.over_seeds &= !checks_sometimes && measure_of(expected.kind()).is_none();
    }
}

/// The measure that an expectation of this kind bounds.
fn measure_of(kind: ExpectationKind<'_>) -> Option<Measure> {
    if let ExpectationKind::Percentile(measure, _) = kind { Some(measure) } else { None }
}

impl Explainer<'_> {
    pub(in crate::why) fn explain_unmet_expectations(&mut self) {
        let verdict = self.verdict;
        for unmet in verdict.unmet() {
            let kind = unmet.kind();
            let is_shown = if let Some(history) = self.recording.condition(&unmet.what) {
                self.show_unmet_condition(history)
            } else if matches!(kind, ExpectationKind::LeaderWithin(_)) {
                self.show_late_leader()
            } else if matches!(kind, ExpectationKind::CommittedAtLeast(_)) {
                self.show_longest_outage()
            } else {
                match measure_of(kind) {
                    Some(Measure::Unavailability | Measure::Throughput) => self.show_longest_outage(),
                    Some(Measure::CommitLatency) => self.show_slowest_request(),
                    Some(Measure::ElectionTime) => self.show_longest_election(false),
                    Some(Measure::FailoverTime | Measure::ReplacementTime) => {
                        self.show_longest_election(true)
                    }
                    None => false,
                }
            };
            // Something that never happened has no step to show, so summarize what did happen.
            if !is_shown && self.lines.is_empty() {
                self.show_overview();
            }
        }
    }

    /// The end of the part of the trace that measures and `sometimes` cover.
    fn measured_until(&self) -> usize {
        self.settle_start().unwrap_or(self.recording.trace().records().len().saturating_sub(1))
    }

    fn duration(&self, (from, to): Period) -> Nanos {
        self.record(to).time - self.record(from).time
    }

    fn show_overview(&mut self) {
        let until = self.measured_until();
        self.show_period((0, until));
        self.settle_start().into_iter().for_each(|start| self.add_settle_start(start));
    }

    /// Shows the step or action that first made a `never` condition true, or that last made any other
    /// condition false.
    fn show_unmet_condition(&mut self, history: &ConditionHistory) -> bool {
        let ConditionHistory { quantifier, condition, changes } = history;
        let settle_start = self.settle_start();
        // Only `finally` is evaluated after the settle phase has begun.
        let (is_never, is_finally) = (*quantifier == Quantifier::Never, *quantifier == Quantifier::Finally);
        let end = settle_start.filter(|_| !is_finally).unwrap_or(self.recording.trace().records().len());
        let mut relevant = changes.iter().filter(|(moment, is_true)| {
            *is_true == is_never && (is_never || self.recording.trace_len(*moment) <= end)
        });
        let Some(&(moment, _)) = (if is_never { relevant.next() } else { relevant.next_back() }) else {
            if !is_never {
                self.show_overview();
                let text = format!("`{condition}` was not true at any time so far");
                self.add_line(Priority::UNMET_EXPECTATION, end.saturating_sub(1), "", (Topic::End, text));
            }
            if is_finally {
                self.show_recovery_crashes();
            }
            return !is_never;
        };
        let (from, to) =
            (self.recording.trace_len(moment.saturating_sub(1)), self.recording.trace_len(moment));
        let mut text = format!("`{condition}` becomes {is_never}");
        if let Some(start) = settle_start.filter(|start| is_finally && *start < to) {
            let before = self.recording.moment_before(start);
            if changes.iter().rfind(|(moment, _)| *moment <= before).is_some_and(|(_, is_true)| *is_true) {
                text += "; it was true when fault injection ended";
            }
            self.add_settle_start(start);
            self.show_recovery_crashes();
        }
        self.show_key_events(Priority::EVENT_AT_MISS, (from, to));
        self.show_key_events(Priority::EARLIER_EVENT, (0, from));
        if !is_never {
            self.show_key_events(Priority::PERIOD_EVENT, (to, end));
        }
        let event = self.recording.moments()[moment]
            .ended
            .and_then(|(step, _)| self.recording.trace().step_start(step));
        if let Some((_, event)) = event {
            self.add_cause_chain(event.step);
        }
        self.add_line(
            Priority::UNMET_EXPECTATION,
            event.map_or(to.saturating_sub(1), |(pos, _)| pos),
            "",
            (Topic::Outcome, text),
        );
        true
    }

    fn show_late_leader(&mut self) -> bool {
        let first_election =
            self.records(0, usize::MAX).find(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        let until = first_election.map_or(self.measured_until(), |(pos, _)| pos);
        self.show_period((0, until));
        self.show_candidacies((0, until + 1));
        first_election.is_some()
    }

    /// Shows the longest period in which clients waited and none received a reply.
    fn show_longest_outage(&mut self) -> bool {
        let until = self.measured_until();
        let (mut waiting, mut since, mut outages) = (0_u64, None, Vec::new());
        for (pos, record) in self.records(0, until) {
            if record.what == RecordKind::Asked {
                waiting += 1;
                since = since.or(Some(pos));
            } else if record.what == RecordKind::Answered {
                waiting = waiting.saturating_sub(1);
                outages.extend(since.map(|since| (since, pos)));
                since = (waiting > 0).then_some(pos);
            }
        }
        outages.extend(since.map(|since| (since, until)));
        let longest = outages.into_iter().max_by_key(|outage| self.duration(*outage));
        // Shorter waits are the normal latency of a request.
        let Some(outage) =
            longest.filter(|period| self.duration(*period) > self.recording.election_timeout_min())
        else {
            return false;
        };
        let text =
            format!("from here on, no client receives a reply for {}", format_millis(self.duration(outage)));
        self.add_line(Priority::UNMET_EXPECTATION, outage.0, "", text);
        self.show_period(outage);
        true
    }

    fn show_slowest_request(&mut self) -> bool {
        let (mut sent, mut waits) = (BTreeMap::new(), Vec::new());
        for (pos, record) in self.records(0, self.measured_until()) {
            let Some(request) = record.event().request() else { continue };
            if record.what == RecordKind::Asked {
                sent.insert(request, pos);
            } else if record.what == RecordKind::Answered {
                waits.extend(sent.remove(&request).map(|sent_pos| (request, (sent_pos, pos))));
            }
        }
        let Some((request, wait)) = waits.into_iter().max_by_key(|(_, wait)| self.duration(*wait)) else {
            return self.show_longest_outage();
        };
        let text = format!(
            "a client sends {request}, the slowest request: it takes {}",
            format_millis(self.duration(wait))
        );
        self.add_line(Priority::UNMET_EXPECTATION, wait.0, "", text);
        self.add_line(
            Priority::UNMET_EXPECTATION,
            wait.1,
            "",
            format!("the client receives the reply to {request}"),
        );
        self.show_period(wait);
        true
    }

    /// Shows the longest time to a new leader: from the first candidacy, or from the crash of a leader.
    fn show_longest_election(&mut self, from_crash: bool) -> bool {
        let (mut since, mut elections) = (None, Vec::new());
        for (pos, record) in self.records(0, self.measured_until()) {
            let starts_wait = match from_crash {
                true => record.what == RecordKind::Crashed && self.was_leader(pos),
                false => record.what == RecordKind::Became(Role::Candidate),
            };
            if starts_wait {
                since = since.or(Some(pos));
            } else if record.what == RecordKind::Became(Role::Leader) {
                elections.extend(since.take().map(|since| (since, pos)));
            }
        }
        let Some(election) = elections.into_iter().max_by_key(|period| self.duration(*period)) else {
            return false;
        };
        let time = format_millis(self.duration(election));
        let text = format!("the longest wait for a new leader begins here, and takes {time}");
        self.add_line(Priority::UNMET_EXPECTATION, election.0, "", (Topic::Outcome, text));
        self.show_period(election);
        self.show_candidacies((election.0, election.1 + 1));
        true
    }

    /// Shows the faults in force during a period, its elections, and the state of the cluster at its end.
    fn show_period(&mut self, (from, to): Period) {
        let (recording, first_moment, last_moment) =
            (self.recording, self.recording.moment_before(from), self.recording.moment_before(to));
        for (pos, partition) in LinkState::after(&recording.trace().records()[..from]).partitions() {
            self.add_line(Priority::PERIOD_EVENT, pos, "", describe_partition(partition));
        }
        self.show_key_events(Priority::PERIOD_EVENT, (from, to + 1));
        for node in self.node_ids() {
            self.add_outage(node, first_moment);
            self.add_disk_stall(node, from);
            self.report_backlog(node, last_moment);
        }
        let leaders = self.leaders(last_moment);
        if leaders.is_empty() {
            self.show_candidacies((from, to));
        }
        for (leader, term) in leaders {
            let Some(moment) = self.steps_of(leader).rev().find(|moment| *moment <= last_moment) else {
                continue;
            };
            let (log, commit_index) = (
                format_log_end(recording.last_log_id(leader, moment)),
                recording.state(leader, moment).commit_index,
            );
            let text =
                format!("{leader} is leader of term {term}; its log {log}, commitIndex is {commit_index}");
            self.add_step_line(Priority::CLUSTER_STATE, leader, moment, "", text);
            self.peers(leader, last_moment)
                .for_each(|peer| self.report_slow_follower(leader, peer, first_moment, last_moment));
        }
    }

    /// Shows the last candidacy of each node in a period, and how many it had.
    fn show_candidacies(&mut self, (from, to): Period) {
        for node in self.node_ids() {
            let is_candidacy =
                |record: &Record| record.node == node && record.what == RecordKind::Became(Role::Candidate);
            let candidacies = self.records(from, to).filter(|(_, record)| is_candidacy(record));
            let Some((earlier_count, (pos, record))) = candidacies.enumerate().last() else { continue };
            let nth = if earlier_count == 0 {
                String::new()
            } else {
                format!(", its {} attempt", ordinal(earlier_count as u32 + 1))
            };
            let text = format!("{node} becomes candidate in term {}{nth}", record.term);
            self.add_line(Priority::PERIOD_EVENT, pos, "§5.2", (Topic::Vote, text));
        }
    }

    /// Shows the last faults, restarts, administrative requests and new leaders in a period.
    fn show_key_events(&mut self, priority: Priority, (from, to): Period) {
        let mut shown = 0;
        for (pos, record) in self.records(from, to).rev() {
            let node = record.node;
            match (record.what, record.event()) {
                (RecordKind::Crashed, _) => self.add_crash(priority, pos, None),
                (RecordKind::Paused, _) => self.add_pause(pos),
                (RecordKind::Started, _) if record.time > 0 => {
                    self.add_line(priority, pos, "", (Topic::Start, self.describe_start(pos)));
                }
                (RecordKind::Became(Role::Leader), _) => {
                    let text = format!("{node} becomes leader of term {}", record.term);
                    self.add_line(priority, pos, "§5.2", (Topic::Election, text));
                }
                (RecordKind::Disk(DiskState::Stalled), _) => {
                    self.add_fault(pos, format!("{node}'s disk stalls"))
                }
                (RecordKind::Disk(DiskState::Full), _) => {
                    self.add_fault(pos, format!("{node}'s disk is full"))
                }
                (RecordKind::Disk(DiskState::Failing), _) => {
                    self.add_fault(pos, format!("{node}'s disk starts failing"))
                }
                (RecordKind::Disk(DiskState::Wiped), _) => {
                    self.add_fault(pos, format!("{node}'s disk is wiped"))
                }
                (_, TraceEvent::Partitioned { partition }) => {
                    self.add_line(priority, pos, "", describe_partition(partition))
                }
                (_, TraceEvent::Healed { remaining: 0, .. }) => {
                    self.add_line(priority, pos, "", "the network heals".to_owned());
                }
                (_, TraceEvent::TransferAsked { .. } | TraceEvent::ChangeAsked { .. }) => {
                    let text = format!("{node} is {}", format_admin_request(record).unwrap_or_default());
                    self.add_line(priority, pos, "", (Topic::Start, text));
                }
                _ => continue,
            }
            shown += 1;
            if shown == MAX_SHOWN_EVENTS {
                return;
            }
        }
    }
}
