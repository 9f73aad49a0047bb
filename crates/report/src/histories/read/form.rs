//! A value of EDN or JSON.

use std::fmt;

/// The most characters of a value that a message shows.
const SHOWN_MAX: usize = 72;

/// A value. Equal values compare equal, however they were spelled.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    /// `nil` or `null`.
    Nil,
    /// A number, keyword, symbol, character, boolean or regular expression.
    Word(Box<str>),
    /// A string, with its escapes decoded.
    Text(Box<str>),
    List(Box<[Form]>),
    /// Sorted by key.
    Map(Box<[(Form, Form)]>),
    /// Sorted.
    Set(Box<[Form]>),
    Tagged(Box<(String, Form)>),
}

impl Form {
    fn untagged(&self) -> &Self {
        if let Self::Tagged(tagged) = self { tagged.1.untagged() } else { self }
    }

    /// The text of a string or word, without the colon of a keyword.
    pub(super) fn name(&self) -> Option<&str> {
        let (Self::Word(text) | Self::Text(text)) = self else { return None };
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
    pub(super) fn given(&self, field: &str) -> Option<&Self> {
        self.get(field).filter(|value| !value.is_nil())
    }

    pub(super) fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    /// An unsigned integer, which may be quoted. `"007"` is a string.
    pub(super) fn number(&self) -> Option<u64> {
        let (Self::Word(text) | Self::Text(text)) = self else { return None };
        text.parse().ok().filter(|_| text.len() == 1 || !text.starts_with(['0', '+']))
    }

    pub(super) fn pair(&self) -> Option<(&Self, &Self)> {
        let Self::List(elements) = self.untagged() else { return None };
        let [first, second] = &elements[..] else { return None };
        Some((first, second))
    }

    /// The value for a message. A long one loses its middle, because appends change the end.
    pub(super) fn brief(&self) -> String {
        let chars: Vec<char> = self.to_string().chars().collect();
        if chars.len() <= SHOWN_MAX {
            return chars.iter().collect();
        }
        let (head, tail) = (&chars[..SHOWN_MAX / 4], &chars[chars.len() - SHOWN_MAX * 2 / 3..]);
        head.iter().chain(&['.'; 3]).chain(tail).collect()
    }
}

/// Different values have different texts.
impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn joined<'a>(forms: impl Iterator<Item = &'a Form>) -> String {
            forms.map(Form::to_string).collect::<Vec<_>>().join(" ")
        }
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Word(word) => f.write_str(word),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::List(elements) => write!(f, "[{}]", joined(elements.iter())),
            Self::Map(entries) => write!(f, "{{{}}}", joined(entries.iter().flat_map(|(k, v)| [k, v]))),
            Self::Set(elements) => write!(f, "#{{{}}}", joined(elements.iter())),
            Self::Tagged(tagged) => write!(f, "{} {}", tagged.0, tagged.1),
        }
    }
}
