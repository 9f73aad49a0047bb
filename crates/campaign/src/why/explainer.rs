//! The explainer: works backwards from a failure through a queue of events to explain, and collects
//! the lines of the explanation.

use crate::recording::indexed_trace::{begins_step, sent_kind};
use crate::recording::{FrameIndex, Recording};
use crate::why::Line;
use crate::why::facts::Sentence;
use crate::why::facts::verify::Place;
use crate::why::message_fields::ReportedFields;
use crate::why::priority::{Priority, line_weight};
use crate::why::window::is_at_edge;
use std::cell::{Cell, OnceCell};
use std::collections::{BTreeSet, VecDeque};
use whitewater_check::ExactDuration;
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::Verdict;

/// The maximum number of queued events that the explainer examines for one explanation.
const MAX_EXPLAIN_TASKS: usize = 120;

/// An event in the run that the explainer still has to explain. Explaining one event may queue
/// tasks for the events that caused it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ExplainTask {
    /// Explain how the node became leader of the term.
    Election(NodeId, Term),
    /// Explain the vote, or the several votes, that the node cast in the term.
    Votes(NodeId, Term),
    /// Explain why the node considered the index committed at the given frame.
    Commit(NodeId, Index, FrameIndex),
    /// Explain where the entry came from that the node held at the index at the given frame.
    EntryOrigin(NodeId, Index, FrameIndex),
    /// Explain how the node lost its entry at the index after the given frame.
    EntryLoss(NodeId, Index, FrameIndex),
    /// Explain why the node had applied the entry at the index by the given frame.
    EntryApply(NodeId, Index, FrameIndex),
    /// Explain how the node, by the given frame, restored its state machine from the snapshot at the
    /// index.
    SnapshotRestore(NodeId, Index, FrameIndex),
    /// Explain how the node, by the given frame, came to write the snapshot at the index.
    SnapshotWrite(NodeId, Index, FrameIndex),
    /// Explain the response that a client received for the command.
    ClientResponse(Command),
}

/// The kind of event that an explanation line describes. Lines about the same step are listed in
/// the order of these variants. Two lines about the same step and topic are merged, unless the
/// topic is `Other`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LineTopic {
    /// The event that begins the step, such as a restart.
    StepStart,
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
    /// A network fault that affects a message sent in the step.
    Network,
    Crash,
    /// The effect of a step or fault on an expectation of the scenario.
    ExpectationOutcome,
    /// What the user can do about the events in the earlier lines.
    Advice,
    /// The final state of a node or the cluster, which results from the events in the earlier lines.
    FinalState,
}

/// The text of an explanation line, paired with the kind of event that the line describes.
pub(super) struct LineText(LineTopic, Sentence);

impl From<String> for LineText {
    fn from(text: String) -> Self {
        Self(LineTopic::Other, text.into())
    }
}

impl From<Sentence> for LineText {
    fn from(sentence: Sentence) -> Self {
        Self(LineTopic::Other, sentence)
    }
}

impl<T: Into<Sentence>> From<(LineTopic, T)> for LineText {
    fn from((topic, text): (LineTopic, T)) -> Self {
        Self(topic, text.into())
    }
}

/// The state for building the explanation of one run.
#[derive(Debug)]
pub(super) struct Explainer<'a> {
    pub(super) recording: &'a Recording,
    pub(super) verdict: &'a Verdict,
    /// The log entry that the explanation is about, with its index: some nodes hold it, others lack it.
    pub(super) disputed_entry: Option<(Index, Entry)>,
    pub(super) lines: Vec<RankedLine>,
    /// A bitmask of the nodes that keep the cluster from recovering, or on which the violation occurs.
    pub(super) failing_nodes: u64,
    /// Whether the failure depends on how the nodes measure time, so that clock faults matter.
    pub(super) depends_on_clocks: bool,
    /// The `(node, frame)` pairs at which a node's cluster configuration affected the failure. Each of
    /// these configurations is later checked against the node's log.
    pub(super) configs_to_check: Vec<(NodeId, FrameIndex)>,
    /// A step that counted a quorum using an outdated cluster configuration, as `(node, frame,
    /// description)`. This step is blamed only if no other step is.
    pub(super) stale_config_step: Option<(NodeId, FrameIndex, String)>,
    /// The trace position and description of each step in which a follower acknowledged entries that
    /// differ from the leader's, where the leader counted the ack.
    pub(super) mismatched_acks: Vec<(usize, String)>,
    /// Whether nodes use a configuration as soon as they append it to their log. Computed on first use.
    pub(super) cached_adopts_on_append: OnceCell<bool>,
    pub(super) fields: ReportedFields,
    /// Whether the explanation looked for the entries of a message, and the recording did not have them.
    pub(super) lacks_contents: Cell<bool>,
    pending_tasks: VecDeque<(u8, ExplainTask)>,
    completed_tasks: BTreeSet<ExplainTask>,
    /// The number of cause-and-effect links between the violation and the event that is being
    /// explained.
    causal_depth: u8,
}

