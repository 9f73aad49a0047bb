//! The node's two rule tables, which the driver always replaces together.

use whitewater_check::types::Command;
use whitewater_raft::{FeatureRules, Node, Rules};

#[derive(Clone, Copy, Debug)]
pub(super) struct RuleTables {
    pub(super) core: Rules<Command>,
    pub(super) features: FeatureRules<Command>,
}

impl RuleTables {
    pub(super) const CORRECT: Self = Self { core: Rules::PAPER, features: FeatureRules::THESIS };

    pub(super) fn install(&self, node: &mut Node<Command>) {
        node.set_rules(self.core);
        node.set_feature_rules(self.features);
    }
}
