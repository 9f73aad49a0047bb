//! Validates the groups of a partition.

use crate::file::groups::{Group, PartitionGroups};
use crate::model::plan::Target;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;

impl Validator<'_> {
    pub(crate) fn check_partition_groups(&mut self, path: &JsonPath<'_>, groups: &PartitionGroups) {
        let PartitionGroups::Explicit(groups) = groups else { return };
        if groups.is_empty() && self.parsed_cleanly(path) {
            self.report_problem(path, "expected at least one group of nodes".to_owned());
        }
        let mut grouped_nodes_mask = 0;
        for (index, group) in groups.iter().enumerate() {
            let path = path.item(index);
            self.check_nodes_exist(&path, group.named_nodes);
            if grouped_nodes_mask & group.named_nodes != 0 {
                let node_number = (grouped_nodes_mask & group.named_nodes).trailing_zeros() + 1;
                self.report_problem(
                    &path,
                    format!("the groups overlap: n{node_number} is in an earlier one"),
                );
            }
            grouped_nodes_mask |= group.named_nodes;
        }
        if let Some(problem) = unfillable_roles(groups, self.max_node_count()) {
            self.report_problem(path, problem);
        }
    }
}

/// Explains why the roles can never be filled, so that the partition would wait forever.
fn unfillable_roles(groups: &[Group], node_count: u64) -> Option<String> {
    let roles = Vec::from_iter(groups.iter().flat_map(|group| &group.roles));
    let min_size = |group: &Group| {
        let single_roles =
            group.roles.iter().filter(|role| !matches!(role, Target::Minority | Target::Majority));
        (u64::from(group.named_nodes.count_ones()) + single_roles.count() as u64).max(1)
    };
    let needed_count: u64 = groups.iter().map(min_size).sum();
    let repeated_role = [("leader", Target::Leader), ("majority", Target::Majority), ("all", Target::All)]
        .into_iter()
        .find(|(_, unique_role)| roles.iter().filter(|role| **role == unique_role).count() > 1);
    if roles.is_empty() {
        None
    } else if let Some((name, _)) = repeated_role {
        Some(format!("`{name}` is listed twice, but a node can be in only one group; remove one"))
    } else if groups.iter().any(|group| group.has_all_followers) && !roles.contains(&&Target::Leader) {
        Some("`followers` needs `leader` in another group, as in [\"leader\", \"followers\"]".to_owned())
    } else if needed_count > node_count {
        Some(format!(
            "these groups need {needed_count} nodes, but the cluster has {node_count}; remove a role, or raise `nodes`"
        ))
    } else if groups.len() == 1 && (needed_count == node_count || roles.contains(&&Target::All)) {
        Some("this group has every node, so nothing is partitioned; list only one side".to_owned())
    } else {
        None
    }
}
