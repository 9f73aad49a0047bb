//! The `regions` of a scenario file, and their conversion to and from a plan.

use crate::file::ScenarioFile;
use crate::file::distribution::DistributionSpec;
use crate::file::random_value::Sampler;
use crate::file::target::NodeSet;
use crate::file::to_json::{distribution_to_json, json_object, nodes_to_json};
use crate::model::geography::{ClientPlace, Geography};
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use whitewater_check::types::NodeId;

/// A data centre or another place.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `nodes` and `rtt`")]
#[schemars(rename = "Region")]
pub(crate) struct RegionSpec {
    /// The nodes in this region. Default: none, for a region that has only clients.
    pub(crate) nodes: Option<NodeSet>,
    /// The round-trip times to regions, by name. Give each pair once. Within a region, the default is twice
    /// `network.latency`.
    #[serde(default)]
    pub(crate) rtt: BTreeMap<String, DistributionSpec>,
}

impl RegionSpec {
    pub(crate) fn node_mask(&self) -> u64 {
        self.nodes.map_or(0, |nodes| nodes.0)
    }
}

impl ScenarioFile {
    pub(super) fn resolve_geography(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> Geography {
        let position =
            |name: &String| self.regions.keys().position(|other| other == name).expect("it was validated");
        let mut geography = Geography::default();
        for (name, region) in &self.regions {
            geography.regions.push((name.clone(), region.node_mask()));
            for (other, round_trip) in &region.rtt {
                let round_trip = round_trip.resolve(sampler, &path.field(name).field("rtt").field(other));
                geography.round_trips.push((position(name), position(other), round_trip));
            }
        }
        if self.clients.iter().any(|group| group.region.is_some() || group.node.is_some()) {
            for group in &self.clients {
                let node = group.node.map(|nodes| NodeId(nodes.0.trailing_zeros() as u8));
                let region = group.region.as_ref().map(position).or_else(|| geography.region_of(node?));
                geography.clients.push(ClientPlace { region, node });
            }
        }
        geography
    }
}

pub(crate) fn regions_to_json(geography: &Geography) -> Json {
    let regions = geography.regions.iter().enumerate().map(|(position, (name, nodes))| {
        let mut json = json_object([]);
        if *nodes != 0 {
            json.push_field("nodes", nodes_to_json(*nodes));
        }
        let round_trips = geography.round_trips.iter().filter(|(from, _, _)| *from == position);
        let round_trips =
            round_trips.map(|(_, to, time)| (geography.regions[*to].0.clone(), distribution_to_json(time)));
        json.push_field("rtt", Json::Object(round_trips.collect()));
        (name.clone(), json)
    });
    Json::Object(regions.collect())
}
