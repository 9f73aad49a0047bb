//! Adds what happens in the world to the [`Story`](crate::record::actions::Story) of a run, if it has one.

use crate::replica::System;
use crate::world::World;
use whitewater_check::types::{Command, Nanos, NodeId};
use whitewater_scenario::plan::{Act, Target};

impl<S: System> World<S> {
    /// Adds an act that is done to nodes now.
    pub(crate) fn tell(&mut self, act: Act, lasts: Option<Nanos>) {
        let now = self.environment.now;
        if let Some(story) = &mut self.environment.story
            && act.target() != Some(Target::Nodes(0))
            && (!matches!(act, Act::Timeout(_)) || self.systems.can_force_timeouts())
        {
            story.tell(now, act, lasts);
        }
    }

    /// Adds a request that reaches a process now.
    pub(crate) fn tell_request(&mut self, node: NodeId, command: Command) {
        let environment = &mut self.environment;
        if let Some(story) = &mut environment.story
            && let Some(operation) = environment.checks.operation(command)
        {
            story.asks(environment.now, node, command, operation);
        }
    }

    /// Adds the beginning of the settle phase, in which the nodes `back` restart and the nodes `down` crash.
    pub(crate) fn tell_settling(&mut self, back: u64, down: u64) {
        let now = self.environment.now;
        if let Some(story) = &mut self.environment.story {
            story.settles(now);
        }
        let absent = self.node_set(|node| !self.environment.processes[node.slot()].up);
        self.tell(Act::Crash(Target::Nodes(down & !absent)), None);
        self.tell(Act::Restart(Target::Nodes(back & absent)), None);
    }
}
