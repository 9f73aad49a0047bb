//! Interceptions drop, hold, delay or duplicate exactly the messages that a scenario selects.
//!
//! An action activates an interception, which then applies to every message sent. It selects
//! messages by kind, sender, receiver and term, and affects all matches, only the n-th, or all from
//! the n-th on. Overlapping interceptions all take effect: a message is dropped if any of them
//! drops it, and a held message is released when its last holder ends. A clog also holds messages
//! that were already in flight. Interceptions never affect other messages, because each message's
//! outcome comes from an independent random draw.

use crate::net::stragglers::Stragglers;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Interference, MessageFilter};

/// An active interception.
#[derive(Clone, Copy, Debug)]
struct Interception {
    id: u32,
    selector: MessageFilter,
    interference: Interference,
    /// Whether it also applies to all matches after the n-th.
    includes_later: bool,
    /// How many messages have matched so far.
    match_count: u32,
    /// For each sender, a bitmask of the receivers whose messages it has intercepted.
    intercepted_links: [u64; NodeId::MAX],
}

/// Decides which interceptions count as blocking a link.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockingCriteria {
    /// Delays block a link if they add up to at least this much per round trip.
    pub max_round_trip: Nanos,
    /// Whether interceptions of votes count. Replication needs no votes.
    pub include_votes: bool,
    /// Whether interceptions of core Raft messages count even before they have matched one.
    pub predicted: bool,
}

impl Interception {
    fn new(id: u32, selector: MessageFilter, interference: Interference, includes_later: bool) -> Self {
        Self {
            id,
            selector,
            interference,
            includes_later,
            match_count: 0,
            intercepted_links: [0; NodeId::MAX],
        }
    }

    /// Returns true if it intercepts all future messages of its kind on this link.
    fn covers(&self, from: NodeId, to: NodeId) -> bool {
        let is_between = self.selector.from & from.bit() != 0 && self.selector.to & to.bit() != 0;
        is_between && self.selector.term.is_none() && self.applies_to_all_future()
    }

    /// Returns true if it covers a link, and the system uses its kind of message there. Any other leader
    /// would need votes and entries too, so one such message is evidence for all links.
    fn affects(&self, from: NodeId, to: NodeId, criteria: BlockingCriteria) -> bool {
        let is_used = || criteria.predicted || self.intercepted_links.iter().any(|receivers| *receivers != 0);
        self.covers(from, to)
            && match self.selector.kind {
                None => true,
                Some(Kind::RequestVote | Kind::RequestVoteReply) => criteria.include_votes && is_used(),
                Some(Kind::AppendEntries | Kind::AppendEntriesReply) => is_used(),
                // Systems differ in their use of other kinds, so require a match on this very link.
                Some(_) => self.intercepted_links[from.slot()] & to.bit() != 0,
            }
    }

    fn withholds(&self) -> bool {
        matches!(self.interference, Interference::Drop | Interference::Hold)
    }

    /// Returns true if it applies to the most recent matching message.
    fn applies_to_last_match(&self) -> bool {
        self.selector
            .nth
            .is_none_or(|nth| self.match_count == nth || self.includes_later && self.match_count > nth)
    }

    /// Returns true if it applies to all future matching messages.
    fn applies_to_all_future(&self) -> bool {
        self.selector.nth.is_none_or(|nth| self.includes_later && nth <= self.match_count.saturating_add(1))
    }
}

/// An active clog. It holds every message from the nodes in `from` to the nodes in `to`.
#[derive(Clone, Copy, Debug)]
struct Clog {
    id: u32,
    from: u64,
    to: u64,
}

impl Clog {
    fn is_between(&self, from: NodeId, to: NodeId) -> bool {
        self.from & from.bit() != 0 && self.to & to.bit() != 0
    }
}

/// The combined effect of all interceptions on one message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct InterceptEffect {
    pub dropped: bool,
    pub held: bool,
    /// Overrides the randomly drawn delay.
    pub delay: Option<Nanos>,
    /// If set, a duplicate arrives after this delay.
    pub duplicate_delay: Option<Nanos>,
}

/// A message that is held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HeldMessage {
    holder_ids: Vec<u32>,
    /// The slot of the message.
    pub slot: u32,
    /// How long it travels after its release, in nanoseconds.
    pub delay: Nanos,
}

/// All interceptions of a run.
#[derive(Debug, Default)]
pub(crate) struct Interceptor {
    active: Vec<Interception>,
    clogs: Vec<Clog>,
    pub stragglers: Stragglers,
    /// The IDs of the clogs and interceptions that hold the most recently intercepted message.
    holders: Vec<u32>,
    held: Vec<HeldMessage>,
    /// Set when a link's first message is intercepted, which may make that link count as blocked.
    pub links_changed: bool,
}

