//! A recursive descent parser for predicates, with one function per grammar rule.
//!
//! Each error gives its position and what was expected there. Length and depth are limited, so that
//! hostile input cannot overflow the stack or take excessive time.

use crate::duration;
use crate::predicate::Predicate;
use crate::predicate::condition::{Condition, Expression, Operand, Quantity, RequestOutcome};
use crate::predicate::display::{FIELDS, GROUPS, MEMBER_GROUPS, MEMBER_ROLES, OPERATORS, ROLES};
use crate::syntax::lexer::{Lexer, SyntaxError, Token, TokenKind, looks_like_node, parse_node_name};
use crate::syntax::suggest::nearest;
use whitewater_check::types::{Nanos, NodeId};

/// The maximum length of a predicate, in bytes.
const MAX_LENGTH: usize = 1_000;

/// The maximum nesting depth of `not` and parentheses.
const MAX_DEPTH: u32 = 32;

impl Predicate {
    /// Like [`Condition::parse`], for the part of the grammar that this type represents.
    ///
    /// # Errors
    ///
    /// As [`Condition::parse`], or if the text needs a [`Condition`].
    pub fn parse(text: &str, markers: &[&'static str]) -> Result<Self, SyntaxError> {
        Condition::parse(text, markers)?.as_predicate().cloned().ok_or_else(|| SyntaxError {
            at: 0,
            width: text.len(),
            message: "a `Predicate` cannot represent this; use `Condition::parse`".to_owned(),
            help: None,
        })
    }
}

impl Condition {
    /// Parses a predicate. It refers to each marker by its index in `markers`.
    ///
    /// # Errors
    ///
    /// If the text is not in the grammar of this module, is longer than 1,000 bytes, or is nested deeper than 32.
    pub fn parse(text: &str, markers: &[&'static str]) -> Result<Self, SyntaxError> {
        let mut parser = Parser { lexer: Lexer::new(text), text, markers, depth: 0 };
        if text.len() > MAX_LENGTH {
            return Err(parser
                .lexer
                .peek()
                .error(format!("the predicate is too long (max {MAX_LENGTH} bytes)")));
        }
        let predicate = parser.parse_or()?;
        let trailing = parser.lexer.next();
        if trailing.kind == TokenKind::End {
            return Ok(Self(predicate));
        }
        Err(trailing.error(format!("expected `and`, `or` or the end, found {trailing}")))
    }
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    text: &'a str,
    markers: &'a [&'static str],
    depth: u32,
}

impl Parser<'_> {
    fn parse_or(&mut self) -> Result<Expression, SyntaxError> {
        self.parse_list("or", Self::parse_and, Expression::any)
    }

    fn parse_and(&mut self) -> Result<Expression, SyntaxError> {
        self.parse_list("and", Self::parse_unary, Expression::all)
    }

    fn parse_list(
        &mut self,
        keyword: &str,
        parse_part: impl Fn(&mut Self) -> Result<Expression, SyntaxError>,
        join: impl Fn(Vec<Expression>) -> Expression,
    ) -> Result<Expression, SyntaxError> {
        let first = parse_part(self)?;
        if !self.lexer.peek().is(keyword) {
            return Ok(first);
        }
        let mut parts = vec![first];
        while self.lexer.peek().is(keyword) {
            self.lexer.next();
            parts.push(parse_part(self)?);
        }
        Ok(join(parts))
    }

    fn parse_unary(&mut self) -> Result<Expression, SyntaxError> {
        let token = self.lexer.next();
        if token.is("not") {
            return self.parse_nested(token, |parser| Ok(parser.parse_unary()?.negated()));
        }
        if token.is("(") {
            return self.parse_nested(token, |parser| {
                let inner = parser.parse_or()?;
                parser.expect(")")?;
                Ok(inner)
            });
        }
        self.parse_atom(token)
    }

