//! Tests that every planted bug violates its listed properties on one recorded seed, and that the correct
//! node passes the same seeds.
//!
//! Each bug gets a single run here. The `whitewater zoo` command measures how many seeds it takes to
//! find each bug.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Claim;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};
use whitewater_systems::bugs::{BUGS, Bug, campaigns, find};
use whitewater_systems::whitewater::Whitewater;

/// How a bug shows up in a run's verdict.
#[derive(Clone, Copy, Debug)]
enum BugSymptom {
    /// A violation of this safety property.
    Safety(Property),
    /// A violation of this protocol invariant.
    Invariant(Property),
    /// A run that stalls although progress was possible.
    Stall,
    /// An unmet scenario expectation whose description starts with the given prefix.
    UnmetExpectation(&'static str),
}

use BugSymptom::{Invariant, Safety, Stall, UnmetExpectation};
use Property::{
    AcknowledgedMeansKept, ChangeAfterOwnCommit, CommitDurability, CommittedByTheRule, ElectedByAQuorum,
    ElectionSafety, ExactlyOnce, FreshReads, LeaderAppendOnly, LeaderCompleteness, Linearizability,
    LogMatching, LogOrder, MembersFromLog, Monotonicity, OneChangeAtATime, OneVoteATerm, OnlyVotersLead,
    PersistBeforeSend, PreVoteByTheRule, PreVoteChangesNothing, StateMachineSafety, StaysWithLeader,
    StepsDownInTime, TermsGoUp, TransferByTheRule,
};

/// For each planted bug: its name, a seed on which the bug's campaign scenario detects it, and the
/// failures that the run shows on that seed.
const BUG_REPRO_SEEDS: &[(&str, u64, &[BugSymptom])] = &[
    ("accepts-torn-record", 8, &[Safety(LogMatching)]),
    ("acknowledges-log-end", 34, &[Safety(LeaderCompleteness), Invariant(CommitDurability)]),
    ("acknowledges-snapshot-before-sync", 1, &[Invariant(PersistBeforeSend)]),
    ("answers-before-commit", 2, &[Safety(Linearizability), Invariant(LogOrder)]),
    ("appends-blindly", 2, &[Safety(LogMatching)]),
    ("applies-log-at-start", 1, &[Safety(StateMachineSafety)]),
    ("applies-retry-twice", 2, &[Safety(ExactlyOnce)]),
    ("candidate-ignores-leader", 1, &[Stall]),
    ("candidate-waits-for-ever", 45, &[Stall]),
    ("change-done-before-commit", 1, &[Safety(AcknowledgedMeansKept)]),
    ("changes-before-its-first-commit", 442, &[Safety(LeaderCompleteness), Invariant(ChangeAfterOwnCommit)]),
    ("changes-twice-at-once", 1, &[Invariant(OneChangeAtATime)]),
    ("clears-vote-on-step-down", 101, &[Safety(ElectionSafety), Invariant(OneVoteATerm)]),
    ("commit-goes-back", 1, &[Invariant(Monotonicity)]),
    ("commits-older-term", 185, &[Safety(LeaderCompleteness), Invariant(CommittedByTheRule)]),
    ("commits-past-new-entries", 23, &[Safety(StateMachineSafety), Invariant(CommitDurability)]),
    ("compacts-before-snapshot", 1, &[Safety(StateMachineSafety)]),
    ("compares-indexes-by-two-bytes", 137, &[Safety(LeaderCompleteness)]),
    ("compares-terms-by-a-byte", 8, &[Safety(LeaderCompleteness)]),
    ("confirms-alone", 1, &[Safety(Linearizability), Invariant(FreshReads)]),
    ("confirms-anybody", 397, &[Safety(Linearizability)]),
    ("counts-both-halves-together", 12, &[Invariant(ElectedByAQuorum)]),
    ("counts-duplicate-votes", 265, &[Safety(ElectionSafety), Invariant(ElectedByAQuorum)]),
    ("counts-entries-in-a-byte", 19, &[Safety(LeaderCompleteness)]),
    ("counts-learners", 78, &[Safety(AcknowledgedMeansKept)]),
    ("counts-new-voters-only", 12, &[Invariant(ElectedByAQuorum)]),
    ("counts-old-acknowledgements", 141, &[Safety(LeaderCompleteness), Invariant(CommitDurability)]),
    ("counts-refusals", 2, &[Safety(ElectionSafety), Invariant(ElectedByAQuorum)]),
    ("counts-seven-copies-at-most", 1186, &[Safety(LeaderCompleteness)]),
    ("counts-seven-voters-at-most", 42, &[Safety(ElectionSafety)]),
    ("counts-stale-votes", 50, &[Safety(ElectionSafety), Invariant(ElectedByAQuorum)]),
    ("counts-unsynced-self", 31, &[Safety(AcknowledgedMeansKept), Invariant(CommitDurability)]),
    ("cuts-tail-apart", 22, &[Safety(LogMatching)]),
    ("forgets-lease-at-restart", 32, &[Invariant(FreshReads), Invariant(StaysWithLeader)]),
    (
        "forgets-log",
        36,
        &[Safety(AcknowledgedMeansKept), Invariant(PersistBeforeSend), Invariant(CommitDurability)],
    ),
    ("forgets-sessions-with-the-leader", 2, &[Safety(ExactlyOnce)]),
    ("forgets-snapshot-term", 40, &[Safety(LeaderCompleteness)]),
    ("forgets-vote", 326, &[Safety(ElectionSafety), Invariant(PersistBeforeSend), Invariant(OneVoteATerm)]),
    ("gives-up-on-followers", 1, &[Stall]),
    ("half-is-a-majority-of-copies", 1, &[Safety(LeaderCompleteness), Invariant(CommitDurability)]),
    ("half-is-a-majority-of-votes", 2, &[Safety(ElectionSafety)]),
    ("half-of-an-even-cluster-commits", 1, &[Invariant(CommitDurability)]),
    ("half-of-an-even-cluster-elects", 1, &[Safety(ElectionSafety), Invariant(ElectedByAQuorum)]),
    ("half-of-an-even-cluster-is-enough", 9, &[Invariant(StepsDownInTime)]),
    ("hands-over-before-the-answer+trusts-the-heir", 36, &[Safety(LeaderCompleteness)]),
    ("hands-over-to-a-laggard", 1, &[Invariant(TransferByTheRule)]),
    ("hands-over-to-a-laggard+trusts-the-heir", 2, &[Safety(LeaderCompleteness)]),
    ("heartbeats-skip-the-check", 2, &[Safety(StateMachineSafety), Invariant(CommitDurability)]),
    ("heartbeats-too-slow", 1, &[Stall]),
    ("heartbeats-truncate", 13, &[Safety(LeaderCompleteness), Invariant(CommitDurability)]),
    ("heeds-old-leaders", 10, &[Safety(LeaderCompleteness), Invariant(CommitDurability)]),
    ("heeds-old-orders-of-its-leader", 337, &[Safety(LeaderCompleteness)]),
    ("ignores-higher-term-reply", 1, &[Stall]),
    ("ignores-inherited-members", 3, &[Invariant(MembersFromLog)]),
    (
        "ignores-write-errors",
        148,
        &[Safety(AcknowledgedMeansKept), Invariant(PersistBeforeSend), Invariant(CommitDurability)],
    ),
    ("inherited-joint-stays", 7, &[Stall]),
    ("install-drops-tail", 193, &[Safety(AcknowledgedMeansKept), Invariant(CommitDurability)]),
    ("install-keeps-conflicting-tail", 16, &[Safety(LogMatching)]),
    ("install-keeps-old-state", 12, &[Safety(StateMachineSafety)]),
    (
        "installs-old-snapshot",
        89,
        &[Safety(AcknowledgedMeansKept), Invariant(Monotonicity), Invariant(CommitDurability)],
    ),
    ("keeps-conflicting-entries", 2, &[Safety(StateMachineSafety), Invariant(CommitDurability)]),
    ("keeps-conflicting-tail", 3, &[Safety(LogMatching)]),
    ("keeps-truncated-members", 4, &[Invariant(MembersFromLog)]),
    ("keeps-vote-in-three-bits", 37, &[Safety(ElectionSafety)]),
    ("late-pre-vote-starts-election", 60, &[Invariant(PreVoteByTheRule)]),
    ("leader-backs-up-its-own-log", 1, &[Safety(LeaderAppendOnly)]),
    ("leads-after-its-removal", 2, &[Invariant(OnlyVotersLead)]),
    ("leads-on-in-its-term", 1, &[Stall]),
    ("leads-without-a-majority", 1, &[Invariant(StepsDownInTime)]),
    ("learners-confirm-reads", 3, &[Invariant(FreshReads)]),
    ("lease-allows-for-one-clock", 103, &[Safety(Linearizability)]),
    ("lease-from-the-answer", 38, &[Safety(Linearizability), Invariant(FreshReads)]),
    ("lease-from-the-repeat", 186, &[Invariant(FreshReads)]),
    ("lease-grows-with-drift", 52, &[Safety(Linearizability)]),
    ("lease-ignores-drift", 55, &[Invariant(FreshReads)]),
    ("lease-outlives-transfer", 31, &[Safety(Linearizability), Invariant(FreshReads)]),
    ("lease-takes-percent-for-permille", 52, &[Safety(Linearizability)]),
    ("leaves-joint-early", 1, &[Invariant(OneChangeAtATime)]),
    ("match-from-log-end", 8, &[Safety(LeaderCompleteness), Invariant(CommitDurability)]),
    ("misplaces-covered-entries", 1, &[Safety(LogMatching)]),
    ("mixes-snapshots", 1, &[Safety(StateMachineSafety)]),
    ("never-sends-a-piece-again", 16, &[Stall]),
    (
        "never-stores-vote",
        56,
        &[Safety(ElectionSafety), Invariant(PersistBeforeSend), Invariant(OneVoteATerm)],
    ),
    ("next-index-sinks", 5, &[Invariant(Monotonicity)]),
    ("next-index-stuck", 1, &[Stall]),
    ("obeys-old-leaders", 7, &[Invariant(TransferByTheRule)]),
    ("obeys-old-leaders+trusts-the-heir", 331, &[Safety(LeaderCompleteness)]),
    ("old-answers-confirm", 76, &[Safety(Linearizability), Invariant(FreshReads)]),
    ("pre-vote-resets-timer", 1, &[Invariant(PreVoteChangesNothing)]),
    ("pre-votes-against-its-leader", 1, &[Invariant(PreVoteByTheRule)]),
    ("pre-votes-for-any-log", 1, &[Invariant(PreVoteByTheRule)]),
    ("pre-votes-for-any-log+trusts-pre-votes", 1, &[Safety(LeaderCompleteness)]),
    ("reads-before-its-first-commit", 2, &[Safety(Linearizability), Invariant(FreshReads)]),
    ("reads-from-followers", 8, &[Safety(Linearizability), Invariant(LogOrder)]),
    ("reads-locally", 51, &[Safety(Linearizability), Invariant(LogOrder)]),
    ("redirects-to-itself", 1, &[UnmetExpectation("commit latency")]),
    ("refused-pre-vote-teaches-no-term", 140, &[Stall]),
    ("refuses-shorter-newer-log", 8, &[Stall]),
    ("removed-servers-stand", 2, &[Invariant(OnlyVotersLead)]),
    ("resets-timer-on-any-rpc", 4, &[UnmetExpectation("failover time p90")]),
    ("restamps-entries", 75, &[Safety(LogMatching), Invariant(CommitDurability)]),
    ("restores-nothing-at-start", 1, &[Safety(StateMachineSafety)]),
    ("restores-only-its-own", 1, &[Safety(StateMachineSafety)]),
    ("resurrects-truncated", 16, &[Safety(LogMatching)]),
    ("rollback-forgets-peer", 9, &[Stall]),
    ("same-timeout-for-all", 1, &[UnmetExpectation("election time p50")]),
    ("sends-newer-state", 12, &[Safety(StateMachineSafety)]),
    ("sessions-expire-by-the-clock", 26, &[Safety(StateMachineSafety)]),
    ("skips-previous-check", 1, &[Safety(LogMatching)]),
    ("skips-replay", 1, &[Safety(StateMachineSafety)]),
    ("snapshot-covers-unapplied", 1, &[Safety(StateMachineSafety), Invariant(CommitDurability)]),
    ("snapshot-starts-over", 47, &[Stall]),
    ("snapshot-without-members", 1, &[Stall]),
    ("snapshot-without-sessions", 9, &[Safety(ExactlyOnce)]),
    ("sync-covers-later-writes", 544, &[Safety(AcknowledgedMeansKept), Invariant(CommitDurability)]),
    ("takes-any-term", 26, &[Safety(ElectionSafety), Invariant(TermsGoUp)]),
    ("takes-as-many-as-it-sends", 3, &[Safety(LeaderCompleteness)]),
    ("transfers-for-ever", 107, &[Stall]),
    ("truncates-matching", 2, &[Safety(AcknowledgedMeansKept), Invariant(CommitDurability)]),
    ("trusts-its-lease", 35, &[Safety(Linearizability), Invariant(LogOrder)]),
    ("uses-members-when-applied", 295, &[Safety(LeaderCompleteness)]),
    ("votes-by-index-only", 36, &[Safety(LeaderCompleteness)]),
    ("votes-by-term-only", 10, &[Safety(LeaderCompleteness)]),
    ("votes-during-a-lease", 25, &[Invariant(FreshReads), Invariant(StaysWithLeader)]),
    ("votes-once-and-for-all", 1, &[Stall]),
    ("votes-twice", 2, &[Safety(ElectionSafety), Invariant(OneVoteATerm)]),
    ("votes-unless-newer-and-longer", 2, &[Safety(LeaderCompleteness)]),
    ("votes-without-log-check", 1, &[Safety(LeaderCompleteness)]),
    ("waits-for-everybody", 2, &[Stall]),
    ("writes-entries-apart", 87, &[Safety(LogMatching)]),
];

/// Runs campaign scenarios by name. Each scenario is parsed once, and all runs share one simulation.
struct CampaignRunner {
    scenarios: BTreeMap<&'static str, Scenario>,
    simulation: Simulation<Whitewater>,
}

impl CampaignRunner {
    fn new() -> Self {
        let load_campaign = |name: &'static str| {
            let file = format!("../../scenarios/campaign/{name}.json");
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
            let text = fs::read_to_string(path).expect("the campaign can be read");
            let scenario = Scenario::parse(name, &text);
            (name, scenario.unwrap_or_else(|errors| panic!("{}", errors[0])))
        };
        let scenarios = campaigns().map(load_campaign).collect();
        Self { scenarios, simulation: Simulation::new() }
    }

