//! Explains a read on a follower (thesis §6.4). The follower asks the leader for a read index, and serves the
//! read once it has applied that index.

use crate::recording::tape::{arrived, is_sent};
use crate::why::format::{kind, occasion, role};
use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::Record;

const SECTION: &str = "thesis §6.4";

impl Slice<'_> {
    /// Explains the read that arrived at `received` and was served at `place`.
    pub(in crate::why) fn read_as_follower(&mut self, received: usize, place: usize, text: &str) {
        let (film, read) = (self.film, self.record(place));
        let (node, index) = (read.node, read.event().log_index());
        let exchange =
            self.forwarded(received, place).and_then(|asked| Some((asked, self.read_index(asked, place)?)));
        let Some((asked, replied)) = exchange else {
            let text = format!("{text}{}", self.without_read_index(received, place));
            return self.accuse_at(place, self.read_section(), (Topic::Read, text));
        };
        let leader = self.record(asked).node;
        let served = (Topic::Read, format!("{text} after {leader}'s {}", kind(self.record(replied))));
        self.tell_of(Priority::SERVED_READ, place, SECTION, served);
        if self.all().all(|other| self.highest_commit(other, received) <= index) {
            let is_reported =
                self.verdict.found().any(|it| it.property == Property::FreshReads && it.at.step == read.step);
            if is_reported && !self.is_confirmed(asked, replied) && !self.may_answer_earlier(asked, replied) {
                let text = format!(
                    "{leader} sends {node} a read index without confirming its leadership with a quorum"
                );
                self.accuse_at(replied, SECTION, (Topic::Read, text));
            }
            return;
        }
        let frame = film.frame(leader, film.before(asked));
        let commit = frame.commit_index;
        self.ask(Claim::Led(leader, frame.term));
        let request =
            format!("{leader} receives {node}'s {} (commitIndex {commit})", kind(self.record(asked)));
        self.tell_of(Priority::READ_MESSAGE, asked, "", (Topic::Start, request));
        // Few systems report the index in the reply. The leader's commitIndex is then the best evidence.
        let required =
            Some(self.record(replied).event().log_index()).filter(|sent| *sent > 0).unwrap_or(commit);
        if index < required {
            let text =
                format!("{text} without waiting to apply index {required}, which {leader} had committed");
            return self.accuse_at(place, SECTION, (Topic::Read, text));
        }
        let text =
            format!("{leader} sends {node} a stale read index{}", self.stale_index(asked, replied, commit));
        self.accuse_at(replied, SECTION, (Topic::Read, text));
    }

    /// Returns true if another node is blamed for a read, so that the follower only relied on its reply.
    pub(in crate::why) fn blames_read_index(&self, follower: NodeId) -> bool {
        self.told.iter().any(|it| it.line.broken && it.topic == Topic::Read && it.line.at.node != follower)
    }

    /// Returns true if the leader still owed the follower a reply to a request before the one at `asked`.
    fn may_answer_earlier(&self, asked: usize, replied: usize) -> bool {
        let count = |place| {
            let key = |it: &Record| (it.node, it.peer, it.term, it.what.message(), is_sent(it));
            self.records(0, place).filter(|(_, it)| key(it) == key(self.record(place))).count()
        };
        count(asked) > count(replied)
    }

    /// How a follower served a read for which it had no reply, for the end of a sentence.
    fn without_read_index(&self, received: usize, place: usize) -> String {
        let (tape, Record { node, step, .. }) = (self.film.tape(), *self.record(place));
        let frame = self.film.frame(node, self.film.before(place));
        let role = if frame.members.learners & node.bit() == 0 { role(frame.role) } else { "learner" };
        let Some((arrival, event)) = tape.event(step).filter(|_| self.record(received).step != step) else {
            return format!(" locally, as a {role}");
        };
        let is_before_request = |sent| self.forwarded(received, usize::MAX).is_some_and(|asked| asked > sent);
        let age = match tape.sender(arrival) {
            Some(sent) if sent < received => ", which was sent before the read arrived",
            Some(sent) if is_before_request(sent) => {
                ", which was sent before its request for this read was delivered"
            }
            _ => "",
        };
        format!(" as a {role}{}{age}", occasion(event))
    }

    /// Why the read index was stale, for the end of a sentence.
    fn stale_index(&self, asked: usize, replied: usize, commit: Index) -> String {
        let (leader, moment) = (self.record(asked).node, self.film.before(asked));
        let frame = self.film.frame(leader, moment);
        if frame.role != Role::Leader {
            format!(", as a {}", role(frame.role))
        } else if self.film.term_at(leader, commit, moment) != Some(frame.term) {
            format!(": when the request arrived, it had not committed any entry in term {}", frame.term)
        } else if self.is_confirmed(asked, replied) {
            String::new()
        } else {
            " without confirming its leadership with a quorum".to_owned()
        }
    }

    /// The position at which another node received the request for a read that arrived at `received`.
    pub(super) fn forwarded(&self, received: usize, until: usize) -> Option<usize> {
        let read = self.record(received);
        let found = self.records(received, until).find(|(_, record)| {
            let is_for_read =
                record.cause == read.step || record.cause > read.step && kind(record).contains("Read");
            arrived(record.what).is_some() && record.peer == read.node && is_custom(record) && is_for_read
        });
        found.map(|(place, _)| place)
    }

    /// The position at which the leader replied to the request that it received at `asked`.
    pub(super) fn read_index(&self, asked: usize, until: usize) -> Option<usize> {
        let request = self.record(asked);
        // The follower answers a quorum check, whatever its name, but not a read index.
        let is_probe = |record: &Record| {
            let mut sent =
                self.film.tape().of_step(record.step).filter(|(_, it)| is_sent(it) && is_custom(it));
            sent.any(|(_, it)| it.peer == request.node && kind(it) != kind(request))
        };
        let replies = self.records(asked, until).filter(|(_, record)| {
            (record.node, record.peer) == (request.peer, request.node)
                && is_custom(record)
                && !is_sent(record)
                && !is_probe(record)
        });
        // Prefer the reply on which the follower served the read.
        let served = self.film.tape().records().get(until).map(|read| read.step);
        let sent = replies
            .filter_map(|(place, it)| Some((Some(it.step) != served, self.film.tape().sender(place)?)));
        sent.filter(|(_, sent)| *sent > asked).min().map(|(_, sent)| sent)
    }
}

/// Returns true for a message that belongs neither to replication nor to an election.
fn is_custom(record: &Record) -> bool {
    record.event().message().is_some_and(|message| {
        let is_known = |prefix: &&str| message.kind.standard_name().starts_with(prefix);
        matches!(message.kind, Kind::Named(_) | Kind::Other)
            && !["Heartbeat", "PreVote", "TimeoutNow", "PieceReply"].iter().any(is_known)
    })
}
