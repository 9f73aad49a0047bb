//! Interceptions: scripted faults that drop, hold, delay or duplicate exactly the messages that a
//! scenario selects.
//!
//! A scenario action activates an interception, which is then matched against every message sent.
//! An interception selects messages by kind, sender, receiver and term. It affects all matches,
//! only the n-th match, or all matches from the n-th on.
//!
//! Overlapping interceptions all take effect: a message is dropped if any interception drops it,
//! and a held message is released when the last interception that holds it ends. A clog (a stalled
//! link) also holds messages that were already in flight.
//!
//! Interceptions never affect unselected messages, because each message's outcome comes from an
//! independent random draw.

use crate::net::client_filters::ClientFilters;
use crate::net::late_messages::LateMessageFaults;
use crate::net::tally::Tally;
use crate::sightings::Sightings;
use whitewater_check::observe::{Kind, MessageInfo, Observation};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Interference, MessageFilter};

/// An active rule that drops, holds, delays or duplicates the messages that match a filter.
#[derive(Clone, Copy, Debug)]
struct Interception {
    id: u32,
    filter: MessageFilter,
    interference: Interference,
    /// Whether the interception also applies to every match after the filter's n-th match.
    includes_later_matches: bool,
    /// Whether it stands for a cut link, which drops packets and not messages.
    is_cut: bool,
    tally: Tally,
    /// For each sender, a bitmask of the receivers to which at least one message has been intercepted.
    intercepted_links: [u64; NodeId::MAX],
}

/// The criteria that decide whether the active interceptions make a link unusable for Raft.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkBlockingCriteria<'a> {
    /// The state of each node. A filter with a term blocks a link only while its sender is stuck at that term.
    pub states: &'a [Observation],
    /// A link counts as blocked if scripted delays add up to at least this many nanoseconds per round
    /// trip.
    pub max_round_trip: Nanos,
    /// Whether intercepting RequestVote messages or their replies blocks a link. Log replication works
    /// without votes.
    pub include_votes: bool,
    /// Whether an interception of RequestVote or AppendEntries traffic blocks a link even before the
    /// interception has matched a message.
    pub block_before_first_match: bool,
    /// Whether the links are ordered connections, on which one held message blocks all later ones.
    pub is_ordered: bool,
}

impl Interception {
    fn blocks_link(&self, from: NodeId, to: NodeId) -> bool {
        self.drops_or_holds()
            && self.filter.kind.is_none()
            && self.filter.term.is_none()
            && self.covers_link(from, to)
    }

    fn new(id: u32, filter: MessageFilter, interference: Interference, includes_later_matches: bool) -> Self {
        Self {
            id,
            filter,
            interference,
            includes_later_matches,
            is_cut: false,
            tally: Tally::default(),
            intercepted_links: [0; NodeId::MAX],
        }
    }

    /// Returns true if this interception applies to all future messages of its kind and term that node `from`
    /// sends to node `to`.
    fn covers_link(&self, from: NodeId, to: NodeId) -> bool {
        let matches_link = self.filter.from & from.bit() != 0 && self.filter.to & to.bit() != 0;
        matches_link && self.applies_to_all_future()
    }

    /// Returns true if this interception covers the link and selects a message kind that the system
    /// needs there. Every leader needs RequestVote and AppendEntries, so for those kinds a match on any
    /// link shows that the kind is needed on all links.
    fn disrupts_link(&self, from: NodeId, to: NodeId, criteria: LinkBlockingCriteria<'_>) -> bool {
        let is_kind_in_use = || {
            criteria.block_before_first_match
                || self.intercepted_links.iter().any(|receivers| *receivers != 0)
        };
        // A pre-vote has the next term, and does not make its sender enter that term.
        let is_term_in_use = |term| {
            let own_term = criteria.states.get(from.slot()).map(|state| state.term);
            is_kind_in_use()
                && own_term.is_some_and(|own_term| (own_term..=own_term.saturating_add(1)).contains(&term))
        };
        self.covers_link(from, to)
            && self.filter.term.is_none_or(is_term_in_use)
            && match self.filter.kind {
                None => true,
                Some(Kind::RequestVote | Kind::RequestVoteReply) => {
                    criteria.include_votes && is_kind_in_use()
                }
                Some(Kind::AppendEntries | Kind::AppendEntriesReply) => is_kind_in_use(),
                // Systems differ in how they use other message kinds, so require that a message has matched on this
                // particular link.
                Some(_) => self.intercepted_links[from.slot()] & to.bit() != 0,
            }
    }

