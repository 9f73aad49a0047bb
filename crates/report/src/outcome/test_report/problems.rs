//! The reasons not to pass that no scenario's summary shows: saved failures, hangs, and missing runs.

use crate::outcome::failure_kinds::Kind;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::failure_groups::{Earlier, Fate, Hung};
use crate::sections::headline::heading;
use crate::subject::quoted;
use crate::text::format::{counted, grouped};
use whitewater_campaign::shard::Shard;

impl TestReport {
    /// Every such reason.
    pub(crate) fn problems(&self) -> Vec<Kind> {
        let saved = self.record.earlier.iter().filter(|one| one.fate == Fate::Fails);
        let hung = self.record.hung.iter().map(|hung| self.hang(hung));
        let regressions = self.regressions.iter().flat_map(Regressions::problems);
        saved
            .map(|one| self.saved_failure(one))
            .chain(regressions)
            .chain(hung)
            .chain(self.too_frequent().map(|(_, kind)| kind))
            .chain(self.shortfall())
            .collect()
    }

    fn saved_failure(&self, saved: &Earlier) -> Kind {
        let evidence = self.evidence.get(&saved.capsule).map_or("still reproduces", String::as_str);
        let fact = format!("{}: {evidence}", heading(saved.property));
        Kind {
            capsule: Some(saved.path.clone()),
            replay: Some(format!("{} replay {}", self.record.program(), quoted(&saved.path))),
            ..Kind::new(Status::of_failure(saved.property), format!("saved failure {}", saved.capsule), fact)
        }
    }

    fn hang(&self, Hung { scenario, seed, .. }: &Hung) -> Kind {
        let subject = self.record.subjects.iter().find(|subject| subject.file == *scenario);
        let title = format!("seed {seed} of {scenario} hung");
        Kind {
            replay: subject.map(|subject| subject.repeat(*seed, "")),
            ..Kind::new(Status::Violated, title, "a step did not return".to_owned())
        }
    }

    /// Why the runs that happened are not enough for a pass.
    pub(super) fn shortfall(&self) -> Option<Kind> {
        let shards = &self.record.shards;
        let missing =
            if self.scope == Shard::WHOLE { shards.of.saturating_sub(shards.done.len() as u64) } else { 0 };
        let unfinished = self.unfinished().filter(|runs| *runs > 0).count() as u64;
        let (status, fact) = if self.interrupted {
            (Status::Interrupted, "the command did not finish".to_owned())
        } else if missing > 0 {
            (
                Status::Incomplete,
                format!("{} of {} missing or incomplete", grouped(missing), counted(shards.of, "shard")),
            )
        } else if unfinished > 0 && self.failed_fast {
            (Status::Incomplete, "stopped at the first failure (--fail-fast)".to_owned())
        } else if unfinished > 0 && self.record.timed && self.record.hung.is_empty() {
            (
                Status::Incomplete,
                format!("{} did not run within the time limit (--for)", counted(unfinished, "scenario")),
            )
        } else if unfinished > 0 {
            (Status::Incomplete, format!("{} did not finish", counted(unfinished, "scenario")))
        } else if let Some(shortfall) =
            self.regressions.as_ref().and_then(|all| all.shortfall(self.scope == Shard::WHOLE))
        {
            shortfall
        } else if self.status_of_scenarios() == Status::NothingRan {
            (Status::NothingRan, "every scenario was skipped".to_owned())
        } else {
            (Status::Incomplete, self.missing_evidence()?)
        };
        Some(Kind::new(status, "not everything was tested".to_owned(), fact))
    }
}
