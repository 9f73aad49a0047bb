//! A failure has a likely cause only with evidence, and a pass names what its node was assumed to do.

use super::Project;
use crate::component::assert_contains;

fn why(store: &str, scenario: &str, seed: u64) -> String {
    let project = Project::new(&format!("evidence-{store}-{seed}"), store, 1);
    project.run(&["why", "-q", scenario, "--seed", &seed.to_string()], 1)
}

#[test]
#[ignore = "slow"]
fn removal_that_a_write_overtakes_is_not_called_a_buffer() {
    let output = why("segmented+removes-late", "store/segments", 4);
    assert_contains(&output, "Likely cause: a write overtakes the removal of an older file");
}

#[test]
#[ignore = "slow"]
fn store_that_refuses_intact_files_has_no_cause() {
    let output = why("segmented+refuses-snapshot", "store/aged", 1);
    assert_contains(&output, "FAIL store does not open without any fault");
    assert!(!output.contains("Likely cause"), "{output}");
}

#[test]
#[ignore = "slow"]
fn pass_names_the_compaction_that_it_repeats_at_startup() {
    let output =
        Project::new("evidence-gap", "segmented", 1).run(&["test", "--only", "store/crash", "-v"], 0);
    assert_contains(&output, "not tested: a log that still ends before the snapshot");
}
