//! The life cycle of a message between nodes, from the sending step to delivery or loss.
//!
//! The checker sees the message first. The network and the interceptor then decide its outcome, and
//! only a message that may still arrive gets an envelope. The envelope holds the `MessageInfo`; the
//! message itself is stored in `payloads`.

use crate::environment::Environment;
use crate::net::intercept::InterceptEffect;
use crate::net::network::SendOutcome;
use crate::net::payloads::SentSlots;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::{Detail, GRANTED_UNKNOWN, RecordKind};
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::plan::MessageFilter;

/// The maximum number of messages in flight. A run that exceeds it is aborted.
pub(crate) const MAX_IN_FLIGHT: usize = 1 << 18;

/// The maximum number of message slots. `MAX_IN_FLIGHT` is checked between steps, so only a single
/// step that sends without end reaches this limit.
pub(crate) const MAX_MESSAGE_SLOTS: u32 = 4 * MAX_IN_FLIGHT as u32;

/// A message in flight.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Envelope {
    /// The message summary. Its entries count toward memory use until the slot is reused.
    pub info: MessageInfo,
    pub from: NodeId,
    pub to: NodeId,
    /// The sequence number on the message's link.
    pub sequence: u32,
    /// The step that sent it.
    pub sent_step: u32,
    /// Whether this is the second copy of a duplicated message.
    pub is_duplicate: bool,
}

/// What happens to a message that is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delivery {
    /// The message never arrives.
    Dropped,
    /// The message will arrive. If `duplicate_delay` is set, a duplicate arrives after that delay.
    InFlight { duplicate_delay: Option<Nanos> },
    /// It waits until all interceptions that hold it have ended.
    Held,
}

impl Environment {
    /// Passes a message to the checker and decides its delivery. `reserved_slot` is its envelope slot, if it
    /// has one. Returns the slots where the caller must store the payload, or `None` if it is lost.
    #[inline(never)]
    pub(crate) fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
        reserved_slot: Option<u32>,
    ) -> Option<SentSlots> {
        let at = self.at(from);
        // The checker goes first: sending an invalid message is a violation even if it is then lost.
        if self.checks_enabled {
            self.checks.sent(at, to, info);
            self.checks.sends_commit_index(at, info);
        }
        let (outcome, sequence) = self.network.send(from, to, info);
        // Fast path for the common case, in which nothing intercepts or logs messages.
        let (record_kind, delay, delivery) =
            match self.interceptor.can_be_skipped() && self.action_log.is_none() {
                true => default_delivery(outcome, info.kind),
                false => self.intercepted_delivery(from, to, info, outcome),
            };
        let (record_kind, delay, delivery) = match self.connections.are_enabled() {
            false => (record_kind, delay, delivery),
            true => self.send_in_order((from, to), sequence, info.kind, (record_kind, delay, delivery)),
        };
        let link_and_kind = u64::from(from.0) << 16 | u64::from(to.0) << 8 | info.kind.row() as u64;
        self.digest.absorb(delay << 24 | link_and_kind, info.term << 32 | u64::from(sequence));
        let (a, b) = digest_words(info);
        self.digest.absorb(a, b);
        self.trace.record(at, record_kind, message_detail(to, at.step, info));
        if self.contents.is_enabled() {
            self.record_message_content(info);
        }
        if delivery == Delivery::Dropped {
            // A deferred send already has an envelope, which is not needed for a lost message.
            reserved_slot.into_iter().for_each(|slot| self.messages.release(slot));
            return None;
        }
        let slot = reserved_slot.unwrap_or_else(|| self.create_envelope(from, to, info));
        (self.messages[slot].sequence, self.messages[slot].is_duplicate) = (sequence, false);
        let duplicate_delay = match delivery {
            Delivery::InFlight { duplicate_delay } => {
                self.schedule(delay, ScheduledEvent::Deliver(slot));
                duplicate_delay
            }
            Delivery::Held => {
                self.interceptor.hold(slot, delay);
                None
            }
            Delivery::Dropped => None,
        };
        Some(SentSlots { slot, duplicate: duplicate_delay.map(|delay| self.send_duplicate(slot, delay)) })
    }

    /// Applies active interceptions to a message, and records it in the action log if there is one.
    #[cold]
    fn intercepted_delivery(
        &mut self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
        outcome: SendOutcome,
    ) -> (RecordKind, Nanos, Delivery) {
        let effect = self.interceptor.intercept(from, to, info);
        if let Some(action_log) = &mut self.action_log {
            action_log.record_send(from, to, info, outcome, effect != InterceptEffect::default());
        }
        let InterceptEffect { dropped, held, delay: forced_delay, duplicate_delay: forced_duplicate } =
            effect;
        if dropped {
            return (RecordKind::Dropped(info.kind), 0, Delivery::Dropped);
        }
        let (delay, duplicate_delay) = match (outcome, forced_delay) {
            (SendOutcome::Cut, _) | (SendOutcome::Lost, None) => return default_delivery(outcome, info.kind),
            // A scripted delay overrides random loss, but not a cut link.
            (SendOutcome::Lost | SendOutcome::Arrives { .. }, Some(forced_delay)) => {
                (forced_delay, forced_duplicate)
            }
            (SendOutcome::Arrives { delay, duplicate_delay }, None) => {
                (delay, forced_duplicate.or(duplicate_delay))
            }
        };
        match held {
            true => (RecordKind::Held(info.kind), delay, Delivery::Held),
            false => (RecordKind::Sent(info.kind), delay, Delivery::InFlight { duplicate_delay }),
        }
    }

    /// Creates an envelope for a message. Returns its slot.
    #[inline]
    pub(crate) fn create_envelope(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> u32 {
        let slot = self.messages.allocate();
        let sent_step = self.processes[from.slot()].step;
        let envelope = &mut self.messages[slot];
        // The new payload replaces the slot's old one, whose entries no longer take memory.
        let old_entries = u64::from(envelope.info.entries);
        self.stored_entries =
            self.stored_entries.saturating_add(info.entries.into()).saturating_sub(old_entries);
        (envelope.info, envelope.from, envelope.to, envelope.sent_step) = (*info, from, to, sent_step);
        slot
    }

    /// Sends a second copy of a message. Returns its slot.
    #[inline(never)]
    fn send_duplicate(&mut self, slot: u32, delay: Nanos) -> u32 {
        let copy = self.copy_envelope(slot);
        self.schedule(delay, ScheduledEvent::Deliver(copy));
        copy
    }

    /// Creates the envelope of a second copy of a message. Returns its slot.
    pub(crate) fn copy_envelope(&mut self, slot: u32) -> u32 {
        let Envelope { info, from, to, sequence, sent_step, .. } = self.messages[slot];
        let copy = self.create_envelope(from, to, &info);
        (self.messages[copy].sequence, self.messages[copy].is_duplicate) = (sequence, true);
        // The copy was caused by the original send, not by the sender's latest step.
        self.messages[copy].sent_step = sent_step;
        copy
    }

    /// Returns true if a message cannot arrive, because its link is cut or it was lost with its connection.
    #[inline]
    pub(crate) fn is_severed(&self, slot: u32) -> bool {
        let Envelope { from, to, sequence, .. } = self.messages[slot];
        self.network.is_cut(from, to) || self.connections.is_lost(from, to, sequence)
    }

    /// Holds an arriving message if its link is clogged. Returns true if it was held.
    #[cold]
    pub(crate) fn hold_if_clogged(&mut self, slot: u32) -> bool {
        let Envelope { from, to, .. } = self.messages[slot];
        !self.is_severed(slot) && self.interceptor.hold_if_clogged(from, to, slot)
    }

    /// The slots of the held or in-flight messages that match `selector`, ignoring its `nth` field.
    pub(crate) fn matching_in_flight(&self, selector: MessageFilter) -> impl Iterator<Item = u32> {
        let scheduled = self.queue.iter().filter_map(|(_, word)| {
            if let ScheduledEvent::Deliver(slot) = ScheduledEvent::unpack(word) { Some(slot) } else { None }
        });
        let slots = scheduled.chain(self.interceptor.held().map(|held| held.slot));
        slots.filter(move |slot| {
            let Envelope { info, from, to, .. } = &self.messages[*slot];
            selector.matches(*from, *to, info) && !self.is_severed(*slot)
        })
    }

    /// Unschedules messages so that the caller can deliver them. Returns how many of them were held.
    pub(crate) fn take_in_flight(&mut self, slots: &[u32]) -> usize {
        self.queue.cancel(
            |word| matches!(ScheduledEvent::unpack(word), ScheduledEvent::Deliver(slot) if slots.contains(&slot)),
        );
        self.interceptor.release_slots(slots)
    }

    /// Removes a message that has reached a cut link or a process that is down, or was lost with its connection.
    pub(crate) fn drop_undeliverable(&mut self, slot: u32) {
        let Envelope { from, to, sequence, sent_step, info, .. } = self.messages[slot];
        let lost = self.connections.is_lost(from, to, sequence);
        let cut = lost || self.network.is_cut(from, to);
        // A message from an earlier connection must not break the current one.
        if !lost {
            self.break_connection(from, to);
        }
        let record_kind = if cut { RecordKind::Severed(info.kind) } else { RecordKind::Missed(info.kind) };
        self.record(to, record_kind, message_detail(from, sent_step, &info));
        self.messages.release(slot);
    }
}

