//! Reads a predicate from text by recursive descent, with one function for each rule of the grammar.
//!
//! A mistake has its place and says what was expected there. Length and depth are limited, so that a hostile text can
//! exhaust neither the stack nor the time.

use crate::duration;
use crate::predicate::Predicate;
use crate::predicate::condition::{Condition, Expression, Operand, Quantity, Verb};
use crate::predicate::show::{COMPARES, FIELDS, GROUPS, MEMBER_GROUPS, MEMBER_ROLES, ROLES};
use crate::syntax::lexer::{Kind, Lexer, Mistake, Token, looks_like_node, node_of_name};
use crate::syntax::suggest::nearest;
use whitewater_check::types::{Nanos, NodeId};

/// The longest text, in bytes.
const LONGEST: usize = 1_000;

/// How deep `not` and parentheses may be nested.
const DEEPEST: u32 = 32;

impl Predicate {
    /// Like [`Condition::parse`], for the part of the grammar that this type represents.
    ///
    /// # Errors
    ///
    /// As [`Condition::parse`], or if the text needs a [`Condition`].
    pub fn parse(text: &str, markers: &[&'static str]) -> Result<Self, Mistake> {
        Condition::parse(text, markers)?.as_predicate().cloned().ok_or_else(|| Mistake {
            at: 0,
            width: text.len(),
            message: "a `Predicate` cannot represent this; use `Condition::parse`".to_owned(),
            help: None,
        })
    }
}

impl Condition {
    /// Reads a predicate. `markers` are the names of the markers. The predicate refers to a marker by its position
    /// among them.
    ///
    /// # Errors
    ///
    /// If the text is not in the grammar of this module, is longer than 1,000 bytes, or is nested deeper than 32.
    pub fn parse(text: &str, markers: &[&'static str]) -> Result<Self, Mistake> {
        let mut parser = Parser { lexer: Lexer::new(text), text, markers, depth: 0 };
        if text.len() > LONGEST {
            return Err(parser
                .lexer
                .peek()
                .mistake(format!("the predicate is too long (max {LONGEST} bytes)")));
        }
        let predicate = parser.either()?;
        let rest = parser.lexer.next();
        if rest.kind == Kind::End {
            return Ok(Self(predicate));
        }
        Err(rest.mistake(format!("expected `and`, `or` or the end, found {rest}")))
    }
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    text: &'a str,
    markers: &'a [&'static str],
    depth: u32,
}

impl Parser<'_> {
    fn either(&mut self) -> Result<Expression, Mistake> {
        self.list("or", Self::both, Expression::any)
    }

    fn both(&mut self) -> Result<Expression, Mistake> {
        self.list("and", Self::denial, Expression::all)
    }

    fn list(
        &mut self,
        word: &str,
        part: impl Fn(&mut Self) -> Result<Expression, Mistake>,
        join: impl Fn(Vec<Expression>) -> Expression,
    ) -> Result<Expression, Mistake> {
        let first = part(self)?;
        if !self.lexer.peek().is(word) {
            return Ok(first);
        }
        let mut parts = vec![first];
        while self.lexer.peek().is(word) {
            self.lexer.next();
            parts.push(part(self)?);
        }
        Ok(join(parts))
    }

    fn denial(&mut self) -> Result<Expression, Mistake> {
        let token = self.lexer.next();
        if token.is("not") {
            return self.deeper(token, |parser| Ok(parser.denial()?.negated()));
        }
        if token.is("(") {
            return self.deeper(token, |parser| {
                let inner = parser.either()?;
                parser.expect(")")?;
                Ok(inner)
            });
        }
        self.fact(token)
    }

    fn deeper(
        &mut self,
        token: Token<'_>,
        inner: impl FnOnce(&mut Self) -> Result<Expression, Mistake>,
    ) -> Result<Expression, Mistake> {
        self.depth += 1;
        if self.depth > DEEPEST {
            return Err(token.mistake(format!("the predicate is nested too deeply (max {DEEPEST} levels)")));
        }
        let predicate = inner(self)?;
        self.depth -= 1;
        Ok(predicate)
    }

