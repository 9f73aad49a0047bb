//! Passes the effects of the node to the world.
//!
//! A correct driver only converts types. Every other [`Driver`] makes one mistake, at the place in this file where the
//! effect passes.

use crate::whitewater::Server;
use crate::whitewater::driver::{Driver, Notes};
use crate::whitewater::members::{command_for, members_in, members_of, set_of, shown};
use crate::whitewater::options::Options;
use crate::whitewater::wire;
use std::slice;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_raft::effects::{Effects as Sink, Reason, Record, Suffix, Timer as NodeTimer};
use whitewater_raft::members::Members;
use whitewater_raft::message::Message;
use whitewater_raft::node::Refused;
use whitewater_raft::types as raft;
use whitewater_sim::effects::Effects;
use whitewater_sim::words::{HardState, NotLeader, Snapshot, StateName, Timer, Transferred};

/// The election timeout in heartbeats, for the driver whose timeout is always the same.
const SAME_TIMEOUT: Nanos = 4;

/// The factor by which the driver with slow heartbeats lengthens their interval.
const SLOWNESS: Nanos = 8;

/// The state between the node and the world: the driver, its data, and a reused buffer for entries.
#[derive(Debug)]
pub(super) struct DriverState {
    pub(super) driver: Driver,
    pub(super) heartbeat: Nanos,
    pub(super) notes: Notes,
    pub(super) options: Options,
    entries: Vec<Entry>,
    /// A hard state that a driver with a mistake has not written yet.
    pub(super) late: Option<HardState>,
    /// Whether a driver with a mistake still has to sync what it has written.
    pub(super) unsynced: bool,
}

impl DriverState {
    pub(super) fn new(driver: Driver, heartbeat: Nanos, options: Options) -> Self {
        Self {
            driver,
            heartbeat,
            notes: Notes::default(),
            options,
            entries: Vec::new(),
            late: None,
            unsynced: false,
        }
    }

    /// The process has found this log on its disk, after a snapshot up to `covered`.
    pub(super) fn recovered(&mut self, covered: Index, log: &[Entry], effects: &mut Effects<'_, Server>) {
        let last = covered + log.len() as Index;
        self.notes.last_written = last;
        if self.driver == Driver::ResurrectsTruncated {
            self.notes.stored.resize(covered as usize, Entry { term: 0, command: None });
            self.notes.stored.extend_from_slice(log);
        }
        if matches!(self.driver, Driver::SkipsReplay | Driver::AppliesLogAtStart) {
            self.notes.applied = last;
        }
        if self.driver == Driver::AppliesLogAtStart && !log.is_empty() {
            effects.mistaken();
            (covered + 1..).zip(log).for_each(|(index, entry)| effects.apply(index, entry.command));
        }
    }

    /// A node has answered an AppendEntries of the current term. Only some drivers with a mistake need this.
    pub(super) fn answered(&mut self, from: raft::NodeId, effects: &Effects<'_, Server>) {
        if matches!(self.driver, Driver::TrustsItsLease | Driver::GivesUpOnFollowers) {
            self.notes.answered(from, effects.clock());
        }
    }

    /// The step is over: a driver that has delayed a write or a sync carries it out now.
    #[inline]
    pub(super) fn close(&mut self, effects: &mut Effects<'_, Server>) {
        if self.late.is_some() || self.unsynced {
            self.catch_up(effects);
        }
    }

    fn catch_up(&mut self, effects: &mut Effects<'_, Server>) {
        if let Some(hard_state) = self.late.take() {
            effects.write(Some(hard_state), None);
            effects.sync();
        }
        if std::mem::take(&mut self.unsynced) {
            effects.sync();
        }
    }

    /// Returns true if the driver passes each entry to the state machine once and unchanged.
    fn applies_what_it_is_told(&self) -> bool {
        let retries = matches!(
            self.driver,
            Driver::AppliesRetriesTwice
                | Driver::ForgetsSessions
                | Driver::ExpiresSessions
                | Driver::SnapshotsWithoutSessions
        );
        !retries && self.notes.applied == 0
    }

    /// Returns true if the members of the cluster can change. Then the log has entries that no client asked for.
    pub(super) fn has_administrator(&self) -> bool {
        self.options.members > 0
    }
}

/// Converts a snapshot to the type of the world.
fn snapshot_of(&raft::Snapshot { last_index, last_term, state }: &raft::Snapshot) -> Snapshot {
    Snapshot { last_index, last_term, state: StateName(state) }
}

/// The sink of the node's effects.
pub(super) struct Out<'a, 'w> {
    pub(super) desk: &'a mut DriverState,
    pub(super) effects: &'a mut Effects<'w, Server>,
}

