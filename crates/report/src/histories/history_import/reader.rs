//! Parses EDN (including the extensions that Clojure prints) and JSON with comments.
//!
//! One parser handles both syntaxes, so that both have the same size limits, report a file position
//! for every operation, reject duplicate fields, and never round a number to a float.

use super::form::ParsedValue;
use super::{ParseError, Position};

/// The maximum nesting depth of collections, EDN tags and `#_` discard prefixes.
const MAX_DEPTH: usize = 64;

/// The maximum number of values in a file, including the elements of collections.
const MAX_VALUES: usize = 50_000_000;

const TRUNCATED_HELP: &str = "the file may be truncated; export the history again";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Syntax {
    Edn,
    Json,
}

impl Syntax {
    /// Detects whether a file is EDN or JSON. Returns `None` if the text does not start like a sequence
    /// of maps.
    pub(super) fn detect(text: &str) -> Option<Self> {
        let mut reader = Reader::new(text, Self::Json);
        while reader.consume('[') || reader.consume('(') {}
        if reader.consume('{') {
            return Some(if reader.consume('"') || reader.consume('}') { Self::Json } else { Self::Edn });
        }
        matches!(reader.peek(), None | Some('#' | '^' | ']' | ')')).then_some(Self::Edn)
    }
}

/// A parser for EDN or JSON that tracks its position in the input.
#[derive(Clone, Debug)]
pub(super) struct Reader<'a> {
    pub(super) remaining_input: &'a str,
    pub(super) position: Position,
    syntax: Syntax,
    nesting_depth: usize,
    value_count: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str, syntax: Syntax) -> Self {
        Self {
            remaining_input: text,
            position: Position::line_start(1),
            syntax,
            nesting_depth: 0,
            value_count: 0,
        }
    }

    /// Parses the whole input as exactly one value.
    pub(super) fn read_single_value(mut self) -> Result<ParsedValue, ParseError> {
        let value = self.read_value()?;
        self.expect_end().map(|()| value)
    }

    /// Calls `visit` for each top-level value or, if the input is a single vector or list, for each of
    /// its elements.
    pub(super) fn for_each_value(
        mut self,
        mut visit: impl FnMut(Position, &ParsedValue) -> Result<(), ParseError>,
    ) -> Result<(), ParseError> {
        let mut visit_element = |reader: &mut Self| visit(reader.position, &reader.read_value()?);
        self.peek_next_value()?;
        let mut lookahead = self.clone();
        if lookahead.read_token().starts_with('#') && matches!(lookahead.peek(), Some('[' | '(')) {
            self = lookahead;
        }
        match self.peek() {
            Some('[') => self.read_delimited(']', visit_element)?,
            Some('(') => self.read_delimited(')', visit_element)?,
            _ => {
                while self.peek_next_value()?.is_some() {
                    visit_element(&mut self)?;
                }
            }
        }
        self.expect_end()
    }

    /// Parses the next value, enforcing the limits on nesting depth and value count.
    pub(super) fn read_value(&mut self) -> Result<ParsedValue, ParseError> {
        if self.nesting_depth == MAX_DEPTH {
            let message = format!("values are nested too deeply: the limit is {MAX_DEPTH} levels");
            let help = "flatten the value; each collection, tag and `#_` is one level";
            return Err(ParseError::new(self.position, message, help));
        }
        if self.value_count == MAX_VALUES {
            let message = format!("the file has more than {} million values", MAX_VALUES / 1_000_000);
            return Err(ParseError::new(self.position, message, "split it by key: keys are independent"));
        }
        self.value_count += 1;
        self.nesting_depth += 1;
        let value = self.read_value_by_prefix();
        self.nesting_depth -= 1;
        value
    }

    fn read_value_by_prefix(&mut self) -> Result<ParsedValue, ParseError> {
        match (self.peek_next_value()?, self.syntax) {
            (None, _) => Err(ParseError::new(
                self.position,
                "expected a value, found the end of the input",
                TRUNCATED_HELP,
            )),
            (Some('['), _) => Ok(ParsedValue::List(self.read_elements(']')?.into())),
            (Some('{'), _) => self.read_map(),
            (Some('"'), _) => self.read_string(),
            (Some(c @ (')' | ']' | '}')), _) => {
                Err(self.syntax_error(self.position, format!("unexpected `{c}`")))
            }
            (Some('('), Syntax::Edn) => Ok(ParsedValue::List(self.read_elements(')')?.into())),
            (Some('#'), Syntax::Edn) => self.read_hash_prefixed_value(),
            (Some('^'), Syntax::Edn) => {
                self.skip(1);
                self.read_value().and_then(|_metadata| self.read_value())
            }
            (Some(_), Syntax::Edn) => Ok(edn_atom(self.read_token())),
            (Some(first_char), Syntax::Json) => {
                let (position, token) = (self.position, self.read_token());
                let found_text = || if token.is_empty() { first_char.to_string() } else { token.to_owned() };
                json_atom(token).ok_or_else(|| {
                    self.syntax_error(position, format!("`{}` is not a JSON value", found_text()))
                })
            }
        }
    }

    /// Parses an EDN value that starts with `#`, such as a set, a regular expression or a tagged value.
    /// A namespaced map is parsed as a tagged map.
    fn read_hash_prefixed_value(&mut self) -> Result<ParsedValue, ParseError> {
        match self.read_token() {
            "#" if self.remaining_input.starts_with('{') => {
                let mut elements = self.read_elements('}')?;
                elements.sort();
                Ok(ParsedValue::Set(elements.into()))
            }
            "#" if self.remaining_input.starts_with('"') => {
                Ok(ParsedValue::Atom(format!("#{}", self.read_quoted()?).into()))
            }
            token if token.starts_with("##") || token.starts_with("#'") => {
                Ok(ParsedValue::Atom(token.into()))
            }
            token if token.starts_with("#<") => {
                let text_through_bracket = self
                    .remaining_input
                    .split_inclusive(['>', '\n'])
                    .next()
                    .filter(|rest| rest.ends_with('>'));
                let rest_of_object_literal =
                    text_through_bracket.filter(|_| !token.ends_with('>')).unwrap_or("");
                self.skip(rest_of_object_literal.len());
                Ok(ParsedValue::Atom(format!("{token}{rest_of_object_literal}").into()))
            }
            tag => Ok(ParsedValue::Tagged(Box::new((tag.to_owned(), self.read_value()?)))),
        }
    }

    fn read_elements(&mut self, closing_bracket: char) -> Result<Vec<ParsedValue>, ParseError> {
        let mut elements = Vec::new();
        self.read_delimited(closing_bracket, |reader| reader.read_value().map(|value| elements.push(value)))?;
        Ok(elements)
    }

    fn read_map(&mut self) -> Result<ParsedValue, ParseError> {
        let (start, mut entries) = (self.position, Vec::new());
        self.read_delimited('}', |reader| {
            let key = reader.read_value()?;
            if reader.syntax == Syntax::Json && !reader.consume(':') && !reader.remaining_input.is_empty() {
                return Err(
                    reader.syntax_error(reader.position, format!("expected `:` after {}", key.abbreviated()))
                );
            }
            if reader.peek_next_value()? == Some('}') {
                return Err(reader.syntax_error(start, "a map has a key without a value"));
            }
            reader.read_value().map(|value| entries.push((key, value)))
        })?;
        entries.sort();
        match entries.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            Some(pair) => Err(ParseError::new(start, format!("duplicate field {}", pair[0].0), "remove one")),
            None => Ok(ParsedValue::Map(entries.into())),
        }
    }

    /// Consumes an opening bracket, then calls `read_element` repeatedly until the closing bracket.
    fn read_delimited(
        &mut self,
        closing_bracket: char,
        mut read_element: impl FnMut(&mut Self) -> Result<(), ParseError>,
    ) -> Result<(), ParseError> {
        let start = self.position;
        self.skip(1);
        while let Some(next_char) = self.peek_next_value()? {
            if next_char == closing_bracket {
                self.skip(1);
                return Ok(());
            }
            read_element(self)?;
        }
        Err(ParseError::new(start, format!("the closing `{closing_bracket}` is missing"), TRUNCATED_HELP))
    }

    fn read_string(&mut self) -> Result<ParsedValue, ParseError> {
        let (position, quoted_text) = (self.position, self.read_quoted()?);
        if !quoted_text.contains('\\') {
            return Ok(ParsedValue::String(quoted_text[1..quoted_text.len() - 1].into()));
        }
        // EDN has the escapes of JSON, but also allows raw control characters.
        let mut json = String::with_capacity(quoted_text.len());
        for c in quoted_text.chars() {
            if c < ' ' { json += &format!("\\u{:04x}", u32::from(c)) } else { json.push(c) }
        }
        let text = serde_json::from_str(&json);
        text.map(ParsedValue::String)
            .map_err(|_| self.syntax_error(position, "this string has an invalid escape"))
    }

    /// Reads a string literal, including its quotes and undecoded escapes.
    fn read_quoted(&mut self) -> Result<&'a str, ParseError> {
        let mut is_escaped = false;
        for (end, byte) in self.remaining_input.bytes().enumerate().skip(1) {
            match byte {
                b'"' if !is_escaped => return Ok(self.skip(end + 1)),
                b'\n' if self.syntax == Syntax::Json => break,
                _ => is_escaped = byte == b'\\' && !is_escaped,
            }
        }
        Err(ParseError::new(self.position, "unterminated string", TRUNCATED_HELP))
    }

    /// Consumes and returns the text up to the next whitespace, separator, quote or bracket.
    fn read_token(&mut self) -> &'a str {
        let is_delimiter =
            |c: char| c.is_whitespace() || matches!(c, ',' | ';' | '"' | '(' | ')' | '[' | ']' | '{' | '}');
        // In an EDN character literal such as `\(`, the character after the backslash is not a delimiter.
        let escaped_char = self.remaining_input.strip_prefix('\\').and_then(|rest| rest.chars().next());
        // Most of a token is letters, which can be passed without decoding them.
        let plain_length = || {
            self.remaining_input
                .bytes()
                .take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b':')
                .count()
        };
        let search_start = escaped_char.map_or_else(plain_length, |c| 1 + c.len_utf8());
        self.skip(
            self.remaining_input[search_start..]
                .find(is_delimiter)
                .map_or(self.remaining_input.len(), |end| search_start + end),
        )
    }

    fn expect_end(&mut self) -> Result<(), ParseError> {
        let help = "put all operations into one vector, or use none";
        self.peek_next_value()?
            .map_or(Ok(()), |_| Err(ParseError::new(self.position, "unexpected text after the end", help)))
    }

    /// Skips values discarded with `#_`, and returns the first character of the next value.
    fn peek_next_value(&mut self) -> Result<Option<char>, ParseError> {
        loop {
            let next_char = self.peek();
            if next_char != Some('#') || !self.remaining_input.starts_with("#_") {
                return Ok(next_char);
            }
            self.skip(2);
            self.read_value()?;
        }
    }

    /// Skips whitespace, commas and comments, and returns the next character.
    fn peek(&mut self) -> Option<char> {
        loop {
            let next_char = self.remaining_input.chars().next()?;
            let skip_length = match self.remaining_input.as_bytes() {
                _ if next_char.is_whitespace() || matches!(next_char, ',' | '\u{feff}') => {
                    Some(next_char.len_utf8())
                }
                // Once a JSON value has been read, do not treat `;` as the start of a comment: the author
                // probably meant a separator, and skipping the line would silently drop operations.
                [b';', ..] if self.syntax == Syntax::Json && self.value_count > 0 => None,
                [b';', ..] | [b'/', b'/', ..] | [b'#', b' ' | b'\n', ..] => {
                    self.remaining_input.find('\n').or(Some(self.remaining_input.len()))
                }
                [b'/', b'*', ..] if self.syntax == Syntax::Json => {
                    self.remaining_input.find("*/").map(|end| end + 2)
                }
                _ => None,
            };
            let Some(skip_length) = skip_length else { return Some(next_char) };
            self.skip(skip_length);
        }
    }

    /// Consumes the next character if it equals `expected`, and returns whether it did.
    fn consume(&mut self, expected: char) -> bool {
        let is_match = self.peek() == Some(expected);
        if is_match {
            self.skip(1);
        }
        is_match
    }

    fn skip(&mut self, byte_count: usize) -> &'a str {
        let (skipped, rest) = self.remaining_input.split_at(byte_count);
        self.remaining_input = rest;
        // Every byte of the file passes here, so characters are counted without decoding them.
        for (offset, byte) in skipped.bytes().enumerate() {
            if byte == b'\n' {
                self.position = Position::line_start(self.position.line + 1)
            } else if byte.is_ascii() || skipped.is_char_boundary(offset) {
                self.position.column += 1
            }
        }
        skipped
    }

    fn syntax_error(&self, position: Position, message: impl Into<String>) -> ParseError {
        let help = match self.syntax {
            Syntax::Edn => "this was read as EDN, such as {:process 0, :type :invoke, :f :read, :value nil}",
            Syntax::Json => "this was read as JSON, with one object for each operation",
        };
        ParseError::new(position, message, help)
    }
}

