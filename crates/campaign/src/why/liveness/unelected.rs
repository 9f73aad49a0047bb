//! Explains why no leader is elected (§5.2, §5.4.1): which nodes are candidates, which are not, and which votes are
//! refused.

use crate::recording::Moment;
use crate::recording::tape::{arrived, left};
use crate::why::elections::Votes;
use crate::why::format::{end, message, ordinal, role, votes, whom};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, What};

/// For each voter and candidate, only this many refusals are checked, from the last one back.
const LOOKED_AT: usize = 20;

/// The votes that one node refused to one candidate.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Refusal {
    /// Whether the node should have granted one of them.
    wrong: bool,
    /// The number of refusals up to that one.
    times: u32,
    candidate: NodeId,
    /// The position in the trace of the wrong refusal, or of the last one.
    place: usize,
}

/// A valid reason to refuse a vote.
enum Reason {
    /// The voter's log is more up-to-date (§5.4.1).
    Log,
    /// The voter has voted for another candidate (§5.2).
    Vote(NodeId),
    /// The request was from an older term, or the voter still hears from a leader (thesis §4.2.3).
    Other,
}

impl Slice<'_> {
    /// Reports everything that keeps a cluster without a leader, after this position of the trace.
    pub(in crate::why) fn unelected(&mut self, since: usize) {
        self.all().for_each(|node| self.waits_for_ever(node));
        self.candidacies(since);
        self.all().for_each(|node| self.put_off(node));
        self.refusals(since);
    }

    /// Reports how many times each node was a candidate.
    fn candidacies(&mut self, since: usize) {
        let origin = self.origin(since);
        let became = |role: Role| move |record: &Record| record.what == What::Became(role);
        let elected = self.records(since, usize::MAX).any(|(_, record)| became(Role::Leader)(record));
        let last = self.film.moments().len().saturating_sub(1);
        for node in self.all().filter(|node| self.film.frame(*node, last).up) {
            let stood = |record: &Record| record.node == node && became(Role::Candidate)(record);
            let times = self.records(since, usize::MAX).filter(|(_, record)| stood(record)).count();
            let place = self.records(since, usize::MAX).rfind(|(_, record)| stood(record));
            match place {
                Some(_) if elected && times == 1 => {}
                Some((place, _)) => {
                    let vain = if elected { "" } else { "; still no leader" };
                    let nth = ordinal(times as u32);
                    let text =
                        (Topic::Vote, format!("{node} starts its {nth} election since {origin}{vain}"));
                    self.tell_of(Priority::FAILED_ELECTION, place, "§5.2", text);
                }
                None if self.is_outsider(node, last) => {}
                None if self.told.iter().any(|told| told.line.broken && told.line.at.node == node) => {}
                None if !elected && self.asks_for_pre_votes(node, since) => {}
                None if self.blocks_election_after_removal(node, since) => {}
                None if !elected
                    && self.leaders(last).iter().all(|(_, of)| *of < self.film.frame(node, last).term) =>
                {
                    let text = match self.is_voter(node) {
                        true => format!("{node} has started no election since {origin}"),
                        false => self.non_voter(node, last),
                    };
                    self.tell(Priority::FAILED_ELECTION, node, last, "§5.2", (Topic::End, text));
                }
                None => {}
            }
        }
    }

    /// A node that asks for pre-votes stands for election only after a majority has promised its vote (thesis §9.6). Reports how
    /// often it has asked, and returns true if it has.
    fn asks_for_pre_votes(&mut self, node: NodeId, since: usize) -> bool {
        let asks = |record: &Record| {
            record.node == node
                && left(record.what).is_some_and(|(kind, _)| kind.standard_name() == "PreVote")
        };
        let steps: BTreeSet<u32> = self
            .records(since, usize::MAX)
            .filter(|(_, record)| asks(record))
            .map(|(_, record)| record.step)
            .collect();
        let last = self.records(since, usize::MAX).rfind(|(_, record)| asks(record));
        let Some((place, _)) = last else { return false };
        let (nth, origin) = (ordinal(steps.len() as u32), self.origin(since));
        let text = format!("{node} starts its {nth} pre-vote since {origin}; none led to an election");
        self.tell_of(Priority::FAILED_ELECTION, place, "thesis §9.6", text);
        true
    }

    /// Returns true if the node votes, according to the members that it uses in the end.
    fn is_voter(&self, node: NodeId) -> bool {
        let last = self.film.moments().len().saturating_sub(1);
        votes(self.film.frame(node, last).members, node)
    }

    /// Returns true if no leader regards the node as a voter or, without a leader, no node does.
    fn is_outsider(&self, node: NodeId, last: Moment) -> bool {
        let leaders = self.leaders(last);
        let mut judges =
            self.all().filter(|it| leaders.is_empty() || leaders.iter().any(|(leader, _)| leader == it));
        let has_voters = self.all().any(|other| self.is_voter(other));
        has_voters
            && !judges.any(|judge| {
                let latest = self.configuration(judge, Index::MAX, last);
                votes(self.film.frame(judge, last).members, node)
                    || latest.is_some_and(|(_, it)| votes(it, node))
            })
    }

    /// A node that does not lead must wait for an election timeout, and a leader for its next heartbeat (§5.2). Reports since when a
    /// node has no timer.
    fn waits_for_ever(&mut self, node: NodeId) {
        let film = self.film;
        let last = film.moments().len().saturating_sub(1);
        let idle = |moment: Moment| {
            let timers = film.timers(node, moment);
            timers.election.is_none() && timers.interval.is_none()
        };
        let frame = film.frame(node, last);
        let alone = frame.role == Role::Leader && self.peers(node, last).next().is_none();
        if !frame.up || alone || !idle(last) || !self.is_voter(node) {
            return;
        }
        let Some(since) = self
            .steps_of(node)
            .rev()
            .take_while(|moment| idle(*moment))
            .filter(|moment| film.event(node, *moment).is_some())
            .last()
            .filter(|since| !self.may_await_numbered_timer(*since))
        else {
            return;
        };
        let then = film.frame(node, since);
        let timer = if then.role == Role::Leader { "heartbeat" } else { "election" };
        let topic = if then.role == Role::Leader { Topic::Election } else { Topic::Vote };
        let text =
            format!("{node} never starts its {timer} timer as {} in term {}", role(then.role), then.term);
        self.accuse(node, since, "§5.2", (topic, text));
    }

    /// Only a message from the leader of the current term, or a granted vote, may restart the election timer (§5.2).
    fn put_off(&mut self, node: NodeId) {
        let film = self.film;
        let wrong = |moment: &Moment| {
            let (before, now) = (film.timers(node, moment.saturating_sub(1)), film.timers(node, *moment));
            let anew = now.election.is_some() && before.election.is_some() && now.election != before.election;
            let Some((_, event)) = film.event(node, *moment).filter(|_| anew) else { return false };
            let (earlier, frame) = (film.frame(node, moment.saturating_sub(1)), film.frame(node, *moment));
            let refused = |(_, record): (usize, &Record)| {
                left(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply)
                    && record.granted() == Some(false)
            };
            // A node that enters a new term may restart its timer.
            let follows = earlier.term == frame.term && frame.role != Role::Leader;
            let stale =
                arrived(event.what) == Some(Kind::AppendEntries) && Term::from(event.term) < frame.term;
            follows && (stale || film.tape().of_step(event.step).any(refused))
        };
        let Some(moment) = self.steps_of(node).rev().find(wrong) else { return };
        let Some((_, event)) = film.event(node, moment) else { return };
        let why = match arrived(event.what) == Some(Kind::RequestVote) {
            true => "rejects it".to_owned(),
            false => format!("is in term {}", film.frame(node, moment).term),
        };
        let text = format!(
            "{node} resets its election timer on {}'s {}, although it {why}",
            event.peer,
            message(event)
        );
        self.accuse(node, moment, "§5.2", text);
    }

    /// Reports refused votes with their number and reason. For each voter this is the candidate that was wrongly
    /// refused, or else the one that was refused most often.
    fn refusals(&mut self, since: usize) {
        let mut refused: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (place, record) in self.records(since, usize::MAX) {
            let reply = left(record.what).is_some_and(|(kind, _)| kind == Kind::RequestVoteReply);
            if reply && record.granted() == Some(false) {
                refused.entry((record.node, record.peer)).or_default().push(place);
            }
        }
        let votes = self.grants(|_| true);
        let mut told: BTreeMap<NodeId, Refusal> = BTreeMap::new();
        for ((voter, candidate), places) in refused {
            let mut nths = (0..places.len()).rev().take(LOOKED_AT);
            let wrong = nths.find(|nth| self.reason(&votes, places[*nth]).is_none());
            let nth = wrong.unwrap_or(places.len() - 1);
            let one =
                Refusal { wrong: wrong.is_some(), times: nth as u32 + 1, candidate, place: places[nth] };
            told.entry(voter).and_modify(|most| *most = one.max(*most)).or_insert(one);
        }
        for (voter, Refusal { times, candidate, place, .. }) in told {
            let text = format!("{voter} denies {candidate} its vote ({} time)", ordinal(times));
            let (own, theirs) = self.logs_at(place);
            let ends = if own.0 == 0 && theirs.0 == 0 {
                "both logs are empty".to_owned()
            } else if own == theirs {
                "the logs are equally up-to-date".to_owned()
            } else {
                format!("its log {}, {candidate}'s {}", end(own), end(theirs))
            };
            let term = self.film.tape().records()[place].term;
            match self.reason(&votes, place) {
                None => {
                    let section = if (theirs.1, theirs.0) > (own.1, own.0) { "§5.4.1" } else { "§5.2" };
                    let text = format!("{text}, although it has cast no other vote in term {term}; {ends}");
                    self.accuse_at(place, section, text);
                }
                Some(Reason::Log) => {
                    self.tell_of(Priority::REFUSED_VOTE, place, "§5.4.1", format!("{text}: {ends}"))
                }
                Some(Reason::Vote(_)) if times == 1 => {}
                Some(Reason::Vote(other)) => {
                    let text = format!("{text}: it voted for {} in term {term}", whom(voter, other));
                    self.tell_of(Priority::REFUSED_VOTE, place, "§5.2", text);
                }
                Some(Reason::Other) => {}
            }
        }
    }

    /// The last entries of the voter's log at the refusal, and of the candidate's log at the request.
    fn logs_at(&self, refusal: usize) -> ((Index, Term), (Index, Term)) {
        let record = self.film.tape().records()[refusal];
        let asked = self.film.tape().event(record.step).and_then(|(place, _)| self.sent_at(place));
        let moment = asked.map_or(self.film.before(refusal), |(_, moment)| moment);
        (self.film.last(record.node, self.film.before(refusal)), self.film.last(record.peer, moment))
    }

    /// Returns the reason why a node may have refused its vote. `None` if there is no valid reason.
    fn reason(&self, votes: &Votes, refusal: usize) -> Option<Reason> {
        let film = self.film;
        let record = film.tape().records()[refusal];
        let (voter, candidate, term) = (record.node, record.peer, Term::from(record.term));
        let step = film.end_of(record.step, voter);
        let Some((place, event)) = film.tape().event(record.step) else { return Some(Reason::Other) };
        let Some((_, asked)) = self.sent_at(place) else { return Some(Reason::Other) };
        if event.what != What::Received(Kind::RequestVote) || Term::from(event.term) < term {
            return Some(Reason::Other);
        }
        let mut given = votes.get(&(voter, term)).into_iter().flatten();
        if let Some((other, _)) = given.find(|(other, place)| *other != candidate && *place < refusal) {
            return Some(Reason::Vote(*other));
        }
        let stored = film.frame(voter, film.before(refusal));
        if let Some(other) =
            stored.stored_vote.filter(|other| stored.stored_term == term && *other != candidate)
        {
            return Some(Reason::Vote(other));
        }
        let newest = |node, moment| self.around(node, moment).into_iter().max();
        let oldest = |node, moment| self.around(node, moment).into_iter().min();
        if newest(voter, step) > oldest(candidate, asked) {
            return Some(Reason::Log);
        }
        let heard = |earlier: &Record| {
            let lately = record.time - earlier.time <= film.patience();
            earlier.node == voter && earlier.what == What::Received(Kind::AppendEntries) && lately
        };
        let mut before = self
            .records(0, place)
            .rev()
            .take_while(|(_, earlier)| record.time - earlier.time <= film.patience());
        before.any(|(_, earlier)| heard(earlier)).then_some(Reason::Other)
    }

    /// What happened at the position from which elections are counted. It is 0 if the run had no settle phase.
    fn origin(&self, since: usize) -> String {
        match self.record(since) {
            _ if since == 0 => "the run began".to_owned(),
            record if record.what == What::Crashed => format!("{}'s crash", record.node),
            record if record.what == What::Became(Role::Leader) => format!("{} was elected", record.node),
            _ => "the faults ended".to_owned(),
        }
    }
}
