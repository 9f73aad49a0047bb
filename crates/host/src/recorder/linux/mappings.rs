//! Finds the writes that a program makes through shared mappings, which need no system call.

use super::mirror::{Mirror, Refusal};
use super::procfs::{self, Mapping};
use nix::unistd::Pid;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use whitewater_store::internal::{Inode, Operation, PAGE_BYTES};

/// The limits for one request that runs an instruction at a time.
const MAX_INSTRUCTIONS: u64 = 100_000;
const MAX_STEPPED_WRITES: usize = 100;

#[derive(Default)]
pub(super) struct Mappings {
    /// Whether any of the store's files was mapped as shared, even if only for reading.
    pub(super) is_used: bool,
    /// The files that the store can change without a system call.
    writable_files: BTreeSet<Inode>,
    /// The pages that were changed in that way since their last sync.
    dirty_pages: BTreeSet<(Inode, u64)>,
    /// Those whose sync has failed, and whether their file has been mapped again since.
    failed_pages: BTreeMap<(Inode, u64), bool>,
    /// The pages that are compared after every instruction.
    watched_pages: Vec<(Inode, u64)>,
    instructions: u64,
    stepped_writes: usize,
}

impl Mappings {
    pub(super) fn add(&mut self, inode: Inode, is_writable: bool) {
        self.is_used = true;
        if is_writable {
            self.writable_files.insert(inode);
            self.failed_pages
                .range_mut((inode, 0)..(inode, u64::MAX))
                .for_each(|(_, is_mapped_again)| *is_mapped_again = true);
        }
    }

    /// The writes since the previous look.
    pub(super) fn read(&mut self, mirror: &mut Mirror) -> Result<Vec<Operation>, Refusal> {
        let files = self.writable_files.clone().into_iter();
        files.map(|inode| self.write(inode, mirror.changed_pages(inode)?, mirror)).collect()
    }

    fn write(&mut self, inode: Inode, pages: Vec<u64>, mirror: &mut Mirror) -> Result<Operation, Refusal> {
        for number in &pages {
            self.dirty_pages.insert((inode, *number));
            self.failed_pages.remove(&(inode, *number));
        }
        Ok(Operation::mapped_write(inode, mirror.path(inode), mirror.read_written(inode, pages)?))
    }

    pub(super) fn note_sync(&mut self, inode: Inode, pages: &Range<u64>, has_failed: bool) {
        for page in Vec::from_iter(self.dirty_pages.range((inode, pages.start)..(inode, pages.end)).copied())
        {
            self.dirty_pages.remove(&page);
            self.failed_pages.extend(has_failed.then_some((page, false)));
        }
    }

    /// The addresses at which the program has written to a file. A failing sync removes them from the page table.
    pub(super) fn dirty_addresses(&self, thread: Pid, inode: Inode, mirror: &Mirror) -> Option<Range<u64>> {
        let (_, number) = self.dirty_pages.iter().find(|(file, _)| *file == inode)?;
        let mut mappings = mappings_of(thread, inode, mirror).into_iter();
        Some(mappings.find(|mapping| mapping.address_of(number * PAGE_BYTES).is_some())?.addresses)
    }

    /// Storing the same bytes again makes a failed page dirty, but changes nothing that a comparison could find. So
    /// a page counts as written if it has returned to the page table.
    pub(super) fn read_rewritten(
        &mut self,
        thread: Pid,
        inode: Inode,
        mirror: &mut Mirror,
    ) -> Result<Option<Operation>, Refusal> {
        if self.failed_pages.is_empty() {
            return Ok(None);
        }
        let (mappings, mut pages) = (mappings_of(thread, inode, mirror), Vec::new());
        let page_count = mirror.size(inode).div_ceil(PAGE_BYTES);
        for (&(_, number), &is_mapped_again) in self.failed_pages.range((inode, 0)..(inode, page_count)) {
            let addresses =
                Vec::from_iter(mappings.iter().filter_map(|mapping| mapping.address_of(number * PAGE_BYTES)));
            // A mapping that is already gone has left no evidence against the store.
            let is_unknown = addresses.is_empty() && is_mapped_again;
            if is_unknown
                || addresses
                    .into_iter()
                    .any(|address| procfs::is_in_page_table(thread, address) != Some(false))
            {
                pages.push(number);
            }
        }
        self.write(inode, pages, mirror).map(Some)
    }

    pub(super) fn watch(&mut self, pages: &[(Inode, u64)]) {
        (self.watched_pages, self.instructions, self.stepped_writes) = (pages.to_vec(), 0, 0);
    }

    /// Returns true if the program must stop after each instruction.
    pub(super) fn is_stepping(&self) -> bool {
        self.watched_pages.iter().any(|(inode, _)| self.writable_files.contains(inode))
            && self.instructions < MAX_INSTRUCTIONS
            && self.stepped_writes < MAX_STEPPED_WRITES
    }

    /// Returns true if the last instruction has changed a watched page.
    pub(super) fn note_instruction(&mut self, mirror: &Mirror) -> Result<bool, Refusal> {
        self.instructions += 1;
        for (inode, number) in &self.watched_pages {
            if self.writable_files.contains(inode) && mirror.has_changed(*inode, *number)? {
                self.stepped_writes += 1;
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn file_of(mapping: &Mapping, mirror: &Mirror) -> Option<Inode> {
    mirror.inode_with_number(mapping.inode_number).filter(|_| mirror.contains_path(&mapping.path))
}

fn mappings_of(thread: Pid, inode: Inode, mirror: &Mirror) -> Vec<Mapping> {
    procfs::shared_mappings(thread)
        .into_iter()
        .filter(|mapping| file_of(mapping, mirror) == Some(inode))
        .collect()
}

/// Returns the store's file that an address maps, and the offset in it.
pub(super) fn find_mapping(thread: Pid, address: u64, mirror: &Mirror) -> Option<(Inode, u64)> {
    let mapping =
        procfs::shared_mappings(thread).into_iter().find(|mapping| mapping.addresses.contains(&address))?;
    Some((file_of(&mapping, mirror)?, mapping.offset + (address - mapping.addresses.start)))
}
