//! The habits that act at a tick: calls that the library allows at any time.

use crate::adapters::raft_rs::{SNAPSHOT_TIMEOUT_TICKS, Server};
use raft::{NO_LIMIT, ProgressState, SnapshotStatus, StateRole};
use whitewater_scenario::draws::mix;

/// The limit of `small_limits` on the committed entries in a Ready, in bytes: about four entries.
pub(super) const SMALL_READY_BYTES: u64 = 64;

/// How many ticks lie between two rounds of calls about the peers.
const PEER_ROUND_TICKS: u64 = 4;

/// The node's random choices.
#[derive(Debug)]
pub(super) struct Dice {
    key: u64,
    count: u64,
}

impl Dice {
    pub(super) fn new(key: u64) -> Self {
        Self { key, count: 0 }
    }

    pub(super) fn below(&mut self, bound: u64) -> u64 {
        self.count += 1;
        mix(self.key, self.count) % bound
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    /// The three priorities include a negative one, which the library encodes differently.
    pub(super) fn priority(&mut self) -> i64 {
        self.below(3) as i64 - 1
    }
}

impl Server {
    pub(super) fn practise_habits(&mut self) {
        let is = self.options.is;
        if is.async_fetch && self.dice.one_in(4) {
            self.finish_fetches();
        }
        if is.retune && self.dice.one_in(8) {
            self.retune();
        }
        if self.node.raft.state != StateRole::Leader {
            if is.request_snapshots && self.dice.one_in(200) {
                // The library refuses unless the node has an entry of its leader's term.
                _ = self.node.request_snapshot();
            }
        } else if self.tick_count.is_multiple_of(PEER_ROUND_TICKS) {
            let id = self.node.raft.id;
            let peers = self.node.raft.prs().iter().map(|(&peer, progress)| (peer, progress.state));
            for (peer, state) in Vec::from_iter(peers.filter(|(peer, _)| *peer != id)) {
                self.look_after_peer(peer, state);
            }
        }
    }

    fn finish_fetches(&mut self) {
        let fetches = self.node.mut_store().fetches.take().unwrap_or_default();
        for context in fetches.into_inner() {
            self.node.on_entries_fetched(context);
        }
        self.node.mut_store().fetches = Some(Default::default());
    }

    fn look_after_peer(&mut self, peer: u64, state: ProgressState) {
        let is = self.options.is;
        if state == ProgressState::Snapshot {
            // The library waits for this report, or for the peer's reply, before it sends anything else.
            let is_overdue = self.tick_count.is_multiple_of(SNAPSHOT_TIMEOUT_TICKS)
                && self.flow_control.as_ref().is_none_or(|flow| flow.has_lost_snapshot(peer));
            if is_overdue {
                self.node.report_snapshot(peer, SnapshotStatus::Failure);
            } else if is.report_snapshots && self.dice.one_in(2) {
                self.node.report_snapshot(peer, SnapshotStatus::Finish);
            }
        }
        if is.unreachable && self.dice.one_in(32) {
            self.node.report_unreachable(peer);
        }
        if is.resize_window && self.dice.one_in(2) {
            let window = [0, 1, 2, 8, 8]
                .get(self.dice.below(16) as usize)
                .copied()
                .unwrap_or(self.options.max_window());
            self.node.raft.adjust_max_inflight_msgs(peer, window);
        }
    }

    fn retune(&mut self) {
        let is = self.options.is;
        let node = &mut self.node;
        let is_on = self.dice.one_in(2);
        match self.dice.below(8) {
            0 => node.ping(),
            1 => node.skip_bcast_commit(is_on),
            2 if is.batch_append => node.set_batch_append(is_on),
            3 if is.priorities => node.set_priority(self.dice.priority()),
            4 => node.raft.set_max_committed_size_per_ready(if is_on { SMALL_READY_BYTES } else { NO_LIMIT }),
            5 => node.raft.maybe_free_inflight_buffers(),
            6 => node.raft.enable_group_commit(is_on),
            // With a group for each node, every quorum spans two groups, so the same failures are tolerated.
            7 if is_on => {
                let groups = Vec::from_iter(node.raft.prs().iter().map(|(&peer, _)| (peer, peer)));
                node.raft.assign_commit_groups(&groups);
            }
            7 => node.raft.clear_commit_group(),
            _ => {}
        }
    }
}
