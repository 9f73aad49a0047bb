//! Explains a run whose recording may lack the contents of its messages.

use crate::recording::Recording;
use crate::why::{Explanation, build_explanation};
use whitewater_sim::verdict::Verdict;

/// Like [`explain`](crate::why::explain), but returns `None` if the explanation depends on the contents of a
/// message that were not recorded.
#[must_use]
pub fn explain_unless_contents_are_missing(recording: &Recording, verdict: &Verdict) -> Option<Explanation> {
    let (explanation, lacks_contents) = build_explanation(recording, verdict);
    (!lacks_contents).then_some(explanation)
}
