//! The data for the plots of a run with `capacity`: each node's lag, and each link's queue.

use serde::Serialize;
use whitewater_campaign::recording::Recording;
use whitewater_check::types::{Nanos, NodeId};

#[derive(Serialize)]
pub(super) struct PlotsJson {
    times: Vec<Nanos>,
    lags: Vec<SeriesJson>,
    /// Only the links that ever had a queue, the longest first.
    queues: Vec<SeriesJson>,
}

#[derive(Serialize)]
struct SeriesJson {
    name: String,
    values: Vec<Option<u64>>,
}

impl PlotsJson {
    pub(super) fn new(recording: &Recording) -> Option<Self> {
        let samples = Some(recording.capacity_samples()).filter(|samples| !samples.is_empty())?;
        let nodes = || (0..recording.nodes()).map(NodeId);
        let lags = nodes().map(|node| SeriesJson {
            name: node.to_string(),
            values: samples.iter().map(|sample| sample.lags[node.slot()]).collect(),
        });
        let links = nodes().flat_map(|from| nodes().map(move |to| format!("{from}→{to}"))).enumerate();
        let mut queues: Vec<_> = links
            .filter(|(link, _)| samples.iter().any(|sample| sample.queues[*link] > 0))
            .map(|(link, name)| SeriesJson {
                name,
                values: samples.iter().map(|sample| Some(sample.queues[link])).collect(),
            })
            .collect();
        queues.sort_by_cached_key(|series| std::cmp::Reverse(series.values.iter().copied().max()));
        Some(Self { times: samples.iter().map(|sample| sample.time).collect(), lags: lags.collect(), queues })
    }
}
