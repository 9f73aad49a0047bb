//! raft-rs on the water: the same scenarios as for every other system, and the randomness in it under
//! control.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_check::finding::Finding;
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::{Class, Property};
use whitewater_scenario::plan::{Act, ClockPlan, Plan, SystemConfig};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, Settling, Verdict};
use whitewater_systems::raft_rs::{RaftRs, Server};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios")
}

#[expect(clippy::disallowed_methods, reason = "the scenarios are files")]
fn load(name: &str) -> Scenario {
    let text = fs::read_to_string(root().join(name)).expect("the scenario can be read");
    Scenario::parse(name, &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
}

/// Every scenario of the repository, by its path.
fn all() -> Vec<String> {
    let folders = fs::read_dir(root()).expect("there are scenarios").flatten();
    let files = folders.filter_map(|folder| fs::read_dir(folder.path()).ok()).flatten().flatten();
    let name = |file: fs::DirEntry| {
        let path = file.path();
        let short = path.strip_prefix(root()).expect("it is below the root");
        short.to_string_lossy().into_owned()
    };
    let mut names: Vec<String> = files.map(name).collect();
    names.sort();
    names
}

fn plan(scenario: &Scenario, seed: u64, options: &[(&str, u64)]) -> Plan {
    let options = options.iter().map(|&(name, value)| (name.to_owned(), value)).collect();
    let system = SystemConfig { name: "raft-rs".into(), options, bug: None };
    Plan { system, ..scenario.plan(seed) }
}

/// A run of which everything is observed but what a leader believes of its peers.
const SILENT: &[(&str, u64)] = &[("progress", 0)];

fn run<S: System>(plan: Plan) -> Verdict {
    Simulation::<S>::new().run(plan, &Settings::default()).expect("it is asked for nothing special")
}

fn assert_holds(verdict: &Verdict) {
    let bad = (verdict.found().next(), &verdict.expected);
    assert_eq!(verdict.outcome(), Outcome::Held, "{} seed {}: {bad:#?}", verdict.scenario, verdict.seed);
}

/// Whether a finding is the one that is known of raft 0.7.
fn is_known(finding: &Finding) -> bool {
    let about = |word| finding.facts.iter().any(|fact| fact.text.contains(word));
    finding.property == Property::Monotonicity && about("nextIndex") && about("matchIndex")
}

/// A story that counts messages is about the messages of the node that it names, and one with a bug is about
/// that node's bug. raft-rs is not asked for leases. It uses new members when it applies them, so that it has no use for a
/// story of servers that have them before they are committed. What becomes of it in the liveness campaign is told below.
#[test]
fn every_scenario_holds_that_does_not_count_messages() {
    let names = all();
    assert!(names.len() >= 15, "{names:?}");
    for name in names {
        let scenario = load(&name);
        let seed = match scenario.seeds() {
            Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => seed,
            Seeds::Free(None) => 1,
        };
        let own = scenario.plan(seed);
        let its_own = own.counts_messages() || own.expects_snapshots() || own.system.bug.is_some();
        let mut system = own.system.moved_to("raft-rs");
        system.options.insert("progress".to_owned(), 0);
        let has_leases = system.options.keys().any(|option| option.starts_with("lease"));
        let is_told = ["liveness", "old-majority-lost"].contains(&own.name.as_str());
        if !its_own && !has_leases && !is_told {
            assert_holds(&run::<RaftRs>(Plan { system, ..own }));
        }
    }
}

/// raft 0.7 does not answer requests of earlier terms (unless it checks its quorum, which is no part of the paper).
/// n3 is deaf for half a second and comes back with a higher term; its own requests for votes are lost. So its
/// leader never learns of that term, and n3 is left behind for ever.
#[test]
fn a_server_of_a_higher_term_that_is_not_heard_is_left_behind() {
    let scenario = load("campaign/liveness.json");
    let deaf = plan(&scenario, 1, SILENT);
    let mut heard = deaf.clone();
    heard.timeline.retain(|act| !matches!(act.act, Act::Intercept(pick, _) if pick.kind.is_some()));
    assert_eq!(heard.timeline.len() + 1, deaf.timeline.len());
    let verdict = run::<RaftRs>(deaf);
    assert_eq!((verdict.settling, verdict.found().next()), (Settling::Stalled, None));
    let behind = |measured: &str| measured.contains("but n3 did not catch up,");
    assert!(verdict.expected.iter().any(|expected| behind(&expected.measured)), "{:?}", verdict.expected);
    assert_eq!(run::<RaftRs>(heard).settling, Settling::Settled);
}

/// raft 0.7 sets its election timer anew whenever it learns of a higher term, also from a candidate that it
/// refuses its vote (tikv/raft-rs#14). Two are left; the clock of the one with the shorter log is faster by a third
/// than the other's. Again and again it asks first and is refused, and the other one hardly ever comes to ask.
#[test]
fn a_fast_clock_with_a_short_log_may_keep_it_from_electing_anybody() {
    let scenario = load("campaign/small.json");
    let drifting = plan(&scenario, 2752, SILENT);
    let alike = Plan { clock: ClockPlan::default(), ..drifting.clone() };
    let verdict = run::<RaftRs>(drifting);
    assert_eq!((verdict.settling, verdict.found().next()), (Settling::Stalled, None));
    assert_holds(&run::<RaftRs>(alike));
}

/// With clocks that go alike; see above for what happens to it when they do not.
#[test]
fn two_hundred_seeds_hold_and_are_not_idle() {
    let scenario = load("campaign/small.json");
    let mut markers = Markers::default();
    for seed in 1..=200 {
        let verdict = run::<RaftRs>(Plan { clock: ClockPlan::default(), ..plan(&scenario, seed, SILENT) });
        assert_holds(&verdict);
        markers.merge(&verdict.markers);
    }
    for marker in [Marker::LeaderElected, Marker::Commits, Marker::Crashes, Marker::Truncated] {
        assert!(markers.count(marker) > 0, "{}", marker.name());
    }
}

/// Logs of a few entries, so that snapshots are taken and sent all the time.
#[test]
fn two_hundred_seeds_with_snapshots_hold() {
    let scenario = load("campaign/snapshots.json");
    let mut markers = Markers::default();
    for seed in 1..=200 {
        let options = [("progress", 0), ("snapshot_every", 1 + seed % 10)];
        let verdict = run::<RaftRs>(Plan { clock: ClockPlan::default(), ..plan(&scenario, seed, &options) });
        assert_holds(&verdict);
        markers.merge(&verdict.markers);
    }
    for marker in [Marker::SnapshotTaken, Marker::SnapshotInstalled] {
        assert!(markers.count(marker) > 100, "{}: {}", marker.name(), markers.count(marker));
    }
}

#[test]
fn a_next_index_that_sinks_is_found_and_nothing_else_is() {
    let scenario = load("campaign/small.json");
    let (mut sunk, mut unobserved) = (0, Property::ALL.to_vec());
    unobserved.retain(|property| !is_of_features(property) && !OF_MEMBERS.contains(property));
    for seed in 1..=100 {
        let verdict = run::<RaftRs>(plan(&scenario, seed, &[]));
        unobserved.retain(|property| verdict.not_observed.contains(property));
        let unknown = verdict.found().find(|finding| !is_known(finding));
        assert_eq!(unknown, None, "seed {seed}");
        sunk += verdict.found().count();
    }
    assert_eq!(unobserved, [], "not observed in any of 100 runs");
    assert!(sunk > 10, "found in {sunk} of 100 runs only");
}

/// What only production features and transfers let one observe: the early properties that come from Ongaro's thesis.
fn is_of_features(property: &Property) -> bool {
    property.class() == Class::Early && property.section().starts_with("thesis")
}

/// What only changes of the members let one observe.
const OF_MEMBERS: [Property; 4] = [
    Property::OneChangeAtATime,
    Property::ChangeAfterOwnCommit,
    Property::OnlyVotersLead,
    Property::MembersFromLog,
];

#[test]
fn with_production_features_only_a_transfer_delays_the_end_of_a_leader() {
    let scenario = load("campaign/production.json");
    let (mut delayed, mut unobserved) = (0, Property::ALL.to_vec());
    unobserved.retain(|property| is_of_features(property) && !OF_MEMBERS.contains(property));
    for seed in 1..=60 {
        let features = [("pre_vote", 1), ("check_quorum", 1), ("read_index", 1)];
        let verdict = run::<RaftRs>(plan(&scenario, seed, &features));
        unobserved.retain(|property| verdict.not_observed.contains(property));
        let mut found = verdict.found().filter(|finding| !is_known(finding));
        let unknown = found.find(|finding| finding.property != Property::StepsDownInTime);
        assert_eq!(unknown, None, "seed {seed}");
        delayed += usize::from(verdict.found_of(Property::StepsDownInTime).is_some());
    }
    assert_eq!(unobserved, [], "not observed in any of 60 runs");
    assert!(delayed > 0);
}

/// The scenarios cover bugs that an adapter can have in restoring the configuration.
#[test]
fn a_restart_keeps_the_configuration() {
    for name in ["restart-without-snapshot", "crash-during-replay"] {
        let scenario = load(&format!("../crates/systems/tests/adapters/{name}.json"));
        let Seeds::Fixed(seed) = scenario.seeds() else { panic!("{name} needs a fixed seed") };
        assert_holds(&run::<RaftRs>(scenario.plan(seed)));
    }
}

/// `reports/found/raft-rs.md` explains the violations that are accepted here.
#[test]
fn the_combined_campaign_finds_only_known_violations() {
    let scenario = load("campaign/combined.json");
    let mut markers = Markers::default();
    for seed in 1..=60 {
        let drawn = [("members", 2 + seed % 3), ("single_changes", seed % 2), ("snapshot_every", seed % 7)];
        let options = [drawn, [("progress", 0), ("pre_vote", 1), ("read_index", 1)]].concat();
        let verdict = run::<RaftRs>(plan(&scenario, seed, &options));
        let is_single_voter = |finding: &Finding| {
            finding.property == Property::PersistBeforeSend
                && finding.facts.iter().any(|fact| fact.text.contains("sent AppendEntries with term"))
        };
        let mut unknown = verdict.found().filter(|finding| finding.property != Property::StepsDownInTime);
        assert_eq!(unknown.find(|finding| !is_single_voter(finding)), None, "seed {seed}");
        assert_eq!(verdict.settling, Settling::Settled, "seed {seed}");
        markers.merge(&verdict.markers);
    }
    assert!(markers.count(Marker::SnapshotInstalled) > 0);
}

/// A client asks twice for the same read. The crate tells reads apart by a context, and the adapter must give each question
/// one of its own.
#[test]
fn the_answer_to_an_old_question_confirms_no_read() {
    let plan = plan(&load("campaign/production.json"), 3371, &[("progress", 0), ("read_index", 1)]);
    assert_eq!(run::<RaftRs>(plan).found().next(), None);
}

/// The crate by itself: nobody answers this leader.
#[test]
fn transfers_keep_a_leader_from_checking_its_quorum() {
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

/// The crate by itself: the only voter is elected at once. `messages` are those that need not wait for the disk.
#[test]
fn a_single_voter_sends_entries_of_a_term_that_is_not_on_its_disk() {
    let config = raft::Config { id: 1, ..raft::Config::default() };
    let store = raft::storage::MemStorage::new_with_conf_state((vec![1], vec![2]));
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = raft::RawNode::new(&config, store, &logger).expect("the settings are valid");
    node.campaign().expect("it may stand");
    let ready = node.ready();
    assert_eq!(ready.hs().map(|to_be_written| to_be_written.term), Some(1));
    assert_eq!(
        ready.messages().iter().map(|message| (message.to, message.term)).collect::<Vec<_>>(),
        [(2, 1)]
    );
}

/// The same in the crate by itself, with no world around it. The follower has refused what follows the fifth
/// entry before the fifth had come; its refusal arrives last.
#[test]
fn the_crate_lets_next_index_sink_to_match_index() {
    let mut progress = raft::Progress::new(6, 256);
    assert!(progress.maybe_update(5), "the follower holds five entries");
    assert_eq!((progress.matched, progress.next_idx), (5, 6));
    assert!(progress.maybe_decr_to(5, 4, raft::INVALID_INDEX), "an old refusal is taken for a new one");
    assert_eq!((progress.matched, progress.next_idx), (5, 5));
}

#[test]
fn a_seed_gives_the_same_run_again() {
    let scenario = load("campaign/small.json");
    for seed in 1..=20 {
        let digests = [(); 2].map(|()| run::<RaftRs>(plan(&scenario, seed, &[])).digest);
        assert_eq!(digests[0], digests[1], "seed {seed}");
    }
}

#[test]
fn what_it_lacks_is_refused_by_name() {
    let scenario = load("campaign/small.json");
    let refusal =
        |plan| Simulation::<RaftRs>::new().run(plan, &Settings::default()).expect_err("it is lacking").0;
    assert!(refusal(plan(&scenario, 1, &[("speed", 1)])).contains("no option `speed`"));
    assert!(refusal(plan(&scenario, 1, &[("progress", 2)])).contains("must be 0 or 1"));
    let mut bugged = plan(&scenario, 1, &[]);
    bugged.system.bug = Some("forgets-vote".into());
    assert!(refusal(bugged).contains("no bug `forgets-vote`"));
}

/// The crate as it comes.
struct Untamed(RaftRs);

impl System for Untamed {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(RaftRs::configure(choice)?.with_own_timeouts()))
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        self.0.start(boot, effects)
    }
}

#[test]
fn with_the_randomness_of_the_thread_no_two_runs_are_the_same() {
    let scenario = load("campaign/small.json");
    let differ = (1..=20).filter(|&seed| {
        let digests = [(); 2].map(|()| run::<Untamed>(plan(&scenario, seed, &[])).digest);
        digests[0] != digests[1]
    });
    assert!(differ.count() > 10, "its timeouts are not drawn by the thread any more");
}
