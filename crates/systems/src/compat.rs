//! The names that this crate had in earlier releases. They keep working, but are hidden from the documentation.
//!
//! Each module here belongs to the public module of the same name, which re-exports its contents.

pub(crate) mod root {
    #[doc(hidden)]
    pub use crate::{SystemEntry as Listed, THIRD_PARTY as BROKEN};
}

pub(crate) mod bugs {
    #[doc(hidden)]
    pub use crate::bugs::{BugCampaign as Hunt, BugInjection as Plant, required_option as needs};
}

#[cfg(not(target_family = "wasm"))]
pub(crate) mod program {
    #[doc(hidden)]
    pub use crate::program::{PROTOCOL_DOCS as PAGE, is_registered as is_named, register as listed};
}
