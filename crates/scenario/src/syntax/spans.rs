//! The byte ranges of all values in a JSON text.
//!
//! Serde discards source positions, so this module parses the text a second time to record them. The
//! parser expects valid JSON. On invalid input it returns what it has parsed so far and never panics.

use crate::syntax::path::PathStep;
use serde::de::DeserializeOwned;
use std::ops::Range;

/// The maximum nesting depth of lists and objects.
pub(crate) const MAX_JSON_DEPTH: usize = 32;

/// A JSON value and its byte range.
#[derive(Debug)]
pub(crate) struct JsonNode {
    pub(crate) range: Range<usize>,
    pub(crate) contents: JsonContents,
}

/// The children of a JSON value.
#[derive(Debug)]
pub(crate) enum JsonContents {
    /// The fields of an object.
    Object(Vec<JsonField>),
    /// The elements of a list.
    List(Vec<JsonNode>),
    /// A scalar: a string, number, boolean or null.
    Scalar,
}

/// A field of an object.
#[derive(Debug)]
pub(crate) struct JsonField {
    /// The byte range of the name, including its quotes.
    pub(crate) key_range: Range<usize>,
    pub(crate) name: String,
    pub(crate) value: JsonNode,
}

impl JsonField {
    /// The byte range of the name and the value.
    pub(crate) fn range(&self) -> Range<usize> {
        self.key_range.start..self.value.range.end
    }
}

/// The JSON value found at a path, with its byte range.
#[derive(Debug)]
pub(crate) struct LocatedValue<'a> {
    pub(crate) node: &'a JsonNode,
    /// The byte range of the element, or of the field including its key. `None` for the root.
    pub(crate) range_with_key: Option<Range<usize>>,
}

impl JsonNode {
    /// Parses a JSON text into a tree of byte ranges.
    ///
    /// # Errors
    ///
    /// The offset of the first value that is nested deeper than [`MAX_JSON_DEPTH`].
    pub(crate) fn parse(text: &str) -> Result<Self, usize> {
        SpanParser { text, offset: 0 }.parse_value(0)
    }

    /// Returns the JSON value at a path. If the path does not exist, returns the deepest value along the
    /// path that does exist.
    pub(crate) fn find_by_path(&self, path_steps: &[PathStep<'_>]) -> LocatedValue<'_> {
        let mut located_value = LocatedValue { node: self, range_with_key: None };
        for path_step in path_steps {
            match located_value.node.child(*path_step) {
                Some(child) => located_value = child,
                None => break,
            }
        }
        located_value
    }

    /// Returns the field or list element that `path_step` selects in this value, if there is one.
    pub(crate) fn child(&self, path_step: PathStep<'_>) -> Option<LocatedValue<'_>> {
        match (&self.contents, path_step) {
            (JsonContents::Object(fields), PathStep::Field(name)) => {
                let field = fields.iter().find(|field| field.name == name)?;
                Some(LocatedValue {
                    node: &field.value,
                    range_with_key: Some(field.key_range.start..field.value.range.end),
                })
            }
            (JsonContents::List(elements), PathStep::Item(index)) => {
                let node = elements.get(index)?;
                Some(LocatedValue { node, range_with_key: Some(node.range.clone()) })
            }
            (
                JsonContents::Object(_) | JsonContents::List(_) | JsonContents::Scalar,
                PathStep::Field(_) | PathStep::Item(_),
            ) => None,
        }
    }

    /// The fields of a JSON object. Returns an empty slice for a list or a scalar.
    pub(crate) fn object_fields(&self) -> &[JsonField] {
        match &self.contents {
            JsonContents::Object(fields) => fields,
            JsonContents::List(_) | JsonContents::Scalar => &[],
        }
    }

    /// The value of this object's field.
    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        self.child(PathStep::Field(name)).map(|child| child.node)
    }

    /// The elements of a list. Anything else has none.
    pub(crate) fn elements(&self) -> &[Self] {
        if let JsonContents::List(elements) = &self.contents { elements } else { &[] }
    }

    /// The elements of the list in this object's field.
    pub(crate) fn elements_of(&self, name: &str) -> &[Self] {
        self.field(name).map_or(&[], Self::elements)
    }

    /// The fields of the object in this object's field.
    pub(crate) fn fields_of(&self, name: &str) -> &[JsonField] {
        self.field(name).map_or(&[], Self::object_fields)
    }

    /// Deserializes this value of `text`.
    pub(crate) fn read<T: DeserializeOwned>(&self, text: &str) -> Option<T> {
        serde_json::from_str(&text[self.range.clone()]).ok()
    }

    /// This string of `text`, or the strings in this list.
    pub(crate) fn strings(&self, text: &str) -> Vec<String> {
        self.elements().iter().chain([self]).filter_map(|value| value.read(text)).collect()
    }

    /// All fields with the same name as an earlier field of the same object.
    pub(crate) fn duplicate_fields(&self) -> Vec<&JsonField> {
        match &self.contents {
            JsonContents::Scalar => Vec::new(),
            JsonContents::List(elements) => elements.iter().flat_map(Self::duplicate_fields).collect(),
            JsonContents::Object(fields) => {
                let mut seen_names = std::collections::BTreeSet::new();
                let mut duplicates: Vec<&JsonField> =
                    fields.iter().filter(|field| !seen_names.insert(field.name.as_str())).collect();
                duplicates.extend(fields.iter().flat_map(|field| field.value.duplicate_fields()));
                duplicates
            }
        }
    }

    /// All fields at any depth, each with the offset of its enclosing object.
    pub(crate) fn all_fields(&self) -> Vec<(usize, &JsonField)> {
        let direct_fields = self.object_fields().iter().map(|field| (self.range.start, field));
        let children: Vec<&Self> = match &self.contents {
            JsonContents::Object(fields) => fields.iter().map(|field| &field.value).collect(),
            JsonContents::List(elements) => elements.iter().collect(),
            JsonContents::Scalar => Vec::new(),
        };
        direct_fields.chain(children.into_iter().flat_map(Self::all_fields)).collect()
    }
}

struct SpanParser<'a> {
    text: &'a str,
    offset: usize,
}

impl SpanParser<'_> {
    fn parse_value(&mut self, depth: usize) -> Result<JsonNode, usize> {
        let next_byte = self.peek();
        let start = self.offset;
        let contents = match next_byte {
            Some(b'{' | b'[') if depth == MAX_JSON_DEPTH => return Err(start),
            Some(b'{') => JsonContents::Object(self.parse_fields(depth)?),
            Some(b'[') => JsonContents::List(self.parse_elements(depth)?),
            Some(b'"') => {
                self.scan_string();
                JsonContents::Scalar
            }
            Some(_) | None => {
                self.skip_scalar();
                JsonContents::Scalar
            }
        };
        Ok(JsonNode { range: start..self.offset, contents })
    }