impl Interceptor {
    /// Removes everything, for another run.
    pub(crate) fn reset(&mut self) {
        self.active.clear();
        self.clogs.clear();
        self.stragglers.reset();
        self.held.clear();
        self.links_changed = false;
    }

    /// Activates an interception.
    pub(crate) fn begin(&mut self, id: u32, selector: MessageFilter, interference: Interference) {
        self.active.push(Interception::new(id, selector, interference, false));
    }

    /// Activates an interception that applies to the n-th match and all later ones.
    pub(crate) fn begin_from_nth(&mut self, id: u32, selector: MessageFilter, interference: Interference) {
        self.active.push(Interception::new(id, selector, interference, true));
    }

    /// Holds messages from the nodes in `from` to those in `to`, including ones already in flight.
    pub(crate) fn clog(&mut self, id: u32, from: u64, to: u64) {
        self.clogs.push(Clog { id, from, to });
    }

    pub(crate) fn has_no_clogs(&self) -> bool {
        self.clogs.is_empty()
    }

    /// Returns true if no interception or clog is active.
    pub(crate) fn is_idle(&self) -> bool {
        self.active.is_empty() && self.clogs.is_empty()
    }

    /// Returns true if messages can be sent without calling [`Self::intercept`].
    pub(crate) fn can_be_skipped(&self) -> bool {
        self.is_idle() && !self.stragglers.enabled
    }

    /// Applies all active interceptions to an outgoing message and returns their combined effect.
    pub(crate) fn intercept(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> InterceptEffect {
        let mut effect = InterceptEffect { held: self.is_clogged(from, to), ..InterceptEffect::default() };
        for interception in self.active.iter_mut().filter(|rule| rule.selector.matches(from, to, info)) {
            interception.match_count += 1;
            if !interception.applies_to_last_match() {
                continue;
            }
            self.links_changed |= interception.intercepted_links[from.slot()] & to.bit() == 0;
            interception.intercepted_links[from.slot()] |= to.bit();
            match interception.interference {
                Interference::Drop => effect.dropped = true,
                Interference::Hold => {
                    effect.held = true;
                    self.holders.push(interception.id);
                }
                // If several interceptions set a delay, the oldest one wins.
                Interference::Delay(delay) => _ = effect.delay.get_or_insert(delay),
                Interference::Duplicate(delay) => _ = effect.duplicate_delay.get_or_insert(delay),
            }
        }
        self.stragglers.record(info.kind);
        for interference in
            self.stragglers.active.iter_mut().filter_map(|straggler| straggler.intercept(from, to, info))
        {
            effect.dropped |= interference == Interference::Drop;
            if let Interference::Delay(delay) = interference {
                self.links_changed = true;
                effect.delay.get_or_insert(delay);
            }
        }
        effect
    }

    /// Holds the arriving message in `slot` if its link is clogged. Returns true if it was held.
    #[cold]
    pub(crate) fn hold_if_clogged(&mut self, from: NodeId, to: NodeId, slot: u32) -> bool {
        let clogged = self.is_clogged(from, to);
        if clogged {
            self.hold(slot, 0);
        }
        clogged
    }

    /// Returns true if the link is clogged, and stores the IDs of its clogs in `holders`.
    fn is_clogged(&mut self, from: NodeId, to: NodeId) -> bool {
        self.holders.clear();
        self.holders.extend(self.clogs.iter().filter(|clog| clog.is_between(from, to)).map(|clog| clog.id));
        !self.holders.is_empty()
    }

    /// Returns true if one node cannot rely on messages to another: all of them, or all of a kind that the
    /// system uses, are dropped, held or delayed for too long.
    pub(crate) fn severs(&self, from: NodeId, to: NodeId, criteria: BlockingCriteria) -> bool {
        self.blocks(from, to)
            || self.active.iter().any(|rule| rule.withholds() && rule.affects(from, to, criteria))
            || self
                .stragglers
                .active
                .iter()
                .any(|straggler| straggler.severs(from, to, criteria.include_votes))
            || self.long_delay(from, to, criteria).is_some()
    }

    /// The delay of messages from one node to another, if it makes their round trip too long.
    pub(crate) fn long_delay(&self, from: NodeId, to: NodeId, criteria: BlockingCriteria) -> Option<Nanos> {
        let delay = |from, to| {
            let delays = self.active.iter().filter_map(|rule| match rule.interference {
                Interference::Delay(delay) => rule.affects(from, to, criteria).then_some(delay),
                Interference::Drop | Interference::Hold | Interference::Duplicate(_) => None,
            });
            delays.max()
        };
        // Timeouts depend on the whole round trip, so the delay of the reply counts too.
        delay(from, to).filter(|outbound| {
            outbound.saturating_add(delay(to, from).unwrap_or(0)) >= criteria.max_round_trip
        })
    }

    /// Returns true if every message from `from` to `to` is dropped or held.
    pub(crate) fn blocks(&self, from: NodeId, to: NodeId) -> bool {
        self.clogs.iter().any(|clog| clog.is_between(from, to))
            || self
                .active
                .iter()
                .any(|rule| rule.withholds() && rule.selector.kind.is_none() && rule.covers(from, to))
    }

    /// Holds the most recently intercepted message until all of its holders have ended.
    pub(crate) fn hold(&mut self, slot: u32, delay: Nanos) {
        self.held.push(HeldMessage { holder_ids: self.holders.clone(), slot, delay });
    }

    /// If an earlier message on the connection is held, holds this one under the same holders.
    /// Returns true if it was held.
    pub(crate) fn hold_behind(&mut self, slot: u32, is_before: impl Fn(u32) -> bool) -> bool {
        let earlier = self.held.iter().rfind(|held| is_before(held.slot)).map(|held| held.holder_ids.clone());
        self.held.extend(earlier.map(|holder_ids| HeldMessage { holder_ids, slot, delay: 0 }));
        self.held.last().is_some_and(|held| held.slot == slot)
    }

    /// Releases the messages in `slots`, regardless of their holders. Returns how many were held.
    pub(crate) fn release_slots(&mut self, slots: &[u32]) -> usize {
        let before = self.held.len();
        self.held.retain(|held| !slots.contains(&held.slot));
        before - self.held.len()
    }

    /// Releases all messages but keeps the interceptions active. Returns the slots in hold order.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = u32> {
        self.held.drain(..).map(|held| held.slot)
    }

