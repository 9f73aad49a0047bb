//! Small systems that each hide a bug in something that a search could drop, merge or cache wrongly.

use crate::explore::{LIMITS, search};
use std::io::Cursor;
use whitewater_campaign::capsule::explored_capsule;
use whitewater_campaign::explore::{Identity, Outcome, Saved, Search, Unverified, explore, explore_with};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::{Grain, fingerprint};
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Settings, Simulation};
use whitewater_sim::words::NotLeader;

/// n1 becomes leader at its timeout, and sends the messages 1 and 2 to n2. The bug says what else happens.
#[derive(Clone, Default)]
struct Toy {
    bug: String,
    id: u8,
    leads: bool,
    /// The last message that arrived.
    last: u64,
    /// The number of messages that arrived. The fingerprint omits it.
    received: u64,
}

impl System for Toy {
    type Replica = Self;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self { bug: choice.bug.clone().unwrap_or_default(), ..Self::default() })
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Self>) -> Self {
        if boot.node.0 == 0 {
            effects.set_election_timer();
        }
        if boot.node.0 == 2 && self.bug == "needs-greetings-in-order" {
            [3, 4].iter().for_each(|message| effects.send(NodeId(1), message));
        }
        Self { id: boot.node.0, ..self.clone() }
    }
}

impl Toy {
    fn receive(&mut self, message: u64, effects: &mut Effects<'_, Self>) {
        self.received += 1;
        match (self.bug.as_str(), self.id, message) {
            ("applies-again", _, 1) => effects.apply(1, None),
            ("panics-on-duplicate", ..) => assert_ne!(self.last, message),
            ("needs-greetings-in-order", _, 4) => assert_ne!(self.last, 0),
            ("omits-state", ..) => self.leads = self.received > 9,
            ("forwards", 1, _) => return effects.send(NodeId(2), &message),
            ("forwards", 2, 2) => self.leads = true,
            _ => {}
        }
        self.last = message;
    }
}

impl Replica for Toy {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        match (event, self.bug.as_str()) {
            (Event::Timer(_), "spins") => effects.set_interval_timer(0),
            (Event::Timer(_), bug) => {
                self.leads = bug != "never-leads";
                [1, 2].iter().for_each(|message| effects.send(NodeId(1), message));
            }
            (Event::Message { message, .. }, _) => self.receive(*message, effects),
            (Event::Request { command, .. }, "discards-writes") => effects.reply(command, 0),
            (Event::Request { command, .. }, _) => {
                effects.send(NodeId(2), &5);
                effects.refuse(command, NotLeader { hint: Some(NodeId(1)) });
            }
            (Event::Durable(_) | Event::DiskFailed, _) => {}
        }
    }

    fn describe(_: &u64) -> MessageInfo {
        MessageInfo { term: 1, ..MessageInfo::default() }
    }

    fn fingerprint(&self) -> Option<u64> {
        (self.bug != "no-fingerprints").then(|| fingerprint(&self.last))
    }
}

impl Observe for Toy {
    fn look(&self) -> Observation {
        let role = if self.leads { Role::Leader } else { Role::Follower };
        Observation { role, term: 1, ..Observation::default() }
    }

    fn entry(&self, index: Index) -> Entry {
        panic!("the log is empty, and has no entry {index}")
    }

    fn seen(&mut self) {}
}

/// The same nodes, in a system that waives `log_order`.
struct Waiving(Toy);

impl System for Waiving {
    type Replica = Toy;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        Toy::configure(choice).map(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Toy>) -> Toy {
        self.0.start(boot, effects)
    }

    fn waives() -> &'static [Property] {
        &[Property::LogOrder]
    }
}

fn toy(bug: &str, bounds: [u8; 4]) -> Search {
    Search { runner: || Box::new(Simulation::<Toy>::new()), ..search(Some(bug), bounds, Grain::Changes) }
}

fn with_option(mut search: Search, name: &str, value: u64) -> Search {
    search.plan.system.options.insert(name.to_owned(), value);
    search
}

fn outcome(search: &Search) -> Result<Outcome, Unsupported> {
    explore_with(search, &Exemptions::default(), LIMITS, None, &|| false, &mut |_, _| true)
}

/// The search finds a violation of the property, and its capsule reproduces it.
fn assert_finds(search: &Search, property: Property) {
    let (violations, system) =
        (outcome(search).expect("it can be explored").explored.violations, &search.plan.system);
    let found = violations.iter().find(|violation| violation.finding.property == property);
    let found = found.unwrap_or_else(|| panic!("{system:?}: {violations:?}"));
    let capsule = explored_capsule(&found.plan, property, search.runner, "Found.");
    let (text, _) = capsule.unwrap_or_else(|| panic!("{system:?}: not reproduced"));
    let plan = Scenario::parse("capsule", &text).expect("it is a scenario").plan(1);
    let verdict = (search.runner)().run(plan, &Settings::default()).expect("it runs");
    assert!(verdict.found_of(property).is_some(), "{text}");
}

#[test]
fn no_step_or_message_is_dropped() {
    for (bug, property) in [
        ("applies-again", Property::StateMachineSafety),
        ("panics-on-duplicate", Property::Panicked),
        ("needs-greetings-in-order", Property::Panicked),
        ("forwards", Property::ElectionSafety),
    ] {
        for grain in [Grain::Changes, Grain::Events] {
            assert_finds(&Search { grain, ..toy(bug, [1, 0, 0, 0]) }, property);
        }
    }
}

#[test]
fn a_vote_that_is_counted_again_is_a_new_state() {
    let mut search = search(Some("counts-duplicate-votes"), [2, 0, 0, 0], Grain::Changes);
    (search.plan.nodes, search.most) = (6, Some(10));
    assert_finds(&search, Property::ElectionSafety);
}

