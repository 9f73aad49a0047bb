//! Building blocks of terminal output: styles, numbers and lists.

pub mod format;
pub(crate) mod markdown_table;
pub mod styled;
pub(crate) mod table;
