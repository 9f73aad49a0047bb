//! Measures how long members take to apply what another node has applied, in steady state and after a restart.
//!
//! Each entry gives one sample for each member but the first to apply it. A member that crashes, leaves or stays behind
//! counts with the time that it has taken.

use super::outages::Durations;
use whitewater_check::types::{Index, Nanos, NodeId};

#[derive(Clone, Copy, Debug)]
struct Progress {
    last_applied: Index,
    /// When the node started or joined. It is not late for anything before that.
    since: Nanos,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ApplyLag {
    pub lags: Durations,
    /// Each rise of the highest applied index, with its time.
    rises: Vec<(Index, Nanos)>,
    /// `None` while a node is down. Empty unless the run requests the measure.
    nodes: Vec<Option<Progress>>,
    members: u64,
}

impl ApplyLag {
    pub(super) fn reset(&mut self, node_count: u8, members: u64) {
        self.lags = self.lags.take_cleared();
        self.rises.clear();
        self.nodes.clear();
        self.nodes.resize(node_count.into(), Some(Progress { last_applied: 0, since: 0 }));
        self.members = members;
    }

    #[inline]
    pub(super) fn is_measuring(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub(super) fn on_crash(&mut self, node: NodeId, now: Nanos) {
        if self.is_measuring() {
            self.add_samples(node, Index::MAX, now);
            self.nodes[node.slot()] = None;
        }
    }

    pub(super) fn on_members(&mut self, members: u64, now: Nanos) {
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            if members & node.bit() == 0 {
                self.add_samples(node, Index::MAX, now);
            } else if self.members & node.bit() == 0
                && let Some(progress) = &mut self.nodes[node.slot()]
            {
                progress.since = now;
            }
        }
        self.members = members;
    }

    #[inline(never)]
    pub(super) fn on_state(&mut self, node: NodeId, last_applied: Index, now: Nanos) {
        let progress = *self.nodes[node.slot()].get_or_insert(Progress { last_applied, since: now });
        if last_applied > progress.last_applied {
            self.add_samples(node, last_applied, now);
        }
        self.nodes[node.slot()] = Some(Progress { last_applied, ..progress });
        if last_applied > self.rises.last().map_or(0, |(index, _)| *index) {
            self.rises.push((last_applied, now));
        }
    }

    /// If `node` is a running member, adds its lag for each further entry up to `last_index` that some node has applied.
    fn add_samples(&mut self, node: NodeId, last_index: Index, now: Nanos) {
        let Some(progress) = self.nodes[node.slot()].filter(|_| self.members & node.bit() != 0) else {
            return;
        };
        let next_rise = self.rises.partition_point(|(index, _)| *index <= progress.last_applied);
        let mut counted = progress.last_applied;
        for &(index, time) in &self.rises[next_rise..] {
            for _ in counted..index.min(last_index) {
                self.lags.add(progress.since.max(time)..now);
            }
            counted = index;
            if counted >= last_index {
                break;
            }
        }
    }

    /// Counts each member that is still behind with the time that it has taken.
    pub(super) fn finish(&mut self, now: Nanos) {
        for node in 0..self.nodes.len() {
            self.add_samples(NodeId(node as u8), Index::MAX, now);
        }
        self.nodes.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// Each event is a time, a node, and its lastApplied or a crash. The third node joins at 500, and the run ends at 1,000.
    fn samples(events: &[(Nanos, u8, Option<Index>)]) -> (u64, Option<Range<Nanos>>) {
        let mut lag = ApplyLag::default();
        lag.reset(3, 0b011);
        for &(time, node, last_applied) in events {
            if time >= 500 && lag.members != 0b111 {
                lag.on_members(0b111, 500);
            }
            match last_applied {
                Some(index) => lag.on_state(NodeId(node), index, time),
                None => lag.on_crash(NodeId(node), time),
            }
        }
        lag.finish(1_000);
        (lag.lags.histogram.count(), lag.lags.longest)
    }

    #[test]
    fn lag_counts_from_the_first_application_of_each_entry() {
        assert_eq!(samples(&[(10, 0, Some(1)), (20, 0, Some(3)), (35, 1, Some(3))]), (3, Some(10..35)));
    }

    #[test]
    fn lag_counts_only_while_a_node_is_a_running_member() {
        let while_down = [(5, 1, None), (10, 0, Some(9))];
        assert_eq!(samples(&while_down), (0, None));
        let restart = [(100, 1, Some(2)), (130, 1, Some(5)), (140, 1, Some(9))];
        assert_eq!(samples(&[&while_down[..], &restart].concat()), (7, Some(100..140)));
        assert_eq!(samples(&[&while_down[..], &[(520, 2, Some(9))]].concat()), (9, Some(500..520)));
    }

    #[test]
    fn member_that_stays_behind_counts_until_it_stops() {
        assert_eq!(samples(&[(10, 0, Some(4))]), (4, Some(10..1_000)));
        assert_eq!(samples(&[(10, 0, Some(4)), (300, 1, None)]), (4, Some(10..300)));
    }
}
