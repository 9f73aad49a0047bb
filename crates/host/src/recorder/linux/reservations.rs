//! Makes it cheap for a program to reserve space.
//!
//! A disk only notes a reservation, but tmpfs allocates its memory. RocksDB reserves 70 MiB at every start. With
//! `FALLOC_FL_KEEP_SIZE`, neither the size nor the content of the file changes, so the call can be skipped.

use super::raw;
use nix::libc::{self, BPF_ABS, BPF_JEQ, BPF_JMP, BPF_LD, BPF_RET, seccomp_data, sock_filter};
use std::mem::offset_of;
use std::{panic, thread};

/// `AUDIT_ARCH_X86_64` or `AUDIT_ARCH_AARCH64`. A 32-bit program has other call numbers.
const ARCHITECTURE: u32 = if cfg!(target_arch = "x86_64") { 0xc000_003e } else { 0xc000_00b7 };

/// Runs `start`. In the processes that it starts, a reservation succeeds without any work. The recorder still sees it.
pub fn without_reservations<T: Send>(start: impl FnOnce() -> T + Send) -> T {
    let instruction = |code: u32, k, jf| sock_filter { code: code as u16, jt: 0, jf, k };
    let load = |offset: usize| instruction(BPF_LD | BPF_ABS, offset as u32, 0);
    let skip_unless = |value, count| instruction(BPF_JMP | BPF_JEQ, value, count);
    let mut filter = [
        load(offset_of!(seccomp_data, arch)),
        skip_unless(ARCHITECTURE, 5),
        load(offset_of!(seccomp_data, nr)),
        skip_unless(libc::SYS_fallocate as u32, 3),
        load(offset_of!(seccomp_data, args) + size_of::<u64>()),
        skip_unless(libc::FALLOC_FL_KEEP_SIZE as u32, 1),
        // The error number 0 means success.
        instruction(BPF_RET, libc::SECCOMP_RET_ERRNO, 0),
        instruction(BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
    ];
    let filtered_start = move || {
        // Where filters are forbidden, the test is only slower.
        _ = raw::install_filter(&mut filter);
        start()
    };
    // A filter cannot be removed, so it gets a thread of its own.
    thread::scope(|scope| scope.spawn(filtered_start).join())
        .unwrap_or_else(|payload| panic::resume_unwind(payload))
}
