//! Options and bugs of single nodes, as in a rolling upgrade, where old and new servers work together.
//!
//! In a plan they have the node before their name: `n3.entries_per_append`.

use crate::model::plan::{FEATURES, SystemConfig};
use crate::syntax::lexer::node_of_name;
use std::borrow::Cow;
use whitewater_check::types::NodeId;

/// The node and the name of an option or bug that only one node has; `None` if it is for the whole cluster.
#[must_use]
pub fn of_one_node(name: &str) -> Option<(NodeId, &str)> {
    let (node, name) = name.split_once('.')?;
    Some((node_of_name(node)?, name))
}

/// The name under which a plan stores an option or a bug of one node.
pub(crate) fn with_node_prefix(node: NodeId, name: &str) -> String {
    format!("{node}.{name}")
}

/// Each of the bugs in a text with a `+` between them.
pub fn each_bug(bugs: &str) -> impl Iterator<Item = &str> {
    bugs.split('+').map(str::trim)
}

/// Several bugs in one text; `None` if there is none.
#[must_use]
pub fn together<B: AsRef<str>>(bugs: impl IntoIterator<Item = B>) -> Option<String> {
    let joined = |all: String, bug: B| format!("{all}+{}", bug.as_ref());
    let mut bugs = bugs.into_iter();
    bugs.next().map(|first| bugs.fold(first.as_ref().to_owned(), joined))
}

impl SystemConfig {
    /// The names of the planted bugs.
    pub fn bugs(&self) -> impl Iterator<Item = &str> {
        self.bug.iter().flat_map(|bugs| each_bug(bugs))
    }

    /// The names of all options and bugs.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.options.keys().map(String::as_str).chain(self.bugs())
    }

    /// Returns the settings for `node`: the cluster-wide options and bugs, with that node's overrides
    /// applied.
    #[must_use]
    pub fn of_node(&self, node: NodeId) -> Cow<'_, Self> {
        if self.names().all(|name| of_one_node(name).is_none()) {
            return Cow::Borrowed(self);
        }
        let mut config = Self { name: self.name.clone(), options: self.options.clone(), bug: None };
        config.options.retain(|name, _| of_one_node(name).is_none());
        for (name, value) in &self.options {
            let own = of_one_node(name).filter(|(of, _)| *of == node);
            own.into_iter().for_each(|(_, name)| _ = config.options.insert(name.to_owned(), *value));
        }
        config.bug = together(self.bugs().filter_map(|bug| match of_one_node(bug) {
            None => Some(bug),
            Some((of, bug)) => (of == node).then_some(bug),
        }));
        Cow::Owned(config)
    }

    /// Returns the settings for running on the system `name` instead. Keeps the bugs and the enabled
    /// [`FEATURES`], and drops all other options.
    #[must_use]
    pub fn moved_to(&self, name: &str) -> Self {
        let is_feature = |option: &str| FEATURES.contains(&option.rsplit('.').next().unwrap_or(option));
        let options = self.options.iter().filter(|(option, value)| **value > 0 && is_feature(option));
        let options = options.map(|(option, value)| (option.clone(), *value)).collect();
        Self { name: name.to_owned(), options, bug: self.bug.clone() }
    }

    /// Renumbers the per-node options and bugs. `new` maps an old ID to a new one, or to `None` to drop that
    /// node's settings.
    #[must_use]
    pub fn renumbered(&self, new: impl Fn(NodeId) -> Option<NodeId>) -> Self {
        let renamed = |name: &str| match of_one_node(name) {
            None => Some(name.to_owned()),
            Some((node, name)) => new(node).map(|node| with_node_prefix(node, name)),
        };
        let options = self.options.iter().filter_map(|(name, value)| Some((renamed(name)?, *value)));
        let bug = together(self.bugs().filter_map(renamed));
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
    fn a_node_has_the_options_of_the_cluster_and_its_own() {
        let all = config(&[("a", 1), ("b", 2), ("n2.a", 3), ("n2.c", 4), ("n11.a", 5)], Some("n2.k"));
        let own = |node| all.of_node(NodeId(node)).into_owned();
        assert_eq!(own(0), config(&[("a", 1), ("b", 2)], None));
        assert_eq!(own(1), config(&[("a", 3), ("b", 2), ("c", 4)], Some("k")));
        assert_eq!(own(10), config(&[("a", 5), ("b", 2)], None));
    }

    #[test]
    fn a_cluster_without_such_options_has_one_configuration() {
        let all = config(&[("a", 1), ("n64.a", 2), ("name.a", 3)], Some("k.2"));
        assert!(matches!(all.of_node(NodeId(0)), Cow::Borrowed(same) if *same == all));
    }

    #[test]
    fn of_several_bugs_a_node_has_its_own_and_those_of_the_cluster() {
        let all = config(&[], Some("k+n2.l + n3.m+n2.o"));
        let own = |node| all.of_node(NodeId(node)).into_owned().bug;
        assert_eq!(
            [0, 1, 2].map(own),
            [Some("k"), Some("k+l+o"), Some("k+m")].map(|bug| bug.map(str::to_owned))
        );
        assert_eq!(
            all.renumbered(|node| (node.0 == 1).then_some(NodeId(0))).bug.as_deref(),
            Some("k+n1.l+n1.o")
        );
    }

    #[test]
    fn the_options_follow_their_node() {
        let all = config(&[("a", 1), ("n2.a", 2), ("n3.a", 3)], Some("n3.k"));
        let without_n2 = |node: NodeId| match node.0 {
            1 => None,
            other => Some(NodeId(other.min(1))),
        };
        assert_eq!(all.renumbered(without_n2), config(&[("a", 1), ("n2.a", 3)], Some("n2.k")));
    }
}
