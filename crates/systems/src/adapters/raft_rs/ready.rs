//! Handles each `Ready`: sends its messages, writes its entries, and applies what is committed.
//!
//! The order is that of the library's documentation. With `async_writes` and `slow_apply`, the fsync and the applying
//! take place later, as on the threads of a real application.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::members::to_membership;
use crate::adapters::raft_rs::messages::send_message;
use crate::adapters::raft_rs::store::to_sim_snapshot;
use crate::adapters::raft_rs::translate::{entry_command, is_conf_change, to_sim_id};
use raft::Ready;
use raft::eraftpb::{Entry as LibraryEntry, Message};
use std::collections::VecDeque;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Entry, Index, Term};
use whitewater_sim::contract_types::HardState;
use whitewater_sim::effects::Effects;

const READY_TIMER: u8 = 0;
const APPLY_TIMER: u8 = 1;

/// The longest waits of `slow_apply`, in ticks. A membership change can outlast an election timeout.
const MAX_COMMAND_WAIT_TICKS: u64 = 2;
const MAX_CHANGE_WAIT_TICKS: u64 = 20;

/// The work that the library has handed out, and that is not finished yet.
#[derive(Debug, Default)]
pub(super) struct Pipeline {
    writes: VecDeque<PendingWrite>,
    unapplied: VecDeque<LibraryEntry>,
    /// The last index in the state machine.
    pub(super) applied: Index,
    /// The applied index that the library may learn. That of a snapshot must be durable first.
    reportable: Index,
    pub(super) durable_term: Term,
    is_ready_timer_set: bool,
    is_apply_timer_set: bool,
}

/// A Ready whose fsync has not ended.
#[derive(Debug)]
struct PendingWrite {
    /// The number of that Ready, which is the token of its fsync.
    token: u64,
    /// The last Ready that ends with this fsync. Those after the first had nothing to write.
    last_number: u64,
    term: Term,
    /// The index of its snapshot, or 0.
    snapshot_index: Index,
    messages: Vec<Message>,
}

impl Pipeline {
    pub(super) fn new(applied: Index, durable_term: Term) -> Self {
        Self { applied, reportable: applied, durable_term, ..Self::default() }
    }
}

impl Server {
    /// Ends a step: handles the Ready now, or with `batch_events` a little later.
    pub(super) fn finish_step(&mut self, effects: &mut Effects<'_, Self>) {
        // The simulator cannot observe a snapshot that the library has accepted and the application has not.
        if !self.options.is.batch_events || self.node.snap().is_some() || !self.node.has_ready() {
            return self.process_ready(effects);
        }
        if !std::mem::replace(&mut self.pipeline.is_ready_timer_set, true) {
            effects.set_timer(READY_TIMER, self.tick_interval / 4 + 1);
        }
        self.set_seeded_election_timeout();
    }

