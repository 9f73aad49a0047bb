//! Says which release each node of an upgrade test ran, and whether that matters to the failure.

use crate::why::format::format_millis;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Release;
use whitewater_sim::releases::ControlResult;
use whitewater_sim::verdict::Verdict;

/// The lines that precede the explanation of a run with two releases.
pub(super) fn release_notices(verdict: &Verdict) -> Vec<String> {
    let Some(releases) = &verdict.details.releases else { return Vec::new() };
    let failure = verdict.violation.as_ref().or(verdict.failures().next());
    let step = failure.map_or(verdict.steps, |finding| finding.at.step);
    let describe = |node: NodeId| match releases.in_step(node, step) {
        (release, None) => format!("{node} {}", release.name()),
        (Release::New, Some(at)) => format!("{node} new since {}", format_millis(at.time)),
        (Release::Old, Some(at)) => format!("{node} old again since {}", format_millis(at.time)),
    };
    let nodes = Vec::from_iter((0..verdict.nodes).map(NodeId).map(describe));
    let control = releases.control.map(|result| match result {
        ControlResult::UpgradeMatters => {
            "the upgrade matters: with this seed, neither release alone fails like this".to_owned()
        }
        ControlResult::FailsAlone(release) => format!(
            "the upgrade does not matter: with this seed, the {} release alone fails like this",
            release.name()
        ),
    });
    control.into_iter().chain([format!("releases at the failure: {}", nodes.join(", "))]).collect()
}