    fn run(&mut self, campaign: &str, seed: u64, bug: Option<&Bug>) -> Verdict {
        let settings = Settings { keep: TraceRetention::Nothing, ..Settings::default() };
        self.run_with_settings(campaign, seed, bug, &settings)
    }

    fn run_expecting(&mut self, bug: &Bug, seed: u64, expectations: impl Iterator<Item = Claim>) -> Verdict {
        let mut plan = self.scenarios[bug.campaign()].plan(seed);
        plan.system.bug = Some(bug.name.to_owned());
        plan.expect.extend(expectations);
        self.simulation.run(plan, &Settings::default()).expect("our node has every bug of the table")
    }

    fn run_with_settings(
        &mut self,
        campaign: &str,
        seed: u64,
        bug: Option<&Bug>,
        settings: &Settings,
    ) -> Verdict {
        let mut plan = self.scenarios[campaign].plan(seed);
        plan.system.bug = bug.map(|bug| bug.name.to_owned());
        self.simulation.run(plan, settings).expect("our node has every bug of the table")
    }
}

fn has_symptom(verdict: &Verdict, symptom: BugSymptom) -> bool {
    match symptom {
        Safety(property) => {
            verdict.violation.as_ref().is_some_and(|violation| violation.property == property)
        }
        Invariant(property) => {
            verdict.invariant_violations.iter().any(|invariant| invariant.finding.property == property)
        }
        Stall => verdict.settling == RecoveryOutcome::Stalled,
        UnmetExpectation(prefix) => verdict
            .expected
            .iter()
            .any(|expectation| !expectation.held && expectation.what.starts_with(prefix)),
    }
}

