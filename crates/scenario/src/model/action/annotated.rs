//! Attaches extra data ("annotations") to an action: the ID of its timeline entry, names of nodes, a trigger
//! condition or expectation that a `Predicate` cannot represent, or a setting. `Plan` has no
//! fields for this data, so it is stored in a wrapper that moves with the action when the plan is
//! edited.

use crate::model::action::message_trigger::MessageTrigger;
use crate::model::action::node_names::NodeNames;
use crate::model::action::{Action, AdminRequest, Target};
use crate::model::capacity::CapacityPlan;
use crate::model::client_settings::ClientSettings;
use crate::predicate::Condition;
use std::fmt;

/// An action together with its annotations: an ID, a trigger condition or an expectation. Use
/// [`Action::unannotated`] to get the wrapped action, and the methods of `Plan` and `TimelineEntry`
/// to read the annotations.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct AnnotatedAction {
    pub(crate) action: Action,
    /// The ID by which conditions refer to the action, as in `completed(ID)`.
    pub(crate) id: Option<String>,
    pub(crate) names: NodeNames,
    /// The condition that triggers the action. If present, it overrides the predicate in the trigger of
    /// the enclosing timeline entry or `chaos` entry.
    pub(crate) trigger_condition: Option<Condition>,
    /// The message that triggers the action, in place of that predicate.
    pub(crate) trigger_message: Option<MessageTrigger>,
    /// An expectation stored in the timeline. A timeline entry that holds one runs no action, and traces
    /// skip that entry when they number the actions.
    pub(crate) expectation: Option<(Quantifier, Condition)>,
    /// The setting `disk.partial_writes`, which applies to the whole run. Like an expectation, it has a
    /// timeline entry of its own that runs no action.
    pub(crate) enables_partial_writes: bool,
    /// The setting `capacity`, which has such an entry too.
    pub(crate) capacity: Option<CapacityPlan>,
    /// The settings of the clients, which have such an entry unless all are the defaults.
    pub(crate) clients: Option<ClientSettings>,
    /// The setting `"compose_faults": false`, which has such an entry too.
    pub(crate) ends_faults_together: bool,
    /// The setting `allow_stale_reads`, which has such an entry too.
    pub(crate) allows_stale_reads: bool,
}

// An `explore` checkpoint identifies its plan by this text, so the setting appears only if it is on.
impl fmt::Debug for AnnotatedAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            action,
            id,
            names,
            trigger_condition,
            trigger_message,
            expectation,
            enables_partial_writes,
            capacity,
            clients,
            ends_faults_together,
            allows_stale_reads,
        } = self;
        let mut fields = f.debug_struct("AnnotatedAction");
        fields.field("action", action).field("id", id);
        fields.field("trigger_condition", trigger_condition).field("expectation", expectation);
        if !names.is_empty() {
            fields.field("names", names);
        }
        if let Some(trigger) = trigger_message {
            fields.field("trigger_message", trigger);
        }
        if *enables_partial_writes {
            fields.field("enables_partial_writes", enables_partial_writes);
        }
        if let Some(capacity) = capacity {
            fields.field("capacity", capacity);
        }
        if let Some(clients) = clients {
            fields.field("clients", clients);
        }
        if *ends_faults_together {
            fields.field("ends_faults_together", ends_faults_together);
        }
        if *allows_stale_reads {
            fields.field("allows_stale_reads", allows_stale_reads);
        }
        fields.finish()
    }
}

/// When an expectation's condition is evaluated during a run, and what result is required.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Quantifier {
    /// The condition must hold at the end of the run.
    Finally,
    /// The condition must hold after at least one step. With many seeds, one such run is enough.
    Sometimes,
    /// The condition must be false after every step.
    Never,
    /// The condition must hold at the end of `run_for`, before the recovery check.
    BeforeRecovery,
    /// The condition must hold after every step of `run_for`.
    Always,
    /// The condition must hold at the end of `run_for`, or else once the faults have ended. Holding earlier does not count,
    /// because a condition such as `logs equal` holds before the first fault of any run.
    Eventually,
}

impl Quantifier {
    /// The quantifier's keyword in a scenario file, such as `"finally"`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Finally => "finally",
            Self::Sometimes => "sometimes",
            Self::Never => "never",
            Self::BeforeRecovery => "before_recovery",
            Self::Always => "always",
            Self::Eventually => "eventually",
        }
    }
}

impl AnnotatedAction {
    /// An action without annotations.
    pub(crate) fn new(action: Action) -> Self {
        Self {
            action,
            id: None,
            names: NodeNames::default(),
            trigger_condition: None,
            trigger_message: None,
            expectation: None,
            enables_partial_writes: false,
            capacity: None,
            clients: None,
            ends_faults_together: false,
            allows_stale_reads: false,
        }
    }

    /// Returns true if the timeline entry only stores an expectation or a setting.
    pub(crate) fn is_placeholder(&self) -> bool {
        self.expectation.is_some()
            || self.enables_partial_writes
            || self.capacity.is_some()
            || self.clients.is_some()
            || self.ends_faults_together
            || self.allows_stale_reads
    }

    /// Wraps this value in an `Action`. Returns the inner action unwrapped if it has no annotations.
    pub(crate) fn into_action(self) -> Action {
        if self.id.is_none()
            && self.names.is_empty()
            && self.trigger_condition.is_none()
            && self.trigger_message.is_none()
            && !self.is_placeholder()
        {
            return self.action;
        }
        Action::Administer(Target::All, AdminRequest::Annotated(Box::new(self)))
    }
}

impl Action {
    /// Returns the action without its annotations (ID, trigger condition or expectation). Call this
    /// before matching on an action taken from a plan.
    #[must_use]
    pub fn unannotated(&self) -> &Self {
        self.as_annotated_action().map_or(self, |annotated_action| &annotated_action.action)
    }

    pub(crate) fn as_annotated_action(&self) -> Option<&AnnotatedAction> {
        if let Self::Administer(_, AdminRequest::Annotated(annotated_action)) = self {
            Some(annotated_action)
        } else {
            None
        }
    }

    pub(crate) fn as_annotated_action_mut(&mut self) -> Option<&mut AnnotatedAction> {
        if let Self::Administer(_, AdminRequest::Annotated(annotated_action)) = self {
            Some(annotated_action)
        } else {
            None
        }
    }
}
