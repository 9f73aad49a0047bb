//! The arguments that `new` has for a Rust crate.

use clap::{Args, ValueHint};
use std::path::PathBuf;

/// Where a Rust project gets Whitewater's crates.
#[derive(Debug, Args)]
pub(crate) struct DependencyArgs {
    /// Use Whitewater's crates from this Git repository
    #[arg(long, value_name = "URL", value_hint = ValueHint::Url, conflicts_with = "path")]
    pub(crate) git: Option<String>,
    /// Use Whitewater's crates from this local checkout
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub(crate) path: Option<PathBuf>,
}

/// Checks the name for a new crate.
pub(crate) fn parse_crate_name(text: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if !text.starts_with(|first_char: char| first_char.is_ascii_lowercase()) || !text.bytes().all(is_allowed)
    {
        return Err("use a to z, 0 to 9 and dashes, beginning with a letter, such as my-raft".to_owned());
    }
    let reason = match text {
        "build" | "deps" | "examples" | "incremental" => "Cargo reserves this name",
        _ if text.starts_with("whitewater") => "names that start with `whitewater` are reserved",
        _ => return Ok(text.to_owned()),
    };
    Err(format!("{reason}; choose another name, such as my-raft"))
}
