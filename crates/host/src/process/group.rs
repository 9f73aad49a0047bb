//! Terminates a program together with its child processes.

#[cfg(unix)]
use nix::sys::signal::{Signal, killpg};
#[cfg(unix)]
use nix::unistd::Pid;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

static RUNNING_GROUPS: Mutex<Vec<Weak<ProcessGroup>>> = Mutex::new(Vec::new());

/// Kills all running external programs. A program stuck in an endless loop would otherwise outlive
/// this process.
pub fn kill_all_programs() {
    for group in lock(&RUNNING_GROUPS).drain(..).filter_map(|group| group.upgrade()) {
        group.terminate(Duration::ZERO);
    }
}

/// A process and its descendants.
pub(super) struct ProcessGroup {
    main_process: Mutex<Child>,
    /// Ensures that the process group is killed only once, because the OS may reuse its ID afterwards.
    kill_once: Once,
}

impl ProcessGroup {
    pub(super) fn new(main_process: Child) -> Arc<Self> {
        let group = Arc::new(Self { main_process: Mutex::new(main_process), kill_once: Once::new() });
        let mut running_groups = lock(&RUNNING_GROUPS);
        running_groups.retain(|other| other.strong_count() > 0);
        running_groups.push(Arc::downgrade(&group));
        group
    }

    pub(super) fn id(&self) -> u32 {
        lock(&self.main_process).id()
    }

    /// Returns the exit status of the program's main process, or `None` if it is still running.
    pub(super) fn exit_status(&self) -> Option<ExitStatus> {
        lock(&self.main_process).try_wait().ok().flatten()
    }

    /// Waits up to `grace_period` for the main process to exit, then kills every process left in its group.
    pub(super) fn terminate(&self, grace_period: Duration) {
        self.kill_once.call_once(|| {
            let start_time = Instant::now();
            while self.exit_status().is_none() && start_time.elapsed() < grace_period {
                thread::sleep(Duration::from_millis(1));
            }
            #[cfg(unix)]
            if let Ok(id) = i32::try_from(self.id()) {
                let _ = killpg(Pid::from_raw(id), Signal::SIGKILL);
            }
            if cfg!(windows) && self.exit_status().is_none() {
                let taskkill_args = ["/F", "/T", "/PID", &self.id().to_string()];
                let _ = Command::new("taskkill")
                    .args(taskkill_args)
                    .stdout(Stdio::null())
                    .stderr(Stdio::null())
                    .status();
            }
            let mut main_process = lock(&self.main_process);
            let _ = main_process.kill().and_then(|()| main_process.wait());
        });
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
