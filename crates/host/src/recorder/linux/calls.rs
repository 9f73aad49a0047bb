//! The system calls that can change a file or make it durable.

use nix::libc;

/// Where a write goes in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Offset {
    /// At the descriptor's position.
    Current,
    At(u64),
    End,
    /// The offset is in the program's memory, so the whole file must be compared.
    Unknown,
}

/// A descriptor, and its position among the call's arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Descriptor {
    pub(super) number: i32,
    pub(super) argument: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    /// `len` is the third argument, unless the call takes a vector or copies.
    Write {
        file: Descriptor,
        offset: Offset,
        len: Option<u64>,
        is_synchronous: bool,
    },
    Truncate(Descriptor),
    /// `fallocate` up to this offset.
    Allocate(Descriptor, u64),
    /// A call with a path, which may change any name, or truncate a file. The text is its name in reports.
    Path(&'static str),
    Sync {
        file: Descriptor,
        is_data_only: bool,
    },
    SyncMapping {
        address: u64,
        len: u64,
    },
    SyncAll,
    /// `sync_file_range`, which neither commits the journal nor flushes the disk's cache.
    Writeback(Descriptor),
    /// A shared mapping that can be written.
    Map(Descriptor),
    /// `mprotect` makes memory writable.
    Unprotect {
        address: u64,
    },
    /// Something that the recorder cannot follow, if it concerns one of the store's files or has no descriptor.
    Unsupported(&'static str, Option<Descriptor>),
}

/// Returns `None` for a call that cannot affect a file.
pub(super) fn decode(number: i64, arguments: [u64; 6]) -> Option<Call> {
    let descriptor = |argument: usize| Descriptor { number: arguments[argument] as i32, argument };
    let has_flag = |argument: usize, flags: i32| arguments[argument] as i32 & flags != 0;
    let write = |argument, offset, len| Call::Write {
        file: descriptor(argument),
        offset,
        len,
        is_synchronous: false,
    };
    let pointed_offset =
        |argument: usize| if arguments[argument] == 0 { Offset::Current } else { Offset::Unknown };
    let changing_open =
        |argument| has_flag(argument, libc::O_CREAT | libc::O_TRUNC).then_some(Call::Path("create"));
    Some(match number {
        libc::SYS_write => write(0, Offset::Current, Some(arguments[2])),
        libc::SYS_pwrite64 => write(0, Offset::At(arguments[3]), Some(arguments[2])),
        libc::SYS_writev | SYS_SENDFILE => write(0, Offset::Current, None),
        libc::SYS_pwritev => write(0, Offset::At(arguments[3]), None),
        libc::SYS_pwritev2 => Call::Write {
            file: descriptor(0),
            offset: match arguments[3] {
                _ if has_flag(5, libc::RWF_APPEND) => Offset::End,
                u64::MAX => Offset::Current,
                offset => Offset::At(offset),
            },
            len: None,
            is_synchronous: has_flag(5, libc::RWF_DSYNC | libc::RWF_SYNC),
        },
        libc::SYS_copy_file_range | libc::SYS_splice => write(2, pointed_offset(3), None),
        libc::SYS_ftruncate => Call::Truncate(descriptor(0)),
        libc::SYS_fallocate if has_flag(1, !libc::FALLOC_FL_KEEP_SIZE) => {
            Call::Unsupported("fallocate to punch, zero or move a range", Some(descriptor(0)))
        }
        libc::SYS_fallocate => Call::Allocate(descriptor(0), arguments[2].saturating_add(arguments[3])),
        libc::SYS_openat => changing_open(2)?,
        libc::SYS_openat2 | libc::SYS_mknodat | libc::SYS_symlinkat => Call::Path("create"),
        libc::SYS_mkdirat => Call::Path("mkdir"),
        SYS_RENAMEAT | libc::SYS_renameat2 => Call::Path("rename"),
        libc::SYS_linkat => Call::Path("link"),
        libc::SYS_unlinkat => Call::Path("remove"),
        libc::SYS_truncate => Call::Path("truncate"),
        libc::SYS_fsync => Call::Sync { file: descriptor(0), is_data_only: false },
        libc::SYS_fdatasync => Call::Sync { file: descriptor(0), is_data_only: true },
        libc::SYS_msync if has_flag(2, libc::MS_SYNC) => {
            Call::SyncMapping { address: arguments[0], len: arguments[1] }
        }
        SYS_SYNC_FILE_RANGE => Call::Writeback(descriptor(0)),
        libc::SYS_sync | libc::SYS_syncfs => Call::SyncAll,
        libc::SYS_mmap if has_flag(2, libc::PROT_WRITE) && has_flag(3, libc::MAP_SHARED) => {
            Call::Map(descriptor(4))
        }
        libc::SYS_mprotect if has_flag(2, libc::PROT_WRITE) => Call::Unprotect { address: arguments[0] },
        libc::SYS_io_uring_setup | libc::SYS_io_uring_enter => Call::Unsupported("io_uring", None),
        libc::SYS_io_submit => Call::Unsupported("Linux AIO", None),
        libc::SYS_fsetxattr => Call::Unsupported("extended attributes", Some(descriptor(0))),
        libc::SYS_setxattr | libc::SYS_lsetxattr => Call::Unsupported("extended attributes", None),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_open => changing_open(1)?,
        #[cfg(target_arch = "x86_64")]
        libc::SYS_creat | libc::SYS_mknod | libc::SYS_symlink => Call::Path("create"),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_mkdir => Call::Path("mkdir"),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_rename => Call::Path("rename"),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_link => Call::Path("link"),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_unlink | libc::SYS_rmdir => Call::Path("remove"),
        _ => return None,
    })
}

// Not every version of `libc` has these for arm64.
const SYS_SENDFILE: i64 = if cfg!(target_arch = "x86_64") { 40 } else { 71 };
const SYS_SYNC_FILE_RANGE: i64 = if cfg!(target_arch = "x86_64") { 277 } else { 84 };
const SYS_RENAMEAT: i64 = if cfg!(target_arch = "x86_64") { 264 } else { 38 };
