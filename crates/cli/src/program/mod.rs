//! `--program`: runs an external Raft, written in any language, as an additional system.

pub(crate) mod attach;
mod group;
mod pipes;
mod process;
mod stderr;

use crate::Invocation;
use crate::args::Command;
use crate::command_line;
use crate::program::process::{LaunchOptions, Process};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_report::subject::with_external;
use whitewater_systems::SystemEntry;
use whitewater_systems::program::{self, Peer};

pub(crate) use group::kill_all;
pub(crate) use stderr::has_logged;

/// The time limit for shrinking an external program's failure during a campaign.
pub(crate) const CAMPAIGN_SHRINK_TIME: Duration = Duration::from_secs(15);

/// The time limit for shrinking an external program's failure with the `shrink` command.
pub(crate) const COMMAND_SHRINK_TIME: Duration = Duration::from_secs(120);

/// How often the time limit is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts the external program and returns the systems with it added, or `None` if there is no
/// program. It replaces the systems that scenarios name, and is included in suggested commands.
///
/// # Errors
///
/// Returns a message if the program cannot be started or does not follow the protocol.
pub(crate) fn start_external(
    invocation: &mut Invocation,
    systems: &[SystemEntry],
) -> Result<Option<Vec<SystemEntry>>, String> {
    let Some(command) = &invocation.args.common.program else { return Ok(None) };
    let argv = command_line::split(command).filter(|argv| !argv.is_empty());
    let argv = argv.ok_or_else(|| {
        format!("invalid `--program {command}`: the command is empty or has an unclosed quote")
    })?;
    let is_debugged =
        matches!(&invocation.args.command, Command::Replay(replay) if replay.pause_at.is_some());
    let shows_startup = !is_debugged && is_single_run(&invocation.args.command);
    let launch = LaunchOptions {
        argv,
        folder: invocation.args.common.program_folder.clone(),
        shows_startup,
        is_debugged,
        timeouts: invocation.args.common.timeouts,
    };
    let is_first = AtomicBool::new(true);
    let start = move || {
        Ok(Box::new(Process::start(&launch, is_first.swap(false, Ordering::Relaxed))?) as Box<dyn Peer>)
    };
    let entry = program::register(command, Box::new(start))?;
    // The project file selects its own program, so suggested commands need no `--program`.
    if invocation.args.common.program_folder.is_some() {
        return Ok(Some([systems, &[entry]].concat()));
    }
    invocation.program = with_external(&invocation.program, command);
    if let Some(overrides) = invocation.args.command.override_args() {
        if let Some(other) = &overrides.system {
            return Err(format!("`--system {other}` and `--program` cannot be used together"));
        }
        overrides.system = Some(program::NAME.to_owned());
    }
    Ok(Some([systems, &[entry]].concat()))
}

/// Calls `work` with a flag that is set when `stop` is, or when an external program exceeds `limit`.
/// A step budget does not bound a program's time: one that dies in every run is restarted each time.
pub(crate) fn with_time_limit<T>(
    limit: Duration,
    system: &str,
    stop: &AtomicBool,
    work: impl FnOnce(&AtomicBool) -> T,
) -> T {
    if system != program::NAME {
        return work(stop);
    }
    let (should_stop, started) = (AtomicBool::new(false), Instant::now());
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                if stop.load(Ordering::Relaxed) || started.elapsed() > limit {
                    should_stop.store(true, Ordering::Relaxed);
                }
                thread::sleep(POLL_INTERVAL);
            }
        });
        // Set the flag even on a panic, because the scope waits for the thread.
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
fn is_single_run(command: &Command) -> bool {
    matches!(command, Command::Replay(_)) || matches!(command, Command::Run(run) if run.seeds.is_none())
}
