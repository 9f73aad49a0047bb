//! The counterpart of the bug zoo: correct variants of Raft, which must pass the campaigns without a waiver.
//!
//! They are switches in an implementation that shares no code with the built-in node. `VARIANT_SEEDS` sets
//! the min number of seeds for each variant. By default, each runs `combined` until it has deviated.

mod admin;
mod catalog;
mod clients;
mod election;
mod log;
mod message;
mod node;
mod replication;
mod storage;

use crate::runs::load;
use catalog::{ALL, DEVIATED, Variant};
use node::Options;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Outcome;

const CAMPAIGNS: [&str; 5] = ["combined", "small", "snapshots", "membership", "production"];
const PERMANENT_FAULTS: [&str; 2] = ["campaign/lost-node.json", "campaign/lost-links.json"];

/// Variants that occur together, modelled on etcd, hashicorp/raft and openraft.
const COMBINATIONS: [&[Variant]; 3] = [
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

fn plan(campaign: &Scenario, seed: u64, variants: &[Variant]) -> Plan {
    let mut plan = campaign.plan(seed);
    let options = &mut plan.system.options;
    options.insert("variants".into(), variants.iter().map(|variant| variant.bit()).sum());
    options.insert("read_index".into(), 1);
    if !variants.contains(&Variant::LeaseFromAppends) {
        options.remove("lease_reads");
    }
    plan
}

fn extra_seeds() -> u64 {
    std::env::var("VARIANT_SEEDS").map_or(0, |text| text.parse().expect("VARIANT_SEEDS is a number"))
}

/// Runs a plan, and describes its failure if it has one.
fn run_for_failure(plan: Plan, variants: &[Variant]) -> Option<String> {
    let verdict =
        Simulation::<Options>::new().run(plan, &Settings::default()).expect("the plan is supported");
    let unmet = verdict.expected.iter().find(|expected| !expected.held && !expected.over_seeds);
    (verdict.outcome() != Outcome::Held || unmet.is_some()).then(|| {
        let finding = verdict.violations().next().or(verdict.stalled.as_ref());
        format!("{variants:?}, {} seed {}: {finding:?} {unmet:?}", verdict.scenario, verdict.seed)
    })
}

#[test]
fn correct_variants_deviate_and_pass_the_campaigns() {
    let seeds = extra_seeds();
    let campaigns = CAMPAIGNS.map(|name| load(&format!("campaign/{name}.json")));
    let mut failures = vec![];
    for (variant_number, variants) in (0..).zip(ALL.chunks(1).chain(COMBINATIONS)) {
        DEVIATED.set(0);
        let first_seed = variant_number * 1_000_000;
        let mut run = |campaign, seed| {
            failures.extend(run_for_failure(plan(campaign, first_seed + seed, variants), variants))
        };
        for seed in 0..seeds {
            let other_campaigns = &campaigns[1..];
            run(&campaigns[0], seed);
            run(&other_campaigns[(variant_number + seed) as usize % other_campaigns.len()], seed);
        }
        // A pass says nothing about a variant that never deviated, so a rare one gets more seeds.
        let not_yet_deviated = || variants.iter().find(|variant| DEVIATED.get() & variant.bit() == 0);
        (seeds..seeds + 200)
            .take_while(|_| not_yet_deviated().is_some())
            .for_each(|seed| run(&campaigns[0], seed));
        failures.extend(not_yet_deviated().map(|variant| format!("{variant:?} never deviated")));
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn correct_variants_recover_despite_permanent_faults() {
    let mut failures = vec![];
    for campaign in PERMANENT_FAULTS.map(load) {
        for (variant_number, variants) in (0..).zip(ALL.chunks(1).chain(COMBINATIONS)) {
            let seeds = (0..extra_seeds() + 3).map(|seed| variant_number * 1_000_000 + seed);
            failures
                .extend(seeds.filter_map(|seed| run_for_failure(plan(&campaign, seed, variants), variants)));
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

/// Only a fault that is still active excuses a stall, and a campaign that is always excused tests nothing.
#[test]
fn permanent_faults_leave_a_quorum_in_many_runs_but_not_all() {
    for name in PERMANENT_FAULTS {
        let campaign = load(name);
        let run = |seed| Simulation::<Options>::new().run(plan(&campaign, seed, &[]), &Settings::default());
        let excused = (1..=60)
            .filter(|&seed| run(seed).expect("it is supported").liveness_skip_reason().is_some())
            .count();
        assert!((1..40).contains(&excused), "{name}: {excused}");
    }
}

#[test]
fn downtime_does_not_count_against_a_leader_that_resumes() {
    let text = r#"{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "4s",
        "system": { "whitewater": { "check_quorum": 1 } }, "timeline": [
        { "at": "1ms", "do": { "timeout": { "node": "n1" } } },
        { "at": "100ms", "do": { "crash": { "node": "n1" } }, "for": "2s" },
        { "at": "2s", "do": { "isolate": { "node": "n1" } }, "for": "1s" }] }"#;
    let (scenario, variants) = (Scenario::parse("a.json", text).unwrap(), [Variant::ResumesLeadership]);
    DEVIATED.set(0);
    assert_eq!(run_for_failure(plan(&scenario, 1, &variants), &variants), None);
    assert_eq!(DEVIATED.get(), Variant::ResumesLeadership.bit());
}

#[test]
fn no_deviation_is_recorded_without_a_variant() {
    let campaign = load("campaign/combined.json");
    DEVIATED.set(0);
    for seed in 1..=2 {
        assert_eq!(run_for_failure(plan(&campaign, seed, &[]), &[]), None);
    }
    assert_eq!(DEVIATED.get(), 0);
}

/// Reading at the applied index is safe only if followers never expose newer state to clients.
#[test]
fn an_unsafe_combination_of_variants_fails() {
    let campaign = load("campaign/combined.json");
    let variants = [Variant::BackgroundApply, Variant::FollowerReads, Variant::ForwardedWrites];
    let failure = (1..=100).find_map(|seed| run_for_failure(plan(&campaign, seed, &variants), &variants));
    let failure = failure.expect("a stale read is found");
    assert!(
        ["FreshReads", "LogOrder", "Linearizability"].iter().any(|name| failure.contains(name)),
        "{failure}"
    );
}

#[test]
fn manual_lists_every_variant() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../whitewater/docs/reference/variations.md");
    let manual = std::fs::read_to_string(path).expect("the page exists");
    for variant in ALL {
        assert!(manual.contains(&format!("`{variant:?}`")), "{variant:?}");
    }
}
