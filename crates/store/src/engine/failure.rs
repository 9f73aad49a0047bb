//! A failure of a store, and its signature.
//!
//! Users commit causes to their project files, so changing the text of a cause is a breaking change.

use crate::disk::Model;
use crate::disk::image::Image;
use crate::engine::expectation::Expectation;
use crate::engine::host::{ErrorKind, Fault};
use crate::engine::recovery::FollowUp;
use crate::engine::script::Script;
use crate::engine::session::{Crash, Session};
use crate::engine::violation::{Symptom, Violation};
use std::sync::Arc;

/// The start of every cause of a store.
const CAUSE_PREFIX: &str = "store: ";

/// A bit that was flipped in a file.
#[derive(Clone, Debug)]
pub(crate) struct Flip {
    pub(crate) path: String,
    pub(crate) offset: u64,
    pub(crate) bit: u8,
}

/// A violation, and how it came about.
#[derive(Clone, Debug)]
pub struct Failure {
    pub(crate) violation: Violation,
    /// The workload.
    pub script: Script,
    pub(crate) session: Arc<Session>,
    pub(crate) crash: Crash,
    pub(crate) flip: Option<Flip>,
    /// The folder after the crash.
    pub image: Image,
    pub(crate) expectation: Expectation<'static>,
    pub(crate) follow_up: FollowUp,
    /// Whether only data is lost that was loaded after a kill, and not written again.
    pub(crate) loses_only_loaded_data: bool,
}

impl Failure {
    /// The weakest model that allows all of its crashes.
    #[must_use]
    pub fn model(&self) -> Model {
        self.session.restart.iter().map(|restart| restart.crash.model).fold(self.crash.model, Model::max)
    }

    /// Returns true if the failure does not fail the test.
    #[must_use]
    pub fn is_warning(&self) -> bool {
        // No file system that was observed is as weak as POSIX allows, and a timer may delete the files later.
        self.model() == Model::Posix
            || self.violation.symptom == Symptom::FilesPileUp && self.needs_no_fault()
    }

    /// Returns true if the only unusual event is a compaction with a lower index than an earlier one.
    pub(crate) fn follows_late_compaction(&self) -> bool {
        let answered = self.session.answered(self.crash.point);
        self.needs_no_fault()
            && self.session.history.late_compaction.is_some_and(|position| position <= answered)
    }

    /// The name of the violated property.
    #[must_use]
    pub fn property(&self) -> &'static str {
        self.violation.symptom.property()
    }

    /// How the store's process was lost, if it was.
    #[must_use]
    pub fn error_kind(&self) -> Option<ErrorKind> {
        self.violation.error.as_ref().map(|error| error.kind)
    }

    /// Returns true if the store loads a wrong state, rather than none.
    #[must_use]
    pub fn loses_data(&self) -> bool {
        self.violation.error.is_none()
    }

    /// Returns true if the store cannot even be created.
    #[must_use]
    pub fn is_at_first_open(&self) -> bool {
        self.needs_no_fault() && self.is_during_creation()
    }

    /// Returns true if the crash came before the store's first `open` was answered.
    pub(crate) fn is_during_creation(&self) -> bool {
        let first = self.session.restart.as_ref().map(|restart| (&restart.session, restart.crash.point));
        let (session, point) = first.unwrap_or((&self.session, self.crash.point));
        session.answered(point) == 0 && self.session.answered(self.crash.point) == 0
    }

    fn trigger(&self) -> &'static str {
        match (self.session.fault, self.model()) {
            _ if self.flip.is_some() => "after a flipped bit",
            _ if self.loses_only_loaded_data => "after a kill and a power failure",
            (Some(Fault::FailedSync(_)), _) => "after a failed fsync",
            (Some(Fault::FullDisk(_) | Fault::BriefFullDisk(_)), _) => "after a full disk",
            (Some(Fault::FailedRename(_)), _) => "after a failed rename",
            (None, _) if self.follows_late_compaction() => "after a late compaction",
            (None, _) if self.needs_no_fault() => "without any fault",
            (None, Model::Kill) => "after a kill",
            (None, Model::InOrder | Model::Pages | Model::Sectors) => "after a power failure",
            (None, Model::Posix) => "under strict POSIX rules",
        }
    }

    fn symptom_text(&self) -> String {
        let name = self.violation.symptom.name();
        if name.starts_with("store") && self.is_during_creation() {
            format!("new {name}")
        } else {
            name.to_owned()
        }
    }

    /// What went wrong after which fault. Failures are grouped by it.
    #[must_use]
    pub fn heading(&self) -> String {
        format!("{} {}", self.symptom_text(), self.trigger())
    }

    /// The heading of an explanation. Known failures and capsules match by [`Failure::heading`], so that one says
    /// "vote" even if the store had only a term to keep.
    pub(crate) fn title(&self) -> String {
        match self.violation.symptom == Symptom::VoteLost && !self.expectation.has_synced_vote() {
            true => format!("term is lost {}", self.trigger()),
            false => self.heading(),
        }
    }

    /// Orders failures by how little they need: no fault at all, and then each model.
    #[must_use]
    pub fn rank(&self) -> u8 {
        if self.needs_no_fault() { 0 } else { 1 + self.model() as u8 }
    }

    /// Returns true if a request fails, or the store fails after it has closed, with no fault before that.
    pub(crate) fn needs_no_fault(&self) -> bool {
        let has_closed = self.crash.model == Model::Kill && self.session.is_closed(self.crash.point);
        let has_fault = self.session.restart.is_some() || self.session.fault.is_some() || self.flip.is_some();
        !has_fault && (has_closed || self.violation.symptom == Symptom::RequestFails)
    }

    /// The text by which a known failure matches.
    #[must_use]
    pub fn cause(&self) -> String {
        match self.violation.error_summary().filter(|_| !self.is_warning()) {
            // The message tells bugs apart better than the fault does.
            Some(summary) => format!("{CAUSE_PREFIX}{}: {summary}", self.symptom_text()),
            None => format!("{CAUSE_PREFIX}{}", self.heading()),
        }
    }
}
