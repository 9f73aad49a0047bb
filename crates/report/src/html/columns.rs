//! A compact encoding for columns of numbers: each value, or its delta from an earlier one, is stored
//! as a varint.
//!
//! `page/run/data.js` decodes the columns.

use serde::Serialize;
use std::collections::BTreeMap;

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
enum ColumnEncoding {
    /// Each value is stored unchanged, without delta encoding.
    Plain,
    /// The difference from the previous value in the column.
    Deltas,
    /// The difference from the previous value with the same key. The key of a trace record is its record
    /// kind ID * 64 + its node number.
    Keyed,
}

/// A set of numeric columns, encoded consecutively into one byte buffer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EncodedColumns {
    /// The description of each column, in order.
    pub(super) descriptors: Vec<ColumnDescriptor>,
    /// The encoded values.
    pub(super) bytes: Vec<u8>,
}

impl EncodedColumns {
    /// Adds a column without delta encoding, for values that are small or have few distinct values.
    pub(super) fn add_plain(&mut self, name: &'static str, values: impl IntoIterator<Item = u64>) {
        self.encode_column(name, ColumnEncoding::Plain, values.into_iter().map(|value| (0, value)));
    }

    /// Adds a delta-encoded column, for values that differ little from their predecessors.
    pub(super) fn add_deltas(&mut self, name: &'static str, values: impl IntoIterator<Item = u64>) {
        self.encode_column(name, ColumnEncoding::Deltas, values.into_iter().map(|value| (0, value)));
    }

    /// Adds a column of (key, value) pairs. Each value is stored as the difference from the previous
    /// value with the same key.
    pub(super) fn add_keyed_deltas(
        &mut self,
        name: &'static str,
        values: impl IntoIterator<Item = (u64, u64)>,
    ) {
        self.encode_column(name, ColumnEncoding::Keyed, values);
    }

    fn encode_column(
        &mut self,
        name: &'static str,
        encoding: ColumnEncoding,
        values: impl IntoIterator<Item = (u64, u64)>,
    ) {
        let mut value_count = 0;
        let mut previous_by_key: BTreeMap<u64, i64> = BTreeMap::new();
        for (key, value) in values {
            let value = value as i64;
            let previous = previous_by_key.entry(key).or_default();
            write_varint(
                &mut self.bytes,
                if encoding == ColumnEncoding::Plain { value } else { value.wrapping_sub(*previous) },
            );
            (*previous, value_count) = (value, value_count + 1);
        }
        self.descriptors.push(ColumnDescriptor { name, length: value_count, form: encoding });
    }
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
        let mut columns = EncodedColumns::default();
        columns.add_plain("plain", [0, 1, 63, 64]);
        columns.add_deltas("deltas", [1000, 1001, 999]);
        columns.add_keyed_deltas("keyed", [(1, 9), (2, 5), (1, 8), (2, 5)]);
        assert_eq!(columns.bytes, [0, 2, 126, 128, 1, 208, 15, 2, 3, 18, 10, 1, 0]);
        let deltas_descriptor = ColumnDescriptor { name: "deltas", length: 3, form: ColumnEncoding::Deltas };
        assert_eq!(columns.descriptors[1], deltas_descriptor);
    }
}
