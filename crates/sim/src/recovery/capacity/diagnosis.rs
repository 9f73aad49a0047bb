//! Describes a failed capacity check with figures, and names its cause.
//!
//! Users list causes as known failures, so their text must not change.

use super::{Lag, Pause};
use crate::capacity::pipe::{NANOS_PER_SECOND, scale};
use crate::capacity::traffic::ChunkRepeats;
use crate::recovery::Recovery;
use crate::recovery::capacity::budget::queued_time;
use crate::recovery::probes::ProbeFailure;
use crate::view::ClusterView;
use crate::view::health::format_node_set;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::format_bytes;
use whitewater_scenario::text::{format_duration, nodes_in_mask};

/// From this number on, repetition is a cause and not bad luck.
const MIN_REPEATS: u64 = 3;

impl Recovery {
    pub(super) fn describe_lagging_node(
        &self,
        view: &ClusterView<'_>,
        node: NodeId,
        lag: Lag,
    ) -> ProbeFailure {
        let (stall, cause, evidence) = self.find_cause(view, node);
        let text = format!(
            "{evidence}. After {}, {node} has applied {} of {} entries; {} would have been enough{}",
            format_duration(view.environment.now - lag.since),
            view.environment.observations[node.slot()].last_applied,
            view.environment.counters.max_applied_index,
            format_duration(self.needed_time(view, node, lag)),
            self.describe_link(view, node)
        );
        self.capacity_failure(stall, node, &text, format!("follower stays behind; {cause}"))
    }

    pub(super) fn describe_backlog(
        &self,
        view: &ClusterView<'_>,
        leader: NodeId,
        members: u64,
        lag: Lag,
    ) -> ProbeFailure {
        let followers = nodes_in_mask(members & !leader.bit());
        let node = followers.max_by_key(|node| queued_time(view, *node)).unwrap_or(leader);
        let ((stall, cause, evidence), state) =
            (self.find_cause(view, node), &view.environment.observations[leader.slot()]);
        let text = format!(
            "{evidence}. After {}, {leader} has committed {} of its {} entries{}",
            format_duration(view.environment.now - lag.since),
            state.commit_index,
            state.last_index,
            self.describe_link(view, node)
        );
        self.capacity_failure(stall, node, &text, format!("commits stay behind; {cause}"))
    }

    pub(super) fn describe_pause(
        &self,
        view: &ClusterView<'_>,
        pause: Pause,
        leader: NodeId,
        quorum: u64,
        node: NodeId,
    ) -> ProbeFailure {
        let text = format!(
            "leader {leader} committed none of {} writes in {}, although {} had spare capacity. \
             {node} was behind: {}{}",
            pause.write_count,
            format_duration(view.environment.now - pause.since),
            format_node_set(quorum),
            self.find_cause(view, node).2,
            self.describe_link(view, node)
        );
        self.capacity_failure(
            Stall::BlockedBySlowNode,
            node,
            &text,
            Stall::BlockedBySlowNode.title().to_owned(),
        )
    }

    fn capacity_failure(&self, stall: Stall, node: NodeId, text: &str, cause: String) -> ProbeFailure {
        let at = At { node, ..self.stage_start };
        let finding = Finding::of_stall(stall, at, format!("{}: {text}", stall.title()));
        ProbeFailure { kind: stall, finding, cause }
    }

    fn describe_link(&self, view: &ClusterView<'_>, node: NodeId) -> String {
        let elapsed = (view.environment.now - self.capacity_check.started_at).max(1);
        let load = scale(
            self.load_entry_count(view) * view.environment.capacity.entry_bytes(),
            NANOS_PER_SECOND,
            elapsed,
        );
        self.inbound_rate(view, node).map_or_else(String::new, |rate| {
            format!(" (link: {}/s; new entries: {}/s)", format_bytes(rate), format_bytes(load))
        })
    }

    fn describe_elections(&self, view: &ClusterView<'_>, node: NodeId) -> String {
        let text = format!("a new leader was elected {} times", self.capacity_check.leader_change_count);
        let traffic = &view.environment.capacity.hosts[node.slot()].inbound;
        let bytes = traffic.largest_message_bytes;
        let time = self.inbound_rate(view, node).map_or(0, |rate| scale(bytes, NANOS_PER_SECOND, rate));
        if time < view.plan.timing.election_timeout_min || view.environment.capacity.plan.overtaking {
            return text;
        }
        let (message, remedy) = if bytes == traffic.chunk_bytes {
            ("snapshot message", "smaller chunks")
        } else {
            ("AppendEntries", "fewer entries in each")
        };
        format!(
            "{text}; one {message} holds up heartbeats to {node} for {} (try {remedy}, or PreVote)",
            format_duration(time)
        )
    }

