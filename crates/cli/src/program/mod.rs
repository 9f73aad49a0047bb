//! `--program`: runs an external Raft, written in any language, as an additional system.

pub(crate) mod attach;
mod peer;

use crate::Invocation;
use crate::args::{CliCommand, GlobalArgs};
use crate::program::peer::ProgramPeer;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_components::ComponentCommand;
use whitewater_host::command_line;
use whitewater_host::{ExternalProcess, LaunchOptions};
use whitewater_report::subject::with_external_program;
use whitewater_systems::SystemEntry;
use whitewater_systems::program::{self, Peer, Starter};

pub(crate) use whitewater_host::{has_written_to_stderr, kill_all_programs};

/// The time limit for shrinking an external program's failure during a campaign.
pub(crate) const CAMPAIGN_SHRINK_TIME_LIMIT: Duration = Duration::from_secs(15);

/// The time limit for shrinking an external program's failure with the `shrink` command.
pub(crate) const SHRINK_COMMAND_TIME_LIMIT: Duration = Duration::from_secs(120);

/// How often a background thread checks whether shrinking has exceeded its time limit.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts the external program, and returns `systems` with the program added. Returns `None` if no
/// program is configured. A program given with `--program` replaces the system that scenarios
/// name, and that option is added to suggested commands.
///
/// # Errors
///
/// Returns a message if the program cannot be started or does not follow the protocol.
pub(crate) fn start_external_program(
    invocation: &mut Invocation,
    systems: &[SystemEntry],
) -> Result<Option<Vec<SystemEntry>>, String> {
    let Some(program_command) = &invocation.args.common.program else { return Ok(None) };
    let command = invocation.args.common.program_command().expect("there is a program");
    let start_process = process_starter(&command, &invocation.args.command, &invocation.args.common)
        .ok_or_else(|| {
            format!("invalid `--program {program_command}`: the command is empty or has an unclosed quote")
        })?;
    let external_system = program::register(program_command, start_process)?;
    // The project file selects its own program, so suggested commands need no `--program`.
    if invocation.args.common.program_folder.is_some() {
        return Ok(Some([systems, &[external_system]].concat()));
    }
    invocation.program_name = with_external_program(&invocation.program_name, program_command);
    if let Some(overrides) = invocation.args.command.override_args() {
        if let Some(other_system) = &overrides.system {
            return Err(format!("`--system {other_system}` and `--program` cannot be used together"));
        }
        overrides.system = Some(program::NAME.to_owned());
    }
    Ok(Some([systems, &[external_system]].concat()))
}

/// Starts the previous release of the external program, if one is named.
///
/// # Errors
///
/// Returns a message if it cannot be started, or cannot be tested together with the program.
pub(crate) fn start_old_program(subcommand: &CliCommand, global_args: &GlobalArgs) -> Result<(), String> {
    let Some(command) = global_args.old_program_command() else { return Ok(()) };
    let result = if global_args.program.is_none() {
        Err("there is no `program` or --program to upgrade to, and a Rust adapter cannot test an upgrade"
            .to_owned())
    } else {
        process_starter(&command, subcommand, global_args)
            .ok_or_else(|| "the command is empty or has an unclosed quote".to_owned())
            .and_then(|start_process| program::register_old(command.line, start_process))
    };
    result.map_err(|reason| {
        format!("cannot test the upgrade from the old release: {reason}\n  = help: check {}", command.source)
    })
}

/// Returns `None` if the command is empty or has an unclosed quote.
fn process_starter(
    command: &ComponentCommand<'_>,
    subcommand: &CliCommand,
    global_args: &GlobalArgs,
) -> Option<Starter> {
    let will_be_debugged =
        matches!(subcommand, CliCommand::Replay(replay_args) if replay_args.pause_at.is_some());
    let prints_startup_output = !will_be_debugged && is_single_run(subcommand);
    let launch_options = LaunchOptions {
        argv: command_line::split(command.line).filter(|argv| !argv.is_empty())?,
        working_dir: command.working_dir.map(Into::into),
        // Without a fixed hash seed, Python's sets iterate in a different order in each process.
        env: vec![("PYTHONHASHSEED", "0".to_owned()), ("WHITEWATER_PROGRAM", "1".to_owned())],
        runs_in_debugger: will_be_debugged,
        timeouts: global_args.timeouts.for_programs(),
    };
    let is_first_process = AtomicBool::new(true);
    Some(Box::new(move || {
        let is_first = is_first_process.swap(false, Ordering::Relaxed);
        let process = ExternalProcess::start(&launch_options, is_first)?;
        Ok(Box::new(ProgramPeer {
            process,
            has_responded: false,
            prints_startup_output: prints_startup_output && is_first,
        }) as Box<dyn Peer>)
    }))
}

/// Calls `work` with a flag that is set when `stop_flag` is, or, for an external program, after
/// `time_limit`. A step budget alone does not bound the time, because a program that dies in every
/// run has to be restarted each time.
pub(crate) fn with_time_limit<T>(
    time_limit: Duration,
    system_name: &str,
    stop_flag: &AtomicBool,
    work: impl FnOnce(&AtomicBool) -> T,
) -> T {
    if system_name != program::NAME {
        return work(stop_flag);
    }
    let (should_stop, start_time) = (AtomicBool::new(false), Instant::now());
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                if stop_flag.load(Ordering::Relaxed) || start_time.elapsed() > time_limit {
                    should_stop.store(true, Ordering::Relaxed);
                }
                thread::sleep(POLL_INTERVAL);
            }
        });
        // Stop the timer thread even if `work` panics, because `thread::scope` waits for that thread.
        let _guard = SetOnDrop(&is_done);
        work(&should_stop)
    })
}

/// Sets a flag when dropped.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns true if the command runs a single seed.
fn is_single_run(command: &CliCommand) -> bool {
    matches!(command, CliCommand::Replay(_))
        || matches!(command, CliCommand::Run(run_args) if run_args.seeds.is_none())
}
