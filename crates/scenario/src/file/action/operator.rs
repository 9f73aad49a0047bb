//! The arguments of `restart`, `upgrade`, `wipe` and `restore`, and their conversion to and from a plan.

use crate::file::action::args::node_action_to_json;
use crate::file::option_value::OptionValue;
use crate::file::random_value::Sampler;
use crate::file::target::TargetSpec;
use crate::file::to_json::number_to_json;
use crate::model::plan::{Action, LossDetection, Release, Target};
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The arguments of `restart`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Restart")]
pub(crate) struct RestartArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// System options to change permanently. Running nodes crash first.
    pub(crate) options: Option<BTreeMap<String, OptionValue>>,
}

/// The arguments of `upgrade`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Upgrade")]
pub(crate) struct UpgradeArgs {
    /// The target nodes.
    node: TargetSpec,
    /// Return to the old release instead.
    #[serde(default)]
    rollback: bool,
}

/// The arguments of `wipe` and `restore`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "StateLoss")]
pub(crate) struct StateLossArgs {
    /// The target nodes.
    pub(crate) node: TargetSpec,
    /// Skip the action unless the system detects the loss.
    #[serde(default)]
    pub(crate) if_detected: bool,
}

impl RestartArgs {
    pub(crate) fn resolve(&self, sampler: &mut Sampler, path: &JsonPath<'_>) -> Action {
        let Some(options) = &self.options else { return Action::Restart(self.node.0) };
        let path = path.field("options");
        let sample = |(name, value): (&String, &OptionValue)| {
            (name.clone(), sampler.sample(&path.field(name), &value.0))
        };
        Action::RestartWith(self.node.0, options.iter().map(sample).collect())
    }
}

impl UpgradeArgs {
    pub(crate) fn resolve(self) -> Action {
        Action::Upgrade(self.node.0, if self.rollback { Release::Old } else { Release::New })
    }
}

impl StateLossArgs {
    /// Builds the action for a file without `beyond_raft`. See [`allow_undetected_loss`].
    pub(crate) fn resolve(self, action: fn(Target, LossDetection) -> Action) -> Action {
        let detection = if self.if_detected { LossDetection::SkipIfMissing } else { LossDetection::Required };
        action(self.node.0, detection)
    }
}

/// Applies the file's `"beyond_raft": true` to an action, so that it runs on any system.
pub(crate) fn allow_undetected_loss(action: &mut Action) {
    if let Action::Wipe(_, detection) | Action::Restore(_, detection) = action
        && *detection == LossDetection::Required
    {
        *detection = LossDetection::NotRequired;
    }
}

pub(super) fn state_loss_to_json(action_name: &str, nodes: Target, detection: LossDetection) -> Json {
    match detection {
        LossDetection::SkipIfMissing => {
            node_action_to_json(action_name, nodes, [("if_detected", Json::Scalar("true".to_owned()))])
        }
        LossDetection::Required | LossDetection::NotRequired => node_action_to_json(action_name, nodes, []),
    }
}

pub(super) fn upgrade_to_json(nodes: Target, release: Release) -> Json {
    match release {
        Release::Old => {
            node_action_to_json("upgrade", nodes, [("rollback", Json::Scalar("true".to_owned()))])
        }
        Release::New => node_action_to_json("upgrade", nodes, []),
    }
}

pub(super) fn restart_to_json(nodes: Target, options: &BTreeMap<String, u64>) -> Json {
    let options = options.iter().map(|(name, value)| (name.clone(), number_to_json(*value)));
    node_action_to_json("restart", nodes, [("options", Json::Object(options.collect()))])
}
