//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::client::cargo_test::{CargoTest, quote_word};
pub use crate::client::local_host::LocalHost;
pub use crate::client::machine::short_type_name;
pub use crate::client::panics::catch_panic;
pub use crate::declarations::{Declarations, Exclusion};
pub use crate::engine::evidence::Evidence;
pub use crate::engine::generate::{ScriptKind, engine_fingerprint, generate};
pub use crate::engine::hazards::Hazard;
pub use crate::engine::host::{
    DiskReport, Ending, Host, HostError, Hosts, NoSandbox, OTHER_TIME_ZONE, Placement, Sandbox,
};
pub use crate::engine::outcome::{Event, EventKind, Failure, Outcome, Symptom, Verdict};
pub use crate::engine::script::{Action, Commit, MAX_BATCH, REFERENCE_NODE, Script, Step};
pub use crate::engine::session::{Conditions, DEADLOCK_TEXT};
pub use crate::engine::state::diff::{Difference, differences, is_bookkeeping};
pub use crate::engine::state::is_rejection;
pub use crate::engine::state::tree::canonical_text;
pub use crate::engine::{run, run_once, run_seed};
pub use crate::folder::copy_folder;
pub use crate::protocol::{
    Bytes, CALLS_ENV_VAR, Call, CallKind, MAX_STATE_BYTES, PROGRAM_ENV_VAR, PROTOCOL_VERSION, Request,
    Response, decimal,
};
pub use crate::random::{mix, seeded_random};
