//! Robustness against a misbehaving system: whatever state it reports and whatever effects it
//! requests, Whitewater itself must not crash.

use std::ffi::OsString;
use std::fs;
use std::panic;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_cli::command;
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::panic::record_panic_location;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::Simulation;
use whitewater_systems::SystemEntry;

const MS: u64 = 1_000_000;

const LYING_SYSTEM: SystemEntry = SystemEntry {
    name: "liar",
    about: "Says anything.",
    version: "1",
    supports: &["the option lies"],
    runner: || Box::new(Simulation::<LyingSystem>::new()),
};

/// A system that corrupts `lies` out of every 1,000 values that it reports.
struct LyingSystem {
    lie_rate: u64,
    /// The call site (1 to 7) that panics once the log has five entries, or 0 for none.
    panic_site: u64,
}

impl System for LyingSystem {
    type Replica = LyingNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option = |name| config.options.get(name).copied().unwrap_or(0);
        Ok(Self { lie_rate: option("lies"), panic_site: option("panics") })
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, LyingNode>) -> LyingNode {
        let last_index = start_state.snapshot.last_index + start_state.log.len() as u64;
        let mut node = LyingNode {
            rng: LyingRng { state: start_state.luck ^ last_index, lie_rate: self.lie_rate },
            nodes: start_state.voters,
            node: start_state.node,
            observation: Observation {
                term: start_state.hard_state.term,
                last_index,
                ..Observation::default()
            },
            last_included: (start_state.snapshot.last_index, start_state.snapshot.last_term),
            disk_last_index: last_index,
            snapshots: Vec::new(),
            pending: Vec::new(),
            panic_site: self.panic_site,
        };
        if start_state.snapshot.last_index > 0 {
            effects.restore(start_state.snapshot);
            node.observation.last_applied = start_state.snapshot.last_index;
        }
        node.maybe_panic(6);
        node.step(effects);
        node
    }
}

/// A random number generator that corrupts values at a given rate.
struct LyingRng {
    state: u64,
    lie_rate: u64,
}

impl LyingRng {
    fn next_u64(&mut self) -> u64 {
        self.state = self.state.wrapping_add(1);
        mix(self.state, 77)
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.next_u64() % bound
    }

    fn should_lie(&mut self) -> bool {
        self.below(1_000) < self.lie_rate
    }

    /// Returns a number near a boundary at which overflows are likely.
    fn boundary_value(&mut self) -> u64 {
        let boundaries = [0, 1, 20, 1 << 16, 1 << 24, 1 << 32, 1 << 40, 1 << 48, 1 << 63, u64::MAX];
        boundaries[self.below(10) as usize].wrapping_add(self.below(5)).wrapping_sub(2)
    }

    /// Returns `value` or, at the corruption rate, an off-by-one or boundary value.
    fn perturb(&mut self, value: u64) -> u64 {
        match self.should_lie().then(|| self.below(4)) {
            None => value,
            Some(0) => value.wrapping_sub(1),
            Some(1) => value.wrapping_add(1),
            Some(_) => self.boundary_value(),
        }
    }

    fn command(&mut self) -> Command {
        let client = self.perturb(0) as u32 % (1 << 24);
        Command::new(client, self.perturb(1).clamp(1, (1 << 40) - 1))
    }
}

/// A node that writes the same log as all others. Leadership rotates with the term.
struct LyingNode {
    rng: LyingRng,
    node: NodeId,
    nodes: u8,
    observation: Observation,
    last_included: (Index, Term),
    /// The last index of the log on disk.
    disk_last_index: Index,
    snapshots: Vec<Snapshot>,
    pending: Vec<Command>,
    panic_site: u64,
}

const ENTRY: Entry = Entry { term: 1, command: None };

impl LyingNode {
    fn step(&mut self, effects: &mut Effects<'_, Self>) {
        effects.set_election_timer();
        self.update_role();
        for _ in 0..self.rng.below(3) {
            self.append(effects);
        }
        self.send_and_sync(effects);
        self.commit_and_apply(effects);
        while self.rng.should_lie() {
            self.misbehave(effects);
        }
    }

    /// Occasionally advances the term, and becomes leader if the term is this node's turn.
    fn update_role(&mut self) {
        if self.rng.below(20) == 0 {
            self.observation.term = self.rng.perturb(self.observation.term.saturating_add(1));
        }
        let is_my_turn = self.observation.term % u64::from(self.nodes) == u64::from(self.node.0);
        self.observation.role = match is_my_turn {
            true => Role::Leader,
            false => [Role::Follower, Role::Candidate][self.rng.below(2) as usize],
        };
    }

