//! Turns the system calls of one recording into operations, and injects errors into them.

use super::calls::{Call, Descriptor, Offset, Write};
use super::mappings::{Mappings, find_mapping};
use super::mirror::{Mirror, Refusal, page_range, unseen_change};
use super::patch::Patch;
use super::procfs::{self, FileId, file_id};
use super::registers::Registers;
use nix::libc;
use nix::unistd::Pid;
use std::collections::BTreeMap;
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

/// A call on the store's files that has begun.
pub(super) struct PendingCall {
    effect: Effect,
    patch: Patch,
    /// Whether it is a sync by another thread than the one that wrote last.
    pub(super) is_background_sync: bool,
}

/// What to read once a call has succeeded.
enum Effect {
    Write {
        inode: Inode,
        offset: Option<u64>,
        is_synchronous: bool,
        is_cut_short: bool,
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
    /// The call was prevented, and returns this error number.
    Denied(i32),
}

pub(super) struct Session {
    mirror: Mirror,
    recording: Recording,
    fault: Option<Fault>,
    output_pipe: FileId,
    /// The number of events at the program's last output. A response is noted only after it has been read, and
    /// a background thread may have synced by then.
    events_at_output: Option<usize>,
    mappings: Mappings,
    last_writer: Option<Pid>,
    /// For each file, the offset up to which `fallocate` has reserved space.
    reserved_ends: BTreeMap<Inode, u64>,
    has_failed_journal: bool,
    /// Whether an overwrite needs space too.
    is_copy_on_write: bool,
    /// Whether a brief full disk has had its one error.
    has_space_again: bool,
}

impl Session {
    pub(super) fn new(
        root: &Path,
        image: &Image,
        fault: Option<Fault>,
        output_pipe: FileId,
    ) -> Result<Self, Refusal> {
        let (recording, events_at_output, mappings) = Default::default();
        let mirror = Mirror::new(root, image)?;
        Ok(Self {
            mirror,
            recording,
            fault,
            output_pipe,
            events_at_output,
            mappings,
            reserved_ends: image.reserved_ends.clone(),
            has_failed_journal: false,
            is_copy_on_write: false,
            has_space_again: false,
            last_writer: None,
        })
    }

    pub(super) fn fill_disk(&mut self, good_writes: usize, is_brief: bool) {
        let full_disk = if is_brief { Fault::BriefFullDisk } else { Fault::FullDisk };
        self.fault = Some(full_disk(self.recording.allocation_count + good_writes));
        (self.is_copy_on_write, self.has_space_again) = (true, false);
    }

    pub(super) fn note_response(&mut self) {
        let position = self.events_at_output.take().unwrap_or(self.recording.events.len());
        self.recording.events.insert(position, Event::Response);
    }

    pub(super) fn watch(&mut self, pages: &[(Inode, u64)]) {
        self.mappings.watch(pages);
    }

    pub(super) fn is_stepping(&self) -> bool {
        self.mappings.is_stepping()
    }

    pub(super) fn note_instruction(&mut self) -> Result<(), Refusal> {
        self.recording.stepped_instructions += 1;
        if self.mappings.note_instruction(&self.mirror)? { self.read_mapped_files() } else { Ok(()) }
    }

    /// Returns true if a call need not wait for the one that is running. That one may in turn be waiting for it, as
    /// `splice` waits for the writer of its pipe.
    pub(super) fn can_overlap(&self, thread: Pid, call: Call) -> bool {
        let Call::Write(Write { file, .. }) = call else { return matches!(call, Call::Unprotect { .. }) };
        procfs::descriptor_metadata(thread, file)
            .is_ok_and(|metadata| !metadata.is_file() && file_id(&metadata) != self.output_pipe)
    }

    pub(super) fn finish(mut self, has_closed: bool) -> Result<Recording, Refusal> {
        // The store may have failed only because it has no fallback.
        if let Some(name) = self.recording.denied.first().filter(|_| !has_closed && self.fault.is_none()) {
            return Err(cannot_follow(name));
        }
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
        let mut patch = Patch::new(thread, registers);
        let Some(effect) = self.effect_of(call, &mut patch)? else { return Ok(None) };
        self.read_mapped_files()?;
        if let Effect::Sync { inode, .. } = effect {
            self.mappings
                .read_rewritten(thread, inode, &mut self.mirror)?
                .into_iter()
                .for_each(|write| self.push(write));
            if self.next_sync_fails()
                && let Some(addresses) = self.mappings.dirty_addresses(thread, inode, &self.mirror)
            {
                patch.unload_pages(addresses);
            }
        } else if matches!(effect, Effect::NoSpace(..) | Effect::Denied(_)) {
            patch.prevent();
        }
        patch.apply();
        let is_background_sync =
            matches!(effect, Effect::Sync { .. }) && self.last_writer.is_some_and(|writer| writer != thread);
        Ok(Some(PendingCall { effect, patch, is_background_sync }))
    }

