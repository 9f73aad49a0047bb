//! Saves an unfinished state-space search to a checkpoint file, and reads it back.
//!
//! The first line is text and names the format. Little-endian 8-byte numbers follow:
//!
//! 1. the [`SearchIdentity`] and the progress counters;
//! 2. the number of levels in the search tree, and for each level its length and its parent edges;
//! 3. the parent edges of the next level, which is still incomplete;
//! 4. the two sorted tables of state fingerprints.
//!
//! A parent edge takes four bytes for its parent and three for its scheduling choice. The file ends
//! with a CRC-32 of everything after the first line.

use crate::explore::spot_check::behaviour_digest;
use crate::explore::tree::{ParentEdge, StateTree};
use crate::explore::worker::Search;
use crc32fast::Hasher;
use std::io::{BufRead, Error, ErrorKind, Read, Result, Write};
use std::sync::Arc;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_sim::explore::{Choice, ScheduleProgress, fingerprint};

/// The prefix of the first line, common to all format versions.
const MAGIC_PREFIX: &str = "whitewater exploration ";

/// The format version and crate version, which follow [`MAGIC_PREFIX`] on a checkpoint's first line.
const FORMAT_VERSION_LINE: &str = concat!("2, version ", env!("CARGO_PKG_VERSION"), "\n");

/// The progress of an unfinished state-space search, from which the search can be resumed.
#[derive(Clone, Debug)]
pub struct SearchCheckpoint {
    pub(super) tree: Arc<StateTree>,
    /// The states found so far at the next depth of the breadth-first search.
    pub(super) next_level: Vec<ParentEdge>,
    /// The number of states at the deepest complete level whose successors have been explored.
    pub(super) expanded_state_count: u64,
    /// The number of state transitions explored so far.
    pub(super) transition_count: u64,
    pub(super) milestones: ScheduleProgress,
}

/// Identifies the search that a checkpoint belongs to, by hashes of the cluster and search bounds,
/// the system's code, and the system's behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchIdentity {
    parameters_hash: u64,
    code_hash: u64,
    behaviour_hash: u64,
}

impl SearchIdentity {
    /// Computes the identity, running a few hundred random schedules to hash the system's behaviour.
    /// `code_hash` is a hash of whatever else identifies the system's version, such as its files.
    #[must_use]
    pub fn of(search: &Search, code_hash: u64) -> Self {
        let Search { plan, bounds, grain: granularity, .. } = search;
        let parameters_hash = fingerprint(&(format!("{plan:?}"), bounds, format!("{granularity:?}")));
        Self { parameters_hash, code_hash, behaviour_hash: behaviour_digest(search) }
    }

    /// Returns this identity with the names of the waived (unchecked) properties mixed into its hash.
    #[must_use]
    pub fn with_waivers(self, exemptions: &Exemptions) -> Self {
        let waived_names = exemptions.waived_properties().map(Property::name);
        Self {
            parameters_hash: waived_names.fold(self.parameters_hash, |hash, name| fingerprint(&(hash, name))),
            ..self
        }
    }
}

/// Why a checkpoint cannot be trusted, so that its search has to restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CheckpointRejection {
    /// The checkpoint has another format, or was written by another version of Whitewater.
    Version,
    /// The checkpoint is truncated, or its checksum is wrong.
    Damaged,
    /// The code of the system has changed.
    Code,
    /// The system behaves differently on a sample of schedules than when the checkpoint was written.
    Behaviour,
}

impl std::fmt::Display for CheckpointRejection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Version => "the checkpoint is from another version of Whitewater and cannot be verified",
            Self::Damaged => "the checkpoint is damaged",
            Self::Code => "the executable or the program has changed since the checkpoint",
            Self::Behaviour => "the behaviour of the system has changed since the checkpoint",
        })
    }
}

impl std::error::Error for CheckpointRejection {}

impl SearchCheckpoint {
    /// Creates the checkpoint of a search that has not started. `initial_fingerprint` is the hash of
    /// the cluster's initial state.
    pub(super) fn initial(initial_fingerprint: u64) -> Self {
        let tree = Arc::new(StateTree::new(initial_fingerprint));
        Self {
            tree,
            next_level: Vec::new(),
            expanded_state_count: 0,
            transition_count: 0,
            milestones: ScheduleProgress::default(),
        }
    }

    /// Writes a checkpoint for [`SearchCheckpoint::read`].
    ///
    /// # Errors
    ///
    /// If `out` cannot be written.
    pub fn write(&self, search: &Search, out: &mut impl Write) -> Result<()> {
        self.write_for(SearchIdentity::of(search, 0), out)
    }

    /// Reads a checkpoint of the same search. A checkpoint from another version or build silently
    /// restarts the search; use [`SearchCheckpoint::read_for`] to detect that case.
    ///
    /// # Errors
    ///
    /// If `reader` cannot be read, is damaged, or belongs to another search or behaviour.
    pub fn read(search: &Search, reader: &mut impl BufRead) -> Result<Self> {
        Self::read_for(SearchIdentity::of(search, 0), reader)?.or_else(|rejection| match rejection {
            CheckpointRejection::Version | CheckpointRejection::Code => search
                .with_explorer(&Exemptions::default(), |explorer| Self::initial(explorer.fingerprint()))
                .map_err(Error::other),
            CheckpointRejection::Damaged | CheckpointRejection::Behaviour => {
                Err(Error::new(ErrorKind::InvalidData, rejection))
            }
        })
    }

