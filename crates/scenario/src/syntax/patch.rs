//! A scenario file's text with `--set` overrides applied. Every byte can be traced back to the file or
//! to an override, so that errors point at what the user wrote.

use crate::syntax::problem::Problem;
use crate::syntax::setting::{PathSegment, SegmentKind, Setting};
use crate::syntax::spans::{JsonContents, JsonNode};
use std::ops::Range;

/// A scenario file's text with `--set` overrides applied, and a source map that gives the origin of
/// every byte.
#[derive(Debug, Default)]
pub(crate) struct PatchedText {
    text: String,
    /// In order, each with its offset in the text.
    fragments: Vec<(usize, TextFragment)>,
}

/// A contiguous part of the patched text, and the file or `--set` argument that the part came from.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TextFragment {
    /// The length in the patched text, in bytes.
    length: usize,
    /// Where the fragment came from: 0 is the scenario file, and n is the nth `--set` override.
    source_index: usize,
    /// The byte range in the file or `--set` argument that the fragment came from. If the range's length
    /// differs from `length`, every byte of the fragment maps to the whole range.
    source_range: Range<usize>,
}

impl TextFragment {
    /// Returns true if each byte of the fragment maps to one byte of `source_range`.
    fn maps_byte_for_byte(&self) -> bool {
        self.length == self.source_range.len()
    }

    /// Returns a subrange of the fragment.
    fn slice(&self, subrange: Range<usize>) -> Self {
        let source_range = match self.maps_byte_for_byte() {
            true => self.source_range.start + subrange.start..self.source_range.start + subrange.end,
            false => self.source_range.clone(),
        };
        Self { length: subrange.len(), source_index: self.source_index, source_range }
    }
}

/// Text to insert, and the byte range in the file or `--set` argument where errors in that text are
/// reported.
type Insertion = (String, Range<usize>);

/// A part of the text that [`PatchedText::rearrange`] puts together.
pub(crate) enum Piece {
    /// A byte range of the present text. Errors in it are still reported where it came from.
    Copy(Range<usize>),
    /// Errors in it are reported at the next copied piece.
    New(&'static str),
    /// Errors in it are reported where the replaced text came from.
    Substitute(String),
}

/// A byte range of the patched text, and what takes its place.
pub(crate) type Edit = (Range<usize>, Vec<Piece>);

impl PatchedText {
    /// Wraps a file's unmodified text.
    pub(crate) fn new(text: String) -> Self {
        let fragment = TextFragment { length: text.len(), source_index: 0, source_range: 0..text.len() };
        Self { text, fragments: vec![(0, fragment)] }
    }

    /// Replaces byte ranges, which are in order. Errors in a new text are reported where the old one came from.
    pub(crate) fn substitute(&mut self, edits: impl IntoIterator<Item = (Range<usize>, String)>) {
        self.rearrange(
            edits.into_iter().map(|(range, json)| (range, vec![Piece::Substitute(json)])).collect(),
        );
    }

    /// Makes all edits in one pass, because a file can need one for each of its values. They are in order, and do not overlap.
    pub(crate) fn rearrange(&mut self, edits: Vec<Edit>) {
        if edits.is_empty() {
            return;
        }
        let mut result = Self::default();
        let mut copied_until = 0;
        for (range, pieces) in edits {
            result.push_copy(self, copied_until..range.start);
            copied_until = range.end;
            for (position, piece) in pieces.iter().enumerate() {
                match piece {
                    Piece::Copy(copied) => result.push_copy(self, copied.clone()),
                    Piece::New(text) => {
                        let start_of = |piece: &Piece| {
                            if let Piece::Copy(copied) = piece { Some(copied.start) } else { None }
                        };
                        let start = pieces[position..].iter().find_map(start_of).unwrap_or(range.start);
                        result.push(text, self.source_range_of(&(start..start + 1)));
                    }
                    Piece::Substitute(text) => result.push(text, self.source_range_of(&range)),
                }
            }
        }
        result.push_copy(self, copied_until..self.text.len());
        *self = result;
    }

    fn push(&mut self, text: &str, (source_index, source_range): (usize, Range<usize>)) {
        self.fragments
            .push((self.text.len(), TextFragment { length: text.len(), source_index, source_range }));
        self.text += text;
    }

    fn push_copy(&mut self, original: &Self, range: Range<usize>) {
        let mut start = self.text.len();
        self.text += &original.text[range.clone()];
        for fragment in original.fragments_in(range) {
            let length = fragment.length;
            self.fragments.push((start, fragment));
            start += length;
        }
    }

