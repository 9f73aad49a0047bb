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
//! | `campaign` | the driver of `fuzz` and `test`, with retries and shrinking |
//! | `comparison` | running the variants of a scenario, for `run` and `report` |
//! | `run` | running scenarios and printing each result, for `run` and `replay` |
//! | `replay` | repeating a single run to check, explain or draw it |
//! | `files`, `input` | finding and loading scenarios, and choosing their seeds and systems |
//! | `project`, `startup` | the project file, and applying it before a command runs |
//! | `suite`, `test_api` | the scenarios of `test`, and its entry points for `cargo test` |
//! | `runner` | tests of pytest and `go test` as the program under test |
//! | `source` | the manual and the crates on this machine |
//! | `program`, `timeouts` | an external Raft, and time limits |
//! | `component` | starting the user's state machine and log store |
//! | `output` | the terminal, progress, GitHub Actions and the report folder |
//! | `error`, [`exit`], `interrupt`, `panics` | errors, exit codes, signals and panics |
//!
//! Only this crate prints to the terminal.

mod args;
mod campaign;
mod commands;
mod comparison;
mod component;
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
mod run;
mod runner;
mod source;
mod startup;
mod suite;
mod test_api;
mod timeouts;

pub use test_api::{assert_machine, assert_store, assert_suite};

use crate::args::{CliArgs, CliCommand, GithubEnv};
use crate::commands::component_run::{component_of_input, component_run};
use crate::error::CliError;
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

/// Runs the `whitewater` command line, using this process's arguments and signal handlers.
/// `systems` lists the Raft implementations that it can test.
pub fn main_with(systems: &[SystemEntry]) -> ExitCode {
    panics::install_panic_hook();
    let exit = with_parsed_arguments(std::env::args_os(), systems, |mut invocation| {
        if invocation.program_name != "whitewater" && std::env::var_os("CARGO").is_some() {
            // Under `cargo run` the executable is not on the PATH, so suggested commands must use Cargo too.
            invocation.program_name = "cargo run --".to_owned();
        }
        invocation.args.common.github = GithubEnv::from_env();
        let stop_flag = interrupt::install_handler(invocation.args.command.has_partial_results());
        execute(invocation, systems, &stop_flag)
    });
    ExitCode::from(exit.code())
}

