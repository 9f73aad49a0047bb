//! Reports the exemptions that applied to a test run: waivers (properties that were not checked) and
//! known failures (failures that the project accepts until they are fixed).

use crate::encoding::exemptions::KnownFailureJson;
use crate::outcome::test_report::{Suite, TestReport};
use crate::sections::exemptions::{known_failure_note, known_failure_toml, waiver_note};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::StyledText;
use serde::Serialize;
use std::collections::BTreeSet;
use whitewater_campaign::fuzz::CauseOccurrences;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::{Cause, ExemptionSource, KnownFailure, Waiver};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_sim::verdict::is_unmet_cause;

/// An entry of the known-failure list, and the number of runs that matched it, for the JSON report.
#[derive(Debug, Serialize)]
pub(super) struct KnownFailureResult {
    #[serde(flatten)]
    known: KnownFailureJson,
    occurred: bool,
    runs: u64,
    /// The maximum number of runs that may match this known failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    limit: Option<u64>,
}

impl TestReport {
    /// The command that records known failures in the project file. It must select the same code as this one did.
    pub(super) fn record_command(&self, flag: &str) -> String {
        let prefix = self.regressions.as_ref().map_or("", |regressions| &regressions.command);
        if let Some(cargo_test) = prefix.strip_suffix(" --").filter(|_| prefix.starts_with("cargo test")) {
            return format!("WHITEWATER_ARGS={flag} {cargo_test}");
        }
        format!("{} test {flag}", if prefix.contains(" --") { prefix } else { "whitewater" })
    }

    /// Formats `[[known_failure]]` entries for `whitewater.toml` that would accept this report's
    /// failures. Without `verbose`, it is at most one sentence, and needs [`TestReport::suggests_known_failures`].
    #[must_use]
    pub fn suggested_known_failures(&self, verbose: bool) -> StyledText {
        let (mut output, known_failures) = (StyledText::new(), self.known_failures());
        let needs_new_entry = |(cause, occurrences): &(&Cause, &CauseOccurrences)| {
            occurrences.runs > 0 || known_failures.iter().all(|known| known.cause != **cause)
        };
        let causes: Vec<(&Cause, &CauseOccurrences)> =
            self.causes.new.iter().filter(needs_new_entry).collect();
        if causes.is_empty()
            || self.exemptions.accepts_all_causes()
            || !(verbose || self.suggests_known_failures)
        {
            return output;
        }
        let can_record =
            self.suite.is_some() || causes.iter().any(|(cause, _)| self.component_of(cause).is_some());
        let command = self.record_command("--record-known-failures");
        // A panic is usually a slip in the code that the user has just written.
        if !verbose && causes.iter().any(|(cause, _)| cause.property() == Property::Panicked) {
            return output;
        }
        output.plain(match (verbose, can_record) {
            (false, true) => format!("To accept these failures until they are fixed, run `{command}`."),
            (false, false) => {
                "To accept these failures for now, add -v for their [[known_failure]] entries.".to_owned()
            }
            (true, true) => format!("To accept these failures, run `{command}`, or add to whitewater.toml:"),
            (true, false) => {
                "To accept these failures until they are fixed, add to whitewater.toml:".to_owned()
            }
        });
        output.end_line();
        for (cause, occurrences) in causes.into_iter().filter(|_| verbose) {
            // Include a failure count only if the whole suite ran. A count from part of the suite would be
            // too low, so the whole suite would later exceed the limit derived from it.
            let frequency =
                self.frequency_of(cause, occurrences.runs).filter(|_| self.has_counted_all_runs(cause));
            output.append(known_failure_toml(cause, frequency));
        }
        output.end_line();
        output
    }

    pub(super) fn has_counted_all_runs(&self, cause: &Cause) -> bool {
        !self.record.timed
            && match self.component_of(cause) {
                Some(results) => {
                    self.assigned_shard == Shard::WHOLE
                        && !results.filtered
                        && results.total_runs().unfinished() == 0
                }
                None => self.is_whole_suite() && !self.suite.as_ref().is_some_and(Suite::is_filtered),
            }
    }

