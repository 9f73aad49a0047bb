//! A recursive descent parser for predicates, with one function per grammar rule.
//!
//! Each error gives its position and what was expected there. Length and depth are limited, so that
//! hostile input cannot overflow the stack or take excessive time.

use crate::duration;
use crate::predicate::NodeField;
use crate::predicate::condition::{Condition, NodeTest, Operand, Quantity, RequestOutcome};
use crate::predicate::display::{
    FIELD_KEYWORDS, GROUP_KEYWORDS, MEMBER_GROUP_KEYWORDS, MEMBER_ROLE_KEYWORDS, OPERATORS, ROLE_KEYWORDS,
};
use crate::syntax::lexer::{
    Lexer, SyntaxError, Token, TokenKind, is_target, looks_like_node_name, parse_node_name,
};
use crate::syntax::likely_names::likely_names;
use crate::syntax::suggest::closest_match;
use whitewater_check::types::{Nanos, NodeId};

/// The advice for any other way to write a deadline.
pub(crate) const DEADLINE: &str = r#"add "id": "fault" to a timeline entry, and expect { "eventually": "leader elected within 2s of fault" }"#;

/// The maximum length of a predicate, in bytes.
const MAX_PREDICATE_BYTES: usize = 1_000;

/// The maximum nesting depth of `not` and parentheses.
const MAX_NESTING_DEPTH: u32 = 32;

impl Condition {
    /// Parses a condition. `coverage_markers` lists the coverage marker names that the text may use. The result
    /// refers to each marker by its position in that list.
    ///
    /// # Errors
    ///
    /// If the text is not in the grammar of this module, is longer than 1,000 bytes, or is nested deeper than 32.
    pub fn parse(text: &str, coverage_markers: &[&'static str]) -> Result<Self, SyntaxError> {
        let mut parser = Parser { lexer: Lexer::new(text), text, coverage_markers, nesting_depth: 0 };
        if text.len() > MAX_PREDICATE_BYTES {
            return Err(parser
                .lexer
                .peek()
                .error(format!("the predicate is too long (max {MAX_PREDICATE_BYTES} bytes)")));
        }
        let mut condition = parser.parse_or()?;
        if parser.consume_if("within") {
            let limit = parser.parse_duration()?;
            let help =
                if parser.lexer.peek().kind == TokenKind::End { DEADLINE } else { "write `of` in its place" };
            parser.expect_token("of").map_err(|error| error.with_help(help))?;
            condition = Condition::Deadline { inner: Box::new(condition), limit, id: parser.parse_id()? };
        }
        let trailing_token = parser.lexer.next();
        if trailing_token.kind == TokenKind::End {
            return Ok(condition);
        }
        if matches!(condition, Condition::Deadline { .. }) {
            return Err(trailing_token.error(format!(
                "a deadline comes last, and applies to the whole predicate; found {trailing_token}"
            )));
        }
        let error = trailing_token.error(format!("expected `and`, `or` or the end, found {trailing_token}"));
        Err(if trailing_token.is_text("after") {
            error.with_help("for a deadline, write `within 2s of ID`; a predicate with a name from `as` counts only after that entry")
        } else {
            error
        })
    }
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    text: &'a str,
    coverage_markers: &'a [&'static str],
    nesting_depth: u32,
}

