//! Reads typed values from a TOML document, and collects every error with its position.

use std::collections::BTreeMap;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::Diagnostic;

/// A TOML value and its position.
pub(super) type Item<'a> = Spanned<DeValue<'a>>;

/// Reads values from a TOML document. A method that returns `None` has recorded an error.
pub(super) struct Reader<'a> {
    pub(super) file: &'a str,
    pub(super) text: &'a str,
    /// The keys of the top level, to recognise one that is below a table header by accident.
    pub(super) top_level: &'a [&'a str],
    pub(super) errors: Vec<Diagnostic>,
}

impl<'a> Reader<'a> {
    /// Parses the syntax. Only the first error is recorded, because later ones often follow from it.
    pub(super) fn document(&mut self) -> Option<Item<'a>> {
        let error = match DeTable::parse(self.text) {
            Ok(table) => return Some(Spanned::new(table.span(), DeValue::Table(table.into_inner()))),
            Err(error) => error,
        };
        let mut error =
            Diagnostic::at(self.file, self.text, error.span().unwrap_or(0..0), error.message(), None);
        error.help = syntax_help(&error.source_line).map(str::to_owned);
        self.errors.push(error);
        None
    }

    pub(super) fn error(&mut self, span: Range<usize>, message: &str, help: Option<String>) {
        self.errors.push(Diagnostic::at(self.file, self.text, span, message, help));
    }

    /// Records that `item` has the wrong type.
    pub(super) fn expected<T>(&mut self, item: &Item<'_>, description: &str) -> Option<T> {
        self.error(
            item.span(),
            &format!("expected {description}, found {}", item.get_ref().type_str()),
            None,
        );
        None
    }

    /// A table with any keys.
    pub(super) fn any_table<'t>(&mut self, item: &'t Item<'a>) -> Option<&'t DeTable<'a>> {
        item.get_ref().as_table().or_else(|| self.expected(item, "a table"))
    }

    /// A table that may only have these keys.
    pub(super) fn table<'t>(&mut self, item: &'t Item<'a>, known: &[&str]) -> Option<&'t DeTable<'a>> {
        let table = self.any_table(item)?;
        for key in table.keys().filter(|key| !known.contains(&key.get_ref().as_ref())) {
            let name = key.get_ref();
            let message = format!("unknown key `{name}`, expected one of: {}", known.join(", "));
            let help = self.misplaced_key_help(name).or_else(|| suggestion(name, known.iter().copied()));
            self.error(key.span(), &message, help);
        }
        Some(table)
    }

    /// The advice for a top-level key that was found in a table.
    pub(super) fn misplaced_key_help(&self, key: &str) -> Option<String> {
        self.top_level.contains(&key).then(|| format!("move `{key}` above the first table header"))
    }

    /// The value of a key that the table `item` must have.
    pub(super) fn required<'t>(&mut self, item: &'t Item<'a>, key: &str) -> Option<&'t Item<'a>> {
        let value = item.get_ref().get(key);
        if value.is_none() {
            self.error(item.span(), &format!("missing key `{key}`"), None);
        }
        value
    }

    /// A string that is not blank.
    pub(super) fn string(&mut self, item: &Item<'_>) -> Option<String> {
        let text = item.get_ref().as_str().or_else(|| self.expected(item, "a string"))?;
        if text.trim().is_empty() {
            self.error(item.span(), "this string must not be empty", None);
            return None;
        }
        Some(text.to_owned())
    }

    /// A whole number that is at least `min`.
    pub(super) fn number(&mut self, item: &Item<'_>, min: u64) -> Option<u64> {
        let integer = item.get_ref().as_integer().or_else(|| self.expected(item, "a whole number"))?;
        let number =
            u64::from_str_radix(integer.as_str(), integer.radix()).ok().filter(|number| *number >= min);
        if number.is_none() {
            self.error(item.span(), &format!("expected a number from {min} to {}", u64::MAX), None);
        }
        number
    }

    /// The valid elements of an optional array. `description` describes the array.
    pub(super) fn list<T>(
        &mut self,
        item: Option<&Item<'a>>,
        description: &str,
        mut element: impl FnMut(&mut Self, &Item<'a>) -> Option<T>,
    ) -> Vec<T> {
        let array =
            item.and_then(|item| item.get_ref().as_array().or_else(|| self.expected(item, description)));
        array.into_iter().flatten().filter_map(|item| element(self, item)).collect()
    }
}

/// Suggests the known word that is closest to an unknown one.
pub(super) fn suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    nearest(word, known)
        .filter(|candidate| *candidate != word)
        .map(|candidate| format!("did you mean `{candidate}`?"))
}

/// Suggests a fix for common syntax errors in this line.
fn syntax_help(line: &str) -> Option<&'static str> {
    if line.contains(['“', '”', '‘', '’']) {
        Some("replace the typographic quotes with \"")
    } else if line.contains('\u{a0}') {
        Some("replace the non-breaking space with an ordinary one")
    } else if line.contains('\\') {
        Some("a backslash needs single quotes, as in 'bin\\raft.exe'")
    } else if line.trim_start().starts_with("//") {
        Some("comments start with #")
    } else if line.contains("..") && !line.contains('/') {
        Some("write a range as { min = 1, max = 8 }")
    } else {
        None
    }
}

/// Collects the position of every value below `item`, by dotted key.
pub(super) fn collect_spans(item: &Item<'_>, prefix: &str, spans: &mut BTreeMap<String, Range<usize>>) {
    let fields = item.get_ref().as_table().into_iter().flatten();
    let elements = item.get_ref().as_array().into_iter().flatten().enumerate();
    let fields = fields.map(|(key, value)| (format!("{prefix}{}", key.get_ref()), value));
    for (key, value) in fields.chain(elements.map(|(index, value)| (format!("{prefix}{index}"), value))) {
        collect_spans(value, &format!("{key}."), spans);
        spans.insert(key, value.span());
    }
}