/// Runs the command with these arguments, of which the first is the program name. Setting `stop_flag`
/// interrupts the command like a signal.
pub fn command(
    args: impl IntoIterator<Item = OsString>,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Exit {
    with_parsed_arguments(args, systems, |invocation| execute(invocation, systems, stop_flag))
}

/// The parsed command line.
struct Invocation {
    /// The name of this executable, as it appears in suggested commands.
    program_name: String,
    args: CliArgs,
    /// Whether the report folder that the command writes or reads is the default one, which is relative to the
    /// project file.
    uses_default_report_dir: bool,
    /// The warnings about arguments that may not be read as they were meant.
    warnings: Vec<String>,
}

/// Passes the parsed command line to `run`, unless it is invalid or only requests help.
fn with_parsed_arguments(
    args: impl IntoIterator<Item = OsString>,
    systems: &[SystemEntry],
    run: impl FnOnce(Invocation) -> Exit,
) -> Exit {
    let args: Vec<OsString> = args.into_iter().collect();
    let program = args::program_name(args.first());
    parse_invocation(args, program.clone())
        .map_or_else(|error| print_clap_message(&error, &getting_started_help(&program, systems)), run)
}

fn parse_invocation(args: Vec<OsString>, program: String) -> Result<Invocation, clap::Error> {
    let mut definition = args::definition();
    if args.iter().any(|argument| argument == "--help") {
        definition = args::with_compact_help(definition);
    }
    let matches = definition.try_get_matches_from(args)?;
    let mut args = CliArgs::from_arg_matches(&matches)?;
    let is_default = |id| {
        matches
            .subcommand()
            .is_some_and(|(_, matches)| matches.value_source(id) == Some(ValueSource::DefaultValue))
    };
    let uses_default_report_dir = args.command.report_dir().is_some() && is_default("report_dir")
        || args.command.failure_selector().is_some() && is_default("file");
    let warnings = matches.subcommand().map_or(Vec::new(), |(_, matches)| args::ambiguity::warnings(matches));
    Ok(Invocation { program_name: program, args, uses_default_report_dir, warnings })
}

/// Loads the project file, starts the external program if there is one, and runs the subcommand.
fn execute(mut invocation: Invocation, systems: &[SystemEntry], stop_flag: &AtomicBool) -> Exit {
    let result = catch_unwind(AssertUnwindSafe(|| {
        for warning in &invocation.warnings {
            eprint(format_args!("warning: {warning}"));
        }
        if let Err(error) = startup::prepare(&mut invocation, stop_flag) {
            return print_error(error);
        }
        // One run of a component needs no Raft, so the project's program is not started.
        if let Some(kind) = component_of_input(&invocation.args.command) {
            let Invocation { program_name, args: CliArgs { common, command }, .. } = &invocation;
            return component_run((command, kind), common, program_name, stop_flag)
                .unwrap_or_else(print_error);
        }
        let systems = match startup::start_systems(&mut invocation, systems) {
            Ok(systems) => systems,
            Err(error) => return print_error(error),
        };
        if let Err(error) = startup::require_subject(&mut invocation.args, &systems) {
            return print_error(error);
        }
        startup::warn_of_untested_components(&mut invocation.args);
        dispatch(&invocation, &systems, stop_flag).unwrap_or_else(print_error)
    }));
    if invocation.args.common.program.is_some() {
        program::kill_all_programs();
    }
    result.unwrap_or_else(|panic| {
        panics::report_internal_error(panic.as_ref());
        Exit::Internal
    })
}

fn dispatch(
    invocation: &Invocation,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let Invocation { program_name: program, args: CliArgs { common: global_args, command }, .. } = invocation;
    match command {
        CliCommand::Test(args) => commands::test::test(args, global_args, program, systems, stop_flag),
        CliCommand::Run(args) => commands::run::run_scenarios(args, global_args, program, systems, stop_flag),
        CliCommand::Replay(_) if command.starts_debugger() => {
            Err(CliError::usage("--debugger is for a state machine")
                .with_help("for a cluster, use --pause-at STEP"))
        }
        CliCommand::Replay(args) => commands::replay::replay(args, global_args, program, systems),
        CliCommand::Shrink(args) => commands::shrink::shrink(args, global_args, program, systems, stop_flag),
        CliCommand::Why(args) => commands::why::why(args, global_args, program, systems),
        CliCommand::Fuzz(args) => commands::fuzz::fuzz(args, global_args, program, systems, stop_flag),
        CliCommand::Explore(args) => {
            commands::explore::explore(args, global_args, program, systems, stop_flag)
        }
        CliCommand::Merge(args) => commands::merge::merge(args, global_args, program),
        CliCommand::Report(args) => commands::report::report(args, global_args, program, systems, stop_flag),
        CliCommand::Export(args) => commands::export::export(args, global_args, program, systems),
        CliCommand::Zoo(args) => commands::zoo::bug_zoo(args, global_args, systems, stop_flag),
        CliCommand::Check(args) => commands::check::check(args, global_args, program, systems, stop_flag),
        CliCommand::Judge(args) => commands::judge::judge(args, global_args),
        CliCommand::New(args) => commands::new::new_command(args, program, systems),
        CliCommand::Refresh(args) => commands::refresh::refresh(args, global_args, program),
        CliCommand::List(args) => commands::list::list(args, global_args, systems),
        CliCommand::Manual(args) => commands::manual::manual(args, global_args, program),
        CliCommand::Schema(args) => commands::schema::schema(args, global_args),
        CliCommand::Completions(args) => commands::schema::completions(args, global_args, program, systems),
    }
}

/// Returns the example commands that are shown when the user gives no subcommand or scenario.
fn getting_started_help(program: &str, systems: &[SystemEntry]) -> String {
    let suggestions = [
        ("run split-brain", "run a built-in scenario and draw it"),
        ("fuzz campaign/small --seeds 500 --bug forgets-vote", "find and explain a planted bug"),
        ("new my-first", "create your own scenario"),
        ("test", "run the whole test suite on the Raft that whitewater.toml names"),
        ("--help", "see all commands"),
    ];
    // The planted bugs are in the built-in Raft, which a user's own executable may not include.
    let has_planted_bugs = input::overrides::custom_default_system(systems).is_none();
    let suggestions =
        suggestions.iter().filter(|(command, _)| has_planted_bugs || !command.contains("--bug"));
    let suggestions =
        suggestions.map(|(command, description)| format!("\n  {program} {command}\n      {description}"));
    format!("To get started:{}", suggestions.collect::<String>())
}

fn missing_scenario_error(getting_started_text: &str) -> CliError {
    CliError::usage(format!("missing a scenario or a folder of scenarios\n\n{getting_started_text}"))
}

/// Prints a message from clap: an error, or the requested help.
fn print_clap_message(error: &clap::Error, getting_started_text: &str) -> Exit {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        let description = CliArgs::command().get_about().unwrap_or_default().to_string();
        eprint(format_args!(
            "{}\n{getting_started_text}",
            help::wrap(&description, help::width(&Term::stderr()))
        ));
        return Exit::Usage;
    }
    if error.kind() == ErrorKind::MissingRequiredArgument && error.to_string().contains("<SCENARIO|DIR>") {
        return print_error(missing_scenario_error(getting_started_text));
    }
    let text = error.render();
    let render_text = |use_color| if use_color { text.ansi().to_string() } else { text.to_string() };
    if error.use_stderr() {
        let _ = write!(stderr(), "{}", render_text(output::should_use_color(&stderr())));
        return Exit::Usage;
    }
    let help = help::wrap(&render_text(output::should_use_color(&stdout())), help::width(&Term::stdout()));
    let write_result = write!(stdout(), "{help}");
    write_result
        .map_or_else(|error| print_error(output::write_error("standard output", &error)), |()| Exit::Held)
}
