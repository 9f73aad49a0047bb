//! The outages and faults that `page/run/overview.js` draws.

use crate::html::records::node_numbers;
use crate::timeline::faults::fault_label;
use serde::Serialize;
use whitewater_campaign::recording::Recording;
use whitewater_check::types::Nanos;
use whitewater_sim::FaultEffect;

#[derive(Serialize)]
pub(super) struct PeriodsJson {
    outages: Vec<PeriodJson>,
    faults: Vec<FaultJson>,
    /// The time that is recorded, if that is not the whole run.
    #[serde(skip_serializing_if = "Option::is_none")]
    window: Option<PeriodJson>,
}

#[derive(Serialize)]
struct PeriodJson {
    start: Nanos,
    end: Nanos,
}

#[derive(Serialize)]
struct FaultJson {
    start: Nanos,
    end: Nanos,
    nodes: Vec<u8>,
    label: String,
    /// Whether the message diagram draws a band for the fault. Crashes and partitions have their own signs.
    needs_band: bool,
}

impl PeriodsJson {
    pub(super) fn new(recording: &Recording) -> Self {
        let periods = recording.periods();
        let outages =
            periods.outages.iter().map(|outage| PeriodJson { start: outage.start, end: outage.end });
        let faults = periods.faults.iter().map(|fault| FaultJson {
            start: fault.start,
            end: fault.end,
            nodes: node_numbers(fault.nodes),
            label: fault_label(fault, recording.nodes()),
            needs_band: fault.end > fault.start
                && !matches!(fault.effect, FaultEffect::Crash | FaultEffect::Partition(..)),
        });
        let window = recording
            .omitted()
            .map(|omitted| PeriodJson { start: omitted.times.start, end: omitted.times.end });
        Self { outages: outages.collect(), faults: faults.collect(), window }
    }
}
