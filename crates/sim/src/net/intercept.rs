//! Interceptions: they drop, hold, delay or duplicate exactly the messages that a scenario picks.
//!
//! An act puts an interception in force, and from then on it applies to every message that is sent. It picks messages
//! by kind, sender, receiver and term, and takes all of these, only the n-th, or all from the n-th on. If several interceptions pick
//! the same message, each of them has its effect: the message is dropped if any of them drops it, and a held message is
//! released when the last interception that holds it has ended. A clog also holds messages that arrive while it is in
//! force. Interceptions do not change the fates of other messages, because each fate is drawn at an address of its own.

use crate::net::stragglers::Stragglers;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Interference, MessagePick};

/// One interception in force.
#[derive(Clone, Copy, Debug)]
struct Interception {
    id: u32,
    pick: MessagePick,
    interference: Interference,
    /// Whether it also takes all messages after the n-th.
    goes_on: bool,
    /// How many messages have matched so far.
    matched: u32,
    /// For each sender, the receivers of the messages that it has taken.
    taken: [u64; NodeId::MAX],
}

/// Decides which interceptions count as blocking a link.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Blocking {
    /// Delays count if they add up to this much in a round trip.
    pub round_trip: Nanos,
    /// Whether interceptions of votes count. Replication needs no votes.
    pub votes: bool,
    /// Whether interceptions of messages that every Raft needs count before they have taken one.
    pub predicted: bool,
}

impl Interception {
    fn new(id: u32, pick: MessagePick, interference: Interference, goes_on: bool) -> Self {
        Self { id, pick, interference, goes_on, matched: 0, taken: [0; NodeId::MAX] }
    }

    /// Returns true if it takes all further messages of its kind on a link.
    fn covers(&self, from: NodeId, to: NodeId) -> bool {
        let is_between = self.pick.from & from.bit() != 0 && self.pick.to & to.bit() != 0;
        is_between && self.pick.term.is_none() && self.takes_the_rest()
    }

    /// Returns true if it covers a link, and the system uses its kind of message there. Any other leader
    /// would need votes and entries too, so one such message is evidence for all links.
    fn affects(&self, from: NodeId, to: NodeId, blocking: Blocking) -> bool {
        let is_used = || blocking.predicted || self.taken.iter().any(|receivers| *receivers != 0);
        self.covers(from, to)
            && match self.pick.kind {
                None => true,
                Some(Kind::RequestVote | Kind::RequestVoteReply) => blocking.votes && is_used(),
                Some(Kind::AppendEntries | Kind::AppendEntriesReply) => is_used(),
                Some(_) => self.taken[from.slot()] & to.bit() != 0,
            }
    }

    fn withholds(&self) -> bool {
        matches!(self.interference, Interference::Drop | Interference::Hold)
    }

    /// Returns true if it takes the message that has matched last.
    fn takes_last(&self) -> bool {
        self.pick.nth.is_none_or(|nth| self.matched == nth || self.goes_on && self.matched > nth)
    }

    /// Returns true if it takes all messages that match from now on.
    fn takes_the_rest(&self) -> bool {
        self.pick.nth.is_none_or(|nth| self.goes_on && nth <= self.matched.saturating_add(1))
    }
}

/// One clog in force. It holds every message from the nodes `from` to the nodes `to`.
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

/// What the interceptions do to a message that is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Judgement {
    /// It is dropped.
    pub dropped: bool,
    /// It is held.
    pub held: bool,
    /// It travels this long, instead of the drawn time.
    pub takes: Option<Nanos>,
    /// A second copy of it travels this long.
    pub copy: Option<Nanos>,
}

/// A message that is held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    by: Vec<u32>,
    /// The slot of the message.
    pub slot: u32,
    /// How long it travels after its release, in nanoseconds.
    pub delay: Nanos,
}

/// All interceptions of a run.
#[derive(Debug, Default)]
pub(crate) struct Interceptor {
    inforce: Vec<Interception>,
    clogs: Vec<Clog>,
    pub stragglers: Stragglers,
    /// The clogs and interceptions that hold the message that was judged last.
    holders: Vec<u32>,
    held: Vec<Held>,
    /// Set when an interception takes its first message on a link, which may make that link count as blocked.
    pub has_news: bool,
}

impl Interceptor {
    /// Removes everything, for another run.
    pub(crate) fn reset(&mut self) {
        self.inforce.clear();
        self.clogs.clear();
        self.stragglers.reset();
        self.held.clear();
        self.has_news = false;
    }