    /// The held messages.
    pub(crate) fn held(&self) -> impl Iterator<Item = &HeldMessage> {
        self.held.iter()
    }

    /// Ends the interception `id`. Returns the messages that are released, in the order in which they were held.
    pub(crate) fn end(&mut self, id: u32) -> Vec<HeldMessage> {
        self.end_matching(|other| other == id)
    }

    /// Ends all interceptions except those in `permanent`. Returns the released messages.
    pub(crate) fn end_all_but(&mut self, permanent: &[u32]) -> Vec<HeldMessage> {
        self.end_matching(|id| !permanent.contains(&id))
    }

    fn end_matching(&mut self, should_end: impl Fn(u32) -> bool) -> Vec<HeldMessage> {
        self.active.retain(|rule| !should_end(rule.id));
        self.stragglers.active.retain(|straggler| !should_end(straggler.id));
        self.clogs.retain(|clog| !should_end(clog.id));
        // A message is released only when its last holder ends.
        self.held.iter_mut().for_each(|held| held.holder_ids.retain(|id| !should_end(*id)));
        let (released, held) =
            std::mem::take(&mut self.held).into_iter().partition(|held| held.holder_ids.is_empty());
        self.held = held;
        released
    }

    /// Ends all holds and clogs and returns their messages. Other interceptions stay active.
    pub(crate) fn release(&mut self) -> Vec<HeldMessage> {
        self.active.retain(|rule| rule.interference != Interference::Hold);
        self.clogs.clear();
        std::mem::take(&mut self.held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: MessageFilter =
        MessageFilter { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };
    const OBSERVED: BlockingCriteria =
        BlockingCriteria { max_round_trip: 100, include_votes: true, predicted: false };

    fn intercept(interceptor: &mut Interceptor, from: u8, to: u8, kind: Kind, term: u64) -> InterceptEffect {
        interceptor.intercept(NodeId(from), NodeId(to), &MessageInfo { kind, term, ..MessageInfo::default() })
    }

    fn slots(released: Vec<HeldMessage>) -> Vec<u32> {
        released.iter().map(|held| held.slot).collect()
    }

    #[test]
    fn selector_filters_by_kind_sender_receiver_and_term() {
        let cases = [
            (ANY, true),
            (MessageFilter { kind: Some(Kind::AppendEntries), ..ANY }, true),
            (MessageFilter { kind: Some(Kind::RequestVote), ..ANY }, false),
            (MessageFilter { from: 0b10, ..ANY }, true),
            (MessageFilter { from: 0b01, ..ANY }, false),
            (MessageFilter { to: 0b01, ..ANY }, true),
            (MessageFilter { to: 0b10, ..ANY }, false),
            (MessageFilter { term: Some(4), ..ANY }, true),
            (MessageFilter { term: Some(5), ..ANY }, false),
        ];
        for (selector, expected) in cases {
            let mut interceptor = Interceptor::default();
            interceptor.begin(1, selector, Interference::Drop);
            assert_eq!(
                intercept(&mut interceptor, 1, 0, Kind::AppendEntries, 4).dropped,
                expected,
                "{selector:?}"
            );
        }
    }

    #[test]
    fn dropping_vote_requests_does_not_sever_replication() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(
            1,
            MessageFilter { kind: Some(Kind::RequestVote), from: 0b1, ..ANY },
            Interference::Drop,
        );
        intercept(&mut interceptor, 0, 1, Kind::RequestVote, 1);
        let replication = BlockingCriteria { include_votes: false, ..OBSERVED };
        let severed = |from, to| {
            let (from, to) = (NodeId(from), NodeId(to));
            (interceptor.severs(from, to, OBSERVED), interceptor.severs(from, to, replication))
        };
        assert_eq!((severed(0, 1), severed(1, 0)), ((true, false), (false, false)));
    }

    #[test]
    fn nth_counts_only_matching_messages() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(
            1,
            MessageFilter { kind: Some(Kind::RequestVote), nth: Some(2), ..ANY },
            Interference::Drop,
        );
        let kinds = [Kind::RequestVote, Kind::AppendEntries, Kind::RequestVote, Kind::RequestVote];
        let dropped = kinds.map(|kind| intercept(&mut interceptor, 0, 1, kind, 1).dropped);
        assert_eq!(dropped, [false, false, true, false]);
    }