    pub(super) fn on_timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        if timer_id == READY_TIMER {
            self.pipeline.is_ready_timer_set = false;
        } else {
            // Applying a change persists the commit index, which must not be ahead of the written log.
            self.drain_readies(effects);
            self.pipeline.is_apply_timer_set = false;
            self.apply_all(effects);
        }
        self.process_ready(effects);
    }

    /// Handles every pending `Ready`, and then completes reads, compaction and admin requests.
    pub(super) fn process_ready(&mut self, effects: &mut Effects<'_, Self>) {
        self.drain_readies(effects);
        while self.leave_joint_configuration() {
            self.drain_readies(effects);
        }
        if !self.pipeline.unapplied.is_empty()
            && !std::mem::replace(&mut self.pipeline.is_apply_timer_set, true)
        {
            let has_change = self.pipeline.unapplied.iter().any(is_conf_change);
            let max_ticks = if has_change { MAX_CHANGE_WAIT_TICKS } else { MAX_COMMAND_WAIT_TICKS };
            effects.set_timer(APPLY_TIMER, 1 + self.dice.below(max_ticks * self.tick_interval));
        }
        self.answer_reads(effects);
        self.compact_log_if_due(effects);
        self.report_transfer_outcome(effects);
        self.report_membership_change(effects);
        self.set_seeded_election_timeout();
    }

    fn drain_readies(&mut self, effects: &mut Effects<'_, Self>) {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            self.confirm_reads(ready.take_read_states());
            let mut held_messages = ready.take_messages();
            if !self.awaits_durable_term() {
                self.send(std::mem::take(&mut held_messages), effects);
            }
            if !ready.snapshot().is_empty() {
                self.pipeline.unapplied.clear();
            }
            self.pipeline.unapplied.extend(ready.take_committed_entries());
            if !self.options.is.slow_apply {
                // A membership change can make the leader step down, which the library forbids until the
                // Ready is advanced.
                self.apply_while(|entry| !is_conf_change(entry), effects);
            }
            self.persist(&mut ready, effects);
            // A leader's Ready has only messages of the first kind, and any other only those of the second.
            let held_messages =
                if held_messages.is_empty() { ready.take_persisted_messages() } else { held_messages };
            if self.options.is.async_writes {
                self.advance_before_fsync(ready, held_messages, effects);
            } else {
                self.pipeline.durable_term = self.node.raft.term;
                self.pipeline.reportable = self.pipeline.applied;
                self.send(held_messages, effects);
                let mut light_ready = self.node.advance_append(ready);
                self.send(light_ready.take_messages(), effects);
                self.pipeline.unapplied.extend(light_ready.take_committed_entries());
            }
            if self.options.is.slow_apply { self.report_applied() } else { self.apply_all(effects) }
        }
    }

    fn send(&self, messages: Vec<Message>, effects: &mut Effects<'_, Self>) {
        for message in messages.into_iter().filter(|message| !self.withholds(message)) {
            send_message(message, effects);
        }
    }

    fn advance_before_fsync(
        &mut self,
        ready: Ready,
        messages: Vec<Message>,
        effects: &mut Effects<'_, Self>,
    ) {
        let number = ready.number();
        let is_written = ready.must_sync();
        let term = self.node.raft.term;
        let snapshot_index = ready.snapshot().get_metadata().index;
        self.node.advance_append_async(ready);
        if is_written {
            let write = PendingWrite { token: number, last_number: number, term, snapshot_index, messages };
            self.pipeline.writes.push_back(write);
        } else if let Some(previous) = self.pipeline.writes.back_mut() {
            // Its messages may acknowledge what the earlier Ready writes.
            previous.last_number = number;
            previous.messages.extend(messages);
        } else {
            self.send(messages, effects);
            self.node.on_persist_ready(number);
        }
    }

    pub(super) fn on_durable(&mut self, token: u64, effects: &mut Effects<'_, Self>) {
        while let Some(write) = self.pipeline.writes.pop_front_if(|write| write.token <= token) {
            self.pipeline.durable_term = write.term;
            self.send(write.messages, effects);
            self.node.on_persist_ready(write.last_number);
            self.pipeline.reportable = self.pipeline.reportable.max(write.snapshot_index);
            self.report_applied();
        }
    }

    fn persist(&mut self, ready: &mut Ready, effects: &mut Effects<'_, Self>) {
        if !ready.must_sync() {
            return;
        }
        let hard_state = ready.hs().map(|state| HardState { term: state.term, vote: to_sim_id(state.vote) });
        let entries = ready.take_entries();
        let first_index = entries.first().map(|entry| entry.index);
        let indexes = first_index.map_or(0..0, |first| first..first + entries.len() as Index);
        let snapshot = to_sim_snapshot(ready.snapshot());
        if let Some(snapshot) = snapshot {
            let members = to_membership(ready.snapshot().get_metadata().get_conf_state());
            self.node.mut_store().install_snapshot(snapshot, members);
        }
        self.node.mut_store().append(entries);
        let entries: Vec<Entry> = indexes.map(|index| self.entry(index)).collect();
        if self.options.has_membership_changes() {
            // Persist the commit index atomically with the entries, so that a recovered log never
            // has two uncommitted membership changes.
            effects.keep(&self.node.raft.raft_log.committed.to_le_bytes());
        }
        match snapshot {
            // The library has discarded its whole log.
            Some(snapshot) => {
                effects.write_snapshot(hard_state, snapshot, Some((snapshot.last_index + 1, &entries)));
            }
            None => effects.write(hard_state, first_index.map(|first| (first, entries.as_slice()))),
        }
        if self.options.is.async_writes {
            effects.sync_async(ready.number())
        } else {
            effects.sync()
        }
        if let Some(snapshot) = snapshot {
            effects.restore(snapshot);
            self.pipeline.applied = snapshot.last_index;
        }
    }

    fn apply_all(&mut self, effects: &mut Effects<'_, Self>) {
        self.apply_while(|_| true, effects);
        self.report_applied();
    }

    fn report_applied(&mut self) {
        self.node.advance_apply_to(self.pipeline.reportable);
    }

    fn apply_while(&mut self, condition: impl Fn(&LibraryEntry) -> bool, effects: &mut Effects<'_, Self>) {
        while let Some(entry) = self.pipeline.unapplied.pop_front_if(|entry| condition(entry)) {
            if is_conf_change(&entry) {
                self.apply_conf_entry(&entry);
                // Persist the commit index, so that the node does not revert to an older
                // configuration after a restart.
                effects.keep(&self.node.raft.raft_log.committed.to_le_bytes());
                effects.sync();
            }
            let command = entry_command(&entry);
            effects.apply(entry.index, command);
            (self.pipeline.applied, self.pipeline.reportable) = (entry.index, entry.index);
            if let Some(command) = command.filter(|_| self.has_proposed(&entry)) {
                effects.reply(command, entry.index);
            }
        }
    }
}
