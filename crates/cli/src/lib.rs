//! The command `whitewater` as a library. With it you can build the same command for your own systems.
//!
//! ```no_run
//! use std::process::ExitCode;
//! use whitewater_systems::{SystemEntry, SYSTEMS};
//!
//! fn main() -> ExitCode {
//!     // Your own system implements `whitewater_sim::replica::System`. Its runner is a `Simulation` of that type.
//!     let mine = SystemEntry { name: "mine", about: "My own Raft.", version: "0.1.0", supports: &[], runner: SYSTEMS[0].runner };
//!     whitewater_cli::main_with(&[mine])
//! }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `args`, `help` | the command line and its help |
//! | `commands` | one module for each subcommand |
//! | `campaign` | the engine of `fuzz` and `test`, with retries and shrinking |
//! | `replay` | repeating a single run to check, explain or draw it |
//! | `files`, `input` | finding and loading scenarios, and choosing their seeds and systems |
//! | `project`, `startup` | the project file, and applying it before a command runs |
//! | `suite`, `test_api` | the scenarios of `test`, and its entry point for `cargo test` |
//! | `program`, `command_line`, `timeouts` | an external program, its command and time limits |
//! | `output` | the terminal, progress, GitHub Actions and the report folder |
//! | `error`, [`exit`], `interrupt`, `panics` | errors, exit codes, signals and panics |
//!
//! Only this crate prints to the terminal and reads the real time.

mod args;
mod campaign;
mod command_line;
mod commands;
mod error;
pub mod exit;
mod files;
mod help;
mod input;
mod interrupt;
mod output;
mod panics;
mod program;
mod project;
mod replay;
mod startup;
mod suite;
mod test_api;
mod timeouts;

pub use test_api::assert_suite;

use crate::args::{Args, Command, GithubEnv};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::{eprint, print_error};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{CommandFactory, FromArgMatches};
use console::Term;
use std::ffi::OsString;
use std::io::{Write, stderr, stdout};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::atomic_file;
use whitewater_systems::SystemEntry;

/// Runs the command for these systems, with the arguments and signals of this process.
#[must_use]
pub fn main_with(systems: &[SystemEntry]) -> ExitCode {
    panics::install_hook();
    let exit = with_arguments(std::env::args_os(), systems, |mut invocation| {
        if invocation.program != "whitewater" && std::env::var_os("CARGO").is_some() {
            // Under `cargo run` the executable is not on the PATH, so suggested commands must use Cargo too.
            invocation.program = "cargo run --".to_owned();
        }
        invocation.args.common.github = GithubEnv::from_env();
        let stop = interrupt::install_handler(invocation.args.command.has_partial_results());
        execute(invocation, systems, &stop)
    });
    ExitCode::from(exit.code())
}

/// Runs the command with these arguments, of which the first is the program name. Setting `stop`
/// interrupts the command like a signal.
pub fn command(args: impl IntoIterator<Item = OsString>, systems: &[SystemEntry], stop: &AtomicBool) -> Exit {
    with_arguments(args, systems, |invocation| execute(invocation, systems, stop))
}

/// The parsed command line.
struct Invocation {
    /// The name of the program.
    program: String,
    args: Args,
    /// Whether `--report-dir` has its default value, which is relative to the project file.
    default_report_dir: bool,
}

/// Passes the parsed command line to `run`, unless it is invalid or only requests help.
fn with_arguments(
    args: impl IntoIterator<Item = OsString>,
    systems: &[SystemEntry],
    run: impl FnOnce(Invocation) -> Exit,
) -> Exit {
    let args: Vec<OsString> = args.into_iter().collect();
    let program = args::program_name(args.first());
    parse(args, program.clone())
        .map_or_else(|error| print_clap_message(&error, &getting_started(&program, systems)), run)
}

fn parse(args: Vec<OsString>, program: String) -> Result<Invocation, clap::Error> {
    let matches = Args::command().try_get_matches_from(args)?;
    let mut args = Args::from_arg_matches(&matches)?;
    let source = || matches.subcommand()?.1.value_source("report_dir");
    let default_report_dir =
        args.command.report_dir().is_some() && source() == Some(ValueSource::DefaultValue);
    Ok(Invocation { program, args, default_report_dir })
}

