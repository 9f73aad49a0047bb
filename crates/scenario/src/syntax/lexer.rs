//! The lexer for predicates, durations and node names. The lexer splits text into words, numbers and
//! symbols, and records the byte offset of each token.
//!
//! Lexing cannot fail: an unknown character becomes a separate token, which the parser then rejects.

use std::fmt;
use whitewater_check::types::NodeId;

/// The kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// A letter or `_`, then letters, digits and `_`.
    Word,
    /// Digits, with an optional fractional part.
    Number,
    /// An operator or a bracket.
    Symbol,
    /// A character that begins no other token.
    Unknown,
    /// The end of the text.
    End,
}

/// A token and its position in the source text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Token<'a> {
    pub(crate) kind: TokenKind,
    /// The byte offset of the token.
    pub(crate) offset: usize,
    /// The text of the token. Empty for [`TokenKind::End`].
    pub(crate) text: &'a str,
}

impl Token<'_> {
    /// Returns true if the token is exactly this word or symbol.
    pub(crate) fn is_text(self, text: &str) -> bool {
        self.kind != TokenKind::Number && self.text == text && !text.is_empty()
    }

    /// Creates a syntax error that points at this token.
    pub(crate) fn error(self, message: impl Into<String>) -> SyntaxError {
        SyntaxError { at: self.offset, width: self.text.len().max(1), message: message.into(), help: None }
    }
}

impl fmt::Display for Token<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            TokenKind::End => f.write_str("the end"),
            TokenKind::Word | TokenKind::Number | TokenKind::Symbol | TokenKind::Unknown => {
                write!(f, "`{}`", self.text)
            }
        }
    }
}

/// A syntax error in a predicate, duration or other short text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// The byte offset of the error.
    pub at: usize,
    /// The length of the offending text in bytes, at least 1. If the input ended too early, the range
    /// extends past the end of the input.
    pub width: usize,
    /// What is wrong, and what was expected.
    pub message: String,
    /// A suggested correction.
    pub help: Option<String>,
}

impl SyntaxError {
    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    /// Adds a "did you mean" hint if there is a suggestion.
    pub(crate) fn with_suggestion(mut self, suggestion: Option<&str>) -> Self {
        self.help = suggestion.map(|suggestion| format!("did you mean `{suggestion}`?"));
        self
    }
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (at character {})", self.message, self.at + 1)
    }
}

impl std::error::Error for SyntaxError {}

/// Splits a text into tokens. Copy the lexer to look ahead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lexer<'a> {
    text: &'a str,
    offset: usize,
}

const TWO_CHAR_SYMBOLS: [&str; 4] = ["==", "!=", ">=", "<="];
const ONE_CHAR_SYMBOLS: &str = "()[]<>=.,";

impl<'a> Lexer<'a> {
    /// Creates a lexer positioned at the start of `text`.
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, offset: 0 }
    }

    /// Skips whitespace, then consumes and returns the next token.
    pub(crate) fn next(&mut self) -> Token<'a> {
        let rest = self.text[self.offset..].trim_start();
        let offset = self.text.len() - rest.len();
        let (kind, length) = scan_token(rest);
        self.offset = offset + length;
        Token { kind, offset, text: &rest[..length] }
    }

    /// Like [`Lexer::next`], but a word ends before its first digit. This reads the unit `h` from the
    /// remaining text `h30m` of the duration `1h30m`.
    pub(crate) fn next_duration_unit(&mut self) -> Token<'a> {
        let mut token = self.next();
        if token.text.starts_with(char::is_alphabetic) {
            let rest = &self.text[token.offset..];
            token.text = &rest[..prefix_length(rest, char::is_alphabetic)];
            self.offset = token.offset + token.text.len();
        }
        token
    }

    /// The next token, without consuming it.
    pub(crate) fn peek(&self) -> Token<'a> {
        let mut lookahead = *self;
        lookahead.next()
    }
}

