//! Explains an unmet expectation: finds the part of the run that missed it, and shows what happened there.
//!
//! An expectation is not a rule of Raft, so these lines blame no step.

use crate::recording::ConditionHistory;
use crate::why::format::{asked, end, millis, ordinal};
use crate::why::network::describe;
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::trace::{DiskState, Record, What};
use whitewater_sim::verdict::Verdict;

/// How many faults and elections of a period are shown.
const MAX_EVENTS: usize = 8;

/// The positions in the trace at which a period begins and ends.
type Period = (usize, usize);

/// Judges the expectations that apply to all seeds together as if this run were the only one, like `run` with one
/// seed. A `sometimes` counts only with `judges_sometimes`.
pub(crate) fn judge_alone(verdict: &mut Verdict, judges_sometimes: bool) {
    for expected in &mut verdict.expected {
        expected.over_seeds &= !judges_sometimes && measure_of(expected.kind()).is_none();
    }
}

/// The measure that an expectation of this kind bounds.
fn measure_of(kind: ExpectationKind<'_>) -> Option<Measure> {
    if let ExpectationKind::Percentile(measure, _) = kind { Some(measure) } else { None }
}

impl Slice<'_> {
    pub(in crate::why) fn unmet_expectations(&mut self) {
        let verdict = self.verdict;
        for unmet in verdict.unmet() {
            let kind = unmet.kind();
            let is_shown = if let Some(history) = self.film.condition(&unmet.what) {
                self.unmet_condition(history)
            } else if matches!(kind, ExpectationKind::LeaderWithin(_)) {
                self.late_leader()
            } else if matches!(kind, ExpectationKind::CommittedAtLeast(_)) {
                self.longest_outage()
            } else {
                match measure_of(kind) {
                    Some(Measure::Unavailability | Measure::Throughput) => self.longest_outage(),
                    Some(Measure::CommitLatency) => self.slowest_request(),
                    Some(Measure::ElectionTime) => self.longest_election(false),
                    Some(Measure::FailoverTime | Measure::ReplacementTime) => self.longest_election(true),
                    None => false,
                }
            };
            // Something that never happened has no step of its own. What did happen is the best answer.
            if !is_shown && self.told.is_empty() {
                self.overview();
            }
        }
    }

    /// The end of the part of the trace that measures and `sometimes` cover.
    fn measured_until(&self) -> usize {
        self.settle_start().unwrap_or(self.film.tape().records().len().saturating_sub(1))
    }

    fn duration(&self, (from, to): Period) -> Nanos {
        self.record(to).time - self.record(from).time
    }

    fn overview(&mut self) {
        let until = self.measured_until();
        self.period((0, until));
        self.settle_start().into_iter().for_each(|start| self.faults_end(start));
    }

    /// Shows the step or action that made a `never` true, or any other condition false for the last time.
    fn unmet_condition(&mut self, history: &ConditionHistory) -> bool {
        let ConditionHistory { quantifier, condition, changes } = history;
        let settle_start = self.settle_start();
        // Only `finally` is judged after the recovery check.
        let (is_never, is_finally) = (*quantifier == Quantifier::Never, *quantifier == Quantifier::Finally);
        let end = settle_start.filter(|_| !is_finally).unwrap_or(self.film.tape().records().len());
        let mut judged = changes
            .iter()
            .filter(|(moment, holds)| *holds == is_never && (is_never || self.film.noted(*moment) <= end));
        let Some(&(moment, _)) = (if is_never { judged.next() } else { judged.next_back() }) else {
            if !is_never {
                self.overview();
                let text = format!("`{condition}` was not true at any time so far");
                self.tell_of(Priority::UNMET_EXPECTATION, end.saturating_sub(1), "", (Topic::End, text));
            }
            if is_finally {
                self.show_recovery_crashes();
            }
            return !is_never;
        };
        let (from, to) = (self.film.noted(moment.saturating_sub(1)), self.film.noted(moment));
        let mut text = format!("`{condition}` becomes {is_never}");
        if let Some(start) = settle_start.filter(|start| is_finally && *start < to) {
            let before = self.film.before(start);
            if changes.iter().rfind(|(at, _)| *at <= before).is_some_and(|(_, holds)| *holds) {
                text += "; it was true when fault injection ended";
            }
            self.faults_end(start);
            self.show_recovery_crashes();
        }
        self.key_events(Priority::EVENT_AT_MISS, (from, to));
        self.key_events(Priority::EARLIER_EVENT, (0, from));
        if !is_never {
            self.key_events(Priority::PERIOD_EVENT, (to, end));
        }
        let event = self.film.moments()[moment].ended.and_then(|(step, _)| self.film.tape().event(step));
        if let Some((_, event)) = event {
            self.steps_to(event.step);
        }
        self.tell_of(
            Priority::UNMET_EXPECTATION,
            event.map_or(to.saturating_sub(1), |(place, _)| place),
            "",
            (Topic::Outcome, text),
        );
        true
    }

    fn late_leader(&mut self) -> bool {
        let elected = self.records(0, usize::MAX).find(|(_, it)| it.what == What::Became(Role::Leader));
        let until = elected.map_or(self.measured_until(), |(place, _)| place);
        self.period((0, until));
        self.elections((0, until + 1));
        elected.is_some()
    }

    /// Shows the longest period in which clients waited and none received a reply.
    fn longest_outage(&mut self) -> bool {
        let until = self.measured_until();
        let (mut waiting, mut since, mut outages) = (0_u64, None, Vec::new());
        for (place, record) in self.records(0, until) {
            if record.what == What::Asked {
                waiting += 1;
                since = since.or(Some(place));
            } else if record.what == What::Answered {
                waiting = waiting.saturating_sub(1);
                outages.extend(since.map(|since| (since, place)));
                since = (waiting > 0).then_some(place);
            }
        }
        outages.extend(since.map(|since| (since, until)));
        let longest = outages.into_iter().max_by_key(|outage| self.duration(*outage));
        // Shorter waits are the normal latency of a request.
        let Some(outage) = longest.filter(|it| self.duration(*it) > self.film.patience()) else {
            return false;
        };
        let text = format!("from here on, no client receives a reply for {}", millis(self.duration(outage)));
        self.tell_of(Priority::UNMET_EXPECTATION, outage.0, "", text);
        self.period(outage);
        true
    }

    fn slowest_request(&mut self) -> bool {
        let (mut sent, mut waits) = (BTreeMap::new(), Vec::new());
        for (place, record) in self.records(0, self.measured_until()) {
            let Some(request) = record.event().request() else { continue };
            if record.what == What::Asked {
                sent.insert(request, place);
            } else if record.what == What::Answered {
                waits.extend(sent.remove(&request).map(|asked| (request, (asked, place))));
            }
        }
        let Some((request, wait)) = waits.into_iter().max_by_key(|(_, wait)| self.duration(*wait)) else {
            return self.longest_outage();
        };
        let text = format!(
            "a client sends {request}, the slowest request: it takes {}",
            millis(self.duration(wait))
        );
        self.tell_of(Priority::UNMET_EXPECTATION, wait.0, "", text);
        self.tell_of(
            Priority::UNMET_EXPECTATION,
            wait.1,
            "",
            format!("the client receives the reply to {request}"),
        );
        self.period(wait);
        true
    }

    /// Shows the longest time to a new leader: from the first candidacy, or from the crash of a leader.
    fn longest_election(&mut self, from_crash: bool) -> bool {
        let (mut since, mut elections) = (None, Vec::new());
        for (place, record) in self.records(0, self.measured_until()) {
            let begins = match from_crash {
                true => record.what == What::Crashed && self.was_leader(place),
                false => record.what == What::Became(Role::Candidate),
            };
            if begins {
                since = since.or(Some(place));
            } else if record.what == What::Became(Role::Leader) {
                elections.extend(since.take().map(|since| (since, place)));
            }
        }
        let Some(election) = elections.into_iter().max_by_key(|it| self.duration(*it)) else { return false };
        let time = millis(self.duration(election));
        let text = format!("the longest wait for a new leader begins here, and takes {time}");
        self.tell_of(Priority::UNMET_EXPECTATION, election.0, "", (Topic::Outcome, text));
        self.period(election);
        self.elections((election.0, election.1 + 1));
        true
    }

    /// Shows the faults in force during a period, its elections, and the state of the cluster at its end.
    fn period(&mut self, (from, to): Period) {
        let (film, first, last) = (self.film, self.film.before(from), self.film.before(to));
        for (place, partition) in LinkState::after(&film.tape().records()[..from]).partitions() {
            self.tell_of(Priority::PERIOD_EVENT, place, "", describe(partition));
        }
        self.key_events(Priority::PERIOD_EVENT, (from, to + 1));
        for node in self.all() {
            self.down(node, first);
            self.stalled_disk(node, from);
            self.backlog(node, last);
        }
        let leaders = self.leaders(last);
        if leaders.is_empty() {
            self.elections((from, to));
        }
        for (leader, term) in leaders {
            let Some(moment) = self.steps_of(leader).rev().find(|moment| *moment <= last) else { continue };
            let (log, commit) = (end(film.last(leader, moment)), film.frame(leader, moment).commit_index);
            let text = format!("{leader} is leader of term {term}; its log {log}, commitIndex is {commit}");
            self.tell(Priority::CLUSTER_STATE, leader, moment, "", text);
            self.peers(leader, last).for_each(|peer| self.falls_behind(leader, peer, first, last));
        }
    }

    /// Shows the last candidacy of each node in a period, and how many it had.
    fn elections(&mut self, (from, to): Period) {
        for node in self.all() {
            let is_own =
                |record: &Record| record.node == node && record.what == What::Became(Role::Candidate);
            let candidacies = self.records(from, to).filter(|(_, record)| is_own(record));
            let Some((earlier, (place, record))) = candidacies.enumerate().last() else { continue };
            let nth = if earlier == 0 {
                String::new()
            } else {
                format!(", its {} attempt", ordinal(earlier as u32 + 1))
            };
            let text = format!("{node} becomes candidate in term {}{nth}", record.term);
            self.tell_of(Priority::PERIOD_EVENT, place, "§5.2", (Topic::Vote, text));
        }
    }

    /// Shows the last faults, restarts, administrative requests and new leaders in a period.
    fn key_events(&mut self, priority: Priority, (from, to): Period) {
        let mut shown = 0;
        for (place, record) in self.records(from, to).rev() {
            let node = record.node;
            match (record.what, record.event()) {
                (What::Crashed, _) => self.crash(priority, place, None),
                (What::Paused, _) => self.pause(place),
                (What::Started, _) if record.time > 0 => {
                    self.tell_of(priority, place, "", (Topic::Start, self.starts(place)));
                }
                (What::Became(Role::Leader), _) => {
                    let text = format!("{node} becomes leader of term {}", record.term);
                    self.tell_of(priority, place, "§5.2", (Topic::Election, text));
                }
                (What::Disk(DiskState::Stalled), _) => self.fault(place, format!("{node}'s disk stalls")),
                (What::Disk(DiskState::Full), _) => self.fault(place, format!("{node}'s disk is full")),
                (What::Disk(DiskState::Failing), _) => {
                    self.fault(place, format!("{node}'s disk starts failing"))
                }
                (What::Disk(DiskState::Wiped), _) => self.fault(place, format!("{node}'s disk is wiped")),
                (_, TraceEvent::Partitioned { partition }) => {
                    self.tell_of(priority, place, "", describe(partition))
                }
                (_, TraceEvent::Healed { remaining: 0, .. }) => {
                    self.tell_of(priority, place, "", "the network heals".to_owned());
                }
                (_, TraceEvent::TransferAsked { .. } | TraceEvent::ChangeAsked { .. }) => {
                    let text = format!("{node} is {}", asked(record).unwrap_or_default());
                    self.tell_of(priority, place, "", (Topic::Start, text));
                }
                _ => continue,
            }
            shown += 1;
            if shown == MAX_EVENTS {
                return;
            }
        }
    }
}