#[test]
fn every_planted_bug_is_listed_with_a_seed_that_reproduces_it() {
    let bugs_with_seeds: Vec<&str> = BUG_REPRO_SEEDS.iter().map(|(bug_name, ..)| *bug_name).collect();
    let planted_bug_names: Vec<&str> = BUGS.iter().map(|bug| bug.name).collect();
    assert_eq!(bugs_with_seeds, planted_bug_names);
    for (bug_name, _, symptoms) in BUG_REPRO_SEEDS {
        let listed_properties = find(bug_name).expect("it is planted").properties;
        let is_listed = |symptom: &BugSymptom| match symptom {
            Safety(property) | Invariant(property) => listed_properties.contains(property),
            Stall | UnmetExpectation(_) => listed_properties.contains(&Property::Progress),
        };
        assert!(!symptoms.is_empty() && symptoms.iter().all(is_listed), "{bug_name}: {symptoms:?}");
    }
}

#[test]
fn every_planted_bug_causes_its_expected_failures_on_its_listed_seed() {
    let (mut runner, mut missing_symptoms) = (CampaignRunner::new(), Vec::new());
    for (bug_name, seed, symptoms) in BUG_REPRO_SEEDS {
        let bug = find(bug_name).expect("it is planted");
        // Many bugs first show up as a premature reply, which would end the run. Declaring the safety
        // violation as expected makes the run continue until that violation occurs.
        let expectations = symptoms.iter().filter_map(|symptom| {
            if let Safety(property) = symptom { Some(Claim::Violates(*property)) } else { None }
        });
        let verdict = runner.run_expecting(bug, *seed, expectations);
        let violated_properties: Vec<_> = verdict.violations().map(|violation| violation.property).collect();
        assert!(
            !violated_properties.contains(&Property::Audit),
            "{bug_name}, seed {seed}: a node lies about its log, {violated_properties:?}"
        );
        let absent_symptoms = symptoms.iter().filter(|symptom| !has_symptom(&verdict, **symptom));
        missing_symptoms.extend(absent_symptoms.map(|symptom| {
            format!("{bug_name}, seed {seed}: {symptom:?} does not show, but {violated_properties:?}")
        }));
    }
    assert!(missing_symptoms.is_empty(), "{missing_symptoms:#?}");
}

