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
    /// A string, number, boolean or null, as verbatim JSON text.
    Scalar(String),
}

impl Json {
    /// Creates a JSON string.
    pub(crate) fn string(text: &str) -> Self {
        Self::Scalar(quote_json_string(text))
    }

    /// Appends a field to an object. Does nothing for other values.
    pub(crate) fn push_field(&mut self, name: &str, value: Self) {
        if let Self::Object(fields) = self {
            fields.push((name.to_owned(), value));
        }
    }

    /// Sets a field of an object. A new field is inserted before the field named `insert_before`, or at the
    /// start of the object if there is no field with that name.
    pub(crate) fn set_field(&mut self, name: &str, value: Self, insert_before: &str) {
        let Self::Object(fields) = self else { return };
        match fields.iter_mut().find(|(field_name, _)| field_name == name) {
            Some((_, old_value)) => *old_value = value,
            None => {
                let index =
                    fields.iter().position(|(field_name, _)| field_name == insert_before).unwrap_or(0);
                fields.insert(index, (name.to_owned(), value));
            }
        }
    }

    pub(crate) fn field_mut(&mut self, name: &str) -> Option<&mut Self> {
        let Self::Object(fields) = self else { return None };
        fields.iter_mut().find(|(field_name, _)| field_name == name).map(|(_, value)| value)
    }

    /// Removes a field of an object.
    pub(crate) fn remove_field(&mut self, name: &str) {
        if let Self::Object(fields) = self {
            fields.retain(|(field_name, _)| field_name != name);
        }
    }

    /// The elements of the list in the object field `name`. Returns an empty slice if that field is
    /// missing or is not a list.
    pub(crate) fn elements_mut(&mut self, name: &str) -> &mut [Self] {
        let Self::Object(fields) = self else { return &mut [] };
        match fields.iter_mut().find(|(field_name, _)| field_name == name) {
            Some((_, Self::List(elements))) => elements,
            Some((_, Self::Object(_) | Self::Scalar(_))) | None => &mut [],
        }
    }

    /// Formats a whole file, with each top-level field or element on its own line.
    pub(crate) fn to_file_text(&self) -> String {
        let mut output = String::new();
        self.write_multiline(&mut output, 0);
        output.push('\n');
        output
    }

    fn write_wrapped(&self, output: &mut String, indent: usize, column: usize) {
        let start = output.len();
        let max_len =
            if self.is_always_inline() { usize::MAX } else { start + MAX_LINE_WIDTH.saturating_sub(column) };
        if self.write_inline(output, max_len).is_none() {
            output.truncate(start);
            self.write_multiline(output, indent);
        }
    }

    /// Returns true if the value is written on one line regardless of its length. This includes lists of
    /// numbers, which would be no easier to read with one number per line.
    fn is_always_inline(&self) -> bool {
        let is_number =
            |element: &Self| matches!(element, Self::Scalar(scalar_text) if !scalar_text.starts_with('"'));
        match self {
            Self::Scalar(_) => true,
            Self::List(elements) => elements.iter().all(is_number),
            Self::Object(fields) => fields.is_empty(),
        }
    }

    fn write_multiline(&self, output: &mut String, indent: usize) {
        let (brackets, children): (_, Vec<(String, &Self)>) = match self {
            Self::Scalar(scalar_text) => return output.push_str(scalar_text),
            Self::List(elements) => {
                (['[', ']'], elements.iter().map(|element| (String::new(), element)).collect())
            }
            Self::Object(fields) => (
                ['{', '}'],
                fields
                    .iter()
                    .map(|(name, value)| (format!("{}: ", quote_json_string(name)), value))
                    .collect(),
            ),
        };
        let inner_indent = indent + 2;
        output.push(brackets[0]);
        for (index, (key_prefix, value)) in children.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            write!(output, "{comma}\n{:inner_indent$}{key_prefix}", "").expect("a string takes everything");
            value.write_wrapped(output, inner_indent, inner_indent + key_prefix.len() + 1);
        }
        write!(output, "\n{:indent$}{}", "", brackets[1]).expect("a string takes everything");
    }

    /// Writes the value on one line. Gives up, and returns `None`, once `output` is longer than `max_len`.
    fn write_inline(&self, output: &mut String, max_len: usize) -> Option<()> {
        match self {
            Self::Scalar(scalar_text) => output.push_str(scalar_text),
            Self::List(elements) => {
                output.push('[');
                for (index, element) in elements.iter().enumerate() {
                    output.push_str(if index == 0 { "" } else { ", " });
                    element.write_inline(output, max_len)?;
                }
                output.push(']');
            }
            Self::Object(fields) if fields.is_empty() => output.push_str("{}"),
            Self::Object(fields) => {
                for (index, (name, value)) in fields.iter().enumerate() {
                    output.extend([if index == 0 { "{ " } else { ", " }, &quote_json_string(name), ": "]);
                    value.write_inline(output, max_len)?;
                }
                output.push_str(" }");
            }
        }
        (output.len() <= max_len).then_some(())
    }
}

fn quote_json_string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_values_within_line_width_are_written_on_one_line() {
        let mut json = Json::Object(Vec::new());
        json.push_field("a\"b", Json::string("é\n"));
        json.push_field("none", Json::Object(Vec::new()));
        json.push_field(
            "few",
            Json::List(vec![Json::string("x"), Json::Object(vec![("y".into(), Json::string("z"))])]),
        );
        json.push_field("numbers", Json::List(vec![Json::Scalar("1".into()); 50]));
        json.push_field("many", Json::List(vec![Json::string(&"w".repeat(60)); 2]));
        let numbers = ["1"; 50].join(", ");
        let long_string = "w".repeat(60);
        let expected = format!(
            r#"{{
  "a\"b": "é\n",
  "none": {{}},
  "few": ["x", {{ "y": "z" }}],
  "numbers": [{numbers}],
  "many": [
    "{long_string}",
    "{long_string}"
  ]
}}
"#
        );
        assert_eq!(json.to_file_text(), expected);
    }

    #[test]
    fn setting_a_json_field_preserves_the_order_of_other_fields() {
        let mut json = Json::Object(Vec::new());
        for name in ["a", "b", "c"] {
            json.push_field(name, Json::string(name));
        }
        json.set_field("b", Json::string("new"), "a");
        json.set_field("x", Json::string("x"), "c");
        json.set_field("y", Json::string("y"), "nobody");
        json.remove_field("a");
        let mut line = String::new();
        json.write_wrapped(&mut line, 0, 0);
        assert_eq!(line, r#"{ "y": "y", "b": "new", "x": "x", "c": "c" }"#);
    }
}
