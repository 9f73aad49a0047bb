//! Explains a membership change, transfer or read that does not complete on a healthy cluster. Follows the
//! request from node to node, and blames the first step that could have advanced it and did not.

use crate::recording::Moment;
use crate::recording::tape::{is_sent, receives, sends};
use crate::why::format::{asked, kind, members, occasion, votes};
use crate::why::quorums::Quorum;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::{Record, What};
use whitewater_sim::words::Transferred;

const TRANSFER: &str = "thesis §3.10";
const READ: &str = "thesis §6.4";

impl Slice<'_> {
    /// Returns true if the stall is a request that does not complete, and a step is blamed for it.
    pub(in crate::why) fn stuck_request(&mut self, last: Moment) -> bool {
        let Some(finding) = self.verdict.stalled.as_ref().filter(|_| !self.has_blame()) else { return false };
        let since = self.film.tape().records().partition_point(|record| record.time < finding.at.time);
        match Stall::of(finding) {
            Stall::Joint => self.stuck_joint(finding.at.node, last),
            Stall::Change => self.stuck_change(since, last),
            Stall::Transfer => self.stuck_transfer(since),
            Stall::Read => self.stuck_read(finding.at.node, since),
            Stall::Recovery | Stall::CatchUp | _ => {}
        }
        self.has_blame()
    }

    /// A leader must append the final configuration once the joint one is committed (§6).
    fn stuck_joint(&mut self, leader: NodeId, last: Moment) {
        let (film, term) = (self.film, self.film.frame(leader, last).term);
        let latest = self.configuration(leader, Index::MAX, last);
        let Some((index, joint)) = latest.filter(|(_, members)| members.is_joint()) else { return };
        self.proposed(leader, index, last);
        self.ask(Claim::Led(leader, term));
        let could = self.steps_of(leader).find(|moment| {
            let frame = film.frame(leader, *moment);
            let commit = frame.commit_index;
            frame.role == Role::Leader
                && commit >= index
                && film.term_at(leader, commit, *moment) == Some(term)
        });
        if let Some(moment) = could {
            let text = format!(
                "{leader} has committed entry {index} ({joint}) as leader of term {term}, but never appends \
                 the final configuration"
            );
            self.accuse(leader, moment, "§6", text);
        }
    }

    /// Adds the line for the administrator's request at this position.
    pub(in crate::why) fn admin_request(&mut self, place: usize) {
        let record = self.record(place);
        if let Some(asked) = asked(record) {
            self.tell_of(215, place, "", (Topic::Start, format!("{} is {asked}", record.node)));
        }
    }

    /// Adds the request that is stuck, and returns its position: the first one accepted after `since`, or an
    /// earlier one that is still open and causes the refusals, or else the last one refused.
    fn open_request(&mut self, what: Administered, refusal: Administered, since: usize) -> Option<usize> {
        let is = |record: &Record| Administered::of(record) == Some(what);
        let (last, newest) = self.records(0, usize::MAX).rfind(|(_, record)| is(record))?;
        let accepted = |(place, record): &(usize, &Record)| is(record) && !self.reports(*place, refusal);
        let ends = [
            Administered::Changed,
            Administered::TransferEnded(Transferred::Done),
            Administered::TransferEnded(Transferred::GaveUp),
        ];
        let own = self.records(0, since).rev().filter(|(_, record)| record.node == newest.node);
        let mut open = own.take_while(|(_, record)| {
            !matches!(record.what, What::Became(_))
                && Administered::of(record).is_none_or(|it| !ends.contains(&it))
        });
        let found = self.records(since, usize::MAX).find(accepted).or_else(|| open.find(accepted));
        let place = found.map_or(last, |(place, _)| place);
        self.admin_request(place);
        Some(place)
    }

    /// Returns true if the step that begins at this position reports this result.
    fn reports(&self, place: usize, result: Administered) -> bool {
        self.film
            .tape()
            .of_step(self.record(place).step)
            .any(|(_, other)| Administered::of(other) == Some(result))
    }

    /// The first position from `since` on at which a leader knows that `peer` has acked `needed` of its log.
    fn caught_up(&self, peer: NodeId, since: usize, needed: impl Fn(Moment) -> Index) -> Option<usize> {
        let (leader, before) = (self.record(since).node, self.film.before(since));
        let acked = self.copies(leader, self.film.frame(leader, before).term, before);
        if acked.iter().any(|(by, index)| *by == peer && *index >= needed(before)) {
            return Some(since);
        }
        let ack = self.records(since, usize::MAX).find(|(place, record)| {
            (record.node, record.peer, record.granted()) == (leader, peer, Some(true))
                && receives(record, "AppendEntries reply")
                && record.event().log_index() >= needed(self.film.before(*place))
        });
        ack.map(|(place, _)| place)
    }

    fn stuck_change(&mut self, since: usize, last: Moment) {
        let Some(place) = self.open_request(Administered::ChangeAsked, Administered::ChangeRefused, since)
        else {
            return;
        };
        let (film, request) = (self.film, self.record(place));
        let (leader, wanted) = (request.node, Administered::members(request));
        let frame = film.frame(leader, last);
        self.ask(Claim::Led(leader, frame.term));
        let latest = self.configuration(leader, Index::MAX, last).map_or(0, |(index, _)| index);
        if frame.members.is_joint() {
            return self.stuck_joint(leader, last);
        } else if latest > frame.commit_index || frame.role != Role::Leader {
            return self.proposed(leader, latest.max(1), last);
        }
        let used = self.sourced(leader, frame.members, last);
        let commit = |moment| film.frame(leader, moment).commit_index;
        let learners = members(wanted.voters & frame.members.learners);
        let ready: Option<Vec<usize>> = learners.map(|peer| self.caught_up(peer, place, commit)).collect();
        let Some(ready) = ready else { return };
        if self.reports(place, Administered::ChangeRefused) {
            let text =
                format!("{leader} rejects the membership change and stays at {used}, which is committed");
            self.accuse_at(place, "§6", text);
        } else if frame.members != wanted {
            let text =
                format!("{leader} could continue the change to {wanted} from here on, but stays at {used}");
            let committed = film.reel(leader).since(last, |frame| frame.commit_index >= latest);
            let committed = committed.and_then(|moment| film.event(leader, moment)).map(|(place, _)| place);
            self.accuse_at(ready.into_iter().chain(committed).fold(place, usize::max), "§6", text);
        }
    }

    fn stuck_transfer(&mut self, since: usize) {
        let refusal = Administered::TransferEnded(Transferred::Refused);
        let Some(place) = self.open_request(Administered::TransferAsked, refusal, since) else { return };
        let Record { node: leader, peer: target, .. } = *self.record(place);
        self.removed_target(place);
        let later = self.records(place, usize::MAX);
        let mut orders = later.filter(|(_, record)| record.peer == leader && receives(record, "TimeoutNow"));
        if let Some((arrival, _)) = orders.next() {
            return self.takes_over(arrival, target);
        }
        let last_index = |moment| self.film.frame(leader, moment).last_index;
        if self.reports(place, refusal) {
            self.accuse_at(place, TRANSFER, format!("{leader} rejects the leadership transfer to {target}"));
        } else if let Some(ready) = self.caught_up(target, place, last_index) {
            let text = format!("{leader} sends no TimeoutNow, although {target} has acked its whole log");
            self.accuse_at(ready, TRANSFER, text);
        }
    }

    /// Adds the step in which the target of the transfer requested at this position stopped being a voter.
    pub(in crate::why) fn removed_target(&mut self, request: usize) {
        let Record { node, peer, .. } = *self.record(request);
        let (film, before) = (self.film, self.film.before(request));
        let is_voter = |moment| votes(film.frame(node, moment).members, peer);
        let removed = self.steps_of(node).find(|moment| *moment > before && !is_voter(*moment));
        if let Some(moment) = removed.filter(|_| is_voter(before)) {
            let used = self.sourced(node, film.frame(node, moment).members, moment);
            let text = format!("{node} removes transfer target {peer} from the voters: it adopts {used}");
            self.tell(214, node, moment, TRANSFER, (Topic::Configuration, text));
        }
    }

    /// The target must start an election at once, and voters must treat it as a transfer.
    fn takes_over(&mut self, arrival: usize, target: NodeId) {
        let (film, order) = (self.film, self.record(arrival));
        let Some(sent) = film.tape().sender(arrival) else { return };
        self.timeout_now(212, sent);
        if order.node != target {
            let text = format!("{} sends TimeoutNow to {} instead of {target}", order.peer, order.node);
            return self.accuse_at(sent, TRANSFER, (Topic::Transfer, text));
        }
        let term = film.frame(target, film.end_of(order.step, target)).term;
        if term <= order.term.into() {
            let polls = film.tape().of_step(order.step).any(|(_, record)| sends(record, "PreVote"));
            let what = if polls { "a pre-vote instead of an election" } else { "no election" };
            return self.accuse_at(arrival, TRANSFER, format!("{target} starts {what}{}", occasion(order)));
        }
        let text = format!("{target} starts an election for term {term}{}", occasion(order));
        self.tell_of(212, arrival, TRANSFER, (Topic::Vote, text));
        let ignored = self.records(arrival, usize::MAX).find(|(_, record)| {
            (record.peer, record.term.into()) == (target, term)
                && receives(record, "RequestVote")
                && film.frame(record.node, film.end_of(record.step, record.node)).term < term
                && !film.tape().of_step(record.step).any(|(_, reply)| reply.granted() == Some(true))
        });
        if let Some((place, record)) = ignored {
            let text = format!(
                "{} stays with its leader{}: the request is not marked as a transfer, or the mark is ignored",
                record.node,
                occasion(record)
            );
            self.accuse_at(place, TRANSFER, text);
        }
    }

    fn stuck_read(&mut self, node: NodeId, since: usize) {
        let own = |from| self.records(from, usize::MAX).filter(move |(_, record)| record.node == node);
        let unanswered = own(since).find(|(place, read)| {
            let answers = |reply: &Record| {
                reply.what == What::Replied && reply.event().request() == read.event().request()
            };
            read.what == What::Requested && !own(*place).any(|(_, reply)| answers(reply))
        });
        let Some((place, read)) = unanswered.and_then(|(place, read)| Some((place, read.event().request()?)))
        else {
            return;
        };
        self.tell_of(215, place, "", (Topic::Start, format!("{node} receives read {read}")));
        let leads = self.film.frame(node, self.film.before(place)).role == Role::Leader;
        let asked = if leads { Some(place) } else { self.forwarded(place, usize::MAX) };
        let Some(asked) = asked else {
            return self.accuse_at(place, READ, format!("{node} neither serves nor forwards read {read}"));
        };
        let request = self.record(asked);
        if let Some(replied) = self.read_index(asked, usize::MAX).filter(|_| !leads) {
            let mut later = self.records(replied, usize::MAX).map(|(place, _)| place);
            let arrival =
                later.find(|place| self.film.tape().sender(*place) == Some(replied)).unwrap_or(place);
            let text =
                format!("{node} does not serve read {read}{} or later", occasion(self.record(arrival)));
            return self.accuse_at(arrival, READ, text);
        }
        let what = if leads { format!("read {read}") } else { format!("{node}'s {}", kind(request)) };
        self.unanswered_read(asked, &what);
    }

    /// A leader must start a quorum check for a read, and reply when it succeeds.
    fn unanswered_read(&mut self, asked: usize, what: &str) {
        let Record { node, step, .. } = *self.record(asked);
        let mut replies = self.records(asked, usize::MAX).filter(|(_, reply)| {
            let request = || self.film.tape().event(reply.cause).map(|(_, request)| request.cause);
            reply.node == node && matches!(reply.what, What::Received(_)) && request() == Some(step)
        });
        if let Some((place, _)) = replies.find(|(place, _)| self.is_confirmed(asked, *place)) {
            self.accuse_at(place, READ, format!("{node} has heard from a quorum but never answers {what}"));
        } else if !self.film.tape().of_step(step).any(|(_, record)| matches!(record.what, What::Sent(_))) {
            if let Some(round) = self.open_round(asked) {
                return self.unrepeated_round(round, asked, what);
            }
            self.accuse_at(
                asked,
                READ,
                format!("{node} starts no quorum check for {what} and never answers it"),
            );
        }
    }

    /// The position of the last Heartbeat that a leader sent in its term before a read arrived, if no quorum
    /// had replied to the Heartbeats of that step. The read may wait for that quorum check to end.
    fn open_round(&self, asked: usize) -> Option<usize> {
        let node = self.record(asked).node;
        let frame = self.film.frame(node, self.film.before(asked));
        let own = |from| {
            let records = self.records(from, asked);
            records.filter(move |(_, it)| it.node == node && Term::from(it.term) == frame.term)
        };
        let (round, sent) = own(0).rfind(|(_, record)| sends(record, "Heartbeat"))?;
        let replies = own(round).filter(|(_, reply)| {
            let request = || self.film.tape().event(reply.cause).map(|(_, request)| request.cause);
            receives(reply, "HeartbeatReply") && request() == Some(sent.step)
        });
        let heard = replies.fold(node.bit(), |set, (_, reply)| set | reply.peer.bit());
        (!self.is_quorum(Quorum::Commit, frame.members, heard)).then_some(round)
    }

    /// Messages may be lost, so a leader must repeat a quorum check that a read waits for.
    fn unrepeated_round(&mut self, round: usize, asked: usize, what: &str) {
        let (tape, Record { node, step, .. }) = (self.film.tape(), *self.record(round));
        let text = format!("{node} sends a Heartbeat that no quorum has answered when {what} arrives");
        self.tell_of(214, round, READ, text);
        let mut later = self
            .records(asked, usize::MAX)
            .filter(|(_, record)| record.node == node)
            .take_while(|(_, record)| !matches!(record.what, What::Became(_) | What::Crashed));
        // A system may have several timers. One that sends nothing is not its heartbeat timer.
        let beats = |record: &Record| {
            record.what == What::Interval && tape.of_step(record.step).any(|(_, it)| is_sent(it))
        };
        let Some((timer, _)) = later.find(|(_, record)| beats(record)) else { return };
        if !self.records(asked, usize::MAX).any(|(_, it)| it.node == node && sends(it, "Heartbeat")) {
            let text = format!(
                "{node} does not repeat the Heartbeat of step {step} on this or any later timer, and never \
                 answers {what}"
            );
            self.accuse_at(timer, READ, text);
        }
    }
}
