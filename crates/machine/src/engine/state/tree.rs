//! Parses the text of a state into a tree.
//!
//! JSON and `Debug` output share a grammar: a value is some text, optionally followed by a group in
//! brackets. The items of `{}` are unordered, and those of `[]` and `()` are ordered. A custom `Debug`
//! can print anything, so whatever does not fit the grammar is kept as one atom and compared as text.

use crate::random::mix;

/// Deeper text is not parsed, because the parser and the users of its tree are recursive.
const MAX_DEPTH: usize = 500;

/// A value, with a digest that ignores the order of maps and sets.
pub(crate) struct Node<'a> {
    /// The whole text of the value.
    pub(crate) text: &'a str,
    /// The text before the group, such as a type name, followed by the opening bracket.
    pub(crate) opening: &'a str,
    pub(crate) content: Content<'a>,
    pub(crate) digest: u64,
}

/// A key with its value, or an element of a set.
pub(crate) type MapEntry<'a> = (Node<'a>, Option<Node<'a>>);

pub(crate) enum Content<'a> {
    Atom,
    List(Vec<Node<'a>>),
    Map(Vec<MapEntry<'a>>),
}

/// The digest of a value. It needs no memory for a tree.
pub(crate) fn digest(text: &str) -> u64 {
    Parser { text, offset: 0, keeps_items: false }.parse_all().digest
}

/// Formats a value with its maps and sets sorted, so that equal values look equal.
#[must_use]
pub fn canonical_text(text: &str) -> String {
    Node::parse(text).canonical_text()
}

impl<'a> Node<'a> {
    pub(crate) fn parse(text: &'a str) -> Self {
        Parser { text, offset: 0, keeps_items: true }.parse_all()
    }

    fn atom(text: &'a str) -> Self {
        Self { text, opening: "", content: Content::Atom, digest: hash_text(text) }
    }

    /// Returns true for an empty collection or string, zero, false and null.
    pub(crate) fn is_empty(&self) -> bool {
        match &self.content {
            Content::Atom => ["null", "None", "0", "0.0", "false", "\"\""].contains(&self.text),
            Content::List(items) => items.is_empty(),
            Content::Map(entries) => entries.is_empty(),
        }
    }

    /// The max number of items in a list, map or set, at any depth.
    pub(crate) fn largest_collection(&self) -> usize {
        match &self.content {
            Content::Atom => 0,
            Content::List(items) => items.iter().map(Self::largest_collection).fold(items.len(), usize::max),
            Content::Map(entries) => {
                let values = entries.iter().map(|(key, value)| value.as_ref().unwrap_or(key));
                values.map(Self::largest_collection).fold(entries.len(), usize::max)
            }
        }
    }

    /// The value inside wrappers such as `Some(..)` and newtypes.
    pub(crate) fn unwrapped(&self) -> &Self {
        match &self.content {
            Content::List(items) if items.len() == 1 && self.opening.ends_with('(') => items[0].unwrapped(),
            Content::Atom | Content::List(_) | Content::Map(_) => self,
        }
    }

    pub(crate) fn canonical_text(&self) -> String {
        let items = match &self.content {
            Content::Atom => return self.text.to_owned(),
            Content::List(items) => items.iter().map(Self::canonical_text).collect(),
            Content::Map(entries) => {
                let entry_text = |(key, value): &MapEntry<'_>| match value {
                    Some(value) => format!("{}: {}", key.canonical_text(), value.canonical_text()),
                    None => key.canonical_text(),
                };
                let mut texts: Vec<String> = entries.iter().map(entry_text).collect();
                texts.sort();
                texts
            }
        };
        format!("{}{}{}", self.opening, items.join(", "), &self.text[self.text.len() - 1..])
    }
}

fn hash_text(text: &str) -> u64 {
    let hash_chunk =
        |digest, chunk: &[u8]| mix(digest, chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
    text.as_bytes().chunks(8).fold(text.len() as u64, hash_chunk)
}

/// Every method returns `None` if the brackets or quotes do not match.
struct Parser<'a> {
    text: &'a str,
    offset: usize,
    /// If false, groups get a digest but no items.
    keeps_items: bool,
}

