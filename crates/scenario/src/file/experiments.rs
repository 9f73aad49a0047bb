//! What the experiments of `reports/deployments.md` cover, and so which predictions of a preset are not validated.

use crate::duration::DisplayDuration;
use crate::file::ScenarioFile;
use crate::file::action::Action;
use crate::file::preset::{Preset, SECOND};
use crate::model::action::degradation::LinkEffect;
use crate::model::clients::ClientRetries;
use crate::model::plan::{self, LinkPlan, Plan, Target};
use crate::random::draws::Chance;
use whitewater_check::types::Nanos;

/// The faults that an experiment injects into both products, and the actions that only end or suspend them.
const COVERED_ACTIONS: [&str; 13] = [
    "kill",
    "stop",
    "pause",
    "stall_disk",
    "slow_disk",
    "isolate",
    "partition",
    "flap",
    "slow_link",
    "heal",
    "restart",
    "resume",
    "quiet",
];
const LONGEST_LATENCY: Nanos = 150_000_000;
const LONGEST_FAULT: Nanos = 30 * SECOND;
const LONGEST_ELECTION_TIMEOUT: Nanos = 5 * SECOND;

/// Names what no experiment covers in a file, and what one has missed. `plan` is one of the file's.
pub(crate) fn gaps(preset: Preset, file: &ScenarioFile, plan: &Plan) -> Vec<String> {
    // Each experiment chooses its first leader with a `timeout`.
    let scripted = file.timeline.iter().filter_map(|entry| {
        let is_at_start = entry.at.as_ref().is_some_and(|at| at.possible_range() == Some((0, 0)));
        entry.action.as_ref().map(Action::name).filter(|name| !(is_at_start && *name == "timeout"))
    });
    let random = file.chaos.iter().flat_map(|rule| &rule.pick).map(|choice| choice.action.name());
    let actions = scripted.chain(random).filter(|name| !COVERED_ACTIONS.contains(name));
    let options = file.system.options().filter(|(name, value)| {
        let default = preset.options().find(|(other, _)| other == name).map(|(_, value)| value);
        let default = default.unwrap_or((*name == "transfer_on_stop").into());
        value.possible_range() != Some((default, default)) && (preset, *name) != (Preset::Etcd, "pre_vote")
    });
    let mut gaps = Vec::from_iter(actions.map(|name| format!("`{name}`")));
    gaps.extend(options.map(|(name, _)| format!("changing `{name}`")));
    gaps.extend(uncovered_settings(preset, file, plan));
    gaps.extend(misses(preset, file, plan));
    gaps
}

fn uncovered_settings(preset: Preset, file: &ScenarioFile, plan: &Plan) -> Vec<String> {
    let (timeout, retries) = (plan.timing.election_timeout_min, file.retries());
    let mut lengths = file.timeline.iter().filter_map(|entry| entry.duration.as_ref()?.possible_range());
    let mut latencies = links(plan).map(|link| link.latency.max());
    let settings = [
        (![3, 5].contains(&plan.nodes), &*format!("a cluster of {}", plan.nodes)),
        (
            !(SECOND..=LONGEST_ELECTION_TIMEOUT).contains(&timeout),
            &format!("an election timeout of {}", DisplayDuration(timeout)),
        ),
        (
            lengths.any(|(_, max)| max > LONGEST_FAULT),
            &format!("faults of over {}", DisplayDuration(LONGEST_FAULT)),
        ),
        (!plan.network.is_ordered(), "a network that is not `in_order`"),
        (plan.disk.sync.max() > SECOND / 10, "a `disk.sync` of over 100ms"),
        (
            latencies.any(|latency| latency > LONGEST_LATENCY),
            &format!("a latency of over {}", DisplayDuration(LONGEST_LATENCY)),
        ),
        (
            !(SECOND / 10..=SECOND / 2).contains(&plan.timing.heartbeat),
            &format!("a heartbeat of {}", DisplayDuration(plan.timing.heartbeat)),
        ),
        (plan.clock.drift_ppm > 0, "clock drift"),
        (file.capacity.is_some(), "`capacity`"),
        (!file.start.is_empty(), "`start`"),
        (retries != preset.client_retries() && retries != ClientRetries::NextNode, "these `client_retries`"),
    ];
    settings.into_iter().filter(|(applies, _)| *applies).map(|(_, name)| name.to_owned()).collect()
}

/// For at least one product, each of these has a row in the report that is missed, or that misjudges the elections.
fn misses(preset: Preset, file: &ScenarioFile, plan: &Plan) -> Vec<String> {
    let actions = || plan.actions();
    let loses_packets = |action: &plan::Action| {
        let plan::Action::Links(fault) = action else { return false };
        matches!(&fault.effect, LinkEffect::Slow(slowdown) if slowdown.loss != Chance::NEVER)
    };
    let isolates_majority = |action: &plan::Action| {
        let plan::Action::Isolate(target, _) = action else { return false };
        matches!(target, Target::All | Target::Majority)
            || matches!(target, Target::Nodes(nodes) if 2 * nodes.count_ones() > plan.nodes.into())
    };
    let flaps_quickly = |action: &plan::Action| {
        matches!(action, plan::Action::Flap(_, every) if *every < plan.timing.election_timeout_min)
            || matches!(action, plan::Action::Links(fault)
                if matches!(fault.effect, LinkEffect::Flap(every) if every < plan.timing.election_timeout_min))
    };
    let is_exit = |action: &&plan::Action| matches!(action, plan::Action::Stop(_) | plan::Action::Kill(_));
    let has_loss = links(plan).any(|link| link.loss != Chance::NEVER) || actions().any(loses_packets);
    let has_reads = plan.clients.iter().any(|group| group.reads != Chance::NEVER);
    let misses = [
        (Preset::Etcd, has_loss, "packet loss"),
        (Preset::Etcd, actions().any(isolates_majority), "isolating a majority (real outages were shorter)"),
        (Preset::Etcd, actions().any(flaps_quickly), "quick flapping (real downtime was shorter)"),
        (Preset::Consul, actions().any(flaps_quickly), "quick flapping"),
        (Preset::Consul, has_loss, "packet loss (real downtime was shorter)"),
        (
            Preset::Consul,
            has_reads && !file.regions.is_empty(),
            "reads across regions (real ones were faster)",
        ),
        (
            Preset::Consul,
            actions().filter(is_exit).count() > 1,
            "several stops or kills (real outages were shorter)",
        ),
    ];
    let applying = misses.into_iter().filter(|(product, applies, _)| *product == preset && *applies);
    applying.map(|(_, _, name)| name.to_owned()).collect()
}

fn links(plan: &Plan) -> impl Iterator<Item = &LinkPlan> {
    plan.network.links.iter().map(|(_, _, link)| link).chain([&plan.network.all])
}
