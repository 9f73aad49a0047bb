//! A fingerprint that ties a shard or checkpoint to its campaign and to one version of the system
//! under test.
//!
//! File checksums detect every edit, but only in files that the command line names. The digests of a
//! few reference runs (short runs with fixed seeds) detect a code change in any file, but only if the
//! change affects those runs. The fingerprint therefore includes both.

use crate::encoding::big_numbers::{DecimalString, Digest};
use crate::subject::Subject;
use crate::text::format::printable;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The fingerprint of a campaign and its system under test.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// The requested seed ranges, as (first, last). A campaign with a time limit may stop before it
    /// reaches the last seed.
    seeds: Vec<(DecimalString, DecimalString)>,
    /// The version of Whitewater.
    version: String,
    /// The checksum of the Whitewater executable, into which every Rust system under test is linked.
    build: Option<u32>,
    /// The checksums of the files of an external program.
    files: BTreeMap<String, u32>,
    /// The combined digest of a few reference runs, which fingerprints the behaviour of the system under
    /// test. `None` if those runs have not finished.
    behaviour: Option<Digest>,
}

impl Identity {
    /// Creates the fingerprint of a campaign over `subjects`. Add the digest of the reference runs with
    /// [`Self::with_behaviour_digest`].
    #[must_use]
    pub fn new(
        subjects: &[Subject],
        executable_checksum: Option<u32>,
        file_checksums: BTreeMap<String, u32>,
    ) -> Self {
        let seed_ranges = subjects.iter().flat_map(|subject| subject.seeds.parts());
        let seeds =
            seed_ranges.map(|range| (DecimalString(range.first()), DecimalString(range.last()))).collect();
        Self {
            seeds,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            build: executable_checksum,
            files: file_checksums,
            behaviour: None,
        }
    }

    /// Adds the combined digest of the reference runs, which fingerprints the system's behaviour.
    #[must_use]
    pub fn with_behaviour_digest(self, digest: Option<u64>) -> Self {
        Self { behaviour: digest.map(Digest), ..self }
    }

    /// Returns the reason why results with these two fingerprints must not be merged, or `None` if
    /// merging is allowed.
    #[must_use]
    pub fn conflict(&self, other: &Self) -> Option<String> {
        let changed_file = self
            .files
            .iter()
            .find(|(name, crc)| other.files.get(*name).is_some_and(|other_crc| other_crc != *crc));
        if self.seeds != other.seeds {
            Some("the seeds differ".to_owned())
        } else if self.version != other.version {
            Some(format!("the versions of Whitewater differ ({} and {})", self.version, other.version))
        } else if let Some((file, _)) = changed_file {
            Some(format!("the program's file {} differs", printable(file)))
        } else if self
            .behaviour
            .zip(other.behaviour)
            .is_some_and(|(digest, other_digest)| digest != other_digest)
        {
            Some(
                "the same seeds give different runs, so the system has changed or is nondeterministic"
                    .to_owned(),
            )
        } else {
            None
        }
    }

    /// For two fingerprints that do not conflict, returns the reason why they still do not prove that the
    /// same system was tested. Returns `None` if they do prove it.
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

    /// Returns a file of the external program that has changed since this fingerprint was created.
    /// `checksum_of` returns the current checksum of a file, or `None` if the file does not exist.
    pub fn changed_file(&self, checksum_of: impl Fn(&str) -> Option<u32>) -> Option<&str> {
        let changed_file = self
            .files
            .iter()
            .find(|(name, crc)| checksum_of(name).is_some_and(|current_crc| current_crc != **crc));
        changed_file.map(|(name, _)| name.as_str())
    }

    /// Merges another shard's fingerprint into this one, so that later shards are compared with both.
    /// Adds its file checksums and, if this one has none, its digest of the reference runs.
    pub(crate) fn merge(&mut self, other: Self) {
        self.behaviour = self.behaviour.or(other.behaviour);
        self.files.extend(other.files);
    }
}
