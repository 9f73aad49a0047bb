//! Numbers that are serialized as strings, because many JSON parsers round large integers.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt::{self, Display};
use std::str::FromStr;

/// An integer, such as a seed or a sum, that is serialized as a decimal string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DecimalString<T = u64>(pub(crate) T);

/// The digest (64-bit hash) of a run, serialized as a hexadecimal string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest(pub(crate) u64);

impl<T: Display> Serialize for DecimalString<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de, T: FromStr> Deserialize<'de> for DecimalString<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map(Self).map_err(|_| D::Error::custom(format!("`{text}` is not a number")))
    }
}

impl Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#018x}", self.0)
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let hex_digits = text.strip_prefix("0x").unwrap_or_default();
        let number = u64::from_str_radix(hex_digits, 16);
        number.map(Self).map_err(|_| D::Error::custom(format!("`{text}` is not a digest")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_integers_and_digests_round_trip_as_json_strings() {
        let text = serde_json::to_string(&(DecimalString(u128::MAX), Digest(u64::MAX), Digest(7))).unwrap();
        let expected =
            r#"["340282366920938463463374607431768211455","0xffffffffffffffff","0x0000000000000007"]"#;
        assert_eq!(text, expected);
        let (sum, max_digest, small_digest): (DecimalString<u128>, Digest, Digest) =
            serde_json::from_str(&text).unwrap();
        assert_eq!((sum.0, max_digest.0, small_digest.0), (u128::MAX, u64::MAX, 7));
    }

    #[test]
    fn parse_error_quotes_invalid_number_or_digest() {
        let error =
            serde_json::from_str::<DecimalString>(r#""18446744073709551616""#).unwrap_err().to_string();
        assert!(error.starts_with("`18446744073709551616` is not a number"), "{error}");
        for text in ["7", "0x", "0xseven"] {
            let error = serde_json::from_str::<Digest>(&format!("\"{text}\"")).unwrap_err().to_string();
            assert!(error.starts_with(&format!("`{text}` is not a digest")), "{error}");
        }
    }
}
