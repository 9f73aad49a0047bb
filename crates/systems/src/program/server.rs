//! One node of an external program: forwards its events, performs its effects and tracks its state.

use crate::program::convert::{
    decode_command, decode_entry, decode_members, decode_node, decode_snapshot, encode_command,
    encode_members, encode_node, message_info,
};
use crate::program::errors::{MAX_QUOTE_CHARS, fail_step, parse_response};
use crate::program::link::send_event;
use crate::program::no_ops::{LogView, NoOpTracker};
use crate::program::offset::IndexOffset;
use crate::program::protocol::{
    self, Answer, Effect, Hello, KnownTimer, Line, Outcome, Record, State, Tail, Timer as Alarm,
};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, StateName, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Event, Replica, StartState};

type CapturedStates = BTreeMap<String, StateName>;

/// The simulator's view of one node: the state that it last reported, and the log that it has written.
#[derive(Debug)]
pub(super) struct Server {
    node: NodeId,
    observation: Observation,
    /// The index and term of the last entry in the snapshot.
    snapshot_end: (Index, Term),
    log: Vec<Entry>,
    progress: Vec<Option<[Index; 2]>>,
    members: Option<Membership>,
    step_down_timeout: Option<Nanos>,
    strict_lease: bool,
    /// The last term that the program has written in this step.
    written_term: Option<Term>,
    /// The cluster size.
    node_count: u8,
    offset: IndexOffset,
    /// Set if the program declares `skips_no_ops`.
    no_ops: Option<NoOpTracker>,
}

/// A message: a summary for the checkers, and an opaque payload for the recipient.
#[derive(Clone, Default)]
pub(super) struct Packet {
    info: MessageInfo,
    message: Option<Box<RawValue>>,
    /// Whether it may contain the name of a snapshot. Such names can differ from run to run.
    may_contain_state_name: bool,
}

impl Replica for Server {
    type Message = Packet;

    fn handle(&mut self, event: Event<'_, Packet>, effects: &mut Effects<'_, Self>) {
        let (node, now) = (encode_node(self.node), effects.clock());
        let line = match event {
            Event::Timer(Timer::Election) => {
                Line::Timer { node, now, timer: Alarm::Known(KnownTimer::Election) }
            }
            Event::Timer(Timer::Interval) => {
                Line::Timer { node, now, timer: Alarm::Known(KnownTimer::Interval) }
            }
            Event::Message { from, message } => {
                let message = message.message.as_deref().unwrap_or(RawValue::NULL);
                Line::Message { node, now, from: encode_node(from), message }
            }
            Event::Request { command, read_only } => {
                Line::Request { node, now, command: encode_command(command), read_only }
            }
            Event::Durable(token) => Line::Durable { node, now, token },
            Event::DiskFailed => Line::DiskFailed { node, now },
        };
        self.handle_line(&line, effects);
    }

    fn describe(message: &Packet) -> MessageInfo {
        message.info
    }

    fn fingerprint_of(packet: &Packet) -> Option<u64> {
        (!packet.may_contain_state_name).then(|| fingerprint(&packet.message.as_deref().map(RawValue::get)))
    }

    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        let timer = Alarm::Numbered(id);
        self.handle_line(&Line::Timer { node: encode_node(self.node), now: effects.clock(), timer }, effects);
    }

    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        let peer = encode_node(peer);
        self.handle_line(
            &Line::Reconnected { node: encode_node(self.node), now: effects.clock(), peer },
            effects,
        );
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        let to = encode_node(to);
        self.handle_line(&Line::Transfer { node: encode_node(self.node), now: effects.clock(), to }, effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let members = encode_members(target);
        self.handle_line(
            &Line::ChangeMembers { node: encode_node(self.node), now: effects.clock(), members },
            effects,
        );
    }
}

impl Server {
    pub(super) fn new(start_state: &StartState<'_>, members: Option<Membership>, hello: &Hello) -> Self {
        Self {
            node: start_state.node,
            observation: Observation {
                term: start_state.hard_state.term,
                commit_index: start_state.snapshot.last_index,
                last_applied: start_state.snapshot.last_index,
                last_index: start_state.snapshot.last_index + start_state.log.len() as Index,
                ..Observation::default()
            },
            snapshot_end: (start_state.snapshot.last_index, start_state.snapshot.last_term),
            log: start_state.log.to_vec(),
            progress: Vec::new(),
            members,
            step_down_timeout: None,
            strict_lease: false,
            written_term: None,
            node_count: start_state.voters,
            offset: IndexOffset(hello.index_offset.into()),
            no_ops: hello.skips_no_ops.then(NoOpTracker::default),
        }
    }

