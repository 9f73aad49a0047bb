//! The path to a value in a scenario file, such as `network.loss` or `chaos[0].pick[2].for`.
//!
//! A path locates errors, and also determines the random number used to sample the value at that
//! path. Each path borrows its parent from the stack, so building one does not allocate.

use core::fmt::NumBuffer;
use std::fmt;

/// The path to a value in a JSON document, stored as the parent's path plus a field name or list index.
#[derive(Clone, Copy, Debug)]
pub(crate) enum JsonPath<'a> {
    /// The whole file.
    Root,
    /// A field of an object.
    Field(&'a JsonPath<'a>, &'a str),
    /// An element of a list, counted from 0.
    Item(&'a JsonPath<'a>, usize),
}

/// One component of a JSON path: a field name or a list index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PathStep<'a> {
    /// Selects the object field with this name.
    Field(&'a str),
    /// Selects the list element at this 0-based index.
    Item(usize),
}

impl<'a> JsonPath<'a> {
    /// The path to a field of this object.
    pub(crate) fn field(&'a self, name: &'a str) -> Self {
        Self::Field(self, name)
    }

    /// The path to an element of this list.
    pub(crate) fn item(&'a self, index: usize) -> Self {
        Self::Item(self, index)
    }

    /// The field names and list indexes that lead from the root of the file to this value.
    pub(crate) fn path_steps(&self) -> Vec<PathStep<'a>> {
        let (parent, last_step) = match self {
            Self::Root => return Vec::new(),
            Self::Field(parent, name) => (parent, PathStep::Field(name)),
            Self::Item(parent, index) => (parent, PathStep::Item(*index)),
        };
        let mut steps = parent.path_steps();
        steps.push(last_step);
        steps
    }

    /// Every seed needs the text of dozens of paths, so this avoids nested formatting and a growing string.
    pub(crate) fn text(&self) -> String {
        let mut text = String::with_capacity(64);
        self.append_to(&mut text);
        text
    }

    fn append_to(&self, text: &mut String) {
        match self {
            Self::Root => {}
            Self::Field(JsonPath::Root, name) => text.push_str(name),
            Self::Field(parent, name) => {
                parent.append_to(text);
                text.push('.');
                text.push_str(name);
            }
            Self::Item(parent, index) => {
                parent.append_to(text);
                text.push('[');
                text.push_str(index.format_into(&mut NumBuffer::new()));
                text.push(']');
            }
        }
    }
}

impl fmt::Display for JsonPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_path_is_displayed_with_dots_and_brackets() {
        let root = JsonPath::Root;
        let chaos_path = root.field("chaos");
        let (first_chaos_path, network_path) = (chaos_path.item(0), root.field("network"));
        assert_eq!(first_chaos_path.field("every").to_string(), "chaos[0].every");
        assert_eq!(network_path.field("loss").to_string(), "network.loss");
    }
}