    /// Puts an interception in force.
    pub(crate) fn begin(&mut self, id: u32, pick: MessagePick, interference: Interference) {
        self.inforce.push(Interception::new(id, pick, interference, false));
    }

    /// Puts an interception in force that takes the n-th message and all after it.
    pub(crate) fn begin_and_go_on(&mut self, id: u32, pick: MessagePick, interference: Interference) {
        self.inforce.push(Interception::new(id, pick, interference, true));
    }

    /// Holds messages from the nodes `from` to the nodes `to`, including those that are already on their way.
    pub(crate) fn clog(&mut self, id: u32, from: u64, to: u64) {
        self.clogs.push(Clog { id, from, to });
    }

    /// Returns true if no clog is in force.
    pub(crate) fn is_clear(&self) -> bool {
        self.clogs.is_empty()
    }

    /// Returns true if no interception and no clog is in force.
    pub(crate) fn is_idle(&self) -> bool {
        self.inforce.is_empty() && self.clogs.is_empty()
    }

    /// Returns true if messages can be sent without calling [`Self::judge`].
    pub(crate) fn can_be_skipped(&self) -> bool {
        self.is_idle() && !self.stragglers.enabled
    }

    /// Decides what happens to a message that is sent.
    pub(crate) fn judge(&mut self, from: NodeId, to: NodeId, brief: &MessageInfo) -> Judgement {
        let mut judgement = Judgement { held: self.is_clogged(from, to), ..Judgement::default() };
        for interception in self.inforce.iter_mut().filter(|one| one.pick.matches(from, to, brief)) {
            interception.matched += 1;
            if !interception.takes_last() {
                continue;
            }
            self.has_news |= interception.taken[from.slot()] & to.bit() == 0;
            interception.taken[from.slot()] |= to.bit();
            match interception.interference {
                Interference::Drop => judgement.dropped = true,
                Interference::Hold => {
                    judgement.held = true;
                    self.holders.push(interception.id);
                }
                Interference::Delay(takes) => _ = judgement.takes.get_or_insert(takes),
                Interference::Duplicate(takes) => _ = judgement.copy.get_or_insert(takes),
            }
        }
        self.stragglers.record(brief.kind);
        for how in self.stragglers.active.iter_mut().filter_map(|one| one.judge(from, to, brief)) {
            judgement.dropped |= how == Interference::Drop;
            if let Interference::Delay(takes) = how {
                self.has_news = true;
                judgement.takes.get_or_insert(takes);
            }
        }
        judgement
    }

    /// Holds the message in `slot`, which is about to arrive, if it meets a clog. Returns true if it does.
    #[cold]
    pub(crate) fn stops(&mut self, from: NodeId, to: NodeId, slot: u32) -> bool {
        let stops = self.is_clogged(from, to);
        if stops {
            self.hold(slot, 0);
        }
        stops
    }

    /// Returns true if there are clogs between two nodes. Notes them as the holders of the message that is judged.
    fn is_clogged(&mut self, from: NodeId, to: NodeId) -> bool {
        self.holders.clear();
        self.holders.extend(self.clogs.iter().filter(|clog| clog.is_between(from, to)).map(|clog| clog.id));
        !self.holders.is_empty()
    }

    /// Returns true if one node cannot rely on messages to another: all of them, or all of a kind that the
    /// system uses, are dropped, held or delayed for too long.
    pub(crate) fn severs(&self, from: NodeId, to: NodeId, blocking: Blocking) -> bool {
        self.blocks(from, to)
            || self.inforce.iter().any(|one| one.withholds() && one.affects(from, to, blocking))
            || self.stragglers.active.iter().any(|one| one.severs(from, to, blocking.votes))
            || self.long_delay(from, to, blocking).is_some()
    }

    /// The delay of messages from one node to another, if it makes their round trip too long.
    pub(crate) fn long_delay(&self, from: NodeId, to: NodeId, blocking: Blocking) -> Option<Nanos> {
        let delay = |from, to| {
            let delays = self.inforce.iter().filter_map(|one| match one.interference {
                Interference::Delay(takes) => one.affects(from, to, blocking).then_some(takes),
                Interference::Drop | Interference::Hold | Interference::Duplicate(_) => None,
            });
            delays.max()
        };
        delay(from, to).filter(|out| out.saturating_add(delay(to, from).unwrap_or(0)) >= blocking.round_trip)
    }

    /// Returns true if no message at all gets from one node to another.
    pub(crate) fn blocks(&self, from: NodeId, to: NodeId) -> bool {
        self.clogs.iter().any(|clog| clog.is_between(from, to))
            || self
                .inforce
                .iter()
                .any(|one| one.withholds() && one.pick.kind.is_none() && one.covers(from, to))
    }

