//! Writes single values of a plan: times, probabilities, nodes, targets, distributions.

use crate::duration::Shown;
use crate::file::probability::Probability;
use crate::file::resolved::as_it_stands;
use crate::file::target::ROLES;
use crate::model::plan::Target;
use crate::random::distribution::Distribution;
use crate::random::draws::Chance;
use crate::syntax::json::Json;
use whitewater_check::types::{Nanos, NodeId};

/// An object of these fields.
pub(crate) fn object<const N: usize>(fields: [(&str, Json); N]) -> Json {
    Json::Object(fields.map(|(name, value)| (name.to_owned(), value)).into())
}

/// A list of these elements.
pub(crate) fn list(elements: impl IntoIterator<Item = Json>) -> Json {
    Json::List(elements.into_iter().collect())
}

/// A whole number.
pub(crate) fn number(number: u64) -> Json {
    Json::Leaf(number.to_string())
}

/// A time with its unit.
pub(crate) fn time(time: Nanos) -> Json {
    Json::text(&Shown(time).to_string())
}

/// A probability.
pub(crate) fn chance(chance: Chance) -> Json {
    Json::Leaf(Probability::per_billion(chance.to_per_billion()).to_string())
}

/// A distribution of times. A constant one is written as a time.
pub(crate) fn spread(spread: &Distribution) -> Json {
    as_it_stands(&spread.to_string())
}

/// One node by its name, or several as a list.
pub(crate) fn nodes(set: u64) -> Json {
    let members = (0..NodeId::MAX as u8).map(NodeId).filter(|node| set & node.bit() != 0);
    let mut names: Vec<Json> = members.map(|node| Json::text(&node.to_string())).collect();
    match names.len() {
        1 => names.swap_remove(0),
        _ => Json::List(names),
    }
}

/// The target of an act.
pub(crate) fn target(target: Target) -> Json {
    match (target, ROLES.iter().find(|(_, role)| *role == target)) {
        (Target::Nodes(set), _) => nodes(set),
        (_, role) => Json::text(role.map_or("all", |(name, _)| name)),
    }
}