impl Sink<Command> for Out<'_, '_> {
    fn write(&mut self, record: Record<'_, Command>) {
        let DriverState { driver, notes, entries, late, unsynced, .. } = &mut *self.desk;
        let last_written = notes.last_written;
        let hard_state = record.hard_state.map(|state| HardState {
            term: state.current_term,
            vote: state.voted_for.map(|node| NodeId(node.0)).filter(|_| *driver != Driver::NeverStoresVote),
        });
        let forgotten = record.hard_state.is_some_and(|state| state.voted_for.is_some());
        if forgotten && *driver == Driver::NeverStoresVote {
            self.effects.mistaken();
        }
        let suffix = record.suffix.map(|Suffix { from, entries: suffix }| {
            let seen = |entry: &raft::Entry<Command>| Entry { term: entry.term, command: entry.command };
            entries.clear();
            entries.extend(suffix.iter().map(seen));
            notes.last_written = from - 1 + entries.len() as Index;
            if *driver == Driver::ResurrectsTruncated {
                if notes.keep_tail(from, entries) {
                    self.effects.mistaken();
                }
            } else if !notes.stored.is_empty() {
                notes.replace_tail(from, entries);
            }
            (from, &entries[..])
        });
        match (record.snapshot, suffix) {
            (Some(snapshot), suffix) => {
                let snapshot = snapshot_of(&snapshot);
                *unsynced |= *driver == Driver::SnapshotsBeforeSync;
                let before = notes.snapshot.replace(snapshot.state);
                if *driver == Driver::CutsTailApart
                    && let Some((from, tail)) = suffix.filter(|(from, _)| *from <= last_written)
                {
                    self.effects.mistaken();
                    self.effects.write(None, Some((from, tail)));
                    return self.effects.write_snapshot(hard_state, snapshot, None);
                }
                if let Some(state) = before.filter(|_| *driver == Driver::CompactsBeforeSnapshot) {
                    self.effects.mistaken();
                    self.effects.write_snapshot(None, Snapshot { state, ..snapshot }, None);
                }
                self.effects.write_snapshot(hard_state, snapshot, suffix);
            }
            (None, None) if *driver == Driver::VotesBeforeSync => *late = hard_state,
            (None, Some((from, entries))) if *driver == Driver::WritesEntriesApart && entries.len() > 1 => {
                self.effects.mistaken();
                for (index, entry) in (from..).zip(entries) {
                    let hard_state = hard_state.filter(|_| index == from);
                    self.effects.write(hard_state, Some((index, slice::from_ref(entry))));
                }
            }
            (None, suffix) => self.effects.write(hard_state, suffix),
        }
    }

    fn sync(&mut self) {
        if self.desk.driver == Driver::EntriesBeforeSync {
            self.desk.unsynced = true;
        } else if self.desk.late.is_none() && !self.desk.unsynced {
            self.effects.sync();
        }
    }

    fn sync_async(&mut self, up_to: Index) {
        self.effects.sync_async(up_to);
    }

    fn send(&mut self, to: raft::NodeId, message: Message<'_, Command>) {
        if self.desk.driver == Driver::Honest {
            self.effects.send_with(NodeId(to.0), &wire::brief(&message), |wire| wire.write(&message));
        } else if let Some(message) = self.desk.lets_go(to, message, self.effects) {
            let restamps = self.desk.driver == Driver::RestampsEntries;
            self.effects.send_with(NodeId(to.0), &wire::brief(&message), |wire| {
                wire.write(&message);
                if restamps {
                    wire.restamp();
                }
            });
        }
    }

    fn set_timer(&mut self, timer: NodeTimer, reason: Reason) {
        let DriverState { driver, heartbeat, .. } = *self.desk;
        match timer {
            NodeTimer::Election if driver == Driver::SameTimeout => {
                self.effects.mistaken();
                self.effects.set_interval_timer(SAME_TIMEOUT * heartbeat);
            }
            NodeTimer::Election if driver == Driver::CandidateWaits && reason == Reason::Campaigning => {
                self.effects.mistaken();
                self.effects.cancel_timer(Timer::Election);
            }
            NodeTimer::Election => self.effects.set_election_timer(),
            NodeTimer::Heartbeat if driver == Driver::SlowHeartbeats => {
                self.effects.mistaken();
                self.effects.set_interval_timer(SLOWNESS * heartbeat);
            }
            NodeTimer::Heartbeat => self.effects.set_interval_timer(heartbeat),
        }
    }

    fn cancel_timer(&mut self, timer: NodeTimer) {
        match timer {
            // This driver uses one timer for elections and heartbeats. The node sets it again right after this.
            NodeTimer::Election if self.desk.driver == Driver::SameTimeout => {
                self.effects.cancel_timer(Timer::Interval);
            }
            NodeTimer::Election => {
                self.desk.notes.leads();
                self.effects.cancel_timer(Timer::Election);
            }
            NodeTimer::Heartbeat => self.effects.cancel_timer(Timer::Interval),
        }
    }

