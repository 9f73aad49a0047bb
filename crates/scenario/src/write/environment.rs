//! Serializes a plan's environment: network, disks, clocks and clients.

use crate::file::probability::Probability;
use crate::file::resolve::{DEFAULT_LATENCY, DEFAULT_SYNC};
use crate::file::to_json::{chance, distribution, list, nodes, number, object, time};
use crate::model::plan::{ClientPlan, ClockPlan, CrashMode, DiskPlan, LinkPlan, NetworkPlan, Pace};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::json::Json;
use crate::write::push_non_empty;

/// The probabilities of loss, duplicates and reordering in a healthy network.
const NO_FAULTS: [Chance; 3] = [Chance::NEVER; 3];

/// The default key count and response timeout of a client group.
const DEFAULT_KEYS: u32 = 4;
const DEFAULT_TIMEOUT: u64 = 500_000_000;

/// Serializes the network and its per-link overrides.
pub(super) fn network(network: &NetworkPlan, all_nodes: u64) -> Json {
    let mut json = object([]);
    push_link_overrides(
        &mut json,
        &network.all,
        &Distribution::uniform(DEFAULT_LATENCY.0, DEFAULT_LATENCY.1),
        NO_FAULTS,
    );
    if network.is_ordered() {
        json.push("in_order", Json::Leaf("true".to_owned()));
    }
    if network.asymmetry != Chance::NEVER {
        json.push("asymmetry", chance(network.asymmetry));
    }
    let links = network.links.iter().map(|(from, to, link)| {
        let mut json = object([]);
        for (name, mask) in [("from", *from), ("to", *to)] {
            if mask != all_nodes {
                json.push(name, nodes(mask));
            }
        }
        push_link_overrides(&mut json, link, &network.all.latency, fault_probabilities(&network.all));
        json
    });
    push_non_empty(&mut json, "links", list(links));
    json
}

/// Adds the link settings that differ from the given defaults.
fn push_link_overrides(
    json: &mut Json,
    link: &LinkPlan,
    default_latency: &Distribution,
    defaults: [Chance; 3],
) {
    if link.latency != *default_latency {
        json.push("latency", distribution(&link.latency));
    }
    let names = ["loss", "duplicate", "reorder"];
    for ((name, probability), default) in names.into_iter().zip(fault_probabilities(link)).zip(defaults) {
        if probability != default {
            json.push(name, chance(probability));
        }
    }
}

fn fault_probabilities(link: &LinkPlan) -> [Chance; 3] {
    let reorder = if link.is_ordered() { Chance::NEVER } else { link.reorder };
    [link.loss, link.duplicate, reorder]
}

/// Serializes the disk settings.
pub(super) fn disk(disk: &DiskPlan) -> Json {
    let mut json = object([]);
    if disk.sync != Distribution::uniform(DEFAULT_SYNC.0, DEFAULT_SYNC.1) {
        json.push("sync", distribution(&disk.sync));
    }
    match disk.crash_leaves {
        CrashMode::Some => {}
        CrashMode::Nothing => json.push("crash_leaves", Json::string("nothing")),
        CrashMode::All => json.push("crash_leaves", Json::string("all")),
        CrashMode::Any => json.push("crash_leaves", Json::string("any")),
    }
    json
}

/// Serializes the clock settings.
pub(super) fn clock(clock: &ClockPlan) -> Json {
    let mut json = object([]);
    if clock.drift_ppm != 0 {
        let drift = Probability::per_billion(u64::from(clock.drift_ppm) * 1_000);
        json.push("drift", Json::Leaf(drift.to_string()));
    }
    if clock.offset_max != 0 {
        json.push("offset", time(clock.offset_max));
    }
    json
}

/// Serializes a client group.
pub(super) fn clients(clients: &ClientPlan) -> Json {
    let (name, interval) = match &clients.pace {
        Pace::Every(interval) => ("every", interval),
        Pace::Think(interval) => ("think", interval),
    };
    let mut json = object([("count", number(clients.count.into())), (name, distribution(interval))]);
    if clients.keys != DEFAULT_KEYS {
        json.push("keys", number(clients.keys.into()));
    }
    if clients.reads != Chance::per_billion(250_000_000) {
        json.push("reads", chance(clients.reads));
    }
    if clients.skew != Chance::NEVER {
        json.push("skew", chance(clients.skew));
    }
    if clients.timeout != DEFAULT_TIMEOUT {
        json.push("timeout", time(clients.timeout));
    }
    json
}
