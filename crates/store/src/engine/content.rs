//! The data of entries and snapshots.

use crate::protocol::{Entry, ORDINARY_BYTES};
use whitewater_machine::internal::{mix, seeded_random};

/// One seed in this many has ASCII data with control characters and runs of zeros.
const CONTROL_DATA_PERIOD: u64 = 4;

/// JSON needs this many bytes for a control character.
const MAX_EXPANSION: u32 = 6;

/// Bytes that text formats and record formats give a meaning.
const DELIMITERS: &[u8] = b"\n\r\0\xff \t\"'\\,:|%\x80\xc3\x1a";

/// Decides the data for each index and term.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Content {
    pub(crate) seed: u64,
    pub(crate) is_binary: bool,
}

impl Content {
    pub(crate) const LETTERS: Self = Self { seed: 1, is_binary: false };

    /// An entry of `size` bytes, or of `max_size` if that is less.
    pub(crate) fn entry(self, index: u64, term: u64, size: u32, max_size: u32) -> Entry {
        let (mut random, size) = (seeded_random(mix(mix(self.seed, index), term)), size.min(max_size));
        // The store's limit may apply after an encoding.
        let can_expand = size <= max_size / MAX_EXPANSION;
        let has_controls = self.seed.is_multiple_of(CONTROL_DATA_PERIOD) && size <= ORDINARY_BYTES;
        let convert: fn(u8) -> u8 = match random.below(3) {
            _ if self.is_binary && can_expand => match random.below(8) {
                0 => |_| 0,
                1 => |_| u8::MAX,
                2 | 3 => |byte| DELIMITERS[usize::from(byte) % DELIMITERS.len()],
                _ => |byte| byte,
            },
            // Data that looks like unwritten space confuses a store that finds its end by zeros.
            0 if has_controls => |_| 0,
            1 if has_controls => |byte| byte & 0x7f,
            _ => |byte| b'a' + byte % 26,
        };
        let mut data = Vec::with_capacity(size as usize + size_of::<u64>());
        while data.len() < size as usize {
            data.extend(random.next_u64().to_le_bytes().map(convert));
        }
        Entry::from_bytes(index, term, &data[..size as usize])
    }
}
