//! Passes the node's effects to the simulator.
//!
//! The correct driver only converts types. Every other [`Driver`] has one bug, implemented in the
//! handler of the effect concerned.

use crate::whitewater::Server;
use crate::whitewater::driver::{Driver, FaultyDriverState};
use crate::whitewater::habits::{BatchToken, Habits};
use crate::whitewater::members::{
    decode_members, encode_members, snapshot_members, to_membership, to_node_set,
};
use crate::whitewater::options::Options;
use crate::whitewater::wire;
use std::slice;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};
use whitewater_raft::effects::{Effects as NodeEffects, Reason, Record, Suffix, Timer as NodeTimer};
use whitewater_raft::members::Members;
use whitewater_raft::message::Message;
use whitewater_raft::node::Refused;
use whitewater_raft::types as raft;
use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, StateName, Timer, Transferred};
use whitewater_sim::effects::Effects;

/// The fixed election timeout of [`Driver::SameTimeout`], in heartbeat intervals.
const FIXED_TIMEOUT_IN_HEARTBEATS: Nanos = 4;

/// The factor by which [`Driver::SlowHeartbeats`] lengthens the heartbeat interval.
const SLOW_HEARTBEAT_FACTOR: Nanos = 8;

/// The selected [`Driver`], its state, and a reusable buffer for log entries.
#[derive(Debug)]
pub(super) struct DriverState {
    pub(super) driver: Driver,
    pub(super) heartbeat_interval: Nanos,
    pub(super) faulty_driver_state: FaultyDriverState,
    pub(super) options: Options,
    pub(super) habits: Option<Box<Habits>>,
    /// The batches of reads that the node has confirmed in this step, each with its index.
    pub(super) read_indexes: Vec<(BatchToken, Index)>,
    entry_buffer: Vec<Entry>,
    /// The term and vote, if a faulty driver has postponed writing them until the end of the step.
    pub(super) delayed_hard_state: Option<HardState>,
    /// Whether a faulty driver has postponed an fsync.
    pub(super) has_delayed_fsync: bool,
}

impl DriverState {
    pub(super) fn new(driver: Driver, heartbeat_interval: Nanos, options: Options) -> Self {
        Self {
            driver,
            heartbeat_interval,
            faulty_driver_state: FaultyDriverState::default(),
            options,
            habits: None,
            read_indexes: Vec::new(),
            entry_buffer: Vec::new(),
            delayed_hard_state: None,
            has_delayed_fsync: false,
        }
    }

    /// Initializes the driver with the recovered log, which follows a snapshot that ends at `snapshot_index`.
    pub(super) fn on_recovery(
        &mut self,
        snapshot_index: Index,
        log: &[Entry],
        effects: &mut Effects<'_, Server>,
    ) {
        let last_index = snapshot_index + log.len() as Index;
        self.faulty_driver_state.last_written_index = last_index;
        if self.driver == Driver::ResurrectsTruncated {
            self.faulty_driver_state
                .disk_log
                .resize(snapshot_index as usize, Entry { term: 0, command: None });
            self.faulty_driver_state.disk_log.extend_from_slice(log);
        }
        if matches!(self.driver, Driver::SkipsReplay | Driver::AppliesLogAtStart) {
            self.faulty_driver_state.skip_apply_up_to = last_index;
        }
        if self.driver == Driver::AppliesLogAtStart && !log.is_empty() {
            effects.mark_bug_triggered();
            (snapshot_index + 1..).zip(log).for_each(|(index, entry)| effects.apply(index, entry.command));
        }
    }

    /// Records an AppendEntries reply of the current term, for the faulty drivers that track replies.
    pub(super) fn record_reply(&mut self, from: raft::NodeId, effects: &Effects<'_, Server>) {
        if matches!(self.driver, Driver::TrustsItsLease | Driver::GivesUpOnFollowers) {
            self.faulty_driver_state.record_reply(from, effects.clock());
        }
    }

