//! The checksum of snapshots and metadata: 64-bit FNV-1a.

const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0100_0000_01b3;

/// The checksum of the bytes so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checksum(pub(crate) u64);

impl Default for Checksum {
    fn default() -> Self {
        Self(OFFSET_BASIS)
    }
}

impl Checksum {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        Self::default().and(bytes)
    }

    /// The checksum with `bytes` appended.
    pub(crate) fn and(self, bytes: &[u8]) -> Self {
        bytes.iter().fold(self, |checksum, byte| checksum.and_word(u64::from(*byte)))
    }

    /// Appends a whole word in one round, which is eight times as fast as appending its bytes.
    pub(crate) fn and_word(self, word: u64) -> Self {
        Self((self.0 ^ word).wrapping_mul(PRIME))
    }
}