    fn fact(&mut self, token: Token<'_>) -> Result<Expression, Mistake> {
        let mut ahead = self.lexer;
        let has_field = ahead.next().is(".");
        match token.text {
            "leader" if !has_field => {
                self.expect("elected").map(|()| Expression::Basic(Predicate::LeaderElected))
            }
            "logs" => self.expect("equal").map(|()| Expression::Basic(Predicate::LogsEqual)),
            word if looks_like_node(word) && has_field && ahead.next().is("role") => {
                self.lexer = ahead;
                self.role_of(node(token)?)
            }
            word => {
                if let Some(quantity) = self.quantity(token)? {
                    return self.comparison(quantity);
                }
                match (self.markers.iter().position(|name| *name == word), word) {
                    (Some(index), _) => {
                        Ok(Expression::Basic(Predicate::Marker { index, name: self.markers[index] }))
                    }
                    (None, "joint") => Ok(Expression::Joint),
                    (None, "completed") => self.completed(Verb::Completed),
                    (None, "answered") => self.completed(Verb::Answered),
                    (None, _) => Err(self.unknown(token)),
                }
            }
        }
    }

    fn unknown(&self, token: Token<'_>) -> Mistake {
        let fields = FIELDS.iter().map(|(name, _)| *name);
        let known = ["leader", "logs", "count", "not", "joint", "completed", "answered"]
            .into_iter()
            .chain(fields)
            .chain(self.markers.iter().copied());
        token
            .mistake(format!(
                "expected a predicate, found {token}; use a form such as `leader elected`, `logs equal`, \
                 `count(leaders) > 1`, `term > 5`, `n3.commit >= n1.commit`, `completed(ID)` or \
                 the name of a marker"
            ))
            .meant(nearest(token.text, known))
    }

    fn completed(&mut self, verb: Verb) -> Result<Expression, Mistake> {
        self.expect("(")?;
        let id = self.lexer.next();
        if id.kind != Kind::Word {
            return Err(id.mistake(format!("expected the `id` of a timeline entry, found {id}")));
        }
        self.expect(")")?;
        let within = self.skip("within").then(|| self.duration()).transpose()?;
        Ok(Expression::Completed { verb, id: id.text.to_owned(), within })
    }

    /// Reads a duration, which extends to the end of the fact.
    fn duration(&mut self) -> Result<Nanos, Mistake> {
        let start = self.lexer.peek().at;
        while !["", ")", "and", "or"].contains(&self.lexer.peek().text) {
            self.lexer.next();
        }
        duration::parse(self.text[start..self.lexer.peek().at].trim_end())
            .map_err(|mistake| Mistake { at: start + mistake.at, ..mistake })
    }

    /// Reads the quantity that begins with `token`, if one does.
    fn quantity(&mut self, token: Token<'_>) -> Result<Option<Quantity>, Mistake> {
        match token.text {
            "count" => self.count().map(Some),
            "leader" => {
                self.expect(".")?;
                Ok(Some(Quantity::OfLeader(self.one_of(&FIELDS, "a field")?)))
            }
            word if looks_like_node(word) => self.of_node(node(token)?).map(Some),
            word => Ok(FIELDS.iter().find(|(name, _)| *name == word).map(|one| Quantity::Highest(one.1))),
        }
    }

    fn count(&mut self) -> Result<Quantity, Mistake> {
        let groups = GROUPS.map(|(name, group)| (name, Quantity::Count(group)));
        let members = MEMBER_GROUPS.map(|(name, role)| (name, Quantity::Members(role)));
        self.expect("(")?;
        let count = self.one_of(&[&groups[..], &members[..]].concat(), "a group of nodes")?;
        self.expect(")")?;
        Ok(count)
    }