/// The trace record, delay and delivery of a message that no interception affects.
fn default_delivery(outcome: SendOutcome, kind: Kind) -> (RecordKind, Nanos, Delivery) {
    match outcome {
        SendOutcome::Cut => (RecordKind::Cut(kind), 0, Delivery::Dropped),
        SendOutcome::Lost => (RecordKind::Lost(kind), 0, Delivery::Dropped),
        SendOutcome::Arrives { delay, duplicate_delay } => {
            (RecordKind::Sent(kind), delay, Delivery::InFlight { duplicate_delay })
        }
    }
}

/// Packs the message's fields, other than kind and term, into two words for the digest.
fn digest_words(info: &MessageInfo) -> (u64, u64) {
    // A system may report any index, so the addition wraps.
    let encode = |index: Option<Index>| index.map_or(0, |index| index.wrapping_add(1));
    let granted = info.granted.map_or(0, |granted| u64::from(granted) + 1);
    (
        info.prev_log_index << 32 ^ u64::from(info.entries),
        encode(info.acknowledged) << 32 ^ encode(info.commit_index) << 2 ^ granted,
    )
}

/// Encodes a message for the trace. `a` is the acknowledged index, or else `prev_log_index`. `b` is
/// whether a reply is positive; for other messages it is the number of entries.
pub(crate) fn message_detail(peer: NodeId, cause: u32, info: &MessageInfo) -> Detail {
    // Trace readers interpret `a` of a successful reply as the acknowledged index.
    let is_ack = info.kind == Kind::AppendEntriesReply && info.granted == Some(true);
    let a = info.acknowledged.unwrap_or(if is_ack { 0 } else { info.prev_log_index });
    let is_reply = matches!(info.kind, Kind::RequestVoteReply | Kind::AppendEntriesReply);
    let fallback = if is_reply { GRANTED_UNKNOWN } else { u64::from(info.entries) };
    let b = info.granted.map_or(fallback, u64::from);
    Detail { cause, peer, term: info.term, a, b }
}
