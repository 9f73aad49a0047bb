//! Validates the regions, and the places of the clients.

use crate::file::ScenarioFile;
use crate::file::clients::ClientGroup;
use crate::file::system::DEFAULT_SYSTEM;
use crate::syntax::lexer::is_target;
use crate::syntax::path::JsonPath;
use crate::syntax::suggest::closest_match;
use crate::text::node_names;
use crate::validate::Validator;
use whitewater_check::types::NodeId;

impl Validator<'_> {
    pub(super) fn check_regions(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        // What looks missing may only have been malformed.
        let is_complete = self.parsed_cleanly(path);
        let mut placed_nodes = 0;
        for (name, region) in &file.regions {
            let (path, nodes) = (path.field(name), region.node_mask());
            self.require_object(&path);
            if is_target(name) {
                self.report_problem(
                    &path,
                    format!("`{name}` already selects nodes; give the region another name"),
                );
            } else if name.is_empty()
                || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
            {
                self.report_problem(
                    &path,
                    "a region's name has only letters, digits, `-` and `_`".to_owned(),
                );
            }
            self.check_nodes_exist(&path.field("nodes"), nodes);
            if placed_nodes & nodes != 0 {
                let message = format!("another region already has {}", node_names(placed_nodes & nodes));
                self.report_problem(&path.field("nodes"), message);
            }
            placed_nodes |= nodes;
            for (other, round_trip) in &region.rtt {
                let rtt_path = path.field("rtt");
                self.check_region_exists(other, &rtt_path.field(other));
                self.check_distribution(&rtt_path.field(other), Some(round_trip));
            }
            if is_complete {
                self.check_round_trips(name, &path);
            }
        }
        let unplaced_nodes = ((1_u64 << self.max_node_count().min(NodeId::MAX as u64)) - 1) & !placed_nodes;
        if !file.regions.is_empty()
            && unplaced_nodes != 0
            && is_complete
            && self.field_parsed_cleanly(&JsonPath::Root, "nodes")
        {
            self.report_problem(
                path,
                format!("no region has {}; place every node", node_names(unplaced_nodes)),
            );
        }
    }

    /// Requires one round-trip time between this region and each later one.
    fn check_round_trips(&mut self, name: &str, path: &JsonPath<'_>) {
        let regions = &self.scenario.regions;
        let region = &regions[name];
        for (other_name, other) in regions.iter().filter(|(other_name, _)| other_name.as_str() > name) {
            let is_needed = region.node_mask() | other.node_mask() != 0;
            let message = match (region.rtt.contains_key(other_name), other.rtt.contains_key(name)) {
                (true, true) => {
                    format!("`{name}` and `{other_name}` both give their round-trip time; remove one")
                }
                (false, false) if is_needed => format!(
                    r#"no round-trip time between `{name}` and `{other_name}`; add "rtt": {{"{other_name}": "30ms"}}"#
                ),
                _ => continue,
            };
            self.report_problem(path, message);
        }
    }

    fn check_region_exists(&mut self, name: &str, path: &JsonPath<'_>) {
        let regions = &self.scenario.regions;
        if !regions.contains_key(name) && self.field_parsed_cleanly(&JsonPath::Root, "regions") {
            let remedy = closest_match(name, regions.keys().map(String::as_str)).map_or_else(
                || "add it to `regions`".to_owned(),
                |region| format!("did you mean `{region}`?"),
            );
            self.report_problem(path, format!("unknown region `{name}`; {remedy}"));
        }
    }

    pub(super) fn check_client_place(&mut self, group: &ClientGroup, path: &JsonPath<'_>) {
        if let Some(region) = &group.region {
            self.check_region_exists(region, &path.field("region"));
        }
        if let Some(nodes) = group.node {
            self.check_nodes_exist(&path.field("node"), nodes.0);
            if nodes.0.count_ones() > 1 {
                let message = "a client is attached to one node; add a group for each";
                self.report_problem(&path.field("node"), message.to_owned());
            }
        }
        let is_nowhere = group.region.is_none() && group.node.is_none() && self.parsed_cleanly(path);
        if is_nowhere && !self.scenario.regions.is_empty() {
            self.report_with_help(
                path,
                "the scenario has `regions`, so clients need a `region` or a `node`".to_owned(),
                r#"add "node": "n1" to these clients, or "region" with the name of one"#.to_owned(),
            );
        }
    }

    /// Warns about settings that do less than their author probably expects.
    pub(super) fn warn_about_deployment(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let system = file.system.name();
        if file.preset.is_some() && system != DEFAULT_SYSTEM {
            let message = format!(
                "only the built-in Raft has a preset's habits; `{system}` gets just its timeouts, and any standard features that carry over"
            );
            self.report_problem(&root_path.field("preset"), message);
        }
        let forwards = file.system.options().any(|(name, _)| name.ends_with("forward"));
        let attached_group = file.clients.iter().position(|group| group.node.is_some());
        if let Some(index) = attached_group.filter(|_| system == DEFAULT_SYSTEM && !forwards) {
            let message = "these clients are served only while this node leads; set a `preset`, or the option `forward`";
            self.report_problem(&root_path.field("clients").item(index).field("node"), message.to_owned());
        }
    }
}