    fn parse_nested(
        &mut self,
        token: Token<'_>,
        parse_inner: impl FnOnce(&mut Self) -> Result<Expression, SyntaxError>,
    ) -> Result<Expression, SyntaxError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(token.error(format!("the predicate is nested too deeply (max {MAX_DEPTH} levels)")));
        }
        let predicate = parse_inner(self)?;
        self.depth -= 1;
        Ok(predicate)
    }

    fn parse_atom(&mut self, token: Token<'_>) -> Result<Expression, SyntaxError> {
        let mut lookahead = self.lexer;
        let has_field = lookahead.next().is(".");
        match token.text {
            "leader" if !has_field => {
                self.expect("elected").map(|()| Expression::Basic(Predicate::LeaderElected))
            }
            "logs" => self.expect("equal").map(|()| Expression::Basic(Predicate::LogsEqual)),
            word if looks_like_node(word) && has_field && lookahead.next().is("role") => {
                self.lexer = lookahead;
                self.parse_role_test(parse_node(token)?)
            }
            word => {
                if let Some(quantity) = self.parse_quantity(token)? {
                    return self.parse_comparison(quantity);
                }
                match (self.markers.iter().position(|name| *name == word), word) {
                    (Some(index), _) => {
                        Ok(Expression::Basic(Predicate::Marker { index, name: self.markers[index] }))
                    }
                    (None, "joint") => Ok(Expression::Joint),
                    (None, "completed") => self.parse_request_outcome(RequestOutcome::Completed),
                    (None, "answered") => self.parse_request_outcome(RequestOutcome::Answered),
                    (None, _) => Err(self.unknown_predicate(token)),
                }
            }
        }
    }

    fn unknown_predicate(&self, token: Token<'_>) -> SyntaxError {
        let fields = FIELDS.iter().map(|(name, _)| *name);
        let known = ["leader", "logs", "count", "not", "joint", "completed", "answered"]
            .into_iter()
            .chain(fields)
            .chain(self.markers.iter().copied());
        token
            .error(format!(
                "expected a predicate, found {token}; use a form such as `leader elected`, `logs equal`, \
                 `count(leaders) > 1`, `term > 5`, `n3.commit >= n1.commit`, `completed(ID)` or \
                 the name of a marker"
            ))
            .with_suggestion(nearest(token.text, known))
    }

    fn parse_request_outcome(&mut self, outcome: RequestOutcome) -> Result<Expression, SyntaxError> {
        self.expect("(")?;
        let id = self.lexer.next();
        if id.kind != TokenKind::Word {
            return Err(id.error(format!("expected the `id` of a timeline entry, found {id}")));
        }
        self.expect(")")?;
        let within = self.consume("within").then(|| self.parse_duration()).transpose()?;
        Ok(Expression::Completed { outcome, id: id.text.to_owned(), within })
    }

    /// Parses a duration, which extends to the next `)`, `and`, `or` or the end.
    fn parse_duration(&mut self) -> Result<Nanos, SyntaxError> {
        let start = self.lexer.peek().offset;
        while !["", ")", "and", "or"].contains(&self.lexer.peek().text) {
            self.lexer.next();
        }
        duration::parse(self.text[start..self.lexer.peek().offset].trim_end())
            .map_err(|error| SyntaxError { at: start + error.at, ..error })
    }

    /// Parses a quantity that starts with `token`. Returns `None` if the token cannot start one.
    fn parse_quantity(&mut self, token: Token<'_>) -> Result<Option<Quantity>, SyntaxError> {
        match token.text {
            "count" => self.parse_count().map(Some),
            "leader" => {
                self.expect(".")?;
                Ok(Some(Quantity::OfLeader(self.parse_keyword(&FIELDS, "a field")?)))
            }
            word if looks_like_node(word) => self.parse_node_field(parse_node(token)?).map(Some),
            word => Ok(FIELDS.iter().find(|(name, _)| *name == word).map(|entry| Quantity::Highest(entry.1))),
        }
    }

    fn parse_count(&mut self) -> Result<Quantity, SyntaxError> {
        let groups = GROUPS.map(|(name, group)| (name, Quantity::Count(group)));
        let members = MEMBER_GROUPS.map(|(name, role)| (name, Quantity::Members(role)));
        self.expect("(")?;
        let count = self.parse_keyword(&[&groups[..], &members[..]].concat(), "a group of nodes")?;
        self.expect(")")?;
        Ok(count)
    }

    fn parse_node_field(&mut self, node: NodeId) -> Result<Quantity, SyntaxError> {
        self.expect(".")?;
        let token = self.lexer.next();
        if token.is("role") {
            return Err(token.error(format!("a role is not a number; write `{node}.role == leader`")));
        }
        let known = FIELDS.iter().map(|(name, _)| *name);
        FIELDS
            .iter()
            .find(|(name, _)| token.is(name))
            .map(|entry| Quantity::OfNode(node, entry.1))
            .ok_or_else(|| {
                let message = format!("expected role, {}, found {token}", join_with_or(known.clone()));
                token.error(message).with_suggestion(nearest(token.text, known.chain(["role"])))
            })
    }

    fn parse_role_test(&mut self, node: NodeId) -> Result<Expression, SyntaxError> {
        let compare = self.lexer.next();
        let negated = compare.is("!=");
        if !compare.is("==") && !negated {
            return Err(compare.error(format!("expected `==` or `!=` after `role`, found {compare}")));
        }
        let constructor = if negated { Predicate::PlaysNot } else { Predicate::Plays };
        let roles = ROLES.map(|(name, role)| (name, Expression::Basic(constructor(node, role))));
        let members = MEMBER_ROLES.map(|(name, role)| (name, Expression::Member { node, role, negated }));
        self.parse_keyword(&[roles, members].concat(), "a role")
    }

    fn parse_comparison(&mut self, left: Quantity) -> Result<Expression, SyntaxError> {
        let left = self.parse_operand(left)?;
        let compare = self.parse_keyword(&OPERATORS, "a comparison")?;
        let token = self.lexer.next();
        let right = self.parse_quantity(token)?.or_else(|| token.text.parse().ok().map(Quantity::Number));
        let right = right.ok_or_else(|| {
            token.error(format!("expected a whole number or a value such as `n1.commit`, found {token}"))
        })?;
        Ok(Expression::comparison(left, compare, self.parse_operand(right)?))
    }

    fn parse_operand(&mut self, quantity: Quantity) -> Result<Operand, SyntaxError> {
        let subtracts = self.consume("-");
        if !subtracts && !self.consume("+") {
            return Ok(Operand { quantity, offset: 0 });
        }
        let token = self.lexer.next();
        let Ok(number) = token.text.parse::<u64>().map(i128::from) else {
            return Err(token.error(format!("expected a whole number, found {token}")));
        };
        Ok(Operand { quantity, offset: if subtracts { -number } else { number } })
    }

    /// Consumes the next token and returns true if it is `text`.
    fn consume(&mut self, text: &str) -> bool {
        self.lexer.peek().is(text) && self.lexer.next().is(text)
    }

    fn expect(&mut self, text: &str) -> Result<(), SyntaxError> {
        let token = self.lexer.next();
        if token.is(text) {
            return Ok(());
        }
        let error = token.error(format!("expected `{text}`, found {token}"));
        Err(error.with_suggestion(nearest(token.text, [text]).filter(|_| token.kind == TokenKind::Word)))
    }

    fn parse_keyword<T: Clone>(&mut self, table: &[(&str, T)], expected: &str) -> Result<T, SyntaxError> {
        let token = self.lexer.next();
        if let Some((_, value)) = table.iter().find(|(word, _)| token.is(word)) {
            return Ok(value.clone());
        }
        let words = table.iter().map(|(word, _)| *word);
        let error =
            token.error(format!("expected {expected} ({}), found {token}", join_with_or(words.clone())));
        Err(error.with_suggestion(nearest(token.text, words).filter(|_| token.kind == TokenKind::Word)))
    }
}

fn parse_node(token: Token<'_>) -> Result<NodeId, SyntaxError> {
    parse_node_name(token.text)
        .ok_or_else(|| token.error(format!("expected a node from n1 to n63, found {token}")))
}

/// Joins words as `a, b or c`.
fn join_with_or<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let words: Vec<&str> = words.collect();
    match words.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        Some((last, _)) => (*last).to_owned(),
        None => String::new(),
    }
}
