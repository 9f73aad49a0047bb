//! Options and planted bugs that apply to one node only, for example to model a rolling upgrade in
//! which old and new versions run together.
//!
//! In a plan, the name of such an option or bug has a node prefix: `n3.entries_per_append`.

use crate::model::disruption::{DISRUPTION_OPTION, implies_check_quorum, is_check_quorum};
use crate::model::plan::{FEATURE_OPTIONS, SystemConfig};
use crate::syntax::lexer::parse_node_name;
use std::borrow::Cow;
use whitewater_check::types::NodeId;

/// Splits a name such as `n3.pre_vote` into the node and the option or bug name. Returns `None` if
/// the name has no node prefix, and so applies to the whole cluster.
#[must_use]
pub fn split_node_prefix(name: &str) -> Option<(NodeId, &str)> {
    let (node, name) = name.split_once('.')?;
    Some((parse_node_name(node)?, name))
}

/// Prefixes an option or bug name with a node, as in `n3.pre_vote`.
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
    let append_bug = |joined_bugs: String, bug: B| format!("{joined_bugs}+{}", bug.as_ref());
    let mut bugs = bugs.into_iter();
    bugs.next().map(|first_bug| bugs.fold(first_bug.as_ref().to_owned(), append_bug))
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
            let node_option = split_node_prefix(name).filter(|(setting_node, _)| *setting_node == node);
            node_option.into_iter().for_each(|(_, name)| _ = config.options.insert(name.to_owned(), *value));
        }
        config.bug = join_bugs(self.bugs().filter_map(|bug| match split_node_prefix(bug) {
            None => Some(bug),
            Some((setting_node, bug)) => (setting_node == node).then_some(bug),
        }));
        Cow::Owned(config)
    }

    /// Returns this configuration adapted to another Raft implementation, called `system_name`. Keeps the
    /// planted bugs and the enabled [`FEATURE_OPTIONS`], and drops all other options.
    #[must_use]
    pub fn for_system(&self, system_name: &str) -> Self {
        let is_feature =
            |option: &str| FEATURE_OPTIONS.contains(&option.rsplit('.').next().unwrap_or(option));
        // Without the explicit 0, `members` would turn CheckQuorum on again.
        let allows_disruption = implies_check_quorum(system_name)
            && self.options.get(DISRUPTION_OPTION).is_some_and(|value| *value != 0);
        let options = self.options.iter().filter(|(option, value)| {
            **value > 0 && is_feature(option)
                || allows_disruption && (*option == DISRUPTION_OPTION || is_check_quorum(option))
        });
        let options = options.map(|(option, value)| (option.clone(), *value)).collect();
        Self { name: system_name.to_owned(), options, bug: self.bug.clone() }
    }

    /// Updates the node prefixes of per-node options and bugs after nodes were renumbered. `remap` maps an
    /// old node ID to the new ID, or to `None` to drop that node's settings.
    #[must_use]
    pub fn with_nodes_renumbered(&self, remap: impl Fn(NodeId) -> Option<NodeId>) -> Self {
        let renumber_name = |name: &str| match split_node_prefix(name) {
            None => Some(name.to_owned()),
            Some((node, name)) => remap(node).map(|node| with_node_prefix(node, name)),
        };
        let options = self.options.iter().filter_map(|(name, value)| Some((renumber_name(name)?, *value)));
        let bug = join_bugs(self.bugs().filter_map(renumber_name));
        Self { name: self.name.clone(), options: options.collect(), bug }
    }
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

impl SystemConfig {
    /// Iterates over the per-node options, followed by the per-node bugs.
    pub fn node_settings(&self) -> impl Iterator<Item = NodeSetting<'_>> {
        self.names().filter_map(|full_name| {
            split_node_prefix(full_name).map(|(node, name)| NodeSetting { node, name, full_name })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn system_config(options: &[(&str, u64)], bug: Option<&str>) -> SystemConfig {
        let options = options.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
        SystemConfig { name: "x".to_owned(), options, bug: bug.map(str::to_owned) }
    }

    #[test]
    fn node_options_override_cluster_options() {
        let cluster_config =
            system_config(&[("a", 1), ("b", 2), ("n2.a", 3), ("n2.c", 4), ("n11.a", 5)], Some("n2.k"));
        let node_config = |node| cluster_config.for_node(NodeId(node)).into_owned();
        assert_eq!(node_config(0), system_config(&[("a", 1), ("b", 2)], None));
        assert_eq!(node_config(1), system_config(&[("a", 3), ("b", 2), ("c", 4)], Some("k")));
        assert_eq!(node_config(10), system_config(&[("a", 5), ("b", 2)], None));
    }

    #[test]
    fn cluster_config_is_not_cloned_when_no_node_has_overrides() {
        let cluster_config = system_config(&[("a", 1), ("n64.a", 2), ("name.a", 3)], Some("k.2"));
        assert!(
            matches!(cluster_config.for_node(NodeId(0)), Cow::Borrowed(borrowed_config) if *borrowed_config == cluster_config)
        );
    }

    #[test]
    fn node_config_combines_cluster_wide_and_per_node_planted_bugs() {
        let cluster_config = system_config(&[], Some("k+n2.l + n3.m+n2.o"));
        let node_bugs = |node| cluster_config.for_node(NodeId(node)).into_owned().bug;
        assert_eq!(
            [0, 1, 2].map(node_bugs),
            [Some("k"), Some("k+l+o"), Some("k+m")].map(|bug| bug.map(str::to_owned))
        );
        assert_eq!(
            cluster_config.with_nodes_renumbered(|node| (node.0 == 1).then_some(NodeId(0))).bug.as_deref(),
            Some("k+n1.l+n1.o")
        );
    }

    #[test]
    fn per_node_options_follow_their_node_when_nodes_are_renumbered() {
        let cluster_config = system_config(&[("a", 1), ("n2.a", 2), ("n3.a", 3)], Some("n3.k"));
        let remap_without_n2 = |node: NodeId| match node.0 {
            1 => None,
            node_index => Some(NodeId(node_index.min(1))),
        };
        assert_eq!(
            cluster_config.with_nodes_renumbered(remap_without_n2),
            system_config(&[("a", 1), ("n2.a", 3)], Some("n2.k"))
        );
    }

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
