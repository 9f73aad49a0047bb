//! Remembers what a store did with each folder, so that it opens none twice.
//!
//! Folders also count as equal if they differ only in files that the store does not sync, and that no recovery opens,
//! such as a text log for diagnostics.

use crate::disk::image::{Image, Inode};
use crate::engine::expectation::Expectation;
use crate::engine::host::{Aborted, Host};
use crate::engine::recovery::{FollowUp, Recovery};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct Recoveries {
    /// By the fingerprint of the folder, and whether the writes after the recovery rely on a compaction.
    known: BTreeMap<(u64, bool), Arc<Recovery>>,
    /// For each path that was watched, whether any recovery has opened it.
    is_opened: BTreeMap<String, bool>,
}

impl Recoveries {
    fn fingerprint(&self, image: &Image, unsynced: &BTreeMap<String, Inode>) -> u64 {
        image.fingerprint_without(|path| {
            unsynced.contains_key(path) && self.is_opened.get(path) == Some(&false)
        })
    }

    /// Returns the recovery from a folder, and whether the store had to run for it.
    pub(crate) fn get(
        &mut self,
        host: &mut dyn Host,
        (image, unsynced_files): (&Image, &BTreeSet<Inode>),
        expectation: &Expectation<'_>,
        follow_up: FollowUp,
    ) -> Result<(Arc<Recovery>, bool), Aborted> {
        let is_watched = |(path, inode): &(String, Inode)| {
            unsynced_files.contains(inode) && self.is_opened.get(path) != Some(&true)
        };
        let watched = BTreeMap::from_iter(image.paths().into_iter().filter(is_watched));
        let relies_on_compaction = expectation.relies_on_compaction(host.declarations());
        if let Some(recovery) = self.known.get(&(self.fingerprint(image, &watched), relies_on_compaction)) {
            return Ok((Arc::clone(recovery), false));
        }
        host.watch_files(watched.keys().cloned().collect());
        let recovery = Arc::new(Recovery::run(host, image, expectation, follow_up)?);
        let unopened = host.unopened_files();
        let has_passed = recovery.judge(expectation, host.declarations()).is_ok();
        for (path, inode) in &watched {
            // A store may skip an empty file for its size, or fail before it gets to a file.
            let is_evidence = has_passed && image.files.get(inode).is_some_and(|file| file.size > 0);
            if !unopened.contains(path) || is_evidence {
                self.is_opened.insert(path.clone(), !unopened.contains(path));
            }
        }
        self.known.insert((self.fingerprint(image, &watched), relies_on_compaction), Arc::clone(&recovery));
        Ok((recovery, true))
    }
}
