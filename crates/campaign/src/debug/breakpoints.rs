//! Breakpoints. A run stops when a predicate becomes true or a watched value changes.
//!
//! ```text
//! trap     = watched "changes" | predicate
//! watched  = "leader" | field | node "." ( field | "role" | "up" )
//! ```

use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::predicate::{Condition, Field, Predicate, SyntaxError, nearest};
use whitewater_scenario::scenario::marker_names;
use whitewater_sim::scene::ClusterState;

#[doc(hidden)]
pub use crate::compat::debug_breakpoints::*;

/// A condition that stops a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Breakpoint {
    /// The predicate is true now and was false before.
    Holds(Predicate),
    /// The value is different from before.
    Changes(WatchedValue),
}

/// A value that can be watched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchedValue {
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

/// A watched value encoded as a number: the leader's slot, a role's discriminant, or 1 for a node
/// that is up. `None` if there is no leader or the node is down.
pub type Value = Option<u64>;

/// A stop at which a breakpoint triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hit {
    /// The index of the stop.
    pub moment: usize,
    /// The value before the hit. Unused for a predicate.
    pub before: Value,
    /// The value at the hit.
    pub after: Value,
}

/// The fields and their names.
const FIELDS: [(&str, Field); 4] =
    [("term", Field::Term), ("commit", Field::Commit), ("applied", Field::Applied), ("last", Field::Last)];

/// The suffix that marks a watch on a value, as in `term changes`.
const CHANGES_KEYWORD: &str = "changes";

impl Breakpoint {
    /// Parses a breakpoint for a cluster with `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is not a breakpoint, or names a node that does not exist.
    pub fn parse(text: &str, nodes: u8) -> Result<Self, SyntaxError> {
        let text = text.trim_end();
        if let Some(watched) = text.strip_suffix(CHANGES_KEYWORD).filter(|rest| rest.ends_with(' ')) {
            return WatchedValue::parse(watched.trim_end(), nodes).map(Self::Changes);
        }
        parse_condition(text, nodes)?;
        Predicate::parse(text, &marker_names()).map(Self::Holds)
    }
}

/// Parses a condition and checks that every node it names exists.
pub(super) fn parse_condition(text: &str, nodes: u8) -> Result<Condition, SyntaxError> {
    let condition = Condition::parse(text, &marker_names())?;
    let Some(node) = condition.highest_node().filter(|node| node.0 >= nodes) else { return Ok(condition) };
    let name = node.to_string();
    Err(unknown_node_error(&name, text.find(&name).unwrap_or(0), nodes))
}

impl WatchedValue {
    /// Parses the name of a value for a cluster with `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if there is no such value.
    pub fn parse(text: &str, nodes: u8) -> Result<Self, SyntaxError> {
        let find_field =
            |name: &str| FIELDS.iter().find(|(candidate, _)| *candidate == name).map(|(_, field)| *field);
        let Some((name, attribute)) = text.split_once('.') else {
            let highest = find_field(text).map(Self::Highest);
            let known_names = ["leader"].into_iter().chain(FIELDS.map(|(name, _)| name));
            return match text {
                "leader" => Ok(Self::Leader),
                _ => highest.ok_or_else(|| unknown_value_error(text, 0, nearest(text, known_names))),
            };
        };
        let node = parse_node(name, 0, nodes)?;
        match attribute {
            "role" => Ok(Self::Role(node)),
            "up" => Ok(Self::Up(node)),
            _ => find_field(attribute).map(|field| Self::OfNode(node, field)).ok_or_else(|| {
                let known_names = ["role", "up"].into_iter().chain(FIELDS.map(|(name, _)| name));
                unknown_value_error(attribute, name.len() + 1, nearest(attribute, known_names))
            }),
        }
    }

