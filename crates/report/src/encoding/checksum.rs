//! The checksum of a campaign document, which detects damage and accidental edits.
//!
//! It is a CRC-32 of the values, not of the text, so whitespace, line endings and the order of fields may change.

use crc32fast::Hasher;
use serde_json::Value;
use std::collections::BTreeMap;

/// The top-level fields that the checksum does not cover.
const EXCLUDED_FIELDS: [&str; 2] = ["checksum", "env"];

/// The checksum of a document.
pub(crate) fn checksum(document: &Value) -> String {
    let mut hasher = Hasher::new();
    hash_value(&mut hasher, document, &EXCLUDED_FIELDS);
    format!("{:08x}", hasher.finalize())
}

/// Returns true if the document matches its checksum, or is from a release that wrote none.
pub(crate) fn is_intact(document: &Value) -> bool {
    match document.get("checksum") {
        Some(stored) => *stored == checksum(document),
        None => document.get("result").is_none() && document.get("identity").is_none(),
    }
}

fn hash_value(hasher: &mut Hasher, value: &Value, excluded: &[&str]) {
    match value {
        Value::Object(fields) => {
            // Sort the keys, because map order depends on which features of serde_json are enabled.
            let sorted: BTreeMap<_, _> =
                fields.iter().filter(|(name, _)| !excluded.contains(&name.as_str())).collect();
            for (name, value) in sorted {
                hasher.update(name.as_bytes());
                hash_value(hasher, value, &[]);
            }
        }
        Value::Array(values) => values.iter().for_each(|value| hash_value(hasher, value, &[])),
        Value::String(text) => hasher.update(text.as_bytes()),
        Value::Number(number) => hasher.update(&number.as_u64().unwrap_or(u64::MAX).to_le_bytes()),
        Value::Bool(flag) => hasher.update(&[u8::from(*flag)]),
        Value::Null => {}
    }
    hasher.update(&[0xff]);
}
