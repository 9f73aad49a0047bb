//! Explains a follower that keeps rejecting its leader's entries (§5.3), and finds out which of the two is wrong.

use crate::recording::tape::left;
use crate::why::format::{end, ordinal};
use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use std::collections::BTreeMap;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{DiskState, Record, What};

/// A leader counts as stuck after this many rejections at one index. A few rejections are normal.
const STUCK: u32 = 20;

impl Slice<'_> {
    /// Counts how many times each node has rejected entries of each leader without catching up, and finds out which of
    /// the two is wrong.
    pub(super) fn rejections(&mut self, since: usize) {
        let mut rejected: BTreeMap<(NodeId, NodeId), Vec<usize>> = BTreeMap::new();
        for (place, record) in self.records(since, usize::MAX) {
            let reply = record.what == What::Received(Kind::AppendEntriesReply);
            let link = (record.peer, record.node);
            if reply && record.granted() == Some(false) {
                rejected.entry(link).or_default().push(place);
            } else if reply && rejected.get(&link).is_some_and(|places| self.resolves(place, places[0])) {
                rejected.remove(&link);
            }
        }
        for ((node, leader), places) in rejected.into_iter().filter(|(_, places)| places.len() > 1) {
            let Some(arrival) = places.last().copied() else { continue };
            let Some(sent) = self.film.tape().sender(arrival) else { continue };
            let step = self.film.tape().records()[sent].step;
            let request = self.film.tape().event(step).and_then(|(place, _)| self.received(place));
            let wrong = request.is_some_and(|received| self.judge(&received));
            let moment = self.film.end_of(step, node);
            let text = (
                Topic::Log,
                format!(
                    "{node} rejects {leader}'s AppendEntries ({} time); it is in term {} and its log {}",
                    ordinal(places.len() as u32),
                    self.film.frame(node, moment).term,
                    end(self.film.last(node, moment))
                ),
            );
            self.tell_of(Priority::REPEATED_REJECTION, sent, "§5.3", text);
            if !wrong {
                self.goes_back_no_further(node, leader, &places);
            }
        }
    }

    /// Returns true if the follower whose reply arrives at `reply` has what its leader had at an earlier `rejection`.
    fn resolves(&self, reply: usize, rejection: usize) -> bool {
        let (film, Record { node: leader, peer, .. }) = (self.film, *self.record(reply));
        let (index, term) = film.last(leader, film.before(rejection));
        index == 0 || film.term_at(peer, index, film.before(reply)) == Some(term)
    }

    /// A leader whose entries are rejected must go back in its log (§5.3), but not behind an index that the follower
    /// has acknowledged.
    fn goes_back_no_further(&mut self, node: NodeId, leader: NodeId, rejections: &[usize]) {
        let film = self.film;
        let records = film.tape().records();
        let last = film.moments().len().saturating_sub(1);
        let frame = film.frame(leader, last);
        let own = |place: &usize| Term::from(records[*place].term) == frame.term;
        let places: Vec<usize> = rejections.iter().copied().filter(own).collect();
        // The next request after a rejection. There may be none after the last rejection, because the run ended.
        let next = |place: usize| {
            let sends = |record: &Record| {
                let kind = left(record.what).map(|(kind, _)| kind);
                (record.node, record.peer) == (leader, node) && kind == Some(Kind::AppendEntries)
            };
            self.records(place, usize::MAX).find(|(_, record)| sends(record))
        };
        let Some((place, (again, request))) =
            places.iter().rev().find_map(|place| Some((*place, next(*place)?)))
        else {
            return;
        };
        let Some(Payload::AppendEntries { prev_log_index: after, .. }) = request.event().payload() else {
            return;
        };
        let rejected = |place: usize| records[place].event().log_index();
        let same = places.iter().filter(|place| rejected(**place) == rejected(places[places.len() - 1]));
        let times = same.count() as u32;
        if frame.role != Role::Leader || Index::from(after) < rejected(place) || times < STUCK {
            return;
        }
        let acknowledged = self.copies(leader, frame.term, last).into_iter().find(|(by, _)| *by == node);
        if let Some((_, index)) = acknowledged.filter(|(_, index)| *index >= Index::from(after)) {
            let text = format!(
                "{leader} keeps nextIndex for {node} above index {index}, which {node} acked earlier"
            );
            self.ack_from_replaced_disk(leader, node, index, last);
            let is_wiped = self.last_record(node, What::Disk(DiskState::Wiped), 0, place).is_some();
            // Raft lets a leader rely on an ack, unless the system promises to recover wiped followers.
            if is_wiped && film.recovers_wiped & leader.bit() != 0 && !self.has_blame() {
                let text = format!("{text}; with `recover_wiped` it must resend its log after a rejection");
                self.accuse_at(place, "§5.3", text);
            } else {
                self.tell_of(Priority::REPEATED_APPEND, place, "§5.3", text);
            }
            let held = film.reel(node).first(0, |frame| frame.last_index >= index);
            return held.into_iter().for_each(|moment| self.ask(Claim::Lost(node, index, moment)));
        }
        let text = format!(
            "{leader} sends {node} prevLogIndex {after} again after {times} rejections, \
                 instead of lowering nextIndex"
        );
        match self.unacked_match(leader, node) {
            true => self.tell_of(Priority::REPEATED_APPEND, again, "§5.3", text),
            false => self.accuse_at(again, "§5.3", text),
        }
    }
}
