//! What the simulator provides to each node: process, disk, clock and state machine.

pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod process;
pub(crate) mod selection;
pub(crate) mod state_machine;
pub(crate) mod state_machines;
