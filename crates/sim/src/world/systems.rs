//! The configured systems of a cluster: one for each distinct configuration of a node. Usually all nodes share one.

use crate::replica::{Ability, ElectionTimer, System, Unsupported};
use crate::world::panic::configure_system;
use std::borrow::Cow;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;
use whitewater_scenario::internal::{SystemConfigExt, chaos_actions, timeline_actions};
use whitewater_scenario::plan::{Action, AdminRequest, MEMBERS_OPTION, Plan, SystemConfig};

/// The system of each node.
pub(crate) struct Systems<S> {
    distinct: Vec<S>,
    /// For each node, the position of its system.
    positions: Vec<usize>,
}

impl<S: System> Systems<S> {
    /// Configures the systems of a cluster.
    ///
    /// # Errors
    ///
    /// If the system does not support what the plan needs, or an option names a node that does not exist.
    pub(crate) fn configure(plan: &Plan) -> Result<Self, Unsupported> {
        let (config, nodes) = (&plan.system, plan.nodes);
        if let Some(setting) = config.node_settings().find(|setting| setting.node.0 >= nodes) {
            let name = setting.full_name;
            return Err(Unsupported(format!("`{name}` refers to a node outside this {nodes}-node cluster")));
        }
        if let Some(error) = validate_members_option(plan) {
            return Err(Unsupported(error));
        }
        let mut configs: Vec<Cow<'_, SystemConfig>> = Vec::new();
        let mut position = |node: u8| {
            let node_config = config.for_node(NodeId(node));
            configs.iter().position(|existing| *existing == node_config).unwrap_or_else(|| {
                configs.push(node_config);
                configs.len() - 1
            })
        };
        let positions = (0..nodes).map(&mut position).collect();
        let distinct: Vec<S> =
            configs.iter().map(|config| configure_system(config)).collect::<Result<_, _>>()?;
        // The checkers use one set of quorum sizes for the whole cluster.
        if distinct.iter().any(|system| system.quorum_sizes() != distinct[0].quorum_sizes()) {
            let reason =
                "the nodes declare different quorum sizes; give all of them the options that set these";
            return Err(Unsupported(reason.to_owned()));
        }
        // One capable node is enough, so that a scenario can mix nodes with and without a feature.
        let lacks = |ability| !distinct.iter().any(|system| system.abilities().contains(&ability));
        if let Some((ability, required_by)) = required_abilities(plan).find(|(ability, _)| lacks(*ability)) {
            let feature = match ability {
                Ability::Transfer => "leadership transfer",
                Ability::Leases => "lease reads",
                Ability::Members => "membership changes without the option `members`",
                Ability::Snapshots => "on-demand snapshots",
            };
            return Err(Unsupported(format!(
                "{} does not support {feature} (required by {required_by})",
                config.name
            )));
        }
        let systems = Self { distinct, positions };
        // A scripted schedule depends on its timeouts. A randomized one is still useful without them.
        if !systems.can_force_timeouts()
            && plan.chaos.is_empty()
            && let Some(timeout) =
                timeline_actions(plan).find(|entry| matches!(entry.action, Action::Timeout(_)))
        {
            return Err(unforceable_error(plan, &format!("timeline action {}", timeout.index + 1)));
        }
        Ok(systems)
    }

    /// Returns true if the `timeout` action works on every node.
    pub(crate) fn can_force_timeouts(&self) -> bool {
        self.distinct.iter().all(|system| system.election_timer() != ElectionTimer::Unforceable)
    }

    /// Returns true if all nodes have the same system, and it treats them alike.
    pub(crate) fn treat_nodes_alike(&self) -> bool {
        self.distinct.len() == 1 && self.distinct[0].treats_nodes_alike()
    }

    /// The system of a node.
    pub(crate) fn for_node(&self, node: NodeId) -> &S {
        &self.distinct[self.positions[node.slot()]]
    }
}

/// The error for a system that cannot force the election timeout that `required_by` needs.
pub(crate) fn unforceable_error(plan: &Plan, required_by: &str) -> Unsupported {
    Unsupported(format!(
        "`timeout` has no effect on {}, whose election timer is unforceable (required by {required_by}); handle the \
         election timer event and declare the timer as `own`",
        plan.system.name
    ))
}

/// Returns an error message if the option `members` is invalid.
fn validate_members_option(plan: &Plan) -> Option<String> {
    if let Some(setting) = plan.system.node_settings().find(|setting| setting.name == MEMBERS_OPTION) {
        let name = setting.full_name;
        return Some(format!(
            "`{name}` cannot be set per node; set `{MEMBERS_OPTION}` for the whole cluster"
        ));
    }
    let members = *plan.system.options.get(MEMBERS_OPTION)?;
    let (nodes, max) = (plan.nodes, Membership::MAX_NODES);
    if members > u64::from(nodes) {
        Some(format!("`{MEMBERS_OPTION}` is {members}, but `nodes` is only {nodes}"))
    } else {
        let too_many = members > 0 && usize::from(nodes) > max;
        too_many
            .then(|| format!("membership changes support at most {max} nodes, but the cluster has {nodes}"))
    }
}

/// The abilities that the plan's actions need, each with the action's location. Actions disabled by
/// swarm mode count too, so that all seeds of a scenario have the same requirements.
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
    let timeline = timeline_actions(plan).filter_map(move |entry| {
        Some((ability_for(entry.action)?, format!("timeline action {}", entry.index + 1)))
    });
    let picks =
        chaos_actions(plan).filter_map(move |(_, action)| Some((ability_for(action)?, "`chaos`".to_owned())));
    timeline.chain(picks)
}
