//! Serializes any plan as a scenario file, omitting default values.
//!
//! The plan need not come from a file. Code that edits a plan, such as the shrinker, gets an
//! ordinary scenario that users can read and edit.

mod actions;
mod dangling;
mod environment;

use crate::file::capacity::{capacity_to_json, size_to_json};
use crate::file::capsule::RecordedFailure;
use crate::file::exemptions::write_exemptions;
use crate::file::regions::regions_to_json;
use crate::file::system::DEFAULT_SYSTEM;
use crate::file::to_json::{duration_to_json, json_list, json_object, nodes_to_json, number_to_json};
use crate::file::write_resolved::{compose_faults_to_json, retries_to_json, system_to_json};
use crate::model::measure::{MeasureBound, Quantity};
use crate::model::plan::{
    Action, Bound, Claim, DEFAULT_OUTAGE_THRESHOLD, InitialState, Plan, SystemConfig, Timing,
};
use crate::syntax::json::Json;
use crate::write::actions::{chaos_to_json, timeline_entry_to_json};
use crate::write::environment::{clients_to_json, clock_to_json, disk_to_json, network_to_json};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::types::Nanos;

/// The scenario file format version that this module writes.
const FORMAT_VERSION: u64 = 1;

/// The maximum number of trailing current-term log entries to list one by one in an initial state. If
/// there are more, the file gives only their count.
const MAX_LISTED_LOG_ENTRIES: usize = 20;

/// Serializes `plan` as the text of a scenario file from which the same plan can be built again.
pub(crate) fn format_plan(
    plan: &Plan,
    failure: Option<&RecordedFailure>,
    description: &str,
    exemptions: &Exemptions,
) -> String {
    let plan = &dangling::without_dangling_references(plan);
    let mut file_json = json_object([
        ("version", number_to_json(FORMAT_VERSION)),
        ("name", Json::string(&plan.name)),
        ("about", Json::string(description)),
        ("nodes", number_to_json(plan.nodes.into())),
        ("seed", number_to_json(plan.seed)),
    ]);
    if !plan.free {
        file_json.push_field("seeds", Json::string("fixed"));
    }
    file_json.push_field("run_for", duration_to_json(plan.run_for));
    plan.settle_within
        .iter()
        .for_each(|deadline| file_json.push_field("settle_within", duration_to_json(*deadline)));
    if !plan.settles {
        file_json.push_field("settle", Json::Scalar("false".to_owned()));
    }
    add_system_field(&mut file_json, &plan.system);
    if plan.releases.old_nodes != 0 {
        file_json.push_field("old_nodes", nodes_to_json(plan.releases.old_nodes));
    }
    add_timing_fields(&mut file_json, &plan.timing);
    if let Some(capacity) = &plan.capacity {
        file_json.push_field("capacity", capacity_to_json(capacity, has_slowdown(plan), failure.is_some()));
    }
    let geography = &plan.geography;
    let sections = [
        ("network", network_to_json(&plan.network, all_nodes_mask(plan), geography)),
        ("regions", regions_to_json(geography)),
        ("disk", disk_to_json(&plan.disk)),
        ("clock", clock_to_json(&plan.clock)),
        ("start", json_list(plan.stored.iter().map(initial_state_to_json))),
        ("clients", clients_to_json(&plan.clients, geography)),
        ("timeline", json_list(plan.timeline.iter().map(timeline_entry_to_json))),
        ("chaos", json_list(plan.chaos.iter().map(chaos_to_json))),
    ];
    for (name, value) in sections {
        add_field_if_nonempty(&mut file_json, name, value);
    }
    if plan.actions().any(Action::may_lose_state_undetected) {
        file_json.push_field("beyond_raft", Json::Scalar("true".to_owned()));
    }
    if plan.allow_stale_reads {
        file_json.push_field("allow_stale_reads", Json::Scalar("true".to_owned()));
    }
    if let Some(retries) = retries_to_json(plan, failure.is_some() || !plan.free) {
        file_json.push_field("client_retries", retries);
    }
    if let Some(composes) = compose_faults_to_json(plan, failure.is_some()) {
        file_json.push_field("compose_faults", composes);
    }
    add_measures_and_expectations(&mut file_json, plan);
    write_exemptions(&mut file_json, exemptions);
    failure.iter().for_each(|failure| file_json.push_field("found", failure.to_json()));
    file_json.to_file_text()
}

