//! The effects of a step: everything that a replica can do to the world.
//!
//! Effects are carried out in the order in which the replica calls these methods, as a real node would do them. The
//! world does not correct a wrong order. After a `sync`, which blocks the process, the following effects wait until the
//! sync has finished.

use crate::contract_types::{Alarm, HardState, NotLeader, Snapshot, StateName, Timer, Transferred};
use crate::environment::Environment;
use crate::environment::MOST_ENTRIES;
use crate::net::payloads::Payloads;
use crate::net::payloads::Sent;
use crate::node::process::Effect;
use crate::replica::Replica;
use std::sync::atomic::Ordering;
use std::{fmt, iter};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};

/// How many effects of one step may wait for a sync: as many as all logs together may have entries.
const MOST_WAITING: usize = MOST_ENTRIES as usize;

/// Carries out the effects of a replica's step.
pub struct Effects<'w, R: Replica> {
    environment: &'w mut Environment,
    payloads: &'w mut Payloads<R::Message>,
    node: NodeId,
}

impl<R: Replica> fmt::Debug for Effects<'_, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Effects").field("node", &self.node).finish_non_exhaustive()
    }
}

impl<'w, R: Replica> Effects<'w, R> {
    pub(crate) fn new(
        environment: &'w mut Environment,
        payloads: &'w mut Payloads<R::Message>,
        node: NodeId,
    ) -> Self {
        Self { environment, payloads, node }
    }

    /// Writes one atomic record to the disk: the hard state, or entries that replace the log from an index on, or both.
    /// Only a later sync guarantees that it is durable.
    ///
    /// # Panics
    ///
    /// If the entries would leave a gap in the log.
    pub fn write(&mut self, hard_state: Option<HardState>, suffix: Option<(Index, &[Entry])>) {
        match self.turn() {
            Turn::Now => self.environment.write(self.node, hard_state, suffix),
            Turn::Later => {
                let suffix = suffix.map(|(from, entries)| (from, entries.to_vec()));
                self.wait(Effect::Write(Box::new((hard_state, suffix))));
            }
            Turn::Never => {}
        }
    }

    /// Keeps bytes besides term, vote and log, for libraries whose durable state has more. They become part of the next
    /// record that this node writes. If it syncs before that, they are a record of their own. [`Effects::kept`] returns
    /// them after a restart. New bytes replace the ones before.
    pub fn keep(&mut self, bytes: &[u8]) {
        match self.turn() {
            Turn::Now => self.environment.keep(self.node, bytes),
            Turn::Later => self.wait(Effect::Keep(bytes.into())),
            Turn::Never => {}
        }
    }

    /// The bytes that are durable on this node's disk, as [`Effects::keep`] has left them. Empty if there are none.
    #[must_use]
    pub fn kept(&self) -> &[u8] {
        self.environment.processes[self.node.slot()].disk.kept()
    }

    /// Attaches bytes to a state that [`Effects::capture`] has named, such as the members of the cluster. They travel
    /// with the name: any node that knows it can read them with [`Effects::attached`].
    ///
    /// # Panics
    ///
    /// If no state has this name.
    pub fn attach(&mut self, state: StateName, bytes: &[u8]) {
        self.environment.states.attach(state, bytes);
    }

    /// The bytes that are attached to a state. Empty if there are none.
    #[must_use]
    pub fn attached(&self, state: StateName) -> &[u8] {
        self.environment.states.attached(state)
    }

    /// Captures the current state of the state machine. Any node can restore it by the name that is returned.
    pub fn capture(&mut self) -> StateName {
        let name = self.environment.states.name();
        match self.turn() {
            Turn::Now => self.environment.capture(self.node, name),
            Turn::Later => self.wait(Effect::Capture(name)),
            Turn::Never => {}
        }
        name
    }