    /// Returns the waivers (properties exempt from checking) of the project and of every scenario.
    pub(super) fn waivers(&self) -> BTreeSet<Waiver> {
        let mut waivers = BTreeSet::from_iter(self.exemptions.waivers().iter().cloned());
        for (subject, summary) in self.record.results() {
            let scenario_exemptions = subject.scenario.exemptions();
            // Reports from older releases, and those built through the library API, list the properties
            // that a system waives only in `summary.waived`, not in the scenario's exemptions.
            let system_waived_properties =
                summary.waived.iter().filter(|property| !scenario_exemptions.waives(**property));
            waivers.extend(
                system_waived_properties
                    .filter_map(|property| Waiver::new(property.name(), "", ExemptionSource::System).ok()),
            );
            waivers.extend(scenario_exemptions.waivers().iter().cloned());
        }
        waivers
    }

    pub(super) fn known_failures(&self) -> BTreeSet<&KnownFailure> {
        let scenario_exemptions = self.record.subjects.iter().map(|subject| subject.scenario.exemptions());
        scenario_exemptions
            .chain([&self.exemptions])
            .flat_map(|exemptions| exemptions.known_failures())
            .collect()
    }

    pub(super) fn known_failure_occurrences(&self, known: &KnownFailure) -> Option<&CauseOccurrences> {
        let saved_failure_occurrences = || self.causes.new.get(&known.cause).filter(|count| count.runs == 0);
        self.causes.known.get(&known.cause).or_else(saved_failure_occurrences)
    }

    pub(super) fn known_failure_results(&self) -> Vec<KnownFailureResult> {
        let to_result = |known| {
            let runs = self.known_failure_occurrences(known).map(|count| count.runs);
            KnownFailureResult {
                known: KnownFailureJson::from_known_failure(known),
                occurred: runs.is_some(),
                runs: runs.unwrap_or(0),
                limit: self.known_failure_run_limit(known),
            }
        };
        self.known_failures().into_iter().map(to_result).collect()
    }

    /// Returns the property of each known safety violation or panic that occurred, with the number of
    /// runs that the failure terminated early.
    pub(super) fn runs_ended_by_known_failures(&self) -> impl Iterator<Item = (Property, u64)> {
        let runs_by_property = self.causes.known.iter().map(|(cause, count)| (cause.property(), count.runs));
        runs_by_property.filter(|(property, runs)| {
            property.class() == PropertyClass::Outcome && *property != Property::Progress && *runs > 0
        })
    }

    /// Returns the text about waivers and known failures for the final result line. Safety and
    /// liveness properties are listed by name, while waived protocol invariants are only counted.
    pub(super) fn exemption_summary_parts(&self) -> impl Iterator<Item = String> {
        let waived_properties = self.waivers().into_iter().map(|waiver| waiver.property);
        let (non_invariant_properties, invariants): (BTreeSet<_>, BTreeSet<_>) = waived_properties
            .partition(|property| property.class() == PropertyClass::Outcome || *property == Property::Audit);
        let known_failure_properties =
            self.causes.known.iter().filter(|(_, count)| count.runs > 0).map(|(cause, _)| cause.property());
        let known_failure_names: BTreeSet<&str> = known_failure_properties
            .filter(|property| property.class() == PropertyClass::Outcome)
            .map(Property::name)
            .collect();
        let waived_property_names: Vec<&str> =
            non_invariant_properties.into_iter().map(Property::name).collect();
        [
            (!invariants.is_empty())
                .then(|| format!("{} waived", pluralize(invariants.len() as u64, "invariant"))),
            (!waived_property_names.is_empty())
                .then(|| format!("WAIVED: {}", waived_property_names.join(", "))),
            (!known_failure_names.is_empty())
                .then(|| format!("KNOWN: {}", Vec::from_iter(known_failure_names).join(", "))),
        ]
        .into_iter()
        .flatten()
        .chain(self.outdated_known_failure_details())
    }