impl<'a> Parser<'a> {
    fn parse_all(mut self) -> Node<'a> {
        self.value(0, false)
            .filter(|_| self.offset == self.text.len())
            .unwrap_or_else(|| Node::atom(self.text))
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.offset).copied()
    }

    fn skip_spaces(&mut self) {
        while self.peek().is_some_and(|byte| byte.is_ascii_whitespace()) {
            self.offset += 1;
        }
    }

    /// Parses up to the next comma or closing bracket, or for a key, up to its colon.
    fn value(&mut self, depth: usize, is_key: bool) -> Option<Node<'a>> {
        self.skip_spaces();
        let (start, mut group) = (self.offset, None);
        while let Some(byte) = self.peek() {
            match byte {
                b',' | b')' | b']' | b'}' => break,
                b':' if is_key && self.ends_key(start) => break,
                b'"' => self.skip_string()?,
                b'\'' => self.skip_char_literal(),
                b'(' | b'[' | b'{' if depth < MAX_DEPTH => {
                    let node = self.group(start, depth + 1)?;
                    // The first of several groups ends before the value does, which makes the value an atom.
                    group = group.or(Some(node));
                }
                b'(' | b'[' | b'{' => return None,
                _ => self.offset += 1,
            }
        }
        let text = self.text[start..self.offset].trim_ascii_end();
        Some(group.filter(|group| group.text.len() == text.len()).unwrap_or_else(|| Node::atom(text)))
    }

    /// Tells the colon after a key from one inside an atom, such as an address or a time of day.
    fn ends_key(&self, key_start: usize) -> bool {
        self.text[self.offset..].starts_with(": ") || self.text[key_start..].starts_with('"')
    }

    fn skip_string(&mut self) -> Option<()> {
        loop {
            self.offset += 1;
            match self.peek()? {
                b'\\' => self.offset += 1,
                b'"' => break,
                _ => {}
            }
        }
        self.offset += 1;
        Some(())
    }

    /// Skips a literal such as `'{'` or `'\''`, or else only the apostrophe.
    fn skip_char_literal(&mut self) {
        self.offset += match self.text.as_bytes()[self.offset..] {
            [_, b'\\', _, b'\'', ..] => 4,
            [_, _, b'\'', ..] => 3,
            _ => 1,
        };
    }

    /// Parses a group at its opening bracket. The value's text began at `start`.
    fn group(&mut self, start: usize, depth: usize) -> Option<Node<'a>> {
        let is_map = self.peek() == Some(b'{');
        self.offset += 1;
        let opening = &self.text[start..self.offset];
        let (mut items, mut entries, mut digest) = (Vec::new(), Vec::new(), 0_u64);
        loop {
            self.skip_spaces();
            if matches!(self.peek()?, b')' | b']' | b'}') {
                break;
            }
            let item = self.value(depth, is_map)?;
            if is_map {
                let has_value = self.peek()? == b':';
                self.offset += usize::from(has_value);
                let value = if has_value { Some(self.value(depth, false)?) } else { None };
                // A sum does not depend on the order of its terms.
                digest =
                    digest.wrapping_add(mix(item.digest, value.as_ref().map_or(0, |value| value.digest)));
                entries.extend(self.keeps_items.then_some((item, value)));
            } else {
                digest = mix(digest, item.digest);
                items.extend(self.keeps_items.then_some(item));
            }
            self.offset += usize::from(self.peek()? == b',');
        }
        self.offset += 1;
        let content = if is_map { Content::Map(entries) } else { Content::List(items) };
        Some(Node {
            text: &self.text[start..self.offset],
            opening,
            content,
            digest: mix(hash_text(opening), digest),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::Value;

    #[test]
    fn order_of_maps_and_sets_is_ignored() {
        for (a, b) in [
            (r#"{"a":1,"b":{"x":[],"y":"},"}}"#, r#"{ "b" : {"y": "},", "x": []}, "a": 1 }"#),
            (
                "S { set: {1, 2}, map: {(1, '{'): A(2), (2, '\"'): B} }",
                "S { set: {2, 1}, map: {(2, '\"'): B, (1, '{'): A(2)} }",
            ),
            ("{127.0.0.1:80: 1, [::1]:80: 2}", "{[::1]:80: 2, 127.0.0.1:80: 1}"),
        ] {
            assert_eq!((digest(a), canonical_text(a)), (digest(b), canonical_text(b)), "{a}");
        }
    }

    #[test]
    fn every_other_difference_changes_the_digest() {
        let texts = [
            "[1, 2]",
            "[2, 1]",
            "(1, 2)",
            "{1, 2}",
            "{1: 2}",
            "{2: 1}",
            "{1, 1}",
            "{2, 2}",
            "{}",
            "[]",
            "[[]]",
            "A(1)",
            "B(1)",
            "A(1) x",
            "A(1) y",
            "A(1)(2)",
            "A(1)(3)",
            "\"1\"",
            "1",
            "\"a \"",
            "\"a\"",
            "{1: 2, 3: 4}",
            "{1: 4, 3: 2}",
            "[[1], 2]",
            "[[1, 2]]",
            "smile :)",
            "smile :))",
            "\"open",
            "",
        ];
        let digests: std::collections::BTreeSet<u64> = texts.iter().map(|text| digest(text)).collect();
        assert_eq!(digests.len(), texts.len());
    }

    #[test]
    fn very_deep_text_is_compared_without_overflowing_the_stack() {
        let nested = |leaf: &str| format!("{}{leaf}{}", "[".repeat(100_000), "]".repeat(100_000));
        assert_ne!(Node::parse(&nested("1")).digest, digest(&nested("2")));
    }

    fn json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![(0..3).prop_map(Value::from), "[a'\"\\\\{,: ]{0,2}".prop_map(Value::from)];
        leaf.prop_recursive(3, 8, 2, |inner| {
            let object =
                prop::collection::btree_map("[ab:\"]{0,1}", inner.clone(), 0..3).prop_map(Value::from_iter);
            prop_oneof![prop::collection::vec(inner, 0..3).prop_map(Value::from), object]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn digests_are_equal_exactly_if_the_json_values_are(a in json(), b in json()) {
            prop_assert_eq!(digest(&a.to_string()), Node::parse(&format!("{a:#}")).digest);
            prop_assert_eq!(digest(&a.to_string()) == digest(&b.to_string()), a == b);
        }

        #[test]
        fn any_text_can_be_parsed(text in "[\\[\\](){}\"'\\\\,: aé]{0,12}") {
            prop_assert_eq!(digest(&text), Node::parse(&text).digest);
            prop_assert_eq!(canonical_text(&text), canonical_text(&text));
        }
    }
}
