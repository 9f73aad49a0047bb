//! Fills in the HTML template of a report page.
//!
//! Each placeholder is replaced once, from front to back. Inserted text is never searched for
//! placeholders, so a placeholder name in text from a run is not expanded.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;

/// Replaces each (placeholder, text) pair's placeholder in the template. The pairs must be in the
/// order in which the placeholders occur in the template.
///
/// # Panics
///
/// Panics if a placeholder is missing from the template.
pub(super) fn fill_template(template: &str, replacements: &[(&str, &str)]) -> String {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_in_inserted_text_are_not_expanded() {
        assert_eq!(fill_template("a @@X b @@Y c", &[("@@X", "@@Y"), ("@@Y", "2")]), "a @@Y b 2 c");
    }
}
