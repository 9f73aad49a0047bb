//! The byte ranges of all values in a JSON text.
//!
//! Serde discards positions, so this second parser records only positions. It expects valid JSON.
//! On other input it does not panic, but returns what it has parsed so far.

use crate::syntax::path::PathStep;
use std::ops::Range;

/// The maximum nesting depth of lists and objects.
pub(crate) const MAX_DEPTH: usize = 32;

/// A JSON value and its byte range.
#[derive(Debug)]
pub(crate) struct JsonNode {
    pub(crate) range: Range<usize>,
    pub(crate) contents: Contents,
}

/// The children of a JSON value.
#[derive(Debug)]
pub(crate) enum Contents {
    /// The fields of an object.
    Object(Vec<Member>),
    /// The elements of a list.
    List(Vec<JsonNode>),
    /// A scalar: a string, number, boolean or null.
    Leaf,
}

/// A field of an object.
#[derive(Debug)]
pub(crate) struct Member {
    /// The byte range of the name, including its quotes.
    pub(crate) key: Range<usize>,
    pub(crate) name: String,
    pub(crate) value: JsonNode,
}

/// The result of looking up a path.
#[derive(Debug)]
pub(crate) struct Located<'a> {
    pub(crate) node: &'a JsonNode,
    /// The byte range of the element, or of the field including its key. `None` for the root.
    pub(crate) full_range: Option<Range<usize>>,
}

impl JsonNode {
    /// Parses a JSON text into a tree of byte ranges.
    ///
    /// # Errors
    ///
    /// The offset of the first value that is nested deeper than [`MAX_DEPTH`].
    pub(crate) fn parse(text: &str) -> Result<Self, usize> {
        SpanParser { text, offset: 0 }.parse_value(0)
    }

    /// Returns the value at a path, or its nearest existing ancestor.
    pub(crate) fn locate(&self, steps: &[PathStep<'_>]) -> Located<'_> {
        let mut located = Located { node: self, full_range: None };
        for step in steps {
            match located.node.child(*step) {
                Some(child) => located = child,
                None => break,
            }
        }
        located
    }

    /// Looks up a direct child.
    pub(crate) fn child(&self, step: PathStep<'_>) -> Option<Located<'_>> {
        match (&self.contents, step) {
            (Contents::Object(members), PathStep::Field(name)) => {
                let member = members.iter().find(|member| member.name == name)?;
                Some(Located {
                    node: &member.value,
                    full_range: Some(member.key.start..member.value.range.end),
                })
            }
            (Contents::List(elements), PathStep::Item(index)) => {
                let node = elements.get(index)?;
                Some(Located { node, full_range: Some(node.range.clone()) })
            }
            (
                Contents::Object(_) | Contents::List(_) | Contents::Leaf,
                PathStep::Field(_) | PathStep::Item(_),
            ) => None,
        }
    }

    /// The fields of the value, if it is an object.
    pub(crate) fn members(&self) -> &[Member] {
        match &self.contents {
            Contents::Object(members) => members,
            Contents::List(_) | Contents::Leaf => &[],
        }
    }

    /// All fields with the same name as an earlier field of the same object.
    pub(crate) fn duplicate_fields(&self) -> Vec<&Member> {
        match &self.contents {
            Contents::Leaf => Vec::new(),
            Contents::List(elements) => elements.iter().flat_map(Self::duplicate_fields).collect(),
            Contents::Object(members) => {
                let mut names = std::collections::BTreeSet::new();
                let mut duplicates: Vec<&Member> =
                    members.iter().filter(|member| !names.insert(member.name.as_str())).collect();
                duplicates.extend(members.iter().flat_map(|member| member.value.duplicate_fields()));
                duplicates
            }
        }
    }

    /// All fields at any depth, each with the offset of its enclosing object.
    pub(crate) fn all_fields(&self) -> Vec<(usize, &Member)> {
        let direct = self.members().iter().map(|member| (self.range.start, member));
        let children: Vec<&Self> = match &self.contents {
            Contents::Object(members) => members.iter().map(|member| &member.value).collect(),
            Contents::List(elements) => elements.iter().collect(),
            Contents::Leaf => Vec::new(),
        };
        direct.chain(children.into_iter().flat_map(Self::all_fields)).collect()
    }
}

struct SpanParser<'a> {
    text: &'a str,
    offset: usize,
}

impl SpanParser<'_> {
    fn parse_value(&mut self, depth: usize) -> Result<JsonNode, usize> {
        let next = self.peek();
        let start = self.offset;
        let contents = match next {
            Some(b'{' | b'[') if depth == MAX_DEPTH => return Err(start),
            Some(b'{') => Contents::Object(self.parse_members(depth)?),
            Some(b'[') => Contents::List(self.parse_elements(depth)?),
            Some(b'"') => {
                self.scan_string();
                Contents::Leaf
            }
            Some(_) | None => {
                self.skip_scalar();
                Contents::Leaf
            }
        };
        Ok(JsonNode { range: start..self.offset, contents })
    }

    fn parse_members(&mut self, depth: usize) -> Result<Vec<Member>, usize> {
        let mut members = Vec::new();
        self.offset += 1;
        while self.peek() == Some(b'"') {
            let key = self.scan_string();
            self.skip(b':');
            let raw = &self.text[key.clone()];
            let name = serde_json::from_str(raw).unwrap_or_else(|_| raw.to_owned());
            members.push(Member { key, name, value: self.parse_value(depth + 1)? });
            self.skip(b',');
        }
        self.skip(b'}');
        Ok(members)
    }

    fn parse_elements(&mut self, depth: usize) -> Result<Vec<JsonNode>, usize> {
        let mut elements = Vec::new();
        self.offset += 1;
        while self.peek().is_some_and(|next| next != b']') {
            let before = self.offset;
            elements.push(self.parse_value(depth + 1)?);
            self.skip(b',');
            if self.offset == before {
                break;
            }
        }
        self.skip(b']');
        Ok(elements)
    }

    /// The next byte that is not white space.
    fn peek(&mut self) -> Option<u8> {
        let rest = &self.text.as_bytes()[self.offset..];
        self.offset += rest.iter().take_while(|byte| byte.is_ascii_whitespace()).count();
        self.text.as_bytes().get(self.offset).copied()
    }

    fn skip(&mut self, byte: u8) {
        if self.peek() == Some(byte) {
            self.offset += 1;
        }
    }

    /// Consumes a string and returns its range, including the quotes.
    fn scan_string(&mut self) -> Range<usize> {
        let start = self.offset;
        let mut escaped = false;
        for byte in &self.text.as_bytes()[start + 1..] {
            self.offset += 1;
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = true,
                b'"' => break,
                _ => {}
            }
        }
        self.offset += 1;
        start..self.offset
    }

