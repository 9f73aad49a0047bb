//! Everything needed to write and test an adapter: `use whitewater::prelude::*`.
//!
//! Implement [`System`] to start nodes, [`Replica`] to handle events and [`Observe`] to expose a
//! node's state to the property checkers. Then run a scenario with [`Trial`]. [`Effects`] documents
//! which writes must be durable before a message is sent.
//!
//! | Purpose | Items |
//! |---|---|
//! | Adapter | [`System`], [`SystemConfig`], [`Unsupported`], [`StartState`], [`Replica`], [`Event`], [`Effects`] |
//! | Optional features | [`Ability`], [`Transferred`] |
//! | Waivers | [`Property`] |
//! | State exposed to the checkers | [`Observe`], [`Observation`], [`Role`], [`Progress`], [`MessageInfo`], [`MessageKind`] |
//! | Data in events and effects | [`NodeId`], [`Term`], [`Index`], [`Entry`], [`Command`], [`HardState`], [`Snapshot`], [`StateName`], [`Timer`], [`Nanos`], [`NotLeader`] |
//! | State deduplication in `explore` | [`fingerprint`] |
//! | Tests and custom binaries | [`Simulation`], [`Runner`], [`Trial`], and `whitewater::SystemEntry` |
//!
//! Some adapters also need these items, which are not in the prelude:
//!
//! | Purpose | Item |
//! |---|---|
//! | Membership changes | [`check::membership::Membership`](crate::check::membership::Membership) |
//! | Quorums other than majorities | [`check::membership::QuorumSizes`](crate::check::membership::QuorumSizes) |
//! | A library with its own election deadline | [`sim::replica::ElectionTimer`](crate::sim::replica::ElectionTimer) |
//! | Options that `whitewater test` should vary | [`sim::replica::DrawnOption`](crate::sim::replica::DrawnOption) |
//! | No persistence yet, or a minimum size | [`sim::replica::Limitation`](crate::sim::replica::Limitation) |
//! | Deterministic random numbers | [`sim::draws::mix`](crate::sim::draws::mix) |

#[doc(inline)]
pub use whitewater_campaign::test_api::Trial;
#[doc(inline)]
pub use whitewater_check::observe::{Kind as MessageKind, MessageInfo, Observation, Observe, Progress, Role};
#[doc(inline)]
pub use whitewater_check::property::Property;
#[doc(inline)]
pub use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
#[doc(inline)]
pub use whitewater_sim::contract_types::{HardState, NotLeader, Snapshot, StateName, Timer, Transferred};
#[doc(inline)]
pub use whitewater_sim::effects::Effects;
#[doc(inline)]
pub use whitewater_sim::explore::fingerprint;
#[doc(inline)]
pub use whitewater_sim::plan::SystemConfig;
#[doc(inline)]
pub use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
#[doc(inline)]
pub use whitewater_sim::run::{Runner, Simulation};