    #[test]
    fn begin_from_nth_drops_nth_and_all_later_messages() {
        let nth = |nth| MessageFilter { nth: Some(nth), ..ANY };
        let mut interceptor = Interceptor::default();
        interceptor.begin_from_nth(1, nth(3), Interference::Drop);
        let mut send = || {
            let dropped = intercept(&mut interceptor, 0, 1, Kind::AppendEntries, 1).dropped;
            (dropped, interceptor.blocks(NodeId(0), NodeId(1)))
        };
        assert_eq!([(); 4].map(|()| send()), [(false, false), (false, true), (true, true), (true, true)]);
        assert!(interceptor.severs(NodeId(0), NodeId(1), OBSERVED));
    }

    #[test]
    fn delay_and_duplicate_can_apply_to_the_same_message() {
        let nth = |nth| MessageFilter { nth: Some(nth), ..ANY };
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, nth(2), Interference::Delay(7));
        interceptor.begin(2, nth(2), Interference::Duplicate(9));
        interceptor.begin(3, nth(3), Interference::Duplicate(5));
        let effects = [(); 4].map(|()| intercept(&mut interceptor, 0, 1, Kind::AppendEntries, 0));
        let times = effects.map(|effect| (effect.delay, effect.duplicate_delay));
        assert_eq!(times, [(None, None), (Some(7), Some(9)), (None, Some(5)), (None, None)]);
        assert!(!interceptor.severs(NodeId(0), NodeId(1), OBSERVED), "what is late still comes");
    }

    #[test]
    fn overlapping_interceptions_all_take_effect() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, ANY, Interference::Delay(7));
        interceptor.begin(2, ANY, Interference::Hold);
        interceptor.begin(3, ANY, Interference::Hold);
        let effects = intercept(&mut interceptor, 0, 1, Kind::Other, 0);
        assert_eq!(effects, InterceptEffect { held: true, delay: Some(7), ..InterceptEffect::default() });
        interceptor.hold(10, 7);
        assert_eq!(interceptor.end(2), [], "the other still holds it");
        assert_eq!(slots(interceptor.end(3)), [10]);
        interceptor.begin(4, ANY, Interference::Drop);
        assert!(intercept(&mut interceptor, 0, 1, Kind::Other, 0).dropped, "and it was delayed, too");
    }

    #[test]
    fn clog_holds_in_flight_messages_but_hold_does_not() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, ANY, Interference::Hold);
        interceptor.clog(2, u64::MAX, 0b10);
        let mut is_held = |from, to, slot| interceptor.hold_if_clogged(NodeId(from), NodeId(to), slot);
        assert_eq!((is_held(1, 0, 10), is_held(0, 1, 11)), (false, true));
        assert_eq!(slots(interceptor.end(2)), [11]);
    }

    #[test]
    fn held_messages_are_released_by_end_or_release() {
        let mut interceptor = Interceptor::default();
        for (id, slot) in [(1, 10), (3, 11)] {
            interceptor.begin(id, MessageFilter { term: Some(id.into()), ..ANY }, Interference::Hold);
            assert!(intercept(&mut interceptor, 0, 1, Kind::Other, id.into()).held);
            interceptor.hold(slot, 5);
        }
        assert_eq!(slots(interceptor.end(1)), [10]);
        assert_eq!(slots(interceptor.release()), [11]);
        interceptor.begin(2, ANY, Interference::Drop);
        assert_eq!(interceptor.release(), []);
        assert!(intercept(&mut interceptor, 0, 1, Kind::Other, 0).dropped, "drops stay in force");
        assert!(interceptor.end_all_but(&[]).is_empty() && interceptor.is_idle());
    }
}
