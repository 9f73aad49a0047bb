//! Lists the Raft features and options that the test suite leaves untested, with hints on how the
//! system under test can declare support for them.

use crate::input::batches::PreparedScenario;
use crate::suite::FeatureProbe;
use whitewater_campaign::KIT_CHOICES;
use whitewater_report::test_report::Suite;
use whitewater_systems::{SystemEntry, program};

/// Pairs of a system option and the Raft feature that the suite can test if the system has that
/// option.
const FEATURES_BY_OPTION: [(&str, &str); 8] = [
    ("entries_per_append", "small batches"),
    ("snapshot_every", "frequent snapshots"),
    ("members", "membership changes"),
    ("pre_vote", "PreVote"),
    ("check_quorum", "CheckQuorum"),
    ("read_index", "ReadIndex"),
    ("lease_reads", "leases"),
    ("lease_drift", "leases under clock drift"),
];

/// Adds to the suite's report the features of the system that these scenarios do not test.
pub(super) fn record_untested_features(
    suite: &mut Suite,
    scenario_rows: &[PreparedScenario<'_>],
    system: &SystemEntry,
    probe: &mut FeatureProbe,
) {
    let is_external_program = system.name == program::NAME;
    let used_options =
        Suite::options(scenario_rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.scenario_info));
    let unused_features =
        FEATURES_BY_OPTION.into_iter().filter(|(option, _)| !used_options.contains_key(*option));
    let (options, features): (Vec<_>, Vec<_>) =
        unused_features.filter(|(option, _)| !probe.supports_option(option)).unzip();
    let mut undeclared = Vec::new();
    if !options.is_empty() {
        let options = options.join(", ");
        let hint = if is_external_program {
            format!("if implemented, declare as `options` (in Python, to `play`): {options}")
        } else if probe.accepts_unknown_options {
            "`System::configure` accepts any option; reject unknown ones so that the rest are drawn"
                .to_owned()
        } else {
            format!("if implemented, accept in `System::configure`: {options}")
        };
        undeclared.push((features.join(", "), hint));
    }
    if !probe.supports_action("transfer") {
        let enable_transfer_hint = if is_external_program {
            "`transfer` (in Python, override that method)"
        } else {
            "`Ability::Transfer`"
        };
        undeclared.push((
            "leadership transfer".to_owned(),
            format!("if implemented, declare {enable_transfer_hint}"),
        ));
    }
    undeclared.extend(undetected_losses(is_external_program, probe));
    let kit_limits = if is_external_program { program::kit_limits() } else { Vec::new() };
    if kit_limits.is_empty() {
        undeclared.into_iter().for_each(|(feature, hint)| suite.add_coverage_gap(feature, hint));
    } else {
        // The kit answers `hello`, so its user cannot follow the hints.
        suite.mark_as_kit();
        for limit in undeclared.into_iter().map(|(feature, _)| feature).chain(kit_limits) {
            let (feature, remedy) = limit.split_once("; ").unwrap_or((&limit, "a limit of this kit"));
            suite.add_coverage_gap(feature, remedy);
        }
    }
    if is_external_program && !program::has_old_release() {
        suite.add_coverage_gap("upgrades", "name your previous release as `old_program`");
    }
    suite.omit((system.runner)().untested().iter().map(ToString::to_string).collect());
    if probe.rejects_forced_timeouts() {
        suite.add_coverage_gap(
            "forced election timeouts",
            "the simulator cannot fire this system's election timer",
        );
    }
    for (option, feature) in
        FEATURES_BY_OPTION.into_iter().filter(|(option, _)| used_options.get(*option) == Some(&(0, 0)))
    {
        suite.add_coverage_gap(feature, format!("{option} is always 0; allow other values"));
    }
    let mut unused_options = declared_options(system, probe);
    let is_kit_choice = |option| KIT_CHOICES.iter().any(|choice| choice.name == option);
    unused_options.retain(|option| !used_options.contains_key(*option) && !is_kit_choice(*option));
    unused_options.retain(|option| !program::drawn_options().iter().any(|drawn| drawn == option));
    if !unused_options.is_empty() {
        let untested_description = format!("other values of {}", unused_options.join(", "));
        suite.add_coverage_gap(
            untested_description,
            "list values or a range under [options] in whitewater.toml",
        );
    }
}

/// The losses of state that the system does not claim to detect, and how it can.
fn undetected_losses(is_external_program: bool, probe: &mut FeatureProbe) -> Option<(String, String)> {
    let (description, declaration) =
        match (probe.detects_loss("wipe"), probe.detects_loss("restore"), is_external_program) {
            (true, true, _) => return None,
            (false, false, true) => {
                ("lost disks (suite/operations skipped)", "`detects_empty_disk` (in Python, to `play`)")
            }
            (false, false, false) => ("lost disks (suite/operations skipped)", "`Ability::DetectsEmptyDisk`"),
            (false, true, true) => ("empty disks", "`detects_empty_disk` (in Python, to `play`)"),
            (false, true, false) => ("empty disks", "`Ability::DetectsEmptyDisk`"),
            (true, false, true) => ("outdated disks", "`detects_outdated_disk` (in Python, to `play`)"),
            (true, false, false) => ("outdated disks", "`Ability::DetectsOutdatedDisk`"),
        };
    Some((description.to_owned(), format!("if detected, declare {declaration}")))
}

/// Returns the options that the system under test declares. An external program lists them in its
/// handshake. For a Rust adapter, they are the words in `SystemEntry::supports` that it accepts as
/// options.
fn declared_options(system: &SystemEntry, probe: &mut FeatureProbe) -> Vec<&'static str> {
    if system.name == program::NAME {
        return program::declared_options().iter().map(String::as_str).collect();
    }
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let mut words: Vec<_> = system.supports.iter().flat_map(|phrase| phrase.split(is_separator)).collect();
    words.sort_unstable();
    words.dedup();
    // Leave out `honest_after` and `honest_in`: they switch off a planted bug and do not configure Raft.
    words.retain(|word| !word.starts_with("honest_") && probe.supports_option(word));
    words
}
