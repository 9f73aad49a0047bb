//! The life cycle of a message between nodes, from the sending step to delivery or loss.
//!
//! The checker sees each message first. The network and the interceptor (which applies scripted
//! message faults) then decide whether and when the message arrives. Only a message that may still
//! arrive gets an envelope. The envelope holds the `MessageInfo`, and the message itself is stored
//! in `payloads`.

use crate::environment::Environment;
use crate::environment::slowdowns::Loss;
use crate::environment::watched_messages::sight;
use crate::net::intercept::InterceptionResult;
use crate::net::network::SendOutcome;
use crate::net::payloads::SentSlots;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{REPLY_RESULT_UNKNOWN, RecordDetail, RecordKind};
use crate::sightings::SeenMessage;
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::plan::{MessageFilter, MessageStage};

/// A run is aborted if it has more than this many messages in flight.
pub(crate) const MAX_MESSAGES_IN_FLIGHT: usize = 1 << 18;

/// The capacity of the message slab. `MAX_MESSAGES_IN_FLIGHT` is checked between steps, so this limit is
/// reached only if a single step sends messages endlessly.
pub(crate) const MAX_MESSAGE_SLOTS: u32 = 4 * MAX_MESSAGES_IN_FLIGHT as u32;

/// The sender, receiver and summary of an in-flight message. The payload is stored separately.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Envelope {
    /// The Raft-level summary of the message. The message's log entries count toward `stored_entry_count`
    /// until the envelope's slot is reused.
    pub info: MessageInfo,
    pub from: NodeId,
    pub to: NodeId,
    /// The sequence number on the message's link.
    pub sequence: u32,
    /// The number of the simulation step that sent the message.
    pub sent_step: u32,
    /// Whether this is the second copy of a duplicated message.
    pub is_duplicate: bool,
}

/// What happens to a message that is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeliveryDecision {
    /// The message never arrives.
    Dropped,
    /// The message will arrive. If `duplicate_delay` is set, a duplicate arrives after that delay.
    InFlight { duplicate_delay: Option<Nanos> },
    /// The message is held back until every scripted hold fault that matches it has ended.
    Held,
}