    fn effect_of(&mut self, call: Call, patch: &mut Patch) -> Result<Option<Effect>, Refusal> {
        let thread = patch.thread;
        Ok(match call {
            Call::Write(write) => {
                let inode =
                    self.find_file(thread, write.file, call)?.filter(|inode| matches!(inode, Inode::File(_)));
                inode.map(|inode| self.write_effect(inode, write, patch))
            }
            Call::Truncate(file) => {
                self.find_file(thread, file, call)?.map(|inode| Effect::Resize(inode, "truncate"))
            }
            Call::Allocate(file, end) => self.find_file(thread, file, call)?.map(|inode| {
                if end > self.reserved_end(inode) && self.count_allocation().is_some() {
                    return Effect::NoSpace(inode, "fallocate");
                }
                self.reserve(inode, end.max(self.reserved_end(inode)));
                Effect::Resize(inode, "fallocate")
            }),
            Call::Path(name) => Some(Effect::Path(name)),
            Call::NewName { call, base, address } => {
                Some(self.name_effect(call, procfs::parent_folder(thread, base, address)))
            }
            Call::Sync { file, is_data_only } => self.find_file(thread, file, call)?.map(|inode| {
                let call = if is_data_only { "fdatasync" } else { "fsync" };
                Effect::Sync { call, inode, pages: ALL_PAGES, is_data_only }
            }),
            Call::SyncMapping { address, len } => {
                find_mapping(thread, address, &self.mirror).map(|(inode, offset)| {
                    let pages = page_range(offset..offset.saturating_add(len));
                    Effect::Sync { call: "msync", inode, pages, is_data_only: true }
                })
            }
            Call::SyncAll(file) => {
                let is_covered = file.is_none_or(|file| {
                    procfs::descriptor_metadata(thread, file)
                        .is_ok_and(|metadata| self.mirror.is_on_device(file_id(&metadata).0))
                });
                (is_covered && !self.has_failed_journal).then_some(Effect::SyncAll)
            }
            Call::Writeback(file) => self.find_file(thread, file, call)?.map(Effect::Writeback),
            Call::Map { file, is_writable } => {
                self.find_file(thread, file, call)?
                    .into_iter()
                    .for_each(|inode| self.mappings.add(inode, is_writable));
                None
            }
            Call::Unprotect { address } => {
                // Every new thread makes this call for its stack, and listing the mappings is slow.
                if self.mappings.is_used
                    && let Some((inode, _)) = find_mapping(thread, address, &self.mirror)
                {
                    self.mappings.add(inode, true);
                }
                None
            }
            Call::Unsupported(_, Some(file)) | Call::Optional(_, Some(file))
                if self.find_file(thread, file, call)?.is_none() =>
            {
                None
            }
            Call::Unsupported(name, _) => return Err(cannot_follow(name)),
            Call::Optional(name, file) => {
                self.recording.denied.insert(name);
                Some(Effect::Denied(if file.is_some() { libc::EOPNOTSUPP } else { libc::ENOSYS }))
            }
        })
    }

    /// Counts a rename or a link into one of the store's folders, and prevents it if it must fail.
    fn name_effect(&mut self, call: &'static str, folder: Option<FileId>) -> Effect {
        let Some(folder) = folder.and_then(|id| self.mirror.inode(id)) else { return Effect::Path(call) };
        let fails = self.fault == Some(Fault::FailedRename(self.recording.rename_count));
        self.recording.rename_count += 1;
        if fails {
            Effect::NoSpace(folder, if call == "link" { "link in" } else { "rename in" })
        } else {
            Effect::Path(call)
        }
    }

    /// Finds where a write goes, and cuts it short or prevents it if the disk is full.
    fn write_effect(&mut self, inode: Inode, write: Write, patch: &mut Patch) -> Effect {
        self.last_writer = Some(patch.thread);
        let (position, flags) = procfs::position_and_flags(patch.thread, write.file).unwrap_or_default();
        let offset = match write.offset {
            _ if write.appends(flags) => Some(self.mirror.size(inode)),
            Offset::Current => Some(position),
            Offset::At(offset) => Some(offset),
            Offset::Unknown => None,
        };
        let is_synchronous = write.is_synchronous(flags);
        // Linux moves the position only if the whole call succeeds.
        if is_synchronous && write.offset == Offset::Current && self.next_sync_fails() {
            patch.keep_position(position);
        }
        let effect = |is_cut_short| Effect::Write { inode, offset, is_synchronous, is_cut_short };
        let len = patch.byte_count(write.length).unwrap_or(1);
        let bytes = offset.map(|offset| offset..offset.saturating_add(len));
        let Some(bytes) = bytes.filter(|bytes| self.needs_space(inode, bytes)) else { return effect(false) };
        let bytes_in_page = PAGE_BYTES - bytes.start % PAGE_BYTES;
        match self.count_allocation() {
            Some(0) if len > bytes_in_page && patch.cut_short(write.length, bytes_in_page).is_some() => {
                effect(true)
            }
            Some(_) => Effect::NoSpace(inode, "write"),
            None => effect(false),
        }
    }