    fn drops_or_holds(&self) -> bool {
        matches!(self.interference, Interference::Drop | Interference::Hold)
    }

    /// Returns true if this interception applies to the most recent matching message, given the
    /// filter's `nth` setting.
    fn applies_to_last_match(&self) -> bool {
        self.filter.nth.is_none_or(|nth| {
            self.tally.matched == nth || self.includes_later_matches && self.tally.matched > nth
        })
    }

    /// Returns true if this interception applies to all future matching messages.
    fn applies_to_all_future(&self) -> bool {
        self.filter
            .nth
            .is_none_or(|nth| self.includes_later_matches && nth <= self.tally.matched.saturating_add(1))
    }
}

/// A fault that stalls links: every message from a node in bitmask `from` to a node in bitmask `to`
/// is held back until the fault ends.
#[derive(Clone, Copy, Debug)]
struct LinkStall {
    id: u32,
    from: u64,
    to: u64,
}

impl LinkStall {
    fn covers_link(&self, from: NodeId, to: NodeId) -> bool {
        self.from & from.bit() != 0 && self.to & to.bit() != 0
    }
}

/// The combined effect of all interceptions on one message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct InterceptionResult {
    pub dropped: bool,
    pub cut: bool,
    pub held: bool,
    /// Overrides the randomly drawn delay.
    pub delay: Option<Nanos>,
    /// Whether slow links add to that delay. They do not if it is for this message alone, as in a recorded run.
    pub is_base_delay: bool,
    /// If set, a duplicate arrives after this delay.
    pub duplicate_delay: Option<Nanos>,
}

/// A message that a scripted hold fault or a stalled link is holding back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HeldMessage {
    holding_fault_ids: Vec<u32>,
    /// The message's index in `Environment::messages`.
    pub slot: u32,
    /// The message's network delay after it is released, in nanoseconds.
    pub delay: Nanos,
}

/// The active scripted message faults of a run, and the messages that those faults hold back.
#[derive(Debug, Default)]
pub(crate) struct Interceptor {
    active_interceptions: Vec<Interception>,
    link_stalls: Vec<LinkStall>,
    pub late_message_faults: LateMessageFaults,
    pub client_filters: ClientFilters,
    pub sightings: Sightings,
    /// Set once the run has a trigger on a message or a filter for clients. Other runs test only this.
    pub is_watching: bool,
    /// The IDs of the faults (link stalls and hold rules) that hold the last intercepted message.
    last_holding_fault_ids: Vec<u32>,
    held_messages: Vec<HeldMessage>,
    /// Set when a message is intercepted on a link for the first time, because the link may then count
    /// as blocked.
    pub has_new_intercepted_link: bool,
    /// Set if messages need the slow path for another reason than an interception, which spares the fast one a test.
    pub is_always_needed: bool,
}

impl Interceptor {
    /// Removes all interceptions and held messages, in preparation for another run.
    pub(crate) fn reset(&mut self) {
        self.active_interceptions.clear();
        self.link_stalls.clear();
        self.late_message_faults.reset();
        self.client_filters = ClientFilters::default();
        self.sightings = Sightings::default();
        self.is_watching = false;
        self.held_messages.clear();
        self.has_new_intercepted_link = false;
        self.is_always_needed = false;
    }

    /// Starts fault `id`, which drops, holds, delays or duplicates the messages that match `filter`.
    pub(crate) fn begin_interception(&mut self, id: u32, filter: MessageFilter, interference: Interference) {
        self.active_interceptions.push(Interception::new(id, filter, interference, false));
    }

    /// Starts fault `id`, which cuts the links from the nodes in `from` to those in `to`.
    pub(crate) fn begin_cut(&mut self, id: u32, from: u64, to: u64) {
        let filter = MessageFilter { kind: None, from, to, term: None, nth: None };
        self.active_interceptions
            .push(Interception { is_cut: true, ..Interception::new(id, filter, Interference::Drop, false) });
    }

    pub(crate) fn has_cut(&self) -> bool {
        self.active_interceptions.iter().any(|interception| interception.is_cut)
    }

    pub(crate) fn cuts(&self, from: NodeId, to: NodeId) -> bool {
        self.active_interceptions
            .iter()
            .any(|interception| interception.is_cut && interception.covers_link(from, to))
    }

