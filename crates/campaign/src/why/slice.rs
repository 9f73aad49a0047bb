//! Works through the claims: keeps the open and the finished ones, and the lines so far.

use crate::recording::tape::{begins_step, left};
use crate::recording::{Film, Moment};
use crate::why::Line;
use crate::why::format::{members, occasion};
use crate::why::priority::{Priority, weight};
use std::cell::OnceCell;
use std::collections::{BTreeSet, VecDeque};
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};
use whitewater_sim::trace::{Record, What};
use whitewater_sim::verdict::Verdict;

/// The largest number of claims that are examined.
const MOST_CLAIMS: usize = 120;

/// Something that was true, and that needs an explanation.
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
    /// A client was answered.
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
pub(super) struct Sentence(Topic, String);

impl From<String> for Sentence {
    fn from(text: String) -> Self {
        Self(Topic::Other, text)
    }
}

impl From<(Topic, String)> for Sentence {
    fn from((topic, text): (Topic, String)) -> Self {
        Self(topic, text)
    }
}

/// The work on the explanation of one run.
#[derive(Debug)]
pub(super) struct Slice<'a> {
    pub(super) film: &'a Film,
    pub(super) verdict: &'a Verdict,
    /// The entry that the explanation is about: some nodes hold it and others do not.
    pub(super) contested: Option<(Index, Entry)>,
    pub(super) told: Vec<Told>,
    /// Whether the failure depends on how the nodes measure time, so that clock faults matter.
    pub(super) timed: bool,
    /// The nodes whose configurations mattered, and when.
    pub(super) configured: Vec<(NodeId, Moment)>,
    /// A step that counted a quorum in a superseded configuration. It is blamed if no other step is.
    pub(super) lagging: Option<(NodeId, Moment, String)>,
    /// The steps that sent a counted ack of entries that differ from the leader's, by position.
    pub(super) false_acks: Vec<(usize, String)>,
    /// Caches `adopts_on_append`.
    pub(super) on_append: OnceCell<bool>,
    /// Cache `reports_entries` and `reports_acks`.
    pub(super) has_entries: OnceCell<bool>,
    pub(super) has_acks: OnceCell<bool>,
    open: VecDeque<(u8, Claim)>,
    done: BTreeSet<Claim>,
    /// The number of claims between the current one and the facts.
    depth: u8,
}

/// A line, with its position and weight.
#[derive(Clone, Debug)]
pub(super) struct Told {
    pub(super) line: Line,
    pub(super) topic: Topic,
    /// The position in the trace. For a line about a step this is where the step began, so that steps and times
    /// both ascend although a step that waits for its disk ends after later steps.
    pub(super) place: usize,
    /// How important the line is.
    pub(super) weight: u8,
    /// The distance from the facts. Of two lines about one step, the more distant one is the reason for the other.
    pub(super) depth: u8,
}

impl<'a> Slice<'a> {
    pub(super) fn new(film: &'a Film, verdict: &'a Verdict) -> Self {
        Self {
            film,
            verdict,
            contested: None,
            timed: false,
            configured: Vec::new(),
            lagging: None,
            false_acks: Vec::new(),
            on_append: OnceCell::new(),
            has_entries: OnceCell::new(),
            has_acks: OnceCell::new(),
            told: Vec::new(),
            open: VecDeque::new(),
            done: BTreeSet::new(),
            depth: 0,
        }
    }

    /// Adds a claim to explain.
    pub(super) fn ask(&mut self, claim: Claim) {
        self.open.push_back((self.depth.saturating_add(1), claim));
    }

    /// Explains claims until none is open.
    pub(super) fn work(&mut self) {
        while let Some((depth, claim)) = self.open.pop_front() {
            if self.done.len() >= MOST_CLAIMS || !self.done.insert(claim) {
                continue;
            }
            self.depth = depth;
            match claim {
                Claim::Led(node, term) => self.led(node, term),
                Claim::Voted(node, term) => self.voted(node, term),
                Claim::Committed(node, index, until) => self.committed(node, index, until),
                Claim::Holds(node, index, until) => self.holds(node, index, until),
                Claim::Lost(node, index, after) => self.lost(node, index, after),
                Claim::Applied(node, index, until) => self.applied(node, index, until),
                Claim::Restored(node, index, until) => self.restored(node, index, until),
                Claim::Wrote(node, index, until) => self.wrote(node, index, until),
                Claim::Answered(command) => self.answered(command),
            }
        }
        self.depth = 0;
    }

    /// Adds a line about a correct step of a node that ended at this moment.
    pub(super) fn tell(
        &mut self,
        priority: Priority,
        node: NodeId,
        moment: Moment,
        section: &'static str,
        text: impl Into<Sentence>,
    ) {
        self.add(Some(priority), self.locate_moment(node, moment), section, text.into());
    }

    /// Adds a line about a broken rule in a step of a node that ended at this moment.
    pub(super) fn accuse(
        &mut self,
        node: NodeId,
        moment: Moment,
        section: &'static str,
        text: impl Into<Sentence>,
    ) {
        self.add(None, self.locate_moment(node, moment), section, text.into());
    }

    /// Adds a line about a record of the trace.
    pub(super) fn tell_of(
        &mut self,
        priority: Priority,
        place: usize,
        section: &'static str,
        text: impl Into<Sentence>,
    ) {
        self.add(Some(priority), self.locate(place), section, text.into());
    }