    /// Writes one atomic record with a snapshot, and otherwise as [`Effects::write`] does. The snapshot replaces the
    /// log up to its last index, and the snapshot before it. The entries after that index stay, unless the record's
    /// suffix replaces them. If the log ends before that index or begins after it, no entry stays.
    ///
    /// A snapshot that is older than the one before it loses the entries between the two.
    ///
    /// # Panics
    ///
    /// If the entries would leave a gap in the log, or no state was ever captured under the snapshot's name.
    pub fn write_snapshot(
        &mut self,
        hard_state: Option<HardState>,
        snapshot: Snapshot,
        suffix: Option<(Index, &[Entry])>,
    ) {
        match self.turn() {
            Turn::Now => self.environment.write_snapshot(self.node, hard_state, snapshot, suffix),
            Turn::Later => {
                let suffix = suffix.map(|(from, entries)| (from, entries.to_vec()));
                self.wait(Effect::WriteSnapshot(Box::new((snapshot, (hard_state, suffix)))));
            }
            Turn::Never => {}
        }
    }

    /// Restores the state machine from a snapshot. The next entry to apply is the one after the snapshot's last index.
    ///
    /// # Panics
    ///
    /// If no state was ever captured under the snapshot's name.
    pub fn restore(&mut self, snapshot: Snapshot) {
        match self.turn() {
            Turn::Now => self.environment.restore(self.node, snapshot),
            Turn::Later => self.wait(Effect::Restore(snapshot)),
            Turn::Never => {}
        }
    }

    /// Makes everything written so far durable, and blocks the process until then: the following effects happen
    /// afterwards, and events that arrive meanwhile wait in the inbox.
    pub fn sync(&mut self) {
        match self.turn() {
            Turn::Now => self.environment.sync(self.node, None),
            Turn::Later => self.wait(Effect::Sync),
            Turn::Never => {}
        }
    }

    /// Makes everything written so far durable without blocking the process. The replica then gets
    /// `Event::Durable(token)`. These events come in the order of the calls.
    pub fn sync_async(&mut self, token: u64) {
        match self.turn() {
            Turn::Now => self.environment.sync(self.node, Some(token)),
            Turn::Later => self.wait(Effect::SyncAsync(token)),
            Turn::Never => {}
        }
    }

    /// Sends a message. It may be lost, duplicated, delayed or overtaken.
    ///
    /// # Panics
    ///
    /// If the cluster has no node `to`, or `to` is the sender itself. If [`Replica::called`] returns a text that does not
    /// have the form of a name.
    pub fn send(&mut self, to: NodeId, message: &R::Message) {
        let mut brief = R::describe(message);
        if brief.kind == Kind::Other {
            brief.kind = R::called(message).map_or(Kind::Other, named);
        }
        self.send_with(to, &brief, |room| room.clone_from(message));
    }

    /// Sends a message that `write` builds in place, which saves a copy. `write` gets an old message or the default,
    /// and must overwrite it. It is not called if the message is lost. `brief` is what `Replica::describe` returns for
    /// the message. Its kind may be [`Kind::Named`], because [`Replica::called`] is not asked.
    ///
    /// # Panics
    ///
    /// As [`Effects::send`] does.
    pub fn send_with(&mut self, to: NodeId, brief: &MessageInfo, write: impl FnOnce(&mut R::Message)) {
        let nodes = self.environment.processes.len();
        assert!(to.slot() < nodes && to != self.node, "{} sends to {to}: not one of its peers", self.node);
        match self.turn() {
            Turn::Now => {
                if let Some(sent) = self.environment.send(self.node, to, brief, None) {
                    self.payloads.load(sent, write);
                    if self.environment.contents.are_wanted() {
                        self.environment.contents.carries(self.payloads.get(sent.slot).and_then(R::entries));
                    }
                }
            }
            Turn::Later => {
                let slot = self.environment.envelope(self.node, to, brief);
                self.payloads.load(Sent { slot, copy: None }, write);
                self.wait(Effect::Send(slot));
            }
            Turn::Never => {}
        }
    }

