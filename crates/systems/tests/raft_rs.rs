//! Runs raft-rs in the simulator on the same scenarios as the other systems, and checks that its
//! randomness is controlled by the seed.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::finding::Finding;
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::{Class, Property};
use whitewater_scenario::plan::{Action, ClockPlan, Plan, SystemConfig};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};
use whitewater_systems::raft_rs::{RaftRs, Server};

fn scenarios_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

#[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
fn load(name: &str) -> Scenario {
    let text = fs::read_to_string(scenarios_dir().join(name)).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The relative paths of all scenarios in the repository.
fn scenario_paths() -> Vec<String> {
    let folders = fs::read_dir(scenarios_dir()).expect("there are scenarios").flatten();
    let files = folders.filter_map(|folder| fs::read_dir(folder.path()).ok()).flatten().flatten();
    let relative_name = |file: fs::DirEntry| {
        let path = file.path();
        let relative = path.strip_prefix(scenarios_dir()).expect("it is below the root");
        relative.to_string_lossy().into_owned()
    };
    let mut names: Vec<String> = files.map(relative_name).collect();
    names.sort();
    names
}

fn plan(scenario: &Scenario, seed: u64, options: &[(&str, u64)]) -> Plan {
    let options = options.iter().map(|&(name, value)| (name.to_owned(), value)).collect();
    let system = SystemConfig { name: "raft-rs".into(), options, bug: None };
    Plan { system, ..scenario.plan(seed) }
}

/// Options that hide the leader's matchIndex and nextIndex from the checkers.
const HIDE_PROGRESS: &[(&str, u64)] = &[("progress", 0)];

fn run<S: System>(plan: Plan) -> Verdict {
    Simulation::<S>::new().run(plan, &Settings::default()).expect("it is asked for nothing special")
}

fn assert_passes(verdict: &Verdict) {
    let details = (verdict.violations().next(), &verdict.expected);
    assert_eq!(verdict.outcome(), Outcome::Held, "{} seed {}: {details:#?}", verdict.scenario, verdict.seed);
}

/// Whether this is raft 0.7's known violation: nextIndex drops to matchIndex or below.
fn is_known_next_index_bug(finding: &Finding) -> bool {
    let mentions = |word| finding.facts.iter().any(|fact| fact.text.contains(word));
    finding.property == Property::Monotonicity && mentions("nextIndex") && mentions("matchIndex")
}

/// Skips scenarios that count messages or plant a bug, which are specific to their system, and those
/// that need leases. raft-rs activates a configuration on apply, so `old-majority-lost`, in which
/// nodes use an uncommitted one, does not apply. The liveness campaign is tested below.
#[test]
fn raft_rs_passes_all_portable_scenarios() {
    let names = scenario_paths();
    assert!(names.len() >= 15, "{names:?}");
    for name in names {
        let scenario = load(&name);
        let seed = match scenario.seeds() {
            Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
            Seeds::Free(None) => 1,
        };
        let original = scenario.plan(seed);
        let is_system_specific =
            original.selects_nth_message() || original.expects_snapshots() || original.system.bug.is_some();
        let mut system = original.system.for_system("raft-rs");
        system.options.insert("progress".to_owned(), 0);
        let has_leases = system.options.keys().any(|option| option.starts_with("lease"));
        let is_excluded = ["liveness", "old-majority-lost"].contains(&original.name.as_str());
        if !is_system_specific && !has_leases && !is_excluded {
            assert_passes(&run::<RaftRs>(Plan { system, ..original }));
        }
    }
}

/// raft 0.7 does not reply to requests from earlier terms, unless CheckQuorum, which is not in the
/// paper, is on. n3 receives nothing for half a second and returns with a higher term, and its vote
/// requests are dropped. The leader never learns of that term, so n3 never catches up.
#[test]
fn node_with_higher_term_and_lost_vote_requests_never_catches_up() {
    let scenario = load("campaign/liveness.json");
    let votes_dropped = plan(&scenario, 1, HIDE_PROGRESS);
    let mut votes_delivered = votes_dropped.clone();
    votes_delivered
        .timeline
        .retain(|entry| !matches!(entry.act, Action::Intercept(selector, _) if selector.kind.is_some()));
    assert_eq!(votes_delivered.timeline.len() + 1, votes_dropped.timeline.len());
    let verdict = run::<RaftRs>(votes_dropped);
    assert_eq!((verdict.settling, verdict.violations().next()), (RecoveryOutcome::Stalled, None));
    let reports_n3_behind = |measured: &str| measured.contains("but n3 did not catch up,");
    assert!(
        verdict.expected.iter().any(|expected| reports_n3_behind(&expected.measured)),
        "{:?}",
        verdict.expected
    );
    assert_eq!(run::<RaftRs>(votes_delivered).settling, RecoveryOutcome::Settled);
}

/// raft 0.7 resets its election timer on any higher term, even from a candidate that it rejects
/// (tikv/raft-rs#14). Two nodes are left, and the one with the shorter log has a clock a third
/// faster. It keeps timing out first and being rejected, so the other rarely starts an election.
#[test]
fn fast_clock_on_node_with_shorter_log_can_prevent_election() {
    let scenario = load("campaign/small.json");
    let drifting = plan(&scenario, 2752, HIDE_PROGRESS);
    let no_drift = Plan { clock: ClockPlan::default(), ..drifting.clone() };
    let verdict = run::<RaftRs>(drifting);
    assert_eq!((verdict.settling, verdict.violations().next()), (RecoveryOutcome::Stalled, None));
    assert_passes(&run::<RaftRs>(no_drift));
}

/// Runs without clock drift, which can stall raft-rs as the previous test shows.
#[test]
fn small_campaign_passes_200_seeds_with_activity() {
    let scenario = load("campaign/small.json");
    let mut markers = Markers::default();
    for seed in 1..=200 {
        let verdict =
            run::<RaftRs>(Plan { clock: ClockPlan::default(), ..plan(&scenario, seed, HIDE_PROGRESS) });
        assert_passes(&verdict);
        markers.merge(&verdict.markers);
    }
    for marker in [Marker::LeaderElected, Marker::Commits, Marker::Crashes, Marker::Truncated] {
        assert!(markers.count(marker) > 0, "{}", marker.name());
    }
}

/// Logs are compacted after a few entries, so snapshots are taken and sent constantly.
#[test]
fn snapshot_campaign_passes_200_seeds() {
    let scenario = load("campaign/snapshots.json");
    let mut markers = Markers::default();
    for seed in 1..=200 {
        let options = [("progress", 0), ("snapshot_every", 1 + seed % 10)];
        let verdict = run::<RaftRs>(Plan { clock: ClockPlan::default(), ..plan(&scenario, seed, &options) });
        assert_passes(&verdict);
        markers.merge(&verdict.markers);
    }
    for marker in [Marker::SnapshotTaken, Marker::SnapshotInstalled] {
        assert!(markers.count(marker) > 100, "{}: {}", marker.name(), markers.count(marker));
    }
}

#[test]
fn small_campaign_finds_only_the_next_index_regression() {
    let scenario = load("campaign/small.json");
    let (mut regressions, mut unobserved) = (0, Property::ALL.to_vec());
    unobserved.retain(|property| !is_thesis_invariant(property) && !MEMBERSHIP_PROPERTIES.contains(property));
    for seed in 1..=100 {
        let verdict = run::<RaftRs>(plan(&scenario, seed, &[]));
        unobserved.retain(|property| verdict.not_observed.contains(property));
        let unknown = verdict.violations().find(|finding| !is_known_next_index_bug(finding));
        assert_eq!(unknown, None, "seed {seed}");
        regressions += verdict.violations().count();
    }
    assert_eq!(unobserved, [], "not observed in any of 100 runs");
    assert!(regressions > 10, "found in {regressions} of 100 runs only");
}

/// Whether this is a protocol invariant from Ongaro's thesis, observable only with production
/// features or leadership transfers.
fn is_thesis_invariant(property: &Property) -> bool {
    property.class() == Class::Early && property.section().starts_with("thesis")
}

/// The properties that are observable only with membership changes.
const MEMBERSHIP_PROPERTIES: [Property; 4] = [
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
    Property::OnlyVotersLead,
    Property::MembersFromLog,
];

#[test]
fn production_campaign_adds_only_late_step_down_violations() {
    let scenario = load("campaign/production.json");
    let (mut late_step_downs, mut unobserved) = (0, Property::ALL.to_vec());
    unobserved.retain(|property| is_thesis_invariant(property) && !MEMBERSHIP_PROPERTIES.contains(property));
    for seed in 1..=60 {
        let features = [("pre_vote", 1), ("check_quorum", 1), ("read_index", 1)];
        let verdict = run::<RaftRs>(plan(&scenario, seed, &features));
        unobserved.retain(|property| verdict.not_observed.contains(property));
        let mut found = verdict.violations().filter(|finding| !is_known_next_index_bug(finding));
        let unknown = found.find(|finding| finding.property != Property::StepsDownInTime);
        assert_eq!(unknown, None, "seed {seed}");
        late_step_downs += usize::from(verdict.failure_of(Property::StepsDownInTime).is_some());
    }
    assert_eq!(unobserved, [], "not observed in any of 60 runs");
    assert!(late_step_downs > 0);
}

/// The scenarios cover bugs that an adapter can have in restoring the configuration.
#[test]
fn restart_preserves_membership() {
    for name in ["restart-without-snapshot", "crash-during-replay"] {
        let scenario = load(&format!("../crates/systems/tests/adapters/{name}.json"));
        let Seeds::Fixed(seed) = scenario.seeds() else { panic!("{name} needs a fixed seed") };
        assert_passes(&run::<RaftRs>(scenario.plan(seed)));
    }
}

/// `reports/found/raft-rs.md` explains the violations that are accepted here.
#[test]
fn combined_campaign_finds_only_known_violations() {
    let scenario = load("campaign/combined.json");
    let mut markers = Markers::default();
    for seed in 1..=60 {
        let seed_options =
            [("members", 2 + seed % 3), ("single_changes", seed % 2), ("snapshot_every", seed % 7)];
        let options = [seed_options, [("progress", 0), ("pre_vote", 1), ("read_index", 1)]].concat();
        let verdict = run::<RaftRs>(plan(&scenario, seed, &options));
        let is_single_voter = |finding: &Finding| {
            finding.property == Property::PersistBeforeSend
                && finding.facts.iter().any(|fact| fact.text.contains("sent AppendEntries with term"))
        };
        let mut unknown =
            verdict.violations().filter(|finding| finding.property != Property::StepsDownInTime);
        assert_eq!(unknown.find(|finding| !is_single_voter(finding)), None, "seed {seed}");
        assert_eq!(verdict.settling, RecoveryOutcome::Settled, "seed {seed}");
        markers.merge(&verdict.markers);
    }
    assert!(markers.count(Marker::SnapshotInstalled) > 0);
}

/// A client retries a read. The crate identifies reads by their context, so the adapter must give
/// each attempt a unique one.
#[test]
fn stale_read_index_response_does_not_confirm_a_retried_read() {
    let plan = plan(&load("campaign/production.json"), 3371, &[("progress", 0), ("read_index", 1)]);
    assert_eq!(run::<RaftRs>(plan).violations().next(), None);
}

/// Uses the crate without the simulator. The leader receives no replies.
#[test]
fn repeated_transfers_suppress_check_quorum() {
    let still_leads = |transfers: bool| {
        let config = raft::Config { id: 1, check_quorum: true, ..raft::Config::default() };
        let store = raft::storage::MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let mut node = raft::RawNode::new(&config, store, &logger).expect("the settings are valid");
        node.campaign().expect("it may stand");
        let mut vote = raft::eraftpb::Message::default();
        vote.set_msg_type(raft::eraftpb::MessageType::MsgRequestVoteResponse);
        (vote.from, vote.to, vote.term) = (2, 1, 1);
        node.step(vote).expect("it takes the vote");
        assert_eq!(node.raft.state, raft::StateRole::Leader);
        for tick in 0..20 * config.election_tick {
            node.tick();
            if transfers && tick % 4 == 0 {
                node.transfer_leader(2 + (tick as u64 / 4) % 2);
            }
        }
        node.raft.state == raft::StateRole::Leader
    };
    assert_eq!((still_leads(false), still_leads(true)), (false, true));
}

/// Uses the crate without the simulator. The only voter is elected immediately. `messages` returns
/// the messages that may be sent before the write is durable.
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

/// Uses the crate without the simulator. The follower rejected the entries after index 5 before it
/// had entry 5, and that rejection arrives last.
#[test]
fn stale_rejection_lowers_next_index_to_match_index() {
    let mut progress = raft::Progress::new(6, 256);
    assert!(progress.maybe_update(5), "the follower holds five entries");
    assert_eq!((progress.matched, progress.next_idx), (5, 6));
    assert!(progress.maybe_decr_to(5, 4, raft::INVALID_INDEX), "an old refusal is taken for a new one");
    assert_eq!((progress.matched, progress.next_idx), (5, 5));
}

#[test]
fn same_seed_gives_same_digest() {
    let scenario = load("campaign/small.json");
    for seed in 1..=20 {
        let digests = [(); 2].map(|()| run::<RaftRs>(plan(&scenario, seed, &[])).digest);
        assert_eq!(digests[0], digests[1], "seed {seed}");
    }
}

#[test]
fn unsupported_option_or_bug_is_rejected_by_name() {
    let scenario = load("campaign/small.json");
    let error_for =
        |plan| Simulation::<RaftRs>::new().run(plan, &Settings::default()).expect_err("it is lacking").0;
    assert!(error_for(plan(&scenario, 1, &[("speed", 1)])).contains("no option `speed`"));
    assert!(error_for(plan(&scenario, 1, &[("progress", 2)])).contains("must be 0 or 1"));
    let mut with_bug = plan(&scenario, 1, &[]);
    with_bug.system.bug = Some("forgets-vote".into());
    assert!(error_for(with_bug).contains("no bug `forgets-vote`"));
}

/// raft-rs with its own unseeded election timeouts.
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
fn unseeded_timeouts_make_runs_nondeterministic() {
    let scenario = load("campaign/small.json");
    let differing_seeds = (1..=20).filter(|&seed| {
        let digests = [(); 2].map(|()| run::<UnseededRaftRs>(plan(&scenario, seed, &[])).digest);
        digests[0] != digests[1]
    });
    assert!(differing_seeds.count() > 10, "its timeouts are not drawn by the thread any more");
}
