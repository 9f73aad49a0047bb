//! Explains a membership change, transfer or read that does not complete on a healthy cluster. Follows the
//! request from node to node, and blames the first step that could have advanced it and did not.

use crate::recording::Moment;
use crate::recording::tape::receives;
use crate::why::format::asked;
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::administered::Administered;
use whitewater_sim::stall::Stall;
use whitewater_sim::trace::{Record, What};
use whitewater_sim::words::Transferred;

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

    /// Adds the line for the administrator's request at this position.
    pub(in crate::why) fn admin_request(&mut self, place: usize) {
        let record = self.record(place);
        if let Some(asked) = asked(record) {
            self.tell_of(Priority::REQUEST, place, "", (Topic::Start, format!("{} is {asked}", record.node)));
        }
    }

    /// Adds the request that is stuck, and returns its position: the first one accepted after `since`, or an
    /// earlier one that is still open and causes the refusals, or else the last one refused.
    pub(in crate::why) fn open_request(
        &mut self,
        what: Administered,
        refusal: Administered,
        since: usize,
    ) -> Option<usize> {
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
    pub(in crate::why) fn reports(&self, place: usize, result: Administered) -> bool {
        self.film
            .tape()
            .of_step(self.record(place).step)
            .any(|(_, other)| Administered::of(other) == Some(result))
    }

    /// The first position from `since` on at which a leader knows that `peer` has acked `needed` of its log.
    pub(in crate::why) fn caught_up(
        &self,
        peer: NodeId,
        since: usize,
        needed: impl Fn(Moment) -> Index,
    ) -> Option<usize> {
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
}
