//! Explains a read that is never answered on a healthy cluster.

use crate::recording::tape::{is_sent, receives, sends};
use crate::why::format::{kind, occasion};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Slice, Topic};
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, What};

const READ: &str = "thesis §6.4";

impl Slice<'_> {
    pub(in crate::why) fn stuck_read(&mut self, node: NodeId, since: usize) {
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
        self.tell_of(Priority::REQUEST, place, "", (Topic::Start, format!("{node} receives read {read}")));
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
        self.tell_of(Priority::REQUEST_OBSTACLE, round, READ, text);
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
