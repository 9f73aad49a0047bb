//! A parsed EDN or JSON value.

use std::fmt;

/// The maximum number of characters of a value that an error message shows.
const MAX_DISPLAY_CHARS: usize = 72;

/// An EDN or JSON value, normalized so that different spellings of one value compare equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ParsedValue {
    /// `nil` or `null`.
    Nil,
    /// A number, keyword, symbol, character, boolean or regular expression.
    Atom(Box<str>),
    /// A string, with its escapes decoded.
    String(Box<str>),
    List(Box<[ParsedValue]>),
    /// A map, sorted by key.
    Map(Box<[(ParsedValue, ParsedValue)]>),
    /// A set, in sorted order.
    Set(Box<[ParsedValue]>),
    Tagged(Box<(String, ParsedValue)>),
}

impl ParsedValue {
    fn without_tags(&self) -> &Self {
        if let Self::Tagged(tagged) = self { tagged.1.without_tags() } else { self }
    }

    /// Returns the text of a string or atom, without the leading colon of a keyword.
    pub(super) fn as_name(&self) -> Option<&str> {
        let (Self::Atom(text) | Self::String(text)) = self else { return None };
        Some(text.strip_prefix(':').unwrap_or(text))
    }

    /// Returns the entries of a map (or tagged map) whose keys are strings or atoms.
    pub(super) fn fields(&self) -> impl Iterator<Item = (&str, &Self)> {
        let entries = if let Self::Map(entries) = self.without_tags() { &entries[..] } else { &[] };
        entries.iter().filter_map(|(key, value)| Some((key.as_name()?, value)))
    }

    pub(super) fn get(&self, field: &str) -> Option<&Self> {
        self.fields().find_map(|(name, value)| (name == field).then_some(value))
    }

    /// Returns the value of a map field, or `None` if the field is missing or nil.
    pub(super) fn get_non_nil(&self, field: &str) -> Option<&Self> {
        self.get(field).filter(|value| !value.is_nil())
    }

    pub(super) fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    /// Parses an unsigned integer, which may be quoted. Text such as `"007"` is not a number.
    pub(super) fn as_u64(&self) -> Option<u64> {
        let (Self::Atom(text) | Self::String(text)) = self else { return None };
        text.parse().ok().filter(|_| text.len() == 1 || !text.starts_with(['0', '+']))
    }

    pub(super) fn as_pair(&self) -> Option<(&Self, &Self)> {
        let Self::List(elements) = self.without_tags() else { return None };
        let [first, second] = &elements[..] else { return None };
        Some((first, second))
    }

    /// Formats the value for an error message. A long value is elided in the middle rather than at the
    /// end, because values built by appends differ at the end.
    pub(super) fn abbreviated(&self) -> String {
        let chars: Vec<char> = self.to_string().chars().collect();
        if chars.len() <= MAX_DISPLAY_CHARS {
            return chars.iter().collect();
        }
        let (head, tail) =
            (&chars[..MAX_DISPLAY_CHARS / 4], &chars[chars.len() - MAX_DISPLAY_CHARS * 2 / 3..]);
        head.iter().chain(&['.'; 3]).chain(tail).collect()
    }
}

/// Formats the value so that distinct values always give distinct text.
impl fmt::Display for ParsedValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn join_with_spaces<'a>(values: impl Iterator<Item = &'a ParsedValue>) -> String {
            values.map(ParsedValue::to_string).collect::<Vec<_>>().join(" ")
        }
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Atom(atom) => f.write_str(atom),
            Self::String(text) => write!(f, "{text:?}"),
            Self::List(elements) => write!(f, "[{}]", join_with_spaces(elements.iter())),
            Self::Map(entries) => {
                write!(f, "{{{}}}", join_with_spaces(entries.iter().flat_map(|(k, v)| [k, v])))
            }
            Self::Set(elements) => write!(f, "#{{{}}}", join_with_spaces(elements.iter())),
            Self::Tagged(tagged) => write!(f, "{} {}", tagged.0, tagged.1),
        }
    }
}
