//! Records simulator events in the run's [`ActionLog`](crate::record::actions::ActionLog), if enabled.

use crate::replica::System;
use crate::world::World;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Action, Target};

impl<S: System> World<S> {
    /// Logs an action that is applied to nodes now.
    pub(crate) fn log_action(&mut self, action: Action, duration: Option<Nanos>) {
        let now = self.environment.now;
        // Skip actions that had no effect: those without target nodes, and timeouts that cannot be forced.
        if let Some(action_log) = &mut self.environment.action_log
            && action.target() != Some(Target::Nodes(0))
            && (!matches!(action, Action::Timeout(_)) || self.systems.can_force_timeouts())
        {
            action_log.record_action(now, action, duration);
        }
    }

    /// Logs a client request that reaches a process now.
    pub(crate) fn log_request(&mut self, node: NodeId, command: Command) {
        let environment = &mut self.environment;
        if let Some(action_log) = &mut environment.action_log
            && let Some(operation) = environment.checks.operation(command)
        {
            action_log.record_request(environment.now, node, command, operation);
        }
    }

    /// Logs the start of recovery, at which the nodes in `restarting` restart and those in `crashing` crash.
    pub(crate) fn log_recovery_start(&mut self, restarting: u64, crashing: u64) {
        let now = self.environment.now;
        if let Some(action_log) = &mut self.environment.action_log {
            action_log.end_active_faults(now);
        }
        // Log only real changes: crashes of running nodes and restarts of stopped ones.
        let stopped = self.node_set(|node| !self.environment.processes[node.slot()].up);
        self.log_action(Action::Crash(Target::Nodes(crashing & !stopped)), None);
        self.log_action(Action::Restart(Target::Nodes(restarting & stopped)), None);
    }
}
