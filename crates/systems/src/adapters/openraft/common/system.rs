//! What the adapter declares to the simulator.

use super::config;
use super::options::Openraft;
use super::server::Server;
use whitewater_scenario::plan::{SystemConfig, Timing};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Limitation, StartState, System, Unsupported};

impl System for Openraft {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Self::parse(config)
    }

    fn check_timing(timing: Timing) -> Result<(), Unsupported> {
        Self::validate_timing(timing)
    }

    /// A log must begin with the membership, and a term names its leader.
    fn limitations() -> &'static [Limitation] {
        &[Limitation::NoPreloading]
    }

    fn abilities(&self) -> &[Ability] {
        &self.abilities
    }

    fn untested() -> Vec<&'static str> {
        ["a durable state machine", "events during the installation of a snapshot", config::UNTESTED].into()
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        Server::start(self, &start_state, effects)
    }
}