    /// What a driver with habits or a bug sends in place of `message`, if anything.
    #[inline(never)]
    fn filter_outgoing<'a>(
        &mut self,
        to: raft::NodeId,
        mut message: Message<'a, Command>,
        effects: &mut Effects<'_, Server>,
    ) -> Option<Message<'a, Command>> {
        if let Some(backoff) = self.habits.as_mut().and_then(|habits| habits.backoff.as_mut()) {
            message = backoff.filter(NodeId(to.0), message, effects)?;
        }
        if self.driver == Driver::Honest {
            Some(message)
        } else {
            self.tamper_with_outgoing(to, message, effects)
        }
    }

    /// Ends the step, performing any write or fsync that a faulty driver has delayed.
    #[inline]
    pub(super) fn finish_step(&mut self, effects: &mut Effects<'_, Server>) {
        if self.delayed_hard_state.is_some() || self.has_delayed_fsync {
            self.flush_delayed_writes(effects);
        }
    }

    fn flush_delayed_writes(&mut self, effects: &mut Effects<'_, Server>) {
        if let Some(hard_state) = self.delayed_hard_state.take() {
            effects.write(Some(hard_state), None);
            effects.sync();
        }
        if std::mem::take(&mut self.has_delayed_fsync) {
            effects.sync();
        }
    }

    /// Returns true if the driver passes each entry to the state machine once and unchanged.
    fn applies_entries_correctly(&self) -> bool {
        let breaks_deduplication = matches!(
            self.driver,
            Driver::AppliesRetriesTwice
                | Driver::ForgetsSessions
                | Driver::ExpiresSessions
                | Driver::SnapshotsWithoutSessions
        );
        !breaks_deduplication && self.faulty_driver_state.skip_apply_up_to == 0
    }

    /// Returns true if membership changes are enabled, so the log may contain configuration entries.
    pub(super) fn has_dynamic_membership(&self) -> bool {
        self.options.initial_voter_count > 0
    }
}

fn to_sim_snapshot(&raft::Snapshot { last_index, last_term, state }: &raft::Snapshot) -> Snapshot {
    Snapshot { last_index, last_term, state: StateName(state) }
}

/// Receives the node's effects and passes them through the driver to the simulator.
pub(super) struct DriverEffects<'a, 'w> {
    pub(super) driver_state: &'a mut DriverState,
    pub(super) effects: &'a mut Effects<'w, Server>,
}

impl NodeEffects<Command> for DriverEffects<'_, '_> {
    fn write(&mut self, record: Record<'_, Command>) {
        let DriverState {
            driver,
            faulty_driver_state,
            entry_buffer: entries,
            delayed_hard_state,
            has_delayed_fsync,
            ..
        } = &mut *self.driver_state;
        let last_written_index = faulty_driver_state.last_written_index;
        let hard_state = record.hard_state.map(|state| HardState {
            term: state.current_term,
            vote: state.voted_for.map(|node| NodeId(node.0)).filter(|_| *driver != Driver::NeverStoresVote),
        });
        let has_vote = record.hard_state.is_some_and(|state| state.voted_for.is_some());
        if has_vote && *driver == Driver::NeverStoresVote {
            self.effects.mark_bug_triggered();
        }
        let suffix = record.suffix.map(|Suffix { from, entries: suffix }| {
            let to_sim_entry =
                |entry: &raft::Entry<Command>| Entry { term: entry.term, command: entry.command };
            entries.clear();
            entries.extend(suffix.iter().map(to_sim_entry));
            faulty_driver_state.last_written_index = from - 1 + entries.len() as Index;
            if *driver == Driver::ResurrectsTruncated {
                if faulty_driver_state.write_keeping_old_suffix(from, entries) {
                    self.effects.mark_bug_triggered();
                }
            } else if !faulty_driver_state.disk_log.is_empty() {
                faulty_driver_state.replace_disk_suffix(from, entries);
            }
            (from, &entries[..])
        });
        match (record.snapshot, suffix) {
            (Some(snapshot), suffix) => {
                let snapshot = to_sim_snapshot(&snapshot);
                *has_delayed_fsync |= *driver == Driver::SnapshotsBeforeSync;
                let previous_state = faulty_driver_state.snapshot_state.replace(snapshot.state);
                if *driver == Driver::CutsTailApart
                    && let Some((from, suffix_entries)) =
                        suffix.filter(|(from, _)| *from <= last_written_index)
                {
                    self.effects.mark_bug_triggered();
                    self.effects.write(None, Some((from, suffix_entries)));
                    return self.effects.write_snapshot(hard_state, snapshot, None);
                }
                if let Some(state) = previous_state.filter(|_| *driver == Driver::CompactsBeforeSnapshot) {
                    self.effects.mark_bug_triggered();
                    self.effects.write_snapshot(None, Snapshot { state, ..snapshot }, None);
                }
                self.effects.write_snapshot(hard_state, snapshot, suffix);
            }
            (None, None) if *driver == Driver::VotesBeforeSync => *delayed_hard_state = hard_state,
            (None, Some((from, entries))) if *driver == Driver::WritesEntriesApart && entries.len() > 1 => {
                self.effects.mark_bug_triggered();
                for (index, entry) in (from..).zip(entries) {
                    let hard_state = hard_state.filter(|_| index == from);
                    self.effects.write(hard_state, Some((index, slice::from_ref(entry))));
                }
            }
            (None, suffix) => self.effects.write(hard_state, suffix),
        }
    }

