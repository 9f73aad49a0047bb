//! The changes to a folder in order, each with the event that made it durable.

use crate::disk::Model;
use crate::disk::image::{Change, Image, Inode, PageData};
use std::ops::Range;

/// The event number of something that has not happened.
const NEVER: usize = usize::MAX;

/// A call that makes changes durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flush {
    /// `sync` or `syncfs`.
    All,
    /// A sync of one file or folder.
    One {
        /// The file or folder.
        inode: Inode,
        /// The numbers of the pages that it covers.
        pages: Range<u64>,
        /// Whether it skips metadata that is not needed to read the data, as `fdatasync` does.
        is_data_only: bool,
    },
    /// A sync that returned an error. Linux then marks the pages as clean, so no later sync writes them.
    Failed(Inode, Range<u64>),
}

#[derive(Clone, Debug)]
pub(crate) struct TimedChange {
    pub(crate) change: Change,
    /// The event that made the change.
    pub(crate) event: usize,
    /// For a page: a mask of the sectors that differ from its previous version.
    pub(crate) changed_sectors: u8,
    /// For a page: whether it had no block yet. Allocating one needs a journal commit.
    needs_block: bool,
    /// The event that made it durable on a file system with an ordered journal.
    journaled_at: usize,
    /// The event that made it durable on any POSIX file system.
    synced_at: usize,
    /// For a page: whether an fsync failed to write it.
    pub(crate) has_failed: bool,
}

impl TimedChange {
    /// Returns true if the change survives any crash after the first `point` events.
    pub(crate) fn is_durable(&self, point: usize, model: Model) -> bool {
        point > if model == Model::Posix { self.synced_at } else { self.journaled_at }
    }

    /// Returns true if the journal keeps the change in order with others of its kind.
    pub(crate) fn is_ordered(&self) -> bool {
        matches!(self.change, Change::Names(_) | Change::Resize(..))
    }

    /// Returns false for a page that was written with the content that it had, as when a file is filled with zeros.
    pub(crate) fn is_visible(&self) -> bool {
        self.page_id().is_none() || self.changed_sectors != 0
    }

    pub(crate) fn page_id(&self) -> Option<(Inode, u64)> {
        if let Change::Data(inode, number, _) = self.change { Some((inode, number)) } else { None }
    }

    pub(crate) fn file(&self) -> Option<Inode> {
        self.change.inode().filter(|_| !matches!(self.change, Change::Names(_)))
    }

    /// Returns whether POSIX says that the flush covers this change, and whether the journal must be
    /// committed up to it.
    fn effect_of(&self, flush: &Flush) -> (bool, bool) {
        match (flush, &self.change) {
            (Flush::All, _) => (true, true),
            (Flush::Failed(..), _) => (false, false),
            (Flush::One { inode, is_data_only, .. }, Change::Names(names)) => {
                let is_in_folder = names.iter().any(|((folder, _), _)| folder == inode);
                // Giving a file a name changes its inode, so a full fsync of the file commits that too.
                let names_file = names.iter().any(|(_, target)| *target == Some(*inode));
                (is_in_folder, is_in_folder || (names_file && !is_data_only))
            }
            (Flush::One { inode, .. }, Change::Resize(file, _) | Change::Grow(file, _)) => {
                (file == inode, file == inode)
            }
            (Flush::One { inode, pages, .. }, Change::Data(file, number, _)) => {
                let is_covered = file == inode && pages.contains(number);
                // An overwrite changes at most the file's times. Within one tick of the kernel's clock it does not even
                // change those, so a full fsync need not commit the journal either.
                (is_covered, is_covered && self.needs_block)
            }
        }
    }
}

/// What was on the disk at boot, and all changes since.
#[derive(Clone, Debug)]
pub(crate) struct Timeline {
    pub(super) boot_image: Image,
    pub(crate) changes: Vec<TimedChange>,
    /// The content that processes see.
    current: Image,
}

impl Timeline {
    pub(crate) fn new(boot_image: Image) -> Self {
        Self { current: boot_image.clone(), boot_image, changes: Vec::new() }
    }

    /// The timeline after the first `point` events. Unsynced changes stay unsynced.
    pub(crate) fn until(&self, point: usize) -> Self {
        let mut timeline = Self::new(self.boot_image.clone());
        let forget_later = |event| if event < point { event } else { NEVER };
        for timed in self.changes.iter().take_while(|timed| timed.event < point) {
            timeline.current.apply(&timed.change);
            let (journaled_at, synced_at) = (forget_later(timed.journaled_at), forget_later(timed.synced_at));
            timeline.changes.push(TimedChange { journaled_at, synced_at, ..timed.clone() });
        }
        timeline
    }

    pub(crate) fn size_of(&self, inode: Inode) -> u64 {
        self.current.files.get(&inode).map_or(0, |file| file.size)
    }

    pub(crate) fn push(&mut self, change: Change, event: usize) {
        let (changed_sectors, needs_block) = if let Change::Data(inode, number, page) = &change {
            let old_page = self.current.page(*inode, *number);
            (page.changed_sectors(old_page.unwrap_or(&PageData::default())), old_page.is_none())
        } else {
            (0, false)
        };
        self.current.apply(&change);
        self.changes.push(TimedChange {
            change,
            event,
            changed_sectors,
            needs_block,
            journaled_at: NEVER,
            synced_at: NEVER,
            has_failed: false,
        });
    }

    pub(crate) fn flush(&mut self, flush: &Flush, event: usize) {
        let mut committed_count = 0;
        for (position, timed) in self.changes.iter_mut().enumerate().filter(|(_, timed)| !timed.has_failed) {
            if let (Flush::Failed(inode, pages), Some((file, number))) = (flush, timed.page_id()) {
                timed.has_failed = file == *inode && pages.contains(&number) && timed.synced_at == NEVER;
            }
            let (is_covered, commits_journal) = timed.effect_of(flush);
            if is_covered {
                timed.synced_at = timed.synced_at.min(event);
                timed.journaled_at = timed.journaled_at.min(event);
            }
            if commits_journal {
                committed_count = position + 1;
            }
        }
        for timed in self.changes[..committed_count].iter_mut().filter(|timed| timed.is_ordered()) {
            timed.journaled_at = timed.journaled_at.min(event);
        }
    }
}
