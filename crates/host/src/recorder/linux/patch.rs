//! Changes a system call before it runs, and hides that change from the program afterwards.

use super::calls::Length;
use super::procfs;
use super::registers::Registers;
use nix::libc;
use nix::unistd::Pid;
use std::ops::Range;

/// The positions among the arguments of `write`, `writev` and their variants.
const BUFFER_ARGUMENT: usize = 1;
const COUNT_ARGUMENT: usize = 2;
const OFFSET_ARGUMENT: usize = 3;

/// An `iovec` is an address and a length.
const WORD_BYTES: u64 = 8;
const IOVEC_BYTES: u64 = 2 * WORD_BYTES;

pub(super) struct Patch {
    pub(super) thread: Pid,
    original: Registers,
    number: i64,
    arguments: [u64; 6],
    /// The address and the value of a word of the program's memory that was replaced.
    replaced_word: Option<(u64, u64)>,
}

impl Patch {
    pub(super) fn new(thread: Pid, original: Registers) -> Self {
        Self {
            thread,
            original,
            number: original.call_number(),
            arguments: original.arguments(),
            replaced_word: None,
        }
    }

    /// Replaces the call with one that has no effect.
    pub(super) fn prevent(&mut self) {
        self.number = libc::SYS_getpid;
    }

    /// Replaces the call with one that removes shared pages from the page table. Their content stays.
    pub(super) fn unload_pages(&mut self, addresses: Range<u64>) {
        self.number = libc::SYS_madvise;
        self.arguments[..3].copy_from_slice(&[
            addresses.start,
            addresses.end - addresses.start,
            libc::MADV_DONTNEED as u64,
        ]);
    }

    /// Makes a write go to `offset` without moving its descriptor's position.
    pub(super) fn keep_position(&mut self, offset: u64) {
        self.number = match self.number {
            libc::SYS_write => libc::SYS_pwrite64,
            libc::SYS_writev => libc::SYS_pwritev,
            libc::SYS_pwritev2 => libc::SYS_pwritev2,
            _ => return,
        };
        self.arguments[OFFSET_ARGUMENT] = offset;
    }

    /// The number of bytes that a write has, if its arguments tell.
    pub(super) fn byte_count(&self, length: Length) -> Option<u64> {
        match length {
            Length::Buffer => Some(self.arguments[COUNT_ARGUMENT]),
            Length::Vector => Some(self.buffer_lengths()?.into_iter().fold(0, u64::saturating_add)),
            Length::Unknown => None,
        }
    }

    fn buffer_lengths(&self) -> Option<Vec<u64>> {
        let count = self.arguments[COUNT_ARGUMENT].min(libc::UIO_MAXIOV as u64);
        let bytes = procfs::read_memory(self.thread, self.arguments[BUFFER_ARGUMENT], count * IOVEC_BYTES)?;
        Some(bytes.as_chunks().0.iter().skip(1).step_by(2).copied().map(u64::from_ne_bytes).collect())
    }

    /// Shortens a write to its first bytes. Returns `None` if that is not possible.
    pub(super) fn cut_short(&mut self, length: Length, mut kept_bytes: u64) -> Option<()> {
        if length == Length::Buffer {
            self.arguments[COUNT_ARGUMENT] = kept_bytes;
            return Some(());
        }
        for (position, len) in (0..).zip(self.buffer_lengths()?) {
            if len >= kept_bytes {
                let address = self.arguments[BUFFER_ARGUMENT] + position * IOVEC_BYTES + WORD_BYTES;
                procfs::write_word(self.thread, address, kept_bytes)?;
                (self.arguments[COUNT_ARGUMENT], self.replaced_word) = (position + 1, Some((address, len)));
                return Some(());
            }
            kept_bytes -= len;
        }
        None
    }

    fn changes_registers(&self) -> bool {
        (self.number, self.arguments) != (self.original.call_number(), self.original.arguments())
    }

    pub(super) fn apply(&self) {
        if self.changes_registers() {
            self.original.with_arguments(self.arguments).write_with_call(self.thread, self.number);
        }
    }

    /// After the call: restores its arguments, and sets its result.
    pub(super) fn undo(&self, registers: Registers, result: i64) {
        if let Some((address, value)) = self.replaced_word {
            procfs::write_word(self.thread, address, value);
        }
        if self.changes_registers() || result != registers.result() {
            registers.with_arguments(self.original.arguments()).with_result(result).write(self.thread);
        }
    }
}
