//! The checksums of snapshots (64-bit FNV-1a) and of metadata.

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
        bytes.iter().fold(self, |checksum, byte| Self((checksum.0 ^ u64::from(*byte)).wrapping_mul(PRIME)))
    }
}

/// Fletcher's sums of 64-bit words. Metadata is written with every fsync, and FNV would take most of that time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WordSums(pub(crate) [u64; 2]);

impl WordSums {
    #[inline]
    pub(crate) fn and(self, word: u64) -> Self {
        let sum = self.0[0].wrapping_add(word);
        Self([sum, self.0[1].wrapping_add(sum)])
    }
}