/// A line that may appear in the explanation, with the data needed to rank and order the lines.
#[derive(Clone, Debug)]
pub(super) struct RankedLine {
    pub(super) line: Line,
    pub(super) topic: LineTopic,
    /// The trace position used to order the line. A line about a step uses the position at which the
    /// step began. That keeps step numbers and times ascending, even when a step waits for an fsync and
    /// finishes after later steps.
    pub(super) trace_pos: usize,
    /// The importance of the line. If the explanation is too long, the lines with the lowest weight are
    /// dropped.
    pub(super) importance: u8,
    /// The number of cause-and-effect links between the violation and this line. Of two lines about the
    /// same step, the deeper line gives the cause and is listed first.
    pub(super) causal_depth: u8,
}

impl<'a> Explainer<'a> {
    pub(super) fn new(recording: &'a Recording, verdict: &'a Verdict) -> Self {
        Self {
            recording,
            verdict,
            disputed_entry: None,
            failing_nodes: 0,
            depends_on_clocks: false,
            configs_to_check: Vec::new(),
            stale_config_step: None,
            mismatched_acks: Vec::new(),
            cached_adopts_on_append: OnceCell::new(),
            fields: ReportedFields::detect(recording),
            lines: Vec::new(),
            lacks_contents: Cell::new(false),
            pending_tasks: VecDeque::new(),
            completed_tasks: BTreeSet::new(),
            causal_depth: 0,
        }
    }

    /// Queues an event to be explained, as a cause of the event that is currently being explained.
    pub(super) fn queue_explanation(&mut self, task: ExplainTask) {
        self.pending_tasks.push_back((self.causal_depth.saturating_add(1), task));
    }

    /// Explains the queued events in breadth-first order until the queue is empty.
    pub(super) fn run_explain_tasks(&mut self) {
        while let Some((causal_depth, task)) = self.pending_tasks.pop_front() {
            if self.completed_tasks.len() >= MAX_EXPLAIN_TASKS || !self.completed_tasks.insert(task) {
                continue;
            }
            self.causal_depth = causal_depth;
            match task {
                ExplainTask::Election(node, term) => self.explain_election(node, term),
                ExplainTask::Votes(node, term) => self.explain_votes(node, term),
                ExplainTask::Commit(node, index, until_frame) => {
                    self.explain_commit(node, index, until_frame)
                }
                ExplainTask::EntryOrigin(node, index, until_frame) => {
                    self.explain_entry_origin(node, index, until_frame)
                }
                ExplainTask::EntryLoss(node, index, after_frame) => {
                    self.explain_lost_entry(node, index, after_frame)
                }
                ExplainTask::EntryApply(node, index, until_frame) => {
                    self.explain_apply(node, index, until_frame)
                }
                ExplainTask::SnapshotRestore(node, index, until_frame) => {
                    self.explain_snapshot_restore(node, index, until_frame)
                }
                ExplainTask::SnapshotWrite(node, index, until_frame) => {
                    self.explain_snapshot_write(node, index, until_frame)
                }
                ExplainTask::ClientResponse(command) => self.explain_response(command),
            }
        }
        self.causal_depth = 0;
    }

    /// Adds an explanation line, without blame, about the step that `node` finished at `frame`.
    pub(super) fn add_step_line(
        &mut self,
        priority: Priority,
        node: NodeId,
        frame: FrameIndex,
        paper_section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge_line(
            Some(priority),
            self.step_start_location(node, frame),
            paper_section,
            text.into(),
        );
    }

    /// Adds an explanation line that blames the step that `node` finished at `frame` for breaking a
    /// Raft rule.
    pub(super) fn blame_step(
        &mut self,
        node: NodeId,
        frame: FrameIndex,
        paper_section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge_line(None, self.step_start_location(node, frame), paper_section, text.into());
    }

    /// Adds an explanation line, without blame, about the trace record at position `pos`.
    pub(super) fn add_line(
        &mut self,
        priority: Priority,
        pos: usize,
        paper_section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge_line(Some(priority), self.line_location_of_record(pos), paper_section, text.into());
    }