    /// Returns the store's file or folder behind a descriptor.
    fn find_file(&mut self, thread: Pid, file: Descriptor, call: Call) -> Result<Option<Inode>, Refusal> {
        let Ok(metadata) = procfs::descriptor_metadata(thread, file) else { return Ok(None) };
        if file_id(&metadata) == self.output_pipe && matches!(call, Call::Write(_)) {
            self.read_mapped_files()?;
            self.events_at_output = Some(self.recording.events.len());
        }
        let known_inode = self.mirror.inode(file_id(&metadata));
        if known_inode.is_some() || !metadata.is_file() {
            return Ok(known_inode);
        }
        let descriptor_path = procfs::descriptor_path(thread, file);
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

    fn next_sync_fails(&self) -> bool {
        self.has_failed_journal || self.fault == Some(Fault::FailedSync(self.recording.sync_count))
    }

    fn reserve(&mut self, inode: Inode, end: u64) {
        self.reserved_ends.insert(inode, end);
        self.recording.reservations.push((self.recording.events.len(), inode, end));
    }

    fn reserved_end(&self, inode: Inode) -> u64 {
        self.reserved_ends.get(&inode).copied().unwrap_or(0)
    }

    fn needs_space(&self, inode: Inode, bytes: &Range<u64>) -> bool {
        let fills_hole = || page_range(bytes.clone()).any(|number| !self.mirror.has_page(inode, number));
        !bytes.is_empty()
            && bytes.end > self.reserved_end(inode)
            && (self.is_copy_on_write || bytes.end > self.mirror.size(inode) || fills_hole())
    }

    /// Counts a call that needs space. If the disk is full, returns how many calls have failed before.
    fn count_allocation(&mut self) -> Option<usize> {
        self.recording.allocation_count += 1;
        let Some(Fault::FullDisk(first) | Fault::BriefFullDisk(first)) = self.fault else { return None };
        (self.recording.allocation_count - 1)
            .checked_sub(first)
            .filter(|count| *count < MAX_FULL_DISK_ERRORS && !self.has_space_again)
    }

    /// Records a call after it has run, and sets its result if it must fail.
    pub(super) fn end_call(&mut self, pending: PendingCall, registers: Registers) -> Result<(), Refusal> {
        let PendingCall { effect, patch, .. } = pending;
        let mut result = registers.result();
        let operation = |call, inode| Operation::new(call, Some(inode), self.mirror.path(inode));
        match effect {
            Effect::NoSpace(inode, call) => {
                self.has_space_again = matches!(self.fault, Some(Fault::BriefFullDisk(_)));
                result = (-libc::ENOSPC).into();
                self.push(Operation { injected: Some("ENOSPC"), ..operation(call, inode) });
            }
            Effect::Denied(error) => result = (-error).into(),
            _ if result < 0 => {}
            Effect::Write { inode, offset, is_synchronous, is_cut_short } => {
                let write = Operation {
                    injected: is_cut_short.then_some("cut short: the disk is full"),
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
        patch.undo(registers, result);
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
        let fails = self.next_sync_fails();
        self.recording.sync_count += 1;
        // An error in a folder's fsync means that the journal has failed, after which nothing becomes durable.
        self.has_failed_journal |= fails && matches!(inode, Inode::Folder(_));
        self.mappings.note_sync(inode, &pages, fails);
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
            self.reserve(inode, size.min(self.reserved_end(inode)));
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
        } else if matches!(call, "create" | "truncate") {
            // `truncate` and `O_TRUNC` name their file by a path, so any file may be the one.
            self.mirror
                .named_files()
                .into_iter()
                .try_for_each(|inode| self.record_resize("truncate", inode))?;
        }
        Ok(())
    }

    fn read_mapped_files(&mut self) -> Result<(), Refusal> {
        self.mappings.read(&mut self.mirror)?.into_iter().for_each(|write| self.push(write));
        Ok(())
    }
}

fn cannot_follow(name: &str) -> Refusal {
    Refusal(format!("the store uses {name}, which the recorder cannot follow; turn that off for the test"))
}
