//! Reads and writes client histories.

pub mod history_export;
pub mod history_import;
