//! Random combinations of the variants must pass the campaigns, and generated scenarios, with no waiver but those of the manual.
//!
//! `SCENARIOS=20000` sets how many runs each test makes, and `FIRST_SCENARIO` the number of the first.

use super::catalog::{Variant, draw_combination};
use super::node::VariantSystem;
use super::{simulation_for, with_variants};
use crate::generator::scenario_files;
use crate::runs::load_scenario;
use crate::sample::judge_all;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngSeed, TestRunner};
use std::collections::BTreeMap;
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::{Action, AdminRequest, CrashMode, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::is_unmet_cause;

const CAMPAIGN_NAMES: [&str; 12] = [
    "aftermath",
    "combined",
    "corners",
    "default",
    "lost-links",
    "lost-node",
    "membership",
    "missed-changes",
    "outages",
    "replays",
    "small",
    "snapshots",
];

/// Each run of a campaign may also get these faults.
const EXTRA_FAULTS: &str = r#"{ version: 1, name: "extra", nodes: 3, run_for: "1s", duplicate: { one_of: [0, 0.05, 0.3] }, chaos: [
    { every: { exponential: { mean: { one_of: ["300ms", "2s"] } } }, swarm: true, pick: [
        { do: { crash: { node: "leader", after_effects: { between: [1, 8] } } }, for: "10ms" },
        { do: { crash: { node: "random", after_effects: { between: [1, 8] } } }, for: "50ms" },
        { do: { isolate: { node: "leader" } }, for: "700ms" }] }] }"#;

/// Returns the cause and the description of each failure.
fn failures_of(plan: Plan, variants: &[Variant]) -> Vec<(String, String)> {
    let mut simulation = simulation_for(variants);
    let plan = with_variants(plan.without_expectations(), variants);
    let verdict = simulation.run(plan, &Settings::default()).expect("the plan is supported");
    let facts = verdict.failures().flat_map(|failure| &failure.facts).map(|fact| fact.text.as_str());
    let description =
        format!("{} seed {}, {variants:?}: {:?}", verdict.scenario, verdict.seed, Vec::from_iter(facts));
    let causes = verdict.details.causes.clone().into_iter().filter(|_| verdict.failures().next().is_some());
    let early_end = verdict.early_end().map(|end| format!("{end:?}"));
    // Whether a scripted trigger occurs depends on the system.
    let causes = causes.filter(|cause| !is_unmet_cause(cause));
    causes.map(|cause| cause.to_string()).chain(early_end).map(|cause| (cause, description.clone())).collect()
}

#[track_caller]
fn assert_no_failures(results: BTreeMap<u64, Vec<(String, String)>>) {
    let mut examples_by_cause = BTreeMap::<_, Vec<_>>::new();
    for (number, failures) in results {
        for (cause, description) in failures {
            examples_by_cause.entry(cause).or_default().push(format!("  number {number}: {description}\n"));
        }
    }
    let mut report = String::new();
    for (cause, mut examples) in examples_by_cause {
        report += &format!("{cause}: {} runs\n", examples.len());
        examples.sort_by_key(String::len);
        report.extend(examples.into_iter().take(3));
    }
    assert!(report.is_empty(), "\n{report}");
}

#[test]
fn combined_variants_pass_the_campaigns_with_duplicates_and_crashes_inside_steps() {
    let campaigns = CAMPAIGN_NAMES.map(|name| load_scenario(&format!("campaign/{name}.json")));
    let extra_faults =
        Scenario::parse("extra.json", EXTRA_FAULTS).unwrap_or_else(|errors| panic!("{}", errors[0]));
    assert_no_failures(judge_all(300, |number| {
        let mut plan = campaigns[mix(number, 1) as usize % campaigns.len()].plan(number);
        let extra = extra_faults.plan(number);
        plan.network.all.duplicate = plan.network.all.duplicate.max(extra.network.all.duplicate);
        plan.chaos.extend(extra.chaos);
        failures_of(plan, &draw_combination(number))
    }));
}

