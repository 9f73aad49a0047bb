//! Reads EDN, including what Clojure prints beyond the specification, and JSON with comments.
//!
//! One parser handles both, so that they share the same limits, every operation has a position,
//! duplicate fields are errors, and no number is rounded to a float.

use super::form::Form;
use super::{ParseError, Position};

/// The maximum nesting depth of collections, tags and discards.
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
    /// The syntax of a file; `None` if it does not start like a sequence of maps.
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
    pub(super) rest: &'a str,
    pub(super) position: Position,
    syntax: Syntax,
    depth: usize,
    value_count: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(text: &'a str, syntax: Syntax) -> Self {
        Self { rest: text, position: Position::line_start(1), syntax, depth: 0, value_count: 0 }
    }

    /// Reads a text that is exactly one value.
    pub(super) fn read_single(mut self) -> Result<Form, ParseError> {
        let form = self.read_form()?;
        self.expect_end().map(|()| form)
    }

    /// Visits the top-level values, or the elements of the one vector that holds them.
    pub(super) fn for_each_form(
        mut self,
        mut visit: impl FnMut(Position, &Form) -> Result<(), ParseError>,
    ) -> Result<(), ParseError> {
        let mut element = |reader: &mut Self| visit(reader.position, &reader.read_form()?);
        self.next_value_start()?;
        let mut untagged = self.clone();
        if untagged.read_token().starts_with('#') && matches!(untagged.peek(), Some('[' | '(')) {
            self = untagged;
        }
        match self.peek() {
            Some('[') => self.read_delimited(']', element)?,
            Some('(') => self.read_delimited(')', element)?,
            _ => {
                while self.next_value_start()?.is_some() {
                    element(&mut self)?;
                }
            }
        }
        self.expect_end()
    }

    /// Reads the next value.
    pub(super) fn read_form(&mut self) -> Result<Form, ParseError> {
        if self.depth == MAX_DEPTH {
            let message = format!("values are nested too deeply: the limit is {MAX_DEPTH} levels");
            let help = "flatten the value; each collection, tag and `#_` is one level";
            return Err(ParseError::new(self.position, message, help));
        }
        if self.value_count == MAX_VALUES {
            let message = format!("the file has more than {} million values", MAX_VALUES / 1_000_000);
            return Err(ParseError::new(self.position, message, "split it by key: keys are independent"));
        }
        self.value_count += 1;
        self.depth += 1;
        let form = self.read_value();
        self.depth -= 1;
        form
    }

    fn read_value(&mut self) -> Result<Form, ParseError> {
        match (self.next_value_start()?, self.syntax) {
            (None, _) => Err(ParseError::new(
                self.position,
                "expected a value, found the end of the input",
                TRUNCATED_HELP,
            )),
            (Some('['), _) => Ok(Form::List(self.read_elements(']')?.into())),
            (Some('{'), _) => self.read_map(),
            (Some('"'), _) => self.read_string(),
            (Some(c @ (')' | ']' | '}')), _) => Err(self.error(self.position, format!("unexpected `{c}`"))),
            (Some('('), Syntax::Edn) => Ok(Form::List(self.read_elements(')')?.into())),
            (Some('#'), Syntax::Edn) => self.read_dispatch(),
            (Some('^'), Syntax::Edn) => {
                self.skip(1);
                self.read_form().and_then(|_metadata| self.read_form())
            }
            (Some(_), Syntax::Edn) => Ok(edn_atom(self.read_token())),
            (Some(first), Syntax::Json) => {
                let (position, word) = (self.position, self.read_token());
                let found = || if word.is_empty() { first.to_string() } else { word.to_owned() };
                json_atom(word)
                    .ok_or_else(|| self.error(position, format!("`{}` is not a JSON value", found())))
            }
        }
    }

    /// Reads a value that starts with `#`. A namespaced map is read as a tagged one.
    fn read_dispatch(&mut self) -> Result<Form, ParseError> {
        match self.read_token() {
            "#" if self.rest.starts_with('{') => {
                let mut elements = self.read_elements('}')?;
                elements.sort();
                Ok(Form::Set(elements.into()))
            }
            "#" if self.rest.starts_with('"') => Ok(Form::Atom(format!("#{}", self.read_quoted()?).into())),
            word if word.starts_with("##") || word.starts_with("#'") => Ok(Form::Atom(word.into())),
            word if word.starts_with("#<") => {
                let line = self.rest.split_inclusive(['>', '\n']).next().filter(|rest| rest.ends_with('>'));
                let rest = line.filter(|_| !word.ends_with('>')).unwrap_or("");
                self.skip(rest.len());
                Ok(Form::Atom(format!("{word}{rest}").into()))
            }
            tag => Ok(Form::Tagged(Box::new((tag.to_owned(), self.read_form()?)))),
        }
    }

    fn read_elements(&mut self, closing: char) -> Result<Vec<Form>, ParseError> {
        let mut elements = Vec::new();
        self.read_delimited(closing, |reader| reader.read_form().map(|form| elements.push(form)))?;
        Ok(elements)
    }

    fn read_map(&mut self) -> Result<Form, ParseError> {
        let (start, mut entries) = (self.position, Vec::new());
        self.read_delimited('}', |reader| {
            let key = reader.read_form()?;
            if reader.syntax == Syntax::Json && !reader.consume(':') && !reader.rest.is_empty() {
                return Err(
                    reader.error(reader.position, format!("expected `:` after {}", key.abbreviated()))
                );
            }
            if reader.next_value_start()? == Some('}') {
                return Err(reader.error(start, "a map has a key without a value"));
            }
            reader.read_form().map(|value| entries.push((key, value)))
        })?;
        entries.sort();
        match entries.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            Some(pair) => Err(ParseError::new(start, format!("duplicate field {}", pair[0].0), "remove one")),
            None => Ok(Form::Map(entries.into())),
        }
    }

    /// Skips an opening bracket, and calls `element` until the closing one.
    fn read_delimited(
        &mut self,
        closing: char,
        mut element: impl FnMut(&mut Self) -> Result<(), ParseError>,
    ) -> Result<(), ParseError> {
        let start = self.position;
        self.skip(1);
        while let Some(next) = self.next_value_start()? {
            if next == closing {
                self.skip(1);
                return Ok(());
            }
            element(self)?;
        }
        Err(ParseError::new(start, format!("the closing `{closing}` is missing"), TRUNCATED_HELP))
    }

    fn read_string(&mut self) -> Result<Form, ParseError> {
        let (position, quoted) = (self.position, self.read_quoted()?);
        if !quoted.contains('\\') {
            return Ok(Form::Text(quoted[1..quoted.len() - 1].into()));
        }
        // EDN has the escapes of JSON, but also allows raw control characters.
        let mut json = String::with_capacity(quoted.len());
        for c in quoted.chars() {
            if c < ' ' { json += &format!("\\u{:04x}", u32::from(c)) } else { json.push(c) }
        }
        let text = serde_json::from_str(&json);
        text.map(Form::Text).map_err(|_| self.error(position, "this string has an invalid escape"))
    }

    /// Reads a string literal, including its quotes and undecoded escapes.
    fn read_quoted(&mut self) -> Result<&'a str, ParseError> {
        let mut escaped = false;
        for (end, byte) in self.rest.bytes().enumerate().skip(1) {
            match byte {
                b'"' if !escaped => return Ok(self.skip(end + 1)),
                b'\n' if self.syntax == Syntax::Json => break,
                _ => escaped = byte == b'\\' && !escaped,
            }
        }
        Err(ParseError::new(self.position, "unterminated string", TRUNCATED_HELP))
    }

    /// Reads up to the next space or bracket.
    fn read_token(&mut self) -> &'a str {
        let is_delimiter =
            |c: char| c.is_whitespace() || matches!(c, ',' | ';' | '"' | '(' | ')' | '[' | ']' | '{' | '}');
        // A character such as `\(` may be a bracket itself.
        let first = self.rest.strip_prefix('\\').and_then(|rest| rest.chars().next());
        let from = first.map_or(0, |c| 1 + c.len_utf8());
        self.skip(self.rest[from..].find(is_delimiter).map_or(self.rest.len(), |end| from + end))
    }

    fn expect_end(&mut self) -> Result<(), ParseError> {
        let help = "put all operations into one vector, or use none";
        self.next_value_start()?
            .map_or(Ok(()), |_| Err(ParseError::new(self.position, "unexpected text after the end", help)))
    }

    /// Skips values discarded with `#_`, and returns the first character of the next value.
    fn next_value_start(&mut self) -> Result<Option<char>, ParseError> {
        loop {
            let next = self.peek();
            if next != Some('#') || !self.rest.starts_with("#_") {
                return Ok(next);
            }
            self.skip(2);
            self.read_form()?;
        }
    }

    /// Skips whitespace, commas and comments, and returns the next character.
    fn peek(&mut self) -> Option<char> {
        loop {
            let next = self.rest.chars().next()?;
            let length = match self.rest.as_bytes() {
                _ if next.is_whitespace() || matches!(next, ',' | '\u{feff}') => Some(next.len_utf8()),
                // Between JSON objects, a semicolon is more likely a separator than a comment.
                [b';', ..] if self.syntax == Syntax::Json && self.value_count > 0 => None,
                [b';', ..] | [b'/', b'/', ..] | [b'#', b' ' | b'\n', ..] => {
                    self.rest.find('\n').or(Some(self.rest.len()))
                }
                [b'/', b'*', ..] if self.syntax == Syntax::Json => self.rest.find("*/").map(|end| end + 2),
                _ => None,
            };
            let Some(length) = length else { return Some(next) };
            self.skip(length);
        }
    }

    /// Skips this character if it comes next.
    fn consume(&mut self, expected: char) -> bool {
        let found = self.peek() == Some(expected);
        if found {
            self.skip(1);
        }
        found
    }

    fn skip(&mut self, bytes: usize) -> &'a str {
        let (skipped, rest) = self.rest.split_at(bytes);
        self.rest = rest;
        for c in skipped.chars() {
            if c == '\n' {
                self.position = Position::line_start(self.position.line + 1)
            } else {
                self.position.column += 1
            }
        }
        skipped
    }

    fn error(&self, position: Position, message: impl Into<String>) -> ParseError {
        let help = match self.syntax {
            Syntax::Edn => "this was read as EDN, such as {:process 0, :type :invoke, :f :read, :value nil}",
            Syntax::Json => "this was read as JSON, with one object for each operation",
        };
        ParseError::new(position, message, help)
    }
}

