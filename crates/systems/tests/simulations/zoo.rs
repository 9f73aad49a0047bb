//! Every planted bug is caught by what is named for it, on a seed that is known to catch it; and the correct node
//! is not, on the same seeds.
//!
//! How many seeds that takes in a campaign is for `whitewater zoo` to say. Here each bug gets one run.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Expect;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Settling, Verdict};
use whitewater_systems::bugs::{BUGS, Bug, campaigns, find};
use whitewater_systems::whitewater::Whitewater;

/// What shows a bug.
#[derive(Clone, Copy, Debug)]
enum Sign {
    /// The outcome that it leads to.
    Outcome(Property),
    /// The rule that it breaks on the way there.
    Early(Property),
    /// A run that stalls although progress was possible.
    Stall,
    /// An expectation that is not met, by how its wording begins.
    Delay(&'static str),
}

use Property::{
    AcknowledgedMeansKept, ChangeAfterOwnCommit, CommitDurability, CommittedByTheRule, ElectedByAQuorum,
    ElectionSafety, ExactlyOnce, FreshReads, LeaderAppendOnly, LeaderCompleteness, Linearizability,
    LogMatching, LogOrder, MembersFromLog, Monotonicity, OneChangeAtATime, OneVoteATerm, OnlyVotersLead,
    PersistBeforeSend, PreVoteByTheRule, PreVoteChangesNothing, StateMachineSafety, StaysWithLeader,
    StepsDownInTime, TermsGoUp, TransferByTheRule,
};
use Sign::{Delay, Early, Outcome, Stall};

/// For each bug a seed of the campaign that hunts for it, and what shows there.
const PINS: &[(&str, u64, &[Sign])] = &[
    ("accepts-torn-record", 8, &[Outcome(LogMatching)]),
    ("acknowledges-log-end", 34, &[Outcome(LeaderCompleteness), Early(CommitDurability)]),
    ("acknowledges-snapshot-before-sync", 1, &[Early(PersistBeforeSend)]),
    ("answers-before-commit", 1, &[Outcome(Linearizability), Early(LogOrder)]),
    ("appends-blindly", 2, &[Outcome(LogMatching)]),
    ("applies-log-at-start", 1, &[Outcome(StateMachineSafety)]),
    ("applies-retry-twice", 2, &[Outcome(ExactlyOnce)]),
    ("candidate-ignores-leader", 1, &[Stall]),
    ("candidate-waits-for-ever", 45, &[Stall]),
    ("change-done-before-commit", 1, &[Outcome(AcknowledgedMeansKept)]),
    ("changes-before-its-first-commit", 442, &[Outcome(LeaderCompleteness), Early(ChangeAfterOwnCommit)]),
    ("changes-twice-at-once", 1, &[Early(OneChangeAtATime)]),
    ("clears-vote-on-step-down", 51, &[Outcome(ElectionSafety), Early(OneVoteATerm)]),
    ("commit-goes-back", 1, &[Early(Monotonicity)]),
    ("commits-older-term", 185, &[Outcome(LeaderCompleteness), Early(CommittedByTheRule)]),
    ("commits-past-new-entries", 23, &[Outcome(StateMachineSafety), Early(CommitDurability)]),
    ("compacts-before-snapshot", 1, &[Outcome(StateMachineSafety)]),
    ("compares-indexes-by-two-bytes", 137, &[Outcome(LeaderCompleteness)]),
    ("compares-terms-by-a-byte", 8, &[Outcome(LeaderCompleteness)]),
    ("confirms-alone", 1, &[Outcome(Linearizability), Early(FreshReads)]),
    ("confirms-anybody", 397, &[Outcome(Linearizability)]),
    ("counts-both-halves-together", 12, &[Early(ElectedByAQuorum)]),
    ("counts-duplicate-votes", 265, &[Outcome(ElectionSafety), Early(ElectedByAQuorum)]),
    ("counts-entries-in-a-byte", 19, &[Outcome(LeaderCompleteness)]),
    ("counts-learners", 78, &[Outcome(AcknowledgedMeansKept)]),
    ("counts-new-voters-only", 12, &[Early(ElectedByAQuorum)]),
    ("counts-old-acknowledgements", 141, &[Outcome(LeaderCompleteness), Early(CommitDurability)]),
    ("counts-refusals", 1, &[Outcome(ElectionSafety), Early(ElectedByAQuorum)]),
    ("counts-seven-copies-at-most", 1186, &[Outcome(LeaderCompleteness)]),
    ("counts-seven-voters-at-most", 42, &[Outcome(ElectionSafety)]),
    ("counts-stale-votes", 50, &[Outcome(ElectionSafety), Early(ElectedByAQuorum)]),
    ("counts-unsynced-self", 31, &[Outcome(AcknowledgedMeansKept), Early(CommitDurability)]),
    ("cuts-tail-apart", 22, &[Outcome(LogMatching)]),
    ("forgets-lease-at-restart", 32, &[Early(FreshReads), Early(StaysWithLeader)]),
    ("forgets-log", 36, &[Outcome(AcknowledgedMeansKept), Early(PersistBeforeSend), Early(CommitDurability)]),
    ("forgets-sessions-with-the-leader", 2, &[Outcome(ExactlyOnce)]),
    ("forgets-snapshot-term", 40, &[Outcome(LeaderCompleteness)]),
    ("forgets-vote", 152, &[Outcome(ElectionSafety), Early(PersistBeforeSend), Early(OneVoteATerm)]),
    ("gives-up-on-followers", 1, &[Stall]),
    ("half-is-a-majority-of-copies", 1, &[Outcome(LeaderCompleteness), Early(CommitDurability)]),
    ("half-is-a-majority-of-votes", 1, &[Outcome(ElectionSafety)]),
    ("half-of-an-even-cluster-commits", 1, &[Early(CommitDurability)]),
    ("half-of-an-even-cluster-elects", 1, &[Outcome(ElectionSafety), Early(ElectedByAQuorum)]),
    ("half-of-an-even-cluster-is-enough", 9, &[Early(StepsDownInTime)]),
    ("hands-over-before-the-answer+trusts-the-heir", 36, &[Outcome(LeaderCompleteness)]),
    ("hands-over-to-a-laggard", 1, &[Early(TransferByTheRule)]),
    ("hands-over-to-a-laggard+trusts-the-heir", 2, &[Outcome(LeaderCompleteness)]),
    ("heartbeats-skip-the-check", 2, &[Outcome(StateMachineSafety), Early(CommitDurability)]),
    ("heartbeats-too-slow", 1, &[Stall]),
    ("heartbeats-truncate", 13, &[Outcome(LeaderCompleteness), Early(CommitDurability)]),
    ("heeds-old-leaders", 21, &[Outcome(LeaderCompleteness), Early(CommitDurability)]),
    ("heeds-old-orders-of-its-leader", 73, &[Outcome(LeaderCompleteness)]),
    ("ignores-higher-term-reply", 1, &[Stall]),
    ("ignores-inherited-members", 3, &[Early(MembersFromLog)]),
    (
        "ignores-write-errors",
        148,
        &[Outcome(AcknowledgedMeansKept), Early(PersistBeforeSend), Early(CommitDurability)],
    ),
    ("inherited-joint-stays", 7, &[Stall]),
    ("install-drops-tail", 193, &[Outcome(AcknowledgedMeansKept), Early(CommitDurability)]),
    ("install-keeps-conflicting-tail", 16, &[Outcome(LogMatching)]),
    (
        "installs-old-snapshot",
        89,
        &[Outcome(AcknowledgedMeansKept), Early(Monotonicity), Early(CommitDurability)],
    ),
    ("keeps-conflicting-entries", 2, &[Outcome(StateMachineSafety), Early(CommitDurability)]),
    ("keeps-conflicting-tail", 3, &[Outcome(LogMatching)]),
    ("keeps-truncated-members", 4, &[Early(MembersFromLog)]),
    ("keeps-vote-in-three-bits", 37, &[Outcome(ElectionSafety)]),
    ("late-pre-vote-starts-election", 65, &[Early(PreVoteByTheRule)]),
    ("leader-backs-up-its-own-log", 1, &[Outcome(LeaderAppendOnly)]),
    ("leads-after-its-removal", 2, &[Early(OnlyVotersLead)]),
    ("leads-on-in-its-term", 1, &[Stall]),
    ("leads-without-a-majority", 1, &[Early(StepsDownInTime)]),
    ("learners-confirm-reads", 3, &[Early(FreshReads)]),
    ("lease-allows-for-one-clock", 243, &[Outcome(Linearizability)]),
    ("lease-from-the-answer", 76, &[Outcome(Linearizability), Early(FreshReads)]),
    ("lease-from-the-repeat", 186, &[Early(FreshReads)]),
    ("lease-grows-with-drift", 52, &[Outcome(Linearizability)]),
    ("lease-ignores-drift", 55, &[Early(FreshReads)]),
    ("lease-outlives-transfer", 31, &[Outcome(Linearizability), Early(FreshReads)]),
    ("lease-takes-percent-for-permille", 52, &[Outcome(Linearizability)]),
    ("leaves-joint-early", 1, &[Early(OneChangeAtATime)]),
    ("match-from-log-end", 8, &[Outcome(LeaderCompleteness), Early(CommitDurability)]),
    ("misplaces-covered-entries", 1, &[Outcome(LogMatching)]),
    ("mixes-snapshots", 1, &[Outcome(StateMachineSafety)]),
    ("never-sends-a-piece-again", 16, &[Stall]),
    ("never-stores-vote", 51, &[Outcome(ElectionSafety), Early(PersistBeforeSend), Early(OneVoteATerm)]),
    ("next-index-sinks", 5, &[Early(Monotonicity)]),
    ("next-index-stuck", 1, &[Stall]),
    ("obeys-old-leaders", 7, &[Early(TransferByTheRule)]),
    ("obeys-old-leaders+trusts-the-heir", 331, &[Outcome(LeaderCompleteness)]),
    ("old-answers-confirm", 76, &[Outcome(Linearizability), Early(FreshReads)]),
    ("pre-vote-resets-timer", 1, &[Early(PreVoteChangesNothing)]),
    ("pre-votes-against-its-leader", 1, &[Early(PreVoteByTheRule)]),
    ("pre-votes-for-any-log", 1, &[Early(PreVoteByTheRule)]),
    ("pre-votes-for-any-log+trusts-pre-votes", 1, &[Outcome(LeaderCompleteness)]),
    ("reads-before-its-first-commit", 2, &[Outcome(Linearizability), Early(FreshReads)]),
    ("reads-from-followers", 8, &[Outcome(Linearizability), Early(LogOrder)]),
    ("reads-locally", 51, &[Outcome(Linearizability), Early(LogOrder)]),
    ("redirects-to-itself", 1, &[Delay("commit latency")]),
    ("refused-pre-vote-teaches-no-term", 140, &[Stall]),
    ("refuses-shorter-newer-log", 62, &[Stall]),
    ("removed-servers-stand", 2, &[Early(OnlyVotersLead)]),
    ("resets-timer-on-any-rpc", 4, &[Delay("failover time p90")]),
    ("restamps-entries", 65, &[Outcome(LogMatching), Early(CommitDurability)]),
    ("restores-nothing-at-start", 1, &[Outcome(StateMachineSafety)]),
    ("restores-only-its-own", 1, &[Outcome(StateMachineSafety)]),
    ("resurrects-truncated", 16, &[Outcome(LogMatching)]),
    ("same-timeout-for-all", 1, &[Delay("election time p50")]),
    ("sends-newer-state", 12, &[Outcome(StateMachineSafety)]),
    ("sessions-expire-by-the-clock", 1, &[Outcome(StateMachineSafety)]),
    ("skips-previous-check", 1, &[Outcome(LogMatching)]),
    ("skips-replay", 1, &[Outcome(StateMachineSafety)]),
    ("snapshot-covers-unapplied", 1, &[Outcome(StateMachineSafety), Early(CommitDurability)]),
    ("snapshot-starts-over", 47, &[Stall]),
    ("snapshot-without-members", 1, &[Stall]),
    ("snapshot-without-sessions", 9, &[Outcome(ExactlyOnce)]),
    ("sync-covers-later-writes", 544, &[Outcome(AcknowledgedMeansKept), Early(CommitDurability)]),
    ("takes-any-term", 26, &[Outcome(ElectionSafety), Early(TermsGoUp)]),
    ("takes-as-many-as-it-sends", 3, &[Outcome(LeaderCompleteness)]),
    ("transfers-for-ever", 7, &[Stall]),
    ("truncates-matching", 2, &[Outcome(AcknowledgedMeansKept), Early(CommitDurability)]),
    ("trusts-its-lease", 289, &[Outcome(Linearizability), Early(LogOrder)]),
    ("uses-members-when-applied", 295, &[Outcome(LeaderCompleteness)]),
    ("votes-by-index-only", 36, &[Outcome(LeaderCompleteness)]),
    ("votes-by-term-only", 10, &[Outcome(LeaderCompleteness)]),
    ("votes-during-a-lease", 25, &[Early(FreshReads), Early(StaysWithLeader)]),
    ("votes-once-and-for-all", 1, &[Stall]),
    ("votes-twice", 2, &[Outcome(ElectionSafety), Early(OneVoteATerm)]),
    ("votes-unless-newer-and-longer", 2, &[Outcome(LeaderCompleteness)]),
    ("votes-without-log-check", 1, &[Outcome(LeaderCompleteness)]),
    ("waits-for-everybody", 2, &[Stall]),
    ("writes-entries-apart", 87, &[Outcome(LogMatching)]),
];

/// The campaigns, each read once, and one node that runs them all.
struct Hunters {
    scenarios: BTreeMap<&'static str, Scenario>,
    course: Simulation<Whitewater>,
}

impl Hunters {
    fn new() -> Self {
        let read = |name: &'static str| {
            let file = format!("../../scenarios/campaign/{name}.json");
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
            let text = fs::read_to_string(path).expect("the campaign can be read");
            let scenario = Scenario::parse(name, &text);
            (name, scenario.unwrap_or_else(|mistakes| panic!("{}", mistakes[0])))
        };
        let scenarios = campaigns().map(read).collect();
        Self { scenarios, course: Simulation::new() }
    }

