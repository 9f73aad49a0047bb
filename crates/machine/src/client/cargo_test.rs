//! Runs the command from a `#[test]` function, with that function as the program under test.

use std::cell::Cell;
use std::process::Command;
use std::{env, thread};

/// An exit code of the command.
const NOTHING_RAN: i32 = 4;

thread_local!(static HAS_RUN: Cell<bool> = const { Cell::new(false) });

/// Quotes a word so that the command splits it off unchanged, on every platform.
#[must_use]
pub fn quote_word(word: &str) -> String {
    format!("'{}'", word.replace('\'', r#"'"'"'"#))
}

/// What the current test function asks of the command.
#[derive(Debug)]
pub struct CargoTest {
    /// The function's path within its crate.
    pub name: String,
    /// The subcommand and its arguments.
    pub args: Vec<String>,
}

impl CargoTest {
    /// `key` is `machine` or `store`, and `args` are the user's arguments for `test`.
    ///
    /// # Panics
    ///
    /// Outside a test function, or on the second call in one.
    #[must_use]
    #[track_caller]
    pub fn current(key: &str, args: &[&str]) -> Self {
        let name = thread::current().name().filter(|name| *name != "main").map(str::to_owned);
        let name = name.expect("call this from a #[test] function; in `main`, call `serve`");
        // A child process stops at the first call, so a second would test the first machine again.
        assert!(
            !HAS_RUN.replace(true),
            "{name} calls Whitewater twice; give each call its own #[test] function"
        );
        let executable = env::current_exe().expect("cannot find the test's executable");
        let program =
            [&executable.to_string_lossy(), name.as_str(), "--exact", "--include-ignored", "--nocapture"];
        // The test harness takes these words as further name filters, and leaves them in the arguments.
        let is_subcommand = |arg: &String| ["replay", "why", "shrink"].contains(&arg.as_str());
        let single_run = Vec::from_iter(env::args().skip_while(|arg| !is_subcommand(arg)).take(2));
        let further_args = env::var("WHITEWATER_ARGS").unwrap_or_default();
        let args = Vec::from_iter(args.iter().copied().chain(further_args.split_whitespace()));
        let args = match &single_run[..] {
            // The other options exist only for `test`.
            [subcommand, file] if !file.starts_with('-') => {
                let options =
                    ["--old-machine", "--debugger"].into_iter().flat_map(|name| find_option(&args, name));
                [subcommand.as_str(), file].into_iter().chain(options).collect()
            }
            _ => [&["test"], &args[..]].concat(),
        };
        let mut args = Vec::from_iter(args.into_iter().map(str::to_owned));
        args.extend([format!("--{key}"), program.map(quote_word).join(" ")]);
        Self { name, args }
    }

    /// Runs the installed command.
    ///
    /// # Panics
    ///
    /// If it is missing, or does not exit with 0.
    #[track_caller]
    #[expect(clippy::print_stdout, reason = "the test harness captures only what the macro prints")]
    pub fn assert_passes(&self) {
        let executable = env::var_os("WHITEWATER").unwrap_or_else(|| "whitewater".into());
        let package = env::var("CARGO_PKG_NAME").map(|name| format!(" -p {name}")).unwrap_or_default();
        let mut command = Command::new(&executable);
        command.arg("--progress=none").args(&self.args).args(["--test-name", &self.qualified_name()]);
        command.args(["--invoked-as", &format!("cargo test{package} {} --", self.name)]);
        let result = match self.args[0] == "test" {
            true => command.output().map(|output| (output.status, [output.stderr, output.stdout].concat())),
            // A debugger needs the terminal.
            false => command.status().map(|status| (status, Vec::new())),
        };
        let (status, report) = match result {
            Ok((status, report)) => (status, String::from_utf8_lossy(&report).into_owned()),
            Err(error) => panic!(
                "cannot run `{}`: {error}\ninstall Whitewater's wheel with pip, or run `cargo install --path crates/cli` \
                 in its source; or set WHITEWATER to the command's path",
                executable.display()
            ),
        };
        let has_no_regressions =
            status.code() == Some(NOTHING_RAN) && self.args.iter().any(|arg| arg == "--regressions");
        assert!(status.success() || has_no_regressions, "Whitewater did not pass ({status})\n{report}");
        print!("{report}");
    }

    /// Adds the test target, because each file in `tests` can have a function of this name.
    fn qualified_name(&self) -> String {
        let executable = env::current_exe().unwrap_or_default();
        let stem = executable.file_stem().unwrap_or_default().to_string_lossy();
        format!("{}::{}", stem.rsplit_once('-').map_or(&*stem, |(target, _hash)| target), self.name)
    }
}

/// Returns an option with its value, as one word or two.
fn find_option<'a>(args: &[&'a str], name: &str) -> Vec<&'a str> {
    let words = args.iter().copied().skip_while(|arg| !arg.starts_with(name));
    words.take(if args.contains(&name) { 2 } else { 1 }).collect()
}