    fn sync(&mut self) {
        if self.driver_state.driver == Driver::EntriesBeforeSync {
            self.driver_state.has_delayed_fsync = true;
        } else if self.driver_state.delayed_hard_state.is_none() && !self.driver_state.has_delayed_fsync {
            match &self.driver_state.habits {
                None => self.effects.sync(),
                Some(habits) => habits.sync(self.effects),
            }
        }
    }

    fn sync_async(&mut self, synced_index: Index) {
        match &self.driver_state.habits {
            None => self.effects.sync_async(synced_index),
            Some(habits) => habits.sync_async(synced_index, self.effects),
        }
    }

    fn send(&mut self, to: raft::NodeId, message: Message<'_, Command>) {
        if self.driver_state.driver == Driver::Honest && self.driver_state.habits.is_none() {
            self.effects.send_with(NodeId(to.0), &wire::message_info(&message), |wire_message| {
                wire_message.copy_from(&message)
            });
        } else if let Some(message) = self.driver_state.filter_outgoing(to, message, self.effects) {
            let overwrites_terms = self.driver_state.driver == Driver::RestampsEntries;
            self.effects.send_with(NodeId(to.0), &wire::message_info(&message), |wire_message| {
                wire_message.copy_from(&message);
                if overwrites_terms {
                    wire_message.overwrite_entry_terms();
                }
            });
        }
    }

    fn set_timer(&mut self, timer: NodeTimer, reason: Reason) {
        let DriverState { driver, heartbeat_interval, .. } = *self.driver_state;
        match timer {
            NodeTimer::Election if driver == Driver::SameTimeout => {
                self.effects.mark_bug_triggered();
                self.effects.set_interval_timer(FIXED_TIMEOUT_IN_HEARTBEATS * heartbeat_interval);
            }
            NodeTimer::Election if driver == Driver::CandidateWaits && reason == Reason::Campaigning => {
                self.effects.mark_bug_triggered();
                self.effects.cancel_timer(Timer::Election);
            }
            NodeTimer::Election => match &mut self.driver_state.habits {
                None => self.effects.set_election_timer(),
                Some(habits) => habits.set_election_timer(reason, self.effects),
            },
            NodeTimer::Heartbeat if driver == Driver::SlowHeartbeats => {
                self.effects.mark_bug_triggered();
                self.effects.set_interval_timer(SLOW_HEARTBEAT_FACTOR * heartbeat_interval);
            }
            NodeTimer::Heartbeat => self.effects.set_interval_timer(heartbeat_interval),
        }
    }

    fn cancel_timer(&mut self, timer: NodeTimer) {
        match timer {
            // The faulty driver `Driver::SameTimeout` uses the interval timer as its election timer. A
            // new leader sets that timer again right away, for heartbeats.
            NodeTimer::Election if self.driver_state.driver == Driver::SameTimeout => {
                self.effects.cancel_timer(Timer::Interval);
            }
            NodeTimer::Election => {
                self.driver_state.faulty_driver_state.on_become_leader();
                self.effects.cancel_timer(Timer::Election);
            }
            NodeTimer::Heartbeat => self.effects.cancel_timer(Timer::Interval),
        }
    }

