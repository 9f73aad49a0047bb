//! The stages of the recovery phase, described in the `recovery` module.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    /// Faults have ended, and the scenario's clients still run.
    #[default]
    Loaded,
    /// The clients have stopped.
    Idle,
    /// The simulator has sent its first write.
    Recovered,
    /// The leader or a minority was crashed.
    Crashed,
    /// All nodes have come back.
    Complete,
}
