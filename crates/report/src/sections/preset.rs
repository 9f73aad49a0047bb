//! Says which preset is in effect.

use whitewater_scenario::duration::DisplayDuration;
use whitewater_scenario::internal::preset_of;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;

/// Names the scenario's preset, with the timeouts of `plan` unless they depend on the seed. `system` is the one that ran.
pub(crate) fn describe_preset(scenario: &Scenario, plan: &Plan, system: &str) -> Option<String> {
    let mut text = format!("preset {}", preset_of(scenario)?);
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