    /// Adds a line about a rule that was broken at a record of the trace.
    pub(super) fn accuse_at(&mut self, place: usize, section: &'static str, text: impl Into<Sentence>) {
        self.add(None, self.locate(place), section, text.into());
    }

    fn locate_moment(&self, node: NodeId, moment: Moment) -> (usize, At) {
        match self.film.event(node, moment) {
            Some((place, event)) => (place, at(event)),
            None => (self.film.noted(moment).saturating_sub(1), self.film.at(node, moment)),
        }
    }

    /// Where a line about a record belongs. What a node does belongs to the start of its step.
    fn locate(&self, place: usize) -> (usize, At) {
        use What::{Applied, Became, Refused, Replied, Restored, Wrote, WroteSnapshot};
        let record = self.record(place);
        let is_effect = left(record.what).is_some()
            || matches!(
                record.what,
                Applied | Became(_) | Refused | Replied | Restored | Wrote | WroteSnapshot
            );
        let event = self.film.tape().event(record.step).filter(|_| is_effect);
        let (place, record) = event.unwrap_or((place, record));
        (place, at(record))
    }

    /// Adds a line, or merges it with one about the same event. A line without a priority blames its step.
    fn add(
        &mut self,
        priority: Option<Priority>,
        (place, at): (usize, At),
        section: &'static str,
        Sentence(topic, text): Sentence,
    ) {
        let depth = self.depth;
        let line = Line { at, text, section: section.into(), broken: priority.is_none() };
        let weight = weight(priority, depth);
        let same = |told: &&mut Told| {
            let here = (told.place, told.line.at.node) == (place, at.node);
            let may_recur = matches!(topic, Topic::Start | Topic::Crash);
            here && told.topic == topic && topic != Topic::Other || !may_recur && told.line.text == line.text
        };
        match self.told.iter_mut().find(same) {
            Some(told) if (told.line.broken, told.weight) >= (line.broken, weight) => {}
            Some(told) => *told = Told { line, topic, place, weight, depth },
            None => self.told.push(Told { line, topic, place, weight, depth }),
        }
    }

    /// Returns true if any step is blamed.
    pub(super) fn has_blame(&self) -> bool {
        self.told.iter().any(|told| told.line.broken)
    }

    /// The lines about a step.
    pub(super) fn lines_of(&self, step: u32) -> impl Iterator<Item = &Told> {
        self.told
            .iter()
            .filter(move |told| told.line.at.step == step && begins_step(self.record(told.place).what))
    }

    /// The record at a position of the trace.
    pub(super) fn record(&self, place: usize) -> &'a Record {
        &self.film.tape().records()[place]
    }

    /// The position of the last such record of a node in a range of the trace.
    pub(super) fn last_record(&self, node: NodeId, what: What, from: usize, to: usize) -> Option<usize> {
        self.records(from, to)
            .rfind(|(_, record)| record.node == node && record.what == what)
            .map(|(place, _)| place)
    }

    /// The position of the first such record of a node in a range of the trace.
    pub(super) fn first_record(&self, node: NodeId, what: What, from: usize, to: usize) -> Option<usize> {
        self.records(from, to)
            .find(|(_, record)| record.node == node && record.what == what)
            .map(|(place, _)| place)
    }

    /// The event that began the step that ended at this moment, for the end of a sentence.
    pub(super) fn trigger(&self, node: NodeId, moment: Moment) -> String {
        self.film.event(node, moment).map_or_else(String::new, |(_, event)| occasion(event))
    }

    /// The records of the trace from position `from` to before position `to`, with their positions.
    pub(super) fn records(
        &self,
        from: usize,
        to: usize,
    ) -> impl DoubleEndedIterator<Item = (usize, &'a Record)> + use<'a> {
        let records = self.film.tape().records();
        let to = to.min(records.len());
        let from = from.min(to);
        (from..to).zip(&records[from..to])
    }

    /// The nodes to which a leader sends its log, according to its configuration.
    pub(super) fn peers(&self, leader: NodeId, moment: Moment) -> impl Iterator<Item = NodeId> + use<> {
        members(self.film.frame(leader, moment).members.everybody() & !leader.bit())
    }

    /// All nodes.
    pub(super) fn all(&self) -> impl Iterator<Item = NodeId> + use<> {
        self.film.node_ids()
    }

    /// The moments at which steps of a node ended, in order.
    pub(super) fn steps_of(&self, node: NodeId) -> impl DoubleEndedIterator<Item = Moment> + use<'a> {
        let moments = self.film.moments().iter().enumerate();
        let own = move |ended: Option<(u32, NodeId)>| ended.is_some_and(|(_, of)| of == node);
        moments.filter(move |(_, instant)| own(instant.ended)).map(|(moment, _)| moment)
    }

    /// For the position at which a message arrived: its sender, and the end of the step that sent it. If that step
    /// never ended, the last moment before the message was sent.
    pub(super) fn sent_at(&self, arrival: usize) -> Option<(NodeId, Moment)> {
        let sent = self.film.tape().sender(arrival)?;
        let record = &self.film.tape().records()[sent];
        let moment = self.film.end_of(record.step, record.node);
        Some((record.node, moment))
    }
}

/// The time, step and node of a record.
fn at(record: &Record) -> At {
    At { time: record.time, step: record.step, node: record.node }
}
