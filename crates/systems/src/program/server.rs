//! One node of the external program under test. Forwards the node's events to the program,
//! executes the effects in the responses, and tracks the node's state.

use crate::program::change_step::next_step;
use crate::program::convert::{
    decode_command, decode_entry, decode_members, decode_node, decode_snapshot, encode_members, encode_node,
    message_info,
};
use crate::program::errors::{MAX_QUOTE_CHARS, fail_step, hung_step_message, parse_response, sanitize_line};
use crate::program::fast::parse_answer;
use crate::program::link::{request_stacks, send_event};
use crate::program::no_ops::{LogView, NoOpTracker};
use crate::program::offset::IndexOffset;
use crate::program::protocol::{
    self, Answer, CommandName, Effect, Hello, KnownTimer, Line, Outcome, RawJson, Record, RetainedUpdate,
    Sent, State, Tail, Timer as SimTimer,
};
use crate::program::stored::{Capture, EntryPlace, RunStore};
use crate::program::time_scale::TimeScale;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::Release;
use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Event, Replica, StartState};

/// A larger payload is most likely a negative number that has wrapped around.
const MAX_PAYLOAD_BYTES: u64 = 1 << 50;

/// The simulator's view of one node: the state that it last reported, and the log that it has written.
#[derive(Debug)]
pub(super) struct ProgramNode {
    node: NodeId,
    observation: Observation,
    /// The index and term of the last entry in the snapshot.
    snapshot_index_and_term: (Index, Term),
    log: Vec<Entry>,
    /// The first index that the program has reported in its state since it last wrote entries.
    first_unwritten_index: Option<Index>,
    /// The entries of the record being written. Kept between steps for its allocation.
    record_entries: Vec<Entry>,
    /// The entries that the program has last retained, durably or not. `None` while they are those of its start.
    retained: Option<Vec<(Index, Entry)>>,
    match_and_next_indexes: Vec<Option<[Index; 2]>>,
    members: Option<Membership>,
    step_down_timeout: Option<Nanos>,
    has_strict_lease: bool,
    /// The last term that the program has written to disk during the current step.
    written_term: Option<Term>,
    node_count: u8,
    release: Release,
    hello: &'static Hello,
    index_offset: IndexOffset,
    time_scale: TimeScale,
    /// Tracks the no-op entries that the adapter applies on the program's behalf. `None` unless the
    /// program declares `skips_no_ops`.
    no_op_tracker: Option<NoOpTracker>,
}

/// A message: a summary for the checkers, and an opaque payload for the recipient.
#[derive(Clone, Default)]
pub(super) struct ProgramMessage {
    info: MessageInfo,
    log_position: Option<(Index, Term)>,
    /// JSON text.
    payload: String,
    /// Whether the payload may contain a snapshot name or a handle chosen by the program. Those can differ
    /// between runs, so the payload is then not fingerprinted.
    may_contain_reference: bool,
}

impl Replica for ProgramNode {
    type Message = ProgramMessage;

    fn handle(&mut self, event: Event<'_, ProgramMessage>, effects: &mut Effects<'_, Self>) {
        let (node, now) = (encode_node(self.node), self.now(effects));
        let protocol_event = match event {
            Event::Timer(Timer::Election) => {
                Line::Timer { node, now, timer: SimTimer::Known(KnownTimer::Election) }
            }
            Event::Timer(Timer::Interval) => {
                Line::Timer { node, now, timer: SimTimer::Known(KnownTimer::Interval) }
            }
            Event::Message { from, message } => {
                let message = RawJson(if message.payload.is_empty() { "null" } else { &message.payload });
                Line::Message { node, now, from: encode_node(from), message }
            }
            Event::Request { command, read_only } => {
                Line::Request { node, now, command: CommandName(command), read_only }
            }
            Event::Durable(token) => Line::Durable { node, now, token },
            Event::DiskFailed => Line::DiskFailed { node, now },
        };
        self.exchange_with_program(&protocol_event, effects);
    }

    fn describe(message: &ProgramMessage) -> MessageInfo {
        message.info
    }

    fn log_position(message: &ProgramMessage) -> Option<(Index, Term)> {
        message.log_position
    }