#[test]
fn options_that_depend_on_time_hide_no_bug() {
    for (name, value) in [("lease_reads", 1), ("check_quorum", 1), ("pre_vote", 1), ("members", 3)] {
        for (bug, crashes, property) in [
            ("votes-twice", 0, Property::ElectionSafety),
            ("forgets-vote", 1, Property::ElectionSafety),
            ("votes-without-log-check", 0, Property::LeaderCompleteness),
        ] {
            let search = search(Some(bug), [2, 0, 0, crashes], Grain::Changes);
            assert_finds(&with_option(search, name, value), property);
        }
    }
}

#[test]
fn an_acknowledged_write_is_checked_without_a_crash() {
    let search = search(Some("half-is-a-majority-of-copies"), [1, 0, 1, 0], Grain::Changes);
    assert_finds(&search, Property::AcknowledgedMeansKept);
}

#[test]
fn an_acknowledged_write_that_no_node_applied_never_passes() {
    let discards = toy("discards-writes", [1, 0, 1, 0]);
    assert_finds(&discards, Property::LogOrder);
    let answers_early = search(Some("answers-before-commit"), [1, 0, 1, 0], Grain::Events);
    assert_finds(&answers_early, Property::AcknowledgedMeansKept);
    let waiving = Search { runner: || Box::new(Simulation::<Waiving>::new()), ..discards };
    let Unsupported(why) = outcome(&waiving).unwrap_err();
    assert!(why.contains("acknowledged a write that no node had applied"), "{why}");
}

#[test]
fn correct_systems_pass_with_requests_crashes_redirects_and_snapshots() {
    for name in ["no-fingerprints", "correct"] {
        assert!(outcome(&toy(name, [1, 0, 2, 1])).unwrap().passed(), "{name}");
    }
    for option in ["snapshot_every", "lease_reads"] {
        let done = outcome(&with_option(search(None, [1, 1, 1, 0], Grain::Changes), option, 1)).unwrap();
        let reached = (done.reached.elections, done.reached.commits, done.reached.acknowledged);
        assert_eq!((done.passed(), reached), (true, (1, 2, 1)), "{option}");
    }
}

#[test]
fn what_cannot_be_searched_soundly_is_refused() {
    let planted = search(Some("votes-twice"), [2, 0, 0, 0], Grain::Changes);
    for (search, reason) in [
        (toy("omits-state", [1, 0, 0, 0]), "omit some state"),
        (toy("spins", [1, 0, 0, 0]), "at the same instant"),
        (with_option(planted, "honest_in", 9), "step numbers"),
    ] {
        let Unsupported(why) = outcome(&search).unwrap_err();
        assert!(why.contains(reason), "{why}");
    }
}

#[test]
fn a_search_without_a_leader_passes_only_if_its_bounds_rule_one_out() {
    let raft = |timeouts| search(None, [timeouts, 0, 0, 0], Grain::Events);
    for (search, most, passes) in [
        (toy("never-leads", [1, 0, 0, 0]), None, false),
        (toy("never-leads", [1, 0, 0, 0]), Some(1), false),
        (raft(0), None, true),
        (raft(1), Some(2), true),
    ] {
        let search = Search { most, ..search };
        let done = outcome(&search).unwrap();
        assert_eq!((done.reached.elections, done.passed()), (0, passes), "{most:?}");
        assert_eq!(explore(&search, LIMITS, None, &mut |_| true).is_ok(), passes);
    }
}

#[test]
fn pausing_changes_nothing_and_no_checkpoint_forgets_a_violation() {
    let search = search(Some("votes-twice"), [2, 0, 0, 0], Grain::Events);
    let (identity, mut last) = (Identity::of(&search, 0), Vec::new());
    let paused = explore_with(&search, &Exemptions::default(), LIMITS, None, &|| true, &mut |_, position| {
        if let Some(position) = position {
            last.clear();
            position.write_for(identity, &mut last).unwrap();
        }
        true
    });
    let from = Saved::read_for(identity, &mut Cursor::new(last)).unwrap().unwrap();
    let resumed =
        explore_with(&search, &Exemptions::default(), LIMITS, Some(from), &|| false, &mut |_, _| true);
    let [whole, paused, resumed] =
        [outcome(&search), paused, resumed].map(|done| format!("{:?}", done.unwrap()));
    assert_eq!((&paused, &resumed), (&whole, &whole));
}

#[test]
fn a_checkpoint_is_trusted_only_if_nothing_has_changed() {
    let search = search(None, [2, 0, 0, 0], Grain::Changes);
    let (identity, mut file) = (Identity::of(&search, 7), Vec::new());
    let (_, rest) = explore(&search, LIMITS, None, &mut |explored| explored.length() < 3).unwrap();
    rest.unwrap().write_for(identity, &mut file).unwrap();
    let read =
        |identity, bytes: &[u8]| Saved::read_for(identity, &mut Cursor::new(bytes)).ok().map(Result::err);
    assert_eq!(read(identity, &file), Some(None));
    for place in 0..file.len() {
        let mut flipped = file.clone();
        flipped[place] ^= 1 << (place % 8);
        assert_ne!(read(identity, &flipped), Some(None), "byte {place}");
        assert_ne!(read(identity, &file[..place]), Some(None), "{place} bytes");
    }
    assert_eq!(read(Identity::of(&search, 8), &file), Some(Some(Unverified::Code)));
    let other = Search { runner: || Box::new(Simulation::<Toy>::new()), ..search };
    assert_eq!(read(Identity::of(&other, 7), &file), Some(Some(Unverified::Behaviour)));
}