    /// Holds the message that was judged last until everything that holds it has ended.
    pub(crate) fn hold(&mut self, slot: u32, delay: Nanos) {
        self.held.push(Held { by: self.holders.clone(), slot, delay });
    }

    /// Holds a message that has to wait for an earlier one, if that one is held. The same acts hold both then. Returns
    /// true if it is so.
    pub(crate) fn hold_behind(&mut self, slot: u32, is_before: impl Fn(u32) -> bool) -> bool {
        let earlier = self.held.iter().rfind(|held| is_before(held.slot)).map(|held| held.by.clone());
        self.held.extend(earlier.map(|by| Held { by, slot, delay: 0 }));
        self.held.last().is_some_and(|held| held.slot == slot)
    }

    /// Lets go of the messages in these slots, whatever holds them. Returns how many were held.
    pub(crate) fn let_out(&mut self, slots: &[u32]) -> usize {
        let before = self.held.len();
        self.held.retain(|held| !slots.contains(&held.slot));
        before - self.held.len()
    }

    /// Lets go of all messages, and stays in force. Returns their slots, in the order in which they were held.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = u32> {
        self.held.drain(..).map(|held| held.slot)
    }

    /// The held messages.
    pub(crate) fn held(&self) -> impl Iterator<Item = &Held> {
        self.held.iter()
    }

    /// Ends the interception `id`. Returns the messages that are released, in the order in which they were held.
    pub(crate) fn end(&mut self, id: u32) -> Vec<Held> {
        self.end_those(|other| other == id)
    }

    /// Ends all interceptions except these. Returns the messages that are released.
    pub(crate) fn end_all_but(&mut self, standing: &[u32]) -> Vec<Held> {
        self.end_those(|id| !standing.contains(&id))
    }

    fn end_those(&mut self, ends: impl Fn(u32) -> bool) -> Vec<Held> {
        self.inforce.retain(|one| !ends(one.id));
        self.stragglers.active.retain(|one| !ends(one.id));
        self.clogs.retain(|clog| !ends(clog.id));
        self.held.iter_mut().for_each(|held| held.by.retain(|by| !ends(*by)));
        let (released, held) =
            std::mem::take(&mut self.held).into_iter().partition(|held| held.by.is_empty());
        self.held = held;
        released
    }

    /// Releases all held messages and ends everything that holds messages. Other interceptions stay in force.
    pub(crate) fn release(&mut self) -> Vec<Held> {
        self.inforce.retain(|one| one.interference != Interference::Hold);
        self.clogs.clear();
        std::mem::take(&mut self.held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: MessagePick = MessagePick { kind: None, from: u64::MAX, to: u64::MAX, term: None, nth: None };
    const OBSERVED: Blocking = Blocking { round_trip: 100, votes: true, predicted: false };

    fn judge(interceptor: &mut Interceptor, from: u8, to: u8, kind: Kind, term: u64) -> Judgement {
        interceptor.judge(NodeId(from), NodeId(to), &MessageInfo { kind, term, ..MessageInfo::default() })
    }

    fn slots(released: Vec<Held>) -> Vec<u32> {
        released.iter().map(|held| held.slot).collect()
    }

    #[test]
    fn every_part_of_a_pick_narrows_it() {
        let picks = [
            (ANY, true),
            (MessagePick { kind: Some(Kind::AppendEntries), ..ANY }, true),
            (MessagePick { kind: Some(Kind::RequestVote), ..ANY }, false),
            (MessagePick { from: 0b10, ..ANY }, true),
            (MessagePick { from: 0b01, ..ANY }, false),
            (MessagePick { to: 0b01, ..ANY }, true),
            (MessagePick { to: 0b10, ..ANY }, false),
            (MessagePick { term: Some(4), ..ANY }, true),
            (MessagePick { term: Some(5), ..ANY }, false),
        ];
        for (pick, picked) in picks {
            let mut interceptor = Interceptor::default();
            interceptor.begin(1, pick, Interference::Drop);
            assert_eq!(judge(&mut interceptor, 1, 0, Kind::AppendEntries, 4).dropped, picked, "{pick:?}");
        }
    }

    #[test]
    fn a_server_whose_requests_for_votes_are_lost_can_follow() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(
            1,
            MessagePick { kind: Some(Kind::RequestVote), from: 0b1, ..ANY },
            Interference::Drop,
        );
        judge(&mut interceptor, 0, 1, Kind::RequestVote, 1);
        let replication = Blocking { votes: false, ..OBSERVED };
        let severed = |from, to| {
            let (from, to) = (NodeId(from), NodeId(to));
            (interceptor.severs(from, to, OBSERVED), interceptor.severs(from, to, replication))
        };
        assert_eq!((severed(0, 1), severed(1, 0)), ((true, false), (false, false)));
    }

    #[test]
    fn the_nth_is_counted_among_those_that_match() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(
            1,
            MessagePick { kind: Some(Kind::RequestVote), nth: Some(2), ..ANY },
            Interference::Drop,
        );
        let kinds = [Kind::RequestVote, Kind::AppendEntries, Kind::RequestVote, Kind::RequestVote];
        let dropped = kinds.map(|kind| judge(&mut interceptor, 0, 1, kind, 1).dropped);
        assert_eq!(dropped, [false, false, true, false]);
    }

    #[test]
    fn all_from_the_nth_on_are_taken() {
        let nth = |nth| MessagePick { nth: Some(nth), ..ANY };
        let mut interceptor = Interceptor::default();
        interceptor.begin_and_go_on(1, nth(3), Interference::Drop);
        let mut send = || {
            let dropped = judge(&mut interceptor, 0, 1, Kind::AppendEntries, 1).dropped;
            (dropped, interceptor.blocks(NodeId(0), NodeId(1)))
        };
        assert_eq!([(); 4].map(|()| send()), [(false, false), (false, true), (true, true), (true, true)]);
        assert!(interceptor.severs(NodeId(0), NodeId(1), OBSERVED));
    }

    #[test]
    fn a_message_may_be_late_and_come_twice_at_once() {
        let nth = |nth| MessagePick { nth: Some(nth), ..ANY };
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, nth(2), Interference::Delay(7));
        interceptor.begin(2, nth(2), Interference::Duplicate(9));
        interceptor.begin(3, nth(3), Interference::Duplicate(5));
        let judged = [(); 4].map(|()| judge(&mut interceptor, 0, 1, Kind::AppendEntries, 0));
        let times = judged.map(|judgement| (judgement.takes, judgement.copy));
        assert_eq!(times, [(None, None), (Some(7), Some(9)), (None, Some(5)), (None, None)]);
        assert!(!interceptor.severs(NodeId(0), NodeId(1), OBSERVED), "what is late still comes");
    }

    #[test]
    fn each_interception_does_what_it_is_there_for_whichever_came_first() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, ANY, Interference::Delay(7));
        interceptor.begin(2, ANY, Interference::Hold);
        interceptor.begin(3, ANY, Interference::Hold);
        let judged = judge(&mut interceptor, 0, 1, Kind::Other, 0);
        assert_eq!(judged, Judgement { held: true, takes: Some(7), ..Judgement::default() });
        interceptor.hold(10, 7);
        assert_eq!(interceptor.end(2), [], "the other still holds it");
        assert_eq!(slots(interceptor.end(3)), [10]);
        interceptor.begin(4, ANY, Interference::Drop);
        assert!(judge(&mut interceptor, 0, 1, Kind::Other, 0).dropped, "and it was delayed, too");
    }

    #[test]
    fn a_clog_holds_what_arrives_and_a_hold_does_not() {
        let mut interceptor = Interceptor::default();
        interceptor.begin(1, ANY, Interference::Hold);
        interceptor.clog(2, u64::MAX, 0b10);
        let mut stops = |from, to, slot| interceptor.stops(NodeId(from), NodeId(to), slot);
        assert_eq!((stops(1, 0, 10), stops(0, 1, 11)), (false, true));
        assert_eq!(slots(interceptor.end(2)), [11]);
    }

    #[test]
    fn what_is_held_is_released_by_its_own_end_or_all_at_once() {
        let mut interceptor = Interceptor::default();
        for (id, slot) in [(1, 10), (3, 11)] {
            interceptor.begin(id, MessagePick { term: Some(id.into()), ..ANY }, Interference::Hold);
            assert!(judge(&mut interceptor, 0, 1, Kind::Other, id.into()).held);
            interceptor.hold(slot, 5);
        }
        assert_eq!(slots(interceptor.end(1)), [10]);
        assert_eq!(slots(interceptor.release()), [11]);
        interceptor.begin(2, ANY, Interference::Drop);
        assert_eq!(interceptor.release(), []);
        assert!(judge(&mut interceptor, 0, 1, Kind::Other, 0).dropped, "drops stay in force");
        assert!(interceptor.end_all_but(&[]).is_empty() && interceptor.is_idle());
    }
}
