//! Explains a leadership transfer (thesis §3.10): its request, its TimeoutNow, and why it does not complete.

use crate::recording::tape::{receives, sends};
use crate::why::format::{occasion, votes};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::types::NodeId;
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::Record;
use whitewater_sim::words::Transferred;

const TRANSFER: &str = "thesis §3.10";

impl Slice<'_> {
    /// Adds the last request for a transfer to this target that the node at this position has received.
    pub(super) fn transfer_request(&mut self, to: NodeId, place: usize) {
        let node = self.record(place).node;
        let is = |record: &Record| record.node == node && record.event() == TraceEvent::TransferAsked { to };
        if let Some((asked, _)) = self.records(0, place + 1).rfind(|(_, record)| is(record)) {
            self.admin_request(asked);
        }
    }

    /// Adds the sending of a TimeoutNow.
    pub(super) fn timeout_now(&mut self, priority: Priority, sent: usize) {
        let Record { node, peer, .. } = *self.record(sent);
        let text = format!("{node} sends TimeoutNow to transfer leadership to {peer}");
        self.tell_of(priority, sent, "", (Topic::Transfer, text));
    }

    pub(super) fn stuck_transfer(&mut self, since: usize) {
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
    pub(super) fn removed_target(&mut self, request: usize) {
        let Record { node, peer, .. } = *self.record(request);
        let (film, before) = (self.film, self.film.before(request));
        let is_voter = |moment| votes(film.frame(node, moment).members, peer);
        let removed = self.steps_of(node).find(|moment| *moment > before && !is_voter(*moment));
        if let Some(moment) = removed.filter(|_| is_voter(before)) {
            let used = self.sourced(node, film.frame(node, moment).members, moment);
            let text = format!("{node} removes transfer target {peer} from the voters: it adopts {used}");
            self.tell(Priority::REQUEST_OBSTACLE, node, moment, TRANSFER, (Topic::Configuration, text));
        }
    }

    /// The target must start an election at once, and voters must treat it as a transfer.
    fn takes_over(&mut self, arrival: usize, target: NodeId) {
        let (film, order) = (self.film, self.record(arrival));
        let Some(sent) = film.tape().sender(arrival) else { return };
        self.timeout_now(Priority::STUCK_TRANSFER_STEP, sent);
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
        self.tell_of(Priority::STUCK_TRANSFER_STEP, arrival, TRANSFER, (Topic::Vote, text));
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
}
