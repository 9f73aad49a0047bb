//! Tests that a system under test that uses unseeded randomness is reported as nondeterministic.

use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use whitewater_cli::command;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{StartState, System, Unsupported};
use whitewater_sim::run::Simulation;
use whitewater_systems::raft_rs::{RaftRs, Server};
use whitewater_systems::{SYSTEMS, SystemEntry};

/// The raft-rs adapter with the library's own election timeout randomization left on. The library
/// uses a thread-local random number generator that the simulation seed does not control.
struct UnseededRaftRs(RaftRs);

impl System for UnseededRaftRs {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self(RaftRs::configure(config)?.with_own_timeouts()))
    }

    fn start(&self, state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        self.0.start(state, effects)
    }
}

const UNSEEDED_RAFT_RS: SystemEntry = SystemEntry {
    name: "untamed",
    about: "raft-rs as it comes.",
    version: "0.7",
    supports: &["the option progress"],
    runner: || Box::new(Simulation::<UnseededRaftRs>::new()),
};

/// Runs the scenario `campaign/small` twice per seed and compares the two runs. Returns the exit
/// code and the output.
fn run_determinism_check(system: &str, seeds: &str) -> (u8, String) {
    let scenario = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/campaign/small.json");
    let output_file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("untamed-{system}"));
    let system_override = format!(r#"system={{"{system}":{{"progress":0}}}}"#);
    let mut args = ["whitewater", "run", "--twice", "--seeds", seeds, "--set", &system_override, "-o"]
        .map(OsString::from)
        .to_vec();
    args.extend([output_file.clone().into(), scenario.into()]);
    let exit = command(args, &[SYSTEMS, &[UNSEEDED_RAFT_RS]].concat(), &AtomicBool::new(false));
    (exit.code(), fs::read_to_string(output_file).unwrap_or_default())
}

#[test]
fn nondeterminism_exits_with_6_and_names_the_first_diverging_step() {
    let (exit_code, text) = run_determinism_check("untamed", "1..5");
    assert_eq!(exit_code, 6, "{text}");
    assert!(text.contains("two runs of seed ") && text.contains(" diverge at step "), "{text}");
}

#[test]
fn raft_rs_with_seeded_timeouts_is_deterministic_for_100_seeds() {
    let (exit_code, text) = run_determinism_check("raft-rs", "1..100");
    assert_eq!(exit_code, 0, "{text}");
}
