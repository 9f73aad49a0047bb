//! The lists of known failures that the kits ship must come from today's suite, or their limits would hide new bugs.

use crate::REPO_ROOT;
use toml_edit::DocumentMut;
use whitewater_report::SUITE_VERSION;

#[test]
fn every_known_failure_of_a_kit_was_counted_by_the_current_suite() {
    for kit in ["go/hashicorp", "python/syncobj"] {
        let text =
            std::fs::read_to_string(format!("{REPO_ROOT}/crates/clients/{kit}/whitewater.toml")).unwrap();
        let project: DocumentMut = text.parse().unwrap();
        for entry in project["known_failure"].as_array_of_tables().unwrap() {
            let version = entry.get("suite").and_then(|version| version.as_integer());
            assert_eq!(
                version,
                SUITE_VERSION.try_into().ok(),
                "run `whitewater test --record-known-failures` in {kit}:\n{entry}"
            );
        }
    }
}
