//! A file's text with `--set` overrides applied, which tracks the origin of every byte.

use crate::syntax::problem::Problem;
use crate::syntax::setting::{Segment, SegmentKind, Setting};
use crate::syntax::spans::{Contents, JsonNode};
use std::ops::Range;

/// Text assembled from fragments of the file and of overrides.
#[derive(Debug)]
pub(crate) struct PatchedText {
    text: String,
    fragments: Vec<Fragment>,
}

/// The origin of a contiguous part of the text.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Fragment {
    /// The length in the patched text, in bytes.
    length: usize,
    /// The source: 0 is the file, n is the nth override.
    source: usize,
    /// The byte range in the source. If its length differs from `length`, each byte of the fragment
    /// maps to the whole range.
    source_range: Range<usize>,
}

impl Fragment {
    fn is_verbatim(&self) -> bool {
        self.length == self.source_range.len()
    }

    /// Returns a subrange of the fragment.
    fn slice(&self, slice: Range<usize>) -> Self {
        let source_range = match self.is_verbatim() {
            true => self.source_range.start + slice.start..self.source_range.start + slice.end,
            false => self.source_range.clone(),
        };
        Self { length: slice.len(), source: self.source, source_range }
    }
}

/// Text to insert, and the source range that it maps to.
type Insert = (String, Range<usize>);

impl PatchedText {
    /// Wraps a file's unmodified text.
    pub(crate) fn new(text: String) -> Self {
        let fragment = Fragment { length: text.len(), source: 0, source_range: 0..text.len() };
        Self { text, fragments: vec![fragment] }
    }

    /// Replaces a byte range of the file with JSON that maps back to that range.
    pub(crate) fn replace(&mut self, range: Range<usize>, json: String) {
        self.splice(range.clone(), 0, vec![(json, range)]);
    }

