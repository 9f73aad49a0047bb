//! Membership change actions in a scenario file, and their conversion to and from a plan.

use crate::file::target::{Nodes, TargetSpec};
use crate::file::to_json::{nodes, object, target};
use crate::model::plan::{self, AdminRequest, MembershipChange, Target};
use crate::syntax::json::Json;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `add`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Add")]
pub(crate) struct AddArgs {
    /// The nodes to add.
    pub(crate) node: TargetSpec,
    /// Add the nodes as learners, which replicate the log but do not vote.
    #[serde(default)]
    pub(crate) learner: bool,
    /// Send the request once, to this node. If omitted, it goes to the leader and is retried until the change
    /// commits.
    pub(crate) ask: Option<TargetSpec>,
}

/// The arguments of `remove`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Remove")]
pub(crate) struct RemoveArgs {
    /// The nodes to remove.
    pub(crate) node: TargetSpec,
    /// Send the request once, to this node. If omitted, it goes to the leader and is retried until the change
    /// commits.
    pub(crate) ask: Option<TargetSpec>,
}

/// The arguments of `replace`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `with`")]
#[schemars(rename = "Replace")]
pub(crate) struct ReplaceArgs {
    /// The nodes to remove.
    pub(crate) node: TargetSpec,
    /// The nodes to add as voters.
    pub(crate) with: TargetSpec,
    /// Send the request once, to this node. If omitted, it goes to the leader and is retried until the change
    /// commits.
    pub(crate) ask: Option<TargetSpec>,
}

/// The arguments of `members`: the complete new configuration.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `voters`")]
#[schemars(rename = "Members")]
pub(crate) struct MembersArgs {
    /// The voters.
    pub(crate) voters: Nodes,
    /// The learners. Default: none.
    pub(crate) learners: Option<Nodes>,
    /// Send the request once, to this node. If omitted, it goes to the leader and is retried until the change
    /// commits.
    pub(crate) ask: Option<TargetSpec>,
}

/// A membership change and the node that receives it (`None` means the leader).
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChangeRequest(pub(crate) MembershipChange, pub(crate) Option<TargetSpec>);

impl ChangeRequest {
    pub(crate) fn into_action(self) -> plan::Action {
        plan::Action::Administer(self.1.map_or(Target::Leader, |spec| spec.0), AdminRequest::Members(self.0))
    }
}

impl AddArgs {
    pub(crate) fn change_request(self) -> ChangeRequest {
        let change = if self.learner {
            MembershipChange::Learn(self.node.0)
        } else {
            MembershipChange::Add(self.node.0)
        };
        ChangeRequest(change, self.ask)
    }
}

impl RemoveArgs {
    pub(crate) fn change_request(self) -> ChangeRequest {
        ChangeRequest(MembershipChange::Remove(self.node.0), self.ask)
    }
}

impl ReplaceArgs {
    pub(crate) fn change_request(self) -> ChangeRequest {
        ChangeRequest(MembershipChange::Replace(self.node.0, self.with.0), self.ask)
    }
}

impl MembersArgs {
    pub(crate) fn change_request(self) -> ChangeRequest {
        ChangeRequest(
            MembershipChange::Set(self.voters.0, self.learners.map_or(0, |nodes| nodes.0)),
            self.ask,
        )
    }
}

/// Serializes a membership change that is sent to `recipient`.
pub(crate) fn change_to_json(recipient: Target, change: &MembershipChange) -> Json {
    let (name, mut fields) = match *change {
        MembershipChange::Add(node) => ("add", object([("node", target(node))])),
        MembershipChange::Learn(node) => {
            ("add", object([("node", target(node)), ("learner", Json::Leaf("true".to_owned()))]))
        }
        MembershipChange::Remove(node) => ("remove", object([("node", target(node))])),
        MembershipChange::Replace(node, replacement) => {
            ("replace", object([("node", target(node)), ("with", target(replacement))]))
        }
        MembershipChange::Set(voters, 0) => ("members", object([("voters", nodes(voters))])),
        MembershipChange::Set(voters, learners) => {
            ("members", object([("voters", nodes(voters)), ("learners", nodes(learners))]))
        }
    };
    if recipient != Target::Leader {
        fields.push("ask", target(recipient));
    }
    object([(name, fields)])
}
