//! One node of an external program: forwards its events, performs its effects and tracks its state.

use crate::program::convert::{
    command, command_shown, entry, info, members_shown, membership, named, node, shown,
};
use crate::program::errors::{QUOTED, blame, understood};
use crate::program::link::ask;
use crate::program::no_ops::{Log, NoOps};
use crate::program::offset::Offset;
use crate::program::protocol::{
    self, Answer, Effect, Hello, KnownTimer, Line, Outcome, Record, State, Tail, Timer as Alarm,
};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Event, Replica, StartState};
use whitewater_sim::words::{HardState, NotLeader, Snapshot, StateName, Timer, Transferred};

type States = BTreeMap<String, StateName>;

/// What is known of one node: what it has said after its last step, and the log that it has written.
#[derive(Debug)]
pub(super) struct Server {
    node: NodeId,
    look: Observation,
    /// The last entry that the snapshot covers: its index and term.
    covered: (Index, Term),
    log: Vec<Entry>,
    progress: Vec<Option<[Index; 2]>>,
    members: Option<Membership>,
    leads_unheard: Option<Nanos>,
    strict_lease: bool,
    /// The last term that the program has written in this step.
    written: Option<Term>,
    /// How many nodes there are.
    nodes: u8,
    offset: Offset,
    /// Set if the program declares `skips_no_ops`.
    no_ops: Option<NoOps>,
}

/// A message: what it says to the checks, and what it says to the other node.
#[derive(Clone, Default)]
pub(super) struct Packet {
    info: MessageInfo,
    message: Option<Box<RawValue>>,
    /// Whether it may contain the name of a snapshot. Such names can differ from run to run.
    may_name_state: bool,
}

impl Replica for Server {
    type Message = Packet;

    fn handle(&mut self, event: Event<'_, Packet>, effects: &mut Effects<'_, Self>) {
        let (node, now) = (shown(self.node), effects.clock());
        let line = match event {
            Event::Timer(Timer::Election) => {
                Line::Timer { node, now, timer: Alarm::Known(KnownTimer::Election) }
            }
            Event::Timer(Timer::Interval) => {
                Line::Timer { node, now, timer: Alarm::Known(KnownTimer::Interval) }
            }
            Event::Message { from, message } => {
                let message = message.message.as_deref().unwrap_or(RawValue::NULL);
                Line::Message { node, now, from: shown(from), message }
            }
            Event::Request { command, read_only } => {
                Line::Request { node, now, command: command_shown(command), read_only }
            }
            Event::Durable(token) => Line::Durable { node, now, token },
            Event::DiskFailed => Line::DiskFailed { node, now },
        };
        self.tell(&line, effects);
    }

    fn describe(message: &Packet) -> MessageInfo {
        message.info
    }

    fn fingerprint_of(packet: &Packet) -> Option<u64> {
        (!packet.may_name_state).then(|| fingerprint(&packet.message.as_deref().map(RawValue::get)))
    }

    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        let timer = Alarm::Numbered(id);
        self.tell(&Line::Timer { node: shown(self.node), now: effects.clock(), timer }, effects);
    }

    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        let peer = shown(peer);
        self.tell(&Line::Reconnected { node: shown(self.node), now: effects.clock(), peer }, effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        let to = shown(to);
        self.tell(&Line::Transfer { node: shown(self.node), now: effects.clock(), to }, effects);
    }

    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        let members = members_shown(wanted);
        self.tell(&Line::ChangeMembers { node: shown(self.node), now: effects.clock(), members }, effects);
    }
}

impl Server {
    pub(super) fn new(boot: &StartState<'_>, members: Option<Membership>, hello: &Hello) -> Self {
        Self {
            node: boot.node,
            look: Observation {
                term: boot.hard_state.term,
                commit_index: boot.snapshot.last_index,
                last_applied: boot.snapshot.last_index,
                last_index: boot.snapshot.last_index + boot.log.len() as Index,
                ..Observation::default()
            },
            covered: (boot.snapshot.last_index, boot.snapshot.last_term),
            log: boot.log.to_vec(),
            progress: Vec::new(),
            members,
            leads_unheard: None,
            strict_lease: false,
            written: None,
            nodes: boot.voters,
            offset: Offset(hello.index_offset.into()),
            no_ops: hello.skips_no_ops.then(NoOps::default),
        }
    }

