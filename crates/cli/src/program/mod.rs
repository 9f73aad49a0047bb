//! `--program`: a Raft in any language, which becomes one more system.

pub(crate) mod attach;
mod group;
mod pipes;
mod process;
mod stderr;

use crate::Asked;
use crate::args::Command;
use crate::command_line;
use crate::program::process::{Launch, Process};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_report::subject::with_external;
use whitewater_systems::Listed;
use whitewater_systems::program::{self, Peer};

pub(crate) use group::end_all;
pub(crate) use stderr::has_logged;

/// How long a campaign makes the run of a program smaller.
pub(crate) const SHORT: Duration = Duration::from_secs(15);

/// The same if that is all that the user has asked for.
pub(crate) const LONG: Duration = Duration::from_secs(120);

/// How often the time is looked at.
const GLANCE: Duration = Duration::from_millis(20);

/// Starts the program that the user has named, and returns the systems with it; `None` if there is none. It runs in place of the
/// systems of scenarios. Later commands that the output shows name it, too.
///
/// # Errors
///
/// If it cannot be started, or does not keep to the protocol. The text says why.
pub(crate) fn add(asked: &mut Asked, systems: &[Listed]) -> Result<Option<Vec<Listed>>, String> {
    let Some(typed) = &asked.args.common.program else { return Ok(None) };
    let words = command_line::split(typed).filter(|words| !words.is_empty());
    let words = words.ok_or_else(|| {
        format!("invalid `--program {typed}`: the command is empty or has an unclosed quote")
    })?;
    let is_debugged = matches!(&asked.args.command, Command::Replay(replay) if replay.pause_at.is_some());
    let shows_startup = !is_debugged && is_single_run(&asked.args.command);
    let launch = Launch {
        words,
        folder: asked.args.common.program_folder.clone(),
        shows_startup,
        is_debugged,
        timeouts: asked.args.common.timeouts,
    };
    let is_first = AtomicBool::new(true);
    let start = move || {
        Ok(Box::new(Process::start(&launch, is_first.swap(false, Ordering::Relaxed))?) as Box<dyn Peer>)
    };
    let listed = program::listed(typed, Box::new(start))?;
    // The project file selects its own program, also for the commands that are printed.
    if asked.args.common.program_folder.is_some() {
        return Ok(Some([systems, &[listed]].concat()));
    }
    asked.program = with_external(&asked.program, typed);
    if let Some(changes) = asked.args.command.changes() {
        if let Some(other) = &changes.system {
            return Err(format!("`--system {other}` and `--program` cannot be used together"));
        }
        changes.system = Some(program::NAME.to_owned());
    }
    Ok(Some([systems, &[listed]].concat()))
}

/// Calls `work` with a flag that is raised when `stop` is, or when a program has had enough time. A budget of steps is no bound
/// for a program: one that dies in each run is started anew each time.
pub(crate) fn in_time<T>(
    time: Duration,
    system: &str,
    stop: &AtomicBool,
    work: impl FnOnce(&AtomicBool) -> T,
) -> T {
    if system != program::NAME {
        return work(stop);
    }
    let (enough, begun) = (AtomicBool::new(false), Instant::now());
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                if stop.load(Ordering::Relaxed) || begun.elapsed() > time {
                    enough.store(true, Ordering::Relaxed);
                }
                thread::sleep(GLANCE);
            }
        });
        // Also after a panic, because the scope waits for the thread.
        let _done = Raise(&is_done);
        work(&enough)
    })
}

/// Raises a flag when it is dropped.
struct Raise<'a>(&'a AtomicBool);

impl Drop for Raise<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns true if the command runs a single seed.
fn is_single_run(command: &Command) -> bool {
    matches!(command, Command::Replay(_)) || matches!(command, Command::Run(run) if run.seeds.is_none())
}