    fn append(&mut self, effects: &mut Effects<'_, Self>) {
        let entry = Entry { term: self.rng.perturb(ENTRY.term), command: ENTRY.command };
        let hard_state = HardState { term: self.observation.term, vote: None };
        self.disk_last_index += 1;
        effects.write(Some(hard_state), Some((self.disk_last_index, &[entry])));
        self.observation.last_index = self.rng.perturb(self.disk_last_index);
        let from =
            self.observation.changed_from.map_or(self.disk_last_index, |from| from.min(self.disk_last_index));
        self.observation.changed_from = Some(self.rng.perturb(from));
    }

    fn send_and_sync(&mut self, effects: &mut Effects<'_, Self>) {
        let message = self.observation.term << 16 | self.rng.next_u64() << 8 >> 48;
        for to in (0..self.nodes).map(NodeId).filter(|to| *to != self.node) {
            if self.rng.below(3) == 0 {
                effects.send(to, &message);
            }
        }
        match self.rng.below(3) {
            0 => effects.set_interval_timer(self.rng.perturb(20 * MS)),
            1 => effects.sync(),
            _ => effects.sync_async(self.rng.perturb(self.disk_last_index)),
        }
    }

    /// Commits and applies entries, takes a snapshot, and refuses pending requests.
    fn commit_and_apply(&mut self, effects: &mut Effects<'_, Self>) {
        self.observation.commit_index = self.rng.perturb(self.disk_last_index / 2);
        for _ in self.observation.last_applied
            ..(self.disk_last_index / 2).min(self.observation.last_applied.saturating_add(4))
        {
            self.observation.last_applied += 1;
            effects.apply(self.rng.perturb(self.observation.last_applied), None);
        }
        self.observation.last_applied = self.rng.perturb(self.observation.last_applied);
        let is_snapshot_due = self.observation.last_applied >= self.last_included.0.saturating_add(10);
        if is_snapshot_due && self.observation.last_applied <= self.disk_last_index {
            let state = effects.capture();
            let snapshot =
                Snapshot { last_index: self.observation.last_applied, last_term: ENTRY.term, state };
            effects.write_snapshot(None, snapshot, None);
            self.snapshots.push(snapshot);
            self.last_included =
                (self.rng.perturb(snapshot.last_index), self.rng.perturb(snapshot.last_term));
        }
        while let Some(command) = self.pending.pop() {
            let hint = NodeId(self.rng.perturb(1) as u8);
            effects.refuse(command, NotLeader { hint: (self.rng.below(2) == 0).then_some(hint) });
        }
    }

    /// Emits a random effect or state change that no correct node would.
    fn misbehave(&mut self, effects: &mut Effects<'_, Self>) {
        let index = self.rng.perturb(self.disk_last_index);
        match self.rng.below(12) {
            0 => effects.cancel_timer([Timer::Election, Timer::Interval][self.rng.below(2) as usize]),
            1 => effects.halt(),
            2 => effects.apply(index, Some(self.rng.command())),
            3 => effects.apply_all(index, [None, Some(self.rng.command())]),
            4 => effects.apply_always(index, self.rng.command()),
            5 => effects.reply(self.rng.command(), index),
            6 => effects.refuse(self.rng.command(), NotLeader { hint: None }),
            7 => self.observation.last_index = index,
            8 => self.observation.changed_from = Some(index),
            9 => self.last_included = (index, self.rng.perturb(ENTRY.term)),
            10 => self.write_garbage(effects),
            _ => self.restore_garbage(effects),
        }
    }

    fn write_garbage(&mut self, effects: &mut Effects<'_, Self>) {
        let hard_state = HardState {
            term: self.rng.boundary_value(),
            vote: Some(NodeId(self.rng.boundary_value() as u8)),
        };
        let entry = Entry { term: self.rng.boundary_value(), command: Some(self.rng.command()) };
        let from = self.rng.perturb(self.disk_last_index.max(1));
        effects.write(Some(hard_state), Some((from, &[entry])));
        self.disk_last_index = from;
    }

