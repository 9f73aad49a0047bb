//! Serializes a plan's environment: network, disks, clocks and clients.

use crate::file::probability::Probability;
use crate::file::resolve::{DEFAULT_FSYNC_RANGE, DEFAULT_LATENCY_RANGE};
use crate::file::to_json::{
    chance_to_json, distribution_to_json, duration_to_json, json_list, json_object, nodes_to_json,
    number_to_json,
};
use crate::model::geography::Geography;
use crate::model::plan::{ClientPacing, ClientPlan, ClockPlan, CrashMode, DiskPlan, LinkPlan, NetworkPlan};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::json::Json;
use crate::write::add_field_if_nonempty;

/// The probabilities of loss, duplicates and reordering in a healthy network.
const ZERO_FAULT_PROBABILITIES: [Chance; 3] = [Chance::NEVER; 3];

/// The default number of keys that a client group reads and writes.
const DEFAULT_KEY_COUNT: u32 = 4;
/// The default time that a client waits for a response, in nanoseconds.
const DEFAULT_RESPONSE_TIMEOUT: u64 = 500_000_000;

/// Serializes the network and its per-link overrides.
pub(super) fn network_to_json(network: &NetworkPlan, all_nodes_mask: u64, geography: &Geography) -> Json {
    let mut json = json_object([]);
    push_link_overrides(
        &mut json,
        &network.all,
        Some(&Distribution::uniform(DEFAULT_LATENCY_RANGE.0, DEFAULT_LATENCY_RANGE.1)),
        ZERO_FAULT_PROBABILITIES,
    );
    if network.is_ordered() {
        json.push_field("in_order", Json::Scalar("true".to_owned()));
    }
    if network.asymmetry != Chance::NEVER {
        json.push_field("asymmetry", chance_to_json(network.asymmetry));
    }
    // The regions stand for the first links, and a later one without a latency would inherit theirs.
    let inherited_latency = geography.regions.is_empty().then_some(&network.all.latency);
    let links = network.links.iter().skip(geography.links(&network.all).len()).map(|(from, to, link)| {
        let mut json = json_object([]);
        for (field_name, node_mask) in [("from", *from), ("to", *to)] {
            if node_mask != all_nodes_mask {
                json.push_field(field_name, nodes_to_json(node_mask));
            }
        }
        push_link_overrides(&mut json, link, inherited_latency, fault_probabilities(&network.all));
        json
    });
    add_field_if_nonempty(&mut json, "links", json_list(links));
    json
}

/// Adds to `json` the link's latency and fault probabilities, omitting those that equal the defaults.
fn push_link_overrides(
    json: &mut Json,
    link: &LinkPlan,
    default_latency: Option<&Distribution>,
    default_probabilities: [Chance; 3],
) {
    if Some(&link.latency) != default_latency {
        json.push_field("latency", distribution_to_json(&link.latency));
    }
    let field_names = ["loss", "duplicate", "reorder"];
    for ((field_name, probability), default_probability) in
        field_names.into_iter().zip(fault_probabilities(link)).zip(default_probabilities)
    {
        if probability != default_probability {
            json.push_field(field_name, chance_to_json(probability));
        }
    }
}

fn fault_probabilities(link: &LinkPlan) -> [Chance; 3] {
    let reorder_probability = if link.is_ordered() { Chance::NEVER } else { link.reorder };
    [link.loss, link.duplicate, reorder_probability]
}

/// Serializes the disk settings.
pub(super) fn disk_to_json(disk: &DiskPlan) -> Json {
    let mut json = json_object([]);
    if disk.sync != Distribution::uniform(DEFAULT_FSYNC_RANGE.0, DEFAULT_FSYNC_RANGE.1) {
        json.push_field("sync", distribution_to_json(&disk.sync));
    }
    match disk.crash_leaves {
        CrashMode::Some => {}
        CrashMode::Nothing => json.push_field("crash_leaves", Json::string("nothing")),
        CrashMode::All => json.push_field("crash_leaves", Json::string("all")),
        CrashMode::Any => json.push_field("crash_leaves", Json::string("any")),
    }
    if disk.partial_writes {
        json.push_field("partial_writes", Json::Scalar("true".to_owned()));
    }
    json
}

/// Serializes the clock settings.
pub(super) fn clock_to_json(clock: &ClockPlan) -> Json {
    let mut json = json_object([]);
    if clock.drift_ppm != 0 {
        let drift = Probability::from_per_billion(u64::from(clock.drift_ppm) * 1_000);
        json.push_field("drift", Json::Scalar(drift.to_string()));
    }
    if clock.offset_max != 0 {
        json.push_field("offset", duration_to_json(clock.offset_max));
    }
    json
}

/// Serializes the client groups with their places.
pub(super) fn clients_to_json(groups: &[ClientPlan], geography: &Geography) -> Json {
    json_list(groups.iter().enumerate().map(|(index, group)| {
        let mut json = client_group_to_json(group);
        let place = geography.clients.get(index).copied().unwrap_or_default();
        if let Some(region) = place.region {
            json.push_field("region", Json::string(&geography.regions[region].0));
        }
        if let Some(node) = place.node {
            json.push_field("node", nodes_to_json(node.bit()));
        }
        json
    }))
}

fn client_group_to_json(client_group: &ClientPlan) -> Json {
    let (field_name, interval) = match &client_group.pace {
        ClientPacing::Every(interval) => ("every", interval),
        ClientPacing::Think(interval) => ("think", interval),
    };
    let mut json = json_object([
        ("count", number_to_json(client_group.count.into())),
        (field_name, distribution_to_json(interval)),
    ]);
    if client_group.keys != DEFAULT_KEY_COUNT {
        json.push_field("keys", number_to_json(client_group.keys.into()));
    }
    if client_group.reads != Chance::per_billion(250_000_000) {
        json.push_field("reads", chance_to_json(client_group.reads));
    }
    if client_group.skew != Chance::NEVER {
        json.push_field("skew", chance_to_json(client_group.skew));
    }
    if client_group.timeout != DEFAULT_RESPONSE_TIMEOUT {
        json.push_field("timeout", duration_to_json(client_group.timeout));
    }
    json
}
