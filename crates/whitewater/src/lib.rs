#![doc = include_str!("../docs/kits/rust.md")]

pub mod prelude;

// Hidden from the docs because adapters need only this crate's `Trial`, which the prelude exports.
#[doc(hidden)]
pub use whitewater_campaign as campaign;
/// The property checkers, which judge a run. [`prelude`] lists the items that adapters commonly need.
#[doc(no_inline)]
pub use whitewater_check as check;
#[cfg(feature = "command")]
#[doc(inline)]
pub use whitewater_cli::{assert_machine, assert_store, assert_suite, main_with};
/// The trait and the adapters for testing a state machine.
#[doc(no_inline)]
pub use whitewater_machine as machine;
/// The simulator. [`prelude`] lists the items that adapters commonly need.
#[doc(no_inline)]
pub use whitewater_sim as sim;
/// The trait and the adapters for testing a log store.
#[doc(no_inline)]
pub use whitewater_store as store;
#[cfg(feature = "command")]
#[doc(inline)]
pub use whitewater_systems::SystemEntry;
