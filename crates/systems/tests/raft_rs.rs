//! Runs raft-rs in the simulator on the same scenarios as the other systems, and checks that the seed
//! controls all of raft-rs's randomness.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::finding::Finding;
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::{Action, ClockPlan, Plan, SystemConfig};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{DrawnOption, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};
use whitewater_systems::SYSTEMS;
use whitewater_systems::raft_rs::{RaftRs, Server};

fn scenarios_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

#[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
fn load_scenario(name: &str) -> Scenario {
    let text = fs::read_to_string(scenarios_dir().join(name)).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The relative paths of all scenarios in the repository.
fn scenario_paths() -> Vec<String> {
    let folders = fs::read_dir(scenarios_dir()).expect("there are scenarios").flatten();
    let files = folders.filter_map(|folder| fs::read_dir(folder.path()).ok()).flatten().flatten();
    let to_relative_path = |file: fs::DirEntry| {
        let path = file.path();
        let relative_path = path.strip_prefix(scenarios_dir()).expect("it is below the root");
        relative_path.to_string_lossy().into_owned()
    };
    let mut relative_paths: Vec<String> = files.map(to_relative_path).collect();
    relative_paths.sort();
    relative_paths
}

fn raft_rs_plan(scenario: &Scenario, seed: u64, options: &[(&str, u64)]) -> Plan {
    let options = options.iter().map(|&(name, value)| (name.to_owned(), value)).collect();
    let system_config = SystemConfig { name: "raft-rs".into(), options, bug: None };
    Plan { system: system_config, ..scenario.plan(seed) }
}

/// Options that hide the leader's matchIndex and nextIndex from the checkers.
const HIDE_PROGRESS_OPTIONS: &[(&str, u64)] = &[("progress", 0)];

fn run<S: System>(plan: Plan) -> Verdict {
    Simulation::<S>::new().run(plan, &Settings::default()).expect("it is asked for nothing special")
}

fn assert_passes(verdict: &Verdict) {
    let failure_details = (verdict.violations().next(), &verdict.expected);
    assert_eq!(
        verdict.outcome(),
        Outcome::Held,
        "{} seed {}: {failure_details:#?}",
        verdict.scenario,
        verdict.seed
    );
}

/// Whether the violation is the known bug in raft-rs 0.7, in which a leader lowers a follower's
/// nextIndex to its matchIndex or below.
fn is_known_next_index_bug(violation: &Finding) -> bool {
    let details_mention = |word| violation.facts.iter().any(|detail| detail.text.contains(word));
    violation.property == Property::Monotonicity
        && details_mention("nextIndex")
        && details_mention("matchIndex")
}

/// Whether the violation is the known bug in which a single voter sends entries before it has persisted its term.
fn is_known_single_voter_bug(violation: &Finding) -> bool {
    violation.property == Property::PersistBeforeSend
        && violation.facts.iter().any(|detail| detail.text.contains("sent AppendEntries with term"))
}

/// Skips scenarios that depend on one implementation (they count messages, expect snapshots, plant a
/// bug or change an option that raft-rs lacks), and scenarios that need leases. Also skips
/// `old-majority-lost`: its nodes use an uncommitted configuration, but raft-rs activates a configuration
/// only on applying it. The "liveness" scenario has its own test below.
#[test]
fn raft_rs_passes_all_scenarios_not_tied_to_another_implementation() {
    let relative_paths = scenario_paths();
    assert!(relative_paths.len() >= 15, "{relative_paths:?}");
    for relative_path in relative_paths {
        let scenario = load_scenario(&relative_path);
        let seed = match scenario.seeds() {
            Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
            Seeds::Free(None) => 1,
        };
        let original_plan = scenario.plan(seed);
        let is_system_specific = original_plan.actions().any(|action| matches!(action, Action::RestartWith(_, options) if options.contains_key("entries_per_append")))
            || original_plan.selects_nth_message()
            || original_plan.expects_snapshots()
            || original_plan.system.bug.is_some();
        let mut system_config = original_plan.system.for_system("raft-rs");
        system_config.options.insert("progress".to_owned(), 0);
        let has_leases = system_config.options.keys().any(|option| option.starts_with("lease"));
        let is_excluded = ["liveness", "old-majority-lost"].contains(&original_plan.name.as_str());
        if is_system_specific || has_leases || is_excluded {
            continue;
        }
        // This seed draws PreVote alone. raft-rs then grants pre-votes despite an active leader, which needs a waiver.
        if original_plan.name == "degraded" {
            let verdict = run::<RaftRs>(Plan { system: system_config.clone(), ..original_plan.clone() });
            let violated = Vec::from_iter(verdict.violations().map(|violation| violation.property));
            assert_eq!(violated, [Property::PreVoteByTheRule]);
            assert_eq!(system_config.options.insert("check_quorum".to_owned(), 1), None);
        }
        let verdict = run::<RaftRs>(Plan { system: system_config, ..original_plan });
        // This campaign elects a single voter that has a learner.
        if verdict.scenario == "corners" {
            assert_eq!(verdict.violations().find(|violation| !is_known_single_voter_bug(violation)), None);
            assert_eq!(verdict.settling, RecoveryOutcome::Settled);
        } else {
            assert_passes(&verdict);
        }
    }
}

/// raft-rs 0.7 ignores requests from earlier terms instead of replying, unless CheckQuorum (which is not
/// in the paper) is on. In this scenario, n3 receives nothing for half a second and raises its term, and
/// its vote requests are dropped. The leader never learns of n3's term, so n3 never catches up.
#[test]
fn node_with_higher_term_and_lost_vote_requests_never_catches_up() {
    let scenario = load_scenario("campaign/liveness.json");
    let votes_dropped_plan = raft_rs_plan(&scenario, 1, HIDE_PROGRESS_OPTIONS);
    let mut votes_delivered_plan = votes_dropped_plan.clone();
    votes_delivered_plan
        .timeline
        .retain(|timeline_entry| !matches!(timeline_entry.action, Action::Intercept(selector, _) if selector.kind.is_some()));
    assert_eq!(votes_delivered_plan.timeline.len() + 1, votes_dropped_plan.timeline.len());
    let verdict = run::<RaftRs>(votes_dropped_plan);
    assert_eq!((verdict.settling, verdict.violations().next()), (RecoveryOutcome::Stalled, None));
    let reports_n3_behind = |result_text: &str| result_text.contains("but n3 did not catch up,");
    assert!(
        verdict.expected.iter().any(|expectation| reports_n3_behind(&expectation.measured)),
        "{:?}",
        verdict.expected
    );
    assert_eq!(run::<RaftRs>(votes_delivered_plan).settling, RecoveryOutcome::Settled);
}

/// raft-rs 0.7 resets a node's election timer on any higher term, even from a candidate that the node
/// rejects (tikv/raft-rs#14). In this run two nodes are left, and the node with the shorter log has a
/// clock that is a third faster. That node keeps timing out first and being rejected, so the up-to-date
/// node rarely starts an election.
#[test]
fn fast_clock_on_node_with_shorter_log_can_prevent_election() {
    let scenario = load_scenario("campaign/small.json");
    let clock_drift_plan = raft_rs_plan(&scenario, 2752, HIDE_PROGRESS_OPTIONS);
    let no_drift_plan = Plan { clock: ClockPlan::default(), ..clock_drift_plan.clone() };
    let verdict = run::<RaftRs>(clock_drift_plan);
    assert_eq!((verdict.settling, verdict.violations().next()), (RecoveryOutcome::Stalled, None));
    assert_passes(&run::<RaftRs>(no_drift_plan));
}

/// The checks never see the first entry in memory, and must not give it the term of the next snapshot.
#[test]
fn entry_that_a_crashed_step_has_written_and_compacted_keeps_its_term() {
    let text = r#"{ version: 1, name: "compacted", nodes: 1, seed: 102016, run_for: "76ms", settle: false, heartbeat: "5s",
        system: { "raft-rs": { check_quorum: 1, guards: 1, read_index: 1, snapshot_every: 1 } }, disk: { sync: "100us" },
        timeline: [
            { at: "0s", do: { timeout: { node: "n1" } } },
            { at: "0s", do: { crash: { node: "n1", after_effects: 4 } }, for: "10ms" },
            { at: "40.5ms", do: { timeout: { node: "n1" } } },
            { at: "55.5ms", do: { crash: { node: "n1" } }, for: "20ms" }] }"#;
    let verdict = run::<RaftRs>(Scenario::parse("compacted.json", text).unwrap().plan(102_016));
    assert_eq!((verdict.outcome(), verdict.violations().next()), (Outcome::Held, None));
}

