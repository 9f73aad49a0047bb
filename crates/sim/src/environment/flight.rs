//! The flight of a message, from the step that sends it until it arrives or is lost.
//!
//! First the checks see the message. Then the network and the interceptions decide its fate, and only a message that
//! will arrive needs an envelope. The envelope holds a brief of the message. The message itself is stored in
//! `payloads`.

use crate::environment::Environment;
use crate::net::intercept::Judgement;
use crate::net::network::Fate;
use crate::net::payloads::Sent;
use crate::queue::event::Scheduled;
use crate::record::trace::{Detail, UNTOLD, What};
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::plan::MessagePick;

/// How many messages may be on their way at once. A run with more is given up.
pub(crate) const MOST_IN_FLIGHT: usize = 1 << 18;

/// How many slots for messages a run may use. The limit above ends a run between two steps, so only a step that does
/// not end reaches this one.
pub(crate) const MOST_SENT: u32 = 4 * MOST_IN_FLIGHT as u32;

/// A message on its way.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Envelope {
    /// What the message says, in brief. After delivery the slot's memory still holds the entries, so they still count.
    pub brief: MessageInfo,
    pub from: NodeId,
    pub to: NodeId,
    /// The number of the message on its link.
    pub number: u32,
    /// The step that sent it.
    pub sent_in: u32,
    /// Whether this is the second copy of a duplicated message.
    pub copy: bool,
}

/// What happens to a message that is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    /// It never arrives.
    Ended,
    /// It arrives. If `copy` is set, a second copy arrives after that time.
    Flies { copy: Option<Nanos> },
    /// It waits until all interceptions that hold it have ended.
    Held,
}

impl Environment {
    /// Sends a message: shows it to the checks and decides its fate. `ready` is the slot of its envelope if it has one
    /// already. Returns the slots under which the caller must store the contents, or `None` if the message is lost.
    #[inline(never)]
    pub(crate) fn send(
        &mut self,
        from: NodeId,
        to: NodeId,
        brief: &MessageInfo,
        ready: Option<u32>,
    ) -> Option<Sent> {
        let at = self.at(from);
        if self.checked {
            self.checks.sent(at, to, brief);
            self.checks.sends_commit_index(at, brief);
        }
        let (fate, number) = self.network.send(from, to, brief);
        let (what, delay, way) = match self.interceptor.can_be_skipped() && self.story.is_none() {
            true => undisturbed(fate, brief.kind),
            false => self.disturbed(from, to, brief, fate),
        };
        let (what, delay, way) = match self.connections.exist() {
            false => (what, delay, way),
            true => self.send_in_order((from, to), number, brief.kind, (what, delay, way)),
        };
        let ends = u64::from(from.0) << 16 | u64::from(to.0) << 8 | brief.kind.row() as u64;
        self.digest.absorb(delay << 24 | ends, brief.term << 32 | u64::from(number));
        let (a, b) = content(brief);
        self.digest.absorb(a, b);
        self.trace.note(at, what, message_detail(to, at.step, brief));
        if self.contents.are_wanted() {
            self.keep_message(brief);
        }
        if way == Way::Ended {
            ready.into_iter().for_each(|slot| self.messages.release(slot));
            return None;
        }
        let slot = ready.unwrap_or_else(|| self.envelope(from, to, brief));
        (self.messages[slot].number, self.messages[slot].copy) = (number, false);
        let copy = match way {
            Way::Flies { copy } => {
                self.schedule(delay, Scheduled::Deliver(slot));
                copy
            }
            Way::Held => {
                self.interceptor.hold(slot, delay);
                None
            }
            Way::Ended => None,
        };
        Some(Sent { slot, copy: copy.map(|delay| self.fly_copy(slot, delay)) })
    }

    /// Decides the fate of a message when interceptions are in force, and records it in the story if there is one.
    #[cold]
    fn disturbed(&mut self, from: NodeId, to: NodeId, brief: &MessageInfo, fate: Fate) -> (What, Nanos, Way) {
        let judgement = self.interceptor.judge(from, to, brief);
        if let Some(story) = &mut self.story {
            story.sends(from, to, brief, fate, judgement != Judgement::default());
        }
        let Judgement { dropped, held, takes, copy: doubled } = judgement;
        if dropped {
            return (What::Dropped(brief.kind), 0, Way::Ended);
        }
        let (delay, copy) = match (fate, takes) {
            (Fate::Cut, _) | (Fate::Lost, None) => return undisturbed(fate, brief.kind),
            (Fate::Lost | Fate::Arrives { .. }, Some(takes)) => (takes, doubled),
            (Fate::Arrives { delay, copy }, None) => (delay, doubled.or(copy)),
        };
        match held {
            true => (What::Held(brief.kind), delay, Way::Held),
            false => (What::Sent(brief.kind), delay, Way::Flies { copy }),
        }
    }

