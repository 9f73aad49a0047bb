//! The stages of the recovery phase, described in the `recovery` module.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RecoveryStage {
    /// Faults have ended, but the scenario's `capacity` still applies, and its clients still run.
    #[default]
    Capacity,
    /// Faults have ended, and the scenario's clients still run.
    UnderLoad,
    /// The clients have stopped.
    Idle,
    /// The simulator has sent its first write, which the cluster must complete.
    FirstWrite,
    /// The simulator has crashed the leader or a minority, and the cluster must complete another write.
    AfterCrash,
    /// All nodes that can restart are up, and must catch up.
    AllNodesUp,
}
