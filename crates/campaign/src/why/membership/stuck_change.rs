//! Explains a membership change that does not complete on a healthy cluster.

use crate::recording::Moment;
use crate::why::explainer::{Claim, Explainer};
use crate::why::format::nodes_in;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::admin_requests::AdminEvent;

impl Explainer<'_> {
    /// A leader must append the final configuration once the joint one is committed (§6).
    pub(in crate::why) fn check_stuck_joint(&mut self, leader: NodeId, last: Moment) {
        let (recording, term) = (self.recording, self.recording.state(leader, last).term);
        let latest = self.latest_config(leader, Index::MAX, last);
        let Some((index, joint)) = latest.filter(|(_, members)| members.is_joint()) else { return };
        self.add_config_append(leader, index, last);
        self.enqueue(Claim::Led(leader, term));
        let ready_at = self.steps_of(leader).find(|moment| {
            let state = recording.state(leader, *moment);
            let commit = state.commit_index;
            state.role == Role::Leader
                && commit >= index
                && recording.term_at(leader, commit, *moment) == Some(term)
        });
        if let Some(moment) = ready_at {
            let text = format!(
                "{leader} has committed entry {index} ({joint}) as leader of term {term}, but never appends \
                 the final configuration"
            );
            self.blame_step(leader, moment, "§6", text);
        }
    }

    pub(in crate::why) fn check_stuck_change(&mut self, since: usize, last: Moment) {
        let Some(pos) = self.find_stuck_request(AdminEvent::ChangeAsked, AdminEvent::ChangeRefused, since)
        else {
            return;
        };
        let (recording, request) = (self.recording, self.record(pos));
        let (leader, wanted) = (request.node, AdminEvent::members(request));
        let state = recording.state(leader, last);
        self.enqueue(Claim::Led(leader, state.term));
        let latest = self.latest_config(leader, Index::MAX, last).map_or(0, |(index, _)| index);
        if state.members.is_joint() {
            return self.check_stuck_joint(leader, last);
        } else if latest > state.commit_index || state.role != Role::Leader {
            return self.add_config_append(leader, latest.max(1), last);
        }
        let config = self.describe_config(leader, state.members, last);
        let commit = |moment| recording.state(leader, moment).commit_index;
        let learners = nodes_in(wanted.voters & state.members.learners);
        let ready: Option<Vec<usize>> = learners.map(|peer| self.caught_up_pos(peer, pos, commit)).collect();
        let Some(ready) = ready else { return };
        if self.step_reports(pos, AdminEvent::ChangeRefused) {
            let text =
                format!("{leader} rejects the membership change and stays at {config}, which is committed");
            self.blame_at(pos, "§6", text);
        } else if state.members != wanted {
            let text =
                format!("{leader} could continue the change to {wanted} from here on, but stays at {config}");
            let committed = recording.history(leader).true_since(last, |state| state.commit_index >= latest);
            let committed =
                committed.and_then(|moment| recording.step_event(leader, moment)).map(|(pos, _)| pos);
            self.blame_at(ready.into_iter().chain(committed).fold(pos, usize::max), "§6", text);
        }
    }
}
