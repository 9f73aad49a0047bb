//! Verifies the facts of a line against the recorded run.
//!
//! This module shares no code with those that choose the facts. It knows only the line's step and node.

use crate::recording::indexed_trace::{begins_step, is_reply_kind, sent_kind};
use crate::recording::{FrameIndex, Recording};
use crate::why::facts::{Act, Fact, State};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{At, Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// The part of a run that a line is about: a step, or a single record such as a crash.
pub(in crate::why) struct Place<'a> {
    recording: &'a Recording,
    node: NodeId,
    step: u32,
    first_pos: usize,
    last_pos: usize,
}

impl<'a> Place<'a> {
    /// The place of a line that is shown at trace position `pos`.
    pub(in crate::why) fn new(recording: &'a Recording, pos: usize, At { node, step, .. }: At) -> Self {
        let record = recording.trace().records().get(pos);
        let is_step = record
            .is_some_and(|record| (record.node, record.step) == (node, step) && begins_step(record.what));
        let step_records =
            recording.trace().step_records(step).filter(|(_, record)| is_step && record.node == node);
        Self {
            recording,
            node,
            step,
            first_pos: pos,
            last_pos: step_records.last().map_or(pos, |(pos, _)| pos),
        }
    }

    /// Returns false if the run contradicts the fact.
    pub(in crate::why) fn supports(&self, fact: Fact) -> bool {
        let (recording, node) = (self.recording, self.node);
        let (records, before) = (recording.trace().records(), recording.frame_before(self.first_pos));
        let is_own = |act| move |record: &Record| record.node == node && shows(record, act);
        match fact {
            Fact::Does(act) => self.records_since(self.first_pos).iter().any(is_own(act)),
            Fact::Before(state) => self.has_state(node, before, state),
            Fact::After(state) => {
                self.end_of_step(node, self.step).is_some_and(|end| self.has_state(node, end, state))
            }
            Fact::Meanwhile(other, state) => self.has_state(other, before, state),
            Fact::WhenSent(state) => self.sender_had(state),
            Fact::AtEnd(other, state) => self.has_state(other, recording.frames().len() - 1, state),
            Fact::VotedFor(candidate, term) => self.has_voted(candidate, term),
            Fact::NoLeader => recording.node_ids().all(|other| {
                !recording.state(other, before).up
                    || !self.has_state(other, before, State::Role(Role::Leader))
            }),
            Fact::Nth { nodes, act, since, count } => {
                let acts = self
                    .records_since(since)
                    .iter()
                    .filter(|record| nodes & record.node.bit() != 0 && shows(record, act));
                let steps = BTreeSet::from_iter(acts.map(|record| record.step));
                steps.contains(&self.step) && steps.len() == count
            }
            Fact::NeverSince(act, since) => !records[since.min(records.len())..].iter().any(is_own(act)),
            Fact::NotYet(act) => !self.records_since(0).iter().any(is_own(act)),
            Fact::Deposed { by, since, count } => self.count_deposed(by, since) == count,
        }
    }

    /// The records from position `since` to the end of this place.
    fn records_since(&self, since: usize) -> &'a [Record] {
        self.recording.trace().records().get(since..=self.last_pos).unwrap_or_default()
    }

    /// `None` if a crash or the end of the run interrupted the step, so that no state after it is known.
    fn end_of_step(&self, node: NodeId, step: u32) -> Option<FrameIndex> {
        let frame = self.recording.step_end(step, node);
        (self.recording.frames()[frame].ended == Some((step, node))).then_some(frame)
    }

    fn has_state(&self, node: NodeId, frame: FrameIndex, claim: State) -> bool {
        let (recording, state) = (self.recording, self.recording.state(node, frame));
        match claim {
            State::Role(role) => state.role == role,
            State::Term(term) => state.term == term,
            State::CommitIndex(index) => state.commit_index == index,
            State::LastApplied(index) => state.last_applied == index,
            State::LogEnd(log_end) => recording.last_log_id(node, frame) == log_end,
            State::Entry(index, entry) => recording.entry(node, index, frame) == entry,
            State::Snapshot(index) => state.covered == index,
            State::Members(members) => state.members == members,
        }
    }

    /// The recording does not show when in a step its state changed, so the state at either end counts.
    fn sender_had(&self, state: State) -> bool {
        let trace = self.recording.trace();
        let Record { peer: sender, cause: step, .. } = trace.records()[self.first_pos];
        let start = trace.step_start(step).map(|(pos, _)| self.recording.frame_before(pos));
        [start, self.end_of_step(sender, step)]
            .into_iter()
            .flatten()
            .any(|frame| self.has_state(sender, frame, state))
    }

    fn has_voted(&self, candidate: NodeId, term: Term) -> bool {
        let is_vote = |record: &Record| match sent_kind(record.what) {
            Some((Kind::RequestVote, _)) => candidate == self.node,
            Some((Kind::RequestVoteReply, _)) => record.peer == candidate && record.granted() == Some(true),
            _ => false,
        };
        let mut records = self.records_since(0).iter().filter(|record| record.node == self.node);
        // A vote may be on disk although a crash kept it from being sent, or because the disk was preloaded.
        let state = self.recording.state(self.node, self.recording.frame_before(self.last_pos));
        (state.stored_term, state.stored_vote) == (term, Some(candidate))
            || records.any(|record| Term::from(record.term) == term && is_vote(record))
    }

    fn count_deposed(&self, by: NodeId, since: usize) -> usize {
        let (mut first_in_term, mut led_terms, mut count) = (BTreeMap::new(), BTreeMap::new(), 0);
        for (pos, record) in self.records_since(0).iter().enumerate() {
            if record.what == RecordKind::Crashed {
                led_terms.remove(&record.node);
            } else if let RecordKind::Became(role) = record.what {
                let first_node = *first_in_term.entry(record.term).or_insert(record.node);
                let has_left_term = led_terms.remove(&record.node).is_some_and(|term| term < record.term);
                if has_left_term && first_node == by && pos >= since {
                    count += 1;
                }
                if role == Role::Leader {
                    led_terms.insert(record.node, record.term);
                }
            }
        }
        count
    }
}