    fn of_node(&mut self, node: NodeId) -> Result<Quantity, Mistake> {
        self.expect(".")?;
        let token = self.lexer.next();
        if token.is("role") {
            return Err(token.mistake(format!("a role is not a number; write `{node}.role == leader`")));
        }
        let known = FIELDS.iter().map(|(name, _)| *name);
        FIELDS.iter().find(|(name, _)| token.is(name)).map(|one| Quantity::OfNode(node, one.1)).ok_or_else(
            || {
                let message = format!("expected role, {}, found {token}", listed(known.clone()));
                token.mistake(message).meant(nearest(token.text, known.chain(["role"])))
            },
        )
    }

    fn role_of(&mut self, node: NodeId) -> Result<Expression, Mistake> {
        let compare = self.lexer.next();
        let negated = compare.is("!=");
        if !compare.is("==") && !negated {
            return Err(compare.mistake(format!("expected `==` or `!=` after `role`, found {compare}")));
        }
        let plays = if negated { Predicate::PlaysNot } else { Predicate::Plays };
        let roles = ROLES.map(|(name, role)| (name, Expression::Basic(plays(node, role))));
        let members = MEMBER_ROLES.map(|(name, role)| (name, Expression::Member { node, role, negated }));
        self.one_of(&[roles, members].concat(), "a role")
    }

    fn comparison(&mut self, left: Quantity) -> Result<Expression, Mistake> {
        let left = self.operand(left)?;
        let compare = self.one_of(&COMPARES, "a comparison")?;
        let token = self.lexer.next();
        let right = self.quantity(token)?.or_else(|| token.text.parse().ok().map(Quantity::Number));
        let right = right.ok_or_else(|| {
            token.mistake(format!("expected a whole number or a value such as `n1.commit`, found {token}"))
        })?;
        Ok(Expression::comparison(left, compare, self.operand(right)?))
    }

    fn operand(&mut self, quantity: Quantity) -> Result<Operand, Mistake> {
        let subtracts = self.skip("-");
        if !subtracts && !self.skip("+") {
            return Ok(Operand { quantity, offset: 0 });
        }
        let token = self.lexer.next();
        let Ok(number) = token.text.parse::<u64>().map(i128::from) else {
            return Err(token.mistake(format!("expected a whole number, found {token}")));
        };
        Ok(Operand { quantity, offset: if subtracts { -number } else { number } })
    }

    /// Consumes the next token if it is `text`, and says whether it was.
    fn skip(&mut self, text: &str) -> bool {
        self.lexer.peek().is(text) && self.lexer.next().is(text)
    }

    fn expect(&mut self, text: &str) -> Result<(), Mistake> {
        let token = self.lexer.next();
        if token.is(text) {
            return Ok(());
        }
        let mistake = token.mistake(format!("expected `{text}`, found {token}"));
        Err(mistake.meant(nearest(token.text, [text]).filter(|_| token.kind == Kind::Word)))
    }

    fn one_of<T: Clone>(&mut self, table: &[(&str, T)], what: &str) -> Result<T, Mistake> {
        let token = self.lexer.next();
        if let Some((_, value)) = table.iter().find(|(word, _)| token.is(word)) {
            return Ok(value.clone());
        }
        let words = table.iter().map(|(word, _)| *word);
        let mistake = token.mistake(format!("expected {what} ({}), found {token}", listed(words.clone())));
        Err(mistake.meant(nearest(token.text, words).filter(|_| token.kind == Kind::Word)))
    }
}

fn node(token: Token<'_>) -> Result<NodeId, Mistake> {
    node_of_name(token.text)
        .ok_or_else(|| token.mistake(format!("expected a node from n1 to n63, found {token}")))
}

/// Joins words to a list: `a, b or c`.
fn listed<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let words: Vec<&str> = words.collect();
    match words.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} or {last}", first.join(", ")),
        Some((last, _)) => (*last).to_owned(),
        None => String::new(),
    }
}
