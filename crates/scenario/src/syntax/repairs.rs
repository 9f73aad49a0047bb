//! Tracks what error recovery removed from a text and inserted into it.
//!
//! Validation uses this to tell which values it can rely on. All ranges refer to the repaired text.

use crate::syntax::suggest::nearest;
use std::ops::Range;

/// The removals and placeholders in a repaired text.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    removals: Vec<Removal>,
    placeholders: Vec<Range<usize>>,
}

/// An element or a field that was blanked out.
#[derive(Debug)]
struct Removal {
    range: Range<usize>,
    /// The offset of the enclosing object or list, if the removal may have left it incomplete.
    parent: Option<usize>,
    /// The name, if it was a field.
    name: Option<String>,
}

impl Repairs {
    /// Records the removal of an element or named field from the container that starts at `parent`.
    pub(crate) fn record_removal(
        &mut self,
        range: Range<usize>,
        parent: Option<usize>,
        name: Option<String>,
    ) {
        self.removals.push(Removal { range, parent, name });
    }

    /// Records that a placeholder was inserted at `range`.
    pub(crate) fn record_placeholder(&mut self, range: Range<usize>) {
        self.shift_after(&range);
        self.placeholders.push(range);
    }

    /// Shifts all recorded ranges to account for an insertion.
    pub(crate) fn shift_after(&mut self, inserted: &Range<usize>) {
        for removal in &mut self.removals {
            shift_range(&mut removal.range, inserted);
            removal.parent = removal
                .parent
                .map(|offset| if offset >= inserted.start { offset + inserted.len() } else { offset });
        }
        self.placeholders.iter_mut().for_each(|range| shift_range(range, inserted));
    }

    /// Returns true if a direct child was removed from the container that starts at `parent`.
    pub(crate) fn has_removal_in(&self, parent: usize) -> bool {
        self.removals.iter().any(|removal| removal.parent == Some(parent))
    }

    /// Returns true if a field with this or a similar name was removed from the object at `parent`.
    pub(crate) fn field_was_removed(&self, parent: usize, name: &str) -> bool {
        let has_similar_name = |removed: &Removal| {
            removed.name.as_deref().is_some_and(|removed| nearest(removed, [name]).is_some())
        };
        self.removals.iter().any(|removal| removal.parent == Some(parent) && has_similar_name(removal))
    }

    /// Returns true if `range` lies inside a placeholder.
    pub(crate) fn is_placeholder(&self, range: &Range<usize>) -> bool {
        self.placeholders.iter().any(|placeholder| contains_range(placeholder, range))
    }

    /// Returns true if `range` contains a removal or placeholder, or lies inside a placeholder.
    pub(crate) fn affects(&self, range: &Range<usize>) -> bool {
        self.removals.iter().any(|removal| contains_range(range, &removal.range))
            || self
                .placeholders
                .iter()
                .any(|placeholder| contains_range(range, placeholder) || contains_range(placeholder, range))
    }
}

/// Adjusts a range for text that was inserted before or inside it.
pub(crate) fn shift_range(range: &mut Range<usize>, inserted: &Range<usize>) {
    if range.start >= inserted.start {
        range.start += inserted.len();
    }
    if range.end > inserted.start {
        range.end += inserted.len();
    }
}

fn contains_range(outer: &Range<usize>, inner: &Range<usize>) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}