fn shows(record: &Record, act: Act) -> bool {
    let sent = sent_kind(record.what).filter(|_| record.event().message().is_some()).map(|(kind, _)| kind);
    let refuses = |kind, peer| sent == Some(kind) && record.peer == peer && record.granted() == Some(false);
    match act {
        Act::Record(kind) => record.what == kind,
        Act::SendsTo(peer) => sent.is_some() && record.peer == peer,
        Act::SendsRequestTo(peer) => sent.is_some_and(|kind| !is_reply_kind(kind)) && record.peer == peer,
        Act::SendsDataTo(peer) => {
            let has_entries = sent == Some(Kind::AppendEntries) && record.b > 0;
            (has_entries || sent == Some(Kind::InstallSnapshot)) && record.peer == peer
        }
        Act::Sends(name) => sent.is_some_and(|kind| kind.standard_name() == name),
        Act::RequestsVotes(term) => sent == Some(Kind::RequestVote) && Term::from(record.term) == term,
        Act::DeniesVote(candidate) => refuses(Kind::RequestVoteReply, candidate),
        Act::RejectsEntries(leader) => refuses(Kind::AppendEntriesReply, leader),
        Act::Applies(index) => record.what == RecordKind::Applied && record.event().log_index() == index,
        Act::Restores(index) => record.what == RecordKind::Restored && record.event().log_index() == index,
        Act::StoresSnapshot(index, term) => matches!(
            record.event(),
            TraceEvent::WroteSnapshot { last_index, last_term, .. }
                if (Index::from(last_index), Term::from(last_term)) == (index, term)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::record;
    use whitewater_scenario::scenario::Scenario;
    use whitewater_sim::run::Settings;

    /// n1 leads term 1 and commits a write without n3. Then n3 starts term 2, and is denied for its short log.
    const SCENARIO: &str = r#"{ "version": 1, "name": "facts", "about": "A denied vote.", "nodes": 3, "seed": 1,
        "run_for": "100ms", "network": { "latency": "1ms" }, "disk": { "sync": "100us" }, "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "30ms", "do": { "isolate": { "node": "n3" } }, "for": "10ms" },
            { "at": "31ms", "do": { "request": { "node": "n1" } } },
            { "at": "41ms", "do": { "timeout": { "node": "n3" } } } ] }"#;

    #[test]
    fn each_kind_of_fact_is_accepted_if_true_and_rejected_if_forged() {
        use Fact::{
            After, AtEnd, Before, Deposed, Does, Meanwhile, NeverSince, NoLeader, NotYet, Nth, VotedFor,
            WhenSent,
        };
        let plan = Scenario::parse("facts", SCENARIO).unwrap().plan(1);
        let mut runner = (whitewater_systems::SYSTEMS[0].runner)();
        let (verdict, recording) = record(runner.as_mut(), plan, &Settings::default()).unwrap();
        let [n1, n2, n3] = [0, 1, 2].map(NodeId);
        let is_request =
            |record: &Record| (record.node, record.what) == (n1, RecordKind::Received(Kind::RequestVote));
        let pos = verdict.trace.iter().position(is_request).unwrap();
        let Record { time, step, node, .. } = verdict.trace[pos];
        let place = Place::new(&recording, pos, At { time, step, node });
        let denial = |count| Nth { nodes: n1.bit(), act: Act::DeniesVote(n3), since: 0, count };
        let end_term = recording.state(n2, recording.frames().len() - 1).term;
        for (fact, forgery) in [
            (Does(Act::DeniesVote(n3)), Does(Act::DeniesVote(n2))),
            (Before(State::Term(1)), Before(State::Term(2))),
            (Before(State::LogEnd((2, 1))), Before(State::LogEnd((1, 1)))),
            (Before(State::CommitIndex(2)), Before(State::Snapshot(2))),
            (After(State::Role(Role::Follower)), After(State::Role(Role::Leader))),
            (Meanwhile(n1, State::Role(Role::Leader)), NoLeader),
            (WhenSent(State::LogEnd((1, 1))), WhenSent(State::LogEnd((2, 1)))),
            (AtEnd(n2, State::Term(end_term)), AtEnd(n2, State::Term(1))),
            (VotedFor(n1, 1), VotedFor(n1, 2)),
            (denial(1), denial(2)),
            (NeverSince(Act::RequestsVotes(1), pos), NeverSince(Act::SendsTo(n3), pos)),
            (NotYet(Act::Applies(3)), NotYet(Act::Applies(2))),
            (Deposed { by: n3, since: 0, count: 1 }, Deposed { by: n2, since: 0, count: 1 }),
        ] {
            assert!(place.supports(fact), "{fact:?}");
            assert!(!place.supports(forgery), "{forgery:?}");
        }
    }
}
