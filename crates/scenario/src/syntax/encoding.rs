//! Decodes a file's bytes. Supports every encoding that current editors and shells write by
//! default.

use std::fmt;

/// An error in decoding a file's bytes as text, with the position of the first invalid character.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodingError {
    /// The position of the first invalid character: its line and column, both 1-based.
    pub place: (usize, usize),
    /// The error message, which names the file's probable encoding and says how to fix the file.
    pub message: &'static str,
}

impl fmt::Display for EncodingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (line, column) = self.place;
        write!(f, "line {line}, column {column}: {}", self.message)
    }
}

impl std::error::Error for EncodingError {}

const INVALID_UTF8_MESSAGE: &str =
    "invalid UTF-8, probably a legacy encoding such as Windows-1252 (\"ANSI\"); save the file as UTF-8";
const INVALID_UTF16_MESSAGE: &str = "invalid UTF-16; save the file as UTF-8";
const ZERO_BYTES_MESSAGE: &str =
    "the file starts with zero bytes, as in UTF-32, or UTF-16 without a byte order mark; save it as UTF-8";

/// Decodes UTF-8, or UTF-16 with a byte order mark. The text has no mark.
///
/// # Errors
///
/// If the bytes are invalid. The error has the position of the first invalid character.
pub fn decode(bytes: &[u8]) -> Result<String, EncodingError> {
    match bytes {
        // Zeros are valid UTF-8, so a parser would report them as some error of syntax.
        [0, ..] | [0xff, 0xfe, 0, 0, ..] => Err(EncodingError { place: (1, 1), message: ZERO_BYTES_MESSAGE }),
        [_, 0, ..] => Err(EncodingError { place: (1, 2), message: ZERO_BYTES_MESSAGE }),
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => decode_utf8(rest),
    }
}

fn decode_utf8(bytes: &[u8]) -> Result<String, EncodingError> {
    let to_error = |error: std::str::Utf8Error| {
        let valid_prefix = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
        EncodingError { place: end_position(&valid_prefix), message: INVALID_UTF8_MESSAGE }
    };
    std::str::from_utf8(bytes).map(str::to_owned).map_err(to_error)
}

fn decode_utf16(bytes: &[u8], to_code_unit: fn([u8; 2]) -> u16) -> Result<String, EncodingError> {
    let (byte_pairs, trailing_bytes) = bytes.as_chunks();
    let mut text = String::with_capacity(bytes.len() / 2);
    for character in char::decode_utf16(byte_pairs.iter().map(|&pair| to_code_unit(pair))) {
        match character {
            Ok(character) => text.push(character),
            Err(_) => {
                return Err(EncodingError { place: end_position(&text), message: INVALID_UTF16_MESSAGE });
            }
        }
    }
    if trailing_bytes.is_empty() {
        Ok(text)
    } else {
        Err(EncodingError { place: end_position(&text), message: INVALID_UTF16_MESSAGE })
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

    const SAMPLE_TEXT: &str = "{\n  \"about\": \"Läuft 🚣\"\n}\n";

    #[test]
    fn utf8_and_marked_utf16_are_decoded_without_the_mark() {
        let code_units: Vec<u16> = SAMPLE_TEXT.encode_utf16().collect();
        let utf16_le_bytes: Vec<u8> =
            code_units.iter().flat_map(|code_unit| code_unit.to_le_bytes()).collect();
        let utf16_be_bytes: Vec<u8> =
            code_units.iter().flat_map(|code_unit| code_unit.to_be_bytes()).collect();
        let utf8_bytes = SAMPLE_TEXT.as_bytes().to_vec();
        let with_bom = |bom: &[u8], text: &[u8]| [bom, text].concat();
        let encoded_files = [
            with_bom(&[0xef, 0xbb, 0xbf], &utf8_bytes),
            with_bom(&[0xff, 0xfe], &utf16_le_bytes),
            with_bom(&[0xfe, 0xff], &utf16_be_bytes),
            utf8_bytes,
        ];
        assert!(encoded_files.iter().all(|file| decode(file).is_ok_and(|text| text == SAMPLE_TEXT)));
    }

    #[test]
    fn invalid_encoding_error_gives_position_and_suggested_fix() {
        let error_for = |bytes: &[u8]| decode(bytes).unwrap_err();
        assert_eq!(
            error_for(b"{\n  \"L\xe4uft\""),
            EncodingError { place: (2, 5), message: INVALID_UTF8_MESSAGE }
        );
        assert_eq!(
            error_for(&[0xff, 0xfe, b'{', 0, b'}']),
            EncodingError { place: (1, 2), message: INVALID_UTF16_MESSAGE }
        );
        assert_eq!(
            error_for(&[0xff, 0xfe, b'{', 0, 0, 0xd8, b'}', 0]),
            EncodingError { place: (1, 2), message: INVALID_UTF16_MESSAGE }
        );
        for bytes in [&b"\xff\xfe\0\0{\0\0\0"[..], b"\0\0\xfe\xff\0\0\0{", b"{\0}\0", b"\0{\0}"] {
            assert_eq!(error_for(bytes).message, ZERO_BYTES_MESSAGE, "{bytes:?}");
        }
        assert_eq!(decode(b""), Ok(String::new()));
    }
}
