//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::advice::{MESSAGE_TRIGGER, find_markdown_fence, shared_timer_help};
pub use crate::bytes::format_bytes;
pub use crate::file::expect::parse_measure_value;
pub use crate::file::short_names::{KNOWN_OPTIONS, section_of};
pub use crate::model::disruption::{DISRUPTION_OPTION, members_imply_check_quorum};
pub use crate::predicate::parse::join_with_or;
pub use crate::scenario::digest::{add_source_digest, source_digest, with_source};
pub use crate::scenario::from_plan::from_plan;
pub use crate::scenario::overrides::VARIANT_PATH;
pub use crate::scenario::parse::is_too_large;
pub use crate::syntax::likely_names::likely_names;
pub use crate::validate::variants::MAX_VARIANTS;

use crate::file::expect::Expectation;
use crate::file::experiments;
use crate::file::message::RaftMessageKind;
use crate::file::preset::Preset;
use crate::model::measure::Measure;
use crate::model::per_node::split_node_prefix;
use crate::model::plan::{Claim, ClientRetries, Plan, SystemConfig};
use crate::scenario::{Diagnostic, Scenario};
use crate::syntax::setting::Setting;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;

/// The name of a message as a filter's `kind` takes it.
#[must_use]
pub fn kind_in_scenario(kind: Kind) -> &'static str {
    RaftMessageKind::name(kind)
}

/// An option or a bug that applies to one node only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeSetting<'a> {
    /// The node that the option or bug applies to.
    pub node: NodeId,
    /// The name of the option or bug without the node prefix, such as `entries_per_append`.
    pub name: &'a str,
    /// The name with the node prefix, such as `n3.entries_per_append`. Error messages quote this form.
    pub full_name: &'a str,
}

/// Accessors for the per-node settings of a [`SystemConfig`].
pub trait SystemConfigExt {
    /// Iterates over the per-node options, followed by the per-node bugs.
    fn node_settings(&self) -> impl Iterator<Item = NodeSetting<'_>>;
}

impl SystemConfigExt for SystemConfig {
    fn node_settings(&self) -> impl Iterator<Item = NodeSetting<'_>> {
        self.names().filter_map(|full_name| {
            split_node_prefix(full_name).map(|(node, name)| NodeSetting { node, name, full_name })
        })
    }
}

/// What the commands need of a [`Scenario`].
pub trait ScenarioExt {
    /// The names of the variants, in the file's order. Empty once one is selected.
    fn variants(&self) -> &[String];
    /// Whether an override set an option of the system by its short name.
    fn has_short_options(&self) -> bool;
    /// The expectations of the file that its plans lack, because ordered connections rule them out.
    fn ruled_out_claims(&self) -> Vec<Claim>;
    /// The path of an action in the file, such as `timeline[2]` or `timeline[0].do[1]`.
    fn path_of_action(&self, action_index: usize) -> String;
    /// How the clients look for the leader.
    fn client_retries(&self) -> ClientRetries;
    /// Records these measures too. The scenario's text stays as it is.
    fn add_measures(&mut self, measures: &[Measure]);
}

impl ScenarioExt for Scenario {
    fn variants(&self) -> &[String] {
        &self.variants
    }

    fn has_short_options(&self) -> bool {
        self.has_short_options
    }

    fn ruled_out_claims(&self) -> Vec<Claim> {
        self.file
            .expect
            .iter()
            .map(Expectation::claim)
            .filter(|claim| !self.file.network.can_meet(claim))
            .collect()
    }

    fn path_of_action(&self, action_index: usize) -> String {
        match self.file.timeline.get(action_index).map_or((action_index, None), |entry| entry.origin) {
            (entry, None) => format!("timeline[{entry}]"),
            (entry, Some(position)) => format!("timeline[{entry}].do[{position}]"),
        }
    }

    fn client_retries(&self) -> ClientRetries {
        self.file.retries()
    }

    fn add_measures(&mut self, measures: &[Measure]) {
        self.file.measure.retain(|measure| !measures.contains(measure));
        self.file.measure.extend(measures);
    }
}

/// Like [`Setting::parse`], for the argument of `flag`, which all errors in it then name.
///
/// # Errors
///
/// If the argument is not `PATH=VALUE`.
pub fn parse_setting(flag: &'static str, argument: &str) -> Result<Setting, Box<Diagnostic>> {
    let mut setting =
        Setting::parse(argument).map_err(|error| Diagnostic { file: flag.to_owned(), ..*error })?;
    setting.flag = flag;
    Ok(setting)
}

/// The name of the scenario's `preset`.
#[must_use]
pub fn preset_of(scenario: &Scenario) -> Option<&'static str> {
    scenario.file.preset.map(Preset::name)
}

/// Names what the scenario uses that no experiment with its `preset` has validated. `plan` is one of the scenario's.
#[must_use]
pub fn unvalidated_parts(scenario: &Scenario, plan: &Plan) -> Vec<String> {
    scenario.file.preset.map_or_else(Vec::new, |preset| experiments::gaps(preset, &scenario.file, plan))
}

/// Says what to change if the product of the scenario's `preset` cannot be configured with the timeouts of this seed.
#[must_use]
pub fn refusal_by_product(scenario: &Scenario, seed: u64) -> Option<&'static str> {
    scenario.file.preset?.refusal(&scenario.plan(seed).timing)
}

/// Returns true if the scenario's `preset` gives the option this value.
#[must_use]
pub fn is_set_by_preset(scenario: &Scenario, option: &str, value: u64) -> bool {
    scenario.file.preset.is_some_and(|preset| preset.options().any(|setting| setting == (option, value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_settings_omit_cluster_wide_options_and_bugs() {
        let options = ["a", "n2.a", "n64.a", "name.a"].map(|name| (name.to_owned(), 1)).into();
        let config = SystemConfig { name: "x".to_owned(), options, bug: Some("k + n3.l".to_owned()) };
        let expected = [
            NodeSetting { node: NodeId(1), name: "a", full_name: "n2.a" },
            NodeSetting { node: NodeId(2), name: "l", full_name: "n3.l" },
        ];
        assert_eq!(Vec::from_iter(config.node_settings()), expected);
    }
}
