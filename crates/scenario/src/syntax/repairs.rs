//! Tracks the malformed values that error recovery removed from a scenario file's text, and the
//! placeholders that it inserted.
//!
//! Validation uses these records to avoid follow-on errors about repaired values. All byte ranges
//! refer to the repaired text.

use crate::syntax::suggest::closest_match;
use std::ops::Range;

/// The malformed values that error recovery removed from a text, and the placeholders it inserted.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    removals: Vec<Removal>,
    placeholders: Vec<Range<usize>>,
}

/// A malformed list element or object field that error recovery replaced with spaces.
#[derive(Debug)]
struct Removal {
    range: Range<usize>,
    /// The byte offset of the enclosing object or list, if the removal may have left that container
    /// incomplete.
    parent_offset: Option<usize>,
    /// The name of the removed field, or `None` for a list element.
    field_name: Option<String>,
    text: String,
}

impl Repairs {
    /// Records the removal of an element or named field from the container that starts at `parent_offset`.
    pub(crate) fn record_removal(
        &mut self,
        range: Range<usize>,
        parent_offset: Option<usize>,
        field_name: Option<String>,
        text: String,
    ) {
        self.removals.push(Removal { range, parent_offset, field_name, text });
    }

    /// Records that a placeholder was inserted at `range`.
    pub(crate) fn record_placeholder(&mut self, range: Range<usize>) {
        self.shift_for_insertion(&range);
        self.placeholders.push(range);
    }

    /// Shifts all recorded ranges to account for an insertion.
    pub(crate) fn shift_for_insertion(&mut self, inserted_range: &Range<usize>) {
        for removal in &mut self.removals {
            shift_range(&mut removal.range, inserted_range);
            removal.parent_offset = removal.parent_offset.map(|offset| {
                if offset >= inserted_range.start { offset + inserted_range.len() } else { offset }
            });
        }
        self.placeholders.iter_mut().for_each(|range| shift_range(range, inserted_range));
    }

    /// Returns true if error recovery removed a field or element directly from the object or list that
    /// starts at `parent_offset`.
    pub(crate) fn has_removal_in(&self, parent_offset: usize) -> bool {
        self.removals.iter().any(|removal| removal.parent_offset == Some(parent_offset))
    }

    /// Returns true if a field called `field_name`, or a likely misspelling of that name, was removed from the
    /// object that starts at `parent_offset`.
    pub(crate) fn field_was_removed(&self, parent_offset: usize, field_name: &str) -> bool {
        let has_similar_name = |removal: &Removal| {
            removal
                .field_name
                .as_deref()
                .is_some_and(|removed_name| closest_match(removed_name, [field_name]).is_some())
        };
        self.removals
            .iter()
            .any(|removal| removal.parent_offset == Some(parent_offset) && has_similar_name(removal))
    }

    /// Returns true if a field with this name was removed from any object, and contained this text.
    pub(crate) fn has_removed_text(&self, field_name: &str, text: &str) -> bool {
        self.removals
            .iter()
            .any(|removal| removal.field_name.as_deref() == Some(field_name) && removal.text.contains(text))
    }

    /// Returns true if `range` lies inside a placeholder.
    pub(crate) fn is_placeholder(&self, range: &Range<usize>) -> bool {
        self.placeholders.iter().any(|placeholder| contains_range(placeholder, range))
    }

    /// Returns true if `range` contains a removal or placeholder, or lies inside a placeholder.
    pub(crate) fn has_repair_in(&self, range: &Range<usize>) -> bool {
        self.removals.iter().any(|removal| contains_range(range, &removal.range))
            || self
                .placeholders
                .iter()
                .any(|placeholder| contains_range(range, placeholder) || contains_range(placeholder, range))
    }
}

/// Updates `range` after text was inserted at `inserted_range`. An earlier insertion moves the range, and an
/// insertion inside the range extends it.
pub(crate) fn shift_range(range: &mut Range<usize>, inserted_range: &Range<usize>) {
    if range.start >= inserted_range.start {
        range.start += inserted_range.len();
    }
    if range.end > inserted_range.start {
        range.end += inserted_range.len();
    }
}

fn contains_range(outer: &Range<usize>, inner: &Range<usize>) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}
