#![doc = include_str!("../docs/kits/rust.md")]

pub mod prelude;

/// The checkers' types that adapters need besides the [`prelude`].
pub mod check {
    #[doc(no_inline)]
    pub use whitewater_check::{exemptions, finding, membership, observe, operation, property, types};
}

/// The simulator's types that adapters need besides the [`prelude`].
pub mod sim {
    #[doc(no_inline)]
    pub use whitewater_sim::{contract_types, draws, effects, plan, replica, run, scenario, verdict};
}

#[cfg(feature = "command")]
#[doc(inline)]
pub use whitewater_cli::{assert_machine, assert_store, assert_suite, main_with};
/// The trait and the adapters for testing a state machine.
#[doc(no_inline)]
pub use whitewater_machine as machine;
/// The trait and the adapters for testing a log store.
#[doc(no_inline)]
pub use whitewater_store as store;
#[cfg(feature = "command")]
#[doc(inline)]
pub use whitewater_systems::SystemEntry;