impl Environment {
    /// Shows a message to the checker, then decides whether and when the message arrives.
    /// `reserved_slot` is the envelope's slot if an envelope already exists. Returns the slots in which
    /// the caller must store the payload, or `None` if the message is lost.
    #[inline(never)]
    pub(crate) fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
        reserved_slot: Option<u32>,
    ) -> Option<SentSlots> {
        let at = self.current_step_of(from);
        // Check before deciding delivery: sending an invalid message is a violation even if the network
        // loses the message.
        if self.checks_enabled {
            if self.lost_state.wiped_voters & from.bit() != 0 {
                self.check_send_by_wiped_voter(at, to, info);
            }
            if info.kind == Kind::RequestVote {
                self.checks
                    .on_election(at, info.term, &|node| self.processes[node.slot()].waited_until(at.time));
            }
            self.checks.on_send(at, to, info);
            self.checks.on_send_commit_index(at, info);
        }
        let (outcome, sequence) = self.network.send(from, to, info);
        // Fast path for the common case, in which nothing intercepts, logs or slows down messages.
        let (record_kind, delay, delivery) =
            match self.interceptor.can_skip_interception() && self.action_log.is_none() {
                true => delivery_from_outcome(outcome, info.kind),
                false => self.apply_scripted_faults(from, to, info, outcome),
            };
        let (bytes, (record_kind, delay, delivery)) = match self.capacity.is_limited {
            false => (0, (record_kind, delay, delivery)),
            true => self.admit_to_link((from, to), info, (record_kind, delay, delivery)),
        };
        let (record_kind, delay, delivery) = match self.connections.are_enabled() {
            false => (record_kind, delay, delivery),
            true => self.send_in_order((from, to), sequence, info.kind, (record_kind, delay, delivery)),
        };
        let link_and_kind = u64::from(from.0) << 16 | u64::from(to.0) << 8 | info.kind.table_index() as u64;
        self.digest.add_words(delay << 24 | link_and_kind, info.term << 32 | u64::from(sequence));
        let (packed_log_position, packed_reply_fields) = pack_for_digest(info);
        self.digest.add_words(packed_log_position, packed_reply_fields);
        self.trace.record(at, record_kind, message_trace_detail(to, at.step, info));
        if self.trace_contents.is_enabled() {
            self.trace_message_commit_index(info);
        }
        if delivery == DeliveryDecision::Dropped {
            // A send that was deferred behind an fsync already has an envelope. Free the envelope, because the
            // message is lost.
            reserved_slot.into_iter().for_each(|slot| self.messages.release(slot));
            return None;
        }
        let slot = reserved_slot.unwrap_or_else(|| self.create_envelope(from, to, info));
        (self.messages[slot].sequence, self.messages[slot].is_duplicate) = (sequence, false);
        let duplicate_delay = match delivery {
            DeliveryDecision::InFlight { duplicate_delay } => {
                if self.network.delays.is_measuring(self.now) {
                    self.network.delays.record((from, to), info.kind, delay, duplicate_delay);
                }
                self.dispatch_message(slot, bytes, delay);
                duplicate_delay
            }
            DeliveryDecision::Held => {
                self.interceptor.hold(slot, delay);
                None
            }
            DeliveryDecision::Dropped => None,
        };
        Some(SentSlots {
            slot,
            duplicate_slot: duplicate_delay.map(|delay| self.send_duplicate(slot, delay)),
        })
    }

    #[inline(always)]
    fn dispatch_message(&mut self, slot: u32, bytes: u64, delay: Nanos) {
        if self.capacity.is_limited {
            self.transmit(slot, bytes, delay);
        } else {
            self.schedule(delay, ScheduledEvent::DeliverMessage(slot));
        }
    }

    /// Applies the slow links and the scripted interceptions (drop, hold, delay, duplicate) to a message. Also
    /// records the send in the action log, if that log is enabled.
    #[cold]
    fn apply_scripted_faults(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
        mut outcome: SendOutcome,
    ) -> (RecordKind, Nanos, DeliveryDecision) {
        let interception = self.interceptor.intercept(from, to, info);
        self.note_intercepted_message(from, to, info);
        if self.interceptor.is_watching {
            sight(self, MessageStage::Sent, SeenMessage::Peer { kind: info.kind, term: info.term, from, to });
        }
        let InterceptionResult {
            dropped,
            held,
            delay: mut forced_delay,
            duplicate_delay: forced_duplicate,
            ..
        } = interception;
        let (mut loss, mut waits_for_link) = (self.connections.loss(), false);
        if self.connections.transport(from, to).is_some() {
            loss = Loss::LeftToSocket;
            waits_for_link = interception.cut || outcome == SendOutcome::Cut;
            outcome =
                self.network.without_loss(from, to, self.network.extra_random_bits(from, to, info.kind));
        }
        if !self.slowdowns.links.is_empty() {
            let is_slowed = interception.is_base_delay
                && self.slowdowns.add_to_delays
                && !matches!(outcome, SendOutcome::Cut);
            if let Some(delay) = forced_delay.take_if(|_| is_slowed) {
                outcome = SendOutcome::Arrives { delay, duplicate_delay: None };
            }
            let (links, random_bits) =
                ((from.bit(), to.bit()), self.network.extra_random_bits(from, to, info.kind));
            outcome = self.slowdowns.degrade(links, outcome, (self.now, loss), random_bits);
        }

        if let Some(action_log) = &mut self.action_log {
            action_log.record_send(from, to, info, outcome, interception != InterceptionResult::default());
        }

        // In the recovery check, a hold never ends. A real buffer would overflow before the simulator runs out of room.
        let overflows = held
            && self.clients.recovery_started_at.is_some()
            && self.messages.used_slot_count() > MAX_MESSAGES_IN_FLIGHT / 4;
        if dropped || overflows || interception.cut && !waits_for_link {
            return (RecordKind::Dropped(info.kind), 0, DeliveryDecision::Dropped);
        }
        let (delay, duplicate_delay) = match (outcome, forced_delay) {
            (SendOutcome::Cut, _) | (SendOutcome::Lost, None) => {
                return delivery_from_outcome(outcome, info.kind);
            }
            // A scripted delay overrides random loss, but not a cut link.
            (SendOutcome::Lost | SendOutcome::Arrives { .. }, Some(forced_delay)) => {
                (forced_delay, forced_duplicate)
            }
            (SendOutcome::Arrives { delay, duplicate_delay }, None) => {
                (delay, forced_duplicate.or(duplicate_delay))
            }
        };
        let record_kind = if held || waits_for_link { RecordKind::Held } else { RecordKind::Sent };
        let delivery =
            if held { DeliveryDecision::Held } else { DeliveryDecision::InFlight { duplicate_delay } };
        (record_kind(info.kind), delay, delivery)
    }

    /// Creates an envelope for a message, and returns the envelope's slot in `messages`.
    #[inline]
    pub(crate) fn create_envelope(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> u32 {
        let slot = self.messages.allocate();
        let sent_step = self.processes[from.slot()].current_step;
        let envelope = &mut self.messages[slot];
        // The new payload replaces the slot's previous payload, so stop counting the previous payload's log
        // entries.
        let old_entry_count = u64::from(envelope.info.entries);
        self.stored_entry_count =
            self.stored_entry_count.saturating_add(info.entries.into()).saturating_sub(old_entry_count);
        (envelope.info, envelope.from, envelope.to, envelope.sent_step) = (*info, from, to, sent_step);
        slot
    }

    /// Schedules a duplicate of the message in `slot`, and returns the duplicate's slot.
    #[inline(never)]
    fn send_duplicate(&mut self, slot: u32, delay: Nanos) -> u32 {
        let copy_slot = self.copy_envelope(slot);
        // The network makes the copy, so it waits for the original but takes no time itself.
        self.dispatch_message(copy_slot, 0, delay);
        copy_slot
    }

    /// Creates an envelope for a duplicate of the message in `slot`, and returns the new slot.
    pub(crate) fn copy_envelope(&mut self, slot: u32) -> u32 {
        let Envelope { info, from, to, sequence, sent_step, .. } = self.messages[slot];
        let copy_slot = self.create_envelope(from, to, &info);
        (self.messages[copy_slot].sequence, self.messages[copy_slot].is_duplicate) = (sequence, true);
        // The copy was caused by the original send, not by the sender's latest step.
        self.messages[copy_slot].sent_step = sent_step;
        copy_slot
    }

    /// Returns true if a message cannot arrive, because its link is cut or its connection broke.
    #[inline]
    pub(crate) fn is_undeliverable(&self, slot: u32) -> bool {
        let Envelope { from, to, sequence, .. } = self.messages[slot];
        self.network.is_cut(from, to) && self.connections.transport(from, to).is_none()
            || self.connections.is_message_lost(from, to, sequence)
    }

    /// Holds back an arriving message if its link is clogged (temporarily stalled). Returns true if the
    /// message was held.
    #[cold]
    pub(crate) fn hold_if_link_clogged(&mut self, slot: u32) -> bool {
        let Envelope { from, to, .. } = self.messages[slot];
        !self.is_undeliverable(slot) && self.interceptor.hold_if_stalled(from, to, slot)
    }

    /// Returns the slots of all held or in-flight messages that match `filter`. The filter's `nth`
    /// field is ignored.
    pub(crate) fn matching_message_slots(&self, filter: MessageFilter) -> impl Iterator<Item = u32> {
        let scheduled_slots = self.queue.iter().filter_map(|(_, packed_event)| {
            if let ScheduledEvent::DeliverMessage(slot) = ScheduledEvent::unpack(packed_event) {
                Some(slot)
            } else {
                None
            }
        });
        let slots =
            scheduled_slots.chain(self.interceptor.held_messages().map(|held_message| held_message.slot));
        slots.filter(move |slot| {
            let Envelope { info, from, to, .. } = &self.messages[*slot];
            filter.matches(*from, *to, info) && !self.is_undeliverable(*slot)
        })
    }

    /// Removes messages from the event queue and the interceptor, so that the caller can deliver them
    /// directly. Returns how many of the messages the interceptor was holding.
    pub(crate) fn unschedule_messages(&mut self, slots: &[u32]) -> usize {
        self.queue.cancel(
            |packed_event| matches!(ScheduledEvent::unpack(packed_event), ScheduledEvent::DeliverMessage(slot) if slots.contains(&slot)),
        );
        self.interceptor.release_messages(slots)
    }

    /// Discards and traces a message whose link is cut, whose receiver is down, or whose connection
    /// broke.
    pub(crate) fn drop_undeliverable(&mut self, slot: u32) {
        let Envelope { from, to, sequence, sent_step, info, .. } = self.messages[slot];
        let lost_with_connection = self.connections.is_message_lost(from, to, sequence);
        let is_link_down = lost_with_connection || self.network.is_cut(from, to);
        // A message sent on an earlier connection must not break the current connection.
        if !lost_with_connection {
            self.break_connection(from, to);
        }
        let record_kind =
            if is_link_down { RecordKind::Severed(info.kind) } else { RecordKind::Missed(info.kind) };
        self.trace_node_event(to, record_kind, message_trace_detail(from, sent_step, &info));
        self.messages.release(slot);
    }
}