/// Clock drift is disabled, because a fast clock on a node with a short log can keep raft-rs from
/// electing a leader.
#[test]
fn raft_rs_passes_200_seeds_that_cover_elections_commits_and_crashes() {
    let scenario = load_scenario("campaign/small.json");
    let mut coverage_counts = Markers::default();
    for seed in 1..=200 {
        let verdict = run::<RaftRs>(Plan {
            clock: ClockPlan::default(),
            ..raft_rs_plan(&scenario, seed, HIDE_PROGRESS_OPTIONS)
        });
        assert_passes(&verdict);
        coverage_counts.merge(&verdict.markers);
    }
    for coverage_marker in [Marker::LeaderElected, Marker::Commits, Marker::Crashes, Marker::Truncated] {
        assert!(coverage_counts.count(coverage_marker) > 0, "{}", coverage_marker.name());
    }
}

/// Logs are compacted after a few entries, so snapshots are taken and sent constantly.
#[test]
fn raft_rs_passes_200_seeds_with_frequent_snapshots() {
    let scenario = load_scenario("campaign/snapshots.json");
    let mut coverage_counts = Markers::default();
    for seed in 1..=200 {
        let options = [("progress", 0), ("snapshot_every", 1 + seed % 10)];
        let verdict =
            run::<RaftRs>(Plan { clock: ClockPlan::default(), ..raft_rs_plan(&scenario, seed, &options) });
        assert_passes(&verdict);
        coverage_counts.merge(&verdict.markers);
    }
    for coverage_marker in [Marker::SnapshotTaken, Marker::SnapshotInstalled] {
        assert!(
            coverage_counts.count(coverage_marker) > 100,
            "{}: {}",
            coverage_marker.name(),
            coverage_counts.count(coverage_marker)
        );
    }
}