    /// Creates an envelope for a message. Returns its slot.
    #[inline]
    pub(crate) fn envelope(&mut self, from: NodeId, to: NodeId, brief: &MessageInfo) -> u32 {
        let slot = self.messages.claim();
        let sent_in = self.processes[from.slot()].step;
        let envelope = &mut self.messages[slot];
        let held = u64::from(envelope.brief.entries);
        self.entries = self.entries.saturating_add(brief.entries.into()).saturating_sub(held);
        (envelope.brief, envelope.from, envelope.to, envelope.sent_in) = (*brief, from, to, sent_in);
        slot
    }

    /// Sends a second copy of a message. Returns its slot.
    #[inline(never)]
    fn fly_copy(&mut self, slot: u32, delay: Nanos) -> u32 {
        let copy = self.copy(slot);
        self.schedule(delay, Scheduled::Deliver(copy));
        copy
    }

    /// Creates the envelope of a second copy of a message. Returns its slot.
    pub(crate) fn copy(&mut self, slot: u32) -> u32 {
        let Envelope { brief, from, to, number, sent_in, .. } = self.messages[slot];
        let copy = self.envelope(from, to, &brief);
        (self.messages[copy].number, self.messages[copy].copy) = (number, true);
        self.messages[copy].sent_in = sent_in;
        copy
    }

    /// Returns true if a message cannot arrive, because its link is cut or it was lost with its connection.
    #[inline]
    pub(crate) fn is_severed(&self, slot: u32) -> bool {
        let Envelope { from, to, number, .. } = self.messages[slot];
        self.network.is_cut(from, to) || self.connections.lost(from, to, number)
    }

    /// Holds a message that is about to arrive, if it meets a clog. Returns true if it does.
    #[cold]
    pub(crate) fn meets_clog(&mut self, slot: u32) -> bool {
        let Envelope { from, to, .. } = self.messages[slot];
        !self.is_severed(slot) && self.interceptor.stops(from, to, slot)
    }

    /// The messages that an act picks among those that are held or on their way, by their slots. `nth` does not count.
    pub(crate) fn under_way(&self, pick: MessagePick) -> impl Iterator<Item = u32> {
        let flying = self.queue.iter().filter_map(|(_, word)| {
            if let Scheduled::Deliver(slot) = Scheduled::of_word(word) { Some(slot) } else { None }
        });
        let all = flying.chain(self.interceptor.held().map(|held| held.slot));
        all.filter(move |slot| {
            let Envelope { brief, from, to, .. } = &self.messages[*slot];
            pick.matches(*from, *to, brief) && !self.is_severed(*slot)
        })
    }

    /// Takes messages off their way. The caller lets them arrive. Returns how many of them were held.
    pub(crate) fn pull_out(&mut self, slots: &[u32]) -> usize {
        self.queue.cancel(
            |word| matches!(Scheduled::of_word(word), Scheduled::Deliver(slot) if slots.contains(&slot)),
        );
        self.interceptor.let_out(slots)
    }

    /// Removes a message that has reached a cut link or a process that is down, or was lost with its connection.
    pub(crate) fn end_of_way(&mut self, slot: u32) {
        let Envelope { from, to, number, sent_in, brief, .. } = self.messages[slot];
        let lost = self.connections.lost(from, to, number);
        let cut = lost || self.network.is_cut(from, to);
        if !lost {
            self.break_behind(from, to);
        }
        let what = if cut { What::Severed(brief.kind) } else { What::Missed(brief.kind) };
        self.note(to, what, message_detail(from, sent_in, &brief));
        self.messages.release(slot);
    }
}

/// The fate of a message that no interception affects.
fn undisturbed(fate: Fate, kind: Kind) -> (What, Nanos, Way) {
    match fate {
        Fate::Cut => (What::Cut(kind), 0, Way::Ended),
        Fate::Lost => (What::Lost(kind), 0, Way::Ended),
        Fate::Arrives { delay, copy } => (What::Sent(kind), delay, Way::Flies { copy }),
    }
}

/// What a message says besides its kind and term, as two words for the digest.
fn content(brief: &MessageInfo) -> (u64, u64) {
    // A system may report any index, so the addition wraps.
    let counted = |index: Option<Index>| index.map_or(0, |index| index.wrapping_add(1));
    let granted = brief.granted.map_or(0, |granted| u64::from(granted) + 1);
    (
        brief.prev_log_index << 32 ^ u64::from(brief.entries),
        counted(brief.acknowledged) << 32 ^ counted(brief.commit_index) << 2 ^ granted,
    )
}

/// The details of a message for the trace. `a` is the acknowledged index, or the index before the entries. `b` tells
/// whether a reply is positive; for other messages it is the number of entries.
pub(crate) fn message_detail(peer: NodeId, cause: u32, brief: &MessageInfo) -> Detail {
    // Readers take the index of a positive reply for the acknowledged one.
    let is_ack = brief.kind == Kind::AppendEntriesReply && brief.granted == Some(true);
    let a = brief.acknowledged.unwrap_or(if is_ack { 0 } else { brief.prev_log_index });
    let is_reply = matches!(brief.kind, Kind::RequestVoteReply | Kind::AppendEntriesReply);
    let otherwise = if is_reply { UNTOLD } else { u64::from(brief.entries) };
    let b = brief.granted.map_or(otherwise, u64::from);
    Detail { cause, peer, term: brief.term, a, b }
}
