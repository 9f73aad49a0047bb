//! Holds one configured instance of the system under test for each distinct set of node options and release.
//! Usually all nodes share one instance.

use crate::releases::Releases;
use crate::replica::{
    Ability, ElectionTimer, Limitation, System, Unsupported, UnsupportedChange, lacks_persistence,
};
use crate::view::Declarations;
use crate::world::panic::{catch_configuration_panic, configure_system};
use std::borrow::Cow;
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;
use whitewater_scenario::per_node::split_node_prefix;
use whitewater_scenario::plan::{
    Action, AdminRequest, LossDetection, MEMBERS_OPTION, Plan, Release, SystemConfig, Target,
};

/// Maps each node to its configured instance of the system under test.
pub(crate) struct NodeSystems<S> {
    distinct_systems: Vec<S>,
    /// For each node, the index of the node's system in the list of distinct systems.
    system_index_by_node: Vec<usize>,
    /// `None` unless the run has two releases.
    pub(crate) releases: Option<Releases>,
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
        if let Some(reason) = S::limitations().iter().find_map(|limitation| limitation.refusal(plan)) {
            return Err(Unsupported(reason));
        }
        S::check_timing(plan.timing)?;
        let releases = Releases::of(plan);
        let mut configs: Vec<(Cow<'_, SystemConfig>, Option<Release>)> = Vec::new();
        let mut system_index_for = |node: NodeId, release: Option<Release>| {
            let node_config = (config.for_node(node), release);
            configs.iter().position(|existing_config| *existing_config == node_config).unwrap_or_else(|| {
                configs.push(node_config);
                configs.len() - 1
            })
        };
        let system_index_by_node = (0..node_count)
            .map(NodeId)
            .map(|node| system_index_for(node, releases.as_ref().map(|releases| releases.current(node))))
            .collect();
        // A release that no node starts on must be fit for the plan too, and may have the features that it needs.
        for release in Release::ALL.into_iter().filter(|_| releases.is_some()) {
            system_index_for(NodeId(0), Some(release));
        }
        let distinct_systems: Vec<S> = configs
            .iter()
            .map(|(config, release)| in_release(configure_system(config)?, *release, plan))
            .collect::<Result<_, _>>()?;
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
            return Err(missing_ability_error(&config.name, ability, &required_by));
        }
        let systems = Self { distinct_systems, system_index_by_node, releases };
        systems.validate_restart_options(plan)?;
        // A scripted scenario depends on its forced election timeouts, so reject the scenario if they
        // cannot work. A scenario with random faults is still useful without them.
        if !systems.can_force_timeouts()
            && plan.chaos.is_empty()
            && let Some(index) =
                plan.timeline.iter().position(|entry| matches!(entry.action, Action::Timeout(_)))
        {
            return Err(cannot_force_timeout_error(plan, &format!("timeline action {}", index + 1)));
        }
        Ok(systems)
    }

    /// Checks the options of each `restart` on every node that it may select. Options that are invalid
    /// only together with those of another restart are found when the restart is due.
    fn validate_restart_options(&self, plan: &Plan) -> Result<(), Unsupported> {
        for (action, location) in located_actions(plan) {
            let Action::RestartWith(target, options) = action else { continue };
            let mut nodes: Vec<NodeId> = (0..plan.nodes).map(NodeId).collect();
            nodes.retain(|node| !matches!(target, Target::Nodes(mask) if mask & node.bit() == 0));
            // Usually all nodes have the same options, and one check is enough.
            nodes.dedup_by_key(|node| self.system_index_by_node[node.slot()]);
            for node in nodes {
                self.for_restart(plan, node, options, None)
                    .map_err(|reason| Unsupported(format!("{reason} (in the `restart` of {location})")))?;
            }
        }
        Ok(())
    }

    /// Configures the system that `node` would run after a restart with these options changed, and on `release` if that is set.
    pub(crate) fn for_restart(
        &self,
        plan: &Plan,
        node: NodeId,
        options: &BTreeMap<String, u64>,
        release: Option<Release>,
    ) -> Result<S, Unsupported> {
        let (old_system, mut config) = (self.for_node(node), plan.system.for_node(node).into_owned());
        config.options.extend(options.clone());
        let system = catch_configuration_panic(&config, || old_system.reconfigure(&config))?;
        let system = in_release(system, release.or(self.release_of(node)), plan)?;
        if system.quorum_sizes() != old_system.quorum_sizes() {
            let reason = "the options change the quorum sizes, which must be equal on all nodes";
            return Err(Unsupported(reason.to_owned()));
        }
        Ok(system)
    }

    /// The options of the plan that have another value in the configured systems, each with that value.
    pub(crate) fn overridden_options(&self, config: &SystemConfig) -> Vec<(String, u64)> {
        let mut overridden = Vec::new();
        for (full_name, &value) in &config.options {
            let effective_value = match split_node_prefix(full_name) {
                Some((node, name)) => self.for_node(node).effective_option(name),
                // The cluster's value is true as long as it is in force on some node.
                None => self
                    .distinct_systems
                    .iter()
                    .map(|system| system.effective_option(full_name).unwrap_or(value))
                    .min_by_key(|effective_value| *effective_value != value),
            };
            if let Some(effective_value) = effective_value.filter(|effective_value| *effective_value != value)
            {
                overridden.push((full_name.clone(), effective_value));
            }
        }
        overridden
    }

    /// The release that `node` runs, if the run has two.
    pub(crate) fn release_of(&self, node: NodeId) -> Option<Release> {
        self.releases.as_ref().map(|releases| releases.current(node))
    }

    /// Makes `node` run `system` from its next start on.
    pub(crate) fn replace(&mut self, node: NodeId, system: S) {
        let index = self.system_index_by_node[node.slot()];
        if self.system_index_by_node.iter().filter(|other_index| **other_index == index).count() == 1 {
            self.distinct_systems[index] = system;
        } else {
            self.system_index_by_node[node.slot()] = self.distinct_systems.len();
            self.distinct_systems.push(system);
        }
    }

    /// A bitmask of the nodes that declare `ability`.
    pub(crate) fn nodes_with(&self, ability: Ability) -> u64 {
        let nodes = (0..self.system_index_by_node.len() as u8).map(NodeId);
        nodes
            .filter(|node| self.for_node(*node).abilities().contains(&ability))
            .fold(0, |mask, node| mask | node.bit())
    }

    /// A bitmask of the nodes that declare that they detect an empty or an outdated disk.
    pub(crate) fn detecting_nodes(&self) -> u64 {
        self.nodes_with(Ability::DetectsEmptyDisk) | self.nodes_with(Ability::DetectsOutdatedDisk)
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

impl<S: System> Declarations for NodeSystems<S> {
    fn has_ability(&self, node: NodeId, ability: Ability) -> bool {
        self.for_node(node).abilities().contains(&ability)
    }

    fn unsupported_changes(&self, node: NodeId) -> &[UnsupportedChange] {
        self.for_node(node).unsupported_changes()
    }

    fn min_nodes(&self) -> u8 {
        Limitation::min_nodes(S::limitations())
    }

    fn lacks_persistence(&self) -> bool {
        lacks_persistence::<S>()
    }

    fn is_kit(&self) -> bool {
        S::limitations().contains(&Limitation::Kit)
    }
}

fn in_release<S: System>(system: S, release: Option<Release>, plan: &Plan) -> Result<S, Unsupported> {
    match release {
        None => Ok(system),
        Some(release) => system.in_release(plan.releases.control.unwrap_or(release)),
    }
}

fn missing_ability_error(system_name: &str, ability: Ability, required_by: &ActionLocation) -> Unsupported {
    let remedy = "; declare it (whitewater-service does with the option `members`), or set `\"beyond_raft\": true` at the top level to \
                  allow an action outside Raft's fault model";
    let (feature, remedy) = match ability {
        Ability::Transfer => ("leadership transfer", ""),
        Ability::FlowControl => ("flow control", ""),
        Ability::Hibernates => ("hibernation", ""),
        Ability::Leases => ("lease reads", ""),
        Ability::ReusesIds => ("the immediate reuse of an ID", ""),
        Ability::Members => ("membership changes without the option `members`", ""),
        Ability::Snapshots => ("on-demand snapshots", ""),
        Ability::DetectsEmptyDisk => ("detection of an empty disk", remedy),
        Ability::DetectsOutdatedDisk => ("detection of an outdated disk", remedy),
    };
    Unsupported(format!("{system_name} does not support {feature} (required by {required_by}){remedy}"))
}

/// If `action` destroys durable state, returns the ability that detects the loss, and whether the
/// scenario needs that ability.
#[expect(clippy::wildcard_enum_match_arm, reason = "other actions destroy no state")]
pub(crate) fn detection_for(action: &Action) -> Option<(Ability, LossDetection)> {
    match action {
        Action::Wipe(_, detection) => Some((Ability::DetectsEmptyDisk, *detection)),
        Action::Restore(_, detection) => Some((Ability::DetectsOutdatedDisk, *detection)),
        _ => None,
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
fn required_abilities(plan: &Plan) -> impl Iterator<Item = (Ability, ActionLocation)> {
    let ability_for = |action: &Action| {
        let Action::Administer(_, request) = action else {
            let (ability, detection) = detection_for(action)?;
            return (detection == LossDetection::Required).then_some(ability);
        };
        match request {
            AdminRequest::Transfer(_) => Some(Ability::Transfer),
            AdminRequest::Members(_) | AdminRequest::ReplaceDisk | AdminRequest::SwapDisk => {
                Some(Ability::Members)
            }
            AdminRequest::Snapshot => Some(Ability::Snapshots),
        }
    };
    located_actions(plan).filter_map(move |(action, location)| Some((ability_for(action)?, location)))
}

/// Where a scenario has an action: at this position of the timeline, or else in `chaos`.
struct ActionLocation(Option<usize>);

impl std::fmt::Display for ActionLocation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            Some(index) => write!(f, "timeline action {}", index + 1),
            None => f.write_str("`chaos`"),
        }
    }
}

fn located_actions(plan: &Plan) -> impl Iterator<Item = (&Action, ActionLocation)> {
    let location = |index| ActionLocation((index < plan.timeline.len()).then_some(index));
    plan.actions().enumerate().map(move |(index, action)| (action, location(index)))
}