    pub(super) fn exemption_notes(&self) -> Vec<String> {
        let mut notes: Vec<String> = self.waivers().iter().map(waiver_note).collect();
        let accepts_stalls = self.waivers().iter().any(|waiver| waiver.property == Property::Progress)
            || self.known_failures().iter().any(|known| known.cause.property() == Property::Progress);
        if accepts_stalls && self.executed_scenarios().any(|(_, summary)| summary.totals.stalled > 0) {
            notes.push("a run that stalls need not meet all expectations, such as `finally`".to_owned());
        }
        // With `--record-known-failures`, the known-failure list is being rewritten and the CLI prints
        // the differences, so no note is needed for each known failure.
        if self.exemptions.accepts_all_causes() {
            notes.push("every failure that can be listed was accepted (--record-known-failures)".to_owned());
            return notes;
        }
        let mut uncounted = Vec::new();
        for known in self.known_failures() {
            let status = match self
                .known_failure_occurrences(known)
                .map(|count| (count.runs, self.example_run(count)))
            {
                Some((runs, Some(example))) => {
                    let ends_run = known.cause.property().class() == PropertyClass::Outcome
                        && !is_unmet_cause(&known.cause);
                    let verb = if ends_run { "ended" } else { "in" };
                    let limit = self
                        .known_failure_run_limit(known)
                        .map(|limit| format!(" (limit {})", format_number(limit)));
                    let limit = limit.unwrap_or_default();
                    format!("{verb} {}{limit}, such as {example}", pluralize(runs, "run"))
                }
                Some(_) => "in a saved failure".to_owned(),
                None if self.has_only_regressions() => {
                    "was not counted, because only regressions ran".to_owned()
                }
                None if self.assigned_shard != Shard::WHOLE => "did not occur in this shard".to_owned(),
                None if self.is_fixed(known) => continue,
                // A few runs, or those of another part, say nothing about whether the bug is fixed. Nor does a rare bug's absence.
                None => {
                    uncounted.push(known);
                    continue;
                }
            };
            notes.push(known_failure_note(known, &status));
        }
        notes.extend(match uncounted[..] {
            [] => None,
            [known] => Some(known_failure_note(known, "did not occur in these runs")),
            _ => Some(format!(
                "{} did not occur in these runs",
                pluralize(uncounted.len() as u64, "known failure")
            )),
        });
        notes.extend(self.missing_run_limit_note());
        notes.extend(self.outdated_known_failure_notes());
        notes
    }

    /// Describes one example run from the given occurrences, such as `seed 3 of suite/small`.
    pub(super) fn example_run(&self, occurrences: &CauseOccurrences) -> Option<String> {
        let (seed, name) = occurrences.example.as_ref()?;
        let subject = self.record.subjects.iter().find(|subject| subject.scenario.name() == name);
        Some(format!("seed {seed} of {}", subject.map_or_else(|| name.clone(), Subject::id)))
    }

    /// Returns a warning about the known failures that have no limit on the number of matching runs.
    fn missing_run_limit_note(&self) -> Option<String> {
        let unbounded_known_failures: Vec<_> = self
            .known_failures()
            .into_iter()
            .filter(|known| self.known_failure_run_limit(known).is_none())
            // An entry that has a recorded frequency and did not occur has hidden nothing, and needs no change.
            .filter(|known| known.recorded.is_none() || self.known_failure_occurrences(known).is_some())
            .collect();
        let remedy = match unbounded_known_failures.iter().any(|known| known.recorded.is_none()) {
            true => {
                format!("`{}` sets limits in whitewater.toml", self.record_command("--record-known-failures"))
            }
            false => "limits apply only to `whitewater test`".to_owned(),
        };
        let count_text = pluralize(unbounded_known_failures.len() as u64, "unbounded known failure");
        (!unbounded_known_failures.is_empty() && !self.has_only_regressions())
            .then(|| format!("{count_text} would hide any number of runs with the same cause; {remedy}"))
    }
}
