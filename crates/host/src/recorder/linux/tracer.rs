//! The thread that stops and resumes the program's threads at their system calls.
//!
//! Only one call on the store's files runs at a time, so that its effect can be read from them. Other calls, which
//! may block, run freely.

use super::calls::{Call, decode};
use super::procfs;
use super::raw::{self, resume};
use super::registers::Registers;
use super::session::{PendingCall, Session};
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::WaitStatus;
use nix::unistd::{Pid, gettid};
use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long the end of a recording waits for a call on the store's files.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// About as long as a disk needs. In memory, a sync would end before another thread can write.
const SYNC_DELAY: Duration = Duration::from_millis(10);
const POLL_INTERVAL: Duration = Duration::from_micros(50);

/// After these results, the kernel makes an interrupted call again.
const RESTART_RESULTS: RangeInclusive<i64> = -516..=-512;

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
    /// Whether a sync on a background thread takes [`SYNC_DELAY`].
    pub(super) delays_syncs: bool,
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
    /// The threads that were resumed for one instruction.
    stepping_threads: BTreeSet<Pid>,
    /// The thread that is held at the end of a sync, and since when.
    delayed_thread: Option<(Pid, Instant)>,
    /// The threads that are stopped before a call, until the active one ends.
    waiting: VecDeque<(Pid, Call, Registers)>,
}

impl Tracer {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            threads_in_call: BTreeSet::new(),
            stepping_threads: BTreeSet::new(),
            delayed_thread: None,
            waiting: VecDeque::new(),
        }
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
            let Some(event) = raw::wait(self.delayed_thread.is_none()).transpose() else {
                std::thread::sleep(POLL_INTERVAL);
                self.end_expired_delay();
                continue;
            };
            // A program that never rests must not prolong the delay.
            self.end_expired_delay();
            let state = &mut *shared.lock();
            match event {
                Ok((thread, status)) => match WaitStatus::from_raw(thread, status) {
                    Ok(status) => self.handle(state, status),
                    // nix cannot represent a real-time signal, with which Java interrupts a thread, for example.
                    Err(_) if libc::WIFSTOPPED(status) => {
                        self.stepping_threads.remove(&thread);
                        resume(thread, libc::WSTOPSIG(status));
                    }
                    Err(_) => self.handle(state, WaitStatus::Signaled(thread, Signal::SIGKILL, false)),
                },
                Err(Errno::EINTR) => {}
                Err(_) => return,
            }
            while state.active_call.is_none()
                && let Some((thread, call, registers)) = self.waiting.pop_front()
            {
                begin_call(state, thread, call, registers);
            }
        }
    }

    fn end_expired_delay(&mut self) {
        if let Some((thread, _)) = self.delayed_thread.take_if(|(_, start)| start.elapsed() >= SYNC_DELAY) {
            resume(thread, 0);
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
        let has_stepped = self.stepping_threads.remove(&thread);
        match status {
            WaitStatus::PtraceSyscall(_) if self.threads_in_call.insert(thread) => {
                let registers = Registers::read(thread).filter(|_| state.session.is_some());
                match registers.and_then(|registers| {
                    Some((decode(registers.call_number(), registers.arguments())?, registers))
                }) {
                    Some((call, registers))
                        if state.active_call.is_some()
                            && state
                                .session
                                .as_ref()
                                .is_some_and(|session| session.can_overlap(thread, call)) =>
                    {
                        begin_call(state, thread, call, registers)
                    }
                    Some((call, registers)) => self.waiting.push_back((thread, call, registers)),
                    None => resume(thread, 0),
                }
            }
            WaitStatus::PtraceSyscall(_) => {
                self.threads_in_call.remove(&thread);
                let is_slow = state.delays_syncs
                    && state
                        .active_call
                        .as_ref()
                        .is_some_and(|(active, call)| *active == thread && call.is_background_sync);
                self.end_call(state, thread, true);
                if is_slow && self.delayed_thread.is_none() {
                    self.delayed_thread = Some((thread, Instant::now()));
                } else {
                    self.advance(state, thread);
                }
            }
            WaitStatus::Exited(..) | WaitStatus::Signaled(..) => {
                state.threads.remove(&thread);
                self.threads_in_call.remove(&thread);
                self.waiting.retain(|(other, ..)| *other != thread);
                self.end_call(state, thread, false);
            }
            WaitStatus::Stopped(_, Signal::SIGTRAP) if has_stepped => {
                // During another thread's call, a change of a page may be that call's.
                if state.active_call.is_none()
                    && let Some(Err(refusal)) = state.session.as_mut().map(Session::note_instruction)
                {
                    state.refusal.get_or_insert(refusal.0);
                }
                self.advance(state, thread);
            }
            WaitStatus::Stopped(_, signal) => resume(thread, signal as i32),
            WaitStatus::PtraceEvent(_, _, event) => {
                // After `execve`, the calling thread has the ID of its process, and is still inside that call.
                if event == ptrace::Event::PTRACE_EVENT_EXEC as i32 {
                    self.threads_in_call.insert(thread);
                }
                resume(thread, 0);
            }
            WaitStatus::Continued(_) | WaitStatus::StillAlive => {}
        }
    }

    /// Resumes a thread that is outside any call: for one instruction if pages are watched, and otherwise up to a call.
    fn advance(&mut self, state: &State, thread: Pid) {
        // A single step over a system call would hide that call from the recorder.
        let can_step = |registers: Registers| {
            !RESTART_RESULTS.contains(&registers.result()) && !registers.may_enter_kernel(thread)
        };
        if state.session.as_ref().is_some_and(Session::is_stepping)
            && Registers::read(thread).is_some_and(can_step)
            && ptrace::step(thread, None).is_ok()
        {
            self.stepping_threads.insert(thread);
        } else {
            resume(thread, 0);
        }
    }

    fn end_call(&self, state: &mut State, thread: Pid, is_alive: bool) {
        let Some((_, pending)) = state.active_call.take_if(|(active_thread, _)| *active_thread == thread)
        else {
            return;
        };
        if let Some((session, registers)) =
            state.session.as_mut().zip(is_alive.then(|| Registers::read(thread)).flatten())
            && let Err(refusal) = session.end_call(pending, registers)
        {
            state.refusal.get_or_insert(refusal.0);
        }
        self.shared.call_ended.notify_all();
    }
}

fn begin_call(state: &mut State, thread: Pid, call: Call, registers: Registers) {
    match state.session.as_mut().map(|session| session.begin_call(thread, call, registers)) {
        Some(Ok(Some(pending))) => state.active_call = Some((thread, pending)),
        Some(Err(refusal)) => _ = state.refusal.get_or_insert(refusal.0),
        Some(Ok(None)) | None => {}
    }
    resume(thread, 0);
}