    /// Reads the value from the cluster state.
    fn value(self, cluster: &dyn ClusterState) -> Value {
        let is_up = |node: &NodeId| cluster.server(*node).up;
        let mut live = (0..cluster.nodes()).map(NodeId).filter(is_up);
        match self {
            Self::Leader => live
                .filter(|node| cluster.look(*node).role == Role::Leader)
                .max_by_key(|node| cluster.look(*node).term)
                .map(|node| node.slot() as u64),
            Self::Highest(field) => live.map(|node| field_value(field, &cluster.look(node))).max(),
            Self::OfNode(node, field) => {
                live.find(|other| *other == node).map(|node| field_value(field, &cluster.look(node)))
            }
            Self::Role(node) => live.find(|other| *other == node).map(|node| cluster.look(node).role as u64),
            Self::Up(node) => live.find(|other| *other == node).map(|_| 1),
        }
    }
}

fn field_value(field: Field, observation: &Observation) -> u64 {
    match field {
        Field::Term => observation.term,
        Field::Commit => observation.commit_index,
        Field::Applied => observation.last_applied,
        Field::Last => observation.last_index,
    }
}

/// The name of a field, as users type it.
#[must_use]
pub fn field_name(field: Field) -> &'static str {
    FIELDS.iter().find(|(_, candidate)| *candidate == field).map_or("?", |(name, _)| name)
}

/// Parses a node name such as `n1`. `offset` is the name's offset in the input, used in the error.
pub(crate) fn parse_node(name: &str, offset: usize, nodes: u8) -> Result<NodeId, SyntaxError> {
    let number = name.strip_prefix('n').filter(|digits| !digits.starts_with('0'));
    let number = number.and_then(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()).then_some(digits));
    match number.and_then(|digits| digits.parse::<u8>().ok()).filter(|number| (1..=nodes).contains(number)) {
        Some(number) => Ok(NodeId(number - 1)),
        None => Err(unknown_node_error(name, offset, nodes)),
    }
}

fn unknown_node_error(name: &str, offset: usize, nodes: u8) -> SyntaxError {
    let message = format!("expected a node from n1 to n{nodes}, found `{}`", abbreviate(name));
    SyntaxError { at: offset, width: name.len().max(1), message, help: None }
}

fn unknown_value_error(text: &str, offset: usize, suggestion: Option<&str>) -> SyntaxError {
    let message = format!(
        "expected a value to watch (`leader`, `term`, `n3.commit`, `n3.role`, `n3.up`), found `{}`",
        abbreviate(text)
    );
    let help = suggestion.map(|word| format!("did you mean `{word}`?"));
    SyntaxError { at: offset, width: text.len().max(1), message, help }
}

/// Shortens a word for an error message, if it is long.
pub(crate) fn abbreviate(word: &str) -> String {
    const MAX_CHARS: usize = 40;
    match word.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}...", &word[..end]),
        None => word.to_owned(),
    }
}

/// Evaluates a breakpoint during a run and collects its hits.
#[derive(Debug)]
pub(crate) struct BreakpointTracker {
    breakpoint: Breakpoint,
    /// The previous value, or 1 if the predicate was true. `None` before the first observation.
    last_value: Option<Value>,
    hits: Vec<Hit>,
}

impl BreakpointTracker {
    pub(crate) fn new(breakpoint: Breakpoint) -> Self {
        Self { breakpoint, last_value: None, hits: Vec::new() }
    }

    /// Evaluates the breakpoint on a numbered cluster state, and records a hit if it triggers.
    pub(crate) fn observe(&mut self, cluster: &dyn ClusterState, state_number: usize) {
        let current = match &self.breakpoint {
            Breakpoint::Holds(predicate) => cluster.holds(predicate).then_some(1),
            Breakpoint::Changes(watched) => watched.value(cluster),
        };
        let previous = self.last_value.replace(current);
        let is_hit = match self.breakpoint {
            Breakpoint::Holds(_) => current.is_some() && previous.flatten().is_none(),
            Breakpoint::Changes(_) => previous.is_some_and(|previous| previous != current),
        };
        if is_hit {
            self.hits.push(Hit { moment: state_number, before: previous.flatten(), after: current });
        }
    }

    pub(crate) fn into_hits(self) -> Vec<Hit> {
        self.hits
    }
}