#[test]
fn only_violation_under_random_faults_is_next_index_dropping_to_match_index() {
    let scenario = load_scenario("campaign/small.json");
    let (mut next_index_violations, mut unchecked_properties) = (0, Property::ALL.to_vec());
    unchecked_properties
        .retain(|property| !is_thesis_invariant(property) && !MEMBERSHIP_PROPERTIES.contains(property));
    for seed in 1..=100 {
        let verdict = run::<RaftRs>(raft_rs_plan(&scenario, seed, &[]));
        unchecked_properties.retain(|property| verdict.not_observed.contains(property));
        let unknown_violation = verdict.violations().find(|violation| !is_known_next_index_bug(violation));
        assert_eq!(unknown_violation, None, "seed {seed}");
        next_index_violations += verdict.violations().count();
    }
    assert_eq!(unchecked_properties, [], "not observed in any of 100 runs");
    assert!(next_index_violations > 10, "found in {next_index_violations} of 100 runs only");
}

/// Whether this is a protocol invariant from Ongaro's thesis, observable only with production
/// features or leadership transfers.
fn is_thesis_invariant(property: &Property) -> bool {
    property.class() == PropertyClass::Early && property.paper_section().starts_with("thesis")
}

/// The properties that a run can check only if it changes the cluster's membership.
const MEMBERSHIP_PROPERTIES: [Property; 4] = [
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
    Property::OnlyVotersLead,
    Property::MembersFromLog,
];

#[test]
fn enabling_check_quorum_and_pre_vote_adds_only_late_step_down_violations() {
    let scenario = load_scenario("campaign/production.json");
    let (mut late_step_downs, mut unchecked_properties) = (0, Property::ALL.to_vec());
    unchecked_properties
        .retain(|property| is_thesis_invariant(property) && !MEMBERSHIP_PROPERTIES.contains(property));
    for seed in 1..=60 {
        let feature_options = [("pre_vote", 1), ("check_quorum", 1), ("read_index", 1)];
        let verdict = run::<RaftRs>(raft_rs_plan(&scenario, seed, &feature_options));
        unchecked_properties.retain(|property| verdict.not_observed.contains(property));
        let mut other_violations =
            verdict.violations().filter(|violation| !is_known_next_index_bug(violation));
        let unknown_violation =
            other_violations.find(|violation| violation.property != Property::StepsDownInTime);
        assert_eq!(unknown_violation, None, "seed {seed}");
        late_step_downs += usize::from(verdict.failure_of(Property::StepsDownInTime).is_some());
    }
    assert_eq!(unchecked_properties, [], "not observed in any of 60 runs");
    assert!(late_step_downs > 0);
}

/// The two scenarios catch bugs in how the raft-rs adapter restores the cluster configuration after
/// a restart.
#[test]
fn restart_preserves_membership() {
    for name in ["restart-without-snapshot", "crash-during-replay"] {
        let scenario = load_scenario(&format!("../crates/systems/tests/adapters/{name}.json"));
        let Seeds::Fixed(seed) = scenario.seeds() else { panic!("{name} needs a fixed seed") };
        assert_passes(&run::<RaftRs>(scenario.plan(seed)));
    }
}

