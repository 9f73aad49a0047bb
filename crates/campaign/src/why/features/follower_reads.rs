//! Explains a read on a follower (thesis §6.4). The follower asks the leader for a read index, and serves the
//! read once it has applied that index.

use crate::recording::tape::{arrived, is_sent};
use crate::why::format::{kind, role};
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::Index;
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
            let role = role(film.frame(node, film.before(place)).role);
            return self.accuse_at(place, "§8", (Topic::Read, format!("{text} locally, as a {role}")));
        };
        let leader = self.record(asked).node;
        let served = (Topic::Read, format!("{text} after {leader}'s {}", kind(self.record(replied))));
        self.tell_of(125, place, SECTION, served);
        if self.all().all(|other| self.highest_commit(other, received) <= index) {
            return;
        }
        let frame = film.frame(leader, film.before(asked));
        let commit = frame.commit_index;
        self.ask(Claim::Led(leader, frame.term));
        let request =
            format!("{leader} receives {node}'s {} (commitIndex {commit})", kind(self.record(asked)));
        self.tell_of(122, asked, "", (Topic::Start, request));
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
        let replies = self.records(asked, until).filter(|(_, record)| {
            (record.node, record.peer) == (request.peer, request.node)
                && is_custom(record)
                && !is_sent(record)
        });
        replies.filter_map(|(place, _)| self.film.tape().sender(place)).find(|sent| *sent > asked)
    }
}

/// Returns true for a message that belongs neither to replication nor to an election.
fn is_custom(record: &Record) -> bool {
    record.event().message().is_some_and(|message| {
        let is_known = |prefix: &&str| message.kind.name().starts_with(prefix);
        matches!(message.kind, Kind::Named(_) | Kind::Other)
            && !["Heartbeat", "PreVote", "TimeoutNow", "PieceReply"].iter().any(is_known)
    })
}
