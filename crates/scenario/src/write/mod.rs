//! Serializes any plan as a scenario file, omitting default values.
//!
//! The plan need not come from a file. Code that edits a plan, such as the shrinker, gets an
//! ordinary scenario that users can read and edit.

mod actions;
mod environment;

use crate::file::capsule::RecordedFailure;
use crate::file::exemptions::write_exemptions;
use crate::file::to_json::{list, nodes, number, object, time};
use crate::file::write_resolved::system_to_json;
use crate::measure::Measure;
use crate::model::annotations::timeline_actions;
use crate::model::plan::{Bound, Expect, InitialState, Plan, SystemConfig, Timing};
use crate::syntax::json::Json;
use crate::write::actions::{chaos, entry_to_json, has_wipe};
use crate::write::environment::{clients, clock, disk, network};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::types::Nanos;

/// The version of the format that is written.
const VERSION: u64 = 1;

const DEFAULT_TIMING: Timing =
    Timing { election_timeout_min: 150_000_000, election_timeout_max: 300_000_000, heartbeat: 50_000_000 };

/// A longer run of current-term entries is written as a count instead of a list.
const MAX_LISTED_ENTRIES: usize = 20;

const DEFAULT_SYSTEM: &str = "whitewater";

/// Returns the text of a scenario file that yields `plan`.
pub(crate) fn format_plan(
    plan: &Plan,
    failure: Option<&RecordedFailure>,
    about: &str,
    exemptions: &Exemptions,
) -> String {
    let plan = &plan.without_unknown_ids();
    let mut file = object([
        ("version", number(VERSION)),
        ("name", Json::string(&plan.name)),
        ("about", Json::string(about)),
        ("nodes", number(plan.nodes.into())),
        ("seed", number(plan.seed)),
    ]);
    if !plan.free {
        file.push("seeds", Json::string("fixed"));
    }
    file.push("run_for", time(plan.run_for));
    plan.settle_within.iter().for_each(|deadline| file.push("settle_within", time(*deadline)));
    if !plan.settles {
        file.push("settle", Json::Leaf("false".to_owned()));
    }
    system(&mut file, &plan.system);
    timing(&mut file, &plan.timing);
    let sections = [
        ("network", network(&plan.network, all_nodes(plan))),
        ("disk", disk(&plan.disk)),
        ("clock", clock(&plan.clock)),
        ("start", list(plan.stored.iter().map(state))),
        ("clients", list(plan.clients.iter().map(clients))),
        ("timeline", list(timeline_actions(plan).map(entry_to_json))),
        ("chaos", list(plan.chaos.iter().map(chaos))),
    ];
    for (name, value) in sections {
        push_non_empty(&mut file, name, value);
    }
    if has_wipe(plan) {
        file.push("beyond_raft", Json::Leaf("true".to_owned()));
    }
    let measures = plan.measures.iter().map(|measure| Json::string(measure.name()));
    push_non_empty(&mut file, "measure", list(measures));
    let conditions = plan
        .expected_conditions()
        .map(|(quantifier, condition)| object([(quantifier.name(), Json::string(&condition.to_string()))]));
    push_non_empty(&mut file, "expect", list(plan.expect.iter().map(expectation_to_json).chain(conditions)));
    write_exemptions(&mut file, exemptions);
    failure.iter().for_each(|failure| file.push("found", failure.to_json()));
    file.to_file_text()
}

/// The bitmask of all nodes in a plan.
fn all_nodes(plan: &Plan) -> u64 {
    (1 << plan.nodes) - 1
}

/// Adds a field, unless its value is empty.
fn push_non_empty(file: &mut Json, name: &str, value: Json) {
    let empty = match &value {
        Json::Object(fields) => fields.is_empty(),
        Json::List(elements) => elements.is_empty(),
        Json::Leaf(_) => false,
    };
    if !empty {
        file.push(name, value);
    }
}

fn system(file: &mut Json, system: &SystemConfig) {
    let has_no_settings = system.options.is_empty() && system.bug.is_none();
    match has_no_settings {
        true if system.name == DEFAULT_SYSTEM => {}
        true => file.push("system", Json::string(&system.name)),
        false => file.push("system", system_to_json(system)),
    }
}

fn timing(file: &mut Json, timing: &Timing) {
    let range = |timing: &Timing| (timing.election_timeout_min, timing.election_timeout_max);
    if range(timing) != range(&DEFAULT_TIMING) {
        let (min, max) = range(timing);
        file.push("election_timeout", list([time(min), time(max)]));
    }
    if timing.heartbeat != DEFAULT_TIMING.heartbeat {
        file.push("heartbeat", time(timing.heartbeat));
    }
}

fn state(state: &InitialState) -> Json {
    let mut json = object([("node", nodes(state.nodes)), ("term", number(state.term))]);
    let prefix_len = state.log.iter().rposition(|term| *term != state.term).map_or(0, |last| last + 1);
    let entries = Some(state.log.len() - prefix_len).filter(|entries| *entries > MAX_LISTED_ENTRIES);
    let log = &state.log[..entries.map_or(state.log.len(), |_| prefix_len)];
    push_non_empty(&mut json, "log", list(log.iter().copied().map(number)));
    entries.iter().for_each(|entries| json.push("entries", number(*entries as u64)));
    json
}

fn expectation_to_json(expect: &Expect) -> Json {
    match expect {
        Expect::Violates(property) => object([("violates", Json::string(property.name()))]),
        Expect::LeaderWithin(deadline) => object([("leader_within", time(*deadline))]),
        Expect::CommittedAtLeast(commands) => object([("committed_at_least", number(*commands))]),
        Expect::Finally(predicate) => object([("finally", Json::string(&predicate.to_string()))]),
        Expect::Sometimes(predicate) => object([("sometimes", Json::string(&predicate.to_string()))]),
        Expect::Never(predicate) => object([("never", Json::string(&predicate.to_string()))]),
        Expect::Measured { measure, percent, bound } => {
            object([("measured", measure_bound_to_json(*measure, *percent, *bound))])
        }
    }
}

fn measure_bound_to_json(measure: Measure, percent: u8, bound: Bound) -> Json {
    use crate::measure::Unit;
    let limit = |limit: Nanos| match measure.unit() {
        Unit::Nanoseconds => time(limit),
        Unit::PerSecond => number(limit),
    };
    let mut json = object([("what", Json::string(measure.name())), ("percent", number(percent.into()))]);
    match bound {
        Bound::AtMost(max) => json.push("at_most", limit(max)),
        Bound::AtLeast(min) => json.push("at_least", limit(min)),
    }
    json
}