/// Runs the command with its project file and its external program.
fn execute(mut invocation: Invocation, systems: &[SystemEntry], stop: &AtomicBool) -> Exit {
    let result = catch_unwind(AssertUnwindSafe(|| {
        let started = startup::open_project(&mut invocation, stop)
            .and_then(|()| startup::start_systems(&mut invocation, systems));
        let systems = match started {
            Ok(systems) => systems,
            Err(error) => return print_error(error),
        };
        invocation.args.common.unused_project = startup::unused_project(&mut invocation.args, &systems);
        // Warn before a campaign, which can take hours, and again at the end, where CI logs are read.
        if matches!(invocation.args.command, Command::Test(_) | Command::Fuzz(_)) {
            startup::warn_of_unused_project(&invocation.args.common);
        }
        let exit = dispatch(&invocation, &systems, stop).unwrap_or_else(print_error);
        if exit == Exit::Held {
            startup::warn_of_unused_project(&invocation.args.common);
        }
        exit
    }));
    if invocation.args.common.program.is_some() {
        program::kill_all();
    }
    result.unwrap_or_else(|panic| {
        panics::report_internal_error(panic.as_ref());
        Exit::Internal
    })
}

fn dispatch(invocation: &Invocation, systems: &[SystemEntry], stop: &AtomicBool) -> Result<Exit, Error> {
    let Invocation { program, args: Args { common, command }, .. } = invocation;
    match command {
        Command::Test(test) => commands::test::test(test, common, program, systems, stop),
        Command::Run(run) => commands::run::try_test(run, common, program, systems, stop),
        Command::Replay(replay) => commands::replay::replay(replay, common, program, systems),
        Command::Shrink(shrink) => commands::shrink::shrink(shrink, common, program, systems, stop),
        Command::Why(why) => commands::why::why(why, common, program, systems),
        Command::Fuzz(fuzz) => commands::fuzz::fuzz(fuzz, common, program, systems, stop),
        Command::Explore(explore) => commands::explore::explore(explore, common, program, systems, stop),
        Command::Merge(merge) => commands::merge::merge(merge, common, program),
        Command::Report(report) => commands::report::report(report, common, program, systems),
        Command::Export(export) => commands::export::export(export, common, program, systems),
        Command::Zoo(zoo) => commands::zoo::zoo(zoo, common, systems, stop),
        Command::Check(check) => commands::check::check(check, common, program, systems, stop),
        Command::Judge(judge) => commands::judge::judge(judge, common),
        Command::New(new) => commands::new::new(new, program, systems),
        Command::Init(init) => commands::init::init(init),
        Command::List(list) => commands::list::list(list, common, systems),
        Command::Schema(schema) => commands::schema::schema(schema, common),
        Command::Completions(completions) => {
            commands::schema::completions(completions, common, program, systems)
        }
    }
}

/// The commands to suggest when the user gives none.
fn getting_started(program: &str, systems: &[SystemEntry]) -> String {
    let steps = [
        ("test", "run the whole test suite on the Raft that whitewater.toml names"),
        ("run campaign/small --seeds 200", "run a built-in scenario with 200 seeds"),
        ("fuzz campaign/small --seeds 200 --bug forgets-vote", "find and explain a planted bug"),
        ("new my-first", "create your own scenario"),
        ("--help", "see all commands"),
    ];
    // The planted bugs belong to the default system, which a user's own command may not have.
    let has_bugs = input::overrides::custom_system(systems).is_none();
    let steps = steps.iter().filter(|(command, _)| has_bugs || !command.contains("--bug"));
    let steps = steps.map(|(command, description)| format!("\n  {program} {command}\n      {description}"));
    format!("To get started:{}", steps.collect::<String>())
}

fn missing_scenario(getting_started_text: &str) -> Error {
    Error::usage(format!("missing a scenario or a folder of scenarios\n\n{getting_started_text}"))
}

/// Prints a message from clap: an error, or the requested help.
fn print_clap_message(error: &clap::Error, getting_started_text: &str) -> Exit {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        let description = Args::command().get_about().unwrap_or_default().to_string();
        eprint(format_args!(
            "{}\n{getting_started_text}",
            help::wrap(&description, help::width(&Term::stderr()))
        ));
        return Exit::Usage;
    }
    if error.kind() == ErrorKind::MissingRequiredArgument && error.to_string().contains("<SCENARIO|DIR>") {
        return print_error(missing_scenario(getting_started_text));
    }
    let text = error.render();
    let styled = |colored| if colored { text.ansi().to_string() } else { text.to_string() };
    if error.use_stderr() {
        let _ = write!(stderr(), "{}", styled(output::is_colored(&stderr())));
        return Exit::Usage;
    }
    let help = help::wrap(&styled(output::is_colored(&stdout())), help::width(&Term::stdout()));
    let written = write!(stdout(), "{help}");
    written.map_or_else(
        |error| print_error(output::report_write_error("standard output", &error)),
        |()| Exit::Held,
    )
}