/// Converts the network's decision about a message into a trace record kind, a delay and a
/// `DeliveryDecision`. Used when no scripted interception affects the message.
fn delivery_from_outcome(outcome: SendOutcome, kind: Kind) -> (RecordKind, Nanos, DeliveryDecision) {
    match outcome {
        SendOutcome::Cut => (RecordKind::Cut(kind), 0, DeliveryDecision::Dropped),
        SendOutcome::Lost => (RecordKind::Lost(kind), 0, DeliveryDecision::Dropped),
        SendOutcome::Arrives { delay, duplicate_delay } => {
            (RecordKind::Sent(kind), delay, DeliveryDecision::InFlight { duplicate_delay })
        }
    }
}

/// Packs the message's fields, other than kind and term, into two words for the digest.
fn pack_for_digest(info: &MessageInfo) -> (u64, u64) {
    // The system under test may report any index, even `u64::MAX`, so use wrapping addition.
    let encode_index = |index: Option<Index>| index.map_or(0, |index| index.wrapping_add(1));
    let encoded_granted = info.granted.map_or(0, |granted| u64::from(granted) + 1);
    (
        info.prev_log_index << 32 ^ u64::from(info.entries),
        encode_index(info.acknowledged) << 32 ^ encode_index(info.commit_index) << 2 ^ encoded_granted,
    )
}

