//! The options and settings that only openraft 0.9 has.

use super::Choices;
use super::io::NodeIo;
use openraft::Config;
use std::time::Duration;
use whitewater_sim::effects::Sizes;
use whitewater_sim::replica::{Ability, StartState};

/// The core waits for each write, so an event would only wait in its queue.
pub(super) const UNTESTED: &str = "events during a write";

/// 0.9 has no options of its own.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Features;

impl Features {
    pub(super) const NAMES: &str = "";

    pub(super) fn option(&mut self, _name: &str) -> Option<(&mut u64, u64)> {
        None
    }

    pub(super) fn abilities(self) -> Vec<Ability> {
        Vec::new()
    }
}

#[derive(Debug)]
pub(super) struct VersionState {
    /// The pause after a call to an unreachable peer.
    pub(super) backoff: Duration,
}

impl VersionState {
    pub(super) fn new(choices: Choices, start_state: &StartState<'_>, _: Option<Sizes>) -> Self {
        Self { backoff: Duration::from_nanos(start_state.heartbeat) * choices.pick("backoff", [10, 1]) }
    }
}

/// `loosen-follower-log-revert` is a Cargo feature, so it is always on. `recover_wiped` only holds the leader to it.
pub(super) fn complete(shared: Config, _: &NodeIo, choices: Choices) -> Config {
    let factor = choices.pick("install_snapshot_timeout", [1, 3]);
    Config { install_snapshot_timeout: shared.install_snapshot_timeout * factor, ..shared }
}
