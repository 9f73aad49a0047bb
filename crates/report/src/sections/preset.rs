//! Says which preset is in effect, and how far its predictions are validated.

use crate::subject::Subject;
use std::collections::BTreeSet;
use whitewater_scenario::duration::DisplayDuration;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;

/// Names the scenario's preset, with the timeouts of `plan` unless they depend on the seed. `system` is the one that ran.
pub(crate) fn describe_preset(scenario: &Scenario, plan: &Plan, system: &str) -> Option<String> {
    let mut text = format!("preset {}", scenario.preset()?);
    if system != "whitewater" {
        text += " without its habits";
    }
    if !plan
        .drawn
        .iter()
        .any(|(path, _)| path.starts_with("election_timeout") || path.starts_with("heartbeat"))
    {
        let [min, max, heartbeat] =
            [plan.timing.election_timeout_min, plan.timing.election_timeout_max, plan.timing.heartbeat]
                .map(DisplayDuration);
        text += &format!(", election timeout {min} to {max}, heartbeat {heartbeat}");
    }
    Some(text)
}

/// One note for each product, which names what no experiment has validated in these scenarios.
pub(crate) fn validation_notes(subjects: &[Subject]) -> impl Iterator<Item = String> {
    ["etcd", "consul"].into_iter().filter_map(move |preset| {
        let mut gaps = BTreeSet::new();
        for subject in subjects.iter().filter(|subject| subject.scenario.preset() == Some(preset)) {
            if subject.tested_system().system == "whitewater" {
                gaps.extend(
                    subject.scenario.unvalidated_parts(&subject.scenario.plan(subject.seeds.first())),
                );
            } else {
                gaps.insert("any Raft but the built-in one".to_owned());
            }
        }
        (!gaps.is_empty())
            .then(|| format!("not validated against real {preset}: {}", Vec::from_iter(gaps).join(", ")))
    })
}
