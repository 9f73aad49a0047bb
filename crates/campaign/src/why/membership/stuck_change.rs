//! Explains a membership change that does not complete on a healthy cluster.

use crate::recording::Moment;
use crate::why::explainer::{Claim, Explainer};
use crate::why::format::nodes_in;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::admin_requests::AdminEvent;

impl Explainer<'_> {
    /// A leader must append the final configuration once the joint one is committed (§6).
    pub(in crate::why) fn check_stuck_joint(&mut self, leader: NodeId, last_moment: Moment) {
        let (recording, term) = (self.recording, self.recording.state(leader, last_moment).term);
        let latest = self.latest_config(leader, Index::MAX, last_moment);
        let Some((index, joint)) = latest.filter(|(_, members)| members.is_joint()) else { return };
        self.add_config_append(leader, index, last_moment);
        self.enqueue(Claim::Led(leader, term));
        let ready_at = self.steps_of(leader).find(|moment| {
            let state = recording.state(leader, *moment);
            let commit_index = state.commit_index;
            state.role == Role::Leader
                && commit_index >= index
                && recording.term_at(leader, commit_index, *moment) == Some(term)
        });
        if let Some(moment) = ready_at {
            let text = format!(
                "{leader} has committed entry {index} ({joint}) as leader of term {term}, but never appends \
                 the final configuration"
            );
            self.blame_step(leader, moment, "§6", text);
        }
    }

    pub(in crate::why) fn check_stuck_change(&mut self, since: usize, last_moment: Moment) {
        let Some(pos) = self.find_stuck_request(AdminEvent::ChangeAsked, AdminEvent::ChangeRefused, since)
        else {
            return;
        };
        let (recording, request) = (self.recording, self.record(pos));
        let (leader, requested) = (request.node, AdminEvent::members(request));
        let state = recording.state(leader, last_moment);
        self.enqueue(Claim::Led(leader, state.term));
        let config_index = self.latest_config(leader, Index::MAX, last_moment).map_or(0, |(index, _)| index);
        if state.members.is_joint() {
            return self.check_stuck_joint(leader, last_moment);
        } else if config_index > state.commit_index || state.role != Role::Leader {
            return self.add_config_append(leader, config_index.max(1), last_moment);
        }
        let config = self.describe_config(leader, state.members, last_moment);
        let commit_index_at = |moment| recording.state(leader, moment).commit_index;
        let learners = nodes_in(requested.voters & state.members.learners);
        let caught_up: Option<Vec<usize>> =
            learners.map(|peer| self.caught_up_pos(peer, pos, commit_index_at)).collect();
        let Some(caught_up) = caught_up else { return };
        if self.step_reports(pos, AdminEvent::ChangeRefused) {
            let text =
                format!("{leader} rejects the membership change and stays at {config}, which is committed");
            self.blame_at(pos, "§6", text);
        } else if state.members != requested {
            let text = format!(
                "{leader} could continue the change to {requested} from here on, but stays at {config}"
            );
            let committed_at =
                recording.history(leader).true_since(last_moment, |state| state.commit_index >= config_index);
            let commit_pos =
                committed_at.and_then(|moment| recording.step_event(leader, moment)).map(|(pos, _)| pos);
            self.blame_at(caught_up.into_iter().chain(commit_pos).fold(pos, usize::max), "§6", text);
        }
    }
}