fn is_integer(token: &str) -> bool {
    let digits = token.strip_prefix('-').unwrap_or(token);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Parses an EDN atom. Integers are normalized, so `+7` and `7N` become 7.
fn edn_atom(token: &str) -> ParsedValue {
    let digits = token.strip_prefix('+').unwrap_or(token);
    let digits = digits.strip_suffix('N').unwrap_or(digits);
    if token == "nil" {
        ParsedValue::Nil
    } else {
        ParsedValue::Atom(if is_integer(digits) { digits } else { token }.into())
    }
}

/// Parses a JSON atom. Numbers are normalized, so `7.0` and `0.7e1` become 7. Normalization shifts
/// the decimal digits as text, to avoid the precision loss of floats.
fn json_atom(token: &str) -> Option<ParsedValue> {
    if token == "null" {
        return Some(ParsedValue::Nil);
    }
    if is_integer(token) || matches!(token, "true" | "false") {
        return Some(ParsedValue::Atom(token.into()));
    }
    serde_json::from_str::<f64>(token).ok()?;
    let (sign, unsigned) = token.split_at(usize::from(token.starts_with('-')));
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (integer_part, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let Ok(exponent @ -30..=30) = exponent.parse::<isize>() else {
        return Some(ParsedValue::Atom(token.into()));
    };
    let zeros = "0".repeat(exponent.unsigned_abs());
    let digits = format!("{zeros}{integer_part}{fraction}{zeros}");
    let (integer_part, fraction) =
        digits.split_at((zeros.len() + integer_part.len()).checked_add_signed(exponent)?);
    let normalized =
        format!("{sign}{:0>1}.{}", integer_part.trim_start_matches('0'), fraction.trim_end_matches('0'));
    Some(ParsedValue::Atom(normalized.trim_end_matches('.').into()))
}

#[cfg(test)]
mod tests {
    use super::Syntax::{Edn, Json};
    use super::*;

    #[test]
    fn edn_and_json_values_are_normalized_when_parsed() {
        let cases = [
            (Edn, "nil", "nil"),
            (Edn, " ,7N ; a comment\n", "7"),
            (Edn, "[+7 -3 +]", "[7 -3 +]"),
            (Edn, r#""\u0061 \"b\" ]""#, r#""a \"b\" ]""#),
            (Edn, "(1, 2 [ ])", "[1 2 []]"),
            (Edn, "{:b 2, :a #_ #_ 8 9 1}", "{:a 1 :b 2}"),
            (Edn, "^:meta #{3 1}", "#{1 3}"),
            (Edn, r"[\( \newline]", r"[\( \newline]"),
            (Edn, "#jepsen.history.Op{:f :read}", "#jepsen.history.Op {:f :read}"),
            (
                Edn,
                r#"[#"\d]",#:db{:a ##Inf},#'f,#<Error a}b>]"#,
                r#"[#"\d]" #:db {:a ##Inf} #'f #<Error a}b>]"#,
            ),
            (Json, r#"{"b": null, /* c */ "a": [true,],} // d"#, r#"{"a" [true] "b" nil}"#),
            (Json, "[7.0, 0.7e1, 1E+2, -25e-3, 0.0]", "[7 7 100 -0.025 0]"),
            (Json, "36893488147419103233", "36893488147419103233"),
        ];
        for (syntax, text, expected) in cases {
            assert_eq!(Reader::new(text, syntax).read_single_value().unwrap().to_string(), expected);
        }
    }

    #[test]
    fn parse_errors_report_line_and_column() {
        let cases = [
            (Edn, "", (1, 1), "the end of the input"),
            (Edn, "{:a\n [1 2}", (2, 6), "unexpected `}`"),
            (Edn, "\n [1 2", (2, 2), "the closing `]` is missing"),
            (Edn, "{:a}", (1, 1), "a key without a value"),
            (Edn, "[1 \"ab]", (1, 4), "unterminated string"),
            (Edn, &"[".repeat(100), (1, 65), "nested too deeply"),
            (Json, r#"{"a": 1, "a": 2}"#, (1, 1), "duplicate field"),
            (Json, r#"{"a": None}"#, (1, 7), "`None` is not a JSON value"),
        ];
        for (syntax, text, (line, column), message) in cases {
            let error = Reader::new(text, syntax).read_single_value().unwrap_err();
            assert_eq!(error.place, Position { line, column }, "{text} {error:?}");
            assert!(error.message.contains(message), "{text} {error:?}");
        }
    }

    #[test]
    fn input_with_too_many_values_is_rejected() {
        let parse_near_limit =
            |text| Reader { value_count: MAX_VALUES - 3, ..Reader::new(text, Edn) }.read_single_value();
        assert!(parse_near_limit("[1 2]").is_ok());
        assert!(parse_near_limit("[1 2 3]").unwrap_err().message.contains("50 million"));
    }
}
