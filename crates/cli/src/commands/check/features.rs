//! `check --program`: runs one short scenario for each feature that a program declares, to find bugs of its adapter.

use crate::commands::check::metadata::SeenMetadata;
use crate::commands::check::protocol::{MAX_EVENTS, ProgramCheck};
use crate::error::CliError;
use crate::exit::Exit;
use crate::suite::FeatureProbe;
use crate::suite::features::{BASIC_CHECK, FEATURE_CHECKS, FeatureCheck, LOAD_CHECK, PRELOADED_DISK_CHECK};
use std::fmt::Write;
use whitewater_campaign::why::{Explanation, run_and_explain_plan};
use whitewater_check::exercised::ExercisedChecks;
use whitewater_report::check_not_run_message;
use whitewater_report::format::{format_number, printable};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{EarlyEnd, Outcome, Verdict};

/// The second seed varies the leader and the options.
const SEED_COUNT: u64 = 2;

/// With three nodes, a write needs four messages, and four more to spread the commit index at once.
const MAX_MESSAGES_PER_WRITE: u64 = 25;

/// With three nodes, a heartbeat causes four messages. Clients cause a few more.
const MAX_MESSAGES_PER_TIMER: u64 = 20;

/// A project that skips this scenario of the suite cannot start from a preloaded disk.
const PRELOADED_SUITE_SCENARIO: &str = "figure-7";

const AMPLIFICATION_BUG: &str =
    "the leader sends AppendEntries for every reply or request; keep one in flight for each follower";
const SHORT_TIMER_BUG: &str = "a timer is far too short; delays are in nanoseconds";

/// The passing runs of one feature's scenario.
#[derive(Default)]
struct FeatureRuns {
    verdicts: Vec<Verdict>,
    exercised_checks: ExercisedChecks,
}

/// The first failing run of one feature's scenario.
struct FeatureFailure {
    text: String,
    is_endless: bool,
}

impl ProgramCheck<'_> {
    /// Returns the lines that report success and warnings, or an error with each feature that fails.
    pub(super) fn check_features(
        &self,
        has_commits: bool,
        seen_metadata: &SeenMetadata,
    ) -> Result<String, CliError> {
        // Every other scenario would fail for the same reason. A Raft that commits nothing yet is only unfinished,
        // unless a storm of messages or timers is what keeps it from committing.
        match self.run_feature(&BASIC_CHECK, seen_metadata)? {
            Err(failure) if has_commits || failure.is_endless => {
                return Err(CliError::new(Exit::Violated, failure.text.trim_end()));
            }
            Err(failure) => {
                return Ok(format!("  not tested: the declared features, because of a {}", failure.text));
            }
            Ok(_) => {}
        }
        let mut probe = FeatureProbe::new(self.system);
        let (mut passed_features, mut failures, mut warnings) = (Vec::new(), Vec::new(), String::new());
        for check in FEATURE_CHECKS {
            if check.scenario.missing_feature(&mut probe).is_some() {
                if let Some(lack) = check.scenario.declared_lack(&probe) {
                    _ = writeln!(warnings, "  not tested: {}, whose test needs {lack}", check.feature);
                }
                continue;
            }
            let is_preloaded = std::ptr::eq(check, &PRELOADED_DISK_CHECK);
            if self.skips(check.scenario.name()) || is_preloaded && self.skips(PRELOADED_SUITE_SCENARIO) {
                _ = writeln!(warnings, "  not tested: {}, which the default profile skips", check.feature);
                continue;
            }
            match self.run_feature(check, seen_metadata)? {
                Ok(runs) if runs.verdicts.is_empty() => {
                    _ = writeln!(
                        warnings,
                        "  not tested: {}, which the project's options rule out",
                        check.feature
                    );
                }
                Ok(FeatureRuns { verdicts, exercised_checks }) => {
                    match check.evidence.iter().find(|evidence| !exercised_checks.contains(**evidence)) {
                        Some(missing) => {
                            _ = writeln!(warnings, "  not tested: {}", check_not_run_message(*missing))
                        }
                        None => passed_features.push(check.feature),
                    }
                    warnings.extend(
                        verdicts
                            .iter()
                            .filter(|_| std::ptr::eq(check, &LOAD_CHECK))
                            .find_map(amplification_warning),
                    );
                }
                Err(failure) => failures.push(format!("error: {}", failure.text.trim_end())),
            }
        }
        if !failures.is_empty() {
            return Err(CliError::unprefixed(Exit::Violated, failures));
        }
        Ok(format!("  ok   {}\n{warnings}", passed_features.join(", ")))
    }

    /// Returns the runs, or the description of the first that fails.
    #[expect(clippy::disallowed_methods, reason = "`check` tests an adapter with plans of its own")]
    fn run_feature(
        &self,
        check: &FeatureCheck,
        seen_metadata: &SeenMetadata,
    ) -> Result<Result<FeatureRuns, FeatureFailure>, CliError> {
        let name = check.scenario.qualified_name();
        let (loaded, mut runner, mut runs) =
            (self.load(&name)?, (self.system.runner)(), FeatureRuns::default());
        runner.exempt(loaded.scenario.exemptions());
        let settings = Settings { keep: TraceRetention::All, max_events: MAX_EVENTS, ..Settings::default() };
        for seed in (1..=SEED_COUNT).filter(|_| loaded.skip_reason.is_none()) {
            let plan = self.plan(&loaded.scenario, seed)?;
            let Ok(verdict) = runner.watched(plan.clone(), &settings, seen_metadata.observer()) else {
                continue;
            };
            if verdict.outcome() != Outcome::Held {
                let (feature, symptom, command) = (check.feature, symptom(&verdict), self.command);
                let endless_cause = cause_of_endless_run(&verdict);
                let cause = endless_cause.map_or_else(
                    || {
                        let explained_run = run_and_explain_plan(runner.as_mut(), plan, &settings);
                        describe_cause(
                            check,
                            &explained_run.map(|(_, explanation)| explanation).unwrap_or_default(),
                        )
                    },
                    |likely_bug| format!("likely bug: {likely_bug}"),
                );
                let text = format!(
                    "failure with {feature}: {symptom}\n       {cause}\n       \
                     {command} run {name} --seed {seed}\n"
                );
                return Ok(Err(FeatureFailure { text, is_endless: endless_cause.is_some() }));
            }
            runs.exercised_checks.merge(verdict.details.exercised_checks.unwrap_or_default());
            runs.verdicts.push(verdict);
        }
        Ok(Ok(runs))
    }
}

