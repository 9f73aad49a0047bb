//! A compact encoding for columns of numbers: each value, or its delta from an earlier one, is stored
//! as a varint.
//!
//! `page/run/data.js` decodes the columns.

use serde::Serialize;
use std::collections::BTreeMap;

/// The name, length and encoding of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Column {
    name: &'static str,
    length: usize,
    form: Encoding,
}

/// How the values of a column are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Encoding {
    /// The value itself.
    Plain,
    /// The difference from the value before.
    Deltas,
    /// The difference from the last value with the same key. The key is `what` * 64 + `node`.
    Keyed,
}

/// Several columns, one after the other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Columns {
    /// The description of each column, in order.
    pub(super) descriptors: Vec<Column>,
    /// The encoded values.
    pub(super) bytes: Vec<u8>,
}

impl Columns {
    /// Adds a column with small or few different values.
    pub(super) fn add(&mut self, name: &'static str, values: impl IntoIterator<Item = u64>) {
        self.write(name, Encoding::Plain, values.into_iter().map(|value| (0, value)));
    }

    /// Adds a column whose values grow or change little from one to the next.
    pub(super) fn add_deltas(&mut self, name: &'static str, values: impl IntoIterator<Item = u64>) {
        self.write(name, Encoding::Deltas, values.into_iter().map(|value| (0, value)));
    }

    /// Adds a column in which each value is close to the last one with the same key.
    pub(super) fn add_keyed(&mut self, name: &'static str, values: impl IntoIterator<Item = (u64, u64)>) {
        self.write(name, Encoding::Keyed, values);
    }

    fn write(
        &mut self,
        name: &'static str,
        encoding: Encoding,
        values: impl IntoIterator<Item = (u64, u64)>,
    ) {
        let mut length = 0;
        let mut last: BTreeMap<u64, i64> = BTreeMap::new();
        for (key, value) in values {
            let value = value as i64;
            let last = last.entry(key).or_default();
            write_varint(
                &mut self.bytes,
                if encoding == Encoding::Plain { value } else { value.wrapping_sub(*last) },
            );
            (*last, length) = (value, length + 1);
        }
        self.descriptors.push(Column { name, length, form: encoding });
    }
}

/// Appends a zigzag-encoded LEB128 varint: low seven bits first, the sign in the lowest bit, and the
/// top bit of each byte as the continuation flag.
fn write_varint(bytes: &mut Vec<u8>, value: i64) {
    let mut rest = (value << 1 ^ value >> 63) as u64;
    while rest > 127 {
        bytes.push(rest as u8 | 128);
        rest >>= 7;
    }
    bytes.push(rest as u8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_and_deltas_encode_in_one_byte() {
        let mut columns = Columns::default();
        columns.add("plain", [0, 1, 63, 64]);
        columns.add_deltas("deltas", [1000, 1001, 999]);
        columns.add_keyed("keyed", [(1, 9), (2, 5), (1, 8), (2, 5)]);
        assert_eq!(columns.bytes, [0, 2, 126, 128, 1, 208, 15, 2, 3, 18, 10, 1, 0]);
        let deltas = Column { name: "deltas", length: 3, form: Encoding::Deltas };
        assert_eq!(columns.descriptors[1], deltas);
    }
}
