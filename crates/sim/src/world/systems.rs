//! Holds one configured instance of the system under test for each distinct set of node options.
//! Usually all nodes share one instance.

use crate::replica::{Ability, ElectionTimer, System, Unsupported};
use crate::world::panic::configure_system;
use std::borrow::Cow;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;
use whitewater_scenario::internal::{SystemConfigExt, chaos_actions, timeline_actions};
use whitewater_scenario::plan::{Action, AdminRequest, MEMBERS_OPTION, Plan, SystemConfig};

/// Maps each node to its configured instance of the system under test.
pub(crate) struct NodeSystems<S> {
    distinct_systems: Vec<S>,
    /// For each node, the index of the node's system in the list of distinct systems.
    system_index_by_node: Vec<usize>,
}

impl<S: System> NodeSystems<S> {
    /// Configures the systems of a cluster.
    ///
    /// # Errors
    ///
    /// If the system does not support what the plan needs, or an option names a node that does not exist.
    pub(crate) fn configure(plan: &Plan) -> Result<Self, Unsupported> {
        let (config, node_count) = (&plan.system, plan.nodes);
        if let Some(setting) = config.node_settings().find(|setting| setting.node.0 >= node_count) {
            let name = setting.full_name;
            return Err(Unsupported(format!(
                "`{name}` refers to a node outside this {node_count}-node cluster"
            )));
        }
        if let Some(error) = validate_members_option(plan) {
            return Err(Unsupported(error));
        }
        let mut configs: Vec<Cow<'_, SystemConfig>> = Vec::new();
        let mut system_index_for = |node: u8| {
            let node_config = config.for_node(NodeId(node));
            configs.iter().position(|existing_config| *existing_config == node_config).unwrap_or_else(|| {
                configs.push(node_config);
                configs.len() - 1
            })
        };
        let system_index_by_node = (0..node_count).map(&mut system_index_for).collect();
        let distinct_systems: Vec<S> =
            configs.iter().map(|config| configure_system(config)).collect::<Result<_, _>>()?;
        // The checkers use one set of quorum sizes for the whole cluster.
        if distinct_systems.iter().any(|system| system.quorum_sizes() != distinct_systems[0].quorum_sizes()) {
            let reason =
                "the nodes declare different quorum sizes; give all of them the options that set these";
            return Err(Unsupported(reason.to_owned()));
        }
        // Require only one node to support each feature, so that a scenario can mix nodes with and without
        // the feature.
        let is_unsupported =
            |ability| !distinct_systems.iter().any(|system| system.abilities().contains(&ability));
        if let Some((ability, required_by)) =
            required_abilities(plan).find(|(ability, _)| is_unsupported(*ability))
        {
            let feature = match ability {
                Ability::Transfer => "leadership transfer",
                Ability::Leases => "lease reads",
                Ability::Members => "membership changes without the option `members`",
                Ability::Snapshots => "on-demand snapshots",
                Ability::DetectsEmptyDisk => "detection of an empty disk",
                Ability::DetectsOutdatedDisk => "detection of an outdated disk",
            };
            return Err(Unsupported(format!(
                "{} does not support {feature} (required by {required_by})",
                config.name
            )));
        }
        let systems = Self { distinct_systems, system_index_by_node };
        // A scripted scenario depends on its forced election timeouts, so reject the scenario if they
        // cannot work. A scenario with random faults is still useful without them.
        if !systems.can_force_timeouts()
            && plan.chaos.is_empty()
            && let Some(timeout_action) = timeline_actions(plan)
                .find(|timeline_entry| matches!(timeline_entry.action, Action::Timeout(_)))
        {
            return Err(cannot_force_timeout_error(
                plan,
                &format!("timeline action {}", timeout_action.index + 1),
            ));
        }
        Ok(systems)
    }

    /// Returns true if the simulator can force an election timeout on every node.
    pub(crate) fn can_force_timeouts(&self) -> bool {
        self.distinct_systems.iter().all(|system| system.election_timer() != ElectionTimer::Unforceable)
    }

    /// Returns true if all nodes run the same system and node IDs do not affect its behaviour, which
    /// allows symmetry reduction during exploration.
    pub(crate) fn is_symmetric_in_node_ids(&self) -> bool {
        self.distinct_systems.len() == 1 && self.distinct_systems[0].treats_nodes_alike()
    }

    /// Returns the configured system that `node` runs.
    pub(crate) fn for_node(&self, node: NodeId) -> &S {
        &self.distinct_systems[self.system_index_by_node[node.slot()]]
    }
}

/// Builds the error for a system whose election timeout cannot be forced. `required_by` names the
/// action or command that needs a forced timeout.
pub(crate) fn cannot_force_timeout_error(plan: &Plan, required_by: &str) -> Unsupported {
    Unsupported(format!(
        "`timeout` has no effect on {}, whose election timer is unforceable (required by {required_by}); handle the \
         election timer event and declare the timer as `own`",
        plan.system.name
    ))
}

/// Returns an error message if the `members` option, which sets the initial number of voters, is
/// invalid.
fn validate_members_option(plan: &Plan) -> Option<String> {
    if let Some(setting) = plan.system.node_settings().find(|setting| setting.name == MEMBERS_OPTION) {
        let name = setting.full_name;
        return Some(format!(
            "`{name}` cannot be set per node; set `{MEMBERS_OPTION}` for the whole cluster"
        ));
    }
    let member_count = *plan.system.options.get(MEMBERS_OPTION)?;
    let (node_count, max_nodes) = (plan.nodes, Membership::MAX_NODES);
    if member_count > u64::from(node_count) {
        Some(format!("`{MEMBERS_OPTION}` is {member_count}, but `nodes` is only {node_count}"))
    } else {
        let has_too_many_nodes = member_count > 0 && usize::from(node_count) > max_nodes;
        has_too_many_nodes.then(|| {
            format!("membership changes support at most {max_nodes} nodes, but the cluster has {node_count}")
        })
    }
}

/// The optional Raft features that the plan's actions need, each with the action's location in the
/// scenario. Actions that swarm testing disabled for this seed count too, so that all seeds of a
/// scenario have the same requirements.
#[expect(clippy::wildcard_enum_match_arm, reason = "decoded actions have no other orders")]
fn required_abilities(plan: &Plan) -> impl Iterator<Item = (Ability, String)> {
    let ability_for = |action: &Action| {
        let Action::Administer(_, request) = action else { return None };
        match request {
            AdminRequest::Transfer(_) => Some(Ability::Transfer),
            AdminRequest::Members(_) | AdminRequest::ReplaceDisk | AdminRequest::SwapDisk => {
                Some(Ability::Members)
            }
            AdminRequest::Snapshot => Some(Ability::Snapshots),
            _ => None,
        }
    };
    let timeline_abilities = timeline_actions(plan).filter_map(move |timeline_entry| {
        Some((ability_for(timeline_entry.action)?, format!("timeline action {}", timeline_entry.index + 1)))
    });
    let chaos_abilities =
        chaos_actions(plan).filter_map(move |(_, action)| Some((ability_for(action)?, "`chaos`".to_owned())));
    timeline_abilities.chain(chaos_abilities)
}
