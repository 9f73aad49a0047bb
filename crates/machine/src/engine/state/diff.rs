//! Lists where two states differ, by path.
//!
//! The text of a state does not tell a struct's fields from a map's keys. But fields exist from the
//! start, so the part of a path that exists in the initial state is taken as its field.

use crate::engine::state::tree::{Content, MapEntry, Node};
use std::collections::{BTreeMap, BTreeSet};

/// The max number of differences that are listed.
const MAX_DIFFERENCES: usize = 1_000;

/// An initial object with more keys than this is preloaded data, not a struct.
const MAX_STRUCT_FIELDS: usize = 64;

/// One place at which two states differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The path, such as `jobs.a.tries`. Empty for the whole state.
    pub path: String,
    /// The start of the path that does not depend on data, such as `jobs`.
    pub field: String,
    /// Whether the field is a number, a null or a tuple in the initial state, and not a collection of data.
    is_scalar_field: bool,
    /// The value in the first state. `None` if it has nothing at this path.
    pub left: Option<String>,
    /// The value in the second state.
    pub right: Option<String>,
}

impl Difference {
    /// Returns true if both states have a plain value here, as opposed to a difference in their form.
    #[must_use]
    pub fn is_changed_value(&self) -> bool {
        let is_plain =
            |value: &Option<String>| value.as_ref().is_some_and(|text| !text.ends_with([']', '}']));
        is_plain(&self.left) && is_plain(&self.right)
    }
}

/// Lists the differences between two states, sorted by key.
#[must_use]
pub fn differences(left: &str, right: &str, initial_state: &str) -> Vec<Difference> {
    let (initial, mut found) = (Node::parse(initial_state), Vec::new());
    compare(Some(&Node::parse(left)), Some(&Node::parse(right)), &Place::root(&initial), &mut found);
    found
}

/// Returns true if a difference between the states before and after the entry `index` only records that
/// the entry was applied.
#[must_use]
pub fn is_bookkeeping(difference: &Difference, index: u64, has_index_gaps: bool) -> bool {
    let name = difference.field.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    let number = difference.right.as_ref().filter(|_| difference.path == difference.field);
    let number =
        number.and_then(|text| text.trim_start_matches("Some(").trim_end_matches(')').parse::<u64>().ok());
    // A field such as `next_index` may just as well count the service's own things, so its value decides.
    let is_named_index = ["index", "idx", "log_id", "logid"].iter().any(|word| name.contains(word))
        && number.is_none_or(|number| number == index || number == index + 1);
    // Without gaps, a count of commands would have the value of the index too.
    let holds_index = has_index_gaps && number == Some(index);
    difference.is_scalar_field
        && (name.contains("applied") || name.ends_with("term") || is_named_index || holds_index)
}

/// Returns the fields that are empty collections or zero at first, and the same in all later states.
pub(crate) fn unchanged_fields<'a>(
    initial_state: &str,
    later_states: impl Iterator<Item = &'a str>,
) -> BTreeSet<String> {
    let initial = Node::parse(initial_state);
    let mut fields = BTreeSet::new();
    collect_empty_fields(&Place::root(&initial), &mut fields);
    for state in later_states {
        if fields.is_empty() {
            break;
        }
        for Difference { field: changed_field, .. } in differences(initial_state, state, initial_state) {
            fields.retain(|field| {
                !field.strip_prefix(&changed_field).is_some_and(|rest| {
                    rest.is_empty() || changed_field.is_empty() || rest.starts_with(['.', '['])
                })
            });
        }
    }
    fields
}

fn collect_empty_fields(place: &Place<'_, '_>, fields: &mut BTreeSet<String>) {
    let Some(node) = place.initial else { return };
    // A flag or an absent value is more often a setting than replicated state.
    if node.is_empty() && !["false", "null", "None", "\"\""].contains(&node.text) && !place.path.is_empty() {
        fields.insert(place.path.clone());
    }
    for (key, _) in struct_fields(node) {
        collect_empty_fields(&place.at_key(key), fields);
    }
    if let Content::List(items) = &node.content {
        (0..items.len()).for_each(|position| collect_empty_fields(&place.at_position(position), fields));
    }
}

fn struct_fields<'n, 'a>(node: &'n Node<'a>) -> &'n [MapEntry<'a>] {
    match &node.content {
        Content::Map(entries) if entries.len() <= MAX_STRUCT_FIELDS => entries,
        Content::Atom | Content::List(_) | Content::Map(_) => &[],
    }
}

