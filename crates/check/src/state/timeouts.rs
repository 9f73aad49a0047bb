//! The shortest election timeout that each node can have, in virtual time.
//!
//! A system that uses the simulator's election timer has the scenario's timeouts. Any other may have its own, whatever
//! the scenario says, so it is assumed to wait only as long as the paper suggests.

use crate::types::{Nanos, NodeId};

/// The min election timeout that §5.2 gives as an example.
const PAPER_MIN_TIMEOUT: Nanos = 150_000_000;
/// The shortest election timeout that §9.3 measures.
const SHORTEST_KNOWN_TIMEOUT: Nanos = 12_000_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Timeouts {
    /// The scenario's min election timeout and heartbeat interval; 0 if unknown.
    scenario_min: Nanos,
    heartbeat: Nanos,
    uses_election_timer: bool,
    /// For each node, the scenario's min election timeout on its clock; 0 if its clock has jumped.
    scenario_mins: Vec<Nanos>,
    assumed_mins: Vec<Nanos>,
    /// A bitmask of the nodes whose clocks have jumped or changed their rate.
    faulty_clocks: u64,
}

impl Timeouts {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.set_timing(0, 0);
        self.uses_election_timer = false;
        self.faulty_clocks = 0;
        for timeouts in [&mut self.scenario_mins, &mut self.assumed_mins] {
            timeouts.clear();
            timeouts.resize(node_count, 0);
        }
    }

    pub(crate) fn set_timing(&mut self, min_election_timeout: Nanos, heartbeat: Nanos) {
        self.scenario_min = min_election_timeout;
        self.heartbeat = heartbeat;
    }

    pub(crate) fn set_scenario_min(&mut self, node: NodeId, timeout: Nanos) {
        let previous = std::mem::replace(&mut self.scenario_mins[node.slot()], timeout);
        if previous != 0 && previous != timeout {
            self.faulty_clocks |= node.bit();
        }
        self.update_assumed_min(node);
    }

    /// Records that the simulator's election timer has fired by itself.
    pub(crate) fn on_election_timer(&mut self) {
        if !std::mem::replace(&mut self.uses_election_timer, true) {
            for node in (0..self.assumed_mins.len() as u8).map(NodeId) {
                self.update_assumed_min(node);
            }
        }
    }

    fn update_assumed_min(&mut self, node: NodeId) {
        let own_min = if self.uses_election_timer { Nanos::MAX } else { PAPER_MIN_TIMEOUT };
        self.assumed_mins[node.slot()] = self.on_clock_of(node, self.scenario_min.min(own_min));
    }

    /// The shortest election timeout that the node can have; 0 if that is unknown.
    #[inline]
    pub(crate) fn min(&self, node: NodeId) -> Nanos {
        self.assumed_mins[node.slot()]
    }

    /// Returns true if no election timeout of the node can be as short as `wait`. Coarse ticks can cut one to a third of the min.
    pub(crate) fn is_too_short(&self, node: NodeId, wait: Nanos) -> bool {
        // A node that counts heartbeat intervals as ticks may time out on its first one.
        let may_last_one_tick = self.heartbeat > self.scenario_min / 2;
        wait < self.min(node) / 3
            && (self.uses_election_timer
                || !may_last_one_tick && wait < self.on_clock_of(node, SHORTEST_KNOWN_TIMEOUT))
    }

    /// The scenario's heartbeat interval on the node's clock.
    pub(crate) fn heartbeat(&self, node: NodeId) -> Nanos {
        self.on_clock_of(node, self.heartbeat)
    }

    /// Returns true if neither clock has had a fault, and that of `node` is at most a quarter faster.
    pub(crate) fn keeps_pace_with(&self, node: NodeId, other: NodeId) -> bool {
        let other_min = self.scenario_mins[other.slot()];
        self.faulty_clocks & (node.bit() | other.bit()) == 0
            && self.scenario_mins[node.slot()] >= other_min - other_min / 5
    }

    /// Converts virtual time to the time that has passed on the node's clock, if its rate is known and has never changed.
    pub(crate) fn local_duration(&self, node: NodeId, duration: Nanos) -> Option<Nanos> {
        (self.faulty_clocks & node.bit() == 0 && self.min(node) > 0)
            .then(|| scale(duration, self.scenario_min, self.scenario_mins[node.slot()]))
    }

    fn on_clock_of(&self, node: NodeId, duration: Nanos) -> Nanos {
        scale(duration, self.scenario_mins[node.slot()], self.scenario_min)
    }
}

fn scale(duration: Nanos, numerator: Nanos, denominator: Nanos) -> Nanos {
    let scaled = (u128::from(duration) * u128::from(numerator)).checked_div(denominator.into()).unwrap_or(0);
    scaled.try_into().unwrap_or(Nanos::MAX)
}
