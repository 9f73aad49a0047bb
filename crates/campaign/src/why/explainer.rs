//! The explainer: processes the queue of claims and collects the lines of the explanation.

use crate::recording::indexed_trace::{begins_step, sent_kind};
use crate::recording::{Moment, Recording};
use crate::why::Line;
use crate::why::format::{format_trigger, nodes_in};
use crate::why::priority::{Priority, weight};
use std::cell::OnceCell;
use std::collections::{BTreeSet, VecDeque};
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::Verdict;

/// The maximum number of claims that are examined.
const MAX_CLAIMS: usize = 120;

/// A fact about the run that needs an explanation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Claim {
    /// The node became leader of the term.
    Led(NodeId, Term),
    /// The node voted in the term, once or several times.
    Voted(NodeId, Term),
    /// The node considered the index committed at this moment.
    Committed(NodeId, Index, Moment),
    /// The log of the node held an entry at the index at this moment.
    Holds(NodeId, Index, Moment),
    /// The log of the node later lost what it held at the index at this moment.
    Lost(NodeId, Index, Moment),
    /// The node had applied the index at the moment.
    Applied(NodeId, Index, Moment),
    /// The state machine of the node was restored from a snapshot up to the index, by this moment.
    Restored(NodeId, Index, Moment),
    /// The node wrote a snapshot up to the index, by this moment.
    Wrote(NodeId, Index, Moment),
    /// A client received a response to the command.
    Answered(Command),
}

/// The kind of event that a line describes. Lines about one step are listed in this order, and those with the
/// same topic are merged, except for `Other`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    /// The event that begins the step, such as a restart.
    Start,
    Configuration,
    Vote,
    Election,
    /// A change to the log, or the handling of an AppendEntries.
    Log,
    Commit,
    Apply,
    Snapshot,
    Transfer,
    Other,
    Read,
    /// What the network does to a message that the step sends.
    Network,
    Crash,
    /// What the step or the fault means for an expectation.
    Outcome,
    /// The state that the other lines lead to.
    End,
}

/// The text of a line, and its topic.
pub(super) struct LineText(Topic, String);

impl From<String> for LineText {
    fn from(text: String) -> Self {
        Self(Topic::Other, text)
    }
}

impl From<(Topic, String)> for LineText {
    fn from((topic, text): (Topic, String)) -> Self {
        Self(topic, text)
    }
}

/// The state for building the explanation of one run.
#[derive(Debug)]
pub(super) struct Explainer<'a> {
    pub(super) recording: &'a Recording,
    pub(super) verdict: &'a Verdict,
    /// The entry that the explanation is about: some nodes hold it and others do not.
    pub(super) contested_entry: Option<(Index, Entry)>,
    pub(super) lines: Vec<RankedLine>,
    /// Whether the failure depends on how the nodes measure time, so that clock faults matter.
    pub(super) depends_on_clocks: bool,
    /// The nodes whose configurations mattered, and when.
    pub(super) configs_to_check: Vec<(NodeId, Moment)>,
    /// A step that counted a quorum in a superseded configuration. It is blamed if no other step is.
    pub(super) stale_config_quorum: Option<(NodeId, Moment, String)>,
    /// The steps that sent a counted ack of entries that differ from the leader's, by position.
    pub(super) false_acks: Vec<(usize, String)>,
    /// Caches `adopts_on_append`.
    pub(super) adopts_on_append_cache: OnceCell<bool>,
    /// Caches `reports_entries`.
    pub(super) reports_entries_cache: OnceCell<bool>,
    /// Caches `reports_acks`.
    pub(super) reports_acks_cache: OnceCell<bool>,
    pending: VecDeque<(u8, Claim)>,
    explained: BTreeSet<Claim>,
    /// The distance, in claims, from the violation's evidence to the current claim.
    depth: u8,
}

/// A candidate line of the explanation, with the data needed to rank and order it.
#[derive(Clone, Debug)]
pub(super) struct RankedLine {
    pub(super) line: Line,
    pub(super) topic: Topic,
    /// The position in the trace. For a line about a step this is where the step began, so that steps and times
    /// both ascend although a step that waits for its disk ends after later steps.
    pub(super) pos: usize,
    /// Lines with a higher priority are kept when the explanation is too long.
    pub(super) priority: u8,
    /// The distance from the evidence. Of two lines about one step, the deeper one explains the other.
    pub(super) depth: u8,
}