    fn fingerprint_of(message: &ProgramMessage) -> Option<u64> {
        (!message.may_contain_reference).then(|| fingerprint(&Some(message.payload.as_str())))
    }

    fn stacks(&self) -> Vec<String> {
        if !self.hello.stacks {
            return Vec::new();
        }
        // The verdict is final, and observing must not change it.
        let lines = request_stacks(self.release, encode_node(self.node))
            .unwrap_or_else(|error| vec![format!("unknown ({error})")]);
        lines.iter().map(|line| sanitize_line(line)).collect()
    }

    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        let timer = SimTimer::Numbered(id);
        self.exchange_with_program(
            &Line::Timer { node: encode_node(self.node), now: self.now(effects), timer },
            effects,
        );
    }

    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        let peer = encode_node(peer);
        self.exchange_with_program(
            &Line::Reconnected { node: encode_node(self.node), now: self.now(effects), peer },
            effects,
        );
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        // Only the other release may have the feature.
        if !self.hello.transfer {
            return effects.transferred(to, Transferred::Refused);
        }
        let to = encode_node(to);
        self.exchange_with_program(
            &Line::Transfer { node: encode_node(self.node), now: self.now(effects), to },
            effects,
        );
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        // Only the other release may have the feature.
        if !self.hello.snapshots {
            return;
        }
        self.exchange_with_program(
            &Line::TakeSnapshot { node: encode_node(self.node), now: self.now(effects) },
            effects,
        );
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let current = self.members.filter(|_| self.hello.change_steps);
        let (members, step) =
            (encode_members(target), current.and_then(|current| next_step(current, target, self.node)));
        self.exchange_with_program(
            &Line::ChangeMembers { node: encode_node(self.node), now: self.now(effects), members, step },
            effects,
        );
    }
}

impl ProgramNode {
    pub(super) fn new(
        start_state: &StartState<'_>,
        members: Option<Membership>,
        release: Release,
        hello: &'static Hello,
        time_scale: TimeScale,
    ) -> Self {
        Self {
            node: start_state.node,
            observation: Observation {
                term: start_state.hard_state.term,
                commit_index: start_state.snapshot.last_index,
                last_applied: start_state.snapshot.last_index,
                last_index: start_state.snapshot.last_index + start_state.log.len() as Index,
                ..Observation::default()
            },
            snapshot_index_and_term: (start_state.snapshot.last_index, start_state.snapshot.last_term),
            log: start_state.log.to_vec(),
            first_unwritten_index: None,
            record_entries: Vec::new(),
            retained: None,
            match_and_next_indexes: Vec::new(),
            members,
            step_down_timeout: None,
            has_strict_lease: false,
            written_term: None,
            node_count: start_state.voters,
            release,
            hello,
            index_offset: IndexOffset(hello.index_offset.into()),
            time_scale,
            no_op_tracker: hello.skips_no_ops.then(NoOpTracker::default),
        }
    }

    fn now(&self, effects: &Effects<'_, Self>) -> Nanos {
        self.time_scale.to_program(effects.clock())
    }

    /// Sends an event to the program and executes the effects in its response.
    pub(super) fn exchange_with_program(
        &mut self,
        protocol_event: &Line<'_>,
        effects: &mut Effects<'_, Self>,
    ) {
        let panic_message = send_event(self.release, protocol_event, effects, |text, store, effects| {
            // A response is large, so the usual case does not pass it through a `Result`.
            let mut response =
                parse_answer(text).unwrap_or_else(|| parse_unusual_answer(text, protocol_event));
            // How far a hung step got before it was interrupted depends on timing, so discard both the
            // step's effects and the process.
            if let Some(hang_message) = response.panic.as_deref().and_then(hung_step_message) {
                fail_step(hang_message);
            }
            self.index_offset.subtract_from(&mut response);
            for mut effect in response.effects {
                self.apply_no_ops(Some(&mut effect), response.state.as_ref(), effects);
                self.execute_effect(effect, store, effects);
            }
            self.apply_no_ops(None, response.state.as_ref(), effects);
            match (response.state, self.written_term.take()) {
                (Some(state), _) => self.update_state(state),
                // A step that has failed reports no state, and its own message says more.
                (None, Some(term)) if term != self.observation.term && response.panic.is_none() => {
                    fail_step(format!(
                        "the response writes term {term} but the node last reported term {}; include `state`",
                        self.observation.term
                    ))
                }
                (None, _) => {}
            }
            if let Some(progress) = response.progress {
                self.match_and_next_indexes = progress;
            }
            response.panic
        });
        if let Some(message) = panic_message {
            fail_step(message);
        }
        self.observation.last_index = self.snapshot_index_and_term.0 + self.log.len() as Index;
    }

