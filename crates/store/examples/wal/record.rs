//! The record format of all files.

use super::bugs::has_bug;
use whitewater_store::Entry;

const MAGIC: [u8; 4] = *b"\xf1WAL";

/// The magic number, a checksum of the rest, and four 64-bit fields.
const HEADER_BYTES: usize = 40;

pub(crate) struct Record {
    pub(crate) entry: Entry,
    /// How much of the file was durable when this was written. Damage below that is no torn write.
    pub(crate) synced_len: u64,
}

pub(crate) fn encoded_len(entry: &Entry) -> u64 {
    (HEADER_BYTES + entry.data.len()) as u64
}

pub(crate) fn encode(entry: &Entry, synced_len: u64) -> Vec<u8> {
    let fields = [entry.data.len() as u64, entry.index, entry.term, synced_len].map(u64::to_le_bytes);
    let body = [fields.as_flattened(), entry.data.as_bytes()].concat();
    [&MAGIC[..], &crc32fast::hash(&body).to_le_bytes(), &body].concat()
}

/// Returns `None` unless the bytes start with a valid record.
pub(crate) fn decode(bytes: &[u8]) -> Option<Record> {
    let (checksum, rest) = bytes.strip_prefix(&MAGIC)?.split_first_chunk()?;
    let (&[len, index, term, synced_len], _) = rest.as_chunks::<8>().0.split_first_chunk()?;
    let fields_len = HEADER_BYTES - MAGIC.len() - checksum.len();
    let body = rest.get(..usize::try_from(u64::from_le_bytes(len)).ok()?.checked_add(fields_len)?)?;
    let entry = Entry::new(u64::from_le_bytes(index), u64::from_le_bytes(term), &body[fields_len..]);
    let is_valid = crc32fast::hash(body) == u32::from_le_bytes(*checksum) || has_bug("no-checksum");
    is_valid.then_some(Record { entry, synced_len: u64::from_le_bytes(synced_len) })
}
