//! The parts of a scenario for which a plan has no field: IDs of timeline entries, and conditions that a
//! `Predicate` cannot represent. They are attached to actions, so they stay with them when a plan is edited.

use crate::model::action::{Action, AdminRequest, Target};
use crate::predicate::Condition;

/// An action with annotations. Use [`Action::unannotated`] for the action and the plan's methods for the
/// rest.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Annotated {
    pub(crate) action: Action,
    /// The name by which conditions refer to the action.
    pub(crate) id: Option<String>,
    /// Replaces the predicate that the timeline entry or the `chaos` entry waits for.
    pub(crate) when: Option<Condition>,
    /// An expectation. The timeline entry that carries it is not an action, and has no number.
    pub(crate) expect: Option<(Quantifier, Condition)>,
}

/// When a condition is expected to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Quantifier {
    /// At the end of the run.
    Finally,
    /// After some step; over many seeds, in at least one run.
    Sometimes,
    /// After no step.
    Never,
    /// At the end of `run_for`, before the recovery check.
    BeforeRecovery,
}

impl Quantifier {
    /// The keyword in a scenario file.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Finally => "finally",
            Self::Sometimes => "sometimes",
            Self::Never => "never",
            Self::BeforeRecovery => "before_recovery",
        }
    }
}

impl Annotated {
    /// Converts to a plan's action, which is wrapped only if it has an annotation.
    pub(crate) fn into_action(self) -> Action {
        if self.id.is_none() && self.when.is_none() && self.expect.is_none() {
            return self.action;
        }
        Action::Administer(Target::All, AdminRequest::Annotated(Box::new(self)))
    }
}

impl Action {
    /// The action without its annotations. Match on this to find out what an action of a plan does.
    #[must_use]
    pub fn unannotated(&self) -> &Self {
        self.annotated().map_or(self, |annotated| &annotated.action)
    }

    pub(crate) fn annotated(&self) -> Option<&Annotated> {
        if let Self::Administer(_, AdminRequest::Annotated(annotated)) = self {
            Some(annotated)
        } else {
            None
        }
    }

    pub(crate) fn annotated_mut(&mut self) -> Option<&mut Annotated> {
        if let Self::Administer(_, AdminRequest::Annotated(annotated)) = self {
            Some(annotated)
        } else {
            None
        }
    }
}
