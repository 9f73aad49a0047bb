//! Reports waivers and known failures.

use crate::encoding::exemptions::KnownFailureJson;
use crate::outcome::test_report::{Suite, TestReport};
use crate::sections::exemptions::{known_failure_entry, known_note, waiver_note};
use crate::text::format::{format_number, pluralize};
use crate::text::styled::StyledText;
use serde::Serialize;
use std::collections::BTreeSet;
use whitewater_campaign::fuzz::Occurrences;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::{Cause, Frequency, KnownFailure, Source, Waiver};
use whitewater_check::property::{Class, Property};

/// The maximum number of suggested `[[known_failure]]` entries printed without `-v`.
const MAX_SUGGESTED: usize = 10;

/// The command that records known failures in the project file.
pub(super) const RECORD_COMMAND: &str = "whitewater test --record-known-failures";

/// A known failure and how often it occurred.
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
    /// The entries of the project file that would accept the failures of this report. Empty unless `verbose`
    /// or [`TestReport::suggests_known_failures`] is set.
    #[must_use]
    pub fn suggested_known_failures(&self, verbose: bool) -> StyledText {
        let (mut output, known) = (StyledText::new(), self.known_failures());
        let is_new = |(cause, count): &(&Cause, &Occurrences)| {
            count.runs > 0 || known.iter().all(|entry| entry.cause != **cause)
        };
        let causes: Vec<(&Cause, &Occurrences)> = self.causes.new.iter().filter(is_new).collect();
        if causes.is_empty() || !(verbose || self.suggests_known_failures) {
            return output;
        }
        let is_long = causes.len() > MAX_SUGGESTED && !verbose;
        output.end_line().plain(match (is_long, self.suite.is_some()) {
            (true, true) => format!("To accept these failures until they are fixed, run `{RECORD_COMMAND}`."),
            (true, false) => {
                format!(
                    "To accept these failures for now, add -v for {} [[known_failure]] entries.",
                    causes.len()
                )
            }
            (false, true) => {
                format!("To accept these failures, run `{RECORD_COMMAND}`, or add to whitewater.toml:")
            }
            (false, false) => {
                "To accept these failures until they are fixed, add to whitewater.toml:".to_owned()
            }
        });
        output.end_line();
        // Counts from part of a suite would set limits that the whole suite exceeds.
        let budget = self
            .suite
            .as_ref()
            .filter(|suite| self.is_whole_suite() && !suite.is_filtered())
            .map(Suite::budget);
        for (cause, count) in causes.into_iter().filter(|_| !is_long) {
            output
                .append(known_failure_entry(cause, budget.map(|budget| Frequency::new(count.runs, budget))));
        }
        output
    }

    /// The waivers of all scenarios.
    pub(super) fn waivers(&self) -> BTreeSet<Waiver> {
        let mut waivers = BTreeSet::from_iter(self.exemptions.waivers().iter().cloned());
        for (subject, summary) in self.record.results() {
            let declared = subject.scenario.exemptions();
            // Older documents and library callers name a system's waivers only in the summary.
            let others = summary.waived.iter().filter(|property| !declared.waives(**property));
            waivers
                .extend(others.filter_map(|property| Waiver::new(property.name(), "", Source::System).ok()));
            waivers.extend(declared.waivers().iter().cloned());
        }
        waivers
    }

    pub(super) fn known_failures(&self) -> BTreeSet<&KnownFailure> {
        let per_scenario = self.record.subjects.iter().map(|subject| subject.scenario.exemptions());
        per_scenario.chain([&self.exemptions]).flat_map(|exemptions| exemptions.known_failures()).collect()
    }

    fn occurrences(&self, known: &KnownFailure) -> Option<&Occurrences> {
        let saved = || self.causes.new.get(&known.cause).filter(|count| count.runs == 0);
        self.causes.known.get(&known.cause).or_else(saved)
    }

    pub(super) fn known_results(&self) -> Vec<KnownFailureResult> {
        let result = |known| {
            let runs = self.occurrences(known).map(|count| count.runs);
            KnownFailureResult {
                known: KnownFailureJson::from_known_failure(known),
                occurred: runs.is_some(),
                runs: runs.unwrap_or(0),
                limit: self.run_limit(known),
            }
        };
        self.known_failures().into_iter().map(result).collect()
    }

    /// The known safety violations and panics that occurred, each with the number of runs that it ended.
    pub(super) fn ended_by_known_failures(&self) -> impl Iterator<Item = (Property, u64)> {
        let known = self.causes.known.iter().map(|(cause, count)| (cause.property(), count.runs));
        known.filter(|(property, runs)| {
            property.class() == Class::Outcome && *property != Property::Progress && *runs > 0
        })
    }

    /// The part of the result line about exemptions. It names each safety or liveness property.
    pub(super) fn waiver_remarks(&self) -> impl Iterator<Item = String> {
        let waived = self.waivers().into_iter().map(|waiver| waiver.property);
        let (severe, invariants): (BTreeSet<_>, BTreeSet<_>) =
            waived.partition(|property| property.class() == Class::Outcome || *property == Property::Audit);
        let known =
            self.causes.known.iter().filter(|(_, count)| count.runs > 0).map(|(cause, _)| cause.property());
        let known: BTreeSet<&str> =
            known.filter(|property| property.class() == Class::Outcome).map(Property::name).collect();
        let severe: Vec<&str> = severe.into_iter().map(Property::name).collect();
        [
            (!invariants.is_empty())
                .then(|| format!("{} waived", pluralize(invariants.len() as u64, "invariant"))),
            (!severe.is_empty()).then(|| format!("WAIVED: {}", severe.join(", "))),
            (!known.is_empty()).then(|| format!("KNOWN: {}", Vec::from_iter(known).join(", "))),
        ]
        .into_iter()
        .flatten()
    }

    pub(super) fn exemption_notes(&self) -> Vec<String> {
        let mut notes: Vec<String> = self.waivers().iter().map(waiver_note).collect();
        // The entries are being replaced, and the command lists the changes.
        if self.exemptions.accepts_all() {
            notes.push("every failure that can be listed was accepted (--record-known-failures)".to_owned());
            return notes;
        }
        for known in self.known_failures() {
            let status = match self.occurrences(known).map(|count| (count.runs, self.example_run(count))) {
                Some((runs, Some(example))) => {
                    let verb = if known.cause.property().class() == Class::Outcome { "ended" } else { "in" };
                    let limit =
                        self.run_limit(known).map(|limit| format!(" (limit {})", format_number(limit)));
                    let limit = limit.unwrap_or_default();
                    format!("{verb} {}{limit}, such as {example}", pluralize(runs, "run"))
                }
                Some(_) => "in a saved failure".to_owned(),
                None if self.has_only_regressions() => {
                    "was not counted, because only regressions ran".to_owned()
                }
                None if self.scope != Shard::WHOLE => "did not occur in this shard".to_owned(),
                None => "did not occur in these runs; remove it if fixed".to_owned(),
            };
            notes.push(known_note(known, &status));
        }
        notes.extend(self.unbounded_note());
        notes
    }

    /// Names one of the counted runs, such as `seed 3 of suite/small`.
    pub(super) fn example_run(&self, count: &Occurrences) -> Option<String> {
        let (seed, name) = count.example.as_ref()?;
        let subject = self.record.subjects.iter().find(|subject| subject.scenario.name() == name);
        Some(format!("seed {seed} of {}", subject.map_or(name, |subject| &subject.file)))
    }

    /// Returns a warning about the known failures that have no limit on the number of matching runs.
    fn unbounded_note(&self) -> Option<String> {
        let unbounded: Vec<_> =
            self.known_failures().into_iter().filter(|known| self.run_limit(known).is_none()).collect();
        let remedy = match unbounded.iter().any(|known| known.recorded.is_none()) {
            true => format!("`{RECORD_COMMAND}` sets limits in whitewater.toml"),
            false => "limits apply only to `whitewater test`".to_owned(),
        };
        let count = pluralize(unbounded.len() as u64, "unbounded known failure");
        (!unbounded.is_empty() && !self.has_only_regressions())
            .then(|| format!("{count} would hide any number of runs with the same cause; {remedy}"))
    }
}