impl<'a> Explainer<'a> {
    pub(super) fn new(recording: &'a Recording, verdict: &'a Verdict) -> Self {
        Self {
            recording,
            verdict,
            contested_entry: None,
            depends_on_clocks: false,
            configs_to_check: Vec::new(),
            stale_config_quorum: None,
            false_acks: Vec::new(),
            adopts_on_append_cache: OnceCell::new(),
            reports_entries_cache: OnceCell::new(),
            reports_acks_cache: OnceCell::new(),
            lines: Vec::new(),
            pending: VecDeque::new(),
            explained: BTreeSet::new(),
            depth: 0,
        }
    }

    /// Adds a claim to explain.
    pub(super) fn enqueue(&mut self, claim: Claim) {
        self.pending.push_back((self.depth.saturating_add(1), claim));
    }

    /// Explains claims until the queue is empty.
    pub(super) fn explain_claims(&mut self) {
        while let Some((depth, claim)) = self.pending.pop_front() {
            if self.explained.len() >= MAX_CLAIMS || !self.explained.insert(claim) {
                continue;
            }
            self.depth = depth;
            match claim {
                Claim::Led(node, term) => self.explain_election(node, term),
                Claim::Voted(node, term) => self.explain_votes(node, term),
                Claim::Committed(node, index, until) => self.explain_commit(node, index, until),
                Claim::Holds(node, index, until) => self.explain_entry_origin(node, index, until),
                Claim::Lost(node, index, after) => self.explain_lost_entry(node, index, after),
                Claim::Applied(node, index, until) => self.explain_applied(node, index, until),
                Claim::Restored(node, index, until) => self.explain_restore(node, index, until),
                Claim::Wrote(node, index, until) => self.explain_snapshot_write(node, index, until),
                Claim::Answered(command) => self.explain_response(command),
            }
        }
        self.depth = 0;
    }

    /// Adds a line about a correct step of a node that ended at this moment.
    pub(super) fn add_step_line(
        &mut self,
        priority: Priority,
        node: NodeId,
        moment: Moment,
        section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge(Some(priority), self.locate_moment(node, moment), section, text.into());
    }

    /// Adds a line about a broken rule in a step of a node that ended at this moment.
    pub(super) fn blame_step(
        &mut self,
        node: NodeId,
        moment: Moment,
        section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge(None, self.locate_moment(node, moment), section, text.into());
    }

    /// Adds a line about a record of the trace.
    pub(super) fn add_line(
        &mut self,
        priority: Priority,
        pos: usize,
        section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge(Some(priority), self.locate(pos), section, text.into());
    }

    /// Adds a line about a rule that was broken at a record of the trace.
    pub(super) fn blame_at(&mut self, pos: usize, section: &'static str, text: impl Into<LineText>) {
        self.add_or_merge(None, self.locate(pos), section, text.into());
    }

    fn locate_moment(&self, node: NodeId, moment: Moment) -> (usize, At) {
        match self.recording.step_event(node, moment) {
            Some((pos, event)) => (pos, location_of(event)),
            None => {
                (self.recording.trace_len(moment).saturating_sub(1), self.recording.location(node, moment))
            }
        }
    }

    /// The position and time for a line about a record. A node's effects are placed at the start of
    /// their step.
    fn locate(&self, pos: usize) -> (usize, At) {
        use RecordKind::{Applied, Became, Refused, Replied, Restored, Wrote, WroteSnapshot};
        let record = self.record(pos);
        let is_effect = sent_kind(record.what).is_some()
            || matches!(
                record.what,
                Applied | Became(_) | Refused | Replied | Restored | Wrote | WroteSnapshot
            );
        let event = self.recording.trace().step_start(record.step).filter(|_| is_effect);
        let (pos, record) = event.unwrap_or((pos, record));
        (pos, location_of(record))
    }

