//! Breakpoints. A run stops when a predicate becomes true or a watched value changes.
//!
//! ```text
//! trap     = watched "changes" | predicate
//! watched  = "leader" | field | node "." ( field | "role" | "up" )
//! ```

use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::predicate::{Condition, NodeField, SyntaxError, closest_match};
use whitewater_scenario::scenario::coverage_marker_names;
use whitewater_sim::scene::ClusterState;

/// A condition that stops a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Breakpoint {
    /// Triggers when the predicate changes from false to true.
    Holds(Condition),
    /// Triggers when the watched value changes.
    Changes(WatchedValue),
}

/// A value of the cluster state that a breakpoint can watch for changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchedValue {
    /// The live leader with the highest term.
    Leader,
    /// The highest value of this field among the live nodes.
    Highest(NodeField),
    /// A field of one node's Raft state, such as its term or commit index.
    OfNode(NodeId, NodeField),
    /// The role of a node.
    Role(NodeId),
    /// Whether a node is up.
    Up(NodeId),
}

/// A watched value encoded as a number: the leader's zero-based node ID, a role's discriminant, or
/// 1 for a node that is up. `None` if there is no leader or the node is down.
pub type Value = Option<u64>;

/// A breakpoint hit: a position in the run at which a breakpoint triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hit {
    /// Where the breakpoint triggered, as an index into the positions at which the debugger can stop.
    pub position: usize,
    /// The watched value before the hit. Unused if the breakpoint is a predicate.
    pub before: Value,
    /// The watched value at the hit.
    pub after: Value,
}

/// The Raft state fields that can be watched, with the names that users type.
const FIELD_NAMES: [(&str, NodeField); 4] = [
    ("term", NodeField::Term),
    ("commit", NodeField::Commit),
    ("applied", NodeField::Applied),
    ("last", NodeField::Last),
];

/// The suffix that marks a watch on a value, as in `term changes`.
const CHANGES_KEYWORD: &str = "changes";

impl Breakpoint {
    /// Parses a breakpoint for a cluster with `node_count` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is not a breakpoint, or names a node that does not exist.
    pub fn parse(text: &str, node_count: u8) -> Result<Self, SyntaxError> {
        let text = text.trim_end();
        if let Some(value_text) =
            text.strip_suffix(CHANGES_KEYWORD).filter(|before_keyword| before_keyword.ends_with(' '))
        {
            return WatchedValue::parse(value_text.trim_end(), node_count).map(Self::Changes);
        }
        parse_condition(text, node_count).map(Self::Holds)
    }

    /// Says why the breakpoint could never trigger in a run of `plan`, if so.
    pub(super) fn refusal(&self, plan: &Plan) -> Option<String> {
        let Self::Holds(condition) = self else { return None };
        let is_unknown_id = |id: &&str| plan.timeline.iter().all(|entry| entry.id.as_deref() != Some(*id));
        if let Some(id) = condition.timeline_entry_ids().into_iter().find(is_unknown_id) {
            return Some(format!("no timeline entry has the ID `{id}`"));
        }
        let definitions = || plan.timeline.iter().flat_map(|entry| &entry.names.definitions);
        let is_unknown_name = |name: &&str| definitions().all(|(other, _)| other != name);
        if let Some(name) = condition.node_names().into_iter().find(is_unknown_name) {
            return Some(format!("no timeline entry gives a node the name `{name}`"));
        }
        let (inner, ..) = condition.deadline()?;
        Some(format!("a breakpoint has no deadline; write `break {inner}`"))
    }
}

/// Parses a condition and checks that every node it names exists.
fn parse_condition(text: &str, node_count: u8) -> Result<Condition, SyntaxError> {
    let condition = Condition::parse(text, &coverage_marker_names())?;
    let Some(node) = condition.highest_node().filter(|node| node.0 >= node_count) else {
        return Ok(condition);
    };
    let name = node.to_string();
    Err(unknown_node_error(&name, text.find(&name).unwrap_or(0), node_count))
}

impl WatchedValue {
    /// Parses the name of a watched value, such as `n3.commit`, for a cluster with `node_count` nodes.
    ///
    /// # Errors
    ///
    /// Returns an error if there is no such value.
    pub fn parse(text: &str, node_count: u8) -> Result<Self, SyntaxError> {
        let find_field = |name: &str| {
            FIELD_NAMES.iter().find(|(known_name, _)| *known_name == name).map(|(_, field)| *field)
        };
        let Some((name, field_name_text)) = text.split_once('.') else {
            let highest_value = find_field(text).map(Self::Highest);
            let known_names = ["leader"].into_iter().chain(FIELD_NAMES.map(|(name, _)| name));
            return match text {
                "leader" => Ok(Self::Leader),
                _ => highest_value
                    .ok_or_else(|| unknown_value_error(text, 0, closest_match(text, known_names))),
            };
        };
        let node = parse_node(name, 0, node_count)?;
        match field_name_text {
            "role" => Ok(Self::Role(node)),
            "up" => Ok(Self::Up(node)),
            _ => find_field(field_name_text).map(|field| Self::OfNode(node, field)).ok_or_else(|| {
                let known_names = ["role", "up"].into_iter().chain(FIELD_NAMES.map(|(name, _)| name));
                unknown_value_error(
                    field_name_text,
                    name.len() + 1,
                    closest_match(field_name_text, known_names),
                )
            }),
        }
    }

