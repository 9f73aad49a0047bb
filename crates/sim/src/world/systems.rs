//! The configured systems of a cluster: one for each distinct configuration of a node. Usually all nodes share one.

use crate::replica::{Ability, ElectionTimer, System, Unsupported};
use crate::world::panic::configured;
use std::borrow::Cow;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;
use whitewater_scenario::internal::{SystemConfigExt, chaos_actions, timeline_actions};
use whitewater_scenario::plan::{Act, MEMBERS, Order, Plan, SystemConfig};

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
    /// If the system does not have what the plan asks for, or the cluster does not have a node that its choice names.
    pub(crate) fn configure(plan: &Plan) -> Result<Self, Unsupported> {
        let (choice, nodes) = (&plan.system, plan.nodes);
        if let Some(setting) = choice.node_settings().find(|setting| setting.node.0 >= nodes) {
            let name = setting.full_name;
            return Err(Unsupported(format!("`{name}` refers to a node outside this {nodes}-node cluster")));
        }
        if let Some(fault) = wrong_members(plan) {
            return Err(Unsupported(fault));
        }
        let mut configs: Vec<Cow<'_, SystemConfig>> = Vec::new();
        let mut position = |node: u8| {
            let own = choice.of_node(NodeId(node));
            configs.iter().position(|known| *known == own).unwrap_or_else(|| {
                configs.push(own);
                configs.len() - 1
            })
        };
        let positions = (0..nodes).map(&mut position).collect();
        let distinct: Vec<S> = configs.iter().map(|config| configured(config)).collect::<Result<_, _>>()?;
        if distinct.iter().any(|system| system.quorum_sizes() != distinct[0].quorum_sizes()) {
            let why = "the nodes declare different quorum sizes; give all of them the options that set these";
            return Err(Unsupported(why.to_owned()));
        }
        let lacks = |ability| !distinct.iter().any(|system| system.abilities().contains(&ability));
        if let Some((ability, place)) = needs(plan).find(|(ability, _)| lacks(*ability)) {
            let feature = match ability {
                Ability::Transfer => "leadership transfer",
                Ability::Leases => "lease reads",
                Ability::Members => "membership changes without the option `members`",
                Ability::Snapshots => "on-demand snapshots",
            };
            return Err(Unsupported(format!(
                "{} does not support {feature} (required by {place})",
                choice.name
            )));
        }
        let systems = Self { distinct, positions };
        if !systems.can_force_timeouts()
            && plan.chaos.is_empty()
            && let Some(timeout) = timeline_actions(plan).find(|one| matches!(one.action, Act::Timeout(_)))
        {
            return Err(unforceable(plan, &format!("timeline action {}", timeout.index + 1)));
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
    pub(crate) fn of(&self, node: NodeId) -> &S {
        &self.distinct[self.positions[node.slot()]]
    }
}

/// The error for a system that cannot force the election timeout that `user` needs.
pub(crate) fn unforceable(plan: &Plan, user: &str) -> Unsupported {
    Unsupported(format!(
        "`timeout` has no effect on {}, whose election timer is unforceable (required by {user}); handle the \
         election timer event and declare the timer as `own`",
        plan.system.name
    ))
}

/// What is wrong with the option `members`, if anything is.
fn wrong_members(plan: &Plan) -> Option<String> {
    if let Some(setting) = plan.system.node_settings().find(|setting| setting.name == MEMBERS) {
        let name = setting.full_name;
        return Some(format!("`{name}` cannot be set per node; set `{MEMBERS}` for the whole cluster"));
    }
    let members = *plan.system.options.get(MEMBERS)?;
    let (nodes, most) = (plan.nodes, Membership::MAX_NODES);
    if members > u64::from(nodes) {
        Some(format!("`{MEMBERS}` is {members}, but `nodes` is only {nodes}"))
    } else {
        let too_many = members > 0 && usize::from(nodes) > most;
        too_many
            .then(|| format!("membership changes support at most {most} nodes, but the cluster has {nodes}"))
    }
}

/// The abilities that the acts of a plan need, each with the place of the act. A kind of act that swarm mode has
/// switched off in this run counts, too, so that all seeds of a scenario need the same.
#[expect(clippy::wildcard_enum_match_arm, reason = "decoded actions have no other orders")]
fn needs(plan: &Plan) -> impl Iterator<Item = (Ability, String)> {
    let need = |act: &Act| {
        let Act::Administer(_, order) = act else { return None };
        match order {
            Order::Transfer(_) => Some(Ability::Transfer),
            Order::Members(_) | Order::ReplaceDisk | Order::SwapDisk => Some(Ability::Members),
            Order::Snapshot => Some(Ability::Snapshots),
            _ => None,
        }
    };
    let timeline = timeline_actions(plan)
        .filter_map(move |one| Some((need(one.action)?, format!("timeline action {}", one.index + 1))));
    let picks =
        chaos_actions(plan).filter_map(move |(_, action)| Some((need(action)?, "`chaos`".to_owned())));
    timeline.chain(picks)
}