/// With the checkers on, identical state machines share storage, and this sharing must not change how a
/// buggy node behaves. A checked run ends at its first violation. Up to that point, the checked and the
/// unchecked run must be identical.
#[test]
fn checkers_do_not_change_runs_with_planted_bugs() {
    let mut runner = CampaignRunner::new();
    for (bug_name, seed, _) in BUG_REPRO_SEEDS {
        let bug = find(bug_name).expect("it is planted");
        let mut step_digests = |checks_enabled| {
            let settings = Settings {
                checks: checks_enabled,
                ladder: true,
                keep: TraceRetention::Nothing,
                ..Settings::default()
            };
            runner.run_with_settings(bug.campaign(), *seed, Some(bug), &settings).ladder
        };
        let (digests_with_checks, digests_without_checks) = (step_digests(true), step_digests(false));
        let first_difference =
            digests_with_checks.iter().zip(&digests_without_checks).position(|(a, b)| a != b);
        assert_eq!(first_difference, None, "{bug_name}, seed {seed}: of {} rungs", digests_with_checks.len());
        assert!(
            digests_with_checks.len() > 10 && digests_with_checks.len() <= digests_without_checks.len(),
            "{bug_name}, seed {seed}"
        );
    }
}

#[test]
fn correct_node_passes_every_seed_that_detects_a_planted_bug() {
    let mut runner = CampaignRunner::new();
    for (bug_name, seed, symptoms) in BUG_REPRO_SEEDS {
        let verdict = runner.run(find(bug_name).expect("it is planted").campaign(), *seed, None);
        assert_eq!(
            verdict.violations().count(),
            0,
            "seed {seed} of {bug_name}: {:?}",
            verdict.violations().next()
        );
        assert!(
            !symptoms.iter().any(|symptom| has_symptom(&verdict, *symptom)),
            "seed {seed} of {bug_name}: {symptoms:?}"
        );
    }
}

