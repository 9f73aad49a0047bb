//! Reads typed values from a TOML document, and collects every error with its position.

use std::collections::BTreeMap;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};
use whitewater_scenario::find_markdown_fence;
use whitewater_scenario::predicate::closest_match;
use whitewater_scenario::scenario::Diagnostic;

/// A TOML value and its position.
pub(super) type TomlItem<'a> = Spanned<DeValue<'a>>;

/// Reads values from a TOML document. A method that returns `None` has recorded an error.
pub(super) struct TomlReader<'a> {
    pub(super) file: &'a str,
    pub(super) text: &'a str,
    /// The valid top-level keys, used to recognise such a key when it is placed under a table header
    /// by mistake.
    pub(super) top_level_keys: &'a [&'a str],
    pub(super) errors: Vec<Diagnostic>,
}

impl<'a> TomlReader<'a> {
    /// Parses the TOML text. Only the first syntax error is recorded, because later errors often
    /// result from it.
    pub(super) fn parse_document(&mut self) -> Option<TomlItem<'a>> {
        let error = match DeTable::parse(self.text) {
            Ok(table) => return Some(Spanned::new(table.span(), DeValue::Table(table.into_inner()))),
            Err(error) => error,
        };
        if let Some(fence) = find_markdown_fence(self.text) {
            let help = "remove its lines, and any text around the TOML".to_owned();
            self.record_error(fence, "this is a Markdown code fence", Some(help));
            return None;
        }
        let span = error.span().unwrap_or(0..0);
        let message = match (error.message(), self.text.get(span.clone())) {
            ("duplicate key", Some(key)) => format!("duplicate key `{key}`"),
            (message, _) => message.to_owned(),
        };
        let mut error = Diagnostic::at(self.file, self.text, span, &message, None);
        error.help = syntax_help(&error.source_line).map(str::to_owned);
        self.errors.push(error);
        None
    }

    pub(super) fn record_error(&mut self, span: Range<usize>, message: &str, help: Option<String>) {
        self.errors.push(Diagnostic::at(self.file, self.text, span, message, help));
    }

    /// Records that `item` has the wrong type.
    pub(super) fn record_type_error<T>(&mut self, item: &TomlItem<'_>, description: &str) -> Option<T> {
        self.record_error(
            item.span(),
            &format!("expected {description}, found {}", item.get_ref().type_str()),
            None,
        );
        None
    }

    /// Reads a table without checking its keys.
    pub(super) fn read_unchecked_table<'t>(&mut self, item: &'t TomlItem<'a>) -> Option<&'t DeTable<'a>> {
        item.get_ref().as_table().or_else(|| self.record_type_error(item, "a table"))
    }

    /// Reads a table, and records an error for each key that is not in `known_names`.
    pub(super) fn read_table<'t>(
        &mut self,
        item: &'t TomlItem<'a>,
        known_names: &[&str],
    ) -> Option<&'t DeTable<'a>> {
        let table = self.read_unchecked_table(item)?;
        for key in table.keys().filter(|key| !known_names.contains(&key.get_ref().as_ref())) {
            let name = key.get_ref();
            let message = format!("unknown key `{name}`, expected one of: {}", known_names.join(", "));
            let help =
                self.misplaced_key_help(name).or_else(|| suggest_spelling(name, known_names.iter().copied()));
            self.record_error(key.span(), &message, help);
        }
        Some(table)
    }

    /// If `key` belongs at the top level but was found inside a table, returns a hint to move it.
    pub(super) fn misplaced_key_help(&self, key: &str) -> Option<String> {
        self.top_level_keys.contains(&key).then(|| format!("move `{key}` above the first table header"))
    }

    /// The value of a key that the table `item` must have.
    pub(super) fn read_required<'t>(
        &mut self,
        item: &'t TomlItem<'a>,
        key: &str,
    ) -> Option<&'t TomlItem<'a>> {
        let value = item.get_ref().get(key);
        if value.is_none() {
            self.record_error(item.span(), &format!("missing key `{key}`"), None);
        }
        value
    }

    /// Reads a string, which must not be blank.
    pub(super) fn read_string(&mut self, item: &TomlItem<'_>) -> Option<String> {
        let text = item.get_ref().as_str().or_else(|| self.record_type_error(item, "a string"))?;
        if text.trim().is_empty() {
            self.record_error(item.span(), "this string must not be empty", None);
            return None;
        }
        Some(text.to_owned())
    }

    /// Reads an integer, which must be at least `min`.
    pub(super) fn read_number(&mut self, item: &TomlItem<'_>, min: u64) -> Option<u64> {
        let integer =
            item.get_ref().as_integer().or_else(|| self.record_type_error(item, "a whole number"))?;
        let number =
            u64::from_str_radix(integer.as_str(), integer.radix()).ok().filter(|number| *number >= min);
        if number.is_none() {
            self.record_error(item.span(), &format!("expected a number from {min} to {}", u64::MAX), None);
        }
        number
    }

    /// Reads an optional array, skipping invalid elements. `description` names the expected form in
    /// the error for a value that is not an array.
    pub(super) fn read_list<T>(
        &mut self,
        item: Option<&TomlItem<'a>>,
        description: &str,
        mut read_element: impl FnMut(&mut Self, &TomlItem<'a>) -> Option<T>,
    ) -> Vec<T> {
        let array = item
            .and_then(|item| item.get_ref().as_array().or_else(|| self.record_type_error(item, description)));
        array.into_iter().flatten().filter_map(|item| read_element(self, item)).collect()
    }
}

/// Suggests the known word that is closest to an unknown one.
pub(super) fn suggest_spelling<'a>(
    word: &str,
    known_names: impl IntoIterator<Item = &'a str>,
) -> Option<String> {
    closest_match(word, known_names)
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
pub(super) fn collect_spans(item: &TomlItem<'_>, prefix: &str, spans: &mut BTreeMap<String, Range<usize>>) {
    let fields = item.get_ref().as_table().into_iter().flatten();
    let elements = item.get_ref().as_array().into_iter().flatten().enumerate();
    let fields = fields.map(|(key, value)| (format!("{prefix}{}", key.get_ref()), value));
    for (key, value) in fields.chain(elements.map(|(index, value)| (format!("{prefix}{index}"), value))) {
        collect_spans(value, &format!("{key}."), spans);
        spans.insert(key, value.span());
    }
}