    fn restore_garbage(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(snapshot) = self.snapshots.last().copied() else { return };
        let last_index = self.rng.perturb(snapshot.last_index);
        let snapshot = Snapshot { last_index, last_term: self.rng.perturb(snapshot.last_term), ..snapshot };
        effects.restore(snapshot);
        if self.rng.below(2) == 0 {
            effects.write_snapshot(None, snapshot, None);
            self.disk_last_index = self.disk_last_index.max(last_index);
        }
    }
}

impl LyingNode {
    fn maybe_panic(&self, site: u64) {
        assert!(self.panic_site != site || self.disk_last_index < 5, "this is place {site}");
    }
}

impl Observe for LyingNode {
    fn look(&self) -> Observation {
        self.maybe_panic(1);
        self.observation
    }

    fn entry(&self, index: Index) -> Entry {
        self.maybe_panic(2);
        if index > self.disk_last_index { Entry { term: index, ..ENTRY } } else { ENTRY }
    }

    fn snapshot(&self) -> (Index, Term) {
        self.maybe_panic(3);
        self.last_included
    }

    fn seen(&mut self) {
        self.maybe_panic(4);
        self.observation.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        self.maybe_panic(5);
        let mut rng =
            LyingRng { state: self.observation.term ^ u64::from(peer.0), lie_rate: self.rng.lie_rate };
        let (match_index, next_index) = (rng.perturb(0), rng.perturb(1));
        (self.observation.role == Role::Leader).then_some(Progress { match_index, next_index })
    }
}

impl Replica for LyingNode {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        self.maybe_panic(7);
        match event {
            Event::Request { command, .. } => self.pending.push(command),
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Message { .. } | Event::Durable(_) => {}
        }
        self.step(effects);
    }

    fn describe(message: &u64) -> MessageInfo {
        let mut rng = LyingRng { state: *message, lie_rate: 10 };
        let term = rng.perturb(message >> 16);
        let kinds = [
            Kind::RequestVote,
            Kind::RequestVoteReply,
            Kind::AppendEntries,
            Kind::AppendEntriesReply,
            Kind::InstallSnapshot,
            Kind::Other,
        ];
        MessageInfo {
            kind: kinds[rng.below(6) as usize],
            term,
            granted: [None, Some(false), Some(true)][rng.below(3) as usize],
            acknowledged: (rng.below(2) == 0).then(|| rng.perturb(1)),
            commit_index: (rng.below(2) == 0).then(|| rng.perturb(1)),
            prev_log_index: rng.perturb(1),
            entries: rng.perturb(1) as u32,
        }
    }
}

/// Writes a scenario for the lying system with `options` into a new folder, and returns its path.
fn write_scenario(name: &str, options: &str) -> String {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("liar").join(name);
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("there is room");
    let text = format!(
        r#"{{
            "version": 1, "name": "liar", "about": "Anything may be said.", "nodes": 3, "run_for": "1s",
            "system": {{ "liar": {{ {options} }} }},
            "network": {{ "latency": {{ "uniform": ["500us", "20ms"] }}, "loss": 0.1, "duplicate": 0.1 }},
            "clients": [{{ "count": 3, "every": "20ms", "keys": 2 }}],
            "chaos": [{{ "every": "100ms", "pick": [
                {{ "do": {{ "crash": {{ "node": "random" }} }}, "for": "50ms" }},
                {{ "do": {{ "crash": {{ "node": "random", "after_effects": 1 }} }}, "for": "50ms" }},
                {{ "do": {{ "isolate": {{ "node": "leader" }} }}, "for": "50ms" }},
                {{ "do": {{ "stall_disk": {{ "node": "random" }} }}, "for": "50ms" }},
                {{ "do": {{ "fail_disk": {{ "node": "random" }} }}, "for": "50ms" }},
                {{ "do": {{ "pause": {{ "node": "random" }} }}, "for": "50ms" }}
            ] }}],
            "measure": ["failover_time", "unavailability"],
            "expect": [{{ "finally": "logs equal" }}, {{ "never": "n1.commit > 100" }}]
        }}"#
    );
    let path = folder.join("liar.json");
    fs::write(&path, text).expect("there is room");
    path.into_os_string().into_string().expect("it is text")
}

/// Runs the command and asserts that it exits with a verdict (0 or 1), not with an error.
fn assert_no_crash(arguments: &[&str]) {
    let args = ["whitewater"].iter().chain(arguments).map(OsString::from);
    let exit = command(args, &[LYING_SYSTEM], &AtomicBool::new(false)).code();
    assert!(exit < 2, "{arguments:?} ends with {exit}");
}

