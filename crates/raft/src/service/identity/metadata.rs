//! What a member stores besides Raft's own state, and its encoding for [`Update::metadata`].
//!
//! The encoding is a sequence of little-endian 64-bit words: the format, the fields in the order of their
//! declaration, and two words of checksum. An optional value is preceded by 0 or 1, and a list by its length.
//!
//! [`Update::metadata`]: crate::service::Update::metadata

use alloc::format;
use alloc::vec::Vec;

use crate::service::checksum::{Checksum, WordSums};
use crate::service::error::Error;
use crate::service::identity::cluster_id::ClusterId;
use crate::service::identity::version::{Run, StorageVersion};
use crate::service::snapshot_files::SnapshotFile;
use crate::service::storage::{Saved, Update};
use crate::types::{HardState, Index, NodeId};

const FORMAT: u64 = 1;
const WORD_BYTES: usize = size_of::<u64>();

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Metadata {
    /// `None` in a cluster that was started without an identity.
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) version: StorageVersion,
    /// The last index of the leader's log when it admitted this node.
    pub(crate) admission_index: Index,
    /// The peer that has shown this storage to be outdated. No node starts from it again.
    pub(crate) outdated_by: Option<NodeId>,
    pub(crate) summary: StateSummary,
    /// The file with the data of the stored snapshot.
    pub(crate) snapshot_file: Option<SnapshotFile>,
    /// The latest version seen of each other node, including removed ones.
    pub(crate) peers: Vec<(NodeId, StorageVersion)>,
}

/// What the storage held when the metadata was written. It reveals a storage that keeps only part of an update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StateSummary {
    hard_state: HardState,
    snapshot_index: Index,
    /// A lower bound.
    last_index: Index,
    /// The last index including unsynced entries. It is not stored.
    written_index: Index,
}

impl StateSummary {
    pub(crate) fn of<C>(saved: &Saved<C>) -> Self {
        let snapshot_index = saved.snapshot.as_ref().map_or(0, |snapshot| snapshot.last_index);
        let last_index = saved.entries.last().map_or(0, |(index, _)| *index).max(snapshot_index);
        Self { hard_state: saved.hard_state, snapshot_index, last_index, written_index: last_index }
    }

    pub(crate) fn last_index(&self) -> Index {
        self.last_index
    }

    /// Applies an update. Returns true if it only appends, so that the stored summary remains a lower bound.
    #[inline]
    pub(crate) fn apply<C>(&mut self, update: &Update<'_, C>, is_first_since_sync: bool) -> bool {
        // Some storages keep a later unsynced write but lose an earlier one, so only synced entries raise the bound.
        if is_first_since_sync {
            self.last_index = self.last_index.max(self.written_index);
        }
        let is_append = update.hard_state.is_none()
            && update.snapshot.is_none()
            && update.suffix.is_none_or(|suffix| suffix.from > self.last_index);
        self.hard_state = update.hard_state.unwrap_or(self.hard_state);
        self.snapshot_index = update.snapshot.map_or(self.snapshot_index, |snapshot| snapshot.last_index);
        let kept_end = update.suffix.map_or(Index::MAX, |suffix| suffix.from.saturating_sub(1));
        self.last_index = self.last_index.min(kept_end).max(self.snapshot_index);
        let log_end = update.suffix.map(|suffix| kept_end + suffix.entries.len() as u64);
        self.written_index = log_end.unwrap_or(self.written_index).max(self.snapshot_index);
        is_append
    }

    /// Returns an error if `loaded` lacks something that was written before this summary.
    pub(crate) fn check(&self, loaded: &Self) -> Result<(), Error> {
        let HardState { current_term, voted_for } = self.hard_state;
        // Metadata of earlier releases has term 0 if the node got its term before it was admitted.
        let difference = if loaded.snapshot_index != self.snapshot_index {
            format!("the snapshot ends at index {}, not {}", loaded.snapshot_index, self.snapshot_index)
        } else if loaded.hard_state.current_term != current_term && current_term > 0 {
            format!("the term is {}, not {current_term}", loaded.hard_state.current_term)
        } else if loaded.hard_state.voted_for != voted_for {
            format!("the vote of term {current_term} is not the one that was written")
        } else if loaded.last_index < self.last_index {
            format!("the log ends at index {}, but had reached {}", loaded.last_index, self.last_index)
        } else {
            return Ok(());
        };
        Err(Error::Corrupt(format!("{difference}; the storage must keep each update whole")))
    }
}

impl Metadata {
    /// Replaces the content of `bytes` with the encoding.
    pub(crate) fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.clear();
        let mut encoder = Encoder { bytes, sums: WordSums::default() };
        encoder.words([FORMAT]);
        encoder.optional(self.cluster.map(|cluster| [cluster.0]));
        encoder.version(&self.version);
        encoder.words([self.admission_index]);
        encoder.optional(self.outdated_by.map(|node| [node.0.into()]));
        let StateSummary { hard_state, snapshot_index, last_index, .. } = self.summary;
        encoder.words([hard_state.current_term]);
        encoder.optional(hard_state.voted_for.map(|node| [node.0.into()]));
        encoder.words([snapshot_index, last_index]);
        encoder.optional(self.snapshot_file.map(|file| [file.number, file.length, file.checksum.0]));
        encoder.words([self.peers.len() as u64]);
        for (peer, version) in &self.peers {
            encoder.words([peer.0.into()]);
            encoder.version(version);
        }
        encoder.words(encoder.sums.0);
    }

    /// Returns `None` for a storage without metadata.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Option<Self>, Error> {
        if bytes.is_empty() {
            return Ok(None);
        }
        let mut decoder = Decoder { bytes, sums: WordSums::default() };
        match decoder.word().filter(|format| *format == FORMAT).and_then(|_| decoder.metadata()) {
            Some(metadata) => Ok(Some(metadata)),
            None => Err(Error::Corrupt(format!(
                "the metadata differs from what was written, or its format is later than {FORMAT}"
            ))),
        }
    }
}

