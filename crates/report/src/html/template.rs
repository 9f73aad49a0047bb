//! Fills in the HTML template of a report page.
//!
//! Each placeholder is replaced once, from front to back. Inserted text is never searched for
//! placeholders, so a placeholder name in text from a run is not expanded.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::write::{DeflateEncoder, GzEncoder};
use flate2::{Compression, CrcWriter};
use std::io::Write;

/// Replaces each (placeholder, text) pair's placeholder in the template. The pairs must be in the
/// order in which the placeholders occur in the template.
///
/// # Panics
///
/// Panics if a placeholder is missing from the template.
pub(crate) fn fill_template(template: &str, replacements: &[(&str, &str)]) -> String {
    let mut page = String::with_capacity(
        template.len() + replacements.iter().map(|(_, text)| text.len()).sum::<usize>(),
    );
    let mut remaining_template = template;
    for (placeholder, text) in replacements {
        let (before, after) = remaining_template
            .split_once(placeholder)
            .unwrap_or_else(|| panic!("the template has no {placeholder} here"));
        page.push_str(before);
        page.push_str(text);
        remaining_template = after;
    }
    page + remaining_template
}

/// Compresses bytes with gzip and encodes them as base64.
pub(super) fn gzip_base64(parts: &[&[u8]]) -> String {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    for part in parts {
        encoder.write_all(part).expect("a vector takes all that is written to it");
    }
    STANDARD.encode(encoder.finish().expect("a vector takes all that is written to it"))
}

/// A gzip stream whose beginning is supplied last. The rest is compressed as it arrives, and so is never in
/// memory as a whole.
pub(super) struct GzipTail(CrcWriter<DeflateEncoder<Vec<u8>>>);

impl GzipTail {
    pub(super) fn new(level: Compression) -> Self {
        Self(CrcWriter::new(DeflateEncoder::new(Vec::new(), level)))
    }

    pub(super) fn append(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).expect("a vector takes all that is written to it");
    }

    /// Returns `head` followed by the appended bytes, compressed with gzip and encoded as base64.
    pub(super) fn into_base64(self, head: &[u8]) -> String {
        let mut checksum = flate2::Crc::new();
        checksum.update(head);
        checksum.combine(self.0.crc());
        // Browsers accept only one gzip member. A flush ends the head's blocks at a byte boundary without
        // ending the stream, so the blocks of the tail can follow them (RFC 1951, §3.2.3).
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let tail = encoder
            .write_all(head)
            .and_then(|()| encoder.flush())
            .and_then(|()| self.0.into_inner().finish());
        let mut bytes = tail.expect("a vector takes all that is written to it");
        bytes.splice(..0, encoder.get_ref().iter().copied());
        bytes.extend([checksum.sum(), checksum.amount()].into_iter().flat_map(u32::to_le_bytes));
        STANDARD.encode(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn head_and_tail_form_one_gzip_member() {
        let long_text = String::from_iter((0..60_000_u64).map(|number| number.pow(3).to_string()));
        for (head, tail) in [("head", "tail"), ("head", ""), (&long_text, &long_text)] {
            let mut stream = GzipTail::new(Compression::fast());
            stream.append(tail.as_bytes());
            let bytes = STANDARD.decode(stream.into_base64(head.as_bytes())).expect("it is base64");
            let text = std::io::read_to_string(flate2::read::GzDecoder::new(&bytes[..])).expect("it is gzip");
            assert!(text == [head, tail].concat(), "a head of {} bytes", head.len());
        }
    }

    #[test]
    fn placeholders_in_inserted_text_are_not_expanded() {
        assert_eq!(fill_template("a @@X b @@Y c", &[("@@X", "@@Y"), ("@@Y", "2")]), "a @@Y b 2 c");
    }
}
