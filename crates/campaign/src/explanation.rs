//! The explanation of a failed run, as summaries and failure groups store it. [`mod@crate::why`] writes it.

use std::borrow::Cow;
use whitewater_check::types::At;

/// A short timeline of the events that made a run fail.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// What happened, in order of time. Empty if there is nothing to explain.
    pub lines: Vec<Line>,
    /// Descriptions of the injected faults without which the violation does not reproduce. `None` if
    /// the run was not retried without its faults.
    pub needs: Option<Vec<String>>,
}

/// One event in the explanation of a failed run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The virtual time and simulation step of the event, and the node on which it happened.
    pub at: At,
    /// What happened, as a sentence. A sentence about a node starts with the node's name.
    pub text: String,
    /// The section of the extended Raft paper or the thesis that states the relevant rule, such as
    /// `§5.3`. Empty if no rule applies.
    pub section: Cow<'static, str>,
    /// True if this event is at fault: the node broke the Raft rule cited in `section`.
    pub broken: bool,
}
