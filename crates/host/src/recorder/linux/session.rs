//! Turns the system calls of one recording into operations, and injects errors into them.

use super::calls::{Call, Descriptor, Offset};
use super::mirror::{Mirror, Refusal, page_range, unseen_change};
use super::procfs::{self, FileId, file_id};
use super::registers::Registers;
use nix::libc;
use nix::unistd::Pid;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::path::Path;
use whitewater_store::internal::{
    Change, Event, Fault, Flush, Image, Inode, Operation, PAGE_BYTES, Recording, SYNCHRONOUS_WRITE_CALL,
    WRITEBACK_CALL,
};

/// A full disk gets space again after this many errors, for a store that waits for that.
const MAX_FULL_DISK_ERRORS: usize = 3;

const ALL_PAGES: Range<u64> = 0..u64::MAX;

/// The position of the length among the arguments of `write` and `pwrite`.
const LENGTH_ARGUMENT: usize = 2;

/// A call on the store's files that has begun.
pub(super) struct PendingCall {
    effect: Effect,
    /// The arguments to put back afterwards, if they were changed to inject an error.
    original_arguments: Option<[u64; 6]>,
}

/// What to read once a call has succeeded.
enum Effect {
    Write {
        inode: Inode,
        offset: Option<u64>,
        is_synchronous: bool,
    },
    Resize(Inode, &'static str),
    Path(&'static str),
    Sync {
        call: &'static str,
        inode: Inode,
        pages: Range<u64>,
        is_data_only: bool,
    },
    SyncAll,
    Writeback(Inode),
    /// The call was prevented, and returns `ENOSPC`.
    NoSpace(Inode, &'static str),
}

pub(super) struct Session {
    mirror: Mirror,
    recording: Recording,
    fault: Option<Fault>,
    output_pipe: FileId,
    /// The number of events at the program's last output. A response is noted only after it has been read, and
    /// a background thread may have synced by then.
    events_at_output: Option<usize>,
    /// The files that the store can change without a system call.
    mapped_files: BTreeSet<Inode>,
    /// For each file, the offset up to which `fallocate` has reserved space.
    reserved_ends: BTreeMap<Inode, u64>,
    has_failed_journal: bool,
}

impl Session {
    pub(super) fn new(
        root: &Path,
        image: &Image,
        fault: Option<Fault>,
        output_pipe: FileId,
    ) -> Result<Self, Refusal> {
        let (recording, events_at_output, mapped_files, reserved_ends) = Default::default();
        let mirror = Mirror::new(root, image)?;
        Ok(Self {
            mirror,
            recording,
            fault,
            output_pipe,
            events_at_output,
            mapped_files,
            reserved_ends,
            has_failed_journal: false,
        })
    }

    pub(super) fn note_response(&mut self) {
        let position = self.events_at_output.take().unwrap_or(self.recording.events.len());
        self.recording.events.insert(position, Event::Response);
    }

    pub(super) fn finish(mut self, has_closed: bool) -> Result<Recording, Refusal> {
        self.read_mapped_files()?;
        // A process that died may have left a call half done.
        if has_closed {
            self.mirror.verify()?;
        }
        Ok(self.recording)
    }

    /// Looks at a call before it runs. Returns `None` if it does not concern the store's files.
    pub(super) fn begin_call(
        &mut self,
        thread: Pid,
        call: Call,
        registers: Registers,
    ) -> Result<Option<PendingCall>, Refusal> {
        let mut arguments = registers.arguments();
        let Some(effect) = self.effect_of(thread, call, &mut arguments)? else { return Ok(None) };
        self.read_mapped_files()?;
        let original_arguments = (arguments != registers.arguments()).then(|| registers.arguments());
        if original_arguments.is_some() {
            registers.with_arguments(arguments).write(thread);
        }
        Ok(Some(PendingCall { effect, original_arguments }))
    }

    fn effect_of(
        &mut self,
        thread: Pid,
        call: Call,
        arguments: &mut [u64; 6],
    ) -> Result<Option<Effect>, Refusal> {
        Ok(match call {
            Call::Write { file, offset, len, is_synchronous } => {
                let Some(inode @ Inode::File(_)) = self.find_file(thread, file, call)? else {
                    return Ok(None);
                };
                Some(self.write_effect(thread, (file, inode), (offset, len, is_synchronous), arguments))
            }
            Call::Truncate(file) => {
                self.find_file(thread, file, call)?.map(|inode| Effect::Resize(inode, "truncate"))
            }
            Call::Allocate(file, end) => self.find_file(thread, file, call)?.map(|inode| {
                if end > self.reserved_end(inode) && self.count_allocation().is_some() {
                    return prevent(file, arguments, inode, "fallocate");
                }
                self.reserved_ends.insert(inode, end.max(self.reserved_end(inode)));
                Effect::Resize(inode, "fallocate")
            }),
            Call::Path(name) => Some(Effect::Path(name)),
            Call::Sync { file, is_data_only } => self.find_file(thread, file, call)?.map(|inode| {
                let call = if is_data_only { "fdatasync" } else { "fsync" };
                Effect::Sync { call, inode, pages: ALL_PAGES, is_data_only }
            }),
            Call::SyncMapping { address, len } => {
                self.find_mapping(thread, address).map(|(inode, offset)| {
                    let pages = page_range(offset..offset.saturating_add(len));
                    Effect::Sync { call: "msync", inode, pages, is_data_only: true }
                })
            }
            Call::SyncAll => (!self.has_failed_journal).then_some(Effect::SyncAll),
            Call::Writeback(file) => self.find_file(thread, file, call)?.map(Effect::Writeback),
            Call::Map(file) => {
                let inode = self.find_file(thread, file, call)?;
                self.mapped_files.extend(inode);
                None
            }
            Call::Unprotect { address } => {
                self.mapped_files.extend(self.find_mapping(thread, address).map(|(inode, _)| inode));
                None
            }
            Call::Unsupported(_, Some(file)) if self.find_file(thread, file, call)?.is_none() => None,
            Call::Unsupported(name, _) => {
                return Err(Refusal(format!(
                    "the store uses {name}, which the recorder cannot follow; turn that off for the test"
                )));
            }
        })
    }

    /// Finds where a write goes, and cuts it short or prevents it if the disk is full.
    fn write_effect(
        &mut self,
        thread: Pid,
        (file, inode): (Descriptor, Inode),
        (offset, len, is_synchronous): (Offset, Option<u64>, bool),
        arguments: &mut [u64; 6],
    ) -> Effect {
        let (position, flags) = procfs::position_and_flags(thread, file.number).unwrap_or_default();
        let offset = match offset {
            // On Linux, even `pwrite` appends to such a descriptor.
            _ if flags & libc::O_APPEND != 0 => Some(self.mirror.size(inode)),
            Offset::End => Some(self.mirror.size(inode)),
            Offset::Current => Some(position),
            Offset::At(offset) => Some(offset),
            Offset::Unknown => None,
        };
        let write =
            Effect::Write { inode, offset, is_synchronous: is_synchronous || flags & libc::O_DSYNC != 0 };
        let bytes = offset.map(|offset| offset..offset.saturating_add(len.unwrap_or(1)));
        let Some(bytes) = bytes.filter(|bytes| self.needs_space(inode, bytes)) else {
            return write;
        };
        let bytes_in_page = PAGE_BYTES - bytes.start % PAGE_BYTES;
        match self.count_allocation() {
            Some(0) if len.is_some_and(|len| len > bytes_in_page) => {
                arguments[LENGTH_ARGUMENT] = bytes_in_page
            }
            Some(_) => return prevent(file, arguments, inode, "write"),
            None => {}
        }
        write
    }

    /// Returns the store's file or folder behind a descriptor.
    fn find_file(&mut self, thread: Pid, file: Descriptor, call: Call) -> Result<Option<Inode>, Refusal> {
        let Ok(metadata) = procfs::descriptor_metadata(thread, file.number) else { return Ok(None) };
        if file_id(&metadata) == self.output_pipe && matches!(call, Call::Write { .. }) {
            self.read_mapped_files()?;
            self.events_at_output = Some(self.recording.events.len());
        }
        let known_inode = self.mirror.inode(file_id(&metadata));
        if known_inode.is_some() || !metadata.is_file() {
            return Ok(known_inode);
        }
        let descriptor_path = procfs::descriptor_path(thread, file.number);
        let path = fs::read_link(&descriptor_path).unwrap_or_default();
        match (self.mirror.contains_path(&path), call) {
            // Such a file was created with `O_TMPFILE`.
            (true, _) => self.mirror.adopt_new(&descriptor_path, &metadata).map(Some),
            // What a store syncs is part of its state, but no crash state would contain this file.
            (false, Call::Sync { .. }) => Err(Refusal(format!(
                "the store syncs {}, which is outside the folder that `open` gave it; keep all of its files there",
                path.display()
            ))),
            (false, _) => Ok(None),
        }
    }

    /// Returns the store's file that an address maps, and the offset in it.
    fn find_mapping(&self, thread: Pid, address: u64) -> Option<(Inode, u64)> {
        let mapping =
            procfs::mapping_at(thread, address).filter(|mapping| self.mirror.contains_path(&mapping.path))?;
        Some((self.mirror.inode_with_number(mapping.inode_number)?, mapping.offset))
    }

    fn reserved_end(&self, inode: Inode) -> u64 {
        self.reserved_ends.get(&inode).copied().unwrap_or(0)
    }

    fn needs_space(&self, inode: Inode, bytes: &Range<u64>) -> bool {
        let fills_hole = || page_range(bytes.clone()).any(|number| !self.mirror.has_page(inode, number));
        !bytes.is_empty()
            && bytes.end > self.reserved_end(inode)
            && (bytes.end > self.mirror.size(inode) || fills_hole())
    }

    /// Counts a call that needs space. If the disk is full, returns how many calls have failed before.
    fn count_allocation(&mut self) -> Option<usize> {
        self.recording.allocation_count += 1;
        let Some(Fault::FullDisk(first)) = self.fault else { return None };
        (self.recording.allocation_count - 1).checked_sub(first).filter(|count| *count < MAX_FULL_DISK_ERRORS)
    }

    /// Records a call after it has run, and sets its result if it must fail.
    pub(super) fn end_call(
        &mut self,
        thread: Pid,
        pending: PendingCall,
        registers: Registers,
    ) -> Result<(), Refusal> {
        let PendingCall { effect, original_arguments } = pending;
        let mut result = registers.result();
        let operation = |call, inode| Operation::new(call, Some(inode), self.mirror.path(inode));
        match effect {
            Effect::NoSpace(inode, call) => {
                result = (-libc::ENOSPC).into();
                self.push(Operation { injected: Some("ENOSPC"), ..operation(call, inode) });
            }
            _ if result < 0 => {}
            Effect::Write { inode, offset, is_synchronous } => {
                let write = Operation {
                    injected: original_arguments.map(|_| "cut short: the disk is full"),
                    ..operation("write", inode)
                };
                let pages = self.record_write(write, inode, offset, result as u64)?;
                if is_synchronous && !self.record_sync(SYNCHRONOUS_WRITE_CALL, inode, pages, true) {
                    result = (-libc::EIO).into();
                }
            }
            Effect::Writeback(inode) => {
                self.recording.events.push(Event::Operation(operation(WRITEBACK_CALL, inode)))
            }
            Effect::Resize(inode, call) => self.record_resize(call, inode)?,
            Effect::Path(call) => self.record_names(call)?,
            Effect::Sync { call, inode, pages, is_data_only } => {
                if !self.record_sync(call, inode, pages, is_data_only) {
                    result = (-libc::EIO).into();
                }
            }
            Effect::SyncAll => self.push(Operation {
                flush: Some(Flush::All),
                ..Operation::new("sync", None, "everything".to_owned())
            }),
        }
        if original_arguments.is_some() || result != registers.result() {
            registers
                .with_arguments(original_arguments.unwrap_or(registers.arguments()))
                .with_result(result)
                .write(thread);
        }
        Ok(())
    }

    fn push(&mut self, operation: Operation) {
        if !operation.changes.is_empty() || operation.flush.is_some() || operation.injected.is_some() {
            self.recording.events.push(Event::Operation(operation));
        }
    }

    /// Returns the pages that were written.
    fn record_write(
        &mut self,
        write: Operation,
        inode: Inode,
        offset: Option<u64>,
        len: u64,
    ) -> Result<Range<u64>, Refusal> {
        let (details, pages, changes) = match offset {
            _ if len == 0 => return Ok(0..0),
            Some(offset) => {
                let pages = page_range(offset..offset + len);
                (format!(", {len} bytes at {offset}"), pages.clone(), self.mirror.read_written(inode, pages)?)
            }
            None => {
                let mut changes = self.mirror.read_written(inode, self.mirror.changed_pages(inode)?)?;
                changes.extend(self.mirror.read_size(inode)?);
                (format!(", {len} bytes"), ALL_PAGES, changes)
            }
        };
        self.push(Operation { details, changes, ..write });
        Ok(pages)
    }

    /// Returns false if the call must fail.
    fn record_sync(
        &mut self,
        call: &'static str,
        inode: Inode,
        pages: Range<u64>,
        is_data_only: bool,
    ) -> bool {
        let is_target = self.fault == Some(Fault::FailedSync(self.recording.sync_count));
        self.recording.sync_count += 1;
        // An error in a folder's fsync means that the journal has failed, after which nothing becomes durable.
        self.has_failed_journal |= is_target && matches!(inode, Inode::Folder(_));
        let fails = is_target || self.has_failed_journal;
        let flush =
            Some(if fails { Flush::Failed(inode, pages) } else { Flush::One { inode, pages, is_data_only } });
        self.push(Operation {
            flush,
            injected: fails.then_some("EIO"),
            ..Operation::new(call, Some(inode), self.mirror.path(inode))
        });
        !fails
    }

    fn record_resize(&mut self, call: &'static str, inode: Inode) -> Result<(), Refusal> {
        let changes = Vec::from_iter(self.mirror.read_size(inode)?);
        let size = self.mirror.size(inode);
        if call == "truncate" && !changes.is_empty() {
            self.reserved_ends.entry(inode).and_modify(|end| *end = size.min(*end));
        }
        let details = format!(" to {size} bytes");
        self.push(Operation {
            details,
            changes,
            ..Operation::new(call, Some(inode), self.mirror.path(inode))
        });
        Ok(())
    }

    fn record_names(&mut self, call: &'static str) -> Result<(), Refusal> {
        let names = self.mirror.read_names()?;
        if let Some((first_name, _)) = names.first() {
            let inode = names.iter().find_map(|(_, inode)| *inode);
            let path = self.mirror.name_path(first_name);
            // One call changes one name, or two if it is a rename.
            if names.len() > 1 + usize::from(call == "rename") {
                return Err(unseen_change(&path));
            }
            let details = names
                .get(1)
                .map(|(name, _)| format!(" to {}", self.mirror.name_path(name)))
                .unwrap_or_default();
            self.push(Operation {
                details,
                changes: vec![Change::Names(names)],
                ..Operation::new(call, inode, path)
            });
        }
        // `truncate` and `O_TRUNC` name their file by a path, so any file may be the one.
        if matches!(call, "create" | "truncate") {
            self.mirror
                .named_files()
                .into_iter()
                .try_for_each(|inode| self.record_resize("truncate", inode))?;
        }
        Ok(())
    }

    fn read_mapped_files(&mut self) -> Result<(), Refusal> {
        for inode in self.mapped_files.clone() {
            let changes = self.mirror.read_written(inode, self.mirror.changed_pages(inode)?)?;
            let details = " through mmap".to_owned();
            self.push(Operation {
                details,
                changes,
                ..Operation::new("write", Some(inode), self.mirror.path(inode))
            });
        }
        Ok(())
    }
}

/// Gives a call an invalid descriptor, so that it has no effect.
fn prevent(file: Descriptor, arguments: &mut [u64; 6], inode: Inode, call: &'static str) -> Effect {
    arguments[file.argument] = u64::MAX;
    Effect::NoSpace(inode, call)
}
