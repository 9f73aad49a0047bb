//! Membership change actions in a scenario file, and their conversion to and from a plan.

use crate::file::target::{NodeSet, TargetSpec};
use crate::file::to_json::{json_object, nodes_to_json, target_to_json};
use crate::model::plan::{self, AdminRequest, MembershipChange, Target};
use crate::syntax::json::Json;
use schemars::JsonSchema;
use serde::Deserialize;

/// The arguments of `add`.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`")]
#[schemars(rename = "Add")]
pub(crate) struct AddNodesArgs {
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
pub(crate) struct RemoveNodesArgs {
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
pub(crate) struct ReplaceNodesArgs {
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
pub(crate) struct SetMembersArgs {
    /// The voters.
    pub(crate) voters: NodeSet,
    /// The learners. Default: none.
    pub(crate) learners: Option<NodeSet>,
    /// Send the request once, to this node. If omitted, it goes to the leader and is retried until the change
    /// commits.
    pub(crate) ask: Option<TargetSpec>,
}

/// A membership change and the node to send the request to (`None` means the leader).
#[derive(Clone, Copy, Debug)]
pub(crate) struct MembershipRequest(pub(crate) MembershipChange, pub(crate) Option<TargetSpec>);

impl MembershipRequest {
    pub(crate) fn into_action(self) -> plan::Action {
        plan::Action::Administer(
            self.1.map_or(Target::Leader, |target_spec| target_spec.0),
            AdminRequest::Members(self.0),
        )
    }
}

impl AddNodesArgs {
    pub(crate) fn membership_request(self) -> MembershipRequest {
        let membership_change = if self.learner {
            MembershipChange::Learn(self.node.0)
        } else {
            MembershipChange::Add(self.node.0)
        };
        MembershipRequest(membership_change, self.ask)
    }
}

impl RemoveNodesArgs {
    pub(crate) fn membership_request(self) -> MembershipRequest {
        MembershipRequest(MembershipChange::Remove(self.node.0), self.ask)
    }
}

impl ReplaceNodesArgs {
    pub(crate) fn membership_request(self) -> MembershipRequest {
        MembershipRequest(MembershipChange::Replace(self.node.0, self.with.0), self.ask)
    }
}

impl SetMembersArgs {
    pub(crate) fn membership_request(self) -> MembershipRequest {
        MembershipRequest(
            MembershipChange::Set(self.voters.0, self.learners.map_or(0, |nodes| nodes.0)),
            self.ask,
        )
    }
}

/// Serializes a membership change that is sent to `recipient`.
pub(crate) fn membership_change_to_json(recipient: Target, membership_change: &MembershipChange) -> Json {
    let (action_name, mut fields) = match *membership_change {
        MembershipChange::Add(node) => ("add", json_object([("node", target_to_json(node))])),
        MembershipChange::Learn(node) => (
            "add",
            json_object([("node", target_to_json(node)), ("learner", Json::Scalar("true".to_owned()))]),
        ),
        MembershipChange::Remove(node) => ("remove", json_object([("node", target_to_json(node))])),
        MembershipChange::Replace(node, replacement) => {
            ("replace", json_object([("node", target_to_json(node)), ("with", target_to_json(replacement))]))
        }
        MembershipChange::Set(voters, 0) => ("members", json_object([("voters", nodes_to_json(voters))])),
        MembershipChange::Set(voters, learners) => (
            "members",
            json_object([("voters", nodes_to_json(voters)), ("learners", nodes_to_json(learners))]),
        ),
    };
    if recipient != Target::Leader {
        fields.push_field("ask", target_to_json(recipient));
    }
    json_object([(action_name, fields)])
}
