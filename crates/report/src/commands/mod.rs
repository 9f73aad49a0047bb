//! The output of the CLI subcommands other than `run`, `fuzz` and `merge`, one module each.

mod breakpoints;
pub mod check;
pub mod debugger;
pub mod explore;
pub mod list;
pub mod replay;
pub mod schema;
pub mod zoo;