    fn run(&mut self, place: &str, seed: u64, bug: Option<&Bug>) -> Verdict {
        let settings = Settings { keep: Keep::Nothing, ..Settings::default() };
        self.run_so(place, seed, bug, &settings)
    }

    fn run_expecting(&mut self, bug: &Bug, seed: u64, expected: impl Iterator<Item = Expect>) -> Verdict {
        let mut plan = self.scenarios[bug.campaign()].plan(seed);
        plan.system.bug = Some(bug.name.to_owned());
        plan.expect.extend(expected);
        self.course.run(plan, &Settings::default()).expect("our node has every bug of the table")
    }

    fn run_so(&mut self, place: &str, seed: u64, bug: Option<&Bug>, settings: &Settings) -> Verdict {
        let mut plan = self.scenarios[place].plan(seed);
        plan.system.bug = bug.map(|bug| bug.name.to_owned());
        self.course.run(plan, settings).expect("our node has every bug of the table")
    }
}

fn shows(verdict: &Verdict, sign: Sign) -> bool {
    match sign {
        Outcome(property) => verdict.violation.as_ref().is_some_and(|found| found.property == property),
        Early(property) => verdict.early.iter().any(|early| early.finding.property == property),
        Stall => verdict.settling == Settling::Stalled,
        Delay(what) => verdict.expected.iter().any(|one| !one.held && one.what.starts_with(what)),
    }
}

