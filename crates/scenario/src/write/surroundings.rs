//! Writes everything around the replicas of a plan: network, disks, clocks and clients.

use crate::file::probability::Probability;
use crate::file::resolve::{LATENCY, SYNC};
use crate::file::to_json::{chance, list, nodes, number, object, spread, time};
use crate::model::plan::{ClientPlan, ClockPlan, CrashLeaves, DiskPlan, LinkPlan, NetworkPlan, Pace};
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::json::Json;
use crate::write::push_filled;

/// The probabilities of loss, duplicates and reordering in a healthy network.
const NEVER: [Chance; 3] = [Chance::NEVER; 3];

/// The default number of keys, and the default time that a client waits for an answer.
const KEYS: u32 = 4;
const TIMEOUT: u64 = 500_000_000;

/// The network, and the links that differ from it.
pub(super) fn network(network: &NetworkPlan, everybody: u64) -> Json {
    let mut json = object([]);
    ways(&mut json, &network.all, &Distribution::uniform(LATENCY.0, LATENCY.1), NEVER);
    if network.keeps_order() {
        json.push("in_order", Json::Leaf("true".to_owned()));
    }
    if network.asymmetry != Chance::NEVER {
        json.push("asymmetry", chance(network.asymmetry));
    }
    let links = network.links.iter().map(|(from, to, link)| {
        let mut json = object([]);
        for (name, set) in [("from", *from), ("to", *to)] {
            if set != everybody {
                json.push(name, nodes(set));
            }
        }
        ways(&mut json, link, &network.all.latency, shares(&network.all));
        json
    });
    push_filled(&mut json, "links", list(links));
    json
}

/// Adds the values in which a link differs from the usual ones.
fn ways(json: &mut Json, link: &LinkPlan, latency: &Distribution, usual: [Chance; 3]) {
    if link.latency != *latency {
        json.push("latency", spread(&link.latency));
    }
    let names = ["loss", "duplicate", "reorder"];
    for ((name, share), usual) in names.into_iter().zip(shares(link)).zip(usual) {
        if share != usual {
            json.push(name, chance(share));
        }
    }
}

fn shares(link: &LinkPlan) -> [Chance; 3] {
    let reorder = if link.keeps_order() { Chance::NEVER } else { link.reorder };
    [link.loss, link.duplicate, reorder]
}

/// The disks.
pub(super) fn disk(disk: &DiskPlan) -> Json {
    let mut json = object([]);
    if disk.sync != Distribution::uniform(SYNC.0, SYNC.1) {
        json.push("sync", spread(&disk.sync));
    }
    match disk.crash_leaves {
        CrashLeaves::Some => {}
        CrashLeaves::Nothing => json.push("crash_leaves", Json::text("nothing")),
        CrashLeaves::All => json.push("crash_leaves", Json::text("all")),
        CrashLeaves::Any => json.push("crash_leaves", Json::text("any")),
    }
    json
}

/// The clocks.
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

/// A group of clients.
pub(super) fn clients(clients: &ClientPlan) -> Json {
    let (name, pace) = match &clients.pace {
        Pace::Every(pace) => ("every", pace),
        Pace::Think(pace) => ("think", pace),
    };
    let mut json = object([("count", number(clients.count.into())), (name, spread(pace))]);
    if clients.keys != KEYS {
        json.push("keys", number(clients.keys.into()));
    }
    if clients.reads != Chance::per_billion(250_000_000) {
        json.push("reads", chance(clients.reads));
    }
    if clients.skew != Chance::NEVER {
        json.push("skew", chance(clients.skew));
    }
    if clients.timeout != TIMEOUT {
        json.push("timeout", time(clients.timeout));
    }
    json
}
