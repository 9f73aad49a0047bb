//! Monitors watch a run for what no single step shows. Each owns its state, and none changes what the nodes do.

pub(crate) mod capacity;
pub(crate) mod catch_up;
pub(crate) mod lag;
pub(crate) mod livelock;
pub(crate) mod lost_nodes;
pub(crate) mod message_storm;
pub(crate) mod step_down;

use whitewater_scenario::plan::Plan;

pub(crate) struct Monitors {
    pub capacity: capacity::CapacityMonitor,
    pub lag: lag::LagMonitor,
    pub livelock: livelock::LivelockDetector,
    pub step_down: step_down::StepDownMonitor,
    pub storm: message_storm::StormDetector,
}

impl Monitors {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self {
            capacity: capacity::CapacityMonitor::new(plan),
            lag: lag::LagMonitor::default(),
            livelock: livelock::LivelockDetector::default(),
            step_down: step_down::StepDownMonitor::default(),
            storm: message_storm::StormDetector::new(plan),
        }
    }
}