    /// Writes a checkpoint for [`SearchCheckpoint::read_for`].
    ///
    /// # Errors
    ///
    /// If `out` cannot be written.
    pub fn write_for(&self, identity: SearchIdentity, out: &mut impl Write) -> Result<()> {
        write!(out, "{MAGIC_PREFIX}{FORMAT_VERSION_LINE}")?;
        let mut checksum = Hasher::new();
        let mut write_bytes = |bytes: &[u8]| {
            checksum.update(bytes);
            out.write_all(bytes)
        };
        let ScheduleProgress { elections, commits, acknowledged, .. } = self.milestones;
        let header = [
            [identity.parameters_hash, identity.code_hash, identity.behaviour_hash],
            [elections, commits, acknowledged],
            [self.expanded_state_count, self.transition_count, self.tree.levels.len() as u64],
        ];
        header.iter().flatten().try_for_each(|number| write_bytes(&number.to_le_bytes()))?;
        for level in self.tree.levels.iter().chain([&self.next_level]) {
            write_bytes(&(level.len() as u64).to_le_bytes())?;
            for ParentEdge { parent, choice } in level {
                write_bytes(&parent.to_le_bytes())?;
                write_bytes(&choice.to_bytes())?;
            }
        }
        for fingerprints in self.tree.sorted_fingerprints() {
            write_bytes(&(fingerprints.len() as u64).to_le_bytes())?;
            fingerprints.iter().try_for_each(|fingerprint| write_bytes(&fingerprint.to_le_bytes()))?;
        }
        out.write_all(&checksum.finalize().to_le_bytes())
    }

    /// Reads a checkpoint, or returns why the search has to restart.
    ///
    /// # Errors
    ///
    /// Returns an error if `reader` cannot be read, does not contain a checkpoint, or contains a valid
    /// checkpoint of another search. The caller should not overwrite the file in these cases.
    pub fn read_for(
        identity: SearchIdentity,
        reader: &mut impl BufRead,
    ) -> Result<std::result::Result<Self, CheckpointRejection>> {
        let invalid_data = |message: &str| Err(Error::new(ErrorKind::InvalidData, message));
        let mut first_line = Vec::new();
        reader.take(200).read_until(b'\n', &mut first_line)?;
        match first_line.strip_prefix(MAGIC_PREFIX.as_bytes()) {
            None => return invalid_data("this is not a checkpoint of `explore`"),
            Some(format_version) if format_version != FORMAT_VERSION_LINE.as_bytes() => {
                return Ok(Err(CheckpointRejection::Version));
            }
            Some(_) => {}
        }
        match (CheckpointReader { reader, checksum: Hasher::new() }).read_checkpoint() {
            Ok((stored_identity, _)) if stored_identity.code_hash != identity.code_hash => {
                Ok(Err(CheckpointRejection::Code))
            }
            Ok((stored_identity, _)) if stored_identity.parameters_hash != identity.parameters_hash => {
                invalid_data(
                    "this checkpoint is for a different cluster, bounds or system, or has other waivers",
                )
            }
            Ok((stored_identity, _)) if stored_identity.behaviour_hash != identity.behaviour_hash => {
                Ok(Err(CheckpointRejection::Behaviour))
            }
            Ok((_, checkpoint)) => Ok(Ok(checkpoint)),
            Err(error) if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) => {
                Ok(Err(CheckpointRejection::Damaged))
            }
            Err(error) => Err(error),
        }
    }
}

/// Reads the binary part of a checkpoint, and computes its checksum.
struct CheckpointReader<R> {
    reader: R,
    checksum: Hasher,
}

impl<R: BufRead> CheckpointReader<R> {
    fn read_checkpoint(mut self) -> Result<(SearchIdentity, SearchCheckpoint)> {
        let identity = SearchIdentity {
            parameters_hash: self.read_u64()?,
            code_hash: self.read_u64()?,
            behaviour_hash: self.read_u64()?,
        };
        let mut milestones = ScheduleProgress::default();
        for counter in [&mut milestones.elections, &mut milestones.commits, &mut milestones.acknowledged] {
            *counter = self.read_u64()?;
        }
        let (expanded_state_count, transition_count) = (self.read_u64()?, self.read_u64()?);
        let levels = self.read_list(|reader| reader.read_list(Self::read_parent_edge))?;
        let next_level = self.read_list(Self::read_parent_edge)?;
        let (discovered_fingerprints, safety_checked_fingerprints) =
            (self.read_list(Self::read_u64)?, self.read_list(Self::read_u64)?);
        let expected_checksum = self.checksum.clone().finalize();
        if u32::from_le_bytes(self.read_bytes()?) != expected_checksum || !self.reader.fill_buf()?.is_empty()
        {
            return Err(ErrorKind::InvalidData.into());
        }
        let tree =
            Arc::new(StateTree::from_parts(levels, discovered_fingerprints, safety_checked_fingerprints));
        Ok((
            identity,
            SearchCheckpoint { tree, next_level, expanded_state_count, transition_count, milestones },
        ))
    }

    fn read_bytes<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.reader.read_exact(&mut bytes)?;
        self.checksum.update(&bytes);
        Ok(bytes)
    }

    fn read_u64(&mut self) -> Result<u64> {
        self.read_bytes().map(u64::from_le_bytes)
    }

    fn read_list<T>(&mut self, read_item: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        (0..self.read_u64()?).map(|_| read_item(self)).collect()
    }

    fn read_parent_edge(&mut self) -> Result<ParentEdge> {
        let parent = u32::from_le_bytes(self.read_bytes()?);
        Ok(ParentEdge {
            parent,
            choice: Choice::from_bytes(self.read_bytes()?).ok_or(ErrorKind::InvalidData)?,
        })
    }
}
