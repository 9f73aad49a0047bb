//! The checksum of a campaign's JSON document, which detects corruption and accidental edits.
//!
//! The checksum is a CRC-32 of the parsed values rather than the text, so changes to whitespace, line
//! endings or field order do not affect it.

use crc32fast::Hasher;
use serde_json::Value;
use std::collections::BTreeMap;

/// The top-level fields that the checksum does not cover.
const EXCLUDED_FIELDS: [&str; 2] = ["checksum", "env"];

/// Computes the CRC-32 of a JSON document, as eight hexadecimal digits.
pub(crate) fn checksum(document: &Value) -> String {
    let mut hasher = Hasher::new();
    hash_value(&mut hasher, document, &EXCLUDED_FIELDS);
    format!("{:08x}", hasher.finalize())
}

/// Returns true if the stored checksum matches the document. A document without a checksum is
/// accepted only if it comes from an older release, which wrote neither `result` nor `identity`.
pub(crate) fn has_valid_checksum(document: &Value) -> bool {
    match document.get("checksum") {
        Some(stored_checksum) => *stored_checksum == checksum(document),
        None => document.get("result").is_none() && document.get("identity").is_none(),
    }
}

fn hash_value(hasher: &mut Hasher, value: &Value, excluded_fields: &[&str]) {
    match value {
        Value::Object(fields) => {
            // Sort the keys, because map order depends on which features of serde_json are enabled.
            let sorted_fields: BTreeMap<_, _> =
                fields.iter().filter(|(name, _)| !excluded_fields.contains(&name.as_str())).collect();
            for (name, value) in sorted_fields {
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
