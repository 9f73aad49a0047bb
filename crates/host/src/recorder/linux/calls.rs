//! The system calls that can change a file or make it durable.

use nix::libc;

/// Where a write goes in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Offset {
    /// At the descriptor's position.
    Current,
    At(u64),
    /// The offset is in the program's memory, so the whole file must be compared.
    Unknown,
}

pub(super) type Descriptor = i32;

/// How a write gives its number of bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Length {
    Buffer,
    Vector,
    /// The call copies what another descriptor has.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Write {
    pub(super) file: Descriptor,
    pub(super) offset: Offset,
    pub(super) length: Length,
    /// The flags of `pwritev2`.
    flags: i32,
}

impl Write {
    /// On Linux, even `pwrite` appends to a descriptor with `O_APPEND`.
    pub(super) fn appends(self, open_flags: i32) -> bool {
        self.flags & libc::RWF_APPEND != 0
            || (open_flags & libc::O_APPEND != 0 && self.flags & RWF_NOAPPEND == 0)
    }

    pub(super) fn is_synchronous(self, open_flags: i32) -> bool {
        self.flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0 || open_flags & libc::O_DSYNC != 0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    Write(Write),
    Truncate(Descriptor),
    /// `fallocate` up to this offset.
    Allocate(Descriptor, u64),
    /// A call with a path, which may change any name, or truncate a file. The text is its name in reports.
    Path(&'static str),
    /// A rename or a link. The new path is at `address`, and may be relative to `base`.
    NewName {
        call: &'static str,
        base: Descriptor,
        address: u64,
    },
    Sync {
        file: Descriptor,
        is_data_only: bool,
    },
    SyncMapping {
        address: u64,
        len: u64,
    },
    /// `sync`, or `syncfs` on the file system of a descriptor.
    SyncAll(Option<Descriptor>),
    /// `sync_file_range`, which neither commits the journal nor flushes the disk's cache.
    Writeback(Descriptor),
    /// A shared mapping.
    Map {
        file: Descriptor,
        is_writable: bool,
    },
    /// `mprotect` makes memory writable.
    Unprotect {
        address: u64,
    },
    /// Something that the recorder cannot follow, if it concerns one of the store's files or has no descriptor.
    Unsupported(&'static str, Option<Descriptor>),
    /// The same, but some kernels or file systems lack it too, so the store may have a fallback.
    Optional(&'static str, Option<Descriptor>),
}

/// Returns `None` for a call that cannot affect a file.
pub(super) fn decode(number: i64, arguments: [u64; 6]) -> Option<Call> {
    let descriptor = |argument: usize| arguments[argument] as Descriptor;
    let has_flag = |argument: usize, flags: i32| arguments[argument] as i32 & flags != 0;
    let write = |argument, offset, length| {
        Call::Write(Write { file: descriptor(argument), offset, length, flags: 0 })
    };
    let new_name = |call, base, argument: usize| Call::NewName { call, base, address: arguments[argument] };
    let pointed_offset =
        |argument: usize| if arguments[argument] == 0 { Offset::Current } else { Offset::Unknown };
    let changing_open =
        |argument| has_flag(argument, libc::O_CREAT | libc::O_TRUNC).then_some(Call::Path("create"));
    Some(match number {
        libc::SYS_write => write(0, Offset::Current, Length::Buffer),
        libc::SYS_pwrite64 => write(0, Offset::At(arguments[3]), Length::Buffer),
        libc::SYS_writev => write(0, Offset::Current, Length::Vector),
        libc::SYS_pwritev => write(0, Offset::At(arguments[3]), Length::Vector),
        libc::SYS_pwritev2 => {
            let offset = if arguments[3] == u64::MAX { Offset::Current } else { Offset::At(arguments[3]) };
            Call::Write(Write {
                file: descriptor(0),
                offset,
                length: Length::Vector,
                flags: arguments[5] as i32,
            })
        }
        SYS_SENDFILE => write(0, Offset::Current, Length::Unknown),
        libc::SYS_copy_file_range | libc::SYS_splice => write(2, pointed_offset(3), Length::Unknown),
        libc::SYS_ftruncate => Call::Truncate(descriptor(0)),
        libc::SYS_fallocate if has_flag(1, !libc::FALLOC_FL_KEEP_SIZE) => {
            Call::Optional("fallocate to punch, zero or move a range", Some(descriptor(0)))
        }
        libc::SYS_fallocate => Call::Allocate(descriptor(0), arguments[2].saturating_add(arguments[3])),
        libc::SYS_openat => changing_open(2)?,
        libc::SYS_openat2 | libc::SYS_mknodat | libc::SYS_symlinkat => Call::Path("create"),
        libc::SYS_mkdirat => Call::Path("mkdir"),
        SYS_RENAMEAT | libc::SYS_renameat2 => new_name("rename", descriptor(2), 3),
        libc::SYS_linkat => new_name("link", descriptor(2), 3),
        libc::SYS_unlinkat => Call::Path("remove"),
        libc::SYS_truncate => Call::Path("truncate"),
        libc::SYS_fsync => Call::Sync { file: descriptor(0), is_data_only: false },
        libc::SYS_fdatasync => Call::Sync { file: descriptor(0), is_data_only: true },
        libc::SYS_msync if has_flag(2, libc::MS_SYNC) => {
            Call::SyncMapping { address: arguments[0], len: arguments[1] }
        }
        SYS_SYNC_FILE_RANGE => Call::Writeback(descriptor(0)),
        libc::SYS_sync => Call::SyncAll(None),
        libc::SYS_syncfs => Call::SyncAll(Some(descriptor(0))),
        libc::SYS_mmap if has_flag(3, libc::MAP_SHARED) => {
            Call::Map { file: descriptor(4), is_writable: has_flag(2, libc::PROT_WRITE) }
        }
        libc::SYS_mprotect if has_flag(2, libc::PROT_WRITE) => Call::Unprotect { address: arguments[0] },
        libc::SYS_io_uring_setup => Call::Optional("io_uring", None),
        libc::SYS_io_setup => Call::Optional("Linux AIO", None),
        libc::SYS_io_uring_enter => Call::Unsupported("io_uring", None),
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
        libc::SYS_rename => new_name("rename", libc::AT_FDCWD, 1),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_link => new_name("link", libc::AT_FDCWD, 1),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_unlink | libc::SYS_rmdir => Call::Path("remove"),
        _ => return None,
    })
}

/// Since Linux 6.9.
const RWF_NOAPPEND: i32 = 0x20;

// Not every version of `libc` has these for arm64.
const SYS_SENDFILE: i64 = if cfg!(target_arch = "x86_64") { 40 } else { 71 };
const SYS_SYNC_FILE_RANGE: i64 = if cfg!(target_arch = "x86_64") { 277 } else { 84 };
const SYS_RENAMEAT: i64 = if cfg!(target_arch = "x86_64") { 264 } else { 38 };