    /// Sends an event to the program and executes the effects in its response.
    pub(super) fn handle_line(&mut self, line: &Line<'_>, effects: &mut Effects<'_, Self>) {
        let panic = send_event(line, effects, |text, states, effects| {
            let mut response: Answer<'_> = parse_response(text).unwrap_or_else(|error| {
                let event = serde_json::to_string(line).unwrap_or_default();
                fail_step(format!(
                    "{error}\n        in response to {}",
                    event.chars().take(MAX_QUOTE_CHARS).collect::<String>()
                ))
            });
            self.offset.remove_from(&mut response);
            for mut effect in response.effects {
                self.apply_no_ops(Some(&mut effect), response.state.as_ref(), effects);
                self.execute_effect(effect, states, effects);
            }
            self.apply_no_ops(None, response.state.as_ref(), effects);
            match (response.state, self.written_term.take()) {
                (Some(state), _) => self.update_state(state),
                (None, Some(term)) if term != self.observation.term => fail_step(format!(
                    "the response writes term {term} but the node last reported term {}; include `state`",
                    self.observation.term
                )),
                (None, _) => {}
            }
            if let Some(progress) = response.progress {
                self.progress = progress;
            }
            response.panic
        });
        if let Some(message) = panic {
            fail_step(message);
        }
        self.observation.last_index = self.snapshot_end.0 + self.log.len() as Index;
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
        let log = LogView { snapshot_index: self.snapshot_end.0, written: &self.log, tail };
        let last_applied = state.map_or(self.observation.last_applied, |state| state.last_applied);
        no_ops.due_before(next, last_applied, &log).for_each(|index| effects.apply(index, None));
    }

    fn execute_effect(
        &mut self,
        effect: Effect<'_>,
        states: &mut CapturedStates,
        effects: &mut Effects<'_, Self>,
    ) {
        match effect {
            Effect::Write(record) => self.write(record, states, effects),
            Effect::Sync => effects.sync(),
            Effect::SyncAsync(token) => effects.sync_async(token),
            Effect::Send(sent) => {
                let (to, info) = (decode_node(sent.to), message_info(&sent));
                if to == self.node || to.0 >= self.node_count {
                    fail_step(format!(
                        "cannot send to node {}; `to` must be another node, from 1 to {}",
                        sent.to, self.node_count
                    ));
                }
                effects.send_with(to, &info, |slot| {
                    *slot = Packet {
                        info,
                        message: Some(sent.message.to_owned()),
                        may_contain_state_name: !states.is_empty(),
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
                let commands = applied.commands.iter().map(|text| text.as_deref().map(decode_command));
                effects.apply_all(applied.from, commands);
            }
            Effect::Reply(reply) => effects.reply(decode_command(&reply.command), reply.index),
            Effect::Refuse(refused) => {
                effects.refuse(
                    decode_command(&refused.command),
                    NotLeader { hint: refused.leader.map(decode_node) },
                );
            }
            Effect::Answer(text) => effects.answer(decode_command(&text)),
            Effect::Capture(name) => {
                let state =
                    if self.no_ops.is_some() { effects.capture_ignoring_no_ops() } else { effects.capture() };
                effects.attach(state, name.as_bytes());
                if states.insert(name.clone().into_owned(), state).is_some() {
                    fail_step(format!(
                        "duplicate `capture` name `{name}`; names must be unique within a run"
                    ));
                }
            }
            Effect::Restore(snapshot) => effects.restore(decode_snapshot(&snapshot, states)),
            Effect::Keep(text) => effects.keep(text.as_bytes()),
            Effect::SetValue((name, value)) => effects.set_value(&name, value.as_deref().map(str::as_bytes)),
            Effect::Retain(entries) => {
                effects.retain(entries.iter().map(|(index, logged)| (*index, decode_entry(logged))))
            }
            Effect::Halt => effects.halt(),
            Effect::StoreChunk(chunk) => effects.store_chunk(chunk.last_index, chunk.number, chunk.count),
            Effect::Transferred(protocol::Transferred { to, outcome }) => match outcome {
                Outcome::Elected => effects.transfer_completed(decode_node(to)),
                Outcome::Done => effects.transferred(decode_node(to), Transferred::Done),
                Outcome::GaveUp => effects.transferred(decode_node(to), Transferred::GaveUp),
                Outcome::Refused => effects.transferred(decode_node(to), Transferred::Refused),
            },
            Effect::MembersChanged(members) => effects.members_changed(decode_members(&members)),
            Effect::ChangeRefused => effects.change_refused(),
        }
    }

    /// Writes a record to the disk and applies it to the tracked log.
    fn write(&mut self, record: Record<'_>, states: &CapturedStates, effects: &mut Effects<'_, Self>) {
        let hard_state = match (record.term, record.vote) {
            (Some(term), vote) => Some(HardState { term, vote: vote.map(decode_node) }),
            (None, None) => None,
            (None, Some(_)) => fail_step("`write` has `vote` but no `term`; write them together".to_owned()),
        };
        self.written_term = record.term.or(self.written_term);
        let entries: Vec<Entry> = record.entries.iter().map(decode_entry).collect();
        if !entries.is_empty() && record.from.is_none() {
            fail_step("`write` has `entries` but no `from`; set it to the first entry's index".to_owned());
        }
        let suffix = record.from.map(|from| (from, entries.as_slice()));
        let snapshot = record.snapshot.map(|snapshot| decode_snapshot(&snapshot, states));
        // Update the tracked log first, so that a gap is reported as a protocol error.
        if let Some(snapshot) = snapshot {
            self.compact(snapshot);
        }
        if let Some((from, entries)) = suffix {
            self.replace_suffix(from, entries);
        }
        match snapshot {
            Some(snapshot) => effects.write_snapshot(hard_state, snapshot, suffix),
            None => effects.write(hard_state, suffix),
        }
    }

    /// Discards the prefix of the tracked log that a snapshot covers.
    fn compact(&mut self, Snapshot { last_index, last_term, .. }: Snapshot) {
        let compacted_count =
            last_index.checked_sub(self.snapshot_end.0).filter(|count| *count <= self.log.len() as u64);
        let matches_log = compacted_count.is_some() && self.term(last_index) == Some(last_term);
        self.log.drain(..compacted_count.map_or(self.log.len(), |count| count as usize));
        self.snapshot_end = (last_index, last_term);
        if !matches_log {
            self.mark_changed(last_index + 1);
        }
    }

    fn replace_suffix(&mut self, from: Index, entries: &[Entry]) {
        let (first, next) = (self.snapshot_end.0 + 1, self.snapshot_end.0 + 1 + self.log.len() as Index);
        if !(first..=next).contains(&from) {
            let [from, first, next] = [from, first, next].map(|index| index.saturating_add(self.offset.0));
            fail_step(format!(
                "entries cannot start at index {from}; `from` must be between {first} and {next} for this log"
            ));
        }
        self.log.truncate((from - first) as usize);
        self.log.extend_from_slice(entries);
        self.mark_changed(from);
    }

    fn mark_changed(&mut self, from: Index) {
        self.observation.changed_from =
            Some(self.observation.changed_from.map_or(from, |lowest| lowest.min(from)));
    }

    fn update_state(&mut self, state: State<'_>) {
        self.observation.role = match state.role {
            protocol::Role::Follower => Role::Follower,
            protocol::Role::Candidate => Role::Candidate,
            protocol::Role::Leader => Role::Leader,
        };
        self.observation.term = state.term;
        self.observation.commit_index = state.commit_index;
        self.observation.last_applied = state.last_applied;
        self.step_down_timeout = state.leads_unheard;
        self.strict_lease = state.strict_lease;
        if let Some(members) = &state.members {
            self.members = Some(decode_members(members));
        }
        if let Some(Tail { from, entries }) = state.log {
            let entries: Vec<Entry> = entries.iter().map(decode_entry).collect();
            self.replace_suffix(from, &entries);
        }
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        self.observation
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[(index - self.snapshot_end.0) as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        self.snapshot_end
    }

    fn seen(&mut self) {
        self.observation.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let [match_index, next_index] = (*self.progress.get(peer.slot())?)?;
        (self.observation.role == Role::Leader).then_some(Progress { match_index, next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.step_down_timeout
    }

    fn has_strict_lease(&self) -> bool {
        self.strict_lease
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}
