//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::disk::Model;
pub use crate::disk::image::{
    Change, DATA_FOLDER, Image, Inode, Name, PAGE_BYTES, PageData, ROOT, display_path,
};
pub use crate::disk::timeline::Flush;
pub use crate::engine::capsule::{CrashedFolder, Origin, StoreCapsule};
pub use crate::engine::diagnose::diagnose;
pub use crate::engine::evidence::{Evidence, Warning};
pub use crate::engine::explain::{Explanation, explain};
pub use crate::engine::failure::Failure;
pub use crate::engine::host::{
    Aborted, ErrorKind, Event, Fault, Host, Operation, Recording, SYNCHRONOUS_WRITE_CALL, StoreError,
    WRITEBACK_CALL, Watch,
};
pub use crate::engine::probe::{probe_limits, untested_lines};
pub use crate::engine::run::{Outcome, run_script, run_seed, run_without_faults};
pub use crate::engine::script::{Scenario, Script};
pub use crate::engine::shrink::{is_reproducible, shrink};
pub use crate::protocol::{Declarations, EntryId, PROGRAM_ENV_VAR, PROTOCOL_VERSION, Request, Response};
pub use crate::recorded_folder::RecordedFolder;