/// The variants rely on disks that keep their data and its order, and on clocks that do not jump.
fn is_within_fault_model(plan: &Plan) -> bool {
    plan.disk.crash_leaves != CrashMode::Any
        && !plan.actions().any(|action| {
            action.may_lose_state_undetected()
                || matches!(
                    action,
                    Action::Jump(..)
                        | Action::Wipe(..)
                        | Action::Restore(..)
                        | Action::Administer(_, AdminRequest::ReplaceDisk)
                )
        })
}

/// Leaves out the variants that cannot serve in this scenario, and gives others the time that the manual advises.
fn fit_to_scenario(variants: &mut Vec<Variant>, plan: &mut Plan) {
    let standing_actions = || plan.timeline.iter().filter(|entry| entry.standing).map(|entry| &entry.action);
    let has_standing_fault = standing_actions().next().is_some();
    let has_stalled_disk = standing_actions().any(|action| matches!(action, Action::StallDisk(_)));
    variants.retain(|variant| {
        // Leases need clocks that these scenarios do not promise.
        *variant != Variant::LeaseFromAppends
            // A prepared log has its own first entry.
            && (*variant != Variant::BootstrapEntry || plan.stored.is_empty())
            // A follower that can never answer would get no heartbeats, and so depose every leader.
            && (*variant != Variant::BlockingCalls || !has_stalled_disk)
    });
    // A node that cannot win is ahead in terms more often.
    if has_standing_fault && variants.contains(&Variant::UniqueTerms) {
        plan.settle_within = plan.settle_within.max(Some(400 * plan.timing.election_timeout_max));
    }
}

#[test]
fn combined_variants_pass_generated_scenarios() {
    assert_no_failures(judge_all(100, |number| {
        let mut runner = TestRunner::new(Config { rng_seed: RngSeed::Fixed(number), ..Config::default() });
        loop {
            let file = scenario_files(0).new_tree(&mut runner).expect("no file is rejected").current();
            let mut plan =
                Scenario::parse("generated.json", &file.to_string()).expect("the file is valid").plan(number);
            if is_within_fault_model(&plan) && Simulation::<VariantSystem>::new().refusal(&plan).is_none() {
                let mut variants = draw_combination(number);
                fit_to_scenario(&mut variants, &mut plan);
                let failures = failures_of(plan, &variants).into_iter();
                break failures
                    .map(|(cause, description)| (cause, format!("{description}\n    {file}")))
                    .collect();
            }
        }
    }));
}

#[test]
fn messages_behind_a_standing_hold_reach_no_limit_in_the_recovery_check() {
    for is_ordered in [false, true] {
        let text = format!(
            r#"{{ version: 1, name: "held", nodes: 9, run_for: "1s", heartbeat: "10ms", settle_within: "100s",
                network: {{ in_order: {is_ordered} }},
                timeline: [{{ at: "0s", do: {{ hold: {{ kind: "request_vote" }} }}, standing: true }}] }}"#
        );
        let plan =
            Scenario::parse("held.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
        assert_eq!(failures_of(plan, &[Variant::ResendsVoteRequests]), [], "in order: {is_ordered}");
    }
}

/// The campaigns seldom crash a node at one of these few points.
#[test]
fn learner_may_compact_an_entry_whose_step_never_ends() {
    let variants = [Variant::CommitsBeforeSending, Variant::CompactsOnApply];
    assert_no_failures(BTreeMap::from_iter((1..=8).map(|effects| {
        let text = format!(
            r#"{{ version: 1, name: "learner", nodes: 2, run_for: "2s", system: {{ variants: {{ members: 1, n2: {{ snapshot_every: 1 }} }} }},
                  timeline: [{{ at: "500ms", do: {{ add: {{ node: "n2", learner: true }} }} }},
                      {{ at: "1010ms", do: {{ crash: {{ node: "n1", after_effects: {effects} }} }}, for: "10ms" }},
                      {{ at: "1010ms", do: {{ request: {{ node: "n1" }} }} }}] }}"#
        );
        let scenario = Scenario::parse("learner.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
        (effects, Vec::from_iter((1..=5).flat_map(|seed| failures_of(scenario.plan(seed), &variants))))
    })));
}
