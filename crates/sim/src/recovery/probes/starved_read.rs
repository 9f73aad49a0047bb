//! A liveness probe that checks that writes do not starve a read. For example, a read might wait for the latest
//! index, and not for the index at its arrival.
//!
//! Slowness alone is not a violation. The probe fails only if the node has long applied every entry that preceded the
//! read, and answers soon after the clients stop.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::monitors::lag::SuspectReader;
use crate::recovery::Recovery;
use crate::recovery::controls::Controls;
use whitewater_check::finding::Stall;
use whitewater_check::types::{Index, Nanos, NodeId};
use whitewater_scenario::text::format_duration;

/// The length of the probe's phases, in maximum election timeouts.
const WARM_UP_TIMEOUTS: Nanos = 1;
const STARVATION_TIMEOUTS: Nanos = 20;
const UNLOADED_TIMEOUTS: Nanos = 5;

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

impl Recovery {
    /// Restarts the clients and returns a probe, if a sample has found such a node.
    pub(super) fn start_starved_read_probe(
        &mut self,
        cluster: &mut dyn Controls,
        leader: NodeId,
    ) -> Option<StarvedReadProbe> {
        let node = match self.probes.suspects.reader.take()? {
            SuspectReader::Leader => leader,
            SuspectReader::Follower(node) => node,
        };
        let view = &cluster.view();
        if self.burst_recipients(view, leader) & node.bit() == 0 {
            return None;
        }
        cluster.start_clients();
        cluster.send_burst(&[]);
        Some(StarvedReadProbe {
            node,
            phase: Phase::WarmUp,
            phase_started_at: cluster.view().environment.now,
        })
    }
}

pub(super) fn poll_starved_read_probe(
    cluster: &mut dyn Controls,
    probe: &mut StarvedReadProbe,
    attempts: &ProbeRetryState,
) -> ProbeStatus {
    let view = &cluster.view();
    let (node, elapsed) = (probe.node, view.environment.now - probe.phase_started_at);
    let timeouts = elapsed / view.election_timeouts_to_nanos(1).max(1);
    let sent = view.environment.clients.request_tracker.burst.first();
    let answered_read = sent.filter(|sent| sent.has_response).map(|sent| sent.request.command);
    // An election or an overloaded disk would explain the wait.
    if view.leader_and_term() != Some((attempts.start.node, attempts.term)) || view.has_queued_work() {
        return finish_starved_read_probe(cluster);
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
            return ProbeStatus::Failed {
                kind: Stall::StarvedRead,
                request: Some(read),
                node,
                message,
                cause: title.to_owned(),
            };
        }
        (_, Some(_)) => return finish_starved_read_probe(cluster),
        (Phase::WarmUp, None) if timeouts >= WARM_UP_TIMEOUTS => {
            cluster.send_burst(&[(node, true)]);
            Phase::Applying(cluster.view().environment.max_last_index())
        }
        (Phase::Applying(index), None) if view.environment.observations[node.slot()].last_applied > index => {
            Phase::Waiting
        }
        (Phase::Applying(_), None) if timeouts >= STARVATION_TIMEOUTS => {
            return finish_starved_read_probe(cluster);
        }
        (Phase::Waiting, None) if timeouts >= STARVATION_TIMEOUTS => {
            cluster.stop_clients();
            Phase::LoadStopped(elapsed)
        }
        // The load is not the cause. The read probe follows, since the read has no response.
        (Phase::LoadStopped(_), None) if timeouts >= UNLOADED_TIMEOUTS => return ProbeStatus::Finished,
        (_, None) => return ProbeStatus::Pending,
    };
    probe.phase_started_at = cluster.view().environment.now;
    ProbeStatus::Pending
}

fn finish_starved_read_probe(cluster: &mut dyn Controls) -> ProbeStatus {
    cluster.stop_clients();
    ProbeStatus::Finished
}