/// The commands that inspect a single run. Each is followed by the output path.
const COMMANDS: [&[&str]; 8] = [
    &["run", "--judge", "--twice", "-v", "-o"],
    &["run", "--trace", "short", "-q", "-o"],
    &["run", "--trace", "full", "--format", "json", "-q", "-o"],
    &["why", "-q", "-o"],
    &["report", "-q", "-o"],
    &["export", "chrome-trace", "-o"],
    &["export", "svg", "-o"],
    &["export", "mermaid", "-o"],
];

/// A debugger script that steps through a capsule.
const DEBUG_SCRIPT: &str = "s; s 5; p; log n1; disk n1; net; clients; trace; g violation; p; why; cause; rs 3; rc; crash n2; c; undo";

fn run_all_commands(lie_rate: u64, seeds: u64) {
    let path = write_scenario(&format!("lies-{lie_rate}"), &format!(r#""lies": {lie_rate}"#));
    let out = format!("{path}.out");
    for seed in 1..=seeds {
        let seed = seed.to_string();
        for arguments in COMMANDS {
            assert_no_crash(&[arguments, &[&out, &path, "--seed", &seed]].concat());
        }
        let (events, history) = (format!("{out}.events"), format!("{out}.history"));
        assert_no_crash(&[
            "run",
            &path,
            "--seed",
            &seed,
            "-o",
            &out,
            "--events",
            &events,
            "--history",
            &history,
        ]);
    }
}

#[test]
fn no_command_crashes_on_a_system_that_reports_garbage() {
    std::thread::scope(|scope| {
        for lie_rate in [0, 1, 5, 30, 200] {
            scope.spawn(move || run_all_commands(lie_rate, 30));
        }
    });
}

#[test]
fn capsules_of_a_misbehaving_system_can_be_debugged() {
    let path = write_scenario("campaign", r#""lies": { "one_of": [0, 1, 5, 30] }"#);
    let (out, reports) = (format!("{path}.out"), format!("{path}.reports"));
    assert_no_crash(&[
        "fuzz",
        &path,
        "--seeds",
        "1..60",
        "--no-shrink",
        "-q",
        "-o",
        &out,
        "--report-dir",
        &reports,
    ]);
    let capsules = fs::read_dir(format!("{reports}/failures")).expect("there are failures");
    let capsules: Vec<PathBuf> = capsules.map(|entry| entry.expect("it can be read").path()).collect();
    assert!(capsules.len() > 5, "{capsules:?}");
    for capsule in capsules {
        assert_no_crash(&[
            "replay",
            capsule.to_str().expect("it is text"),
            "-q",
            "-o",
            &out,
            "--exec",
            DEBUG_SCRIPT,
        ]);
    }
}

/// A panic at any call site fails that run, and the remaining seeds still run.
#[test]
fn panic_in_any_system_callback_is_attributed_to_the_system() {
    let default_hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        record_panic_location(info);
        default_hook(info);
    }));
    for site in 1..=7 {
        let path = write_scenario(&format!("panics-{site}"), &format!(r#""panics": {site}"#));
        let out = format!("{path}.out");
        assert_no_crash(&["run", &path, "--seeds", "1..3", "-q", "-o", &out]);
        let printed = fs::read_to_string(&out).expect("it was written");
        assert!(printed.contains("node panicked or broke the contract (panicked)"), "{printed}");
        assert!(printed.ends_with("\nFAILED liar: 0 runs passed, 3 failed\n"), "{printed}");
        // Over several seeds, a safety violation may take the heading.
        assert_no_crash(&["run", &path, "--seed", "1", "-q", "-o", &out]);
        let printed = fs::read_to_string(&out).expect("it was written");
        assert!(printed.contains("FAIL node panicked or broke the contract (panicked)\n"), "{printed}");
        let (location, message) =
            ("panicked at crates/cli/tests/misbehaving_system.rs:", format!(": this is place {site} "));
        assert!(printed.contains(location) && printed.contains(&message), "{printed}");
        assert_no_crash(&["report", &path, "--seed", "1", "-q", "-o", &out]);
        let reports = format!("{path}.reports");
        assert_no_crash(&[
            "fuzz",
            &path,
            "--seeds",
            "1..3",
            "--no-shrink",
            "-q",
            "-o",
            &out,
            "--report-dir",
            &reports,
        ]);
    }
}