    /// Adds an explanation line that blames the trace record at position `pos` for breaking a Raft
    /// rule.
    pub(super) fn blame_record(
        &mut self,
        pos: usize,
        paper_section: &'static str,
        text: impl Into<LineText>,
    ) {
        self.add_or_merge_line(None, self.line_location_of_record(pos), paper_section, text.into());
    }

    /// Returns the trace position, time and step number of the event that began the step which `node`
    /// finished at `frame`. If the node finished no step then, returns those of `frame` itself.
    fn step_start_location(&self, node: NodeId, frame: FrameIndex) -> (usize, At) {
        match self.recording.step_event(node, frame) {
            Some((pos, event)) => (pos, location_of(event)),
            None => (self.recording.trace_len(frame).saturating_sub(1), self.recording.location(node, frame)),
        }
    }

    /// Returns the trace position and location at which to show a line about the record at `pos`. An
    /// output of a step, such as a send or a write, is shown at the start of that step.
    fn line_location_of_record(&self, pos: usize) -> (usize, At) {
        use RecordKind::{Applied, Became, Refused, Replied, Restored, Wrote, WroteSnapshot};
        let record = self.record_at(pos);
        let is_step_output = sent_kind(record.what).is_some()
            || matches!(
                record.what,
                Applied | Became(_) | Refused | Replied | Restored | Wrote | WroteSnapshot
            );
        let event = self.recording.trace().step_start(record.step).filter(|_| is_step_output);
        let (pos, record) = event.unwrap_or((pos, record));
        (pos, location_of(record))
    }

    /// Adds an explanation line. If a line about the same event exists, keeps only the more important
    /// of the two. A `priority` of `None` means that the new line blames its step for breaking a rule.
    fn add_or_merge_line(
        &mut self,
        priority: Option<Priority>,
        (pos, location): (usize, At),
        paper_section: &'static str,
        LineText(topic, Sentence { text, facts }): LineText,
    ) {
        if is_at_edge(self.recording, pos) {
            return;
        }
        let place = Place::new(self.recording, pos, location);
        let false_fact = facts.into_iter().find(|fact| !place.supports(*fact));
        debug_assert_eq!(false_fact, None, "step {} of the run contradicts `{text}`", location.step);
        // A user is better served by a missing line than by a false one, or by a panic.
        if false_fact.is_some() {
            return;
        }
        let causal_depth = self.causal_depth;
        let line = Line { at: location, text, section: paper_section.into(), broken: priority.is_none() };
        let importance = line_weight(priority, causal_depth);
        let is_duplicate = |ranked_line: &&mut RankedLine| {
            let same_event = (ranked_line.trace_pos, ranked_line.line.at.node) == (pos, location.node);
            let allows_same_text = matches!(topic, LineTopic::StepStart | LineTopic::Crash);
            same_event && ranked_line.topic == topic && topic != LineTopic::Other
                || !allows_same_text && ranked_line.line.text == line.text
        };
        match self.lines.iter_mut().find(is_duplicate) {
            Some(ranked_line)
                if (ranked_line.line.broken, ranked_line.importance) >= (line.broken, importance) => {}
            Some(ranked_line) => {
                *ranked_line = RankedLine { line, topic, trace_pos: pos, importance, causal_depth }
            }
            None => self.lines.push(RankedLine { line, topic, trace_pos: pos, importance, causal_depth }),
        }
    }

    /// Returns true if the explanation already blames some step for breaking a Raft rule.
    pub(super) fn has_blamed_step(&self) -> bool {
        self.lines.iter().any(|ranked_line| ranked_line.line.broken)
    }

    /// Iterates over the explanation lines collected so far that describe `step`.
    pub(super) fn lines_of_step(&self, step: u32) -> impl Iterator<Item = &RankedLine> {
        self.lines.iter().filter(move |ranked_line| {
            ranked_line.line.at.step == step && begins_step(self.record_at(ranked_line.trace_pos).what)
        })
    }

    /// Returns the frame at which `node` finished `step`, unless a crash or the end of the run interrupted it.
    pub(super) fn finished_step_end(&self, step: u32, node: NodeId) -> Option<FrameIndex> {
        let frame = self.recording.step_end(step, node);
        (self.recording.frames()[frame].ended == Some((step, node))).then_some(frame)
    }

