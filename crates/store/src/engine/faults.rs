//! The scenarios in which the disk misbehaves: failed system calls and flipped bits.

use crate::disk::Model;

use crate::disk::image::{Change, Image, Inode, PAGE_BYTES, PageData, display_path};
use crate::engine::explore::{CrashState, Explorer, Stop};
use crate::engine::failure::Flip;
use crate::engine::host::Fault;
use crate::engine::script::{Scenario, Step};
use crate::engine::session::{Crash, Session};
use std::sync::Arc;

/// The size of the entry that follows a workload whose files get a flipped bit.
const LAST_ENTRY_BYTES: u32 = 8;

impl Explorer<'_> {
    /// Repeats a session with one failing call each time, and crashes it after that call.
    pub(crate) fn inject_errors(&mut self, plain_session: &Arc<Session>) -> Result<(), Stop> {
        // Torn writes are left to the other scenarios.
        let strongest = self.effort.strongest_model.min(Model::InOrder);
        self.crash_everywhere(plain_session, strongest)?;
        let (recording, max_calls) = (&plain_session.recording, self.effort.faults);
        if self.script.scenario == Scenario::FailedFsync {
            return self.fail_calls(
                plain_session,
                Fault::FailedSync,
                (recording.sync_count, max_calls),
                strongest,
            );
        }
        let full_disk = if self.script.brief_full_disk { Fault::BriefFullDisk } else { Fault::FullDisk };
        self.fail_calls(plain_session, full_disk, (recording.allocation_count, max_calls), strongest)?;
        // A store has far fewer kinds of renames than of writes.
        self.fail_calls(
            plain_session,
            Fault::FailedRename,
            (recording.rename_count, max_calls / 3),
            strongest,
        )
    }

    fn fail_calls(
        &mut self,
        plain_session: &Session,
        fault_at: fn(usize) -> Fault,
        (call_count, max_calls): (usize, usize),
        strongest: Model,
    ) -> Result<(), Stop> {
        let mut calls = Vec::from_iter((0..call_count).rev());
        let (steps, max_calls) = match plain_session.restart {
            Some(_) => (self.script.later_steps.clone(), max_calls.div_ceil(2)),
            None => (self.script.steps.clone(), max_calls),
        };
        while calls.len() > max_calls {
            // A script that is being shrunk ends soon after its fault, so the last calls are kept.
            let drawn =
                self.effort.last_steps.is_none().then(|| self.random.below(calls.len() as u64) as usize);
            calls.remove(drawn.unwrap_or(calls.len() - 1));
        }
        for fault in calls.into_iter().map(fault_at) {
            let session = self.record(&steps, plain_session.restart.clone(), Some(fault))?;
            // With threads, this recording may have fewer calls than the first.
            if session.fault_event().is_some() && session.has_expected_start() {
                *match fault {
                    Fault::FailedSync(_) => &mut self.evidence.failed_fsyncs,
                    Fault::FullDisk(_) | Fault::BriefFullDisk(_) => &mut self.evidence.full_disks,
                    Fault::FailedRename(_) => &mut self.evidence.failed_renames,
                } += 1;
                self.crash_everywhere(&session, strongest)?;
            }
        }
        Ok(())
    }

    /// Flips one bit at a time in the files of a closed store.
    ///
    /// Damage to the last write looks like a crash during it, so the store may drop that write. The workload
    /// therefore ends with an extra one, and only a flip in the bytes that it changed may lose it.
    pub(crate) fn flip_bits(&mut self) -> Result<(), Stop> {
        let last_write =
            [Step::Sync, Step::Term { skip: 0 }, Step::Append { sizes: vec![LAST_ENTRY_BYTES] }, Step::Sync];
        let session = self.record(&[&self.script.steps[..], &last_write].concat(), None, None)?;
        let synced_steps = self.script.steps.len() + 1;
        let before_last_write = session.points().rfind(|point| session.steps_at(*point) <= synced_steps);
        let (crash, earlier_crash) =
            (Crash::kill(session.end()), Crash::kill(before_last_write.unwrap_or(session.end())));
        let (image, earlier_image) = (session.image(&crash), session.image(&earlier_crash));
        if !self.check_end(&session)? {
            return Ok(());
        }
        let files = files_with_data(&image);
        for _ in 0..if files.is_empty() { 0 } else { self.effort.flips } {
            let (path, inode, pages) = &files[self.random.below(files.len() as u64) as usize];
            let (page_offset, page) = pages[self.random.below(pages.len() as u64) as usize];
            let (position, bit) =
                (self.random.below(page.bytes().len() as u64) as usize, self.random.below(8) as u8);
            let (number, mut bytes, mut flipped_image) =
                (page_offset / PAGE_BYTES, page.bytes().to_vec(), image.clone());
            let earlier_byte = earlier_image.page(*inode, number).and_then(|page| page.bytes().get(position));
            let mut expectation = session.expectation(crash.point);
            if earlier_byte != Some(&bytes[position])
                || is_overwritten(&earlier_image, &image, *inode, number)
            {
                expectation.oldest = session.expectation(earlier_crash.point).oldest;
            }
            bytes[position] ^= 1 << bit;
            flipped_image.apply(&Change::Data(*inode, number, PageData::new(&bytes)));
            let flip = Some(Flip { path: display_path(path), offset: page_offset + position as u64, bit });
            self.evidence.flipped_bits += 1;
            self.check(
                &session,
                CrashState { crash: crash.clone(), image: flipped_image, flip, expectation },
            )?;
        }
        Ok(())
    }
}

/// Returns true if a page was rewritten rather than extended. Its unchanged bytes may then be new data too.
fn is_overwritten(earlier: &Image, later: &Image, inode: Inode, number: u64) -> bool {
    let pages = earlier.page(inode, number).zip(later.page(inode, number));
    pages.is_some_and(|(earlier, later)| !later.bytes().starts_with(earlier.bytes()))
}

/// A file's path, and those of its pages that are not all zeros, with their offsets.
type FileData<'a> = (String, Inode, Vec<(u64, &'a PageData)>);

fn files_with_data(image: &Image) -> Vec<FileData<'_>> {
    let with_pages = |(path, inode)| Some((path, inode, Vec::from_iter(image.files.get(&inode)?.data())));
    image.paths().into_iter().filter_map(with_pages).filter(|(_, _, pages)| !pages.is_empty()).collect()
}
