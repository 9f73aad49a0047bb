//! Works through the claims: keeps the open and the finished ones, and the lines so far.

use crate::recording::{Film, Moment};
use crate::why::Line;
use crate::why::format::members;
use std::collections::{BTreeSet, VecDeque};
use whitewater_check::membership::Membership;
use whitewater_check::types::{At, Command, Entry, Index, NodeId, Term};
use whitewater_sim::trace::Record;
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

/// The work on the explanation of one run.
#[derive(Debug)]
pub(super) struct Slice<'a> {
    pub(super) film: &'a Film,
    pub(super) verdict: &'a Verdict,
    /// The entry that the explanation is about: some nodes hold it and others do not.
    pub(super) contested: Option<(Index, Entry)>,
    pub(super) told: Vec<Told>,
    open: VecDeque<(u8, Claim)>,
    done: BTreeSet<Claim>,
    /// The number of claims between the current one and the facts.
    depth: u8,
}

/// A line, with its position and weight.
#[derive(Clone, Debug)]
pub(super) struct Told {
    pub(super) line: Line,
    /// The position in the trace. Lines are sorted by it and not by step, because a step that waits for its disk ends
    /// after later steps.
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
    }

    /// Adds a line about a correct step of a node that ended at this moment.
    pub(super) fn tell(
        &mut self,
        weight: u8,
        node: NodeId,
        moment: Moment,
        section: &'static str,
        text: String,
    ) {
        let place = self.film.noted(moment).saturating_sub(1);
        let weight = weight.saturating_sub(self.depth.saturating_mul(2));
        self.add(
            weight,
            place,
            Line { at: self.film.at(node, moment), text, section: section.into(), broken: false },
        );
    }

    /// Adds a line about a broken rule in a step of a node that ended at this moment.
    pub(super) fn accuse(&mut self, node: NodeId, moment: Moment, section: &'static str, text: String) {
        let place = self.film.noted(moment).saturating_sub(1);
        let weight = 250_u8.saturating_sub(self.depth);
        self.add(
            weight,
            place,
            Line { at: self.film.at(node, moment), text, section: section.into(), broken: true },
        );
    }

    /// Adds a line about a record of the trace.
    pub(super) fn tell_of(&mut self, weight: u8, place: usize, section: &'static str, text: String) {
        let at = at(&self.film.tape().records()[place]);
        let weight = weight.saturating_sub(self.depth.saturating_mul(2));
        self.add(weight, place, Line { at, text, section: section.into(), broken: false });
    }

    /// Adds a line about a rule that was broken at a record of the trace.
    pub(super) fn accuse_at(&mut self, place: usize, section: &'static str, text: String) {
        let at = at(&self.film.tape().records()[place]);
        let weight = 250_u8.saturating_sub(self.depth);
        self.add(weight, place, Line { at, text, section: section.into(), broken: true });
    }

    pub(super) fn add(&mut self, weight: u8, place: usize, line: Line) {
        match self.told.iter_mut().find(|told| told.line.text == line.text) {
            Some(told) => told.weight = told.weight.max(weight),
            None => self.told.push(Told { line, place, weight, depth: self.depth }),
        }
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

    /// The configuration in which a node counted, in the step that ended at this moment. If the step changed it, the one
    /// that favours the node.
    pub(super) fn members(&self, node: NodeId, moment: Moment, counted: u64) -> Membership {
        let [before, after] =
            [moment.saturating_sub(1), moment].map(|moment| self.film.frame(node, moment).members);
        if before.has_quorum(counted) { before } else { after }
    }

    /// The nodes to which a leader sends its log, according to its configuration.
    pub(super) fn peers(&self, leader: NodeId, moment: Moment) -> impl Iterator<Item = NodeId> + use<> {
        members(self.film.frame(leader, moment).members.everybody() & !leader.bit())
    }

    /// All nodes.
    pub(super) fn all(&self) -> impl Iterator<Item = NodeId> + use<> {
        members((1 << self.film.nodes()) - 1)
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
pub(super) fn at(record: &Record) -> At {
    At { time: record.time, step: record.step, node: record.node }
}
