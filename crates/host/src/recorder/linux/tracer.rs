//! The thread that stops and resumes the program's threads at their system calls.
//!
//! Only one call on the store's files runs at a time, so that its effect can be read from them. Other calls, which
//! may block, run freely.

use super::calls::{Call, decode};
use super::procfs;
use super::registers::Registers;
use super::session::{PendingCall, Session};
use nix::errno::Errno;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, gettid};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How long the end of a recording waits for a call on the store's files.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// What the tracer shares with the thread that sends the requests.
#[derive(Default)]
pub(super) struct Shared {
    state: Mutex<State>,
    call_ended: Condvar,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) session: Option<Session>,
    /// Why the recording cannot be trusted.
    pub(super) refusal: Option<String>,
    /// The traced threads.
    pub(super) threads: BTreeSet<Pid>,
    /// Whether those are being killed.
    pub(super) is_ending: bool,
    /// The call on the store's files that is running.
    active_call: Option<(Pid, PendingCall)>,
}

impl Shared {
    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the state when no call on the store's files is running.
    pub(super) fn lock_between_calls(&self) -> MutexGuard<'_, State> {
        let result = self
            .call_ended
            .wait_timeout_while(self.lock(), CALL_TIMEOUT, |state| state.active_call.is_some());
        result.unwrap_or_else(PoisonError::into_inner).0
    }
}

pub(super) struct Tracer {
    shared: Arc<Shared>,
    /// The threads whose next system call stop is the end of a call.
    threads_in_call: BTreeSet<Pid>,
    /// The threads that are stopped before a call, until the active one ends.
    waiting: VecDeque<(Pid, Call, Registers)>,
}

impl Tracer {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self { shared, threads_in_call: BTreeSet::new(), waiting: VecDeque::new() }
    }

    /// Attaches to every thread of the descendants of `parent`.
    pub(super) fn attach(&mut self, parent: Pid) -> Result<(), String> {
        let children =
            Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEVFORK;
        let options = children
            | Options::PTRACE_O_TRACEEXEC
            | Options::PTRACE_O_TRACESYSGOOD
            | Options::PTRACE_O_EXITKILL;
        let mut seen = BTreeSet::new();
        // A thread that is not yet traced can start another, so repeat until there is no new one.
        loop {
            let new_threads = Vec::from_iter(
                procfs::threads_below(parent).into_iter().filter(|thread| seen.insert(*thread)),
            );
            if new_threads.is_empty() {
                return if seen.is_empty() { Err("its process is not in /proc".to_owned()) } else { Ok(()) };
            }
            for thread in new_threads {
                match ptrace::seize(thread, options).and_then(|()| ptrace::interrupt(thread)) {
                    Ok(()) => _ = self.shared.lock().threads.insert(thread),
                    // The thread has ended, or a traced thread started it.
                    Err(_) if procfs::tracer_of(thread).is_none_or(|tracer| tracer == gettid().as_raw()) => {}
                    Err(error) => return Err(format!("ptrace is not allowed ({})", error.desc())),
                }
            }
        }
    }

    /// Returns when all traced threads have ended.
    pub(super) fn run(&mut self) {
        let shared = Arc::clone(&self.shared);
        loop {
            // Without `__WNOTHREAD`, this would also take the events of other recorders and of other children.
            let status = waitpid(None, Some(WaitPidFlag::__WALL | WaitPidFlag::__WNOTHREAD));
            let state = &mut *shared.lock();
            match status {
                Ok(status) => self.handle(state, status),
                Err(Errno::EINTR) => {}
                // The library cannot represent this signal, so it cannot be passed on.
                Err(Errno::EINVAL) => {
                    state.refusal = Some(
                        "the store uses a real-time signal, which the recorder cannot pass on".to_owned(),
                    );
                    state.threads.iter().for_each(|thread| _ = kill(*thread, Signal::SIGKILL));
                }
                Err(_) => return,
            }
            while state.active_call.is_none()
                && let Some((thread, call, registers)) = self.waiting.pop_front()
            {
                begin_call(state, thread, call, registers);
            }
        }
    }

    fn handle(&mut self, state: &mut State, status: WaitStatus) {
        let Some(thread) = status.pid() else { return };
        // A thread can start just before the others are killed.
        if state.threads.insert(thread)
            && state.is_ending
            && !matches!(status, WaitStatus::Exited(..) | WaitStatus::Signaled(..))
        {
            _ = kill(thread, Signal::SIGKILL);
        }
        match status {
            WaitStatus::PtraceSyscall(_) if self.threads_in_call.insert(thread) => {
                let registers = Registers::read(thread).filter(|_| state.session.is_some());
                match registers.and_then(|registers| {
                    Some((decode(registers.call_number(), registers.arguments())?, registers))
                }) {
                    Some((call, registers)) => self.waiting.push_back((thread, call, registers)),
                    None => resume(thread, None),
                }
            }
            WaitStatus::PtraceSyscall(_) => {
                self.threads_in_call.remove(&thread);
                self.end_call(state, thread, true);
                resume(thread, None);
            }
            WaitStatus::Exited(..) | WaitStatus::Signaled(..) => {
                state.threads.remove(&thread);
                self.threads_in_call.remove(&thread);
                self.waiting.retain(|(other, ..)| *other != thread);
                self.end_call(state, thread, false);
            }
            WaitStatus::Stopped(_, signal) => resume(thread, Some(signal)),
            WaitStatus::PtraceEvent(_, _, event) => {
                // After `execve`, the calling thread has the ID of its process, and is still inside that call.
                if event == ptrace::Event::PTRACE_EVENT_EXEC as i32 {
                    self.threads_in_call.insert(thread);
                }
                resume(thread, None);
            }
            WaitStatus::Continued(_) | WaitStatus::StillAlive => {}
        }
    }

    fn end_call(&self, state: &mut State, thread: Pid, is_alive: bool) {
        let Some((_, pending)) = state.active_call.take_if(|(active_thread, _)| *active_thread == thread)
        else {
            return;
        };
        if let Some((session, registers)) =
            state.session.as_mut().zip(is_alive.then(|| Registers::read(thread)).flatten())
            && let Err(refusal) = session.end_call(thread, pending, registers)
        {
            state.refusal.get_or_insert(refusal.0);
        }
        self.shared.call_ended.notify_all();
    }
}

fn begin_call(state: &mut State, thread: Pid, call: Call, registers: Registers) {
    match state.session.as_mut().map(|session| session.begin_call(thread, call, registers)) {
        Some(Ok(pending)) => state.active_call = pending.map(|pending| (thread, pending)),
        Some(Err(refusal)) => _ = state.refusal.get_or_insert(refusal.0),
        None => {}
    }
    resume(thread, None);
}

fn resume(thread: Pid, signal: Option<Signal>) {
    // This fails only if the thread has been killed, which `waitpid` reports next.
    _ = ptrace::syscall(thread, signal);
}