#[test]
fn two_part_planted_bug_violates_safety_only_with_both_parts_enabled() {
    let mut runner = CampaignRunner::new();
    let bug_pairs =
        BUG_REPRO_SEEDS.iter().filter_map(|(name, seed, _)| Some((name.split_once('+')?, name, seed)));
    let mut pair_count = 0;
    for ((first_bug, second_bug), pair_name, seed) in bug_pairs {
        let campaign = find(pair_name).expect("it is planted").campaign();
        let has_violation = [first_bug, second_bug, *pair_name]
            .map(|bug_name| runner.run(campaign, *seed, find(bug_name)).violation.is_some());
        assert_eq!(has_violation, [false, false, true], "{pair_name}, seed {seed}");
        pair_count += 1;
    }
    assert!(pair_count >= 3, "{pair_count} pairs");
}

/// Loads the scenarios in `scenarios/teaching`. Each pair is a scenario with a planted bug, and the same
/// scenario without the bug.
fn teaching_scenarios() -> Vec<(Scenario, Scenario)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/teaching");
    let mut file_names: Vec<String> = fs::read_dir(&folder)
        .expect("there are stories")
        .map(|file| file.expect("it is listed").file_name().to_string_lossy().into_owned())
        .filter(|name| !name.ends_with("-honest.json"))
        .collect();
    file_names.sort();
    let load_scenario = |name: &str| {
        let text = fs::read_to_string(folder.join(name)).expect("it can be read");
        Scenario::parse(name, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
    };
    file_names
        .iter()
        .map(|name| (load_scenario(name), load_scenario(&name.replace(".json", "-honest.json"))))
        .collect()
}

