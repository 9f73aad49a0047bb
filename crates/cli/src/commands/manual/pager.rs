//! Shows long text in the user's pager.

use console::Term;
use std::env;
use std::io::Write;
use std::process::{Command, Stdio};

/// Pages text that is taller than the terminal. Returns false if the caller must print it instead.
pub(super) fn show(text: &str) -> bool {
    let Some((rows, _)) = Term::stdout().size_checked() else { return false };
    if text.lines().count() < usize::from(rows) || env::var_os("TERM").is_some_and(|name| name == "dumb") {
        return false;
    }
    let words = shlex::split(&env::var("PAGER").unwrap_or_else(|_| "less".to_owned())).unwrap_or_default();
    let Some((program, arguments)) = words.split_first() else { return false };
    // R shows colours. K quits on Ctrl-C, which ends this process and would leave `less` on the terminal.
    let less_options = format!("-RK {}", env::var("LESS").unwrap_or_default());
    let pager = Command::new(program).args(arguments).env("LESS", less_options).stdin(Stdio::piped()).spawn();
    let Ok(mut pager) = pager else { return false };
    // The pipe closes early if the reader quits before the end.
    _ = pager.stdin.take().expect("the input is piped").write_all(text.as_bytes());
    pager.wait().is_ok_and(|status| status.success())
}
