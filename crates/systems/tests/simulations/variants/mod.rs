//! Tests that the checkers raise no false alarms: safe variants of the Raft algorithm must pass the
//! random-fault campaigns with every check enabled. This is the counterpart of the planted-bug tests.
//!
//! Each variant is a switch in a Raft implementation that shares no code with the built-in node. The
//! environment variable `VARIANT_SEEDS` sets the minimum number of seeds per variant. By default, a
//! variant runs `combined` and `small` until it has made a node behave differently from the paper.

mod admin;
mod catalog;
mod change_limits;
mod clients;
mod combinations;
mod election;
mod follower;
mod log;
mod message;
mod node;
mod replication;
mod storage;
mod timers;
mod timing;

use crate::partial_writes::{last_steps, with_partial_writes};
use crate::runs::load_scenario;
use catalog::{ALL, EXERCISED_VARIANTS, Variant};
use node::VariantSystem;
use whitewater_check::exemptions::{ExemptionSource, Exemptions, Waiver};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Action, CrashMode, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::Outcome;

const CAMPAIGN_NAMES: [&str; 7] =
    ["combined", "small", "snapshots", "membership", "production", "replays", "fading-leader"];
const PERMANENT_FAULT_SCENARIOS: [&str; 2] = ["campaign/lost-node.json", "campaign/lost-links.json"];

/// Sets of Raft variants that are enabled together, modelled on etcd, hashicorp/raft and openraft.
const VARIANT_COMBINATIONS: [&[Variant]; 3] = [
    &[
        Variant::AsyncStorage,
        Variant::EarlyVoteRequest,
        Variant::FutureTermPreVote,
        Variant::Pipelining,
        Variant::BareHeartbeats,
        Variant::ForwardedWrites,
        Variant::FollowerReads,
        Variant::ConfigurationOnCommit,
    ],
    &[
        Variant::EarlyVoteRequest,
        Variant::DeferredCommit,
        Variant::BackgroundApply,
        Variant::SeparateTruncation,
        Variant::TermlessTimeoutNow,
        Variant::TrailingLog,
    ],
    &[
        Variant::VoteRecordsLeader,
        Variant::ResumesLeadership,
        Variant::ReadsAtInitialEntry,
        Variant::LearnerFirst,
        Variant::LearnerLeads,
    ],
];

fn plan_with_variants(campaign: &Scenario, seed: u64, variants: &[Variant]) -> Plan {
    with_variants(campaign.plan(seed), variants)
}

fn with_variants(mut plan: Plan, variants: &[Variant]) -> Plan {
    let options = &mut plan.system.options;
    options.insert("variants".into(), variants.iter().map(|variant| variant.bit()).sum());
    options.insert("read_index".into(), 1);
    if !variants.contains(&Variant::LeaseFromAppends) {
        options.retain(|name, _| !name.ends_with("lease_reads"));
    }
    plan
}

fn requested_seed_count() -> u64 {
    std::env::var("VARIANT_SEEDS").map_or(0, |text| text.parse().expect("VARIANT_SEEDS is a number"))
}

/// A simulation with the waivers that these variants need.
fn simulation_for(variants: &[Variant]) -> Simulation<VariantSystem> {
    let waivers = variants.iter().flat_map(|variant| variant.waivers()).map(|property| {
        Waiver::new(property.name(), "by design", ExemptionSource::CommandLine).expect("it can be waived")
    });
    let mut simulation = Simulation::new();
    simulation.exempt(&Exemptions::new(waivers, []));
    simulation
}

/// Runs a plan. Returns a description of the failure, or `None` if the run passed.
fn run_and_describe_failure(plan: Plan, variants: &[Variant]) -> Option<String> {
    let verdict = simulation_for(variants).run(plan, &Settings::default()).expect("the plan is supported");
    let unmet_expectation =
        verdict.expected.iter().find(|expectation| !expectation.held && !expectation.over_seeds);
    (verdict.outcome() != Outcome::Held || unmet_expectation.is_some()).then(|| {
        let violation = verdict.violations().next().or(verdict.stalled.as_ref());
        format!(
            "{variants:?}, {} seed {}: {violation:?} {unmet_expectation:?}",
            verdict.scenario, verdict.seed
        )
    })
}