#[test]
fn buggy_and_correct_teaching_scenarios_differ_only_in_the_planted_bug() {
    let scenario_pairs = teaching_scenarios();
    assert!(scenario_pairs.len() >= 10, "{} stories", scenario_pairs.len());
    let mut simulation = Simulation::<Whitewater>::new();
    let mut run_with_bug = |scenario: &Scenario, bug: Option<&str>| {
        let Seeds::Fixed(seed) = scenario.seeds() else {
            panic!("{} has no seed of its own", scenario.name())
        };
        let mut plan = scenario.plan(seed);
        let declared_bug = plan.system.bug.take();
        plan.system.bug = bug.map(str::to_owned);
        let verdict = simulation.run(plan, &Settings::default()).expect("it is our node");
        (declared_bug, verdict.digest, verdict.violation.map(|violation| violation.property))
    };
    for (buggy_scenario, correct_scenario) in &scenario_pairs {
        let (bug, digest, violation_without_bug) = run_with_bug(buggy_scenario, None);
        let bug = bug.expect("the story is about a mistake");
        assert_eq!(
            (run_with_bug(correct_scenario, None), violation_without_bug),
            ((None, digest, None), None),
            "{bug}"
        );
        let (_, digest, violated_property) = run_with_bug(buggy_scenario, Some(&bug));
        let correct_scenario_with_bug = run_with_bug(correct_scenario, Some(&bug));
        assert_eq!(
            (correct_scenario_with_bug.1, correct_scenario_with_bug.2),
            (digest, violated_property),
            "{bug}"
        );
        let listed_properties = find(&bug).expect("it is planted").properties;
        assert!(
            violated_property.is_some_and(|property| listed_properties.contains(&property)),
            "{bug}: {violated_property:?}"
        );
        assert_eq!(buggy_scenario.name(), bug);
    }
}
