//! What the commands ask about a scenario's file.

use crate::file::expect::Expectation;
use crate::file::experiments;
use crate::file::preset::Preset;
use crate::model::measure::Measure;
use crate::model::plan::{Claim, ClientRetries, Plan};
use crate::scenario::Scenario;

impl Scenario {
    /// The names of the variants, in the file's order. Empty once one is selected.
    #[must_use]
    pub fn variants(&self) -> &[String] {
        &self.variants
    }

    /// Whether an override set an option of the system by its short name.
    #[must_use]
    pub fn has_short_options(&self) -> bool {
        self.has_short_options
    }

    /// The expectations of the file that its plans lack, because ordered connections rule them out.
    #[must_use]
    pub fn ruled_out_claims(&self) -> Vec<Claim> {
        self.file
            .expect
            .iter()
            .map(Expectation::claim)
            .filter(|claim| !self.file.network.can_meet(claim))
            .collect()
    }

    /// The path of an action in the file, such as `timeline[2]` or `timeline[0].do[1]`.
    #[must_use]
    pub fn path_of_action(&self, action_index: usize) -> String {
        match self.file.timeline.get(action_index).map_or((action_index, None), |entry| entry.origin) {
            (entry, None) => format!("timeline[{entry}]"),
            (entry, Some(position)) => format!("timeline[{entry}].do[{position}]"),
        }
    }

    /// How the clients look for the leader.
    #[must_use]
    pub fn client_retries(&self) -> ClientRetries {
        self.file.retries()
    }

    /// Records these measures too. The scenario's text stays as it is.
    pub fn add_measures(&mut self, measures: &[Measure]) {
        self.file.measure.retain(|measure| !measures.contains(measure));
        self.file.measure.extend(measures);
    }

    /// The name of the scenario's `preset`.
    #[must_use]
    pub fn preset(&self) -> Option<&'static str> {
        self.file.preset.map(Preset::name)
    }

    /// Names what the scenario uses that no experiment with its `preset` has validated. `plan` is one of the scenario's.
    #[must_use]
    pub fn unvalidated_parts(&self, plan: &Plan) -> Vec<String> {
        self.file.preset.map_or_else(Vec::new, |preset| experiments::gaps(preset, &self.file, plan))
    }

    /// Says what to change if the product of the scenario's `preset` cannot be configured with the timeouts of this seed.
    #[must_use]
    pub fn refusal_by_product(&self, seed: u64) -> Option<&'static str> {
        self.file.preset?.refusal(&self.plan(seed).timing)
    }

    /// Returns true if the scenario's `preset` gives the option this value.
    #[must_use]
    pub fn is_set_by_preset(&self, option: &str, value: u64) -> bool {
        self.file.preset.is_some_and(|preset| preset.options().any(|setting| setting == (option, value)))
    }
}
