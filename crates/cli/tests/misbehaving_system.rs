//! Tests that Whitewater itself does not crash when the system under test misbehaves, whatever
//! state the system reports and whatever effects it requests.

use std::ffi::OsString;
use std::fs;
use std::panic;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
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

const NANOS_PER_MS: u64 = 1_000_000;

/// State that outlives a run, and that the seed does not control.
static UNSEEDED_STARTS: AtomicU64 = AtomicU64::new(0);

const CORRUPTING_SYSTEM: SystemEntry = SystemEntry {
    name: "liar",
    about: "Says anything.",
    version: "1",
    supports: &["the option lies"],
    runner: || Box::new(Simulation::<CorruptingSystem>::new()),
};

/// A system under test that corrupts `corrupt_per_mille` out of every 1,000 values that it reports.
struct CorruptingSystem {
    corrupt_per_mille: u64,
    /// Selects the node callback that panics once the log has five entries: each callback passes its
    /// own number (1 to 7) to `maybe_panic`. With 0, no callback panics.
    panicking_callback: u64,
    /// Whether the nodes' random numbers depend on earlier runs.
    is_unseeded: bool,
}

impl System for CorruptingSystem {
    type Replica = CorruptingNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let option_value = |name| config.options.get(name).copied().unwrap_or(0);
        Ok(Self {
            corrupt_per_mille: option_value("lies"),
            panicking_callback: option_value("panics"),
            is_unseeded: option_value("unseeded") == 1,
        })
    }

    fn start(
        &self,
        start_state: StartState<'_>,
        effects: &mut Effects<'_, CorruptingNode>,
    ) -> CorruptingNode {
        let last_index = start_state.snapshot.last_index + start_state.log.len() as u64;
        let earlier_starts =
            if self.is_unseeded { UNSEEDED_STARTS.fetch_add(1, Ordering::Relaxed) } else { 0 };
        let mut node = CorruptingNode {
            rng: CorruptingRng {
                state: start_state.luck ^ last_index ^ earlier_starts,
                corrupt_per_mille: self.corrupt_per_mille,
            },
            node_count: start_state.voters,
            node: start_state.node,
            observation: Observation {
                term: start_state.hard_state.term,
                last_index,
                ..Observation::default()
            },
            snapshot_index_term: (start_state.snapshot.last_index, start_state.snapshot.last_term),
            disk_last_index: last_index,
            snapshots: Vec::new(),
            pending_commands: Vec::new(),
            panicking_callback: self.panicking_callback,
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

/// A random number generator that also decides which reported values to corrupt, and how.
struct CorruptingRng {
    state: u64,
    corrupt_per_mille: u64,
}

impl CorruptingRng {
    fn next_u64(&mut self) -> u64 {
        self.state = self.state.wrapping_add(1);
        mix(self.state, 77)
    }

    fn next_below(&mut self, bound: u64) -> u64 {
        self.next_u64() % bound
    }

    fn should_corrupt(&mut self) -> bool {
        self.next_below(1_000) < self.corrupt_per_mille
    }

    /// Returns a number near a boundary at which overflows are likely.
    fn boundary_value(&mut self) -> u64 {
        let boundaries = [0, 1, 20, 1 << 16, 1 << 24, 1 << 32, 1 << 40, 1 << 48, 1 << 63, u64::MAX];
        boundaries[self.next_below(10) as usize].wrapping_add(self.next_below(5)).wrapping_sub(2)
    }

    /// Returns `value` unchanged, except that `corrupt_per_mille` out of 1,000 calls return an
    /// off-by-one or boundary value.
    fn maybe_corrupt(&mut self, value: u64) -> u64 {
        match self.should_corrupt().then(|| self.next_below(4)) {
            None => value,
            Some(0) => value.wrapping_sub(1),
            Some(1) => value.wrapping_add(1),
            Some(_) => self.boundary_value(),
        }
    }

    fn random_command(&mut self) -> Command {
        let client = self.maybe_corrupt(0) as u32 % (1 << 24);
        Command::new(client, self.maybe_corrupt(1).clamp(1, (1 << 40) - 1))
    }
}

/// A fake node that appends the same entries as every other node, and corrupts some of the values
/// that it reports. There are no elections: the leader's node index is the term modulo the node
/// count.
struct CorruptingNode {
    rng: CorruptingRng,
    node: NodeId,
    node_count: u8,
    observation: Observation,
    snapshot_index_term: (Index, Term),
    /// The last index of the log on disk.
    disk_last_index: Index,
    snapshots: Vec<Snapshot>,
    pending_commands: Vec<Command>,
    panicking_callback: u64,
}

const NOOP_ENTRY: Entry = Entry { term: 1, command: None };

impl CorruptingNode {
    fn step(&mut self, effects: &mut Effects<'_, Self>) {
        effects.set_election_timer();
        self.update_role();
        for _ in 0..self.rng.next_below(3) {
            self.append(effects);
        }
        self.send_and_sync(effects);
        self.commit_and_apply(effects);
        while self.rng.should_corrupt() {
            self.emit_invalid_effect(effects);
        }
    }

    /// Occasionally advances the term. The node then becomes leader if the term modulo the node count
    /// equals its index, and a follower or candidate otherwise.
    fn update_role(&mut self) {
        if self.rng.next_below(20) == 0 {
            self.observation.term = self.rng.maybe_corrupt(self.observation.term.saturating_add(1));
        }
        let leads_this_term = self.observation.term % u64::from(self.node_count) == u64::from(self.node.0);
        self.observation.role = match leads_this_term {
            true => Role::Leader,
            false => [Role::Follower, Role::Candidate][self.rng.next_below(2) as usize],
        };
    }

    fn append(&mut self, effects: &mut Effects<'_, Self>) {
        let entry = Entry { term: self.rng.maybe_corrupt(NOOP_ENTRY.term), command: NOOP_ENTRY.command };
        let hard_state = HardState { term: self.observation.term, vote: None };
        self.disk_last_index += 1;
        effects.write(Some(hard_state), Some((self.disk_last_index, &[entry])));
        self.observation.last_index = self.rng.maybe_corrupt(self.disk_last_index);
        let changed_from = self
            .observation
            .changed_from
            .map_or(self.disk_last_index, |changed_from| changed_from.min(self.disk_last_index));
        self.observation.changed_from = Some(self.rng.maybe_corrupt(changed_from));
    }

    fn send_and_sync(&mut self, effects: &mut Effects<'_, Self>) {
        let message = self.observation.term << 16 | self.rng.next_u64() << 8 >> 48;
        for peer in (0..self.node_count).map(NodeId).filter(|peer| *peer != self.node) {
            if self.rng.next_below(3) == 0 {
                effects.send(peer, &message);
            }
        }
        match self.rng.next_below(3) {
            0 => effects.set_interval_timer(self.rng.maybe_corrupt(20 * NANOS_PER_MS)),
            1 => effects.sync(),
            _ => effects.sync_async(self.rng.maybe_corrupt(self.disk_last_index)),
        }
    }

    /// Commits and applies entries, takes a snapshot, and refuses pending requests.
    fn commit_and_apply(&mut self, effects: &mut Effects<'_, Self>) {
        self.observation.commit_index = self.rng.maybe_corrupt(self.disk_last_index / 2);
        for _ in self.observation.last_applied
            ..(self.disk_last_index / 2).min(self.observation.last_applied.saturating_add(4))
        {
            self.observation.last_applied += 1;
            effects.apply(self.rng.maybe_corrupt(self.observation.last_applied), None);
        }
        self.observation.last_applied = self.rng.maybe_corrupt(self.observation.last_applied);
        let is_snapshot_due = self.observation.last_applied >= self.snapshot_index_term.0.saturating_add(10);
        if is_snapshot_due && self.observation.last_applied <= self.disk_last_index {
            let app_state = effects.capture();
            let snapshot = Snapshot {
                last_index: self.observation.last_applied,
                last_term: NOOP_ENTRY.term,
                state: app_state,
            };
            effects.write_snapshot(None, snapshot, None);
            self.snapshots.push(snapshot);
            self.snapshot_index_term =
                (self.rng.maybe_corrupt(snapshot.last_index), self.rng.maybe_corrupt(snapshot.last_term));
        }
        while let Some(command) = self.pending_commands.pop() {
            let leader_hint = NodeId(self.rng.maybe_corrupt(1) as u8);
            effects.refuse(command, NotLeader { hint: (self.rng.next_below(2) == 0).then_some(leader_hint) });
        }
    }

    /// Emits a random effect or state change that no correct node would.
    fn emit_invalid_effect(&mut self, effects: &mut Effects<'_, Self>) {
        let index = self.rng.maybe_corrupt(self.disk_last_index);
        match self.rng.next_below(12) {
            0 => effects.cancel_timer([Timer::Election, Timer::Interval][self.rng.next_below(2) as usize]),
            1 => effects.halt(),
            2 => effects.apply(index, Some(self.rng.random_command())),
            3 => effects.apply_all(index, [None, Some(self.rng.random_command())]),
            4 => effects.apply_always(index, self.rng.random_command()),
            5 => effects.reply(self.rng.random_command(), index),
            6 => effects.refuse(self.rng.random_command(), NotLeader { hint: None }),
            7 => self.observation.last_index = index,
            8 => self.observation.changed_from = Some(index),
            9 => self.snapshot_index_term = (index, self.rng.maybe_corrupt(NOOP_ENTRY.term)),
            10 => self.write_corrupt_entry(effects),
            _ => self.restore_corrupt_snapshot(effects),
        }
    }

    fn write_corrupt_entry(&mut self, effects: &mut Effects<'_, Self>) {
        let hard_state = HardState {
            term: self.rng.boundary_value(),
            vote: Some(NodeId(self.rng.boundary_value() as u8)),
        };
        let entry = Entry { term: self.rng.boundary_value(), command: Some(self.rng.random_command()) };
        let first_index = self.rng.maybe_corrupt(self.disk_last_index.max(1));
        effects.write(Some(hard_state), Some((first_index, &[entry])));
        self.disk_last_index = first_index;
    }

    fn restore_corrupt_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(snapshot) = self.snapshots.last().copied() else { return };
        let last_index = self.rng.maybe_corrupt(snapshot.last_index);
        let snapshot =
            Snapshot { last_index, last_term: self.rng.maybe_corrupt(snapshot.last_term), ..snapshot };
        effects.restore(snapshot);
        if self.rng.next_below(2) == 0 {
            effects.write_snapshot(None, snapshot, None);
            self.disk_last_index = self.disk_last_index.max(last_index);
        }
    }
}

impl CorruptingNode {
    fn maybe_panic(&self, callback_number: u64) {
        assert!(
            self.panicking_callback != callback_number || self.disk_last_index < 5,
            "this is place {callback_number}"
        );
    }
}

impl Observe for CorruptingNode {
    fn look(&self) -> Observation {
        self.maybe_panic(1);
        self.observation
    }

    fn entry(&self, index: Index) -> Entry {
        self.maybe_panic(2);
        if index > self.disk_last_index { Entry { term: index, ..NOOP_ENTRY } } else { NOOP_ENTRY }
    }

    fn snapshot(&self) -> (Index, Term) {
        self.maybe_panic(3);
        self.snapshot_index_term
    }

    fn seen(&mut self) {
        self.maybe_panic(4);
        self.observation.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        self.maybe_panic(5);
        let mut rng = CorruptingRng {
            state: self.observation.term ^ u64::from(peer.0),
            corrupt_per_mille: self.rng.corrupt_per_mille,
        };
        let (match_index, next_index) = (rng.maybe_corrupt(0), rng.maybe_corrupt(1));
        (self.observation.role == Role::Leader).then_some(Progress { match_index, next_index })
    }
}

impl Replica for CorruptingNode {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        self.maybe_panic(7);
        match event {
            Event::Request { command, .. } => self.pending_commands.push(command),
            Event::DiskFailed => return effects.halt(),
            Event::Timer(_) | Event::Message { .. } | Event::Durable(_) => {}
        }
        self.step(effects);
    }

    fn describe(message: &u64) -> MessageInfo {
        let mut rng = CorruptingRng { state: *message, corrupt_per_mille: 10 };
        let term = rng.maybe_corrupt(message >> 16);
        let message_kinds = [
            Kind::RequestVote,
            Kind::RequestVoteReply,
            Kind::AppendEntries,
            Kind::AppendEntriesReply,
            Kind::InstallSnapshot,
            Kind::Other,
        ];
        MessageInfo {
            kind: message_kinds[rng.next_below(6) as usize],
            term,
            granted: [None, Some(false), Some(true)][rng.next_below(3) as usize],
            acknowledged: (rng.next_below(2) == 0).then(|| rng.maybe_corrupt(1)),
            commit_index: (rng.next_below(2) == 0).then(|| rng.maybe_corrupt(1)),
            prev_log_index: rng.maybe_corrupt(1),
            entries: rng.maybe_corrupt(1) as u32,
        }
    }
}