    /// Reads the value from the cluster state.
    fn value(self, cluster: &dyn ClusterState) -> Value {
        let is_up = |node: &NodeId| cluster.server(*node).up;
        let mut live_nodes = (0..cluster.nodes()).map(NodeId).filter(is_up);
        match self {
            Self::Leader => live_nodes
                .filter(|node| cluster.look(*node).role == Role::Leader)
                .max_by_key(|node| cluster.look(*node).term)
                .map(|node| node.slot() as u64),
            Self::Highest(field) => live_nodes.map(|node| field_value(field, &cluster.look(node))).max(),
            Self::OfNode(node, field) => live_nodes
                .find(|live_node| *live_node == node)
                .map(|node| field_value(field, &cluster.look(node))),
            Self::Role(node) => {
                live_nodes.find(|live_node| *live_node == node).map(|node| cluster.look(node).role as u64)
            }
            Self::Up(node) => live_nodes.find(|live_node| *live_node == node).map(|_| 1),
        }
    }
}

fn field_value(field: NodeField, observation: &Observation) -> u64 {
    match field {
        NodeField::Term => observation.term,
        NodeField::Commit => observation.commit_index,
        NodeField::Applied => observation.last_applied,
        NodeField::Last => observation.last_index,
    }
}

/// The name of a field, as users type it.
#[must_use]
pub fn field_name(field: NodeField) -> &'static str {
    FIELD_NAMES.iter().find(|(_, known_field)| *known_field == field).map_or("?", |(name, _)| name)
}

/// Parses a node name such as `n1`. `offset` is the name's offset in the input, used in the error.
pub(crate) fn parse_node(name: &str, offset: usize, node_count: u8) -> Result<NodeId, SyntaxError> {
    let node_number = name.strip_prefix('n').filter(|digits| !digits.starts_with('0'));
    let node_number =
        node_number.and_then(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()).then_some(digits));
    match node_number
        .and_then(|digits| digits.parse::<u8>().ok())
        .filter(|node_number| (1..=node_count).contains(node_number))
    {
        Some(node_number) => Ok(NodeId(node_number - 1)),
        None => Err(unknown_node_error(name, offset, node_count)),
    }
}

fn unknown_node_error(name: &str, offset: usize, node_count: u8) -> SyntaxError {
    let message = format!("expected a node from n1 to n{node_count}, found `{}`", truncate_for_error(name));
    SyntaxError { at: offset, width: name.len().max(1), message, help: None }
}

fn unknown_value_error(text: &str, offset: usize, suggestion: Option<&str>) -> SyntaxError {
    let message = format!(
        "expected a value to watch (`leader`, `term`, `n3.commit`, `n3.role`, `n3.up`), found `{}`",
        truncate_for_error(text)
    );
    let help = suggestion.map(|word| format!("did you mean `{word}`?"));
    SyntaxError { at: offset, width: text.len().max(1), message, help }
}

/// Shortens a word for an error message, if it is long.
pub(crate) fn truncate_for_error(word: &str) -> String {
    const MAX_QUOTED_CHARS: usize = 40;
    match word.char_indices().nth(MAX_QUOTED_CHARS) {
        Some((end, _)) => format!("{}...", &word[..end]),
        None => word.to_owned(),
    }
}

/// Evaluates a breakpoint during a run and collects its hits.
#[derive(Debug)]
pub(crate) struct BreakpointTracker {
    breakpoint: Breakpoint,
    /// The previous watched value; for a predicate, 1 if it was true. `None` before the first
    /// observation.
    last_value: Option<Value>,
    hits: Vec<Hit>,
}

impl BreakpointTracker {
    pub(crate) fn new(breakpoint: Breakpoint) -> Self {
        Self { breakpoint, last_value: None, hits: Vec::new() }
    }

    /// Evaluates the breakpoint on a cluster state and records a hit if the breakpoint triggers.
    /// `state_number` is the position of that state in the run, counted from 1.
    pub(crate) fn observe(&mut self, cluster: &dyn ClusterState, state_number: usize) {
        let current_value = match &self.breakpoint {
            Breakpoint::Holds(predicate) => cluster.holds(predicate).then_some(1),
            Breakpoint::Changes(watched_value) => watched_value.value(cluster),
        };
        let previous_value = self.last_value.replace(current_value);
        let is_hit = match self.breakpoint {
            Breakpoint::Holds(_) => current_value.is_some() && previous_value.flatten().is_none(),
            Breakpoint::Changes(_) => {
                previous_value.is_some_and(|previous_value| previous_value != current_value)
            }
        };
        if is_hit {
            self.hits.push(Hit {
                position: state_number,
                before: previous_value.flatten(),
                after: current_value,
            });
        }
    }

    pub(crate) fn into_hits(self) -> Vec<Hit> {
        self.hits
    }
}
