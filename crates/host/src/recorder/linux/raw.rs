//! The system calls that nix does not wrap, or not for real-time signals. All unsafe code of the recorder is here.

#![expect(unsafe_code, reason = "these calls have no safe wrapper")]

use nix::errno::Errno;
use nix::libc::{self, c_long, c_ulong};
use nix::unistd::Pid;

/// Waits for an event of a thread that the calling thread traces, and returns its status as `waitpid` encodes it.
pub(super) fn wait(blocks: bool) -> Result<Option<(Pid, i32)>, Errno> {
    let mut status = 0;
    // Without `__WNOTHREAD`, this would also take the events of other recorders and of other children.
    let flags = libc::__WALL | libc::__WNOTHREAD | if blocks { 0 } else { libc::WNOHANG };
    // SAFETY: `status` is valid for the one integer that the call writes.
    let thread = unsafe { libc::waitpid(-1, &raw mut status, flags) };
    Errno::result(thread).map(|thread| (thread != 0).then_some((Pid::from_raw(thread), status)))
}

/// Resumes a thread until its next system call stop, and delivers `signal` unless that is 0.
pub(super) fn resume(thread: Pid, signal: i32) {
    // This fails only if the thread has been killed, which `wait` reports next.
    // SAFETY: this request takes no pointer.
    unsafe { libc::ptrace(libc::PTRACE_SYSCALL, thread.as_raw(), 0_usize, c_long::from(signal)) };
}

/// Replaces the system call that a stopped thread is about to make.
#[cfg(target_arch = "aarch64")]
pub(super) fn set_call_number(thread: Pid, mut number: i32) {
    const NT_ARM_SYSTEM_CALL: usize = 0x404;
    let mut vector = libc::iovec { iov_base: (&raw mut number).cast(), iov_len: size_of::<i32>() };
    // SAFETY: `vector` describes `number`, and both outlive the call.
    unsafe { libc::ptrace(libc::PTRACE_SETREGSET, thread.as_raw(), NT_ARM_SYSTEM_CALL, &raw mut vector) };
}

/// Applies a seccomp filter to the calling thread, and to the processes that it starts.
pub(super) fn install_filter(filter: &mut [libc::sock_filter]) -> Result<(), Errno> {
    nix::sys::prctl::set_no_new_privs()?;
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    let mode = c_ulong::from(libc::SECCOMP_MODE_FILTER);
    // SAFETY: `program` describes `filter`, and the kernel copies both before it returns.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const program) }).map(drop)
}
