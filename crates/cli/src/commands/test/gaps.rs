//! Lists the features and options that a suite does not test, and what to declare to get them tested.

use crate::input::batches::Row;
use crate::suite::Probe;
use whitewater_report::result::Suite;
use whitewater_systems::{Listed, program};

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

/// Adds what these scenarios leave untested in the system.
pub(super) fn record(suite: &mut Suite, rows: &[Row<'_>], system: &Listed, probe: &mut Probe) {
    let is_program = system.name == program::NAME;
    let drawn = Suite::options(rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.subject));
    let unset = FEATURES.into_iter().filter(|(option, _)| !drawn.contains_key(*option));
    let (options, features): (Vec<_>, Vec<_>) = unset.filter(|(option, _)| !probe.has_option(option)).unzip();
    if !options.is_empty() {
        let options = options.join(", ");
        let remedy = if is_program {
            format!("if implemented, add to `options` in `hello`: {options}")
        } else if probe.ignores_options {
            "`System::configure` accepts any option; reject unknown ones so that the rest are drawn"
                .to_owned()
        } else {
            format!("if implemented, accept in `System::configure`: {options}")
        };
        suite.omit(features.join(", "), remedy);
    }
    if !probe.has_action("transfer") {
        let how = if is_program { "`transfer` in `hello`" } else { "`Ability::Transfer`" };
        suite.omit("leadership transfer", format!("if implemented, declare {how}"));
    }
    if probe.refuses_timeout() {
        suite.omit("forced election timeouts", "the election timer is declared unforceable");
    }
    for (option, feature) in FEATURES.into_iter().filter(|(option, _)| drawn.get(*option) == Some(&(0, 0))) {
        suite.omit(feature, format!("{option} is always 0; allow other values"));
    }
    let mut undrawn = declared_options(system, probe);
    undrawn.retain(|option| !drawn.contains_key(*option));
    if !undrawn.is_empty() {
        let what = format!("other values of {}", undrawn.join(", "));
        suite.omit(what, "list values or a range under [options] in whitewater.toml");
    }
}

/// A program lists its options. For an adapter they are the words in `Listed::supports` that it accepts.
fn declared_options(system: &Listed, probe: &mut Probe) -> Vec<&'static str> {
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
