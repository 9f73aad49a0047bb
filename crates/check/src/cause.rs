//! The cause of a failure: a signature that identifies the failure across seeds. It is more
//! specific than the name of the violated property.
//!
//! Users commit causes to their project files, so changing the text of a cause is a breaking
//! change.

use crate::property::Property;
use std::fmt;

const FNV_OFFSET_BASIS: u32 = 0x811c_9dc5;
const FNV_PRIME: u32 = 0x0100_0193;

/// The max number of characters of a panic message that a failure signature includes.
const MAX_MESSAGE_CHARS: usize = 160;

/// How the line protocol marks a panic whose mistake is in the test.
pub const ADAPTER_ERROR: &str = "AdapterError: ";

/// A failure signature: a property and how it was violated, without any node, term, index or time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cause {
    property: Property,
    text: String,
}

/// Causes as a release may have stored them in a known failure, each with its present text.
const REWORDED_PANICS: [(&str, &str); 1] = [(
    "entries cannot start at index #; `from` must be between # and # for this log",
    "it has entries from index #, which do not join what it has saved: a snapshot up to #, and a log up to #",
)];

impl Cause {
    /// Creates a failure signature for `property`. The text is collapsed to a single line.
    #[must_use]
    pub fn new(property: Property, text: &str) -> Self {
        let text = to_single_line(text);
        let reworded = REWORDED_PANICS.iter().find(|(old, _)| property == Property::Panicked && text == *old);
        Self { property, text: reworded.map_or(text, |(_, new)| (*new).to_owned()) }
    }

    /// The cause of a panic with this message. Numbers and directories are removed, because they differ
    /// between seeds and machines.
    #[must_use]
    pub fn from_panic(message: &str) -> Self {
        let words: Vec<String> = message.split_whitespace().filter_map(normalize_word).collect();
        let mut text = words.join(" ");
        if let Some((cutoff, _)) = text.char_indices().nth(MAX_MESSAGE_CHARS) {
            // Append an FNV-1a hash, so that long messages with the same prefix stay distinct.
            let hash_byte = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(FNV_PRIME);
            text = format!("{}... {:08x}", &text[..cutoff], text.bytes().fold(FNV_OFFSET_BASIS, hash_byte));
        }
        Self::new(Property::Panicked, if text.is_empty() { "no message" } else { &text })
    }

    /// Returns true for a panic by which a client reports a mistake in the test, and not in the Raft.
    #[must_use]
    pub fn is_adapter_error(&self) -> bool {
        self.property == Property::Panicked && self.text.contains(ADAPTER_ERROR)
    }

    /// The violated property.
    #[must_use]
    pub fn property(&self) -> Property {
        self.property
    }

    /// The text that describes how the property was violated.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.property.name(), self.text)
    }
}

/// Strips the directory from a word of a panic message, and replaces each number with `#`.
/// Returns `None` if nothing is left, as for the `^^^` underline in a traceback.
fn normalize_word(word: &str) -> Option<String> {
    let (mut normalized_word, mut in_number) = (String::new(), false);
    for c in word.rsplit(['/', '\\']).next()?.chars().filter(|c| !matches!(c, '"' | '^' | '~')) {
        let was_in_number = in_number;
        // Hex digits and `x` continue a number, so that an address such as 0x1b becomes one `#`.
        in_number = c.is_ascii_digit() || in_number && (c.is_ascii_hexdigit() || c == 'x');
        match (in_number, was_in_number) {
            (true, true) => {}
            (true, false) => normalized_word.push('#'),
            (false, _) => normalized_word.push(if c.is_ascii() || c.is_alphanumeric() { c } else { '?' }),
        }
    }
    (!normalized_word.is_empty()).then_some(normalized_word)
}

/// The text with single spaces in place of line breaks and other control characters.
pub(crate) fn to_single_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_cause_matches_its_reworded_panic() {
        let stored = Cause::new(Property::Panicked, REWORDED_PANICS[0].0);
        let message = "it has entries from index 9, which do not join what it has saved: a snapshot up to 0, and a log up to 4";
        assert_eq!(stored, Cause::from_panic(message));
    }

    #[test]
    fn panic_cause_ignores_numbers_and_directories() {
        let cause = Cause::from_panic("at /a/src/log.rs:12:5: index 17 of\n  0xc00a1f\n ^^^");
        assert_eq!(cause.text(), "at log.rs:#:#: index # of #");
        assert_eq!(cause, Cause::from_panic(r"at C:\b\log.rs:140:9: index 3 of 0x1b"));
        let cause_of_long_panic = |suffix: &str| Cause::from_panic(&("é".repeat(200) + suffix));
        assert_ne!(cause_of_long_panic("KeyError"), cause_of_long_panic("IndexError"));
    }
}
