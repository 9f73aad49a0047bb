//! Explains a membership change that does not complete on a healthy cluster.

use crate::recording::Moment;
use crate::why::format::members;
use crate::why::slice::{Claim, Slice};
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::administered::Administered;

impl Slice<'_> {
    /// A leader must append the final configuration once the joint one is committed (§6).
    pub(in crate::why) fn stuck_joint(&mut self, leader: NodeId, last: Moment) {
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

    pub(in crate::why) fn stuck_change(&mut self, since: usize, last: Moment) {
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
}