    /// Returns the trace record at position `pos`.
    pub(super) fn record_at(&self, pos: usize) -> &'a Record {
        &self.recording.trace().records()[pos]
    }

    /// Returns the position of `node`'s last trace record of the given `kind`, from position `from_pos` up
    /// to but excluding `to_pos`.
    pub(super) fn last_record_pos(
        &self,
        node: NodeId,
        kind: RecordKind,
        from_pos: usize,
        to_pos: usize,
    ) -> Option<usize> {
        self.records(from_pos, to_pos)
            .rfind(|(_, record)| record.node == node && record.what == kind)
            .map(|(pos, _)| pos)
    }

    /// Returns the position of `node`'s first trace record of the given `kind`, from position `from_pos` up
    /// to but excluding `to_pos`.
    pub(super) fn first_record_pos(
        &self,
        node: NodeId,
        kind: RecordKind,
        from_pos: usize,
        to_pos: usize,
    ) -> Option<usize> {
        self.records(from_pos, to_pos)
            .find(|(_, record)| record.node == node && record.what == kind)
            .map(|(pos, _)| pos)
    }

    /// Returns a clause, such as ` on an election timeout`, that names the event that triggered the
    /// step that `node` finished at `frame`.
    pub(super) fn describe_trigger(&self, node: NodeId, frame: FrameIndex) -> String {
        self.recording
            .step_event(node, frame)
            .map_or_else(String::new, |(_, event)| self.fields.format_trigger(event))
    }

    /// Names the timeout that a rule is checked against. The system may have another one, so a line that cites it ends with
    /// [`OTHER_TIMEOUT_REMEDY`](whitewater_check::finding::OTHER_TIMEOUT_REMEDY).
    pub(super) fn describe_min_timeout(&self) -> String {
        format!(
            "the scenario's min election timeout ({})",
            ExactDuration(self.recording.election_timeout_min())
        )
    }

    /// Iterates over the trace records from position `from_pos` up to but excluding `to_pos`, with their
    /// positions. The range is clamped to the trace.
    pub(super) fn records(
        &self,
        from_pos: usize,
        to_pos: usize,
    ) -> impl DoubleEndedIterator<Item = (usize, &'a Record)> + use<'a> {
        let records = self.recording.trace().records();
        let to_pos = to_pos.min(records.len());
        let from_pos = from_pos.min(to_pos);
        (from_pos..to_pos).zip(&records[from_pos..to_pos])
    }

    /// Iterates over the other members of `leader`'s cluster configuration at `frame`: the nodes to
    /// which the leader must replicate.
    pub(super) fn peers(&self, leader: NodeId, frame: FrameIndex) -> impl Iterator<Item = NodeId> + use<> {
        nodes_in_mask(self.recording.state(leader, frame).members.all_nodes() & !leader.bit())
    }

    pub(super) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.recording.node_ids()
    }

    /// Iterates, in order, over the recorded frames at which `node` finished a step.
    pub(super) fn step_end_frames(
        &self,
        node: NodeId,
    ) -> impl DoubleEndedIterator<Item = FrameIndex> + use<'a> {
        let frames = self.recording.frames().iter().enumerate();
        let is_step_of_node = move |ended_step: Option<(u32, NodeId)>| {
            ended_step.is_some_and(|(_, step_node)| step_node == node)
        };
        frames.filter(move |(_, frame_info)| is_step_of_node(frame_info.ended)).map(|(frame, _)| frame)
    }

    /// Given the trace position at which a message arrived, returns the sender and the frame at which
    /// the sending step ended. If that step never ended, the frame is the first one after the step
    /// began.
    pub(super) fn sender_and_send_frame(&self, arrival_pos: usize) -> Option<(NodeId, FrameIndex)> {
        let send_pos = self.recording.trace().send_pos(arrival_pos)?;
        let record = &self.recording.trace().records()[send_pos];
        let frame = self.recording.step_end(record.step, record.node);
        Some((record.node, frame))
    }

    /// Returns the highest index acknowledged by the AppendEntries reply that arrives at trace position
    /// `arrival_pos`. If the system omits the index from its replies, returns the last index of the request
    /// that the reply answers (figure 2), or else 0: the reply is not known to acknowledge any entry.
    pub(super) fn acked_index(&self, arrival_pos: usize) -> Index {
        let ack = self.record_at(arrival_pos);
        self.fields.read(ack).last_index().unwrap_or_else(|| {
            let request = self.recording.trace().step_start(ack.cause).map(|(_, event)| event);
            let request = request.filter(|record| record.peer == ack.node && record.term == ack.term);
            request
                .and_then(|request| self.fields.read(request).entries())
                .map_or(0, |entries| entries.end - 1)
        })
    }
}

/// The time, step and node of a record.
fn location_of(record: &Record) -> At {
    At { time: record.time, step: record.step, node: record.node }
}
