//! Decodes a file's bytes. Supports every encoding that current editors and shells write by
//! default.

use std::fmt;

#[doc(hidden)]
pub use crate::compat::scenario_encoding::*;

/// The reason why bytes cannot be decoded, and the position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodingError {
    /// The position of the first invalid character: its line and column, both 1-based.
    pub place: (usize, usize),
    /// The probable encoding and the remedy.
    pub message: &'static str,
}

impl fmt::Display for EncodingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (line, column) = self.place;
        write!(f, "line {line}, column {column}: {}", self.message)
    }
}

impl std::error::Error for EncodingError {}

const INVALID_UTF8: &str =
    "invalid UTF-8, probably a legacy encoding such as Windows-1252 (\"ANSI\"); save the file as UTF-8";
const INVALID_UTF16: &str = "invalid UTF-16; save the file as UTF-8";
const UNSUPPORTED_UTF32: &str = "the file is UTF-32; save it as UTF-8";

/// Decodes UTF-8 and UTF-16, with or without a byte order mark. JSON begins with an ASCII character, which shows
/// whether a text without a mark is UTF-16.
///
/// # Errors
///
/// If the bytes are invalid. The error has the position of the first invalid character.
pub fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(EncodingError { place: (1, 1), message: UNSUPPORTED_UTF32 })
        }
        [0xef, 0xbb, 0xbf, rest @ ..] => decode_utf8(rest),
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        [1..=255, 0, ..] => decode_utf16(bytes, u16::from_le_bytes),
        [0, 1..=255, ..] => decode_utf16(bytes, u16::from_be_bytes),
        _ => decode_utf8(bytes),
    }
}

fn decode_utf8(bytes: &[u8]) -> Result<String, EncodingError> {
    let to_error = |error: std::str::Utf8Error| {
        let valid_prefix = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
        EncodingError { place: end_position(&valid_prefix), message: INVALID_UTF8 }
    };
    std::str::from_utf8(bytes).map(str::to_owned).map_err(to_error)
}

fn decode_utf16(bytes: &[u8], to_code_unit: fn([u8; 2]) -> u16) -> Result<String, EncodingError> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::with_capacity(bytes.len() / 2);
    for character in char::decode_utf16(pairs.iter().map(|&pair| to_code_unit(pair))) {
        match character {
            Ok(character) => text.push(character),
            Err(_) => return Err(EncodingError { place: end_position(&text), message: INVALID_UTF16 }),
        }
    }
    if rest.is_empty() {
        Ok(text)
    } else {
        Err(EncodingError { place: end_position(&text), message: INVALID_UTF16 })
    }
}

/// The line and column just past the end of `text`.
fn end_position(text: &str) -> (usize, usize) {
    let last_line = text.rsplit('\n').next().unwrap_or_default();
    (1 + text.matches('\n').count(), 1 + last_line.chars().count())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "{\n  \"about\": \"Läuft 🚣\"\n}\n";

    #[test]
    fn utf8_and_utf16_decode_with_or_without_bom() {
        let units: Vec<u16> = TEXT.encode_utf16().collect();
        let little_endian: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big_endian: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        let utf_8 = TEXT.as_bytes().to_vec();
        let with_bom = |bom: &[u8], text: &[u8]| [bom, text].concat();
        let files = [
            with_bom(&[0xef, 0xbb, 0xbf], &utf_8),
            with_bom(&[0xff, 0xfe], &little_endian),
            with_bom(&[0xfe, 0xff], &big_endian),
            utf_8,
            little_endian,
            big_endian,
        ];
        assert!(files.iter().all(|file| decode(file).is_ok_and(|text| text == TEXT)));
    }

    #[test]
    fn invalid_encoding_reports_position_and_remedy() {
        let error_for = |bytes: &[u8]| decode(bytes).unwrap_err();
        assert_eq!(error_for(b"{\n  \"L\xe4uft\""), EncodingError { place: (2, 5), message: INVALID_UTF8 });
        assert_eq!(
            error_for(&[0xff, 0xfe, b'{', 0, b'}']),
            EncodingError { place: (1, 2), message: INVALID_UTF16 }
        );
        assert_eq!(
            error_for(&[0xff, 0xfe, b'{', 0, 0, 0xd8, b'}', 0]),
            EncodingError { place: (1, 2), message: INVALID_UTF16 }
        );
        assert_eq!(
            error_for(&[0xff, 0xfe, 0, 0, b'{', 0, 0, 0]),
            EncodingError { place: (1, 1), message: UNSUPPORTED_UTF32 }
        );
        assert_eq!(decode(b""), Ok(String::new()));
    }
}