    fn describe_resent_chunks(&self, view: &ClusterView<'_>, node: NodeId) -> String {
        let traffic = &view.environment.capacity.hosts[node.slot()].inbound;
        let leaders = format_node_set(self.capacity_check.leaders);
        let snapshot_bytes = format_bytes(traffic.snapshot_bytes);
        let resent_bytes = format_bytes(traffic.resent_snapshot_bytes);
        match traffic.most_repeats {
            ChunkRepeats { count: ..MIN_REPEATS, .. } => {
                format!(
                    "{leaders} sent {node} {snapshot_bytes} of chunks, of which {resent_bytes} were repeats"
                )
            }
            ChunkRepeats { count, chunk: 0 } => {
                format!("{leaders} sent one snapshot to {node} {count} times")
            }
            ChunkRepeats { count, chunk } => {
                format!("{leaders} sent chunk {chunk} to {node} {count} times")
            }
        }
    }

    /// Returns why `node` is behind, and the figures that show it.
    fn find_cause(&self, view: &ClusterView<'_>, node: NodeId) -> (Stall, &'static str, String) {
        let traffic = &view.environment.capacity.hosts[node.slot()].inbound;
        let (leaders, change_count) =
            (format_node_set(self.capacity_check.leaders), self.capacity_check.leader_change_count);
        let (snapshot_bytes, entry_bytes) =
            (format_bytes(traffic.snapshot_bytes), format_bytes(traffic.entry_bytes));
        let is_mostly_entries = traffic.entry_bytes > traffic.snapshot_bytes;
        // Repeats that leave the link mostly idle do not explain why one snapshot follows another.
        let elapsed = view.environment.now - self.capacity_check.started_at;
        let is_link_busy = self
            .inbound_rate(view, node)
            .is_some_and(|rate| traffic.snapshot_bytes > scale(elapsed / 2, rate, NANOS_PER_SECOND));
        if !is_mostly_entries
            && (is_link_busy || traffic.install_count < MIN_REPEATS)
            && traffic.resent_snapshot_bytes > traffic.snapshot_bytes / 2
        {
            (Stall::RepeatedData, "leader resends snapshot data", self.describe_resent_chunks(view, node))
        } else if is_mostly_entries && traffic.resent_entry_count > traffic.entry_count / 2 {
            let (count, repeats) = (traffic.entry_count, traffic.resent_entry_count);
            (
                Stall::RepeatedData,
                "leader resends entries",
                format!(
                    "{leaders} sent {node} {count} entries ({entry_bytes}), of which {repeats} were repeats"
                ),
            )
        } else if change_count >= MIN_REPEATS {
            (Stall::Capacity, "leaders keep changing", self.describe_elections(view, node))
        } else if traffic.reinstall_count > 0 {
            let (count, repeats) = (traffic.install_count, traffic.reinstall_count);
            (
                Stall::RepeatedData,
                "follower reinstalls snapshots",
                format!("{node} installed {count} snapshots, {repeats} of them not for the first time"),
            )
        } else if traffic.install_count > 1 {
            let count = traffic.install_count;
            (
                Stall::EndlessSnapshots,
                "log is compacted during each snapshot",
                format!(
                    "{node} installed {count} snapshots; the log was compacted during each (a leader must keep the \
                     entries written meanwhile: check limits such as max_log_bytes)"
                ),
            )
        } else if traffic.transfer_count >= MIN_REPEATS {
            let (count, installed) = (traffic.transfer_count, traffic.install_count);
            (
                Stall::EndlessSnapshots,
                "snapshot transfers start over",
                format!("{leaders} began to send {count} snapshots to {node}, which installed {installed}"),
            )
        } else {
            (
                Stall::Capacity,
                "leader sends too little",
                format!("{leaders} sent {node} {snapshot_bytes} of snapshots and {entry_bytes} of entries"),
            )
        }
    }
}
