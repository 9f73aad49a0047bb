//! The `capacity` section of a scenario file, and its conversion to and from a plan.

use crate::bytes::{ByteRate, Size};
use crate::duration::DurationSpec;
use crate::file::random_value::{MaybeRandom, Sampleable, Sampler};
use crate::file::to_json::{duration_to_json, json_object};
use crate::file::write_resolved::overtaking_to_json;
use crate::model::capacity::CapacityPlan;
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;

/// Sizes, rates and processing times, the same for all nodes. The action `throttle` slows down single links and nodes.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with sizes and rates")]
#[schemars(rename = "Capacity")]
pub(crate) struct CapacitySpec {
    /// The size of each command, up to 1GiB. Default: 100B.
    pub(crate) command_size: Option<MaybeRandom<Size>>,
    /// The size of the state, and so of each snapshot. Default: 1MiB.
    pub(crate) state_size: Option<MaybeRandom<Size>>,
    /// The rate of each direction of each link between nodes. Default: no limit.
    pub(crate) link_rate: Option<MaybeRandom<ByteRate>>,
    /// A link drops new messages while more than this waits behind the one that it is transmitting. Default: 64MiB.
    pub(crate) link_buffer: Option<MaybeRandom<Size>>,
    /// Whether messages without entries or snapshot data overtake the data on their link, as on a second connection. They never do with
    /// `network.in_order`. Default: `true`, but `false` in a capsule, so that one from an earlier release keeps its run.
    pub(crate) overtaking: Option<MaybeRandom<bool>>,
    /// The rate at which each disk writes entries, and loads a snapshot for a restore. Default: no limit.
    pub(crate) disk_rate: Option<MaybeRandom<ByteRate>>,
    /// For how long applying one entry blocks a node. Default: 0s.
    pub(crate) apply_time: Option<MaybeRandom<DurationSpec>>,
    /// How long it takes to take a snapshot. This blocks a node that does not do it in the background. Default: 0s.
    pub(crate) snapshot_time: Option<MaybeRandom<DurationSpec>>,
    /// For how long restoring a snapshot blocks a node, also at a restart. Default: 0s.
    pub(crate) restore_time: Option<MaybeRandom<DurationSpec>>,
}

impl CapacitySpec {
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> CapacityPlan {
        let default = CapacityPlan::default();
        CapacityPlan {
            command_size: sampler
                .sample_field(path, "command_size", &self.command_size)
                .unwrap_or(default.command_size),
            state_size: sampler
                .sample_field(path, "state_size", &self.state_size)
                .unwrap_or(default.state_size),
            link_rate: sampler.sample_field(path, "link_rate", &self.link_rate),
            link_buffer: sampler
                .sample_field(path, "link_buffer", &self.link_buffer)
                .unwrap_or(default.link_buffer),
            overtaking: sampler
                .sample_field(path, "overtaking", &self.overtaking)
                .map_or(default.overtaking, bool::from_number),
            disk_rate: sampler.sample_field(path, "disk_rate", &self.disk_rate),
            apply_time: sampler.sample_field(path, "apply_time", &self.apply_time).unwrap_or(0),
            snapshot_time: sampler.sample_field(path, "snapshot_time", &self.snapshot_time).unwrap_or(0),
            restore_time: sampler.sample_field(path, "restore_time", &self.restore_time).unwrap_or(0),
        }
    }
}

/// Serializes the section, omitting default values. A file with a `slowdown` must name a time, even if all are zero.
pub(crate) fn capacity_to_json(capacity: &CapacityPlan, has_slowdown: bool, is_capsule: bool) -> Json {
    let default = CapacityPlan::default();
    let size = |bytes: u64, default_bytes: u64| (bytes != default_bytes).then(|| size_to_json(bytes));
    let time = |nanos: u64| (nanos > 0).then(|| duration_to_json(nanos));
    let needs_zero = has_slowdown && [capacity.snapshot_time, capacity.restore_time] == [0, 0];
    object_of_present_fields([
        ("command_size", size(capacity.command_size, default.command_size)),
        ("state_size", size(capacity.state_size, default.state_size)),
        ("link_rate", capacity.link_rate.map(rate_to_json)),
        ("link_buffer", size(capacity.link_buffer, default.link_buffer)),
        ("overtaking", overtaking_to_json(capacity, is_capsule)),
        ("disk_rate", capacity.disk_rate.map(rate_to_json)),
        ("apply_time", time(capacity.apply_time).or_else(|| needs_zero.then(|| duration_to_json(0)))),
        ("snapshot_time", time(capacity.snapshot_time)),
        ("restore_time", time(capacity.restore_time)),
    ])
}

pub(crate) fn object_of_present_fields<const N: usize>(fields: [(&str, Option<Json>); N]) -> Json {
    let mut json = json_object([]);
    for (name, value) in fields {
        value.into_iter().for_each(|value| json.push_field(name, value));
    }
    json
}

pub(crate) fn size_to_json(bytes: u64) -> Json {
    Json::string(&Size(bytes).to_string())
}

pub(crate) fn rate_to_json(bytes_per_second: u64) -> Json {
    Json::string(&ByteRate(bytes_per_second).to_string())
}
