//! The text output of a campaign.

use crate::outcome::record::Record;
use crate::outcome::test_report::conclusion::TestReportExt;
use crate::outcome::test_report::{Regressions, TestReport};
use crate::sections::admin_requests::administered;
use crate::sections::failure::Shown;
use crate::sections::failure_groups::{
    self, Earlier, Fate, failing_seeds, failures, repeated, saved_failures,
};
use crate::sections::headline::{Severity, worst_last};
use crate::sections::scenario::{Talk, result};
use crate::sections::scenario_line::Columns;
use crate::sections::totals::{seen, sum};
use crate::text::styled::Page;

impl TestReport {
    /// What was tested, the failures with the worst last, and the result.
    #[must_use]
    pub fn page(&self, talk: Talk) -> Page {
        let Record { subjects, summaries, groups, earlier, hung, .. } = &self.record;
        let (program, results, verbose) =
            (self.record.program(), self.record.results(), talk == Talk::Verbose);
        let is_found_again = |one: &Earlier| {
            one.fate == Fate::Fails && groups.iter().any(|group| group.capsule.as_ref() == Some(&one.path))
        };
        let saved: Vec<Earlier> =
            earlier.iter().filter(|one| verbose || !is_found_again(one)).cloned().collect();
        let mut page = saved_failures(program, &saved, &self.evidence);
        if let Some(regressions) =
            self.regressions.as_ref().filter(|all| verbose || all.only && talk != Talk::Quiet)
        {
            page.append(regressions.passes(verbose));
        }
        let columns = Columns::of(subjects);
        // A suite has dozens of scenarios, which its closing lines summarise.
        let talk = if self.suite.is_some() && !verbose { Talk::Quiet } else { talk };
        for (subject, summary) in &results {
            page.append(result(subject, summary, columns, Shown::Nothing, talk));
            if verbose {
                page.append(failing_seeds(summary));
            }
        }
        if verbose && !self.has_only_regressions() {
            page.append(seen(&sum(summaries))).append(administered(summaries)).append(repeated(summaries));
            page.append(self.omitted_probe_lines());
        }
        page.append(self.suggested_known_failures(verbose));
        let mut failures = failures(&results, groups, earlier, &self.capsule_seeds, verbose);
        failures.extend(hung.chunks(1).map(|one| (Severity::Panic, failure_groups::hung(program, one))));
        failures.extend(self.frequency_failures());
        failures.splice(..0, self.regressions.iter().flat_map(Regressions::failures));
        page.append(worst_last(failures)).append(self.closing_lines());
        page
    }
}
