//! A compact encoding for columns of numbers: each value, or its delta from an earlier one, is stored
//! as a varint.
//!
//! `page/run/data.js` decodes the columns.

use crate::html::template::GzipTail;
use flate2::Compression;
use serde::Serialize;

/// The max number of trace records for which the best compression is worth its time.
const MAX_RECORDS_FOR_BEST_COMPRESSION: usize = 50_000;

/// The compression level for longer traces.
const FAST_COMPRESSION: Compression = Compression::new(5);

/// The name, length and encoding of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct ColumnDescriptor {
    name: &'static str,
    length: usize,
    form: ColumnEncoding,
}

/// How the values of a column are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ColumnEncoding {
    /// Each value is stored unchanged, without delta encoding.
    Plain,
    /// The difference from the previous value in the column.
    Deltas,
    /// The difference from the previous value with the same key. The key of a trace record is its record
    /// kind ID * 64 + its node number.
    Keyed,
}

/// One column, encoded as its values arrive.
pub(super) struct Column {
    descriptor: ColumnDescriptor,
    bytes: Vec<u8>,
    previous_by_key: Vec<i64>,
}

impl Column {
    pub(super) fn new(name: &'static str, encoding: ColumnEncoding) -> Self {
        let descriptor = ColumnDescriptor { name, length: 0, form: encoding };
        Self { descriptor, bytes: Vec::new(), previous_by_key: Vec::new() }
    }

    pub(super) fn push(&mut self, value: u64) {
        self.push_keyed(0, value);
    }

    /// Appends a value to a column with the encoding [`ColumnEncoding::Keyed`].
    pub(super) fn push_keyed(&mut self, key: usize, value: u64) {
        let mut value = value as i64;
        if self.descriptor.form != ColumnEncoding::Plain {
            if key >= self.previous_by_key.len() {
                self.previous_by_key.resize(key + 1, 0);
            }
            value = value.wrapping_sub(std::mem::replace(&mut self.previous_by_key[key], value));
        }
        write_varint(&mut self.bytes, value);
        self.descriptor.length += 1;
    }
}

/// A set of numeric columns, compressed consecutively into one stream.
pub(super) struct EncodedColumns {
    /// The description of each column, in order.
    pub(super) descriptors: Vec<ColumnDescriptor>,
    /// The encoded values.
    pub(super) stream: GzipTail,
}

impl EncodedColumns {
    /// Creates the columns for a trace of `record_count` records.
    pub(super) fn new(record_count: usize) -> Self {
        let is_short = record_count <= MAX_RECORDS_FOR_BEST_COMPRESSION;
        let level = if is_short { Compression::best() } else { FAST_COMPRESSION };
        Self { descriptors: Vec::new(), stream: GzipTail::new(level) }
    }

    pub(super) fn add(&mut self, column: Column) {
        self.descriptors.push(column.descriptor);
        self.stream.append(&column.bytes);
    }

    /// Adds a column without delta encoding, for values that are small or have few distinct values.
    pub(super) fn add_plain(&mut self, name: &'static str, values: impl IntoIterator<Item = u64>) {
        self.add(encode_column(name, ColumnEncoding::Plain, values));
    }

    /// Adds a delta-encoded column, for values that differ little from their predecessors.
    pub(super) fn add_deltas(&mut self, name: &'static str, values: impl IntoIterator<Item = u64>) {
        self.add(encode_column(name, ColumnEncoding::Deltas, values));
    }
}

fn encode_column(
    name: &'static str,
    encoding: ColumnEncoding,
    values: impl IntoIterator<Item = u64>,
) -> Column {
    let mut column = Column::new(name, encoding);
    values.into_iter().for_each(|value| column.push(value));
    column
}

/// Appends a zigzag-encoded LEB128 varint: low seven bits first, the sign in the lowest bit, and the
/// top bit of each byte as the continuation flag.
fn write_varint(bytes: &mut Vec<u8>, value: i64) {
    let mut remaining_bits = (value << 1 ^ value >> 63) as u64;
    while remaining_bits > 127 {
        bytes.push(remaining_bits as u8 | 128);
        remaining_bits >>= 7;
    }
    bytes.push(remaining_bits as u8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_and_deltas_encode_in_one_byte() {
        let plain = encode_column("plain", ColumnEncoding::Plain, [0, 1, 63, 64]);
        let deltas = encode_column("deltas", ColumnEncoding::Deltas, [1000, 1001, 999]);
        let mut keyed = Column::new("keyed", ColumnEncoding::Keyed);
        [(1, 9), (2, 5), (1, 8), (2, 5)].into_iter().for_each(|(key, value)| keyed.push_keyed(key, value));
        assert_eq!(
            [plain.bytes, deltas.bytes, keyed.bytes].concat(),
            [0, 2, 126, 128, 1, 208, 15, 2, 3, 18, 10, 1, 0]
        );
        let deltas_descriptor = ColumnDescriptor { name: "deltas", length: 3, form: ColumnEncoding::Deltas };
        assert_eq!(deltas.descriptor, deltas_descriptor);
    }
}
