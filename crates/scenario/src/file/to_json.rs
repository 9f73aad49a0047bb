//! Serializes individual plan values: durations, probabilities, nodes, targets and distributions.

use crate::duration::DisplayDuration;
use crate::file::probability::Probability;
use crate::file::target::TARGET_ROLES;
use crate::file::write_resolved::parse_verbatim;
use crate::model::plan::Target;
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::json::Json;
use whitewater_check::types::{Nanos, NodeId};

/// Builds a JSON object.
pub(crate) fn json_object<const N: usize>(fields: [(&str, Json); N]) -> Json {
    Json::Object(fields.map(|(name, value)| (name.to_owned(), value)).into())
}

/// Builds a JSON array.
pub(crate) fn json_list(elements: impl IntoIterator<Item = Json>) -> Json {
    Json::List(elements.into_iter().collect())
}

/// Serializes an integer.
pub(crate) fn number_to_json(number: u64) -> Json {
    Json::Scalar(number.to_string())
}

/// Serializes a duration with its unit.
pub(crate) fn duration_to_json(nanos: Nanos) -> Json {
    Json::string(&DisplayDuration(nanos).to_string())
}

/// Serializes a probability as a decimal.
pub(crate) fn chance_to_json(chance: Chance) -> Json {
    Json::Scalar(Probability::from_per_billion(chance.to_per_billion()).to_string())
}

/// Serializes a distribution. A constant distribution is written as a plain duration.
pub(crate) fn distribution_to_json(distribution: &Distribution) -> Json {
    parse_verbatim(&distribution.to_string())
}

/// Serializes a node bitmask: a name for one node, otherwise a list of names.
pub(crate) fn nodes_to_json(node_mask: u64) -> Json {
    let selected_nodes = (0..NodeId::MAX as u8).map(NodeId).filter(|node| node_mask & node.bit() != 0);
    let mut names: Vec<Json> = selected_nodes.map(|node| Json::string(&node.to_string())).collect();
    match names.len() {
        1 => names.swap_remove(0),
        _ => Json::List(names),
    }
}

/// Serializes an action's target.
pub(crate) fn target_to_json(target: Target) -> Json {
    match (target, TARGET_ROLES.iter().find(|(_, role)| *role == target)) {
        (Target::Nodes(node_mask), _) => nodes_to_json(node_mask),
        (_, role) => Json::string(role.map_or("all", |(name, _)| name)),
    }
}