/// The kind and the length of the token at the start of `rest`.
fn scan_token(rest: &str) -> (TokenKind, usize) {
    let Some(first_char) = rest.chars().next() else {
        return (TokenKind::End, 0);
    };
    if first_char.is_ascii_digit() {
        return (TokenKind::Number, number_length(rest));
    }
    if first_char.is_ascii_alphabetic() || first_char == '_' {
        return (TokenKind::Word, prefix_length(rest, |c| c.is_ascii_alphanumeric() || c == '_'));
    }
    if TWO_CHAR_SYMBOLS.iter().any(|symbol| rest.starts_with(symbol)) {
        return (TokenKind::Symbol, 2);
    }
    let kind = if ONE_CHAR_SYMBOLS.contains(first_char) { TokenKind::Symbol } else { TokenKind::Unknown };
    (kind, first_char.len_utf8())
}

fn number_length(rest: &str) -> usize {
    let integer_length = prefix_length(rest, |c| c.is_ascii_digit());
    let fraction_length = rest[integer_length..]
        .strip_prefix('.')
        .map_or(0, |rest| prefix_length(rest, |c| c.is_ascii_digit()));
    if fraction_length == 0 { integer_length } else { integer_length + 1 + fraction_length }
}

fn prefix_length(text: &str, predicate: impl Fn(char) -> bool) -> usize {
    text.find(|c| !predicate(c)).unwrap_or(text.len())
}

/// Returns true if `word` selects nodes in any scenario, so that no region or `as` can have it as a name.
pub(crate) fn is_target(word: &str) -> bool {
    const KEYWORDS: [&str; 16] = [
        "leader",
        "follower",
        "candidate",
        "minority",
        "majority",
        "crashed",
        "random",
        "all",
        "member",
        "outsider",
        "learner",
        "rest",
        "others",
        "followers",
        "halves",
        "leader.region",
    ];
    looks_like_node_name(word) || KEYWORDS.contains(&word)
}

/// Returns true if a word has the form of a node's name: `n` and digits.
pub(crate) fn looks_like_node_name(word: &str) -> bool {
    word.strip_prefix('n')
        .is_some_and(|digits| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Parses a node name from `n1` to `n63`.
pub(crate) fn parse_node_name(word: &str) -> Option<NodeId> {
    let digits =
        word.strip_prefix('n').filter(|digits| looks_like_node_name(word) && !digits.starts_with('0'))?;
    let number = digits.parse::<u8>().ok().filter(|&number| usize::from(number) <= NodeId::MAX)?;
    Some(NodeId(number - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokenize(text: &str) -> Vec<(TokenKind, usize, &str)> {
        let mut lexer = Lexer::new(text);
        let mut tokens = Vec::new();
        loop {
            let token = lexer.next();
            tokens.push((token.kind, token.offset, token.text));
            if token.kind == TokenKind::End {
                return tokens;
            }
        }
    }

    #[test]
    fn lexer_reports_kind_offset_and_text_of_each_token() {
        use TokenKind::{End, Number, Symbol, Unknown, Word};
        assert_eq!(
            tokenize(" n3.commit>= 10"),
            [
                (Word, 1, "n3"),
                (Symbol, 3, "."),
                (Word, 4, "commit"),
                (Symbol, 10, ">="),
                (Number, 13, "10"),
                (End, 15, "")
            ]
        );
        assert_eq!(tokenize("1.5s"), [(Number, 0, "1.5"), (Word, 3, "s"), (End, 4, "")]);
        assert_eq!(
            tokenize("1..2"),
            [(Number, 0, "1"), (Symbol, 1, "."), (Symbol, 2, "."), (Number, 3, "2"), (End, 4, "")]
        );
        assert_eq!(tokenize("é!"), [(Unknown, 0, "é"), (Unknown, 2, "!"), (End, 3, "")]);
        assert_eq!(tokenize("  "), [(End, 2, "")]);
    }

    #[test]
    fn only_n1_to_n63_are_valid_node_names() {
        assert_eq!(parse_node_name("n1"), Some(NodeId(0)));
        assert_eq!(parse_node_name("n63"), Some(NodeId(62)));
        for invalid_name in ["n0", "n64", "n01", "n", "N1", "n1x", "m1", "", "n999999999999"] {
            assert_eq!(parse_node_name(invalid_name), None, "{invalid_name}");
        }
        assert!(
            looks_like_node_name("n64")
                && looks_like_node_name("n0")
                && !looks_like_node_name("node")
                && !looks_like_node_name("n")
        );
    }
}
