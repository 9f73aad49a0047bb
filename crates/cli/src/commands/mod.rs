//! One module for each subcommand. These modules do not import each other; shared code lives
//! outside this folder.

pub(crate) mod check;
pub(crate) mod component_run;
pub(crate) mod explore;
pub(crate) mod export;
pub(crate) mod fuzz;
pub(crate) mod judge;
pub(crate) mod list;
pub(crate) mod manual;
pub(crate) mod merge;
pub(crate) mod new;
pub(crate) mod refresh;
pub(crate) mod replay;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod schema;
pub(crate) mod shrink;
pub(crate) mod test;
pub(crate) mod why;
pub(crate) mod zoo;
