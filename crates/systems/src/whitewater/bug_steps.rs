//! Finds the steps in which a planted mistake changes what the node does. Explanations are tested against these steps.
//!
//! A driver with a mistake reports such steps itself, in `effects`. A replaced rule cannot. For rules, two copies of the
//! node handle the same events, one with the planted rules and one with the paper's. If they do or show different
//! things in a step, the mistake has changed this step. After that, both copies continue from the state of the planted
//! one.

use crate::whitewater::members::{command_for, members_in, members_of, set_of, shown};
use crate::whitewater::tables::Tables;
use crate::whitewater::{Driver, Server, Wire};
use std::fmt::{self, Write};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Index};
use whitewater_raft::effects::{Effects as Sink, Reason, Record, Timer as NodeTimer};
use whitewater_raft::log::Log;
use whitewater_raft::members::Members;
use whitewater_raft::message::{Body, Extension, Message};
use whitewater_raft::node::{Node, Refused};
use whitewater_raft::types as raft;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::words::Timer;

/// The steps without mistakes, whatever is planted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// All steps after this one.
    pub(super) honest_after: u64,
    /// This single step.
    pub(super) honest_in: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { honest_after: u64::MAX, honest_in: u64::MAX }
    }
}

impl Limits {
    pub(super) fn are_reached(self, step: u32) -> bool {
        let step = u64::from(step);
        step > self.honest_after || step == self.honest_in
    }
}

/// The planted mistake, and the two copies of the node.
#[derive(Debug)]
pub(super) struct Truth {
    limits: Limits,
    rules: Tables,
    driver: Driver,
    planted: Node<Command>,
    paper: Node<Command>,
}

impl Truth {
    /// `paper` was started with the paper's rules, because some rules matter only at the start.
    pub(super) fn new(
        limits: Limits,
        (rules, driver): (Tables, Driver),
        mut paper: Node<Command>,
    ) -> Box<Self> {
        paper.mark_log_seen();
        Box::new(Self { limits, rules, driver, planted: paper.clone(), paper })
    }

    /// The node has started, perhaps with a mistake.
    pub(super) fn beside(mut self: Box<Self>, node: &Node<Command>) -> Box<Self> {
        self.planted = node.clone();
        self.planted.mark_log_seen();
        self.rules.install(&mut self.planted);
        self
    }
}

fn with_paper_rules(node: &Node<Command>) -> Node<Command> {
    let mut paper = node.clone();
    Tables::CORRECT.install(&mut paper);
    paper
}

impl Server {
    /// Reports a mistake if the planted rules change what the node does with this event.
    #[cold]
    pub(super) fn look_for_mistakes(&mut self, event: &Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        let members = installed(event).and_then(|snapshot| members_of(&snapshot, effects));
        let did = Did::with(members, self.desk.options.snapshot_pieces);
        self.compare(effects, |server, node, is_planted| {
            let durable = |up_to| if is_planted { server.is_taken_for_durable(up_to) } else { up_to };
            server.hand(node, event, durable, did)
        });
    }

    /// Reports a mistake if the planted rules change what the node does when it is to hand leadership over.
    #[cold]
    pub(super) fn look_for_mistakes_in_transfer(
        &mut self,
        to: raft::NodeId,
        effects: &mut Effects<'_, Self>,
    ) {
        self.compare(effects, |server, node, _| {
            let mut did = Did::with(None, server.desk.options.snapshot_pieces);
            let taken = node.transfer(to, &mut did);
            did.note(&taken);
            did.hash
        });
    }

    /// Reports a mistake if the planted rules change what the node does when it is to change the members.
    #[cold]
    pub(super) fn look_for_mistakes_in_change(
        &mut self,
        wanted: Membership,
        effects: &mut Effects<'_, Self>,
    ) {
        self.compare(effects, |server, node, _| {
            let mut did = Did::with(None, server.desk.options.snapshot_pieces);
            let taken = node.change_members(set_of(wanted.voters), set_of(wanted.learners), &mut did);
            did.note(&taken.map(|index| (index, acknowledges(node, wanted))));
            did.hash
        });
    }

