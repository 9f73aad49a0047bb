//! A liveness probe that checks that writes do not starve a read. For example, a read might wait for the latest
//! index, and not for the index at its arrival.
//!
//! Slowness alone is not a violation. The probe fails only if the node has long applied every entry that preceded the
//! read, and answers soon after the clients stop.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::stall::Stall;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::text::format_duration;

/// The probe runs if a node responds to no read for this many samples, which are a maximum election timeout apart.
const SUSPECT_SAMPLES: u32 = 3;

/// The length of the probe's phases, in maximum election timeouts.
const WARM_UP_TIMEOUTS: Nanos = 1;
const STARVATION_TIMEOUTS: Nanos = 20;
const UNLOADED_TIMEOUTS: Nanos = 5;

/// A node that left its reads unanswered while the leader committed.
#[derive(Clone, Copy, Debug)]
pub(super) enum SuspectReader {
    /// The probe asks whichever node leads by then.
    Leader,
    Follower(NodeId),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct StarvedReadProbe {
    node: NodeId,
    phase: Phase,
    phase_started_at: Nanos,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    WarmUp,
    /// The read is sent, and may wait until the node has applied an entry after this index.
    Applying(Index),
    Waiting,
    /// The clients have stopped, after the read had waited this long.
    LoadStopped(Nanos),
}

impl<S: System> World<S> {
    /// Looks for a node that answers no read, although `leader` has kept committing since the last sample.
    pub(super) fn sample_unanswered_reads(&mut self, leader: NodeId, is_committing: bool) {
        for node in self.nodes() {
            let could_answer = is_committing
                && self.environment.clients.request_tracker.unanswered_read(node).is_some()
                && (node == leader
                    || self.required_followers(leader) & node.bit() != 0
                        && !self.allows(Allowance::SilentFollower(node)))
                && !self.has_queued_work();
            if self.environment.clients.request_tracker.sample_unanswered_reads(node, could_answer)
                == SUSPECT_SAMPLES
            {
                self.probes.suspect_reader =
                    Some(if node == leader { SuspectReader::Leader } else { SuspectReader::Follower(node) });
            }
        }
    }

    /// Restarts the clients and returns a probe, if a sample has found such a node.
    pub(super) fn start_starved_read_probe(&mut self, leader: NodeId) -> Option<StarvedReadProbe> {
        let node = match self.probes.suspect_reader.take()? {
            SuspectReader::Leader => leader,
            SuspectReader::Follower(node) => node,
        };
        if self.burst_recipients(leader) & node.bit() == 0 {
            return None;
        }
        self.restart_clients();
        self.environment.clients.request_tracker.burst.clear();
        Some(StarvedReadProbe { node, phase: Phase::WarmUp, phase_started_at: self.environment.now })
    }

    pub(super) fn poll_starved_read_probe(
        &mut self,
        probe: &mut StarvedReadProbe,
        attempts: &ProbeRetryState,
    ) -> ProbeStatus {
        let (node, elapsed) = (probe.node, self.environment.now - probe.phase_started_at);
        let timeouts = elapsed / self.election_timeouts_to_nanos(1).max(1);
        let sent = self.environment.clients.request_tracker.burst.first();
        let answered_read = sent.filter(|sent| sent.has_response).map(|sent| sent.request.command);
        // An election or an overloaded disk would explain the wait.
        if self.leader_and_term() != Some((attempts.start.node, attempts.term)) || self.has_queued_work() {
            return self.finish_starved_read_probe();
        }
        probe.phase = match (probe.phase, answered_read) {
            (Phase::LoadStopped(wait), Some(read)) => {
                let title = Stall::StarvedRead.title();
                let message = format!(
                    "{title}: {node} had applied every entry before read {read}, but did not answer for {}; \
                     it answered within {} after the clients stopped",
                    format_duration(wait),
                    format_duration(elapsed)
                );
                return ProbeStatus::Failed { node, message, cause: title.to_owned() };
            }
            (_, Some(_)) => return self.finish_starved_read_probe(),
            (Phase::WarmUp, None) if timeouts >= WARM_UP_TIMEOUTS => {
                self.send_request_once(node, true);
                Phase::Applying(self.max_last_index())
            }
            (Phase::Applying(index), None)
                if self.environment.observations[node.slot()].last_applied > index =>
            {
                Phase::Waiting
            }
            (Phase::Applying(_), None) if timeouts >= STARVATION_TIMEOUTS => {
                return self.finish_starved_read_probe();
            }
            (Phase::Waiting, None) if timeouts >= STARVATION_TIMEOUTS => {
                self.environment.clients.stop_requests();
                Phase::LoadStopped(elapsed)
            }
            // The load is not the cause. The read probe follows, since the read has no response.
            (Phase::LoadStopped(_), None) if timeouts >= UNLOADED_TIMEOUTS => return ProbeStatus::Finished,
            (_, None) => return ProbeStatus::Pending,
        };
        probe.phase_started_at = self.environment.now;
        ProbeStatus::Pending
    }

    fn finish_starved_read_probe(&mut self) -> ProbeStatus {
        self.environment.clients.stop_requests();
        ProbeStatus::Finished
    }
}