impl Parser<'_> {
    fn parse_or(&mut self) -> Result<Condition, SyntaxError> {
        self.parse_operator_chain("or", Self::parse_and, Condition::Any)
    }

    fn parse_and(&mut self) -> Result<Condition, SyntaxError> {
        self.parse_operator_chain("and", Self::parse_unary, Condition::All)
    }

    fn parse_operator_chain(
        &mut self,
        keyword: &str,
        parse_operand: impl Fn(&mut Self) -> Result<Condition, SyntaxError>,
        combine: impl Fn(Vec<Condition>) -> Condition,
    ) -> Result<Condition, SyntaxError> {
        let first_operand = parse_operand(self)?;
        if !self.lexer.peek().is_text(keyword) {
            return Ok(first_operand);
        }
        let mut operands = vec![first_operand];
        while self.lexer.peek().is_text(keyword) {
            self.lexer.next();
            operands.push(parse_operand(self)?);
        }
        Ok(combine(operands))
    }

    fn parse_unary(&mut self) -> Result<Condition, SyntaxError> {
        let token = self.lexer.next();
        if token.is_text("not") {
            return self.parse_nested(token, |parser| Ok(Condition::Not(Box::new(parser.parse_unary()?))));
        }
        if token.is_text("(") {
            return self.parse_nested(token, |parser| {
                let inner = parser.parse_or()?;
                parser.expect_token(")")?;
                Ok(inner)
            });
        }
        self.parse_atom(token)
    }

    fn parse_nested(
        &mut self,
        token: Token<'_>,
        parse_inner: impl FnOnce(&mut Self) -> Result<Condition, SyntaxError>,
    ) -> Result<Condition, SyntaxError> {
        self.nesting_depth += 1;
        if self.nesting_depth > MAX_NESTING_DEPTH {
            return Err(
                token.error(format!("the predicate is nested too deeply (max {MAX_NESTING_DEPTH} levels)"))
            );
        }
        let condition = parse_inner(self)?;
        self.nesting_depth -= 1;
        Ok(condition)
    }

    fn parse_atom(&mut self, token: Token<'_>) -> Result<Condition, SyntaxError> {
        let mut lookahead = self.lexer;
        let is_followed_by_dot = lookahead.next().is_text(".");
        match token.text {
            "leader" if ["==", "!="].contains(&self.lexer.peek().text) => {
                let is_negated = self.lexer.next().is_text("!=");
                test_node(self.lexer.next(), NodeTest::Leads, is_negated)
            }
            "leader" if !is_followed_by_dot => {
                self.expect_token("elected").map(|()| Condition::LeaderElected)
            }
            "logs" if !is_followed_by_dot => self.expect_token("equal").map(|()| Condition::LogsEqual),
            word if (looks_like_node_name(word) || is_name(token))
                && is_followed_by_dot
                && lookahead.next().is_text("role") =>
            {
                self.lexer = lookahead;
                self.parse_role_predicate(token)
            }
            word => {
                if let Some(quantity) = self.parse_quantity(token)? {
                    return self.parse_comparison(quantity);
                }
                match (self.coverage_markers.iter().position(|name| *name == word), word) {
                    (Some(marker_index), _) => Ok(Condition::Marker {
                        index: marker_index,
                        name: self.coverage_markers[marker_index],
                    }),
                    (None, "joint") => Ok(Condition::InJointConsensus),
                    (None, "completed") => self.parse_request_outcome(RequestOutcome::Completed),
                    (None, "answered") => self.parse_request_outcome(RequestOutcome::Answered),
                    (None, _) => Err(self.unknown_predicate_error(token)),
                }
            }
        }
    }

    fn unknown_predicate_error(&self, token: Token<'_>) -> SyntaxError {
        if ["follower", "followers"].contains(&token.text) {
            return token.error(
                r#"a predicate cannot pick a follower; add "as": "slow" to the entry that does, and write `slow.commit`"#,
            );
        }
        if token.is_text("time") {
            return token.error("a predicate cannot read the time").with_help(DEADLINE);
        }
        let mut lookahead = self.lexer;
        if let (operator @ ("==" | "!="), "leader") = (lookahead.next().text, lookahead.next().text) {
            return token
                .error("`leader` comes first")
                .with_help(format!("write `leader {operator} {}`", token.text));
        }
        // Two words may be one name, as in `snapshot installed`.
        let two_words = format!("{}_{}", token.text, self.lexer.peek().text);
        let marker = self.coverage_markers.iter().copied().find(|name| *name == two_words);
        let longer_name_of = FIELD_KEYWORDS
            .iter()
            .map(|(name, _)| *name)
            .find(|name| token.text.starts_with(name) && token.text.len() <= name.len() + "_index".len());
        let field_names = FIELD_KEYWORDS.iter().map(|(name, _)| *name);
        let known_words = ["leader", "logs", "count", "not", "joint", "completed", "answered"]
            .into_iter()
            .chain(field_names)
            .chain(self.coverage_markers.iter().copied());
        let suggestion = marker.or(longer_name_of).or_else(|| likeliest(token, known_words));
        let forms = match marker {
            Some(_) => "",
            None => {
                "; use a form such as `leader elected`, `logs equal`, `count(leaders) > 1`, `term > 5`, \
                 `n3.commit >= n1.commit`, `completed(ID)` or the name of a marker"
            }
        };
        token.error(format!("expected a predicate, found {token}{forms}")).with_suggestion(suggestion)
    }

    fn parse_request_outcome(&mut self, outcome: RequestOutcome) -> Result<Condition, SyntaxError> {
        self.expect_token("(")?;
        let id = self.parse_id()?;
        self.expect_token(")")?;
        let before_limit = self.lexer;
        let mut time_limit = self.consume_if("within").then(|| self.parse_duration()).transpose()?;
        // That was the deadline of the whole condition.
        if self.lexer.peek().is_text("of") {
            self.lexer = before_limit;
            time_limit = None;
        }
        Ok(Condition::RequestFinished { outcome, id, time_limit })
    }

    fn parse_id(&mut self) -> Result<String, SyntaxError> {
        let token = self.lexer.next();
        if token.kind != TokenKind::Word {
            return Err(token.error(format!("expected the `id` of a timeline entry, found {token}")));
        }
        Ok(token.text.to_owned())
    }

    /// Parses a duration, which extends to the next `)`, keyword or the end.
    fn parse_duration(&mut self) -> Result<Nanos, SyntaxError> {
        let start = self.lexer.peek().offset;
        while !["", ")", "and", "or", "of", "within", "after", "from"].contains(&self.lexer.peek().text) {
            self.lexer.next();
        }
        duration::parse(self.text[start..self.lexer.peek().offset].trim_end())
            .map_err(|error| SyntaxError { at: start + error.at, ..error })
    }

    /// Parses a quantity that starts with `token`. Returns `None` if the token cannot start one.
    fn parse_quantity(&mut self, token: Token<'_>) -> Result<Option<Quantity>, SyntaxError> {
        match token.text {
            name if is_name(token) && self.lexer.peek().is_text(".") => {
                Ok(Some(Quantity::FieldOfNamedNode(name.to_owned(), self.parse_node_field(name)?)))
            }
            "count" => self.parse_count().map(Some),
            "leader" => {
                self.expect_token(".")?;
                Ok(Some(Quantity::FieldOfLeader(self.parse_keyword(&FIELD_KEYWORDS, "a field")?)))
            }
            word if looks_like_node_name(word) => {
                Ok(Some(Quantity::FieldOfNode(parse_node(token)?, self.parse_node_field(word)?)))
            }
            word => Ok(FIELD_KEYWORDS
                .iter()
                .find(|(name, _)| *name == word)
                .map(|field_keyword| Quantity::MaxOverLiveNodes(field_keyword.1))),
        }
    }

    fn parse_count(&mut self) -> Result<Quantity, SyntaxError> {
        let group_quantities = GROUP_KEYWORDS.map(|(name, group)| (name, Quantity::NodeCount(group)));
        let member_quantities = MEMBER_GROUP_KEYWORDS.map(|(name, role)| (name, Quantity::MemberCount(role)));
        self.expect_token("(")?;
        let quantity = self
            .parse_keyword(&[&group_quantities[..], &member_quantities[..]].concat(), "a group of nodes")?;
        self.expect_token(")")?;
        Ok(quantity)
    }

    fn parse_node_field(&mut self, node: &str) -> Result<NodeField, SyntaxError> {
        self.expect_token(".").map_err(|error| {
            error.with_help(format!(
                "write `{node}.role == candidate`, `leader == {node}` or `{node}.commit >= 5`"
            ))
        })?;
        let token = self.lexer.next();
        if token.is_text("role") {
            return Err(token.error(format!("a role is not a number; write `{node}.role == leader`")));
        }
        let known_words = FIELD_KEYWORDS.iter().map(|(name, _)| *name);
        FIELD_KEYWORDS
            .iter()
            .find(|(name, _)| token.is_text(name))
            .map(|field_keyword| field_keyword.1)
            .ok_or_else(|| {
                let message = format!("expected role, {}, found {token}", join_with_or(known_words.clone()));
                token.error(message).with_suggestion(likeliest(token, known_words.chain(["role"])))
            })
    }

    fn parse_role_predicate(&mut self, node: Token<'_>) -> Result<Condition, SyntaxError> {
        let operator_token = self.lexer.next();
        let is_negated = operator_token.is_text("!=");
        if !operator_token.is_text("==") && !is_negated {
            return Err(
                operator_token.error(format!("expected `==` or `!=` after `role`, found {operator_token}"))
            );
        }
        let roles = ROLE_KEYWORDS.map(|(name, role)| (name, NodeTest::Role(role)));
        let member_roles = MEMBER_ROLE_KEYWORDS.map(|(name, role)| (name, NodeTest::MemberRole(role)));
        test_node(node, self.parse_keyword(&[roles, member_roles].concat(), "a role")?, is_negated)
    }

    fn parse_comparison(&mut self, left: Quantity) -> Result<Condition, SyntaxError> {
        let left = self.parse_operand(left)?;
        let operator = self.parse_keyword(&OPERATORS, "a comparison")?;
        let token = self.lexer.next();
        let right = self.parse_quantity(token)?.or_else(|| token.text.parse().ok().map(Quantity::Number));
        let right = right.ok_or_else(|| {
            token.error(format!("expected a whole number or a value such as `n1.commit`, found {token}"))
        })?;
        Ok(Condition::Comparison(left, operator, self.parse_operand(right)?))
    }

    fn parse_operand(&mut self, quantity: Quantity) -> Result<Operand, SyntaxError> {
        let is_subtraction = self.consume_if("-");
        if !is_subtraction && !self.consume_if("+") {
            return Ok(Operand { quantity, offset: 0 });
        }
        let token = self.lexer.next();
        let Ok(number) = token.text.parse::<u64>().map(i128::from) else {
            let error = token.error(format!("expected a whole number, found {token}"));
            return Err(if token.kind == TokenKind::Word {
                error.with_help("put one value on each side, as in `leader.commit > n2.commit + 100`")
            } else {
                error
            });
        };
        Ok(Operand { quantity, offset: if is_subtraction { -number } else { number } })
    }

    /// If the next token is `text`, consumes the token and returns true. Otherwise consumes nothing.
    fn consume_if(&mut self, text: &str) -> bool {
        self.lexer.peek().is_text(text) && self.lexer.next().is_text(text)
    }

    fn expect_token(&mut self, text: &str) -> Result<(), SyntaxError> {
        let token = self.lexer.next();
        if token.is_text(text) {
            return Ok(());
        }
        let error = token.error(format!("expected `{text}`, found {token}"));
        Err(error
            .with_suggestion(closest_match(token.text, [text]).filter(|_| token.kind == TokenKind::Word)))
    }

    fn parse_keyword<T: Clone>(
        &mut self,
        keyword_table: &[(&str, T)],
        expected_description: &str,
    ) -> Result<T, SyntaxError> {
        let token = self.lexer.next();
        if let Some((_, value)) = keyword_table.iter().find(|(word, _)| token.is_text(word)) {
            return Ok(value.clone());
        }
        let keywords = keyword_table.iter().map(|(word, _)| *word);
        let error = token.error(format!(
            "expected {expected_description} ({}), found {token}",
            join_with_or(keywords.clone())
        ));
        Err(error.with_suggestion(likeliest(token, keywords)))
    }
}

fn likeliest<'a>(token: Token<'_>, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    likely_names(token.text, &Vec::from_iter(known))
        .first()
        .copied()
        .filter(|_| token.kind == TokenKind::Word)
}

/// Returns true for a word that `as` could have given to a node.
fn is_name(token: Token<'_>) -> bool {
    token.kind == TokenKind::Word && !is_target(token.text)
}

fn test_node(node: Token<'_>, test: NodeTest, is_negated: bool) -> Result<Condition, SyntaxError> {
    if is_name(node) {
        return Ok(Condition::OfNamedNode { name: node.text.to_owned(), test, is_negated });
    }
    Ok(Condition::OfNode { node: parse_node(node)?, test, is_negated })
}

fn parse_node(token: Token<'_>) -> Result<NodeId, SyntaxError> {
    parse_node_name(token.text)
        .ok_or_else(|| token.error(format!("expected a node from n1 to n63, found {token}")))
}

/// Joins words as `a, b or c`.
pub fn join_with_or(words: impl IntoIterator<Item = impl ToString>) -> String {
    let words = Vec::from_iter(words.into_iter().map(|word| word.to_string()));
    match words.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} or {last}", rest.join(", ")),
        Some((last, _)) => last.clone(),
        None => String::new(),
    }
}