    /// Blanks out comments and trailing commas, preserving all offsets.
    ///
    /// # Errors
    ///
    /// The offset of a `/` that does not start a comment.
    pub(crate) fn strip_comments(&mut self) -> Result<(), usize> {
        let original = self.text.clone();
        json_strip_comments::strip(&mut self.text).map_err(|_| {
            let last_change = original.bytes().zip(self.text.bytes()).rposition(|(a, b)| a != b);
            self.origin(&(last_change.unwrap_or(0)..original.len())).1.start
        })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns the text, discarding the origins.
    pub(crate) fn into_text(self) -> String {
        self.text
    }

    /// Maps a byte range to its source and the range there. If it spans several sources, the first
    /// wins.
    pub(crate) fn origin(&self, range: &Range<usize>) -> (usize, Range<usize>) {
        let mut start = 0;
        let mut origin: Option<(usize, Range<usize>)> = None;
        for fragment in &self.fragments {
            let (low, high) = (range.start.max(start), range.end.min(start + fragment.length));
            let is_last = start + fragment.length == self.text.len();
            if low < high || (origin.is_none() && is_last) {
                let overlap = fragment.slice(low.min(start + fragment.length) - start..high.max(low) - start);
                match &mut origin {
                    None => origin = Some((overlap.source, overlap.source_range)),
                    Some((source, merged)) if *source == overlap.source => {
                        merged.end = merged.end.max(overlap.source_range.end)
                    }
                    Some(_) => break,
                }
            }
            start += fragment.length;
        }
        origin.unwrap_or((0, range.clone()))
    }

    /// Applies the override with this 1-based number, creating any missing parts of its path.
    ///
    /// # Errors
    ///
    /// If the path does not fit the file. The problem's range refers to the `--set` argument.
    pub(crate) fn apply(&mut self, setting_number: usize, setting: &Setting) -> Result<(), Problem> {
        // Excessive nesting is reported later, when the file is deserialized.
        let Ok(tree) = JsonNode::parse(&self.text) else { return Ok(()) };
        let mut node = &tree;
        for (depth, segment) in setting.path().iter().enumerate() {
            let Some(child) = node.child(segment.step()) else {
                let (range, inserts) = insertion_for(node, setting, depth)?;
                self.splice(range, setting_number, inserts);
                return Ok(());
            };
            node = child.node;
        }
        self.splice(node.range.clone(), setting_number, value_inserts(setting));
        Ok(())
    }

    /// Replaces a byte range with spaces, preserving all offsets.
    pub(crate) fn blank(&mut self, range: Range<usize>) {
        let blank = |byte| if byte == b'\n' { '\n' } else { ' ' };
        let blanks: String = self.text[range.clone()].bytes().map(blank).collect();
        self.text.replace_range(range, &blanks);
    }

    /// Inserts text at `offset`, which must not be 0. The text has the origin of the byte before it.
    pub(crate) fn insert(&mut self, offset: usize, text: String) {
        let (source, origin) = self.origin(&(offset - 1..offset));
        self.splice(offset..offset, source, vec![(text, origin)]);
    }

    fn splice(&mut self, range: Range<usize>, source: usize, inserts: Vec<Insert>) {
        let mut fragments = self.fragments_in(0..range.start);
        let mut inserted = String::new();
        for (text, origin) in inserts {
            fragments.push(Fragment { length: text.len(), source, source_range: origin });
            inserted.push_str(&text);
        }
        fragments.extend(self.fragments_in(range.end..self.text.len()));
        self.text.replace_range(range, &inserted);
        self.fragments = fragments;
    }

    /// The fragments that cover a byte range, trimmed to it.
    fn fragments_in(&self, range: Range<usize>) -> Vec<Fragment> {
        let mut start = 0;
        let mut slices = Vec::new();
        for fragment in &self.fragments {
            let (low, high) = (range.start.max(start), range.end.min(start + fragment.length));
            if low < high {
                slices.push(fragment.slice(low - start..high - start));
            }
            start += fragment.length;
        }
        slices
    }
}

/// Returns where and what to insert to create an override's path from segment `depth` on. `node` is the
/// value that lacks this child.
fn insertion_for(
    node: &JsonNode,
    setting: &Setting,
    depth: usize,
) -> Result<(Range<usize>, Vec<Insert>), Problem> {
    let segment = &setting.path()[depth];
    let comma = |empty: bool| if empty { "" } else { ", " };
    match (&node.contents, &segment.kind) {
        (Contents::Object(members), SegmentKind::Field(name)) => {
            let mut inserts = vec![key_insert(segment, name)];
            inserts.extend(nested_value(setting, depth + 1)?);
            inserts.push((comma(members.is_empty()).to_owned(), segment.range.clone()));
            Ok((node.range.start + 1..node.range.start + 1, inserts))
        }
        (Contents::List(nodes), SegmentKind::Item(index)) if *index == nodes.len() => {
            let mut inserts = vec![(comma(nodes.is_empty()).to_owned(), segment.range.clone())];
            inserts.extend(nested_value(setting, depth + 1)?);
            Ok((node.range.end - 1..node.range.end - 1, inserts))
        }
        (Contents::List(nodes), SegmentKind::Item(_)) => {
            let message =
                format!("index out of range: the list has length {0}; use index {0} to append", nodes.len());
            Err(Problem::new(segment.range.clone(), message))
        }
        (Contents::List(_), SegmentKind::Field(_)) => {
            Err(Problem::new(segment.range.clone(), "a list has no fields: expected an index such as `[0]`"))
        }
        (Contents::Object(_), SegmentKind::Item(_)) => {
            Err(Problem::new(segment.range.clone(), "cannot index an object: expected the name of a field"))
        }
        (Contents::Leaf, _) => {
            Err(Problem::new(segment.range.clone(), "the parent value is not an object or a list"))
        }
    }
}

/// An override's value, wrapped in the objects and lists that the rest of its path requires.
fn nested_value(setting: &Setting, depth: usize) -> Result<Vec<Insert>, Problem> {
    let (mut opening, mut closing) = (Vec::new(), Vec::new());
    for segment in &setting.path()[depth..] {
        let segment_range = || segment.range.clone();
        match &segment.kind {
            SegmentKind::Field(name) => {
                opening.extend([("{".to_owned(), segment_range()), key_insert(segment, name)]);
                closing.push(("}".to_owned(), segment_range()));
            }
            SegmentKind::Item(0) => {
                opening.push(("[".to_owned(), segment_range()));
                closing.push(("]".to_owned(), segment_range()));
            }
            SegmentKind::Item(_) => {
                return Err(Problem::new(
                    segment_range(),
                    "this list does not exist yet; use index 0 to create it",
                ));
            }
        }
    }
    opening.extend(value_inserts(setting));
    opening.extend(closing.into_iter().rev());
    Ok(opening)
}

fn key_insert(segment: &Segment, name: &str) -> Insert {
    (format!("\"{name}\": "), segment.range.clone())
}

/// An override's value as JSON. In a string without escapes, each byte keeps its exact origin.
fn value_inserts(setting: &Setting) -> Vec<Insert> {
    let range = setting.value_range();
    if let Some(json) = setting.as_json() {
        return vec![(json.to_owned(), range)];
    }
    let text = setting.as_text();
    let quoted = serde_json::Value::from(text).to_string();
    if quoted.len() != text.len() + 2 {
        return vec![(quoted, range)];
    }
    let quote = |offset: usize| ("\"".to_owned(), offset..offset);
    vec![quote(range.start), (text.to_owned(), range.clone()), quote(range.end)]
}
