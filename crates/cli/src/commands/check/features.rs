//! `check --program`: runs one short scenario for each feature that a program declares, to find bugs of its adapter.

use crate::commands::check::protocol::ProgramCheck;
use crate::error::CliError;
use crate::exit::Exit;
use crate::suite::FeatureProbe;
use crate::suite::features::{BASIC_CHECK, FEATURE_CHECKS, FeatureCheck, LOAD_CHECK, PRELOADED_DISK_CHECK};
use std::fmt::Write;
use whitewater_report::format::{format_number, printable};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};

/// The second seed varies the leader and the options.
const SEED_COUNT: u64 = 2;

/// Several times as many as a scenario needs with a library that ticks every millisecond.
const MAX_EVENTS: u64 = 100_000;

/// With three nodes, a write needs four messages, and four more to spread the commit index at once.
const MAX_MESSAGES_PER_WRITE: u64 = 25;

/// A project that skips this scenario of the suite cannot start from a preloaded disk.
const PRELOADED_SUITE_SCENARIO: &str = "figure-7";

impl ProgramCheck<'_> {
    /// Returns the lines that report success and warnings, or an error with each feature that fails.
    pub(super) fn check_features(&self, has_commits: bool) -> Result<String, CliError> {
        // Every other scenario would fail for the same reason. A Raft that commits nothing yet is only unfinished.
        match self.run_feature(&BASIC_CHECK)? {
            Err(failure) if has_commits => return Err(CliError::new(Exit::Violated, failure.trim_end())),
            Err(failure) => {
                return Ok(format!("  not tested: the declared features, because of a {failure}"));
            }
            Ok(_) => {}
        }
        let mut probe = FeatureProbe::new(self.system);
        let (mut passed_features, mut failures, mut warnings) = (Vec::new(), Vec::new(), String::new());
        for check in
            FEATURE_CHECKS.into_iter().filter(|check| check.scenario.missing_feature(&mut probe).is_none())
        {
            let is_preloaded = std::ptr::eq(check, &PRELOADED_DISK_CHECK);
            if self.skips(check.scenario.name()) || is_preloaded && self.skips(PRELOADED_SUITE_SCENARIO) {
                _ = writeln!(warnings, "  not tested: {}, which the default profile skips", check.feature);
                continue;
            }
            match self.run_feature(check)? {
                Ok(verdicts) if verdicts.is_empty() => {
                    _ = writeln!(
                        warnings,
                        "  not tested: {}, which the project's options rule out",
                        check.feature
                    );
                }
                Ok(verdicts) => {
                    passed_features.push(check.feature);
                    warnings.extend(
                        verdicts
                            .iter()
                            .filter(|_| std::ptr::eq(check, &LOAD_CHECK))
                            .find_map(amplification_warning),
                    );
                }
                Err(failure) => failures.push(format!("error: {}", failure.trim_end())),
            }
        }
        if !failures.is_empty() {
            return Err(CliError::unprefixed(Exit::Violated, failures));
        }
        Ok(format!("  ok   {}\n{warnings}", passed_features.join(", ")))
    }

    /// Returns the runs, or the description of the first that fails.
    fn run_feature(&self, check: &FeatureCheck) -> Result<Result<Vec<Verdict>, String>, CliError> {
        let name = check.scenario.qualified_name();
        let (loaded, mut runner, mut verdicts) = (self.load(&name)?, (self.system.runner)(), Vec::new());
        runner.exempt(loaded.scenario.exemptions());
        let settings = Settings { keep: TraceRetention::All, max_events: MAX_EVENTS, ..Settings::default() };
        for seed in (1..=SEED_COUNT).filter(|_| loaded.skip_reason.is_none()) {
            let Ok(verdict) = runner.run(self.plan(&loaded.scenario, seed)?, &settings) else { continue };
            if verdict.outcome() != Outcome::Held {
                let FeatureCheck { feature, likely_bug, .. } = check;
                let (symptom, command) = (symptom(&verdict), self.command);
                return Ok(Err(format!(
                    "failure with {feature}: {symptom}\n       likely bug: {likely_bug}\n       \
                     {command} run {name} --seed {seed}\n"
                )));
            }
            verdicts.push(verdict);
        }
        Ok(Ok(verdicts))
    }
}

fn symptom(verdict: &Verdict) -> String {
    let facts = verdict.violations().next().map(|violation| &violation.facts);
    let violation = facts.map(|facts| Vec::from_iter(facts.iter().map(|fact| fact.text.as_str())).join("; "));
    let unmet_expectation = || Some(verdict.expected.iter().find(|result| !result.held)?.sentence());
    let text = violation.or_else(unmet_expectation).unwrap_or_default();
    Vec::from_iter(text.lines().map(printable)).join("\n       ")
}

fn amplification_warning(verdict: &Verdict) -> Option<String> {
    let is_message = |kind: RecordKind| matches!(kind, RecordKind::Received(_));
    let message_count = verdict.trace.iter().filter(|record| is_message(record.what)).count() as u64;
    let messages_per_write = message_count.checked_div(verdict.commits)?;
    (messages_per_write > MAX_MESSAGES_PER_WRITE).then(|| {
        format!(
            "  warning: message amplification: {} messages per write, where about 5 are usual. Tests will be slow, \
             or end in a message storm.\n       likely bug: {}\n",
            format_number(messages_per_write),
            LOAD_CHECK.likely_bug
        )
    })
}
