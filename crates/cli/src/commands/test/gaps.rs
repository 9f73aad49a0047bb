//! Lists the features and options that a suite does not test, and what to declare to get them tested.

use crate::input::batches::ScenarioRow;
use crate::suite::Probe;
use whitewater_report::test_report::Suite;
use whitewater_systems::{SystemEntry, program};

/// The options that enable parts of the suite, with the feature that each one tests.
const FEATURES: [(&str, &str); 8] = [
    ("entries_per_append", "small batches"),
    ("snapshot_every", "frequent snapshots"),
    ("members", "membership changes"),
    ("pre_vote", "PreVote"),
    ("check_quorum", "CheckQuorum"),
    ("read_index", "ReadIndex"),
    ("lease_reads", "leases"),
    ("lease_drift", "leases under clock drift"),
];

/// Records in the suite which features of the system these scenarios do not test.
pub(super) fn record_gaps(
    suite: &mut Suite,
    rows: &[ScenarioRow<'_>],
    system: &SystemEntry,
    probe: &mut Probe,
) {
    let is_program = system.name == program::NAME;
    let used_options = Suite::options(rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.subject));
    let unset = FEATURES.into_iter().filter(|(option, _)| !used_options.contains_key(*option));
    let (options, features): (Vec<_>, Vec<_>) = unset.filter(|(option, _)| !probe.has_option(option)).unzip();
    if !options.is_empty() {
        let options = options.join(", ");
        let hint = if is_program {
            format!("if implemented, add to `options` in `hello`: {options}")
        } else if probe.ignores_options {
            "`System::configure` accepts any option; reject unknown ones so that the rest are drawn"
                .to_owned()
        } else {
            format!("if implemented, accept in `System::configure`: {options}")
        };
        suite.omit(features.join(", "), hint);
    }
    if !probe.has_action("transfer") {
        let declaration = if is_program { "`transfer` in `hello`" } else { "`Ability::Transfer`" };
        suite.omit("leadership transfer", format!("if implemented, declare {declaration}"));
    }
    if probe.refuses_timeout() {
        suite.omit("forced election timeouts", "the election timer is declared unforceable");
    }
    for (option, feature) in
        FEATURES.into_iter().filter(|(option, _)| used_options.get(*option) == Some(&(0, 0)))
    {
        suite.omit(feature, format!("{option} is always 0; allow other values"));
    }
    let mut unused_options = declared_options(system, probe);
    unused_options.retain(|option| !used_options.contains_key(*option));
    if !unused_options.is_empty() {
        let gap = format!("other values of {}", unused_options.join(", "));
        suite.omit(gap, "list values or a range under [options] in whitewater.toml");
    }
}

/// The options that a system declares. A program lists them; for an adapter, they are the words in
/// `SystemEntry::supports` that it accepts.
fn declared_options(system: &SystemEntry, probe: &mut Probe) -> Vec<&'static str> {
    if system.name == program::NAME {
        return program::declared_options().iter().map(String::as_str).collect();
    }
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let mut words: Vec<_> = system.supports.iter().flat_map(|phrase| phrase.split(is_separator)).collect();
    words.sort_unstable();
    words.dedup();
    // `honest_after` and `honest_in` control planted bugs, not the node.
    words.retain(|word| !word.starts_with("honest_") && probe.has_option(word));
    words
}