fn symptom(verdict: &Verdict) -> String {
    let facts = verdict.violations().next().map(|violation| &violation.facts);
    let violation = facts.map(|facts| Vec::from_iter(facts.iter().map(|fact| fact.text.as_str())).join("; "));
    let unmet_expectation = || Some(verdict.expected.iter().find(|result| !result.held)?.sentence());
    let text = violation.or_else(unmet_expectation).unwrap_or_default();
    Vec::from_iter(text.lines().map(printable)).join("\n       ")
}

/// Names the step that broke a rule, if the explanation has one. Otherwise the adapter is the suspect.
fn describe_cause(check: &FeatureCheck, explanation: &Explanation) -> String {
    let Some(line) = explanation.lines.iter().find(|line| line.broken) else {
        return format!("likely bug: {}", check.likely_bug);
    };
    let rule = if line.section.is_empty() { String::new() } else { format!("  breaks {}", line.section) };
    let faulty_step = format!("step {}: {}{rule}", line.at.step, printable(&line.text));
    // The basic check's list of bugs is too broad to add anything to a step.
    if std::ptr::eq(check, &BASIC_CHECK) {
        return faulty_step;
    }
    format!("{faulty_step}\n       if the adapter caused that: {}", check.likely_bug)
}

fn count_records(verdict: &Verdict, is_counted: fn(RecordKind) -> bool) -> u64 {
    verdict.trace.iter().filter(|record| is_counted(record.what)).count() as u64
}

fn count_messages(verdict: &Verdict) -> u64 {
    count_records(verdict, |kind| matches!(kind, RecordKind::Received(_)))
}

/// Returns the likely bug if the run was cut short. It does not depend on the feature that was tried.
fn cause_of_endless_run(verdict: &Verdict) -> Option<&'static str> {
    let timer_count =
        count_records(verdict, |kind| matches!(kind, RecordKind::Interval | RecordKind::ElectionTimeout));
    let is_driven_by_messages = count_messages(verdict) > MAX_MESSAGES_PER_TIMER * timer_count;
    let is_cut_short = verdict.events >= MAX_EVENTS || verdict.early_end() == Some(EarlyEnd::MessageStorm);
    is_cut_short.then_some(if is_driven_by_messages { AMPLIFICATION_BUG } else { SHORT_TIMER_BUG })
}

fn amplification_warning(verdict: &Verdict) -> Option<String> {
    let messages_per_write = count_messages(verdict).checked_div(verdict.commits)?;
    (messages_per_write > MAX_MESSAGES_PER_WRITE).then(|| {
        format!(
            "  warning: message amplification: {} messages per write, where about 5 are usual. Tests will be slow, \
             or end in a message storm.\n       likely bug: {AMPLIFICATION_BUG}\n",
            format_number(messages_per_write)
        )
    })
}
