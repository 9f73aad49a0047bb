//! Deserializes the tree of a JSON text. It accepts what `serde_json` accepts, but an error has a path and a kind, where
//! that of `serde_json` has only a sentence.

use crate::syntax::path::PathStep;
use crate::syntax::problem::syntax_message;
use crate::syntax::spans::{JsonContents, JsonField, JsonNode};
use crate::syntax::value_error::{ValueError, ValueErrorKind};
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, Deserializer, Expected, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

const SINGLE_FIELD_MESSAGE: &str = "expected an object with a single field";

/// Every tuple in a scenario is a pair of bounds.
const PAIR: &str = "two values: [min, max]";

/// Deserializes `node`, which was parsed from `text`.
pub(crate) fn deserialize<'a, T: DeserializeOwned>(
    node: &'a JsonNode,
    text: &str,
) -> Result<T, ValueError<'a>> {
    T::deserialize(Reader::new(node, text))
}

struct Reader<'a, 't> {
    contents: &'a JsonContents,
    /// The text of this value.
    json: &'t str,
    /// The text of the whole tree.
    text: &'t str,
}

impl<'a, 't> Reader<'a, 't> {
    fn new(node: &'a JsonNode, text: &'t str) -> Self {
        Self { contents: &node.contents, json: &text[node.range.clone()], text }
    }

    fn scalar(&self) -> Result<Value, ValueError<'a>> {
        serde_json::from_str(self.json).map_err(|error| ValueError::other(syntax_message(&error)))
    }

    fn wrong_type(self, expected: &dyn Expected) -> ValueError<'a> {
        /// Accepts nothing, so that serde describes what it was given.
        struct Refusal<'e>(&'e dyn Expected);

        impl Visitor<'_> for Refusal<'_> {
            type Value = std::convert::Infallible;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.0.fmt(f)
            }
        }
        let Err(error) = self.deserialize_any(Refusal(expected));
        error
    }
}

impl<'a, 'de> Deserializer<'de> for Reader<'a, '_> {
    type Error = ValueError<'a>;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        match self.contents {
            JsonContents::Object(fields) => {
                let mut fields = Fields { fields, read_count: 0, text: self.text };
                let value = visitor.visit_map(&mut fields)?;
                fields.end().map(|()| value)
            }
            JsonContents::List(elements) => {
                let mut elements = Elements { elements, read_count: 0, text: self.text };
                let value = visitor.visit_seq(&mut elements)?;
                elements.end().map(|()| value)
            }
            JsonContents::Scalar => match self.scalar()? {
                Value::String(text) => visitor.visit_str(&text),
                Value::Bool(value) => visitor.visit_bool(value),
                Value::Number(number) if let Some(number) = number.as_u64() => visitor.visit_u64(number),
                Value::Number(number) if let Some(number) = number.as_i64() => visitor.visit_i64(number),
                Value::Number(number) => visitor.visit_f64(number.as_f64().expect("every number is a float")),
                Value::Null => visitor.visit_unit(),
                Value::Array(_) | Value::Object(_) => unreachable!("{} is no scalar", self.json),
            },
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        match self.contents {
            JsonContents::Scalar if let Value::String(text) = self.scalar()? => visitor.visit_str(&text),
            JsonContents::Object(_) | JsonContents::List(_) | JsonContents::Scalar => {
                Err(self.wrong_type(&visitor))
            }
        }
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        if self.json.starts_with('{') {
            self.deserialize_any(visitor)
        } else {
            Err(self.wrong_type(&visitor))
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Self::Error> {
        let JsonContents::List(elements) = self.contents else { return Err(self.wrong_type(&PAIR)) };
        // An error in an element comes first, so that it is reported even if the pair is then removed.
        match self.deserialize_any(visitor) {
            Err(error) if error.path.is_empty() && elements.len() < length => Err(wrong_length()),
            result => result,
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        if self.json == "null" { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    /// Reads the arguments of a variant that has none.
    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        if self.json == "null" {
            visitor.visit_unit()
        } else {
            Err(ValueError::other("this name takes no arguments; write it as a plain string"))
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        _: &[&str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        match self.contents {
            JsonContents::Object(fields) if !fields.is_empty() => {
                let mut fields = Fields { fields, read_count: 0, text: self.text };
                let value = visitor.visit_enum(MapAccessDeserializer::new(&mut fields))?;
                fields.end().map(|()| value)
            }
            JsonContents::Object(_) | JsonContents::List(_) => Err(ValueError::other(SINGLE_FIELD_MESSAGE)),
            JsonContents::Scalar if let Value::String(name) = self.scalar()? => {
                visitor.visit_enum(StrDeserializer::new(&name)).map_err(|error: ValueError<'a>| {
                    if error.kind == ValueErrorKind::MissingArguments {
                        ValueError::other(format!("{0} requires arguments: write {{{0}: ...}}", self.json))
                    } else {
                        error
                    }
                })
            }
            JsonContents::Scalar => {
                Err(ValueError::other("expected a string, or an object with a single field"))
            }
        }
    }

    // The visitors of these types reject any other.
    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char string bytes byte_buf unit_struct seq tuple_struct
        struct ignored_any
    }
}

fn wrong_length<'a>() -> ValueError<'a> {
    ValueError::new(ValueErrorKind::WrongLength, format!("expected {PAIR}"))
}

struct Fields<'a, 't> {
    fields: &'a [JsonField],
    read_count: usize,
    text: &'t str,
}

impl<'a> Fields<'a, '_> {
    /// Only the visitor of an enum stops early.
    fn end(self) -> Result<(), ValueError<'a>> {
        if self.read_count < self.fields.len() {
            Err(ValueError::other(SINGLE_FIELD_MESSAGE))
        } else {
            Ok(())
        }
    }
}

impl<'a, 'de> MapAccess<'de> for Fields<'a, '_> {
    type Error = ValueError<'a>;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Self::Error> {
        let Some(field) = self.fields.get(self.read_count) else { return Ok(None) };
        self.read_count += 1;
        let json = &self.text[field.key_range.clone()];
        match seed.deserialize(Reader { contents: &JsonContents::Scalar, json, text: self.text }) {
            Err(error) if error.unknown_name().is_none() => Err(error.inside(PathStep::Field(&field.name))),
            result => result.map(Some),
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Self::Error> {
        let field = &self.fields[self.read_count - 1];
        seed.deserialize(Reader::new(&field.value, self.text))
            .map_err(|error| error.inside(PathStep::Field(&field.name)))
    }
}

struct Elements<'a, 't> {
    elements: &'a [JsonNode],
    read_count: usize,
    text: &'t str,
}

impl<'a> Elements<'a, '_> {
    /// Only the visitor of a pair stops early.
    fn end(self) -> Result<(), ValueError<'a>> {
        if self.read_count < self.elements.len() { Err(wrong_length()) } else { Ok(()) }
    }
}

impl<'a, 'de> SeqAccess<'de> for Elements<'a, '_> {
    type Error = ValueError<'a>;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Self::Error> {
        let index = self.read_count;
        let Some(element) = self.elements.get(index) else { return Ok(None) };
        self.read_count += 1;
        seed.deserialize(Reader::new(element, self.text))
            .map(Some)
            .map_err(|error| error.inside(PathStep::Item(index)))
    }
}