    /// Activates an interception that applies to the n-th matching message and all later matches.
    pub(crate) fn intercept_from_nth_match(
        &mut self,
        id: u32,
        filter: MessageFilter,
        interference: Interference,
    ) {
        self.active_interceptions.push(Interception::new(id, filter, interference, true));
    }

    /// Starts holding back messages from the nodes in `from` to the nodes in `to`, including messages
    /// already in flight.
    pub(crate) fn begin_link_stall(&mut self, id: u32, from: u64, to: u64) {
        self.link_stalls.push(LinkStall { id, from, to });
    }

    pub(crate) fn has_no_link_stalls(&self) -> bool {
        self.link_stalls.is_empty()
    }

    /// Returns true if no interception is active and no link is clogged (stalled).
    pub(crate) fn is_idle(&self) -> bool {
        self.active_interceptions.is_empty() && self.link_stalls.is_empty()
    }

    /// Returns true if messages can be sent without calling [`Self::intercept`].
    pub(crate) fn can_skip_interception(&self) -> bool {
        self.is_idle() && !self.is_always_needed
    }

    /// Applies all active interceptions to an outgoing message and returns their combined effect.
    pub(crate) fn intercept(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> InterceptionResult {
        let mut effect =
            InterceptionResult { held: self.is_link_stalled(from, to), ..InterceptionResult::default() };
        for interception in &mut self.active_interceptions {
            if !interception.tally.count(&interception.filter, from, to, info)
                || !interception.applies_to_last_match()
            {
                continue;
            }
            self.has_new_intercepted_link |= interception.intercepted_links[from.slot()] & to.bit() == 0;
            interception.intercepted_links[from.slot()] |= to.bit();
            match interception.interference {
                Interference::Drop if interception.is_cut => effect.cut = true,
                Interference::Drop => effect.dropped = true,
                Interference::Hold => {
                    effect.held = true;
                    self.last_holding_fault_ids.push(interception.id);
                }
                Interference::Delay(delay) if effect.delay.is_none() => {
                    effect.delay = Some(delay);
                    effect.is_base_delay =
                        interception.filter.nth.is_none() || interception.includes_later_matches;
                }
                Interference::Duplicate(delay) if effect.duplicate_delay.is_none() => {
                    effect.duplicate_delay = Some(delay)
                }
                // If several interceptions set a delay, the oldest one wins.
                Interference::Delay(_) | Interference::Duplicate(_) => {
                    interception.tally.is_overruled = true;
                    continue;
                }
            }
            interception.tally.affect();
        }
        for interception in &mut self.active_interceptions {
            interception.tally.settle(interception.interference, effect.dropped);
        }
        self.late_message_faults.record_sent_kind(info.kind);
        for interference in self
            .late_message_faults
            .active_faults
            .iter_mut()
            .filter_map(|late_message_fault| late_message_fault.intercept(from, to, info))
        {
            effect.dropped |= interference == Interference::Drop;
            if let Interference::Delay(delay) = interference {
                self.has_new_intercepted_link = true;
                effect.delay.get_or_insert(delay);
            }
        }
        effect
    }

    /// The IDs of the interceptions and late-message faults that selected the message which was last passed
    /// to [`Self::intercept`].
    pub(crate) fn faults_affecting_last_message(
        &self,
        from: NodeId,
        to: NodeId,
        info: &MessageInfo,
    ) -> impl Iterator<Item = u32> {
        let interceptions = self.active_interceptions.iter().filter(move |interception| {
            interception.filter.matches(from, to, info) && interception.applies_to_last_match()
        });
        let late_message_faults =
            self.late_message_faults.active_faults.iter().filter(move |fault| fault.selects(from, to, info));
        interceptions.map(|interception| interception.id).chain(late_message_faults.map(|fault| fault.id))
    }

    /// What the active interception or late-message fault `id` has seen.
    pub(crate) fn tally(&self, id: u32) -> &Tally {
        let interceptions = self.active_interceptions.iter().map(|fault| (fault.id, &fault.tally));
        let late_message_faults =
            self.late_message_faults.active_faults.iter().map(|fault| (fault.id, &fault.tally));
        interceptions
            .chain(late_message_faults)
            .chain(self.client_filters.active.iter().map(|filter| (filter.id, &filter.tally)))
            .find(|(other, _)| *other == id)
            .expect("the fault is active")
            .1
    }

    /// Returns true if the interception `id` selects one message, and has had it.
    pub(crate) fn is_spent(&self, id: u32) -> bool {
        self.active_interceptions.iter().any(|fault| {
            fault.id == id
                && !fault.includes_later_matches
                && fault.filter.nth.is_some_and(|nth| fault.tally.matched >= nth)
        }) || self.client_filters.active.iter().any(|filter| filter.id == id && filter.is_spent())
    }

    /// Holds back the arriving message in `slot` if its link is stalled. Returns true if it was held.
    #[cold]
    pub(crate) fn hold_if_stalled(&mut self, from: NodeId, to: NodeId, slot: u32) -> bool {
        let is_stalled = self.is_link_stalled(from, to);
        if is_stalled {
            self.hold(slot, 0);
        }
        is_stalled
    }

    /// Returns true if the link is stalled. Stores the IDs of the responsible faults in
    /// `last_holding_fault_ids`.
    fn is_link_stalled(&mut self, from: NodeId, to: NodeId) -> bool {
        self.last_holding_fault_ids.clear();
        self.last_holding_fault_ids.extend(
            self.link_stalls.iter().filter(|stall| stall.covers_link(from, to)).map(|stall| stall.id),
        );
        !self.last_holding_fault_ids.is_empty()
    }

    /// Returns true if the link between the two nodes is unusable for Raft: all messages, or all
    /// messages of a kind that the system needs, are dropped, held or delayed for too long.
    #[inline]
    pub(crate) fn makes_link_unusable(
        &self,
        from: NodeId,
        to: NodeId,
        criteria: LinkBlockingCriteria<'_>,
    ) -> bool {
        // The recovery check asks this for every link after each step, and mostly no fault is left.
        let has_faults = !self.is_idle() || !self.late_message_faults.active_faults.is_empty();
        has_faults && self.any_fault_disrupts_link(from, to, criteria)
    }

    fn any_fault_disrupts_link(&self, from: NodeId, to: NodeId, criteria: LinkBlockingCriteria<'_>) -> bool {
        self.blocks_all_messages(from, to)
            || self.active_interceptions.iter().any(|interception| {
                interception.drops_or_holds() && interception.disrupts_link(from, to, criteria)
                    || criteria.is_ordered
                        && interception.interference == Interference::Hold
                        && interception.intercepted_links[from.slot()] & to.bit() != 0
            })
            || self.late_message_faults.active_faults.iter().any(|late_message_fault| {
                late_message_fault.makes_link_unusable(from, to, criteria.include_votes)
            })
            || self.has_excessive_delay(from, to, criteria)
    }

    /// Returns true if messages from `from` to `to` are delayed, as part of a round trip that reaches
    /// `criteria.max_round_trip`.
    #[inline]
    pub(crate) fn has_excessive_delay(
        &self,
        from: NodeId,
        to: NodeId,
        criteria: LinkBlockingCriteria<'_>,
    ) -> bool {
        let is_too_slow = |a, b| self.round_trip_delay(a, b, criteria) >= criteria.max_round_trip;
        self.delays(from, to, criteria).next().is_some() && (is_too_slow(from, to) || is_too_slow(to, from))
    }

    /// The longest scripted delay of a request from `from` to `to`, plus that of a reply.
    pub(crate) fn round_trip_delay(
        &self,
        from: NodeId,
        to: NodeId,
        criteria: LinkBlockingCriteria<'_>,
    ) -> Nanos {
        // A message of any other kind may be a request or a reply.
        let longest_delay = |from, to, excluded: [Kind; 2]| {
            self.longest_delay(from, to, criteria, |kind| !excluded.contains(&kind))
        };
        let request_delay = longest_delay(from, to, [Kind::RequestVoteReply, Kind::AppendEntriesReply]);
        request_delay.saturating_add(longest_delay(to, from, [Kind::RequestVote, Kind::AppendEntries]))
    }

    /// The longest scripted delay from `from` to `to` of the kinds that `is_included` accepts.
    fn longest_delay(
        &self,
        from: NodeId,
        to: NodeId,
        criteria: LinkBlockingCriteria<'_>,
        is_included: impl Fn(Kind) -> bool,
    ) -> Nanos {
        let mut longest = 0;
        for (filter, delay) in self.delays(from, to, criteria) {
            if filter.kind.is_none_or(&is_included) {
                longest = delay.max(longest);
            }
            // The oldest filter that selects a message sets its delay.
            if filter.kind.is_none() && filter.term.is_none() {
                break;
            }
        }
        longest
    }

    /// The scripted delays of the messages from `from` to `to` that the system needs, oldest first.
    fn delays(
        &self,
        from: NodeId,
        to: NodeId,
        criteria: LinkBlockingCriteria<'_>,
    ) -> impl Iterator<Item = (&MessageFilter, Nanos)> {
        self.active_interceptions.iter().filter_map(move |interception| match interception.interference {
            Interference::Delay(delay) => {
                interception.disrupts_link(from, to, criteria).then_some((&interception.filter, delay))
            }
            Interference::Drop | Interference::Hold | Interference::Duplicate(_) => None,
        })
    }

    /// Returns true if a fault may affect any message from `from` to `to`.
    pub(crate) fn may_affect_link(&self, from: NodeId, to: NodeId) -> bool {
        // A late message may isolate either of its endpoints, so such a fault can affect any link.
        !self.late_message_faults.active_faults.is_empty()
            || self.link_stalls.iter().any(|stall| stall.covers_link(from, to))
            || self
                .active_interceptions
                .iter()
                .any(|Interception { filter, .. }| filter.from & from.bit() != 0 && filter.to & to.bit() != 0)
    }

    /// Returns true if every message from `from` to `to` is dropped or held.
    pub(crate) fn blocks_all_messages(&self, from: NodeId, to: NodeId) -> bool {
        self.link_stalls.iter().any(|stall| stall.covers_link(from, to))
            || self.active_interceptions.iter().any(|interception| interception.blocks_link(from, to))
    }

    /// Returns true if a connection between two nodes is blocked in either direction, and counts that as an effect.
    pub(crate) fn block_connection(&mut self, a: NodeId, b: NodeId) -> bool {
        self.block_link(a, b) | self.block_link(b, a)
    }

    /// Like [`Self::block_connection`], for one direction.
    pub(crate) fn block_link(&mut self, from: NodeId, to: NodeId) -> bool {
        for interception in &mut self.active_interceptions {
            interception.tally.has_blocked_connection |= interception.blocks_link(from, to);
        }
        self.blocks_all_messages(from, to)
    }

    /// Holds back the most recently intercepted message until all interceptions that hold the message
    /// have ended.
    pub(crate) fn hold(&mut self, slot: u32, delay: Nanos) {
        self.held_messages.push(HeldMessage {
            holding_fault_ids: self.last_holding_fault_ids.clone(),
            slot,
            delay,
        });
    }

    /// If an earlier message on the same connection is held, holds the message in `slot` until the same
    /// interceptions end. Returns true if the message in `slot` was held.
    pub(crate) fn hold_behind_earlier_message(
        &mut self,
        slot: u32,
        is_predecessor: impl Fn(u32) -> bool,
    ) -> bool {
        let earlier_message_fault_ids = self
            .held_messages
            .iter()
            .rfind(|held_message| is_predecessor(held_message.slot))
            .map(|held_message| held_message.holding_fault_ids.clone());
        self.held_messages.extend(earlier_message_fault_ids.map(|holding_fault_ids| HeldMessage {
            holding_fault_ids,
            slot,
            delay: 0,
        }));
        self.held_messages.last().is_some_and(|held_message| held_message.slot == slot)
    }

    /// Releases the messages in `slots`, even if their interceptions are still active. Returns how many
    /// of the messages were being held.
    pub(crate) fn release_messages(&mut self, slots: &[u32]) -> usize {
        let old_len = self.held_messages.len();
        self.held_messages.retain(|held_message| !slots.contains(&held_message.slot));
        old_len - self.held_messages.len()
    }

    /// Releases all held messages but keeps the interceptions active. Returns the messages' slots in
    /// the order in which the messages were held.
    pub(crate) fn drain_held_slots(&mut self) -> impl Iterator<Item = u32> {
        self.held_messages.drain(..).map(|held_message| held_message.slot)
    }

    pub(crate) fn held_messages(&self) -> impl Iterator<Item = &HeldMessage> {
        self.held_messages.iter()
    }

    /// Ends the faults with the selected IDs. Returns the released messages, in the order in which they were held.
    pub(crate) fn end_interceptions(&mut self, should_end: impl Fn(u32) -> bool) -> Vec<HeldMessage> {
        self.active_interceptions.retain(|interception| !should_end(interception.id));
        self.late_message_faults
            .active_faults
            .retain(|late_message_fault| !should_end(late_message_fault.id));
        self.link_stalls.retain(|stall| !should_end(stall.id));
        // A message is released only when the last interception that holds the message ends.
        self.held_messages
            .iter_mut()
            .for_each(|held_message| held_message.holding_fault_ids.retain(|id| !should_end(*id)));
        let (released, still_held) = std::mem::take(&mut self.held_messages)
            .into_iter()
            .partition(|held_message| held_message.holding_fault_ids.is_empty());
        self.held_messages = still_held;
        released
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY_MESSAGE: MessageFilter =
        MessageFilter { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };
    const OBSERVED_TRAFFIC_CRITERIA: LinkBlockingCriteria = LinkBlockingCriteria {
        is_ordered: false,
        states: &[],
        max_round_trip: 100,
        include_votes: true,
        block_before_first_match: false,
    };

    fn intercept(
        interceptor: &mut Interceptor,
        from: u8,
        to: u8,
        kind: Kind,
        term: u64,
    ) -> InterceptionResult {
        interceptor.intercept(NodeId(from), NodeId(to), &MessageInfo { kind, term, ..MessageInfo::default() })
    }

    fn released_slots(released: Vec<HeldMessage>) -> Vec<u32> {
        released.iter().map(|held_message| held_message.slot).collect()
    }

    #[test]
    fn interception_matches_messages_by_kind_sender_receiver_and_term() {
        let cases = [
            (ANY_MESSAGE, true),
            (MessageFilter { kind: Some(Kind::AppendEntries), ..ANY_MESSAGE }, true),
            (MessageFilter { kind: Some(Kind::RequestVote), ..ANY_MESSAGE }, false),
            (MessageFilter { from: 0b10, ..ANY_MESSAGE }, true),
            (MessageFilter { from: 0b01, ..ANY_MESSAGE }, false),
            (MessageFilter { to: 0b01, ..ANY_MESSAGE }, true),
            (MessageFilter { to: 0b10, ..ANY_MESSAGE }, false),
            (MessageFilter { term: Some(4), ..ANY_MESSAGE }, true),
            (MessageFilter { term: Some(5), ..ANY_MESSAGE }, false),
        ];
        for (filter, expected) in cases {
            let mut interceptor = Interceptor::default();
            interceptor.begin_interception(1, filter, Interference::Drop);
            assert_eq!(
                intercept(&mut interceptor, 1, 0, Kind::AppendEntries, 4).dropped,
                expected,
                "{filter:?}"
            );
        }
    }

    #[test]
    fn dropping_vote_requests_leaves_link_usable_for_replication() {
        let mut interceptor = Interceptor::default();
        interceptor.begin_interception(
            1,
            MessageFilter { kind: Some(Kind::RequestVote), from: 0b1, ..ANY_MESSAGE },
            Interference::Drop,
        );
        intercept(&mut interceptor, 0, 1, Kind::RequestVote, 1);
        let replication_criteria = LinkBlockingCriteria { include_votes: false, ..OBSERVED_TRAFFIC_CRITERIA };
        let is_link_unusable = |from, to| {
            let (from, to) = (NodeId(from), NodeId(to));
            (
                interceptor.makes_link_unusable(from, to, OBSERVED_TRAFFIC_CRITERIA),
                interceptor.makes_link_unusable(from, to, replication_criteria),
            )
        };
        assert_eq!((is_link_unusable(0, 1), is_link_unusable(1, 0)), ((true, false), (false, false)));
    }

    #[test]
    fn dropping_second_vote_request_ignores_other_message_kinds() {
        let mut interceptor = Interceptor::default();
        interceptor.begin_interception(
            1,
            MessageFilter { kind: Some(Kind::RequestVote), nth: Some(2), ..ANY_MESSAGE },
            Interference::Drop,
        );
        let kinds = [Kind::RequestVote, Kind::AppendEntries, Kind::RequestVote, Kind::RequestVote];
        let dropped = kinds.map(|kind| intercept(&mut interceptor, 0, 1, kind, 1).dropped);
        assert_eq!(dropped, [false, false, true, false]);
    }

    #[test]
    fn drop_starting_at_third_message_also_drops_all_later_messages() {
        let nth_message_filter = |nth| MessageFilter { nth: Some(nth), ..ANY_MESSAGE };
        let mut interceptor = Interceptor::default();
        interceptor.intercept_from_nth_match(1, nth_message_filter(3), Interference::Drop);
        let mut send_one_message = || {
            let dropped = intercept(&mut interceptor, 0, 1, Kind::AppendEntries, 1).dropped;
            (dropped, interceptor.blocks_all_messages(NodeId(0), NodeId(1)))
        };
        assert_eq!(
            [(); 4].map(|()| send_one_message()),
            [(false, false), (false, true), (true, true), (true, true)]
        );
        assert!(interceptor.makes_link_unusable(NodeId(0), NodeId(1), OBSERVED_TRAFFIC_CRITERIA));
    }

    #[test]
    fn delay_and_duplicate_can_apply_to_the_same_message() {
        let nth_message_filter = |nth| MessageFilter { nth: Some(nth), ..ANY_MESSAGE };
        let mut interceptor = Interceptor::default();
        interceptor.begin_interception(1, nth_message_filter(2), Interference::Delay(7));
        interceptor.begin_interception(2, nth_message_filter(2), Interference::Duplicate(9));
        interceptor.begin_interception(3, nth_message_filter(3), Interference::Duplicate(5));
        let effects = [(); 4].map(|()| intercept(&mut interceptor, 0, 1, Kind::AppendEntries, 0));
        let delays = effects.map(|effect| (effect.delay, effect.duplicate_delay));
        assert_eq!(delays, [(None, None), (Some(7), Some(9)), (None, Some(5)), (None, None)]);
        assert!(
            !interceptor.makes_link_unusable(NodeId(0), NodeId(1), OBSERVED_TRAFFIC_CRITERIA),
            "what is late still comes"
        );
    }

    #[test]
    fn overlapping_message_interceptions_all_apply_to_the_same_message() {
        let mut interceptor = Interceptor::default();
        interceptor.begin_interception(1, ANY_MESSAGE, Interference::Delay(7));
        interceptor.begin_interception(2, ANY_MESSAGE, Interference::Hold);
        interceptor.begin_interception(3, ANY_MESSAGE, Interference::Hold);
        let effects = intercept(&mut interceptor, 0, 1, Kind::Other, 0);
        assert_eq!(
            effects,
            InterceptionResult {
                held: true,
                delay: Some(7),
                is_base_delay: true,
                ..InterceptionResult::default()
            }
        );
        interceptor.hold(10, 7);
        assert_eq!(interceptor.end_interceptions(|id| id == 2), [], "the other still holds it");
        assert_eq!(released_slots(interceptor.end_interceptions(|id| id == 3)), [10]);
        interceptor.begin_interception(4, ANY_MESSAGE, Interference::Drop);
        assert!(intercept(&mut interceptor, 0, 1, Kind::Other, 0).dropped, "and it was delayed, too");
    }

    #[test]
    fn stalled_link_holds_back_messages_that_were_already_in_flight() {
        let mut interceptor = Interceptor::default();
        interceptor.begin_interception(1, ANY_MESSAGE, Interference::Hold);
        interceptor.begin_link_stall(2, u64::MAX, 0b10);
        let mut is_held = |from, to, slot| interceptor.hold_if_stalled(NodeId(from), NodeId(to), slot);
        assert_eq!((is_held(1, 0, 10), is_held(0, 1, 11)), (false, true));
        assert_eq!(released_slots(interceptor.end_interceptions(|id| id == 2)), [11]);
    }

    #[test]
    fn held_messages_are_released_when_their_interception_ends() {
        let mut interceptor = Interceptor::default();
        for (id, slot) in [(1, 10), (3, 11)] {
            interceptor.begin_interception(
                id,
                MessageFilter { term: Some(id.into()), ..ANY_MESSAGE },
                Interference::Hold,
            );
            assert!(intercept(&mut interceptor, 0, 1, Kind::Other, id.into()).held);
            interceptor.hold(slot, 5);
        }
        assert_eq!(released_slots(interceptor.end_interceptions(|id| id == 1)), [10]);
        assert_eq!(released_slots(interceptor.end_interceptions(|_| true)), [11]);
        interceptor.begin_interception(2, ANY_MESSAGE, Interference::Drop);
        assert_eq!(interceptor.end_interceptions(|id| id != 2), []);
        assert!(intercept(&mut interceptor, 0, 1, Kind::Other, 0).dropped, "drops stay in force");
        assert!(interceptor.end_interceptions(|_| true).is_empty() && interceptor.is_idle());
    }
}