/// A path, and what the initial state has there.
#[derive(Clone)]
struct Place<'n, 'a> {
    path: String,
    initial: Option<&'n Node<'a>>,
    /// The length of the part of the path that exists in the initial state.
    field_len: usize,
    is_scalar_field: bool,
}

impl<'n, 'a> Place<'n, 'a> {
    fn root(initial: &'n Node<'a>) -> Self {
        // A state that is a single number is data, whatever its value.
        Self { path: String::new(), initial: Some(initial.unwrapped()), field_len: 0, is_scalar_field: false }
    }

    fn child(&self, segment: &str, initial: Option<&'n Node<'a>>) -> Self {
        let path = format!("{}{segment}", self.path).trim_start_matches('.').to_owned();
        match initial.map(Node::unwrapped) {
            Some(node) => Self {
                field_len: path.len(),
                path,
                initial: Some(node),
                is_scalar_field: matches!(node.content, Content::Atom)
                    || (matches!(node.content, Content::List(_)) && !node.is_empty()),
            },
            None => Self { path, initial: None, ..*self },
        }
    }

    fn at_key(&self, key: &Node<'_>) -> Self {
        let field = self
            .initial
            .and_then(|node| struct_fields(node).iter().find(|(name, _)| name.digest == key.digest));
        let (text, is_word_char) = (key.canonical_text(), |c: char| c.is_alphanumeric() || c == '_');
        let name = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(&text);
        let is_word = name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(is_word_char);
        // JSON quotes every key, also a number, and a string that Python has quoted to tell it from a number.
        let is_literal =
            name.parse::<i128>().is_ok() || name.len() > 1 && name.starts_with('\'') && name.ends_with('\'');
        let segment =
            if is_word { format!(".{name}") } else { format!("[{}]", if is_literal { name } else { &text }) };
        self.child(&segment, field.and_then(|(_, value)| value.as_ref()))
    }

    fn at_position(&self, position: usize) -> Self {
        // The items of a tuple are fields, and those of a list are data.
        let tuple = self.initial.filter(|node| node.opening.ends_with('('));
        let field =
            tuple.and_then(
                |node| if let Content::List(items) = &node.content { items.get(position) } else { None },
            );
        self.child(&format!("[{position}]"), field)
    }
}

fn compare(
    left: Option<&Node<'_>>,
    right: Option<&Node<'_>>,
    place: &Place<'_, '_>,
    found: &mut Vec<Difference>,
) {
    if left.map(|node| node.digest) == right.map(|node| node.digest) || found.len() >= MAX_DIFFERENCES {
        return;
    }
    let count_before = found.len();
    if let Some((left, right)) = left.zip(right).filter(|(left, right)| left.opening == right.opening) {
        match (&left.content, &right.content) {
            (Content::List(a), Content::List(b))
                if left.opening.ends_with('(') && a.len() == 1 && b.len() == 1 =>
            {
                // Around a plain value, the wrapper is kept, because it says what the value means.
                if !matches!(left.unwrapped().content, Content::Atom) {
                    compare(a.first(), b.first(), place, found);
                }
            }
            (Content::List(a), Content::List(b)) => compare_lists(a, b, place, found),
            (Content::Map(a), Content::Map(b)) => compare_maps(a, b, place, found),
            (_, _) => {}
        }
    }
    // This also covers two maps that differ only in how often a key is printed.
    if found.len() == count_before {
        found.push(Difference {
            path: place.path.clone(),
            field: place.path[..place.field_len].to_owned(),
            is_scalar_field: place.is_scalar_field,
            left: left.map(Node::canonical_text),
            right: right.map(Node::canonical_text),
        });
    }
}

fn compare_lists(left: &[Node<'_>], right: &[Node<'_>], place: &Place<'_, '_>, found: &mut Vec<Difference>) {
    // Without the common suffix, one inserted item would make every later position differ.
    let is_equal = |(a, b): &(&Node<'_>, &Node<'_>)| a.digest == b.digest;
    let prefix_len = left.iter().zip(right).take_while(is_equal).count();
    let (left, right) = (&left[prefix_len..], &right[prefix_len..]);
    let suffix_len = left.iter().rev().zip(right.iter().rev()).take_while(is_equal).count();
    let (left, right) = (&left[..left.len() - suffix_len], &right[..right.len() - suffix_len]);
    for offset in 0..left.len().max(right.len()) {
        compare(left.get(offset), right.get(offset), &place.at_position(prefix_len + offset), found);
    }
}

