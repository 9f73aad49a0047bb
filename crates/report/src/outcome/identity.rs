//! A fingerprint that ties a shard or checkpoint to its campaign and to one version of the system
//! under test.
//!
//! File checksums detect any edit, but only in files that can be found from the command line. The
//! digests of a few reference runs detect a change anywhere, but only if it affects those runs. An
//! identity therefore includes both.

use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::subject::Subject;
use crate::text::format::printable;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The fingerprint of a campaign and its system under test.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// The requested seeds of each scenario. A campaign with a time limit may end before the last.
    seeds: Vec<(DecimalString, DecimalString)>,
    /// The version of Whitewater.
    version: String,
    /// The checksum of the executable, which contains every system written in Rust.
    build: Option<u32>,
    /// The checksums of the files of an external program.
    files: BTreeMap<String, u32>,
    /// The combined digest of the reference runs, if they have finished.
    behaviour: Option<Digest>,
}

impl Identity {
    /// The identity of a campaign over these scenarios, before its reference runs.
    #[must_use]
    pub fn new(subjects: &[Subject], build: Option<u32>, files: BTreeMap<String, u32>) -> Self {
        let ranges = subjects.iter().flat_map(|subject| subject.seeds.parts());
        let seeds = ranges.map(|range| (DecimalString(range.first()), DecimalString(range.last()))).collect();
        Self { seeds, version: env!("CARGO_PKG_VERSION").to_owned(), build, files, behaviour: None }
    }

    /// Adds the digest of the reference runs.
    #[must_use]
    pub fn with_behaviour(self, digest: Option<u64>) -> Self {
        Self { behaviour: digest.map(Digest), ..self }
    }

    /// Returns why results with these two identities must not be merged, or `None` if they may be.
    #[must_use]
    pub fn conflict(&self, other: &Self) -> Option<String> {
        let changed = self
            .files
            .iter()
            .find(|(name, crc)| other.files.get(*name).is_some_and(|other_value| other_value != *crc));
        if self.seeds != other.seeds {
            Some("the seeds differ".to_owned())
        } else if self.version != other.version {
            Some(format!("the versions of Whitewater differ ({} and {})", self.version, other.version))
        } else if let Some((file, _)) = changed {
            Some(format!("the program's file {} differs", printable(file)))
        } else if self.behaviour.zip(other.behaviour).is_some_and(|(value, other_value)| value != other_value)
        {
            Some(
                "the same seeds give different runs, so the system has changed or is nondeterministic"
                    .to_owned(),
            )
        } else {
            None
        }
    }

    /// Returns why two non-conflicting identities cannot be verified to be of the same system, or `None`
    /// if they can.
    #[must_use]
    pub fn unverified_reason(&self, other: &Self) -> Option<&'static str> {
        if self.build.is_none() || self.build != other.build {
            Some("the builds of the executable differ")
        } else if self.behaviour.is_none() || other.behaviour.is_none() {
            Some("the reference runs did not finish")
        } else {
            None
        }
    }

    /// Returns a program file whose checksum has changed since this identity was created. `checksum`
    /// returns a file's current checksum, if it exists.
    pub fn changed_file(&self, checksum: impl Fn(&str) -> Option<u32>) -> Option<&str> {
        let changed =
            self.files.iter().find(|(name, crc)| checksum(name).is_some_and(|current| current != **crc));
        changed.map(|(name, _)| name.as_str())
    }

    /// Fills in missing values from `other`, so that later identities are compared with both.
    pub(crate) fn merge(&mut self, other: Self) {
        self.behaviour = self.behaviour.or(other.behaviour);
        self.files.extend(other.files);
    }
}