    fn parse_fields(&mut self, depth: usize) -> Result<Vec<JsonField>, usize> {
        let mut fields = Vec::new();
        self.offset += 1;
        while self.peek() == Some(b'"') {
            let key_range = self.scan_string();
            self.skip_byte(b':');
            let quoted_name = &self.text[key_range.clone()];
            let name = serde_json::from_str(quoted_name).unwrap_or_else(|_| quoted_name.to_owned());
            fields.push(JsonField { key_range, name, value: self.parse_value(depth + 1)? });
            self.skip_byte(b',');
        }
        self.skip_byte(b'}');
        Ok(fields)
    }

    fn parse_elements(&mut self, depth: usize) -> Result<Vec<JsonNode>, usize> {
        let mut elements = Vec::new();
        self.offset += 1;
        while self.peek().is_some_and(|next_byte| next_byte != b']') {
            let offset_before = self.offset;
            elements.push(self.parse_value(depth + 1)?);
            self.skip_byte(b',');
            if self.offset == offset_before {
                break;
            }
        }
        self.skip_byte(b']');
        Ok(elements)
    }

    /// Skips whitespace and returns the next byte without consuming that byte.
    fn peek(&mut self) -> Option<u8> {
        let rest = &self.text.as_bytes()[self.offset..];
        self.offset += rest.iter().take_while(|byte| byte.is_ascii_whitespace()).count();
        self.text.as_bytes().get(self.offset).copied()
    }

    fn skip_byte(&mut self, byte: u8) {
        if self.peek() == Some(byte) {
            self.offset += 1;
        }
    }

    /// Consumes a string and returns its range, including the quotes.
    fn scan_string(&mut self) -> Range<usize> {
        let start = self.offset;
        let mut is_escaped = false;
        for byte in &self.text.as_bytes()[start + 1..] {
            self.offset += 1;
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = true,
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

    const SAMPLE_JSON: &str = r#" {"a": [1, {"b": "x\"}"}, []], "a": true, "c\n": {} } "#;

    #[test]
    fn json_path_lookup_returns_byte_range_of_the_value() {
        let span_tree = JsonNode::parse(SAMPLE_JSON).unwrap();
        let text_at =
            |path_steps: &[PathStep<'_>]| &SAMPLE_JSON[span_tree.find_by_path(path_steps).node.range.clone()];
        assert_eq!(text_at(&[]), SAMPLE_JSON.trim());
        assert_eq!(text_at(&[PathStep::Field("a"), PathStep::Item(0)]), "1");
        assert_eq!(text_at(&[PathStep::Field("a"), PathStep::Item(1), PathStep::Field("b")]), r#""x\"}""#);
        assert_eq!(text_at(&[PathStep::Field("a"), PathStep::Item(2)]), "[]");
        assert_eq!(text_at(&[PathStep::Field("c\n")]), "{}");
        assert_eq!(
            text_at(&[PathStep::Field("a"), PathStep::Item(9)]),
            r#"[1, {"b": "x\"}"}, []]"#,
            "the nearest above"
        );
        let range_with_key = span_tree.find_by_path(&[PathStep::Field("c\n")]).range_with_key.unwrap();
        assert_eq!(&SAMPLE_JSON[range_with_key], r#""c\n": {}"#);
    }

    #[test]
    fn duplicate_json_object_fields_are_detected() {
        let span_tree = JsonNode::parse(SAMPLE_JSON).unwrap();
        let duplicate_offsets: Vec<usize> =
            span_tree.duplicate_fields().iter().map(|field| field.key_range.start).collect();
        assert_eq!(duplicate_offsets, [SAMPLE_JSON.rfind("\"a\"").unwrap()]);
    }

    #[test]
    fn json_nested_beyond_max_depth_is_rejected() {
        let too_deep_json = "[".repeat(100_000);
        assert_eq!(JsonNode::parse(&too_deep_json).unwrap_err(), MAX_JSON_DEPTH);
        let max_depth_json = format!("{}{}", "[".repeat(MAX_JSON_DEPTH), "]".repeat(MAX_JSON_DEPTH));
        assert!(JsonNode::parse(&max_depth_json).is_ok());
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn span_parser_never_panics_on_arbitrary_text(text in r#"[\[\]{}",:\\ a1é]{0,40}"#) {
            if let Ok(span_tree) = JsonNode::parse(&text) {
                span_tree.duplicate_fields();
            }
        }
    }
}