#[test]
fn every_bug_has_a_seed_that_is_known_to_catch_it() {
    let pinned: Vec<&str> = PINS.iter().map(|(name, ..)| *name).collect();
    let planted: Vec<&str> = BUGS.iter().map(|bug| bug.name).collect();
    assert_eq!(pinned, planted);
    for (name, _, signs) in PINS {
        let properties = find(name).expect("it is planted").properties;
        let counts = |sign: &Sign| match sign {
            Outcome(property) | Early(property) => properties.contains(property),
            Stall | Delay(_) => properties.contains(&Property::Progress),
        };
        assert!(!signs.is_empty() && signs.iter().all(counts), "{name}: {signs:?}");
    }
}

#[test]
fn every_bug_is_caught_by_what_is_named_for_it() {
    let (mut hunters, mut missed) = (Hunters::new(), Vec::new());
    for (name, seed, signs) in PINS {
        let bug = find(name).expect("it is planted");
        // Many bugs first show as a reply that comes too early. Expecting the outcome lets the run reach it.
        let expected = signs
            .iter()
            .filter_map(|sign| if let Outcome(it) = sign { Some(Expect::Violates(*it)) } else { None });
        let verdict = hunters.run_expecting(bug, *seed, expected);
        let found: Vec<_> = verdict.found().map(|finding| finding.property).collect();
        assert!(
            !found.contains(&Property::Audit),
            "{name}, seed {seed}: a node lies about its log, {found:?}"
        );
        let absent = signs.iter().filter(|sign| !shows(&verdict, **sign));
        missed
            .extend(absent.map(|sign| format!("{name}, seed {seed}: {sign:?} does not show, but {found:?}")));
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

/// State machines that agree are kept once where the checks are on, and no bug may be able to tell. A violation ends a
/// run that is checked; up to there the two are the same.
#[test]
fn a_run_is_the_same_whether_or_not_it_is_checked_whatever_is_planted() {
    let mut hunters = Hunters::new();
    for (name, seed, _) in PINS {
        let bug = find(name).expect("it is planted");
        let mut ladder = |checks| {
            let settings = Settings { checks, ladder: true, keep: Keep::Nothing, ..Settings::default() };
            hunters.run_so(bug.campaign(), *seed, Some(bug), &settings).ladder
        };
        let (checked, unchecked) = (ladder(true), ladder(false));
        let differs = checked.iter().zip(&unchecked).position(|(one, other)| one != other);
        assert_eq!(differs, None, "{name}, seed {seed}: of {} rungs", checked.len());
        assert!(checked.len() > 10 && checked.len() <= unchecked.len(), "{name}, seed {seed}");
    }
}

#[test]
fn the_correct_node_shows_nothing_where_bugs_are_caught() {
    let mut hunters = Hunters::new();
    for (name, seed, signs) in PINS {
        let verdict = hunters.run(find(name).expect("it is planted").campaign(), *seed, None);
        assert_eq!(verdict.found().count(), 0, "seed {seed} of {name}: {:?}", verdict.found().next());
        assert!(!signs.iter().any(|sign| shows(&verdict, *sign)), "seed {seed} of {name}: {signs:?}");
    }
}

#[test]
fn of_two_mistakes_that_are_planted_together_neither_alone_breaks_a_promise() {
    let mut hunters = Hunters::new();
    let pairs = PINS.iter().filter_map(|(name, seed, _)| Some((name.split_once('+')?, name, seed)));
    let mut seen = 0;
    for ((one, other), both, seed) in pairs {
        let place = find(both).expect("it is planted").campaign();
        let breaks =
            [one, other, *both].map(|bugs| hunters.run(place, *seed, find(bugs)).violation.is_some());
        assert_eq!(breaks, [false, false, true], "{both}, seed {seed}");
        seen += 1;
    }
    assert!(seen >= 3, "{seen} pairs");
}

/// The stories of the folder `teaching`, each a mistake and its twin without it.
fn stories() -> Vec<(Scenario, Scenario)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/teaching");
    let mut names: Vec<String> = fs::read_dir(&folder)
        .expect("there are stories")
        .map(|file| file.expect("it is listed").file_name().to_string_lossy().into_owned())
        .filter(|name| !name.ends_with("-honest.json"))
        .collect();
    names.sort();
    let read = |name: &str| {
        let text = fs::read_to_string(folder.join(name)).expect("it can be read");
        Scenario::parse(name, &text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
    };
    names.iter().map(|name| (read(name), read(&name.replace(".json", "-honest.json")))).collect()
}

#[test]
fn the_story_of_a_mistake_and_its_twin_differ_in_the_mistake_alone() {
    let stories = stories();
    assert!(stories.len() >= 10, "{} stories", stories.len());
    let mut course = Simulation::<Whitewater>::new();
    let mut tell = |scenario: &Scenario, bug: Option<&str>| {
        let Seeds::Fixed(seed) = scenario.seeds() else {
            panic!("{} has no seed of its own", scenario.name())
        };
        let mut plan = scenario.plan(seed);
        let own = plan.system.bug.take();
        plan.system.bug = bug.map(str::to_owned);
        let verdict = course.run(plan, &Settings::default()).expect("it is our node");
        (own, verdict.digest, verdict.violation.map(|found| found.property))
    };
    for (wrong, right) in &stories {
        let (bug, digest, nothing) = tell(wrong, None);
        let bug = bug.expect("the story is about a mistake");
        assert_eq!((tell(right, None), nothing), ((None, digest, None), None), "{bug}");
        let (_, digest, violated) = tell(wrong, Some(&bug));
        let twin = tell(right, Some(&bug));
        assert_eq!((twin.1, twin.2), (digest, violated), "{bug}");
        let properties = find(&bug).expect("it is planted").properties;
        assert!(violated.is_some_and(|property| properties.contains(&property)), "{bug}: {violated:?}");
        assert_eq!(wrong.name(), bug);
    }
}
