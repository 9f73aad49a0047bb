//! Decides whether a learner is close enough to the leader to become a voter (thesis §4.2.1).
//!
//! A learner that has all committed entries is. Under load a distant learner never has them, so a refusal starts a *round*: the
//! learner must reach the commit index of that moment within an election timeout. That shows how much it can take in that time,
//! and it may then lag by about as much.

use crate::effects::Effects;
use crate::features::{CatchUpRound, Time};
use crate::node::Node;
use crate::progress::Progress;
use crate::types::NodeId;

/// How long a round counts, in max election timeouts since it started.
const ROUND_VALID_TIMEOUTS: Time = 4;

impl<C: Clone> Node<C> {
    /// Returns true if promoting this learner could stall commits until it has caught up.
    pub(crate) fn is_lagging(&self, learner: NodeId, out: &impl Effects<C>) -> bool {
        let Some(slot) = self.state.slot(learner) else { return false };
        let progress = &self.state.progress[slot];
        let keeps_up = |round: &CatchUpRound| {
            round.learner == learner
                && round.is_finished
                && !self.is_older_than(round, ROUND_VALID_TIMEOUTS)
                && (self.is_lag_within(progress, round.lag, out) || !self.rules.limits_learner_lag)
        };
        let has_caught_up = (self.rules.has_caught_up)(progress, self.state.commit_index)
            || self.catch_up_rounds.iter().any(keeps_up);
        // A learner that has caught up may have failed since, so it must also be responsive.
        let reply_time = self.last_contact.voter_reply_times[slot];
        !has_caught_up || !(self.rules.is_in_touch)(reply_time, self.now, self.features.election_timeout_max)
    }

    /// A burst since the round can have left the learner far behind. Under a steady load, its lag only varies with the batches.
    fn is_lag_within(
        &self,
        progress: &Progress,
        (entries, bytes): (u64, u64),
        out: &impl Effects<C>,
    ) -> bool {
        let Progress { match_index, .. } = *progress;
        let commit_index = self.state.commit_index;
        self.fits_in_message(match_index, commit_index, out)
            || commit_index - match_index <= entries.saturating_mul(2)
                && out.log_bytes(match_index, commit_index) <= bytes.saturating_mul(2)
    }

    /// Starts a round after a refusal, unless the learner can still finish one.
    pub(crate) fn start_catch_up_round(&mut self, learner: NodeId, out: &impl Effects<C>) {
        let is_running = |round: &CatchUpRound| {
            round.learner == learner && !round.is_finished && !self.is_older_than(round, 1)
        };
        if !self.catch_up_rounds.iter().any(is_running) {
            self.catch_up_rounds.retain(|round| round.learner != learner);
            self.catch_up_rounds.push(self.new_round(learner, out));
        }
    }

    pub(crate) fn update_catch_up_rounds(&mut self, out: &impl Effects<C>) {
        for position in 0..self.catch_up_rounds.len() {
            let mut round = self.catch_up_rounds[position];
            // The retry may come at any time, so a round that is too old to count is replaced.
            if self.is_older_than(&round, ROUND_VALID_TIMEOUTS) {
                round = self.new_round(round.learner, out);
            }
            let has_reached_target = |progress| (self.rules.has_caught_up)(progress, round.target_index);
            round.is_finished |= !self.is_older_than(&round, 1)
                && self.state.progress(round.learner).is_some_and(has_reached_target);
            self.catch_up_rounds[position] = round;
        }
    }

    fn new_round(&self, learner: NodeId, out: &impl Effects<C>) -> CatchUpRound {
        let target_index = self.state.commit_index;
        // A learner that is being probed may have far more than it has acknowledged, or get a snapshot in place of the entries.
        let streaming = self.state.progress(learner).filter(|progress| progress.entries_in_flight() > 0);
        let match_index = streaming.map_or(target_index, |progress| progress.match_index.min(target_index));
        let lag = (target_index - match_index, out.log_bytes(match_index, target_index));
        CatchUpRound { learner, started_at: self.now, target_index, lag, is_finished: false }
    }

    fn is_older_than(&self, round: &CatchUpRound, timeouts: Time) -> bool {
        self.now.saturating_sub(round.started_at)
            >= self.features.election_timeout_max.saturating_mul(timeouts)
    }
}