/// This test accepts two known violations, which `reports/found/raft-rs.md` explains: a leader that
/// steps down late, and a single voter that sends entries before persisting its term.
#[test]
fn membership_changes_with_snapshots_cause_only_known_raft_rs_violations() {
    let scenario = load_scenario("campaign/combined.json");
    let mut coverage_counts = Markers::default();
    for seed in 1..=60 {
        let seed_options =
            [("members", 2 + seed % 3), ("single_changes", seed % 2), ("snapshot_every", seed % 7)];
        let options = [seed_options, [("progress", 0), ("pre_vote", 1), ("read_index", 1)]].concat();
        let verdict = run::<RaftRs>(raft_rs_plan(&scenario, seed, &options));
        let mut other_violations =
            verdict.violations().filter(|violation| violation.property != Property::StepsDownInTime);
        assert_eq!(
            other_violations.find(|violation| !is_known_single_voter_bug(violation)),
            None,
            "seed {seed}"
        );
        assert_eq!(verdict.settling, RecoveryOutcome::Settled, "seed {seed}");
        coverage_counts.merge(&verdict.markers);
    }
    assert!(coverage_counts.count(Marker::SnapshotInstalled) > 0);
}

/// Draws every habit, as the suite does, and takes the guards.
fn plan_with_habits(scenario: &Scenario, seed: u64) -> Plan {
    let fixed = [("guards", 1), ("progress", 0), ("read_index", 1), ("check_quorum", 1), ("members", 3)];
    let varied = [("single_changes", seed % 2), ("pre_vote", seed / 2 % 2), ("snapshot_every", seed % 7)];
    let habits = (0..).zip(RaftRs::drawn_options()).map(|(position, option)| {
        (option.name, option.values[mix(seed, position) as usize % option.values.len()])
    });
    raft_rs_plan(scenario, seed, &Vec::from_iter(habits.chain(fixed).chain(varied)))
}

#[test]
fn habits_with_guards_cause_only_late_step_downs_and_are_deterministic() {
    let scenario = load_scenario("campaign/combined.json");
    for seed in 1..=8 {
        let [verdict, again] = [(); 2].map(|()| run::<RaftRs>(plan_with_habits(&scenario, seed)));
        let mut violations = verdict.violations();
        assert_eq!(
            violations.find(|violation| violation.property != Property::StepsDownInTime),
            None,
            "seed {seed}"
        );
        assert_eq!(
            (verdict.settling, verdict.digest),
            (RecoveryOutcome::Settled, again.digest),
            "seed {seed}"
        );
    }
}

/// The unmodified library decides the same with and without the options that are left out here.
#[test]
fn every_habit_changes_a_run() {
    let scenario = load_scenario("campaign/combined.json");
    let is_visible =
        |option: &&DrawnOption| !["progress", "any_transfer", "v1_changes"].contains(&option.name);
    for option in RaftRs::drawn_options().iter().filter(is_visible) {
        let digest = |seed, value| {
            let mut plan = plan_with_habits(&scenario, seed);
            plan.system.options.insert(option.name.to_owned(), value);
            run::<RaftRs>(plan).digest
        };
        assert!((1..=40).any(|seed| digest(seed, 0) != digest(seed, 1)), "{}", option.name);
    }
}

/// In this run, a client retries a read. raft-rs identifies a ReadIndex request by its context bytes, so
/// the adapter must give each attempt a unique context.
#[test]
fn stale_read_index_response_does_not_confirm_a_retried_read() {
    let plan =
        raft_rs_plan(&load_scenario("campaign/production.json"), 3371, &[("progress", 0), ("read_index", 1)]);
    assert_eq!(run::<RaftRs>(plan).violations().next(), None);
}

/// Calls raft-rs directly, without the simulator. The leader receives no replies, so CheckQuorum should
/// make it step down.
#[test]
fn repeated_leadership_transfers_keep_an_isolated_leader_from_stepping_down() {
    let still_leads = |requests_transfers: bool| {
        let config = raft::Config { id: 1, check_quorum: true, ..raft::Config::default() };
        let store = raft::storage::MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut node = raft::RawNode::new(&config, store, &logger).expect("the settings are valid");
        node.campaign().expect("it may stand");
        let mut vote_response = raft::eraftpb::Message::default();
        vote_response.set_msg_type(raft::eraftpb::MessageType::MsgRequestVoteResponse);
        (vote_response.from, vote_response.to, vote_response.term) = (2, 1, 1);
        node.step(vote_response).expect("it takes the vote");
        assert_eq!(node.raft.state, raft::StateRole::Leader);
        for tick in 0..20 * config.election_tick {
            node.tick();
            if requests_transfers && tick % 4 == 0 {
                node.transfer_leader(2 + (tick as u64 / 4) % 2);
            }
        }
        node.raft.state == raft::StateRole::Leader
    };
    assert_eq!((still_leads(false), still_leads(true)), (false, true));
}