    /// Reports a mistake if the planted rules change what the node does when it is to take a snapshot.
    #[cold]
    pub(super) fn look_for_mistakes_in_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compare(effects, |server, node, _| {
            let mut did = Did::with(None, server.desk.options.snapshot_pieces);
            node.compact(&mut did);
            did.hash
        });
    }

    /// Lets both copies of the node handle the same. `handle` returns a hash of what a copy did; it is told whether this
    /// is the planted one. In the steps of [`Limits`], the node and the driver make no mistakes.
    fn compare(
        &mut self,
        effects: &mut Effects<'_, Self>,
        handle: impl Fn(&Self, &mut Node<Command>, bool) -> u64,
    ) {
        let Some(mut truth) = self.truth.take() else { return };
        let honest = truth.limits.are_reached(effects.step());
        let (rules, driver) =
            if honest { (Tables::CORRECT, Driver::Honest) } else { (truth.rules, truth.driver) };
        rules.install(&mut self.node);
        self.desk.driver = driver;
        rules.install(&mut truth.planted);
        if self.desk.notes.failed {
            effects.mistaken();
        }
        let (planted, paper) = (&mut truth.planted, &mut truth.paper);
        planted.set_clock(effects.clock());
        paper.set_clock(effects.clock());
        let did = handle(self, planted, true);
        let should = handle(self, paper, false);
        let parted = lasts(planted) != lasts(paper);
        if did != should || parted || planted.commit_index() != paper.commit_index() {
            effects.mistaken();
        }
        // The copies keep their own counted votes, commit indexes and progress. A later difference that follows from
        // these also counts as a mistake.
        if parted {
            truth.paper = with_paper_rules(planted);
        }
        self.truth = Some(truth);
    }

    /// Passes an event to a copy of the node. Returns a hash of all its effects.
    fn hand(
        &self,
        node: &mut Node<Command>,
        event: &Event<'_, Wire>,
        durable: impl Fn(Index) -> Index,
        mut did: Did,
    ) -> u64 {
        match event {
            Event::Timer(Timer::Election) => node.election_timeout(&mut did),
            Event::Timer(Timer::Interval) => node.heartbeat_timeout(&mut did),
            Event::Message { from, message } => {
                node.receive(raft::NodeId(from.0), message.read(), &mut did);
            }
            Event::Request { command, read_only: true } if self.read_index => {
                let taken = node.read(command.word(), &mut did);
                did.note(&taken);
            }
            Event::Request { command, .. } if self.is_under_way(*command) => {}
            Event::Request { command, .. } => {
                let taken = node.request(*command, &mut did);
                did.note(&taken);
            }
            Event::Durable(up_to) => node.durable(durable(*up_to), &mut did),
            Event::DiskFailed => {}
        }
        did.note(&self.wanted.map(|wanted| acknowledges(node, wanted)));
        did.hash
    }
}

/// Returns true if the driver would report the change to `wanted` as complete.
fn acknowledges(node: &Node<Command>, wanted: Membership) -> bool {
    node.settled_members().map(shown) == Some(wanted)
}

/// The state that must be equal before two copies can be compared again.
fn lasts(node: &Node<Command>) -> (raft::Role, raft::HardState, Members, &Log<Command>) {
    (node.role(), node.hard_state(), node.state().members, node.log())
}

/// The snapshot that an event brings, if it brings one.
fn installed(event: &Event<'_, Wire>) -> Option<raft::Snapshot> {
    let Event::Message { message, .. } = event else { return None };
    match message.read().body {
        Body::InstallSnapshot(snapshot) | Body::Extension(Extension::Piece { snapshot, .. }) => {
            Some(snapshot)
        }
        Body::RequestVote { .. }
        | Body::RequestVoteReply { .. }
        | Body::AppendEntries { .. }
        | Body::AppendEntriesReply(_)
        | Body::Extension(_) => None,
    }
}

/// A sink that computes one hash of all effects and their order.
#[derive(Clone, Copy)]
pub(super) struct Did {
    hash: u64,
    /// The members in the snapshot that this event brings, or with which the node starts.
    members: Option<Members>,
    /// In how many pieces a snapshot is sent.
    pieces: u32,
}

impl Did {
    pub(super) fn with(members: Option<Members>, pieces: u32) -> Self {
        Self { hash: 0, members, pieces }
    }

    fn note(&mut self, effect: &dyn fmt::Debug) {
        write!(self, "{effect:?};").expect("a number takes any text");
    }
}

/// FNV-1a, 64 bits.
impl Write for Did {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.hash =
            text.bytes().fold(self.hash, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
        Ok(())
    }
}

impl Sink<Command> for Did {
    fn write(&mut self, record: Record<'_, Command>) {
        self.note(&record);
    }

    fn sync(&mut self) {
        self.note(&"sync");
    }

    fn sync_async(&mut self, up_to: Index) {
        self.note(&("sync", up_to));
    }

    fn send(&mut self, to: raft::NodeId, message: Message<'_, Command>) {
        self.note(&(to, message));
    }

    fn set_timer(&mut self, timer: NodeTimer, reason: Reason) {
        self.note(&(timer, reason));
    }

    fn cancel_timer(&mut self, timer: NodeTimer) {
        self.note(&timer);
    }

    fn apply(&mut self, first: Index, entries: &[raft::Entry<Command>]) {
        self.note(&(first, entries));
    }

    fn snapshot(&mut self) -> u64 {
        self.note(&"snapshot");
        0
    }

    fn restore(&mut self, snapshot: &raft::Snapshot) {
        self.note(snapshot);
    }

    fn reply(&mut self, index: Index, command: &Command) {
        self.note(&(index, command));
    }

    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        self.note(&(token, outcome));
    }

    fn pieces(&self, _: &raft::Snapshot) -> u32 {
        self.pieces
    }

    fn members(&self, command: &Command) -> Option<Members> {
        members_in(*command)
    }

    fn command(&self, members: &Members) -> Option<Command> {
        command_for(members)
    }

    fn members_of(&self, _: &raft::Snapshot) -> Option<Members> {
        self.members
    }

    fn transferred(&mut self, to: raft::NodeId, is_over: bool) {
        self.note(&(to, is_over));
    }
}
