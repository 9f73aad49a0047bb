//! Per-node options and bugs, as in a rolling upgrade in which old and new versions run together.
//!
//! In a plan, their names are prefixed with the node: `n3.entries_per_append`.

use crate::model::plan::{FEATURES, SystemConfig};
use crate::syntax::lexer::parse_node_name;
use std::borrow::Cow;
use whitewater_check::types::NodeId;

#[doc(hidden)]
pub use crate::compat::per_node::*;

/// Splits a per-node option or bug into its node and name. Returns `None` if it is cluster-wide.
#[must_use]
pub fn split_node_prefix(name: &str) -> Option<(NodeId, &str)> {
    let (node, name) = name.split_once('.')?;
    Some((parse_node_name(node)?, name))
}

/// The name under which a plan stores an option or a bug of one node.
pub(crate) fn with_node_prefix(node: NodeId, name: &str) -> String {
    format!("{node}.{name}")
}

/// Splits a `+`-separated list of bugs.
pub fn split_bugs(bugs: &str) -> impl Iterator<Item = &str> {
    bugs.split('+').map(str::trim)
}

/// Joins bug names with `+`. Returns `None` if there are none.
#[must_use]
pub fn join_bugs<B: AsRef<str>>(bugs: impl IntoIterator<Item = B>) -> Option<String> {
    let append = |list: String, bug: B| format!("{list}+{}", bug.as_ref());
    let mut bugs = bugs.into_iter();
    bugs.next().map(|first| bugs.fold(first.as_ref().to_owned(), append))
}

impl SystemConfig {
    /// The names of the planted bugs.
    pub fn bugs(&self) -> impl Iterator<Item = &str> {
        self.bug.iter().flat_map(|bugs| split_bugs(bugs))
    }

    /// The names of all options and bugs.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.options.keys().map(String::as_str).chain(self.bugs())
    }

    /// Returns the settings for `node`: the cluster-wide options and bugs, with that node's overrides
    /// applied.
    #[must_use]
    pub fn for_node(&self, node: NodeId) -> Cow<'_, Self> {
        if self.names().all(|name| split_node_prefix(name).is_none()) {
            return Cow::Borrowed(self);
        }
        let mut config = Self { name: self.name.clone(), options: self.options.clone(), bug: None };
        config.options.retain(|name, _| split_node_prefix(name).is_none());
        for (name, value) in &self.options {
            let node_option = split_node_prefix(name).filter(|(owner, _)| *owner == node);
            node_option.into_iter().for_each(|(_, name)| _ = config.options.insert(name.to_owned(), *value));
        }
        config.bug = join_bugs(self.bugs().filter_map(|bug| match split_node_prefix(bug) {
            None => Some(bug),
            Some((owner, bug)) => (owner == node).then_some(bug),
        }));
        Cow::Owned(config)
    }

    /// Returns the settings for running on the system `name` instead. Keeps the bugs and the enabled
    /// [`FEATURES`], and drops all other options.
    #[must_use]
    pub fn for_system(&self, name: &str) -> Self {
        let is_feature = |option: &str| FEATURES.contains(&option.rsplit('.').next().unwrap_or(option));
        let options = self.options.iter().filter(|(option, value)| **value > 0 && is_feature(option));
        let options = options.map(|(option, value)| (option.clone(), *value)).collect();
        Self { name: name.to_owned(), options, bug: self.bug.clone() }
    }

    /// Renumbers the per-node options and bugs. `remap` maps an old ID to a new one, or to `None` to drop that
    /// node's settings.
    #[must_use]
    pub fn renumbered(&self, remap: impl Fn(NodeId) -> Option<NodeId>) -> Self {
        let rename = |name: &str| match split_node_prefix(name) {
            None => Some(name.to_owned()),
            Some((node, name)) => remap(node).map(|node| with_node_prefix(node, name)),
        };
        let options = self.options.iter().filter_map(|(name, value)| Some((rename(name)?, *value)));
        let bug = join_bugs(self.bugs().filter_map(rename));
        Self { name: self.name.clone(), options: options.collect(), bug }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(options: &[(&str, u64)], bug: Option<&str>) -> SystemConfig {
        let options = options.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
        SystemConfig { name: "x".to_owned(), options, bug: bug.map(str::to_owned) }
    }

    #[test]
    fn node_options_override_cluster_options() {
        let cluster = config(&[("a", 1), ("b", 2), ("n2.a", 3), ("n2.c", 4), ("n11.a", 5)], Some("n2.k"));
        let node_config = |node| cluster.for_node(NodeId(node)).into_owned();
        assert_eq!(node_config(0), config(&[("a", 1), ("b", 2)], None));
        assert_eq!(node_config(1), config(&[("a", 3), ("b", 2), ("c", 4)], Some("k")));
        assert_eq!(node_config(10), config(&[("a", 5), ("b", 2)], None));
    }

    #[test]
    fn config_without_node_overrides_is_borrowed() {
        let cluster = config(&[("a", 1), ("n64.a", 2), ("name.a", 3)], Some("k.2"));
        assert!(matches!(cluster.for_node(NodeId(0)), Cow::Borrowed(borrowed) if *borrowed == cluster));
    }

    #[test]
    fn node_gets_cluster_bugs_and_its_own_bugs() {
        let cluster = config(&[], Some("k+n2.l + n3.m+n2.o"));
        let node_bugs = |node| cluster.for_node(NodeId(node)).into_owned().bug;
        assert_eq!(
            [0, 1, 2].map(node_bugs),
            [Some("k"), Some("k+l+o"), Some("k+m")].map(|bug| bug.map(str::to_owned))
        );
        assert_eq!(
            cluster.renumbered(|node| (node.0 == 1).then_some(NodeId(0))).bug.as_deref(),
            Some("k+n1.l+n1.o")
        );
    }

    #[test]
    fn renumbering_moves_options_with_their_node() {
        let cluster = config(&[("a", 1), ("n2.a", 2), ("n3.a", 3)], Some("n3.k"));
        let without_n2 = |node: NodeId| match node.0 {
            1 => None,
            other => Some(NodeId(other.min(1))),
        };
        assert_eq!(cluster.renumbered(without_n2), config(&[("a", 1), ("n2.a", 3)], Some("n2.k")));
    }
}
