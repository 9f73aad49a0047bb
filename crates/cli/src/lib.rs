//! The command `whitewater` as a library. With it you can build the same command for your own systems.
//!
//! ```no_run
//! use std::process::ExitCode;
//! use whitewater_systems::{Listed, SYSTEMS};
//!
//! fn main() -> ExitCode {
//!     // Your own system implements `whitewater_sim::replica::System`. Its runner is a `Simulation` of that type.
//!     let mine = Listed { name: "mine", about: "My own Raft.", version: "0.1.0", supports: &[], runner: SYSTEMS[0].runner };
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

use crate::args::{Args, Command, Github};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::{print_error, say};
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
use whitewater_systems::Listed;

/// Runs the command for these systems, with the arguments and signals of this process.
#[must_use]
pub fn main_with(systems: &[Listed]) -> ExitCode {
    panics::keep_quiet();
    let exit = with_arguments(std::env::args_os(), systems, |mut asked| {
        if asked.program != "whitewater" && std::env::var_os("CARGO").is_some() {
            // `cargo run` started a program that is not on anybody's path.
            asked.program = "cargo run --".to_owned();
        }
        asked.args.common.github = Github::of_process();
        let stop = interrupt::flag(asked.args.command.has_results_on_the_way());
        prepare(asked, systems, &stop)
    });
    ExitCode::from(exit.code())
}

/// Runs the command with these arguments. The first one is the name of the program. Raising `stop` ends the command
/// like a signal.
pub fn command(args: impl IntoIterator<Item = OsString>, systems: &[Listed], stop: &AtomicBool) -> Exit {
    with_arguments(args, systems, |asked| prepare(asked, systems, stop))
}

/// The parsed command line.
struct Asked {
    /// The name of the program.
    program: String,
    args: Args,
    /// Whether `--report-dir` has its default value, which is relative to the project file.
    default_report_dir: bool,
}

/// Passes the parsed command line to `run`, unless it is invalid or only requests help.
fn with_arguments(
    args: impl IntoIterator<Item = OsString>,
    systems: &[Listed],
    run: impl FnOnce(Asked) -> Exit,
) -> Exit {
    let args: Vec<OsString> = args.into_iter().collect();
    let program = args::program(args.first());
    parse(args, program.clone()).map_or_else(|refusal| refuse(&refusal, &first_steps(&program, systems)), run)
}

fn parse(args: Vec<OsString>, program: String) -> Result<Asked, clap::Error> {
    let matches = Args::command().try_get_matches_from(args)?;
    let mut args = Args::from_arg_matches(&matches)?;
    let source = || matches.subcommand()?.1.value_source("report_dir");
    let default_report_dir =
        args.command.report_dir().is_some() && source() == Some(ValueSource::DefaultValue);
    Ok(Asked { program, args, default_report_dir })
}

/// Runs the command with its project file and its external program.
fn prepare(mut asked: Asked, systems: &[Listed], stop: &AtomicBool) -> Exit {
    let done = catch_unwind(AssertUnwindSafe(|| {
        let started = startup::open_project(&mut asked, stop)
            .and_then(|()| startup::start_systems(&mut asked, systems));
        let systems = match started {
            Ok(systems) => systems,
            Err(error) => return print_error(error),
        };
        asked.args.common.unused_project = startup::unused_project(&mut asked.args, &systems);
        // A campaign can take hours, so its user needs to know now. A reader of a CI log looks at the end.
        if matches!(asked.args.command, Command::Test(_) | Command::Fuzz(_)) {
            startup::warn_of_unused_project(&asked.args.common);
        }
        let exit = obey(&asked, &systems, stop).unwrap_or_else(print_error);
        if exit == Exit::Held {
            startup::warn_of_unused_project(&asked.args.common);
        }
        exit
    }));
    if asked.args.common.program.is_some() {
        program::end_all();
    }
    done.unwrap_or_else(|panic| {
        panics::report(panic.as_ref());
        Exit::Internal
    })
}

fn obey(asked: &Asked, systems: &[Listed], stop: &AtomicBool) -> Result<Exit, Error> {
    let Asked { program, args: Args { common, command }, .. } = asked;
    match command {
        Command::Test(test) => commands::test::test(test, common, program, systems, stop),
        Command::Run(run) => commands::run::run(run, common, program, systems, stop),
        Command::Replay(replay) => commands::replay::replay(replay, common, program, systems),
        Command::Shrink(one) => commands::shrink::shrink(one, common, program, systems, stop),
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

/// The first commands to try, for users who typed no command.
fn first_steps(program: &str, systems: &[Listed]) -> String {
    let steps = [
        ("test", "run the whole test suite on the Raft that whitewater.toml names"),
        ("run campaign/small --seeds 200", "run a built-in scenario with 200 seeds"),
        ("fuzz campaign/small --seeds 200 --bug forgets-vote", "find and explain a planted bug"),
        ("new my-first", "create your own scenario"),
        ("--help", "see all commands"),
    ];
    // The planted bugs belong to the default system, which a user's own command may not have.
    let has_bugs = input::overrides::own_system(systems).is_none();
    let steps = steps.iter().filter(|(typed, _)| has_bugs || !typed.contains("--bug"));
    let steps = steps.map(|(typed, what)| format!("\n  {program} {typed}\n      {what}"));
    format!("To get started:{}", steps.collect::<String>())
}

fn missing_scenario(first_steps: &str) -> Error {
    Error::usage(format!("missing a scenario or a folder of scenarios\n\n{first_steps}"))
}

/// Prints a message from clap: an error, or the requested help.
fn refuse(refusal: &clap::Error, first_steps: &str) -> Exit {
    if refusal.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        let about = Args::command().get_about().unwrap_or_default().to_string();
        say(format_args!("{}\n{first_steps}", help::wrapped(&about, help::width(&Term::stderr()))));
        return Exit::Usage;
    }
    if refusal.kind() == ErrorKind::MissingRequiredArgument && refusal.to_string().contains("<SCENARIO|DIR>")
    {
        return print_error(missing_scenario(first_steps));
    }
    let text = refusal.render();
    let styled = |colored| if colored { text.ansi().to_string() } else { text.to_string() };
    if refusal.use_stderr() {
        let _ = write!(stderr(), "{}", styled(output::is_colored(&stderr())));
        return Exit::Usage;
    }
    let help = help::wrapped(&styled(output::is_colored(&stdout())), help::width(&Term::stdout()));
    let said = write!(stdout(), "{help}");
    said.map_or_else(|error| print_error(output::verdict_on("standard output", &error)), |()| Exit::Held)
}
