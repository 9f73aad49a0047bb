//! The output of the other subcommands, one module each.

mod breakpoints;
pub mod check;
pub mod debugger;
pub mod explore;
pub mod list;
pub mod replay;
pub mod schema;
pub mod zoo;