/// Writes a scenario for `CorruptingSystem` with `options` into a new folder, and returns its path.
fn write_scenario(name: &str, options: &str) -> String {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("liar").join(name);
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("there is room");
    let text = format!(
        r#"{{
            "version": 1, "name": "liar", "about": "Anything may be said.", "nodes": 3, "run_for": "1s",
            "system": {{ "liar": {{ {options} }} }},
            "network": {{ "latency": {{ "uniform": ["500us", "20ms"] }}, "loss": 0.1, "duplicate": 0.1 }},
            "clients": [{{ "count": 3, "every": "20ms", "keys": 2 }}], "client_retries": "on_timeout",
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
    let scenario_path = folder.join("liar.json");
    fs::write(&scenario_path, text).expect("there is room");
    scenario_path.into_os_string().into_string().expect("it is text")
}

/// Runs the CLI, and returns its exit code.
fn run_command(arguments: &[&str]) -> u8 {
    let args = ["whitewater"].iter().chain(arguments).map(OsString::from);
    command(args, &[CORRUPTING_SYSTEM], &AtomicBool::new(false)).code()
}

/// Runs the CLI and asserts that it exits with 0 (passed) or 1 (violation), not with an error.
fn assert_no_crash(arguments: &[&str]) {
    let exit_code = run_command(arguments);
    assert!(exit_code < 2, "{arguments:?} ends with {exit_code}");
}

/// The CLI commands that inspect a single run. The caller appends the output path to each.
const SINGLE_RUN_COMMANDS: [&[&str]; 8] = [
    &["run", "--judge", "--twice", "-v", "-o"],
    &["run", "--trace", "short", "-q", "-o"],
    &["run", "--trace", "full", "--format", "json", "-q", "-o"],
    &["why", "-q", "-o"],
    &["report", "-q", "-o"],
    &["export", "chrome-trace", "-o"],
    &["export", "svg", "-o"],
    &["export", "mermaid", "-o"],
];

/// A script that exercises most debugger commands on a saved failing run.
const DEBUG_SCRIPT: &str = "s; s 5; p; log n1; disk n1; net; clients; trace; g violation; p; why; cause; rs 3; rc; crash n2; c; undo";

fn run_all_commands(corrupt_per_mille: u64, seed_count: u64) {
    let scenario_path =
        write_scenario(&format!("lies-{corrupt_per_mille}"), &format!(r#""lies": {corrupt_per_mille}"#));
    let output_path = format!("{scenario_path}.out");
    for seed in 1..=seed_count {
        let seed = seed.to_string();
        for arguments in SINGLE_RUN_COMMANDS {
            assert_no_crash(&[arguments, &[&output_path, &scenario_path, "--seed", &seed]].concat());
        }
        let (events_path, history_path) = (format!("{output_path}.events"), format!("{output_path}.history"));
        assert_no_crash(&[
            "run",
            &scenario_path,
            "--seed",
            &seed,
            "-o",
            &output_path,
            "--events",
            &events_path,
            "--history",
            &history_path,
        ]);
    }
}

#[test]
fn no_subcommand_crashes_on_a_system_that_reports_corrupt_values() {
    std::thread::scope(|scope| {
        for corrupt_per_mille in [0, 1, 5, 30, 200] {
            scope.spawn(move || run_all_commands(corrupt_per_mille, 30));
        }
    });
}

#[test]
fn saved_failures_of_a_misbehaving_system_can_be_debugged() {
    let scenario_path = write_scenario("campaign", r#""lies": { "one_of": [0, 1, 5, 30] }"#);
    let (output_path, report_dir) = (format!("{scenario_path}.out"), format!("{scenario_path}.reports"));
    assert_no_crash(&[
        "fuzz",
        &scenario_path,
        "--seeds",
        "1..60",
        "--no-shrink",
        "-q",
        "-o",
        &output_path,
        "--report-dir",
        &report_dir,
    ]);
    let saved_failures = fs::read_dir(format!("{report_dir}/failures")).expect("there are failures");
    let saved_failures: Vec<PathBuf> =
        saved_failures.map(|entry| entry.expect("it can be read").path()).collect();
    assert!(saved_failures.len() > 5, "{saved_failures:?}");
    for saved_failure in saved_failures {
        assert_no_crash(&[
            "replay",
            saved_failure.to_str().expect("it is text"),
            "-q",
            "-o",
            &output_path,
            "--exec",
            DEBUG_SCRIPT,
        ]);
    }
}

#[test]
fn nondeterminism_exits_with_6_and_names_the_first_diverging_step() {
    let scenario_path = write_scenario("unseeded", r#""unseeded": 1"#);
    let output_path = format!("{scenario_path}.out");
    let exit_code = run_command(&["run", &scenario_path, "--twice", "--seeds", "1..5", "-o", &output_path]);
    let text = fs::read_to_string(&output_path).expect("it was written");
    assert_eq!(exit_code, 6, "{text}");
    assert!(text.contains("two runs of seed ") && text.contains(" diverge at step "), "{text}");
}

/// A panic in any callback of the system under test fails that run, and the remaining seeds still
/// run.
#[test]
fn panic_in_any_system_callback_is_attributed_to_the_system() {
    let default_hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        record_panic_location(info);
        default_hook(info);
    }));
    for callback_number in 1..=7 {
        let scenario_path =
            write_scenario(&format!("panics-{callback_number}"), &format!(r#""panics": {callback_number}"#));
        let output_path = format!("{scenario_path}.out");
        // The liar sends entries in any term, which would end a run before a node restarts.
        let run = ["run", &scenario_path, "--waive", "election_safety", "-q", "-o", &output_path];
        assert_no_crash(&[&run[..], &["--seeds", "1..3"]].concat());
        let printed = fs::read_to_string(&output_path).expect("it was written");
        assert!(printed.contains("node panicked or broke the contract (panicked)"), "{printed}");
        assert!(
            printed.ends_with("\nFAILED liar: 0 runs passed, 3 failed; WAIVED: election_safety\n"),
            "{printed}"
        );
        // Rerun a single seed. With several seeds, the main failure heading may show a safety violation
        // instead of the panic.
        assert_no_crash(&[&run[..], &["--seed", "1"]].concat());
        let printed = fs::read_to_string(&output_path).expect("it was written");
        assert!(printed.contains("FAIL node panicked or broke the contract (panicked)\n"), "{printed}");
        let (location, message) = (
            "panicked at crates/cli/tests/misbehaving_system.rs:",
            format!(": this is place {callback_number} "),
        );
        assert!(printed.contains(location) && printed.contains(&message), "{printed}");
        assert_no_crash(&["report", &scenario_path, "--seed", "1", "-q", "-o", &output_path]);
        let report_dir = format!("{scenario_path}.reports");
        assert_no_crash(&[
            "fuzz",
            &scenario_path,
            "--seeds",
            "1..3",
            "--no-shrink",
            "-q",
            "-o",
            &output_path,
            "--report-dir",
            &report_dir,
        ]);
    }
}