fn compare_maps(
    left: &[MapEntry<'_>],
    right: &[MapEntry<'_>],
    place: &Place<'_, '_>,
    found: &mut Vec<Difference>,
) {
    let mut pairs: BTreeMap<u64, (&Node<'_>, [Option<&Node<'_>>; 2])> = BTreeMap::new();
    for (side, entries) in [left, right].into_iter().enumerate() {
        for (key, value) in entries {
            // An element of a set stands for its own value.
            pairs.entry(key.digest).or_insert((key, [None; 2])).1[side] = Some(value.as_ref().unwrap_or(key));
        }
    }
    let differs =
        |(_, [a, b]): &(_, [Option<&Node<'_>>; 2])| a.map(|node| node.digest) != b.map(|node| node.digest);
    let mut differing_pairs: Vec<_> = pairs.into_values().filter(differs).collect();
    differing_pairs.sort_by_key(|(key, _)| key.text);
    for (key, [left, right]) in differing_pairs {
        compare(left, right, &place.at_key(key), found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(left: &str, right: &str, initial: &str) -> Vec<String> {
        let side = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
        let line =
            |d: &Difference| format!("{} in {}: {} {}", d.path, d.field, side(&d.left), side(&d.right));
        differences(left, right, initial).iter().map(line).collect()
    }

    #[test]
    fn differences_have_a_path_and_a_field() {
        let left = r#"{"jobs":{"a":{"tries":1},"b c":2},"next":1,"queue":[1,2,3]}"#;
        let right = r#"{"next":1,"queue":[1,3],"jobs":{"a":{"tries":2}}}"#;
        let expected = ["jobs.a.tries in jobs: 1 2", "jobs[\"b c\"] in jobs: 2 -", "queue[1] in queue: 2 -"];
        assert_eq!(summary(left, right, r#"{"jobs":{},"next":0,"queue":[]}"#), expected);
    }

    #[test]
    fn number_key_is_told_from_a_quoted_string_key() {
        let differences = summary(r#"{"m":{"1":5}}"#, r#"{"m":{"'1'":5}}"#, r#"{"m":{}}"#);
        assert_eq!(
            BTreeSet::from_iter(differences),
            ["m[1] in m: 5 -", "m['1'] in m: - 5"].map(String::from).into()
        );
    }

    #[test]
    fn debug_wrappers_are_not_part_of_the_path() {
        let state = |owner: &str, set: &str| format!("Outer(S {{ owner: {owner}, open: {set} }})");
        let found = summary(&state("Some(1)", "{4}"), &state("Some(2)", "{}"), &state("None", "{}"));
        assert_eq!(found, ["open[4] in open: 4 -", "owner in owner: Some(1) Some(2)"]);
    }

    #[test]
    fn only_a_scalar_field_can_be_bookkeeping() {
        let initial =
            r#"{"at":0,"lastApplied":0,"log_id":null,"next_index":0,"terminated":0,"index":{},"kv":{}}"#;
        let after = r#"{"at":7,"lastApplied":3,"log_id":{"t":1},"next_index":2,"terminated":1,"index":{"a":7},"kv":{"a":{"index":7}}}"#;
        let found = differences(initial, after, initial);
        let paths = |has_gaps| {
            Vec::from_iter(found.iter().filter(|d| is_bookkeeping(d, 7, has_gaps)).map(|d| d.path.as_str()))
        };
        assert_eq!(paths(true), ["at", "lastApplied", "log_id"]);
        assert_eq!(paths(false), ["lastApplied", "log_id"]);
    }

    #[test]
    fn unchanged_fields_are_those_that_stay_empty() {
        let state = |a: &str, ab: &str| {
            format!(r#"{{"a":{a},"ab":{ab},"in":{{"locks":{{}}}},"name":"x","flag":false}}"#)
        };
        let fields =
            unchanged_fields(&state("{}", "0"), [state("{\"k\":1}", "0")].iter().map(String::as_str));
        assert_eq!(Vec::from_iter(fields), ["ab", "in.locks"]);
    }
}