/// Calls raft-rs directly, without the simulator. The only voter is elected immediately.
/// `Ready::messages` returns the messages that may be sent before the new term is durable.
#[test]
fn single_voter_sends_entries_before_persisting_its_term() {
    let config = raft::Config { id: 1, ..raft::Config::default() };
    let store = raft::storage::MemStorage::new_with_conf_state((vec![1], vec![2]));
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = raft::RawNode::new(&config, store, &logger).expect("the settings are valid");
    node.campaign().expect("it may stand");
    let ready = node.ready();
    assert_eq!(ready.hs().map(|hard_state| hard_state.term), Some(1));
    assert_eq!(
        ready.messages().iter().map(|message| (message.to, message.term)).collect::<Vec<_>>(),
        [(2, 1)]
    );
}

/// Calls raft-rs directly, without the simulator. A follower rejected an AppendEntries with previous
/// index 5 before it had entry 5. The leader receives that rejection after the follower's
/// acknowledgement of entry 5.
#[test]
fn stale_append_rejection_lowers_next_index_to_match_index() {
    let mut progress = raft::Progress::new(6, 256);
    assert!(progress.maybe_update(5), "the follower holds five entries");
    assert_eq!((progress.matched, progress.next_idx), (5, 6));
    assert!(progress.maybe_decr_to(5, 4, raft::INVALID_INDEX), "an old refusal is taken for a new one");
    assert_eq!((progress.matched, progress.next_idx), (5, 5));
}

#[test]
fn reused_runner_and_new_runner_agree_at_every_step_for_100_seeds() {
    let scenario = load_scenario("campaign/small.json");
    let system = SYSTEMS.iter().find(|system| system.name == "raft-rs").expect("raft-rs is listed");
    let (mut reused_runner, settings) = ((system.runner)(), Settings { ladder: true, ..Settings::default() });
    for seed in 1..=100 {
        let plan = raft_rs_plan(&scenario, seed, HIDE_PROGRESS_OPTIONS);
        let first = reused_runner.run(plan.clone(), &settings).expect("the plan is supported");
        let second = (system.runner)().run(plan, &settings).expect("the plan is supported");
        assert_passes(&first);
        assert_eq!((first.digest, first.ladder), (second.digest, second.ladder), "seed {seed}");
    }
}

#[test]
fn same_seed_gives_same_digest() {
    let scenario = load_scenario("campaign/small.json");
    for seed in 1..=20 {
        let digests = [(); 2].map(|()| run::<RaftRs>(raft_rs_plan(&scenario, seed, &[])).digest);
        assert_eq!(digests[0], digests[1], "seed {seed}");
    }
}

#[test]
fn error_names_the_unsupported_option_or_planted_bug() {
    let scenario = load_scenario("campaign/small.json");
    let rejection_for =
        |plan| Simulation::<RaftRs>::new().run(plan, &Settings::default()).expect_err("it is lacking").0;
    assert!(rejection_for(raft_rs_plan(&scenario, 1, &[("speed", 1)])).contains("no option `speed`"));
    assert!(rejection_for(raft_rs_plan(&scenario, 1, &[("progress", 2)])).contains("must be 0 or 1"));
    let mut plan_with_bug = raft_rs_plan(&scenario, 1, &[]);
    plan_with_bug.system.bug = Some("forgets-vote".into());
    assert!(rejection_for(plan_with_bug).contains("no bug `forgets-vote`"));
}

/// raft-rs with the library's own random election timeouts, which the simulator's seed does not control.
struct UnseededRaftRs(RaftRs);

impl System for UnseededRaftRs {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(RaftRs::configure(config)?.with_own_timeouts()))
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        self.0.start(start_state, effects)
    }
}

#[test]
fn unseeded_election_timeouts_make_runs_nondeterministic() {
    let scenario = load_scenario("campaign/small.json");
    let nondeterministic_seeds = (1..=20).filter(|&seed| {
        let digests = [(); 2].map(|()| run::<UnseededRaftRs>(raft_rs_plan(&scenario, seed, &[])).digest);
        digests[0] != digests[1]
    });
    assert!(nondeterministic_seeds.count() > 10, "its timeouts are not drawn by the thread any more");
}
