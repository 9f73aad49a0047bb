//! Terminates a program together with its child processes.

#[cfg(unix)]
use nix::sys::signal::{Signal, killpg};
#[cfg(unix)]
use nix::unistd::Pid;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

static RUNNING: Mutex<Vec<Weak<ProcessGroup>>> = Mutex::new(Vec::new());

/// Kills all programs. One that loops would otherwise outlive this command.
pub(crate) fn kill_all() {
    for group in lock(&RUNNING).drain(..).filter_map(|group| group.upgrade()) {
        group.terminate(Duration::ZERO);
    }
}

/// A process and its descendants.
pub(super) struct ProcessGroup {
    leader: Mutex<Child>,
    /// The group is killed only once, because its ID can then be reused.
    killed: Once,
}

impl ProcessGroup {
    pub(super) fn new(leader: Child) -> Arc<Self> {
        let group = Arc::new(Self { leader: Mutex::new(leader), killed: Once::new() });
        let mut running = lock(&RUNNING);
        running.retain(|other| other.strong_count() > 0);
        running.push(Arc::downgrade(&group));
        group
    }

    pub(super) fn id(&self) -> u32 {
        lock(&self.leader).id()
    }

    /// The exit status of the group leader, if it has exited.
    pub(super) fn status(&self) -> Option<ExitStatus> {
        lock(&self.leader).try_wait().ok().flatten()
    }

    /// Waits up to `grace` for the leader to exit, then kills every process that remains.
    pub(super) fn terminate(&self, grace: Duration) {
        self.killed.call_once(|| {
            let started = Instant::now();
            while self.status().is_none() && started.elapsed() < grace {
                thread::sleep(Duration::from_millis(1));
            }
            #[cfg(unix)]
            if let Ok(id) = i32::try_from(self.id()) {
                let _ = killpg(Pid::from_raw(id), Signal::SIGKILL);
            }
            if cfg!(windows) && self.status().is_none() {
                let tree = ["/F", "/T", "/PID", &self.id().to_string()];
                let _ =
                    Command::new("taskkill").args(tree).stdout(Stdio::null()).stderr(Stdio::null()).status();
            }
            let mut leader = lock(&self.leader);
            let _ = leader.kill().and_then(|()| leader.wait());
        });
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