    /// Blanks out an element of a list or a field of an object, and one comma next to it.
    pub(crate) fn remove_element(&mut self, range: Range<usize>) {
        let (before, after) = (self.text[..range.start].trim_end(), self.text[range.end..].trim_start());
        self.blank_out(if after.starts_with(',') {
            range.start..self.text.len() - after.len() + 1
        } else if before.ends_with(',') {
            before.len() - 1..range.end
        } else {
            range
        });
    }

    /// Blanks out comments and trailing commas, preserving all offsets.
    ///
    /// # Errors
    ///
    /// The offset of a `/` that does not start a comment.
    pub(crate) fn strip_comments(&mut self) -> Result<(), usize> {
        let original_text = self.text.clone();
        json_strip_comments::strip(&mut self.text).map_err(|_| {
            let last_changed_offset = original_text.bytes().zip(self.text.bytes()).rposition(|(a, b)| a != b);
            self.source_range_of(&(last_changed_offset.unwrap_or(0)..original_text.len())).1.start
        })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns the patched text, discarding the mapping back to the file and the overrides.
    pub(crate) fn into_text(self) -> String {
        self.text
    }

    /// Maps a byte range of the patched text back to its source. Returns the source's index (0 for the
    /// file, n for the nth `--set` override) and the byte range in that source. If the range spans several
    /// sources, only the part from the first source is returned.
    pub(crate) fn source_range_of(&self, range: &Range<usize>) -> (usize, Range<usize>) {
        let mut fragments = self.fragments_in(range.clone());
        let Some(TextFragment { source_index, source_range, .. }) = fragments.next() else {
            // The range is empty, or lies beyond the end.
            let Some((start, fragment)) = self.fragments_from(range.start).first() else {
                return (0, range.clone());
            };
            let offset = range.start - start;
            return (fragment.source_index, fragment.slice(offset.min(fragment.length)..offset).source_range);
        };
        let same_source = fragments.take_while(|fragment| fragment.source_index == source_index);
        (
            source_index,
            source_range.start
                ..same_source.fold(source_range.end, |end, fragment| end.max(fragment.source_range.end)),
        )
    }

    /// Applies a `--set` override, creating any objects and lists that are missing along its path.
    /// `override_number` is the override's 1-based position on the command line. If the override is not
    /// written as such an argument, errors in the inserted text are reported at `location` in that source.
    ///
    /// # Errors
    ///
    /// If the override's path does not match the file's structure, for example by indexing an object.
    /// The error's byte range refers to the `--set` argument.
    pub(crate) fn apply_override(
        &mut self,
        override_number: usize,
        setting: &Setting,
        location: Option<Range<usize>>,
    ) -> Result<(), Problem> {
        // Excessive nesting is reported later, when the file is deserialized.
        let Ok(span_tree) = JsonNode::parse(&self.text) else { return Ok(()) };
        let mut json_node = &span_tree;
        let mut missing_part = None;
        for (depth, segment) in setting.path().iter().enumerate() {
            let Some(child) = json_node.child(segment.to_path_step()) else {
                missing_part = Some(missing_path_insertions(json_node, setting, depth)?);
                break;
            };
            json_node = child.node;
        }
        let (range, mut insertions) =
            missing_part.unwrap_or_else(|| (json_node.range.clone(), value_insertions(setting)));
        if let Some(location) = location {
            insertions.iter_mut().for_each(|(_, source_range)| source_range.clone_from(&location));
        }
        self.replace_with_insertions(range, override_number, insertions);
        Ok(())
    }

    /// Replaces a byte range with spaces, preserving all offsets.
    pub(crate) fn blank_out(&mut self, range: Range<usize>) {
        let to_blank = |byte| if byte == b'\n' { '\n' } else { ' ' };
        let blanks: String = self.text[range.clone()].bytes().map(to_blank).collect();
        self.text.replace_range(range, &blanks);
    }

    /// Inserts text at `offset`, which must not be 0. Errors in the inserted text are reported at the
    /// source position of the preceding byte.
    pub(crate) fn insert(&mut self, offset: usize, text: String) {
        let (source_index, source_range) = self.source_range_of(&(offset - 1..offset));
        self.replace_with_insertions(offset..offset, source_index, vec![(text, source_range)]);
    }

    fn replace_with_insertions(
        &mut self,
        range: Range<usize>,
        source_index: usize,
        insertions: Vec<Insertion>,
    ) {
        let mut result = Self::default();
        result.push_copy(self, 0..range.start);
        for (text, source_range) in insertions {
            result.push(&text, (source_index, source_range));
        }
        result.push_copy(self, range.end..self.text.len());
        *self = result;
    }

    /// The last fragment that starts by `offset`, and those after it.
    fn fragments_from(&self, offset: usize) -> &[(usize, TextFragment)] {
        &self.fragments[self.fragments.partition_point(|(start, _)| *start <= offset).saturating_sub(1)..]
    }

    /// Returns the fragments that overlap `range`, each trimmed to the overlap.
    fn fragments_in(&self, range: Range<usize>) -> impl Iterator<Item = TextFragment> {
        let fragments =
            self.fragments_from(range.start).iter().take_while(move |(start, _)| *start < range.end);
        fragments.filter_map(move |(start, fragment)| {
            let overlap = range.start.saturating_sub(*start)..fragment.length.min(range.end - start);
            (!overlap.is_empty()).then(|| fragment.slice(overlap))
        })
    }
}

/// Returns the position and the text to insert in order to create the missing part of an override's
/// path. `depth` is the index of the first missing path segment, and `json_node` is the existing JSON value
/// that must receive the new child.
fn missing_path_insertions(
    json_node: &JsonNode,
    setting: &Setting,
    depth: usize,
) -> Result<(Range<usize>, Vec<Insertion>), Problem> {
    let segment = &setting.path()[depth];
    let separator = |is_empty: bool| if is_empty { "" } else { ", " };
    match (&json_node.contents, &segment.kind) {
        (JsonContents::Object(fields), SegmentKind::Field(name)) => {
            let mut insertions = vec![key_insertion(segment, name)];
            insertions.extend(nested_value_insertions(setting, depth + 1)?);
            insertions.push((separator(fields.is_empty()).to_owned(), segment.range.clone()));
            Ok((json_node.range.start + 1..json_node.range.start + 1, insertions))
        }
        (JsonContents::List(elements), SegmentKind::Item(index)) if *index == elements.len() => {
            let mut insertions = vec![(separator(elements.is_empty()).to_owned(), segment.range.clone())];
            insertions.extend(nested_value_insertions(setting, depth + 1)?);
            Ok((json_node.range.end - 1..json_node.range.end - 1, insertions))
        }
        (JsonContents::List(elements), SegmentKind::Item(_)) => {
            let message = format!(
                "index out of range: the list has length {0}; use index {0} to append",
                elements.len()
            );
            Err(Problem::new(segment.range.clone(), message))
        }
        (JsonContents::List(_), SegmentKind::Field(_)) => {
            Err(Problem::new(segment.range.clone(), "a list has no fields: expected an index such as `[0]`"))
        }
        (JsonContents::Object(_), SegmentKind::Item(_)) => {
            Err(Problem::new(segment.range.clone(), "cannot index an object: expected the name of a field"))
        }
        (JsonContents::Scalar, _) => {
            Err(Problem::new(segment.range.clone(), "the parent value is not an object or a list"))
        }
    }
}

/// Returns the JSON text of an override's value, wrapped in one object or list for each path segment
/// from index `depth` on.
fn nested_value_insertions(setting: &Setting, depth: usize) -> Result<Vec<Insertion>, Problem> {
    let (mut insertions, mut closing_brackets) = (Vec::new(), Vec::new());
    for segment in &setting.path()[depth..] {
        let segment_range = || segment.range.clone();
        match &segment.kind {
            SegmentKind::Field(name) => {
                insertions.extend([("{".to_owned(), segment_range()), key_insertion(segment, name)]);
                closing_brackets.push(("}".to_owned(), segment_range()));
            }
            SegmentKind::Item(0) => {
                insertions.push(("[".to_owned(), segment_range()));
                closing_brackets.push(("]".to_owned(), segment_range()));
            }
            SegmentKind::Item(_) => {
                return Err(Problem::new(
                    segment_range(),
                    "this list does not exist yet; use index 0 to create it",
                ));
            }
        }
    }
    insertions.extend(value_insertions(setting));
    insertions.extend(closing_brackets.into_iter().rev());
    Ok(insertions)
}

fn key_insertion(segment: &PathSegment, name: &str) -> Insertion {
    (format!("\"{name}\": "), segment.range.clone())
}

/// Returns an override's value as JSON text, adding quotes if the value is not JSON. If quoting needs
/// no escapes, each byte still maps to its exact position in the `--set` argument.
fn value_insertions(setting: &Setting) -> Vec<Insertion> {
    let range = setting.value_range();
    if let Some(json) = setting.as_json() {
        return vec![(json.to_owned(), range)];
    }
    let text = setting.as_text();
    let quoted_text = serde_json::Value::from(text).to_string();
    if quoted_text.len() != text.len() + 2 {
        return vec![(quoted_text, range)];
    }
    let quote_insertion_at = |offset: usize| ("\"".to_owned(), offset..offset);
    vec![quote_insertion_at(range.start), (text.to_owned(), range.clone()), quote_insertion_at(range.end)]
}