fn is_integer(word: &str) -> bool {
    let digits = word.strip_prefix('-').unwrap_or(word);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Parses an EDN atom. Integers are normalized, so `+7` and `7N` become 7.
fn edn_atom(word: &str) -> Form {
    let digits = word.strip_prefix('+').unwrap_or(word);
    let digits = digits.strip_suffix('N').unwrap_or(digits);
    if word == "nil" { Form::Nil } else { Form::Atom(if is_integer(digits) { digits } else { word }.into()) }
}

/// Parses a JSON atom. Numbers are normalized, so `7.0` and `0.7e1` become 7. This operates on the
/// digits to avoid losing precision.
fn json_atom(word: &str) -> Option<Form> {
    if word == "null" {
        return Some(Form::Nil);
    }
    if is_integer(word) || matches!(word, "true" | "false") {
        return Some(Form::Atom(word.into()));
    }
    serde_json::from_str::<f64>(word).ok()?;
    let (sign, unsigned) = word.split_at(usize::from(word.starts_with('-')));
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let Ok(exponent @ -30..=30) = exponent.parse::<isize>() else { return Some(Form::Atom(word.into())) };
    let zeros = "0".repeat(exponent.unsigned_abs());
    let digits = format!("{zeros}{whole}{fraction}{zeros}");
    let (whole, fraction) = digits.split_at((zeros.len() + whole.len()).checked_add_signed(exponent)?);
    let normalized =
        format!("{sign}{:0>1}.{}", whole.trim_start_matches('0'), fraction.trim_end_matches('0'));
    Some(Form::Atom(normalized.trim_end_matches('.').into()))
}

#[cfg(test)]
mod tests {
    use super::Syntax::{Edn, Json};
    use super::*;

    #[test]
    fn values_parse_to_canonical_form() {
        let table = [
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
        for (syntax, text, expected) in table {
            assert_eq!(Reader::new(text, syntax).read_single().unwrap().to_string(), expected);
        }
    }

    #[test]
    fn parse_errors_report_line_and_column() {
        let table = [
            (Edn, "", (1, 1), "the end of the input"),
            (Edn, "{:a\n [1 2}", (2, 6), "unexpected `}`"),
            (Edn, "\n [1 2", (2, 2), "the closing `]` is missing"),
            (Edn, "{:a}", (1, 1), "a key without a value"),
            (Edn, "[1 \"ab]", (1, 4), "unterminated string"),
            (Edn, &"[".repeat(100), (1, 65), "nested too deeply"),
            (Json, r#"{"a": 1, "a": 2}"#, (1, 1), "duplicate field"),
            (Json, r#"{"a": None}"#, (1, 7), "`None` is not a JSON value"),
        ];
        for (syntax, text, (line, column), message) in table {
            let error = Reader::new(text, syntax).read_single().unwrap_err();
            assert_eq!(error.place, Position { line, column }, "{text} {error:?}");
            assert!(error.message.contains(message), "{text} {error:?}");
        }
    }

    #[test]
    fn input_with_too_many_values_is_rejected() {
        let read = |text| Reader { value_count: MAX_VALUES - 3, ..Reader::new(text, Edn) }.read_single();
        assert!(read("[1 2]").is_ok());
        assert!(read("[1 2 3]").unwrap_err().message.contains("50 million"));
    }
}
