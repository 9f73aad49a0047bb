//! Keeps the allocator from holding on to the memory of finished runs.

/// Makes glibc return large buffers to the system. Call it before starting a thread.
///
/// By default, glibc raises both thresholds whenever a large buffer is freed. Each thread's arena then keeps the memory
/// of its longest run, and a campaign starts new threads at its first checkpoint.
pub fn limit_retained_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[expect(unsafe_code, reason = "`mallopt` has no safe wrapper")]
    // SAFETY: the calls take only integers, and leave existing allocations valid.
    unsafe {
        use nix::libc::{M_MMAP_THRESHOLD, M_TRIM_THRESHOLD, mallopt};
        // Both exceed the buffers of a short run, which therefore needs no system calls.
        mallopt(M_MMAP_THRESHOLD, 1 << 20);
        mallopt(M_TRIM_THRESHOLD, 2 << 20);
    }
}
