//! The crate that `whitewater new` writes passes its scenario, and its own test.

#[path = "../../cli/templates/adapter.rs"]
mod adapter;
#[path = "../../cli/templates/raft.rs"]
mod raft;

use whitewater::SystemEntry;
use whitewater::prelude::*;

fn new_runner() -> Box<dyn Runner> {
    Box::new(Simulation::<adapter::MyRaft>::new())
}

#[test]
fn project_generated_by_the_init_command_passes_its_scenario() {
    let summary = Trial::new("my-raft", new_runner, "../cli/templates/first.json").assert_holds();
    assert!(summary.held >= 200, "{} runs", summary.held);
}

#[test]
#[ignore = "slow"]
fn template_passes_the_whole_default_profile() {
    let system = SystemEntry { name: "my-raft", about: "", version: "0", supports: &[], runner: new_runner };
    let report_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/template-reports");
    whitewater::assert_suite(system, &["--no-project", "--report-dir", report_dir]);
}
