//! The path to a value in a scenario file, such as `network.loss` or `chaos[0].pick[2].for`.
//!
//! Paths key the sampling of random values and locate errors. A path borrows its parent from the
//! stack, so it needs no allocation.

use std::fmt;

/// A JSON path, as a parent path and one more step.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Path<'a> {
    /// The whole file.
    Root,
    /// A field of an object.
    Field(&'a Path<'a>, &'a str),
    /// An element of a list, counted from 0.
    Item(&'a Path<'a>, usize),
}

/// One step of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PathStep<'a> {
    /// Into a field of an object.
    Field(&'a str),
    /// Into an element of a list, counted from 0.
    Item(usize),
}

impl<'a> Path<'a> {
    /// The path to a field of this object.
    pub(crate) fn field(&'a self, name: &'a str) -> Self {
        Self::Field(self, name)
    }

    /// The path to an element of this list.
    pub(crate) fn item(&'a self, index: usize) -> Self {
        Self::Item(self, index)
    }

    /// The steps from the root.
    pub(crate) fn steps(&self) -> Vec<PathStep<'a>> {
        let (parent, step) = match self {
            Self::Root => return Vec::new(),
            Self::Field(parent, name) => (parent, PathStep::Field(name)),
            Self::Item(parent, index) => (parent, PathStep::Item(*index)),
        };
        let mut steps = parent.steps();
        steps.push(step);
        steps
    }
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Root => Ok(()),
            Self::Field(Path::Root, name) => f.write_str(name),
            Self::Field(parent, name) => write!(f, "{parent}.{name}"),
            Self::Item(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_displays_with_dots_and_brackets() {
        let root = Path::Root;
        let chaos = root.field("chaos");
        let (first, network) = (chaos.item(0), root.field("network"));
        assert_eq!(first.field("every").to_string(), "chaos[0].every");
        assert_eq!(network.field("loss").to_string(), "network.loss");
    }
}
