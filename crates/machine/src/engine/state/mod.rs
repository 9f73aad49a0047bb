//! Compares states and results. Both are text, either JSON or the output of Rust's `Debug`.

pub(crate) mod diff;
pub(crate) mod tree;

use crate::engine::state::tree::{Content, Node};
use std::cell::OnceCell;

/// A state or a result of the reference.
pub(super) struct ExpectedText {
    text: String,
    digest: OnceCell<u64>,
}

impl From<String> for ExpectedText {
    fn from(text: String) -> Self {
        Self { text, digest: OnceCell::new() }
    }
}

impl ExpectedText {
    pub(super) fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns true if `other` is the same value, in any order of maps and sets.
    pub(super) fn matches(&self, other: &str) -> bool {
        // Most machines print equal states identically, which makes parsing unnecessary.
        self.text == other || *self.digest.get_or_init(|| tree::digest(&self.text)) == tree::digest(other)
    }
}

/// Returns true if a result is a Rust `Err`, or has a field `error` or `err` that is set.
#[must_use]
pub fn is_rejection(result: &str) -> bool {
    if result.starts_with("Err(") {
        return true;
    }
    if !result.as_bytes().windows(3).any(|letters| letters.eq_ignore_ascii_case(b"err")) {
        return false;
    }
    let Content::Map(entries) = Node::parse(result).content else { return false };
    entries.iter().any(|(key, value)| {
        let is_error_field =
            ["error", "err"].iter().any(|name| key.text.trim_matches('"').eq_ignore_ascii_case(name));
        is_error_field && value.as_ref().is_some_and(|value| !value.is_empty())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_results_with_a_set_error_are_rejections() {
        for rejection in
            ["Err(Full)", r#"{"error":"full"}"#, r#"{"ok":0,"Err":{"error":"x"}}"#, "R { err: Some(1) }"]
        {
            assert!(is_rejection(rejection), "{rejection}");
        }
        for success in
            ["Ok(1)", "null", r#""error""#, r#"{"Error":null}"#, r#"{"err":""}"#, "R { error: None }"]
        {
            assert!(!is_rejection(success), "{success}");
        }
    }
}