    fn apply(&mut self, first: Index, entries: &[raft::Entry<Command>]) {
        let is_asked_for = |command: &Command| Membership::of(*command).is_none();
        if self.desk.applies_what_it_is_told() {
            return match self.desk.has_administrator() {
                false => self.effects.apply_all(first, entries.iter().map(|entry| entry.command)),
                true => {
                    let commands = entries.iter().map(|entry| entry.command.filter(is_asked_for));
                    self.effects.apply_all(first, commands);
                }
            };
        }
        let DriverState { driver, notes, .. } = self.desk;
        let by_term = *driver == Driver::ForgetsSessions;
        let by_clock = *driver == Driver::ExpiresSessions && notes.expire(self.effects.clock());
        let remembers = by_term || by_clock || *driver == Driver::SnapshotsWithoutSessions;
        for (index, entry) in (first..).zip(entries) {
            let term = if by_term { entry.term } else { 0 };
            match entry.command.filter(is_asked_for) {
                _ if index <= notes.applied => {
                    if *driver == Driver::SkipsReplay {
                        self.effects.mistaken();
                    }
                }
                Some(command) if *driver == Driver::AppliesRetriesTwice => {
                    self.effects.apply_always(index, command);
                }
                Some(command) if remembers && !notes.applies_again(term, command) => {
                    self.effects.apply_always(index, command);
                }
                command => self.effects.apply(index, command),
            }
        }
    }

    fn snapshot(&mut self) -> u64 {
        self.effects.capture().0
    }

    fn pieces(&self, _: &raft::Snapshot) -> u32 {
        self.desk.options.snapshot_pieces
    }

    fn keep_piece_of(&mut self, snapshot: &raft::Snapshot, piece: u32, pieces: u32) {
        self.effects.store_chunk(snapshot.last_index, piece + 1, pieces);
    }

    fn restore(&mut self, snapshot: &raft::Snapshot) {
        let DriverState { driver, notes, .. } = &mut *self.desk;
        let snapshot = snapshot_of(snapshot);
        notes.snapshot = Some(snapshot.state);
        notes.forget_sessions();
        if notes.started || *driver != Driver::RestoresNothingAtStart {
            self.effects.restore(snapshot);
        } else {
            self.effects.mistaken();
        }
    }

    fn reply(&mut self, index: Index, command: &Command) {
        // Nobody waits for an answer to a configuration.
        if !self.desk.has_administrator() || Membership::of(*command).is_none() {
            self.effects.reply(*command, index);
        }
    }

    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        let Some(command) = Command::from_word(token) else { return };
        match outcome {
            Ok(_) => self.effects.answer(command),
            Err(Refused::NotLeader { hint }) => {
                self.effects.refuse(command, NotLeader { hint: hint.map(|node| NodeId(node.0)) });
            }
        }
    }

    fn members(&self, command: &Command) -> Option<Members> {
        members_in(*command)
    }

    fn command(&self, members: &Members) -> Option<Command> {
        command_for(members)
    }

    fn snapshot_with(&mut self, members: &Members) -> u64 {
        let state = self.effects.capture();
        if self.desk.driver == Driver::SnapshotsWithoutMembers {
            self.effects.mistaken();
        } else if let Some(bytes) = shown(members).to_bytes() {
            self.effects.attach(state, &bytes);
        }
        state.0
    }

    fn members_of(&self, snapshot: &raft::Snapshot) -> Option<Members> {
        members_of(snapshot, self.effects)
    }

    fn transferred(&mut self, to: raft::NodeId, is_over: bool) {
        if is_over {
            self.effects.transfer_completed(NodeId(to.0));
        } else {
            self.effects.transferred(NodeId(to.0), Transferred::GaveUp);
        }
    }
}

impl Server {
    /// Passes an administrator's wish to the node, and remembers it until it is done.
    pub(super) fn want_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        let (voters, learners) = (set_of(wanted.voters), set_of(wanted.learners));
        let Self { node, desk, .. } = self;
        if node.change_members(voters, learners, &mut Out { desk, effects }).is_err() {
            return effects.change_refused();
        }
        self.wanted = Some(wanted);
        self.tell_members(effects);
    }

    /// Reports a change that is done. Must be called after each step while one is wanted.
    #[cold]
    pub(super) fn tell_members(&mut self, effects: &mut Effects<'_, Self>) {
        let leads = self.node.role() == raft::Role::Leader;
        let done = self.node.settled_members().map(shown).filter(|members| Some(*members) == self.wanted);
        // A leader that has committed its own removal leads no more.
        if let Some(members) = done {
            effects.members_changed(members);
        }
        self.wanted = self.wanted.filter(|_| leads && done.is_none());
    }
}
