//! The node's two tables of replaceable Raft rules: the paper's core rules, and the rules of the
//! extensions. The adapter always replaces both tables together.

use whitewater_check::types::Command;
use whitewater_raft::{FeatureRules, Node, Rules};

#[derive(Clone, Copy, Debug)]
pub(super) struct RuleTables {
    pub(super) core_rules: Rules<Command>,
    pub(super) feature_rules: FeatureRules<Command>,
}

impl RuleTables {
    pub(super) const CORRECT: Self = Self { core_rules: Rules::PAPER, feature_rules: FeatureRules::THESIS };

    pub(super) fn install_in(&self, node: &mut Node<Command>) {
        node.set_rules(self.core_rules);
        node.set_feature_rules(self.feature_rules);
    }
}
