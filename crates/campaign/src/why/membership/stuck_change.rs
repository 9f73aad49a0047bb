//! Explains why a membership change never completes, although fault injection has ended.

use crate::recording::FrameIndex;
use crate::why::explainer::{ExplainTask, Explainer};
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::admin_requests::AdminEvent;

impl Explainer<'_> {
    /// Blames a leader that has committed a joint configuration but never appends the final
    /// configuration, as §6 requires.
    pub(in crate::why) fn check_stuck_joint_consensus(&mut self, leader: NodeId, last_frame: FrameIndex) {
        let (recording, term) = (self.recording, self.recording.state(leader, last_frame).term);
        let latest_config = self.latest_config(leader, Index::MAX, last_frame);
        let Some((index, joint_config)) = latest_config.filter(|(_, members)| members.is_joint()) else {
            return;
        };
        self.add_config_append_line(leader, index, last_frame);
        self.queue_explanation(ExplainTask::Election(leader, term));
        let joint_commit_frame = self.step_end_frames(leader).find(|frame| {
            let state = recording.state(leader, *frame);
            let commit_index = state.commit_index;
            state.role == Role::Leader
                && commit_index >= index
                && recording.term_at(leader, commit_index, *frame) == Some(term)
        });
        if let Some(frame) = joint_commit_frame {
            let text = format!(
                "{leader} leads term {term} and knows that entry {index} ({joint_config}) is committed, but never appends \
                 the final configuration"
            );
            self.blame_step(leader, frame, "§6", text);
        }
    }

    pub(in crate::why) fn check_stuck_membership_change(&mut self, since_pos: usize, last_frame: FrameIndex) {
        let Some(pos) =
            self.find_stuck_request(AdminEvent::ChangeAsked, AdminEvent::ChangeRefused, since_pos)
        else {
            return;
        };
        let (recording, request) = (self.recording, self.record_at(pos));
        let (leader, requested_config) = (request.node, AdminEvent::members(request));
        let state = recording.state(leader, last_frame);
        self.queue_explanation(ExplainTask::Election(leader, state.term));
        let config_index = self.latest_config(leader, Index::MAX, last_frame).map_or(0, |(index, _)| index);
        if state.members.is_joint() {
            return self.check_stuck_joint_consensus(leader, last_frame);
        } else if config_index > state.commit_index || state.role != Role::Leader {
            return self.add_config_append_line(leader, config_index.max(1), last_frame);
        }
        let config_text = self.describe_config(leader, state.members, last_frame);
        let commit_index_at = |frame| recording.state(leader, frame).commit_index;
        let promoted_learners = nodes_in_mask(requested_config.voters & state.members.learners);
        let catch_up_positions: Option<Vec<usize>> =
            promoted_learners.map(|peer| self.caught_up_pos(peer, pos, commit_index_at)).collect();
        let Some(catch_up_positions) = catch_up_positions else { return };
        if self.step_has_admin_event(pos, AdminEvent::ChangeRefused) {
            let text = format!(
                "{leader} rejects the membership change and stays at {config_text}, which is committed"
            );
            self.blame_record(pos, "§6", text);
        } else if state.members != requested_config {
            let text = format!(
                "{leader} could continue the change to {requested_config} from here on, but stays at {config_text}"
            );
            let commit_frame = recording
                .history(leader)
                .state_matches_since(last_frame, |state| state.commit_index >= config_index);
            let commit_pos =
                commit_frame.and_then(|frame| recording.step_event(leader, frame)).map(|(pos, _)| pos);
            self.blame_record(
                catch_up_positions.into_iter().chain(commit_pos).fold(pos, usize::max),
                "§6",
                text,
            );
        }
    }
}