    /// Consumes a number, `true`, `false` or `null`.
    fn skip_scalar(&mut self) {
        let rest = &self.text.as_bytes()[self.offset..];
        let is_delimiter = |byte: &u8| byte.is_ascii_whitespace() || b",]}:".contains(byte);
        self.offset += rest.iter().position(is_delimiter).unwrap_or(rest.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const TEXT: &str = r#" {"a": [1, {"b": "x\"}"}, []], "a": true, "c\n": {} } "#;

    #[test]
    fn locate_returns_byte_range_of_each_value() {
        let tree = JsonNode::parse(TEXT).unwrap();
        let text_at = |steps: &[PathStep<'_>]| &TEXT[tree.locate(steps).node.range.clone()];
        assert_eq!(text_at(&[]), TEXT.trim());
        assert_eq!(text_at(&[PathStep::Field("a"), PathStep::Item(0)]), "1");
        assert_eq!(text_at(&[PathStep::Field("a"), PathStep::Item(1), PathStep::Field("b")]), r#""x\"}""#);
        assert_eq!(text_at(&[PathStep::Field("a"), PathStep::Item(2)]), "[]");
        assert_eq!(text_at(&[PathStep::Field("c\n")]), "{}");
        assert_eq!(
            text_at(&[PathStep::Field("a"), PathStep::Item(9)]),
            r#"[1, {"b": "x\"}"}, []]"#,
            "the nearest above"
        );
        let full_range = tree.locate(&[PathStep::Field("c\n")]).full_range.unwrap();
        assert_eq!(&TEXT[full_range], r#""c\n": {}"#);
    }

    #[test]
    fn duplicate_fields_are_detected() {
        let tree = JsonNode::parse(TEXT).unwrap();
        let duplicates: Vec<usize> = tree.duplicate_fields().iter().map(|member| member.key.start).collect();
        assert_eq!(duplicates, [TEXT.rfind("\"a\"").unwrap()]);
    }

    #[test]
    fn nesting_beyond_max_depth_is_rejected() {
        let too_deep = "[".repeat(100_000);
        assert_eq!(JsonNode::parse(&too_deep).unwrap_err(), MAX_DEPTH);
        let at_limit = format!("{}{}", "[".repeat(MAX_DEPTH), "]".repeat(MAX_DEPTH));
        assert!(JsonNode::parse(&at_limit).is_ok());
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn span_parser_never_panics_on_arbitrary_text(text in r#"[\[\]{}",:\\ a1é]{0,40}"#) {
            if let Ok(tree) = JsonNode::parse(&text) {
                tree.duplicate_fields();
            }
        }
    }
}