    /// Sets the election timer again. The world draws the timeout at the end of the step, for the role and the term
    /// that the replica has then.
    pub fn set_election_timer(&mut self) {
        match self.turn() {
            Turn::Now => self.environment.want_election_timer(self.node),
            Turn::Later => self.wait(Effect::ElectionTimer),
            Turn::Never => {}
        }
    }

    /// Sets the interval timer again. It fires after `delay` nanoseconds of the node's own clock.
    pub fn set_interval_timer(&mut self, delay: Nanos) {
        match self.turn() {
            Turn::Now => self.environment.set_timer(self.node, Alarm::INTERVAL, delay),
            Turn::Later => self.wait(Effect::Timer(Alarm::INTERVAL, delay)),
            Turn::Never => {}
        }
    }

    /// Sets one more timer, for libraries that have several. It has the number `id`, and fires after `delay` nanoseconds
    /// of the node's own clock: the replica then gets [`Replica::timer`]. Setting it again replaces the earlier time.
    pub fn set_timer(&mut self, id: u8, delay: Nanos) {
        match self.turn() {
            Turn::Now => self.environment.set_timer(self.node, Alarm::numbered(id), delay),
            Turn::Later => self.wait(Effect::Timer(Alarm::numbered(id), delay)),
            Turn::Never => {}
        }
    }

    /// Cancels a timer that was set with [`Effects::set_timer`].
    pub fn stop_timer(&mut self, id: u8) {
        self.cancel(Alarm::numbered(id));
    }

    /// Cancels a timer.
    pub fn cancel_timer(&mut self, timer: Timer) {
        self.cancel(timer.into());
    }

    fn cancel(&mut self, timer: Alarm) {
        match self.turn() {
            Turn::Now => self.environment.cancel_timer(self.node, timer),
            Turn::Later => self.wait(Effect::Cancel(timer)),
            Turn::Never => {}
        }
    }

    /// Applies the entry at `index` to the state machine; `None` is an entry without a command. Call this for every
    /// committed index, in order.
    pub fn apply(&mut self, index: Index, command: Option<Command>) {
        match self.turn() {
            Turn::Now => self.environment.apply(self.node, iter::once((index, command))),
            Turn::Later => self.wait(Effect::Apply(index, command)),
            Turn::Never => {}
        }
    }

    /// Applies entries at consecutive indexes from `first` on, as [`Effects::apply`] does, but faster.
    pub fn apply_all(&mut self, first: Index, commands: impl IntoIterator<Item = Option<Command>>) {
        let commands = (first..=Index::MAX).zip(commands);
        if self.environment.processes[self.node.slot()].is_undisturbed() {
            return self.environment.apply(self.node, commands);
        }
        commands.for_each(|(index, command)| self.apply(index, command));
    }

    /// Applies `command` at `index`, even if its session says that it took effect before. This is only for systems that
    /// track sessions themselves; all others call [`Effects::apply`]. Systems that take snapshots cannot use it,
    /// because a snapshot has no room for a system's own sessions.
    pub fn apply_always(&mut self, index: Index, command: Command) {
        match self.turn() {
            Turn::Now => self.environment.apply_always(self.node, index, command),
            Turn::Later => self.wait(Effect::ApplyAlways(index, command)),
            Turn::Never => {}
        }
    }

    /// Tells the client of `command` that the command is committed at `index` and applied on this node.
    pub fn reply(&mut self, command: Command, index: Index) {
        match self.turn() {
            Turn::Now => self.environment.reply(self.node, command, index),
            Turn::Later => self.wait(Effect::Reply(command, index)),
            Turn::Never => {}
        }
    }