    /// Applies the no-op entries that the program has omitted, up to the point where `next_effect` executes.
    fn apply_no_ops(
        &mut self,
        next_effect: Option<&mut Effect<'_>>,
        state: Option<&State<'_>>,
        effects: &mut Effects<'_, Self>,
    ) {
        let Some(no_op_tracker) = &mut self.no_op_tracker else { return };
        let in_memory_suffix = state.and_then(|state| state.log.as_ref());
        let log = LogView {
            snapshot_index: self.snapshot_index_and_term.0,
            written_entries: &self.log,
            in_memory_suffix,
        };
        let last_applied = state.map_or(self.observation.last_applied, |state| state.last_applied);
        no_op_tracker
            .no_ops_before_effect(next_effect, last_applied, &log)
            .for_each(|index| effects.apply(index, None));
    }

    fn execute_effect(&mut self, effect: Effect<'_>, store: &mut RunStore, effects: &mut Effects<'_, Self>) {
        match effect {
            Effect::Write(record) => self.write_record(record, store, effects),
            Effect::Sync => effects.sync(),
            Effect::SyncAsync(token) => effects.sync_async(token),
            Effect::Send(sent_message) => self.send(&sent_message, store, effects),
            Effect::SetPayloadSize(bytes @ ..=MAX_PAYLOAD_BYTES) => effects.set_payload_size(bytes),
            Effect::SetPayloadSize(bytes) => {
                fail_step(format!("`set_payload_size` is {bytes}; use 0 to {MAX_PAYLOAD_BYTES} bytes"))
            }
            Effect::SetElectionTimer => effects.set_election_timer(),
            Effect::SetIntervalTimer(delay) => {
                effects.set_interval_timer(self.time_scale.to_simulator(delay))
            }
            Effect::SetTimer((id, delay)) => effects.set_timer(id, self.time_scale.to_simulator(delay)),
            Effect::CancelTimer(SimTimer::Known(KnownTimer::Election)) => {
                effects.cancel_timer(Timer::Election)
            }
            Effect::CancelTimer(SimTimer::Known(KnownTimer::Interval)) => {
                effects.cancel_timer(Timer::Interval)
            }
            Effect::CancelTimer(SimTimer::Numbered(id)) => effects.stop_timer(id),
            Effect::Apply(batch) => {
                let commands = batch.commands.iter().map(|text| text.as_deref().map(decode_command));
                effects.apply_all(batch.from, commands);
            }
            Effect::Reply(reply) => effects.reply(decode_command(&reply.command), reply.index),
            Effect::Refuse(refusal) => {
                let hint = refusal.leader.map(decode_node);
                effects.refuse(decode_command(&refusal.command), NotLeader { hint });
            }
            Effect::Answer(command_text) => effects.answer(decode_command(&command_text)),
            Effect::Capture(name) => self.capture(&name, None, store, effects),
            Effect::CaptureInBackground((name, timer)) => self.capture(&name, Some(timer), store, effects),
            Effect::Restore(snapshot) => effects.restore(decode_snapshot(&snapshot, store, effects)),
            Effect::Keep(text) => effects.keep(text.as_bytes()),
            Effect::SetValue((name, value)) => effects.set_value(&name, value.as_deref().map(str::as_bytes)),
            Effect::Retain(entries) => self.retain(Vec::new(), &entries, store, effects),
            Effect::UpdateRetained(RetainedUpdate { from, to, entries }) => {
                let mut kept = self.retained.take().unwrap_or_else(|| effects.retained_entries().to_vec());
                kept.retain(|(index, _)| (from..=to).contains(index));
                self.retain(kept, &entries, store, effects);
            }
            Effect::Halt => effects.halt(),
            Effect::UncaughtError(description) => effects.report_uncaught_error(&description),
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

    fn retain(
        &mut self,
        mut kept: Vec<(Index, Entry)>,
        added: &[(Index, protocol::Entry<'_>)],
        store: &mut RunStore,
        effects: &mut Effects<'_, Self>,
    ) {
        for (index, entry) in added {
            store.record_entry(self.node, EntryPlace::Retained(*index), entry);
            kept.push((*index, decode_entry(entry)));
        }
        effects.retain(self.retained.insert(kept).iter().copied());
    }

    /// Saves the state machine's state as `name`. With a `timer`, that happens in the background, and ends when it fires.
    fn capture(&self, name: &str, timer: Option<u8>, store: &mut RunStore, effects: &mut Effects<'_, Self>) {
        let (state, duration) = match (&self.no_op_tracker, timer) {
            // Only a blocking capture can ignore no-ops.
            (Some(_), _) => (effects.capture_ignoring_no_ops(), 0),
            (None, Some(_)) => effects.capture_in_background(),
            (None, None) => (effects.capture(), 0),
        };
        effects.attach(state, name.as_bytes());
        if !store.record_capture(name, self.release, Capture { state, step: effects.step() }) {
            fail_step(format!("duplicate `capture` name `{name}`; names must be unique within a run"));
        }
        if let Some(timer) = timer {
            effects.set_timer(timer, duration);
        }
    }

    fn send(&self, sent_message: &Sent<'_>, store: &RunStore, effects: &mut Effects<'_, Self>) {
        let (to, info) = (decode_node(sent_message.to), message_info(sent_message));
        if to == self.node || to.0 >= self.node_count {
            fail_step(format!(
                "cannot send to node {}; `to` must be another node, from 1 to {}",
                sent_message.to, self.node_count
            ));
        }
        effects.send_with(to, &info, |message_buffer| {
            (message_buffer.info, message_buffer.log_position) =
                (info, sent_message.log_position.map(Into::into));
            sent_message.message.0.clone_into(&mut message_buffer.payload);
            message_buffer.may_contain_reference = self.hello.message_references || store.has_captures();
        });
    }

    /// Writes a record to the simulated disk, and updates the adapter's copy of the node's log.
    fn write_record(&mut self, record: Record<'_>, store: &mut RunStore, effects: &mut Effects<'_, Self>) {
        let hard_state = match (record.term, record.vote) {
            (Some(term), vote) => Some(HardState { term, vote: vote.map(decode_node) }),
            (None, None) => None,
            (None, Some(_)) => fail_step("`write` has `vote` but no `term`; write them together".to_owned()),
        };
        self.written_term = record.term.or(self.written_term);
        let mut entries = std::mem::take(&mut self.record_entries);
        entries.clear();
        entries.extend(record.entries.iter().map(decode_entry));
        if !entries.is_empty() && record.from.is_none() {
            fail_step("`write` has `entries` but no `from`; set it to the first entry's index".to_owned());
        }
        let suffix = record.from.map(|from| (from, entries.as_slice()));
        record.snapshot.iter().for_each(|snapshot| store.record_snapshot(self.node, snapshot));
        let snapshot = record.snapshot.map(|snapshot| decode_snapshot(&snapshot, store, effects));
        // Update the log copy first, so that a gap in the log is reported as a protocol error.
        if let Some(snapshot) = snapshot {
            self.compact_log(snapshot);
        }
        if let Some((from, entries)) = suffix {
            // A program may write its remaining entries again with a snapshot, which truncates nothing.
            if snapshot.is_none_or(|snapshot| from != snapshot.last_index + 1) || self.log != entries {
                // Writing the entries that were only in memory truncates nothing either.
                let shown_count = self.count_shown_entries(from, entries);
                self.replace_suffix(from + shown_count as Index, &entries[shown_count..]);
            }
            self.first_unwritten_index = None;
            (from..)
                .zip(&record.entries)
                .for_each(|(index, entry)| store.record_entry(self.node, EntryPlace::Log(index), entry));
        }
        match snapshot {
            Some(snapshot) => effects.write_snapshot(hard_state, snapshot, suffix),
            None => effects.write(hard_state, suffix),
        }
        self.record_entries = entries;
    }

    /// Discards the entries that a snapshot covers from the adapter's copy of the node's log.
    fn compact_log(&mut self, Snapshot { last_index, last_term, .. }: Snapshot) {
        let compacted_count = last_index
            .checked_sub(self.snapshot_index_and_term.0)
            .filter(|count| *count <= self.log.len() as u64);
        let matches_log = compacted_count.is_some() && self.term(last_index) == Some(last_term);
        self.log.drain(..compacted_count.map_or(self.log.len(), |count| count as usize));
        self.snapshot_index_and_term = (last_index, last_term);
        if !matches_log {
            self.mark_log_changed(last_index + 1);
        }
    }

    /// How many of the entries that are written at `from` were reported before as being in memory.
    fn count_shown_entries(&self, from: Index, entries: &[Entry]) -> usize {
        let position = from.checked_sub(self.snapshot_index_and_term.0 + 1);
        let shown = position
            .filter(|_| self.first_unwritten_index.is_some_and(|first| first <= from))
            .and_then(|position| self.log.get(position as usize..))
            .unwrap_or_default();
        shown.iter().zip(entries).take_while(|(shown, written)| shown == written).count()
    }

    fn replace_suffix(&mut self, from: Index, entries: &[Entry]) {
        let (first_index, next_index) = (
            self.snapshot_index_and_term.0 + 1,
            self.snapshot_index_and_term.0 + 1 + self.log.len() as Index,
        );
        if !(first_index..=next_index).contains(&from) {
            let [from, snapshot_index, last_index] = [from, first_index - 1, next_index - 1]
                .map(|index| index.saturating_add(self.index_offset.0));
            fail_step(format!(
                "it has entries from index {from}, which do not join what it has saved: a snapshot up to {snapshot_index}, \
                 and a log up to {last_index}"
            ));
        }
        self.log.truncate((from - first_index) as usize);
        self.log.extend_from_slice(entries);
        self.mark_log_changed(from);
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.observation.changed_from =
            Some(self.observation.changed_from.map_or(first_index, |lowest| lowest.min(first_index)));
    }

    fn update_state(&mut self, state: State<'_>) {
        self.observation.role = match state.role {
            protocol::Role::Follower => Role::Follower,
            protocol::Role::Candidate => Role::Candidate,
            protocol::Role::Leader => Role::Leader,
        };
        // A client reports no progress for a leader without peers, so that of an earlier term must not linger.
        if std::mem::replace(&mut self.observation.term, state.term) != state.term {
            self.match_and_next_indexes.clear();
        }
        self.observation.commit_index = state.commit_index;
        self.observation.last_applied = state.last_applied;
        self.step_down_timeout = state.leads_unheard.map(|time| self.time_scale.to_simulator(time));
        self.has_strict_lease = state.strict_lease;
        if let Some(members) = &state.members {
            self.members = Some(decode_members(members));
        }
        if let Some(Tail { from, entries }) = state.log {
            let entries: Vec<Entry> = entries.iter().map(decode_entry).collect();
            self.replace_suffix(from, &entries);
            self.first_unwritten_index =
                Some(self.first_unwritten_index.map_or(from, |first| first.min(from)));
        }
    }
}

#[cold]
fn parse_unusual_answer<'a>(text: &'a str, event: &Line<'_>) -> Answer<'a> {
    parse_response(text).unwrap_or_else(|error| {
        let event_json = serde_json::to_string(event).unwrap_or_default();
        fail_step(format!(
            "{error}\n        in response to {}",
            event_json.chars().take(MAX_QUOTE_CHARS).collect::<String>()
        ))
    })
}

impl Observe for ProgramNode {
    fn look(&self) -> Observation {
        self.observation
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[(index - self.snapshot_index_and_term.0) as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        self.snapshot_index_and_term
    }

    fn seen(&mut self) {
        self.observation.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let [match_index, next_index] = (*self.match_and_next_indexes.get(peer.slot())?)?;
        (self.observation.role == Role::Leader).then_some(Progress { match_index, next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.step_down_timeout
    }

    fn has_strict_lease(&self) -> bool {
        self.has_strict_lease
    }

    fn membership(&self) -> Option<Membership> {
        self.members
    }
}
