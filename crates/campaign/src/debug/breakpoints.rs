//! The conditions that stop a run: a predicate becomes true, or a value changes.
//!
//! ```text
//! trap     = watched "changes" | predicate
//! watched  = "leader" | field | node "." ( field | "role" | "up" )
//! ```

use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::predicate::{Condition, Field, Mistake, Predicate, nearest};
use whitewater_scenario::scenario::marker_names;
use whitewater_sim::scene::Scene;

/// A condition that stops a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trap {
    /// The predicate is true now and was false before.
    Holds(Predicate),
    /// The value is different from before.
    Changes(Watched),
}

/// A value that can be watched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watched {
    /// The live leader with the highest term.
    Leader,
    /// The highest value among the live nodes.
    Highest(Field),
    /// A field of a node.
    OfNode(NodeId, Field),
    /// The role of a node.
    Role(NodeId),
    /// Whether a node is up.
    Up(NodeId),
}

/// A watched value as a number: the slot of a leader, the number of a role, or 1 for a node that is up. `None` if there
/// is no value, because there is no leader or the node is down.
pub type Value = Option<u64>;

/// A moment at which a trap applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hit {
    /// The index of the moment.
    pub moment: usize,
    /// The value before. A predicate has no value.
    pub before: Value,
    /// The value now.
    pub after: Value,
}

/// The fields and their names.
const FIELDS: [(&str, Field); 4] =
    [("term", Field::Term), ("commit", Field::Commit), ("applied", Field::Applied), ("last", Field::Last)];

/// The word after a value that makes it a trap.
const CHANGES: &str = "changes";

impl Trap {
    /// Parses a trap for a cluster with `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is not a trap, or names a node that does not exist.
    pub fn parse(text: &str, nodes: u8) -> Result<Self, Mistake> {
        let text = text.trim_end();
        if let Some(watched) = text.strip_suffix(CHANGES).filter(|rest| rest.ends_with(' ')) {
            return Watched::parse(watched.trim_end(), nodes).map(Self::Changes);
        }
        condition(text, nodes)?;
        Predicate::parse(text, &marker_names()).map(Self::Holds)
    }
}

/// Parses a condition that names only nodes that exist.
pub(super) fn condition(text: &str, nodes: u8) -> Result<Condition, Mistake> {
    let condition = Condition::parse(text, &marker_names())?;
    let Some(node) = condition.highest_node().filter(|node| node.0 >= nodes) else { return Ok(condition) };
    let name = node.to_string();
    Err(no_such_node(&name, text.find(&name).unwrap_or(0), nodes))
}

impl Watched {
    /// Parses the name of a value for a cluster with `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if there is no such value.
    pub fn parse(text: &str, nodes: u8) -> Result<Self, Mistake> {
        let field = |name: &str| FIELDS.iter().find(|(known, _)| *known == name).map(|(_, field)| *field);
        let Some((name, part)) = text.split_once('.') else {
            let highest = field(text).map(Self::Highest);
            let known = ["leader"].into_iter().chain(FIELDS.map(|(name, _)| name));
            return match text {
                "leader" => Ok(Self::Leader),
                _ => highest.ok_or_else(|| unknown(text, 0, nearest(text, known))),
            };
        };
        let node = node(name, 0, nodes)?;
        match part {
            "role" => Ok(Self::Role(node)),
            "up" => Ok(Self::Up(node)),
            _ => field(part).map(|field| Self::OfNode(node, field)).ok_or_else(|| {
                let known = ["role", "up"].into_iter().chain(FIELDS.map(|(name, _)| name));
                unknown(part, name.len() + 1, nearest(part, known))
            }),
        }
    }

    /// The value in a scene.
    fn value(self, scene: &dyn Scene) -> Value {
        let up = |node: &NodeId| scene.server(*node).up;
        let mut live = (0..scene.nodes()).map(NodeId).filter(up);
        match self {
            Self::Leader => live
                .filter(|node| scene.look(*node).role == Role::Leader)
                .max_by_key(|node| scene.look(*node).term)
                .map(|node| node.slot() as u64),
            Self::Highest(field) => live.map(|node| of_look(field, &scene.look(node))).max(),
            Self::OfNode(node, field) => {
                live.find(|other| *other == node).map(|node| of_look(field, &scene.look(node)))
            }
            Self::Role(node) => live.find(|other| *other == node).map(|node| scene.look(node).role as u64),
            Self::Up(node) => live.find(|other| *other == node).map(|_| 1),
        }
    }
}

/// The value of a field.
fn of_look(field: Field, look: &Observation) -> u64 {
    match field {
        Field::Term => look.term,
        Field::Commit => look.commit_index,
        Field::Applied => look.last_applied,
        Field::Last => look.last_index,
    }
}

/// The name of a field, as users type it.
#[must_use]
pub fn field_name(field: Field) -> &'static str {
    FIELDS.iter().find(|(_, known)| *known == field).map_or("?", |(name, _)| name)
}

/// Parses the name of a node, such as `n1`. `at` is the position of the name in its text, for the error.
pub(crate) fn node(name: &str, at: usize, nodes: u8) -> Result<NodeId, Mistake> {
    let number = name.strip_prefix('n').filter(|digits| !digits.starts_with('0'));
    let number = number.and_then(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()).then_some(digits));
    match number.and_then(|digits| digits.parse::<u8>().ok()).filter(|number| (1..=nodes).contains(number)) {
        Some(number) => Ok(NodeId(number - 1)),
        None => Err(no_such_node(name, at, nodes)),
    }
}

fn no_such_node(name: &str, at: usize, nodes: u8) -> Mistake {
    let message = format!("expected a node from n1 to n{nodes}, found `{}`", shortened(name));
    Mistake { at, width: name.len().max(1), message, help: None }
}

fn unknown(text: &str, at: usize, meant: Option<&str>) -> Mistake {
    let message = format!(
        "expected a value to watch (`leader`, `term`, `n3.commit`, `n3.role`, `n3.up`), found `{}`",
        shortened(text)
    );
    let help = meant.map(|word| format!("did you mean `{word}`?"));
    Mistake { at, width: text.len().max(1), message, help }
}

/// Shortens a word for an error message, if it is long.
pub(crate) fn shortened(word: &str) -> String {
    const LONGEST: usize = 40;
    match word.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}...", &word[..end]),
        None => word.to_owned(),
    }
}

/// A trap during a run, with the value that it saw last.
#[derive(Debug)]
pub(crate) struct Before {
    trap: Trap,
    /// What was seen last: the value, or 1 if the predicate was true.
    last: Option<Value>,
    hits: Vec<Hit>,
}

impl Before {
    /// A trap that has not seen any scene.
    pub(crate) fn new(trap: Trap) -> Self {
        Self { trap, last: None, hits: Vec::new() }
    }

    /// Looks at the scene with this number, and notes a hit if the trap applies.
    pub(crate) fn look(&mut self, scene: &dyn Scene, number: usize) {
        let now = match &self.trap {
            Trap::Holds(predicate) => scene.holds(predicate).then_some(1),
            Trap::Changes(watched) => watched.value(scene),
        };
        let before = self.last.replace(now);
        let closes = match self.trap {
            Trap::Holds(_) => now.is_some() && before.flatten().is_none(),
            Trap::Changes(_) => before.is_some_and(|before| before != now),
        };
        if closes {
            self.hits.push(Hit { moment: number, before: before.flatten(), after: now });
        }
    }

    /// All hits of the trap.
    pub(crate) fn into_hits(self) -> Vec<Hit> {
        self.hits
    }
}