    fn apply(&mut self, first_index: Index, entries: &[raft::Entry<Command>]) {
        let is_client_command = |command: &Command| Membership::from_command(*command).is_none();
        if let Some(habits) = &mut self.driver_state.habits {
            habits.on_apply(first_index, entries, self.effects);
        }
        if self.driver_state.applies_entries_correctly() {
            return match self.driver_state.has_dynamic_membership() {
                false => self.effects.apply_all(first_index, entries.iter().map(|entry| entry.command)),
                true => {
                    let commands = entries.iter().map(|entry| entry.command.filter(is_client_command));
                    self.effects.apply_all(first_index, commands);
                }
            };
        }
        let DriverState { driver, faulty_driver_state, .. } = self.driver_state;
        let resets_sessions_per_term = *driver == Driver::ForgetsSessions;
        let have_sessions_expired =
            *driver == Driver::ExpiresSessions && faulty_driver_state.expire_sessions(self.effects.clock());
        let tracks_sessions =
            resets_sessions_per_term || have_sessions_expired || *driver == Driver::SnapshotsWithoutSessions;
        for (index, entry) in (first_index..).zip(entries) {
            let term = if resets_sessions_per_term { entry.term } else { 0 };
            match entry.command.filter(is_client_command) {
                _ if index <= faulty_driver_state.skip_apply_up_to => {
                    if *driver == Driver::SkipsReplay {
                        self.effects.mark_bug_triggered();
                    }
                }
                Some(command) if *driver == Driver::AppliesRetriesTwice => {
                    self.effects.apply_always(index, command);
                }
                Some(command)
                    if tracks_sessions && !faulty_driver_state.record_and_check_duplicate(term, command) =>
                {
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
        self.driver_state.options.chunks_per_snapshot
    }

    fn chunks_that_fit(&self, _: &raft::Snapshot) -> u32 {
        self.driver_state.options.chunks_in_flight()
    }

    fn keep_piece_of(&mut self, snapshot: &raft::Snapshot, chunk: u32, chunk_count: u32) {
        self.effects.store_chunk(snapshot.last_index, chunk + 1, chunk_count);
    }

    fn restore(&mut self, snapshot: &raft::Snapshot) {
        let DriverState { driver, faulty_driver_state, .. } = &mut *self.driver_state;
        let snapshot = to_sim_snapshot(snapshot);
        faulty_driver_state.snapshot_state = Some(snapshot.state);
        faulty_driver_state.clear_sessions();
        if faulty_driver_state.is_startup_complete || *driver != Driver::RestoresNothingAtStart {
            self.effects.restore(snapshot);
        } else {
            self.effects.mark_bug_triggered();
        }
    }

    fn reply(&mut self, index: Index, command: &Command) {
        if self.driver_state.habits.as_ref().is_some_and(|habits| habits.forwards()) {
            return;
        }
        // Configuration entries have no client to reply to.
        if !self.driver_state.has_dynamic_membership() || Membership::from_command(*command).is_none() {
            self.effects.reply(*command, index);
        }
    }

    fn read(&mut self, read_id: u64, outcome: Result<Index, Refused>) {
        if let Some(batch) = BatchToken::decode(read_id) {
            // A batch whose leader has stepped down fails when its node learns of the next one.
            return self.driver_state.read_indexes.extend(outcome.ok().map(|index| (batch, index)));
        }
        let Some(command) = Command::from_word(read_id) else { return };
        match outcome {
            Ok(_) => self.effects.answer(command),
            Err(Refused::NotLeader { hint }) => {
                self.effects.refuse(command, NotLeader { hint: hint.map(|node| NodeId(node.0)) });
            }
        }
    }

    fn members(&self, command: &Command) -> Option<Members> {
        decode_members(*command)
    }

    fn command(&self, members: &Members) -> Option<Command> {
        encode_members(members)
    }

    fn snapshot_with(&mut self, members: &Members) -> u64 {
        let state = self.effects.capture();
        if self.driver_state.driver == Driver::SnapshotsWithoutMembers {
            self.effects.mark_bug_triggered();
        } else if let Some(bytes) = to_membership(members).to_bytes() {
            self.effects.attach(state, &bytes);
        }
        state.0
    }

    fn members_of(&self, snapshot: &raft::Snapshot) -> Option<Members> {
        snapshot_members(snapshot, self.effects)
    }

    fn transferred(&mut self, to: raft::NodeId, is_transfer_done: bool) {
        if is_transfer_done {
            self.effects.transfer_completed(NodeId(to.0));
        } else {
            self.effects.transferred(NodeId(to.0), Transferred::GaveUp);
        }
    }
}

impl Server {
    /// Starts a ReadIndex for a batch of `node`. Any leader does this, whether or not it has a `read_loop` itself.
    pub(super) fn request_read_index(&mut self, node: NodeId, id: u32, effects: &mut Effects<'_, Self>) {
        let token = BatchToken { node, id }.encode();
        // A lease is judged by the clock of the node, which no event has set in this step.
        self.node.set_clock(self.node_time(effects));
        self.detect_bug_on_read(token, effects);
        let driver_effects = &mut DriverEffects { driver_state: &mut self.driver_state, effects };
        // If this node does not lead, the other one asks again.
        _ = self.node.read(token, driver_effects);
        self.report_read_indexes(effects);
    }

    /// Proposes a membership change to the node, and remembers the target until the change commits.
    pub(super) fn propose_membership(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let (voters, learners) = (to_node_set(target.voters), to_node_set(target.learners));
        let Self { node, driver_state, .. } = self;
        if node.change_members(voters, learners, &mut DriverEffects { driver_state, effects }).is_err() {
            return effects.change_refused();
        }
        self.pending_membership = Some(target);
        self.report_membership_change(effects);
    }

    /// Reports the pending membership change once it completes. Call after every step while a change is
    /// pending.
    #[cold]
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let is_leader = self.node.role() == raft::Role::Leader;
        let committed_members = self
            .node
            .committed_members()
            .map(to_membership)
            .filter(|members| Some(*members) == self.pending_membership);
        // Report the change even if this node is no longer the leader, because a leader steps down
        // when it commits its own removal.
        if let Some(members) = committed_members {
            effects.members_changed(members);
        }
        self.pending_membership =
            self.pending_membership.filter(|_| is_leader && committed_members.is_none());
    }
}