struct Encoder<'a> {
    bytes: &'a mut Vec<u8>,
    sums: WordSums,
}

impl Encoder<'_> {
    #[inline(always)]
    fn words<const N: usize>(&mut self, words: [u64; N]) {
        self.sums = words.into_iter().fold(self.sums, WordSums::and);
        self.bytes.extend_from_slice(words.map(u64::to_le_bytes).as_flattened());
    }

    #[inline(always)]
    fn optional<const N: usize>(&mut self, words: Option<[u64; N]>) {
        self.words([words.is_some().into()]);
        words.into_iter().for_each(|words| self.words(words));
    }

    #[inline(always)]
    fn version(&mut self, version: &StorageVersion) {
        let StorageVersion { admission, write_count, runs: [a, b, c, d], is_forked } = *version;
        self.words([
            admission.0,
            admission.1,
            write_count,
            a.id,
            a.first_write,
            b.id,
            b.first_write,
            c.id,
            c.first_write,
            d.id,
            d.first_write,
            is_forked.into(),
        ]);
    }
}

/// Each method returns `None` if the bytes are invalid.
struct Decoder<'a> {
    bytes: &'a [u8],
    sums: WordSums,
}

impl Decoder<'_> {
    fn metadata(&mut self) -> Option<Metadata> {
        let metadata = Metadata {
            cluster: self.optional(|decoder| decoder.word().map(ClusterId))?,
            version: self.version()?,
            admission_index: self.word()?,
            outdated_by: self.optional(Self::node)?,
            summary: StateSummary {
                hard_state: HardState { current_term: self.word()?, voted_for: self.optional(Self::node)? },
                snapshot_index: self.word()?,
                last_index: self.word()?,
                written_index: 0,
            },
            snapshot_file: self.optional(Self::snapshot_file)?,
            peers: (0..self.word()?).map(|_| self.node().zip(self.version())).collect::<Option<_>>()?,
        };
        let sums = self.sums.0;
        ([self.word()?, self.word()?] == sums && self.bytes.is_empty()).then_some(metadata)
    }

    fn word(&mut self) -> Option<u64> {
        let (word, rest) = self.bytes.split_first_chunk::<WORD_BYTES>()?;
        let word = u64::from_le_bytes(*word);
        (self.bytes, self.sums) = (rest, self.sums.and(word));
        Some(word)
    }

    fn optional<T>(&mut self, decode: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.word()? == 0 { Some(None) } else { decode(self).map(Some) }
    }

    fn node(&mut self) -> Option<NodeId> {
        self.word()?.try_into().ok().map(NodeId)
    }

    fn snapshot_file(&mut self) -> Option<SnapshotFile> {
        Some(SnapshotFile { number: self.word()?, length: self.word()?, checksum: Checksum(self.word()?) })
    }

    fn version(&mut self) -> Option<StorageVersion> {
        let (admission, write_count) = ((self.word()?, self.word()?), self.word()?);
        let mut version = StorageVersion { admission, write_count, ..StorageVersion::default() };
        for run in &mut version.runs {
            *run = Run { id: self.word()?, first_write: self.word()? };
        }
        Some(StorageVersion { is_forked: self.word()? != 0, ..version })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> (Metadata, Vec<u8>) {
        let mut version = StorageVersion { admission: (3, 4), ..StorageVersion::default() };
        version.advance(9);
        let metadata = Metadata {
            cluster: Some(ClusterId(2)),
            version,
            admission_index: 5,
            outdated_by: Some(NodeId(6)),
            summary: StateSummary {
                hard_state: HardState { current_term: 13, voted_for: Some(NodeId(14)) },
                snapshot_index: 12,
                last_index: 15,
                written_index: 0,
            },
            snapshot_file: Some(SnapshotFile { number: 7, length: 8, checksum: Checksum(10) }),
            peers: alloc::vec![(NodeId(11), version)],
        };
        let mut bytes = Vec::new();
        metadata.encode(&mut bytes);
        (metadata, bytes)
    }

    #[test]
    fn format_1_is_stable() {
        let version = [3, 4, 1, 9, 1, 0, 0, 0, 0, 0, 0, 0];
        let mut words =
            [&[1, 1, 2][..], &version, &[5, 1, 6, 13, 1, 14, 12, 15, 1, 7, 8, 10, 1, 11], &version].concat();
        words.extend(words.iter().copied().fold(WordSums::default(), WordSums::and).0);
        let (metadata, bytes) = example();
        assert_eq!(bytes, Vec::from_iter(words.into_iter().flat_map(u64::to_le_bytes)));
        assert_eq!(Metadata::decode(&bytes).unwrap(), Some(metadata));
    }

    #[test]
    fn any_flipped_bit_or_missing_end_is_refused() {
        let (_, bytes) = example();
        for bit in 0..8 * bytes.len() {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(Metadata::decode(&damaged).is_err(), "bit {bit}");
        }
        assert!((1..bytes.len()).all(|length| Metadata::decode(&bytes[..length]).is_err()));
    }
}
