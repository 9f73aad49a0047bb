//! A parsed EDN or JSON value, which Clojure calls a form.

use std::fmt;

/// The maximum number of characters of a value that an error message shows.
const MAX_DISPLAY_CHARS: usize = 72;

/// An EDN or JSON value, normalized so that different spellings of one value compare equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    /// `nil` or `null`.
    Nil,
    /// A number, keyword, symbol, character, boolean or regular expression.
    Atom(Box<str>),
    /// A string, with its escapes decoded.
    Text(Box<str>),
    List(Box<[Form]>),
    /// A map, sorted by key.
    Map(Box<[(Form, Form)]>),
    /// A set, in sorted order.
    Set(Box<[Form]>),
    Tagged(Box<(String, Form)>),
}

impl Form {
    fn untagged(&self) -> &Self {
        if let Self::Tagged(tagged) = self { tagged.1.untagged() } else { self }
    }

    /// The text of a string or word, without the colon of a keyword.
    pub(super) fn name(&self) -> Option<&str> {
        let (Self::Atom(text) | Self::Text(text)) = self else { return None };
        Some(text.strip_prefix(':').unwrap_or(text))
    }

    /// The named entries of a map or record.
    pub(super) fn fields(&self) -> impl Iterator<Item = (&str, &Self)> {
        let entries = if let Self::Map(entries) = self.untagged() { &entries[..] } else { &[] };
        entries.iter().filter_map(|(key, value)| Some((key.name()?, value)))
    }

    pub(super) fn get(&self, field: &str) -> Option<&Self> {
        self.fields().find_map(|(name, value)| (name == field).then_some(value))
    }

    /// A field, unless it is missing or nil.
    pub(super) fn get_non_nil(&self, field: &str) -> Option<&Self> {
        self.get(field).filter(|value| !value.is_nil())
    }

    pub(super) fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    /// Parses an unsigned integer, which may be quoted. Text such as `"007"` is not a number.
    pub(super) fn number(&self) -> Option<u64> {
        let (Self::Atom(text) | Self::Text(text)) = self else { return None };
        text.parse().ok().filter(|_| text.len() == 1 || !text.starts_with(['0', '+']))
    }

    pub(super) fn pair(&self) -> Option<(&Self, &Self)> {
        let Self::List(elements) = self.untagged() else { return None };
        let [first, second] = &elements[..] else { return None };
        Some((first, second))
    }

    /// Formats the value for an error message. A long value is elided in the middle, because appends
    /// change its end.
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

/// Distinct values always format differently.
impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn join<'a>(forms: impl Iterator<Item = &'a Form>) -> String {
            forms.map(Form::to_string).collect::<Vec<_>>().join(" ")
        }
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Atom(atom) => f.write_str(atom),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::List(elements) => write!(f, "[{}]", join(elements.iter())),
            Self::Map(entries) => write!(f, "{{{}}}", join(entries.iter().flat_map(|(k, v)| [k, v]))),
            Self::Set(elements) => write!(f, "#{{{}}}", join(elements.iter())),
            Self::Tagged(tagged) => write!(f, "{} {}", tagged.0, tagged.1),
        }
    }
}