    /// Adds a line, or merges it with one about the same event. A line without a priority blames its step.
    fn add_or_merge(
        &mut self,
        priority: Option<Priority>,
        (pos, at): (usize, At),
        section: &'static str,
        LineText(topic, text): LineText,
    ) {
        let depth = self.depth;
        let line = Line { at, text, section: section.into(), broken: priority.is_none() };
        let priority = weight(priority, depth);
        let is_duplicate = |ranked: &&mut RankedLine| {
            let same_event = (ranked.pos, ranked.line.at.node) == (pos, at.node);
            let may_recur = matches!(topic, Topic::Start | Topic::Crash);
            same_event && ranked.topic == topic && topic != Topic::Other
                || !may_recur && ranked.line.text == line.text
        };
        match self.lines.iter_mut().find(is_duplicate) {
            Some(ranked) if (ranked.line.broken, ranked.priority) >= (line.broken, priority) => {}
            Some(ranked) => *ranked = RankedLine { line, topic, pos, priority, depth },
            None => self.lines.push(RankedLine { line, topic, pos, priority, depth }),
        }
    }

    /// Returns true if any step is blamed.
    pub(super) fn has_blame(&self) -> bool {
        self.lines.iter().any(|ranked| ranked.line.broken)
    }

    /// The lines about a step.
    pub(super) fn lines_of(&self, step: u32) -> impl Iterator<Item = &RankedLine> {
        self.lines
            .iter()
            .filter(move |ranked| ranked.line.at.step == step && begins_step(self.record(ranked.pos).what))
    }

    /// The record at a position of the trace.
    pub(super) fn record(&self, pos: usize) -> &'a Record {
        &self.recording.trace().records()[pos]
    }

    /// The position of a node's last record of this kind in a range of the trace.
    pub(super) fn last_record(
        &self,
        node: NodeId,
        kind: RecordKind,
        from: usize,
        to: usize,
    ) -> Option<usize> {
        self.records(from, to)
            .rfind(|(_, record)| record.node == node && record.what == kind)
            .map(|(pos, _)| pos)
    }

    /// The position of a node's first record of this kind in a range of the trace.
    pub(super) fn first_record(
        &self,
        node: NodeId,
        kind: RecordKind,
        from: usize,
        to: usize,
    ) -> Option<usize> {
        self.records(from, to)
            .find(|(_, record)| record.node == node && record.what == kind)
            .map(|(pos, _)| pos)
    }

    /// The event that began the step that ended at this moment, for the end of a sentence.
    pub(super) fn describe_trigger(&self, node: NodeId, moment: Moment) -> String {
        self.recording.step_event(node, moment).map_or_else(String::new, |(_, event)| format_trigger(event))
    }

    /// The records of the trace from position `from` to before position `to`, with their positions.
    pub(super) fn records(
        &self,
        from: usize,
        to: usize,
    ) -> impl DoubleEndedIterator<Item = (usize, &'a Record)> + use<'a> {
        let records = self.recording.trace().records();
        let to = to.min(records.len());
        let from = from.min(to);
        (from..to).zip(&records[from..to])
    }

    /// The nodes to which a leader sends its log, according to its configuration.
    pub(super) fn peers(&self, leader: NodeId, moment: Moment) -> impl Iterator<Item = NodeId> + use<> {
        nodes_in(self.recording.state(leader, moment).members.all_nodes() & !leader.bit())
    }

    pub(super) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.recording.node_ids()
    }

    /// The moments at which steps of a node ended, in order.
    pub(super) fn steps_of(&self, node: NodeId) -> impl DoubleEndedIterator<Item = Moment> + use<'a> {
        let moments = self.recording.moments().iter().enumerate();
        let is_own_step =
            move |ended: Option<(u32, NodeId)>| ended.is_some_and(|(_, step_node)| step_node == node);
        moments.filter(move |(_, info)| is_own_step(info.ended)).map(|(moment, _)| moment)
    }

    /// For the position at which a message arrived: its sender, and the end of the step that sent it. If that step
    /// never ended, the last moment before the message was sent.
    pub(super) fn send_moment(&self, arrival: usize) -> Option<(NodeId, Moment)> {
        let send_pos = self.recording.trace().send_pos(arrival)?;
        let record = &self.recording.trace().records()[send_pos];
        let moment = self.recording.step_end(record.step, record.node);
        Some((record.node, moment))
    }
}

/// The time, step and node of a record.
fn location_of(record: &Record) -> At {
    At { time: record.time, step: record.step, node: record.node }
}