#[test]
fn correct_variants_of_raft_cause_no_false_alarms_under_random_faults() {
    let seed_count = requested_seed_count();
    let campaigns = CAMPAIGN_NAMES.map(|name| load_scenario(&format!("campaign/{name}.json")));
    let mut failures = vec![];
    for (variant_number, variants) in (0..).zip(ALL.chunks(1).chain(VARIANT_COMBINATIONS)) {
        EXERCISED_VARIANTS.set(0);
        let first_seed = variant_number * 1_000_000;
        let mut run_and_record_failure = |campaign, seed| {
            failures.extend(run_and_describe_failure(
                plan_with_variants(campaign, first_seed + seed, variants),
                variants,
            ))
        };
        for seed in 0..seed_count {
            let other_campaigns = &campaigns[1..];
            run_and_record_failure(&campaigns[0], seed);
            run_and_record_failure(
                &other_campaigns[(variant_number + seed) as usize % other_campaigns.len()],
                seed,
            );
        }
        // Passing runs prove nothing about a variant that never changed a node's behaviour. Run up to
        // 200 more seeds, until every enabled variant has taken effect.
        let find_unexercised_variant =
            || variants.iter().find(|variant| EXERCISED_VARIANTS.get() & variant.bit() == 0);
        (seed_count..seed_count + 200)
            .take_while(|_| find_unexercised_variant().is_some())
            .for_each(|seed| run_and_record_failure(&campaigns[usize::from(seed % 4 == 3)], seed));
        failures.extend(find_unexercised_variant().map(|variant| format!("{variant:?} never deviated")));
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn correct_variants_of_raft_pass_liveness_despite_permanent_faults() {
    let mut failures = vec![];
    for campaign in PERMANENT_FAULT_SCENARIOS.map(load_scenario) {
        for (variant_number, variants) in (0..).zip(ALL.chunks(1).chain(VARIANT_COMBINATIONS)) {
            let seeds = (0..requested_seed_count() + 3).map(|seed| variant_number * 1_000_000 + seed);
            failures.extend(seeds.filter_map(|seed| {
                run_and_describe_failure(plan_with_variants(&campaign, seed, variants), variants)
            }));
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn correct_variants_of_raft_survive_partial_writes() {
    // This campaign has the most crashes with unsynced writes. The variants rely on write order and on
    // continuous clocks, so they run without its reordering and its clock jumps.
    let disorder = load_scenario("campaign/disorder.json");
    let campaigns = CAMPAIGN_NAMES.map(|name| load_scenario(&format!("campaign/{name}.json")));
    let mut failures = vec![];
    for (variant_number, variants) in (0..).zip(ALL.chunks(1).chain(VARIANT_COMBINATIONS)) {
        let requested_campaigns = campaigns.iter().cycle().take(requested_seed_count() as usize);
        let runs =
            [&disorder; 4].into_iter().chain(requested_campaigns.flat_map(|campaign| [campaign, &disorder]));
        for (seed, campaign) in (variant_number * 1_000_000..).zip(runs) {
            let crash_mode = if seed % 3 == 0 { CrashMode::Nothing } else { CrashMode::Some };
            let mut plan = with_partial_writes(plan_with_variants(campaign, seed, variants), crash_mode);
            for chaos in &mut plan.chaos {
                chaos.pick.retain(|fault_choice| !matches!(fault_choice.action, Action::Jump(..)));
            }
            failures.extend(run_and_describe_failure(plan, variants));
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn rewriting_the_log_with_each_snapshot_is_safe_only_with_atomic_writes() {
    // With two nodes, every acknowledged entry that a disk loses is a violation.
    let scenario_json = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 2, "run_for": "5s",
        "system": { "whitewater": { "snapshot_every": 1, "rewrites_log": 1 } }, "disk": { "sync": "10ms" },
        "clients": [{ "count": 3, "every": "60ms" }], "client_retries": "on_timeout",
        "chaos": [{ "every": "500ms", "pick": [{ "do": { "crash": { "node": "random" } }, "for": "10ms" }] }] }"#;
    let campaign = Scenario::parse("a.json", scenario_json).unwrap();
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let mut violations = vec![];
    for seed in 1..=20 {
        let plan = plan_with_variants(&campaign, seed, &[]);
        assert_eq!(run_and_describe_failure(plan.clone(), &[]), None);
        let verdict = Simulation::<VariantSystem>::new()
            .run(with_partial_writes(plan, CrashMode::Some), &settings)
            .unwrap();
        if let Some(violation) = verdict.violations().next() {
            assert!(last_steps(&verdict).next().is_some(), "seed {seed}: {violation:?}");
            violations.push(violation.property);
        }
    }
    assert!(violations.contains(&Property::CommitDurability), "{violations:?}");
}

/// The liveness check is skipped when permanent faults leave no quorum. A scenario that skipped the check
/// on every seed would test nothing, so many seeds must keep a quorum.
#[test]
fn permanent_faults_leave_a_quorum_in_many_runs_but_not_all() {
    for scenario_path in PERMANENT_FAULT_SCENARIOS {
        let campaign = load_scenario(scenario_path);
        let run_seed = |seed| {
            Simulation::<VariantSystem>::new()
                .run(plan_with_variants(&campaign, seed, &[]), &Settings::default())
        };
        let liveness_skip_count = (1..=60)
            .filter(|&seed| run_seed(seed).expect("it is supported").liveness_skip_reason().is_some())
            .count();
        assert!((1..40).contains(&liveness_skip_count), "{scenario_path}: {liveness_skip_count}");
    }
}

#[test]
fn downtime_of_a_restarted_leader_does_not_count_towards_check_quorum() {
    let scenario_json = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "4s",
        "system": { "whitewater": { "check_quorum": 1 } }, "timeline": [
        { "at": "1ms", "do": { "timeout": { "node": "n1" } } },
        { "at": "100ms", "do": { "crash": { "node": "n1" } }, "for": "2s" },
        { "at": "2s", "do": { "isolate": { "node": "n1" } }, "for": "1s" }] }"#;
    let (scenario, variants) =
        (Scenario::parse("a.json", scenario_json).unwrap(), [Variant::ResumesLeadership]);
    EXERCISED_VARIANTS.set(0);
    assert_eq!(run_and_describe_failure(plan_with_variants(&scenario, 1, &variants), &variants), None);
    assert_eq!(EXERCISED_VARIANTS.get(), Variant::ResumesLeadership.bit());
}

#[test]
fn witness_that_refuses_a_transfer_passes_although_no_other_voter_is_up() {
    let scenario_json = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "2s", "timeline": [
        { "at": "0ms", "do": { "crash": { "node": "n2" } }, "standing": true },
        { "at": "1ms", "do": { "timeout": { "node": "n1" } } },
        { "at": "1500ms", "do": { "transfer": { "to": "n3" } } }] }"#;
    let scenario = Scenario::parse("a.json", scenario_json).unwrap();
    let variants = [Variant::Witness];
    for seed in 1..=4 {
        assert_eq!(run_and_describe_failure(plan_with_variants(&scenario, seed, &variants), &variants), None);
    }
}

#[test]
fn followers_of_a_leader_that_has_announced_its_resignation_may_vote_at_once() {
    let scenario_json = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 5, "run_for": "1500ms",
        "system": { "whitewater": { "check_quorum": 1, "pre_vote": 1 } },
        "timeline": [{ "at": "1s", "do": { "transfer": {} } }] }"#;
    let scenario = Scenario::parse("a.json", scenario_json).unwrap();
    let variants = [Variant::AnnouncesResignation];
    for seed in 1..=4 {
        assert_eq!(run_and_describe_failure(plan_with_variants(&scenario, seed, &variants), &variants), None);
    }
}

#[test]
fn resignation_counts_although_its_sender_crashes() {
    let variants = [Variant::AnnouncesResignation];
    for effects in 1..=8 {
        let text = format!(
            r#"{{ version: 1, name: "a", nodes: 5, run_for: "1500ms", system: {{ whitewater: {{ check_quorum: 1, pre_vote: 1 }} }},
                timeline: [{{ at: "1s", do: {{ crash: {{ node: "leader", after_effects: {effects} }} }}, for: "100ms" }},
                    {{ at: "1s", do: {{ transfer: {{}} }} }}] }}"#
        );
        let scenario = Scenario::parse("a.json", &text).unwrap();
        for seed in 1..=4 {
            let plan = plan_with_variants(&scenario, seed, &variants);
            assert_eq!(run_and_describe_failure(plan, &variants), None, "after {effects} effects");
        }
    }
}

#[test]
fn resignation_counts_although_the_successors_timer_has_just_fired() {
    let text = r#"{ version: 1, name: "a", nodes: 5, run_for: "10s", system: { whitewater: { check_quorum: 1, pre_vote: 1 } },
        chaos: [{ every: "100ms-400ms", pick: [{ do: { transfer: {} } }] }] }"#;
    let scenario = Scenario::parse("a.json", text).unwrap();
    let variants = [Variant::AnnouncesResignation, Variant::SampledTimer];
    for seed in 1..=10 {
        assert_eq!(run_and_describe_failure(plan_with_variants(&scenario, seed, &variants), &variants), None);
    }
}

#[test]
fn no_deviation_from_the_raft_paper_is_recorded_with_all_variants_off() {
    let campaign = load_scenario("campaign/combined.json");
    EXERCISED_VARIANTS.set(0);
    for seed in 1..=2 {
        assert_eq!(run_and_describe_failure(plan_with_variants(&campaign, seed, &[]), &[]), None);
    }
    assert_eq!(EXERCISED_VARIANTS.get(), 0);
}

/// Reading at the applied index is safe only if followers never expose newer state to clients.
#[test]
fn background_apply_with_follower_reads_and_writes_causes_a_stale_read() {
    let campaign = load_scenario("campaign/combined.json");
    let variants = [Variant::BackgroundApply, Variant::FollowerReads, Variant::ForwardedWrites];
    let failure = (1..=100)
        .find_map(|seed| run_and_describe_failure(plan_with_variants(&campaign, seed, &variants), &variants));
    let failure = failure.expect("a stale read is found");
    assert!(
        ["FreshReads", "LogOrder", "Linearizability"]
            .iter()
            .any(|property_name| failure.contains(property_name)),
        "{failure}"
    );
}

#[test]
fn manual_lists_every_safe_raft_variant() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.github/CONTRIBUTING.md");
    let manual_text = std::fs::read_to_string(path).expect("the page exists");
    for variant in ALL {
        assert!(manual_text.contains(&format!("`{variant:?}`")), "{variant:?}");
    }
}