fn add_measures_and_expectations(file_json: &mut Json, plan: &Plan) {
    let measures = plan.measures.iter().map(|measure| Json::string(measure.name()));
    add_field_if_nonempty(file_json, "measure", json_list(measures));
    if plan.outage_threshold != DEFAULT_OUTAGE_THRESHOLD {
        file_json.push_field("outage_threshold", duration_to_json(plan.outage_threshold));
    }
    add_field_if_nonempty(file_json, "expect", json_list(plan.expect.iter().map(claim_to_json)));
}

/// The bitmask of all nodes in a plan.
fn all_nodes_mask(plan: &Plan) -> u64 {
    (1 << plan.nodes) - 1
}

/// Adds a field to a JSON object, unless the value is an empty object or an empty list.
fn add_field_if_nonempty(file_json: &mut Json, name: &str, value: Json) {
    let is_empty = match &value {
        Json::Object(fields) => fields.is_empty(),
        Json::List(elements) => elements.is_empty(),
        Json::Scalar(_) => false,
    };
    if !is_empty {
        file_json.push_field(name, value);
    }
}

fn add_system_field(file_json: &mut Json, system: &SystemConfig) {
    let has_no_settings = system.options.is_empty() && system.bug.is_none();
    match has_no_settings {
        true if system.name == DEFAULT_SYSTEM => {}
        true => file_json.push_field("system", Json::string(&system.name)),
        false => file_json.push_field("system", system_to_json(system)),
    }
}

fn add_timing_fields(file_json: &mut Json, timing: &Timing) {
    let election_timeout_range = |timing: &Timing| (timing.election_timeout_min, timing.election_timeout_max);
    // In real time, the defaults are the program's own.
    let is_real_time = timing.real_time == Some(true);
    if is_real_time || election_timeout_range(timing) != election_timeout_range(&Timing::DEFAULT) {
        let (min, max) = election_timeout_range(timing);
        file_json.push_field("election_timeout", json_list([duration_to_json(min), duration_to_json(max)]));
    }
    if is_real_time || timing.heartbeat != Timing::DEFAULT.heartbeat {
        file_json.push_field("heartbeat", duration_to_json(timing.heartbeat));
    }
    if let Some(real_time) = timing.real_time {
        file_json.push_field("real_time", Json::Scalar(real_time.to_string()));
    }
}

fn initial_state_to_json(initial_state: &InitialState) -> Json {
    let mut json = json_object([
        ("node", nodes_to_json(initial_state.nodes)),
        ("term", number_to_json(initial_state.term)),
    ]);
    let prefix_len = initial_state
        .log
        .iter()
        .rposition(|term| *term != initial_state.term)
        .map_or(0, |last_index| last_index + 1);
    let trailing_entry_count = Some(initial_state.log.len() - prefix_len)
        .filter(|trailing_entry_count| *trailing_entry_count > MAX_LISTED_LOG_ENTRIES);
    let listed_terms =
        &initial_state.log[..trailing_entry_count.map_or(initial_state.log.len(), |_| prefix_len)];
    add_field_if_nonempty(&mut json, "log", json_list(listed_terms.iter().copied().map(number_to_json)));
    trailing_entry_count.iter().for_each(|trailing_entry_count| {
        json.push_field("entries", number_to_json(*trailing_entry_count as u64))
    });
    json
}

fn claim_to_json(claim: &Claim) -> Json {
    match claim {
        Claim::Violates(property) => json_object([("violates", Json::string(property.name()))]),
        Claim::LeaderWithin(deadline) => json_object([("leader_within", duration_to_json(*deadline))]),
        Claim::CommittedAtLeast(count) => json_object([("committed_at_least", number_to_json(*count))]),
        Claim::Condition(quantifier, condition) => {
            json_object([(quantifier.name(), Json::string(&condition.to_string()))])
        }
        Claim::Bound(bound) => measure_bound_to_json(*bound),
    }
}

fn measure_bound_to_json(MeasureBound { measure, percent, bound }: MeasureBound) -> Json {
    let limit_to_json = |limit: Nanos| match measure.quantity() {
        Quantity::Time => duration_to_json(limit),
        Quantity::Size => size_to_json(limit),
        Quantity::PerSecond | Quantity::Count => number_to_json(limit),
        Quantity::Ratio => Json::Scalar(measure.format_value(limit)),
    };
    let mut json =
        json_object([("what", Json::string(measure.name())), ("percent", number_to_json(percent.into()))]);
    match bound {
        Bound::AtMost(max) => json.push_field("at_most", limit_to_json(max)),
        Bound::AtLeast(min) => json.push_field("at_least", limit_to_json(min)),
    }
    json_object([("measured", json)])
}

fn has_slowdown(plan: &Plan) -> bool {
    plan.actions().any(|action| matches!(action, Action::Throttle(throttle) if throttle.slowdown.is_some()))
}
