//! The system call at which a thread has stopped.

use nix::libc::user_regs_struct;
use nix::sys::ptrace;
use nix::unistd::Pid;

#[derive(Clone, Copy)]
pub(super) struct Registers(user_regs_struct);

impl Registers {
    /// Returns `None` if the thread has been killed.
    pub(super) fn read(thread: Pid) -> Option<Self> {
        ptrace::getregs(thread).ok().map(Self)
    }

    pub(super) fn write(self, thread: Pid) {
        // This fails only if the thread has been killed.
        _ = ptrace::setregs(thread, self.0);
    }

    pub(super) fn arguments(mut self) -> [u64; 6] {
        self.arguments_mut().map(|argument| *argument)
    }

    pub(super) fn with_arguments(mut self, arguments: [u64; 6]) -> Self {
        self.arguments_mut().into_iter().zip(arguments).for_each(|(register, argument)| *register = argument);
        self
    }

    /// After the call: its return value, or the negated error number.
    pub(super) fn result(mut self) -> i64 {
        *self.result_mut() as i64
    }

    /// Call this after [`with_arguments`](Self::with_arguments), because they can share a register.
    pub(super) fn with_result(mut self, result: i64) -> Self {
        *self.result_mut() = result as u64;
        self
    }
}

#[cfg(target_arch = "x86_64")]
impl Registers {
    pub(super) fn call_number(self) -> i64 {
        self.0.orig_rax as i64
    }

    pub(super) fn write_with_call(mut self, thread: Pid, number: i64) {
        self.0.orig_rax = number as u64;
        self.write(thread);
    }

    /// Returns true unless the next instruction is known to be another than `syscall`.
    pub(super) fn may_enter_kernel(self, thread: Pid) -> bool {
        !ptrace::read(thread, self.0.rip as ptrace::AddressType).is_ok_and(|code| code as u16 != 0x050f)
    }

    fn arguments_mut(&mut self) -> [&mut u64; 6] {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = &mut self.0;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    fn result_mut(&mut self) -> &mut u64 {
        &mut self.0.rax
    }
}

#[cfg(target_arch = "aarch64")]
impl Registers {
    pub(super) fn call_number(self) -> i64 {
        self.0.regs[8] as i64
    }

    pub(super) fn write_with_call(self, thread: Pid, number: i64) {
        self.write(thread);
        super::raw::set_call_number(thread, number as i32);
    }

    /// Returns true unless the next instruction is known to be another than `svc 0`.
    pub(super) fn may_enter_kernel(self, thread: Pid) -> bool {
        !ptrace::read(thread, self.0.pc as ptrace::AddressType).is_ok_and(|code| code as u32 != 0xd400_0001)
    }

    fn arguments_mut(&mut self) -> [&mut u64; 6] {
        let [x0, x1, x2, x3, x4, x5, ..] = &mut self.0.regs;
        [x0, x1, x2, x3, x4, x5]
    }

    fn result_mut(&mut self) -> &mut u64 {
        &mut self.0.regs[0]
    }
}