    /// Tells the program what has happened, and does what it answers.
    pub(super) fn tell(&mut self, line: &Line<'_>, effects: &mut Effects<'_, Self>) {
        let panic = ask(line, effects, |text, states, effects| {
            let mut answer: Answer<'_> = understood(text).unwrap_or_else(|trouble| {
                let event = serde_json::to_string(line).unwrap_or_default();
                blame(format!(
                    "{trouble}\n        in response to {}",
                    event.chars().take(QUOTED).collect::<String>()
                ))
            });
            self.offset.remove_from(&mut answer);
            for mut effect in answer.effects {
                self.apply_no_ops(Some(&mut effect), answer.state.as_ref(), effects);
                self.carry_out(effect, states, effects);
            }
            self.apply_no_ops(None, answer.state.as_ref(), effects);
            match (answer.state, self.written.take()) {
                (Some(state), _) => self.show(state),
                (None, Some(term)) if term != self.look.term => blame(format!(
                    "the response writes term {term} but the node last reported term {}; include `state`",
                    self.look.term
                )),
                (None, _) => {}
            }
            if let Some(progress) = answer.progress {
                self.progress = progress;
            }
            answer.panic
        });
        if let Some(why) = panic {
            blame(why);
        }
        self.look.last_index = self.covered.0 + self.log.len() as Index;
    }

    /// Applies the no-ops that the program has skipped before the effect `next`.
    fn apply_no_ops(
        &mut self,
        next: Option<&mut Effect<'_>>,
        state: Option<&State<'_>>,
        effects: &mut Effects<'_, Self>,
    ) {
        let Some(no_ops) = &mut self.no_ops else { return };
        let tail = state.and_then(|state| state.log.as_ref());
        let log = Log { covered: self.covered.0, written: &self.log, tail };
        let last_applied = state.map_or(self.look.last_applied, |state| state.last_applied);
        no_ops.before(next, last_applied, &log).for_each(|index| effects.apply(index, None));
    }

    fn carry_out(&mut self, effect: Effect<'_>, states: &mut States, effects: &mut Effects<'_, Self>) {
        match effect {
            Effect::Write(record) => self.write(record, states, effects),
            Effect::Sync => effects.sync(),
            Effect::SyncAsync(token) => effects.sync_async(token),
            Effect::Send(sent) => {
                let (to, info) = (node(sent.to), info(&sent));
                if to == self.node || to.0 >= self.nodes {
                    blame(format!(
                        "cannot send to node {}; `to` must be another node, from 1 to {}",
                        sent.to, self.nodes
                    ));
                }
                effects.send_with(to, &info, |room| {
                    *room = Packet {
                        info,
                        message: Some(sent.message.to_owned()),
                        may_name_state: !states.is_empty(),
                    };
                });
            }
            Effect::SetElectionTimer => effects.set_election_timer(),
            Effect::SetIntervalTimer(delay) => effects.set_interval_timer(delay),
            Effect::SetTimer((id, delay)) => effects.set_timer(id, delay),
            Effect::CancelTimer(Alarm::Known(KnownTimer::Election)) => effects.cancel_timer(Timer::Election),
            Effect::CancelTimer(Alarm::Known(KnownTimer::Interval)) => effects.cancel_timer(Timer::Interval),
            Effect::CancelTimer(Alarm::Numbered(id)) => effects.stop_timer(id),
            Effect::Apply(applied) => {
                let commands = applied.commands.iter().map(|text| text.as_deref().map(command));
                effects.apply_all(applied.from, commands);
            }
            Effect::Reply(reply) => effects.reply(command(&reply.command), reply.index),
            Effect::Refuse(refused) => {
                effects.refuse(command(&refused.command), NotLeader { hint: refused.leader.map(node) });
            }
            Effect::Answer(text) => effects.answer(command(&text)),
            Effect::Capture(name) => {
                let state =
                    if self.no_ops.is_some() { effects.capture_ignoring_no_ops() } else { effects.capture() };
                effects.attach(state, name.as_bytes());
                if states.insert(name.clone().into_owned(), state).is_some() {
                    blame(format!("duplicate `capture` name `{name}`; names must be unique within a run"));
                }
            }
            Effect::Restore(snapshot) => effects.restore(named(&snapshot, states)),
            Effect::Keep(text) => effects.keep(text.as_bytes()),
            Effect::SetValue((name, value)) => effects.set_value(&name, value.as_deref().map(str::as_bytes)),
            Effect::Retain(entries) => effects.retain(entries.iter().map(|(index, it)| (*index, entry(it)))),
            Effect::Halt => effects.halt(),
            Effect::StoreChunk(chunk) => effects.store_chunk(chunk.last_index, chunk.number, chunk.count),
            Effect::Transferred(protocol::Transferred { to, outcome }) => match outcome {
                Outcome::Elected => effects.transfer_completed(node(to)),
                Outcome::Done => effects.transferred(node(to), Transferred::Done),
                Outcome::GaveUp => effects.transferred(node(to), Transferred::GaveUp),
                Outcome::Refused => effects.transferred(node(to), Transferred::Refused),
            },
            Effect::MembersChanged(members) => effects.members_changed(membership(&members)),
            Effect::ChangeRefused => effects.change_refused(),
        }
    }

    /// Writes a record, and does the same to the log that is shown.
    fn write(&mut self, record: Record<'_>, states: &States, effects: &mut Effects<'_, Self>) {
        let hard_state = match (record.term, record.vote) {
            (Some(term), vote) => Some(HardState { term, vote: vote.map(node) }),
            (None, None) => None,
            (None, Some(_)) => blame("`write` has `vote` but no `term`; write them together".to_owned()),
        };
        self.written = record.term.or(self.written);
        let entries: Vec<Entry> = record.entries.iter().map(entry).collect();
        if !entries.is_empty() && record.from.is_none() {
            blame("`write` has `entries` but no `from`; set it to the first entry's index".to_owned());
        }
        let suffix = record.from.map(|from| (from, entries.as_slice()));
        let snapshot = record.snapshot.map(|snapshot| named(&snapshot, states));
        // The shown log changes first, so that a gap is reported as a protocol error.
        if let Some(snapshot) = snapshot {
            self.cover(snapshot);
        }
        if let Some((from, entries)) = suffix {
            self.replace(from, entries);
        }
        match snapshot {
            Some(snapshot) => effects.write_snapshot(hard_state, snapshot, suffix),
            None => effects.write(hard_state, suffix),
        }
    }

    /// A snapshot takes the place of the first entries.
    fn cover(&mut self, Snapshot { last_index, last_term, .. }: Snapshot) {
        let known = last_index.checked_sub(self.covered.0).filter(|count| *count <= self.log.len() as u64);
        let is_same = known.is_some() && self.term(last_index) == Some(last_term);
        self.log.drain(..known.map_or(self.log.len(), |count| count as usize));
        self.covered = (last_index, last_term);
        if !is_same {
            self.changed(last_index + 1);
        }
    }

    fn replace(&mut self, from: Index, entries: &[Entry]) {
        let (first, next) = (self.covered.0 + 1, self.covered.0 + 1 + self.log.len() as Index);
        if !(first..=next).contains(&from) {
            let [from, first, next] = [from, first, next].map(|index| index.saturating_add(self.offset.0));
            blame(format!(
                "entries cannot start at index {from}; `from` must be between {first} and {next} for this log"
            ));
        }
        self.log.truncate((from - first) as usize);
        self.log.extend_from_slice(entries);
        self.changed(from);
    }

    fn changed(&mut self, from: Index) {
        self.look.changed_from = Some(self.look.changed_from.map_or(from, |lowest| lowest.min(from)));
    }

    fn show(&mut self, state: State<'_>) {
        self.look.role = match state.role {
            protocol::Role::Follower => Role::Follower,
            protocol::Role::Candidate => Role::Candidate,
            protocol::Role::Leader => Role::Leader,
        };
        self.look.term = state.term;
        self.look.commit_index = state.commit_index;
        self.look.last_applied = state.last_applied;
        self.leads_unheard = state.leads_unheard;
        self.strict_lease = state.strict_lease;
        if let Some(members) = &state.members {
            self.members = Some(membership(members));
        }
        if let Some(Tail { from, entries }) = state.log {
            let entries: Vec<Entry> = entries.iter().map(entry).collect();
            self.replace(from, &entries);
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        self.look
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[(index - self.covered.0) as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        self.covered
    }

    fn seen(&mut self) {
        self.look.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let [match_index, next_index] = (*self.progress.get(peer.slot())?)?;
        (self.look.role == Role::Leader).then_some(Progress { match_index, next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.leads_unheard
    }

    fn has_strict_lease(&self) -> bool {
        self.strict_lease
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}