    /// Answers a read-only request from this node's state machine, without the log. That is correct only for a leader
    /// that knows from a majority that it still leads (§8).
    ///
    /// # Panics
    ///
    /// If the command also writes.
    pub fn answer(&mut self, command: Command) {
        match self.turn() {
            Turn::Now => self.environment.answer(self.node, command),
            Turn::Later => self.wait(Effect::Answer(command)),
            Turn::Never => {}
        }
    }

    /// Stops the process. Its memory is lost, and it does nothing until it is started again. The following effects of
    /// the step do not happen.
    pub fn halt(&mut self) {
        match self.turn() {
            Turn::Now => self.environment.halt(self.node),
            Turn::Later => self.wait(Effect::Halt),
            Turn::Never => {}
        }
    }

    /// What the clock of this node shows, in nanoseconds. Clocks of different nodes may start at different values.
    #[must_use]
    pub fn clock(&self) -> Nanos {
        self.environment.clock_read.store(true, Ordering::Relaxed);
        self.environment.processes[self.node.slot()].clock.shows(self.environment.now)
    }

    /// The number of the current step.
    #[must_use]
    pub fn step(&self) -> u32 {
        self.environment.processes[self.node.slot()].step
    }

    /// Notes that a planted mistake changes what this step does. This is used to measure whether explanations name the
    /// right step. It has no effect on the run.
    pub fn mistaken(&mut self) {
        self.environment.mistaken(self.node);
    }

    /// Tells the client of `command` that this node is not the leader.
    pub fn refuse(&mut self, command: Command, reason: NotLeader) {
        match self.turn() {
            Turn::Now => self.environment.refuse(self.node, command, reason.hint),
            Turn::Later => self.wait(Effect::Refuse(command, reason)),
            Turn::Never => {}
        }
    }

    /// Reports how a transfer of leadership to `to` has ended; see [`Replica::transfer`].
    pub fn transferred(&mut self, to: NodeId, outcome: Transferred) {
        match self.turn() {
            Turn::Now => self.environment.transferred(self.node, to, outcome),
            Turn::Later => self.wait(Effect::Transferred(to, outcome)),
            Turn::Never => {}
        }
    }

    /// Reports that these members are committed, after an administrator has asked this node for a change; see
    /// [`Replica::change_members`].
    pub fn members_changed(&mut self, members: Membership) {
        self.changed(Some(members));
    }

    /// Reports that this node does not begin a change of the members that it was asked for. The administrator may ask
    /// again.
    pub fn change_refused(&mut self) {
        self.changed(None);
    }

    fn changed(&mut self, members: Option<Membership>) {
        match self.turn() {
            Turn::Now => self.environment.changed(self.node, members),
            Turn::Later => self.wait(Effect::Changed(members)),
            Turn::Never => {}
        }
    }

    fn turn(&mut self) -> Turn {
        let process = &mut self.environment.processes[self.node.slot()];
        if process.is_undisturbed() {
            Turn::Now
        } else if process.blocked {
            Turn::Later
        } else if process.reaches_next_effect() {
            Turn::Now
        } else {
            Turn::Never
        }
    }

    fn wait(&mut self, effect: Effect) {
        let list = &mut self.environment.processes[self.node.slot()].list;
        if list.len() >= MOST_WAITING {
            refuse_more();
        }
        list.push(effect);
    }
}

/// The kind of a message with this name. If the process has used too many names, the message has none.
fn named(name: &str) -> Kind {
    MessageName::new(name).map_or_else(
        || {
            let valid = MessageName::is_valid(name);
            assert!(valid, "`{name}` is not the name of a message: {}", MessageName::FORM);
            Kind::Other
        },
        Kind::Named,
    )
}

/// Ends a run in which a step does not end.
#[cold]
fn refuse_more() -> ! {
    panic!("one step queued more than {MOST_WAITING} effects behind a sync")
}

/// When an effect takes place.
enum Turn {
    /// At once.
    Now,
    /// After the sync that blocks the process.
    Later,
    /// Never, because the process has crashed, has stopped, or has met an error of its disk.
    Never,
}
