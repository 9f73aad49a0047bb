//! A JSON pretty-printer that keeps short values on one line and preserves field order.

use std::fmt::Write;

/// The maximum line width in bytes, for content that can be wrapped.
const MAX_LINE_WIDTH: usize = 110;

/// A JSON value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Json {
    /// The fields of an object, with their values.
    Object(Vec<(String, Json)>),
    /// The elements of a list.
    List(Vec<Json>),
    /// Any other value, as verbatim JSON text.
    Leaf(String),
}

impl Json {
    /// Creates a JSON string.
    pub(crate) fn string(string: &str) -> Self {
        Self::Leaf(quote(string))
    }

    /// Appends a field to an object. Does nothing for other values.
    pub(crate) fn push(&mut self, name: &str, value: Self) {
        if let Self::Object(fields) = self {
            fields.push((name.to_owned(), value));
        }
    }

    /// Sets a field of an object. If the field is new, it is put before the field `before`, or first if that does not
    /// exist.
    pub(crate) fn set(&mut self, name: &str, value: Self, before: &str) {
        let Self::Object(fields) = self else { return };
        match fields.iter_mut().find(|(field, _)| field == name) {
            Some((_, old)) => *old = value,
            None => {
                let index = fields.iter().position(|(field, _)| field == before).unwrap_or(0);
                fields.insert(index, (name.to_owned(), value));
            }
        }
    }

    /// Removes a field of an object.
    pub(crate) fn remove(&mut self, name: &str) {
        if let Self::Object(fields) = self {
            fields.retain(|(field, _)| field != name);
        }
    }

    /// The elements of the list in a field; none if there is no such list.
    pub(crate) fn elements_mut(&mut self, name: &str) -> &mut [Self] {
        let Self::Object(fields) = self else { return &mut [] };
        match fields.iter_mut().find(|(field, _)| field == name) {
            Some((_, Self::List(elements))) => elements,
            Some((_, Self::Object(_) | Self::Leaf(_))) | None => &mut [],
        }
    }

    /// Formats a whole file, with each top-level field or element on its own line.
    pub(crate) fn to_file_text(&self) -> String {
        let mut output = String::new();
        self.write_multiline(&mut output, 0);
        output.push('\n');
        output
    }

    fn write(&self, output: &mut String, indent: usize, column: usize) {
        let line = self.to_inline();
        match column + line.len() <= MAX_LINE_WIDTH || self.is_always_inline() {
            true => output.push_str(&line),
            false => self.write_multiline(output, indent),
        }
    }

    /// Returns true if the value stays on one line regardless of its length. Wrapping a list of numbers
    /// would not make it clearer.
    fn is_always_inline(&self) -> bool {
        let is_number = |element: &Self| matches!(element, Self::Leaf(leaf) if !leaf.starts_with('"'));
        match self {
            Self::Leaf(_) => true,
            Self::List(elements) => elements.iter().all(is_number),
            Self::Object(fields) => fields.is_empty(),
        }
    }

    fn write_multiline(&self, output: &mut String, indent: usize) {
        let (brackets, parts): (_, Vec<(String, &Self)>) = match self {
            Self::Leaf(leaf) => return output.push_str(leaf),
            Self::List(elements) => {
                (['[', ']'], elements.iter().map(|element| (String::new(), element)).collect())
            }
            Self::Object(fields) => (
                ['{', '}'],
                fields.iter().map(|(name, value)| (format!("{}: ", quote(name)), value)).collect(),
            ),
        };
        let inner_indent = indent + 2;
        output.push(brackets[0]);
        for (index, (name, value)) in parts.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            write!(output, "{comma}\n{:inner_indent$}{name}", "").expect("a string takes everything");
            value.write(output, inner_indent, inner_indent + name.len() + 1);
        }
        write!(output, "\n{:indent$}{}", "", brackets[1]).expect("a string takes everything");
    }

    fn to_inline(&self) -> String {
        match self {
            Self::Leaf(leaf) => leaf.clone(),
            Self::List(elements) => {
                let parts: Vec<String> = elements.iter().map(Self::to_inline).collect();
                format!("[{}]", parts.join(", "))
            }
            Self::Object(fields) if fields.is_empty() => "{}".to_owned(),
            Self::Object(fields) => {
                let field =
                    |(name, value): &(String, Self)| format!("{}: {}", quote(name), value.to_inline());
                format!("{{ {} }}", fields.iter().map(field).collect::<Vec<_>>().join(", "))
            }
        }
    }
}

fn quote(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_fit_are_written_on_one_line() {
        let mut json = Json::Object(Vec::new());
        json.push("a\"b", Json::string("é\n"));
        json.push("none", Json::Object(Vec::new()));
        json.push(
            "few",
            Json::List(vec![Json::string("x"), Json::Object(vec![("y".into(), Json::string("z"))])]),
        );
        json.push("numbers", Json::List(vec![Json::Leaf("1".into()); 50]));
        json.push("many", Json::List(vec![Json::string(&"w".repeat(60)); 2]));
        let numbers = ["1"; 50].join(", ");
        let long = "w".repeat(60);
        let expected = format!(
            r#"{{
  "a\"b": "é\n",
  "none": {{}},
  "few": ["x", {{ "y": "z" }}],
  "numbers": [{numbers}],
  "many": [
    "{long}",
    "{long}"
  ]
}}
"#
        );
        assert_eq!(json.to_file_text(), expected);
    }

    #[test]
    fn set_replaces_in_place_or_inserts_before_anchor() {
        let mut json = Json::Object(Vec::new());
        for name in ["a", "b", "c"] {
            json.push(name, Json::string(name));
        }
        json.set("b", Json::string("new"), "a");
        json.set("x", Json::string("x"), "c");
        json.set("y", Json::string("y"), "nobody");
        json.remove("a");
        assert_eq!(json.to_inline(), r#"{ "y": "y", "b": "new", "x": "x", "c": "c" }"#);
    }
}
