//! Reads a thread's descriptors, mappings and memory, and a program's threads, from `/proc`.

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::{Pid, SysconfVar, sysconf};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::{fs, io};

/// The device and the inode number of a file.
pub(super) type FileId = (u64, u64);

pub(super) fn file_id(metadata: &fs::Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}

/// A path that opens the file behind a descriptor, even if it has no name.
pub(super) fn descriptor_path(thread: Pid, descriptor: i32) -> PathBuf {
    format!("/proc/{thread}/fd/{descriptor}").into()
}

pub(super) fn descriptor_metadata(thread: Pid, descriptor: i32) -> io::Result<fs::Metadata> {
    fs::metadata(descriptor_path(thread, descriptor))
}

/// The position and the `open` flags of a descriptor.
pub(super) fn position_and_flags(thread: Pid, descriptor: i32) -> Option<(u64, i32)> {
    let info = fs::read_to_string(format!("/proc/{thread}/fdinfo/{descriptor}")).ok()?;
    Some((field(&info, "pos:")?.parse().ok()?, i32::from_str_radix(field(&info, "flags:")?, 8).ok()?))
}

fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim)
}

/// The part of a file that a shared mapping shows.
pub(super) struct Mapping {
    pub(super) inode_number: u64,
    pub(super) path: PathBuf,
    pub(super) addresses: Range<u64>,
    /// The offset in the file of the first address.
    pub(super) offset: u64,
}

impl Mapping {
    pub(super) fn address_of(&self, offset: u64) -> Option<u64> {
        Some(self.addresses.start + offset.checked_sub(self.offset)?)
            .filter(|address| self.addresses.contains(address))
    }
}

pub(super) fn shared_mappings(thread: Pid) -> Vec<Mapping> {
    let maps = fs::read(format!("/proc/{thread}/maps")).unwrap_or_default();
    let hex = |text: &str| u64::from_str_radix(text, 16).ok();
    let parse = |line: &str| {
        let [range, permissions, offset, _, inode_number, path] = Vec::from_iter(line.splitn(6, ' '))[..]
        else {
            return None;
        };
        let (start, end) = range.split_once('-').and_then(|(start, end)| hex(start).zip(hex(end)))?;
        if !permissions.ends_with('s') {
            return None;
        }
        let (inode_number, path) = (inode_number.parse().ok()?, path.trim_start().into());
        Some(Mapping { inode_number, path, addresses: start..end, offset: hex(offset)? })
    };
    String::from_utf8_lossy(&maps).lines().filter_map(parse).collect()
}

pub(super) fn is_in_page_table(thread: Pid, address: u64) -> Option<bool> {
    const PRESENT: u64 = 1 << 63;
    let (page_bytes, mut entry) = (sysconf(SysconfVar::PAGE_SIZE).ok()?? as u64, [0; 8]);
    let offset = address / page_bytes * entry.len() as u64;
    fs::File::open(format!("/proc/{thread}/pagemap")).ok()?.read_exact_at(&mut entry, offset).ok()?;
    Some(u64::from_ne_bytes(entry) & PRESENT != 0)
}

/// Returns fewer bytes if the mapped memory ends.
pub(super) fn read_memory(thread: Pid, address: u64, len: u64) -> Option<Vec<u8>> {
    let mut bytes = vec![0; len as usize];
    let count = fs::File::open(format!("/proc/{thread}/mem")).ok()?.read_at(&mut bytes, address).ok()?;
    bytes.truncate(count);
    Some(bytes)
}

pub(super) fn write_word(thread: Pid, address: u64, value: u64) -> Option<()> {
    ptrace::write(thread, address as ptrace::AddressType, value as i64).ok()
}

/// The folder that contains the path at `address`, which may be relative to the descriptor `base`.
pub(super) fn parent_folder(thread: Pid, base: i32, address: u64) -> Option<FileId> {
    let bytes = read_memory(thread, address, libc::PATH_MAX as u64)?;
    let path = OsStr::from_bytes(bytes.split(|byte| *byte == 0).next()?);
    let base = if base == libc::AT_FDCWD {
        format!("/proc/{thread}/cwd").into()
    } else {
        descriptor_path(thread, base)
    };
    fs::metadata(base.join(path).parent()?).ok().as_ref().map(file_id)
}

/// The thread that traces a thread, or 0. `None` if the thread has ended.
pub(super) fn tracer_of(thread: Pid) -> Option<i32> {
    let status = String::from_utf8_lossy(&fs::read(format!("/proc/{thread}/status")).ok()?).into_owned();
    let has_ended = field(&status, "State:")?.starts_with(['Z', 'X']);
    field(&status, "TracerPid:").filter(|_| !has_ended)?.parse().ok()
}

/// The threads of all descendants of a process, and of the other members of its process group.
pub(super) fn threads_below(ancestor: Pid) -> Vec<Pid> {
    let relatives = |process: i32| {
        let stat = String::from_utf8_lossy(&fs::read(format!("/proc/{process}/stat")).ok()?).into_owned();
        // The name in parentheses can contain anything. The state, the parent and the group follow it.
        let mut numbers = stat.rsplit_once(") ")?.1.split(' ').skip(1).map(str::parse::<i32>);
        Some((process, (numbers.next()?.ok()?, numbers.next()?.ok()?)))
    };
    let processes: BTreeMap<i32, (i32, i32)> = numbered_entries("/proc").filter_map(relatives).collect();
    let is_below = |process: &i32| {
        let lineage = std::iter::successors(processes.get(process), |(parent, _)| processes.get(parent));
        let mut lineage = lineage.take(processes.len());
        *process != ancestor.as_raw()
            && lineage.any(|(parent, group)| [parent, group].contains(&&ancestor.as_raw()))
    };
    let descendants = processes.keys().copied().filter(is_below);
    descendants
        .flat_map(|process| numbered_entries(&format!("/proc/{process}/task")))
        .map(Pid::from_raw)
        .collect()
}

fn numbered_entries(folder: &str) -> impl Iterator<Item = i32> + use<> {
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}
