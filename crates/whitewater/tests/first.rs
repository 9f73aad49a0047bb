//! The adapter and the scenario that `whitewater init` writes: no property is violated.

#[path = "../../cli/templates/adapter.rs"]
mod adapter;
#[path = "../../cli/templates/raft.rs"]
mod raft;

use whitewater::prelude::*;

#[test]
fn the_crate_that_init_writes_passes_its_test() {
    let runner = || -> Box<dyn Runner> { Box::new(Simulation::<adapter::MyRaft>::new()) };
    let summary = Trial::new("my-raft", runner, "../cli/templates/first.json").assert_holds();
    assert!(summary.held >= 200, "{} runs", summary.held);
}