/// Encodes a message as a trace record's `RecordDetail`. Field `a` is the acknowledged index if there is
/// one, or else `prev_log_index`. Field `b` is the granted or success flag of a reply, or the entry
/// count of any other message.
#[inline]
pub(crate) fn message_trace_detail(peer: NodeId, sent_step: u32, info: &MessageInfo) -> RecordDetail {
    // Trace readers take field `a` of a successful AppendEntries reply as the acknowledged index, so
    // `a` must not fall back to `prev_log_index`.
    let is_ack = info.kind == Kind::AppendEntriesReply && info.granted == Some(true);
    // A system with one type for all messages may also set the fields of a reply on a request.
    if matches!(info.kind, Kind::RequestVote | Kind::AppendEntries | Kind::InstallSnapshot) {
        let (a, b) = (info.prev_log_index, info.entries.into());
        return RecordDetail { cause_step: sent_step, peer, term: info.term, a, b };
    }
    let log_index = info.acknowledged.unwrap_or(if is_ack { 0 } else { info.prev_log_index });
    let is_reply = matches!(info.kind, Kind::RequestVoteReply | Kind::AppendEntriesReply);
    let fallback_value = if is_reply { REPLY_RESULT_UNKNOWN } else { u64::from(info.entries) };
    let granted_or_entry_count = info.granted.map_or(fallback_value, u64::from);
    RecordDetail { cause_step: sent_step, peer, term: info.term, a: log_index, b: granted_or_entry_count }
}
