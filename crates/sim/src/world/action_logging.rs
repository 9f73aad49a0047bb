//! Records simulator events in the run's [`ActionLog`](crate::record::actions::ActionLog), if enabled.

use crate::replica::{System, lacks_persistence};
use crate::world::World;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Action, Target};

impl<S: System> World<S> {
    /// Appends a scenario action to the action log, at the current virtual time.
    pub(crate) fn log_action(&mut self, action: Action, duration: Option<Nanos>) {
        let now = self.environment.now;
        // Skip actions that had no effect: those without target nodes, and timeouts and restarts that are impossible.
        if let Some(action_log) = &mut self.environment.action_log
            && action.target() != Some(Target::Nodes(0))
            && (!matches!(action, Action::Timeout(_)) || self.systems.can_force_timeouts())
            && !(matches!(action, Action::Restart(_)) && lacks_persistence::<S>())
        {
            action_log.record_action(now, action, duration);
        }
    }

    /// Appends a client request to the action log, at the time that the request reaches `node`.
    #[inline(always)]
    pub(crate) fn log_client_request(&mut self, node: NodeId, command: Command) {
        let environment = &mut self.environment;
        if let Some(action_log) = &mut environment.action_log
            && let Some(operation) = environment.checks.operation(command)
        {
            action_log.record_request(environment.now, node, command, operation);
        }
    }

    /// Logs the start of the recovery phase. `nodes_to_restart` and `nodes_to_crash` are bitmasks of the nodes that
    /// the simulator restarts and crashes at that point.
    pub(crate) fn log_recovery_start(&mut self, nodes_to_restart: u64, nodes_to_crash: u64) {
        let now = self.environment.now;
        if let Some(action_log) = &mut self.environment.action_log {
            action_log.end_active_faults(now);
        }
        // Log only real changes: crashes of running nodes and restarts of stopped ones.
        let stopped_nodes = self.view().nodes_where(|node| !self.environment.processes[node.slot()].is_up);
        self.log_action(Action::Crash(Target::Nodes(nodes_to_crash & !stopped_nodes)), None);
        self.log_action(Action::Restart(Target::Nodes(nodes_to_restart & stopped_nodes)), None);
    }
}
