//! The parts of what a scenario asks of its system. Code that knows the system and refuses a part can report that at
//! the right place in the file.

use crate::file::File;
use crate::file::draw::Draw;
use crate::file::system::at_option;
use crate::model::per_node::{of_one_node, together, with_node_prefix};
use crate::model::plan::SystemConfig;
use crate::scenario::Scenario;
use crate::syntax::diagnostic::Diagnostic;
use crate::syntax::path::{Path, Step};
use crate::syntax::spans::Node;
use std::collections::BTreeMap;
use std::ops::Range;

/// How many values of one option are tried at most.
const MOST_VALUES: usize = 100;

/// A part of what a scenario asks of its system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The system itself.
    System,
    /// The option with this name, and its value.
    Option(String),
    /// The bugs.
    Bug,
}

impl Part {
    /// All parts of a choice, except for the system itself.
    pub fn all_of(choice: &SystemConfig) -> impl Iterator<Item = Self> {
        choice.options.keys().cloned().map(Self::Option).chain(choice.bug.is_some().then_some(Self::Bug))
    }

    /// Removes this part from a choice. The system itself cannot be removed.
    pub fn take_from(&self, choice: &mut SystemConfig) {
        match self {
            Self::System => {}
            Self::Option(name) => _ = choice.options.remove(name),
            Self::Bug => choice.bug = None,
        }
    }
}

impl Scenario {
    /// The choices that a system must accept to run the scenario with every seed: one with the lowest value of every
    /// option, and one for each other value of an option that is drawn. Of a range only the two ends are tried.
    #[must_use]
    pub fn choices(&self) -> Vec<SystemConfig> {
        let system = &self.file.system;
        let values: BTreeMap<&str, Vec<u64>> =
            system.options().map(|(name, draw)| (name, values(draw))).collect();
        let low = |(name, values): (&&str, &Vec<u64>)| (str::to_owned(name), values[0]);
        let lowest = SystemConfig {
            name: system.name().to_owned(),
            options: values.iter().map(low).collect(),
            bug: together(system.bugs()),
        };
        let mut choices = vec![lowest.clone()];
        for (name, values) in values {
            for value in &values[1..] {
                let mut choice = lowest.clone();
                choice.options.insert(name.to_owned(), *value);
                choices.push(choice);
            }
        }
        choices
    }

    /// A diagnostic at the place of this part. A part that is not in the file gets the place of the system.
    #[must_use]
    pub fn wrong(&self, part: &Part, message: &str, help: Option<String>) -> Diagnostic {
        let place = self.asked.get(part).or_else(|| self.asked.get(&Part::System));
        place.expect("every scenario has a system").saying(message, help)
    }
}

/// The values that an option may have, lowest first. Of a range only the two ends.
fn values(draw: &Draw<u64>) -> Vec<u64> {
    let mut values = match draw {
        Draw::Plain(value) => vec![*value],
        Draw::Between(low, high) => vec![*low, *high],
        Draw::OneOf(values) => values.clone(),
    };
    values.sort_unstable();
    values.dedup();
    if values.len() > MOST_VALUES {
        values.drain(MOST_VALUES - 1..values.len() - 1);
    }
    values
}

/// The places of these parts in the text of a file: the whole field of an option or a bug, and the name of the system.
pub(crate) fn places(file: &File, tree: &Node) -> BTreeMap<Part, Range<usize>> {
    let field = |name: &str| {
        let path = Path::Root.field("system");
        let spot = at_option(&path.field(file.system.name()), name, |path| tree.spot(&path.steps()));
        spot.whole.unwrap_or_else(|| spot.node.range.clone())
    };
    let options = file.system.options().map(|(name, _)| (Part::Option(name.to_owned()), field(name)));
    let bug = file.system.bugs().next().map(|bug| match of_one_node(bug) {
        None => (Part::Bug, field("bug")),
        Some((node, _)) => (Part::Bug, field(&with_node_prefix(node, "bug"))),
    });
    options.chain(bug).chain([(Part::System, name(tree))]).collect()
}

/// The place of the system's name, or the beginning of the file if it names no system.
fn name(tree: &Node) -> Range<usize> {
    match tree.child(Step::Field("system")) {
        None => tree.range.start..tree.range.start + 1,
        Some(spot) => match spot.node.members() {
            [first, ..] => first.key.clone(),
            [] => spot.node.range.clone(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str =
        "{\n\"version\": 1, \"name\": \"a\", \"about\": \"A.\", \"nodes\": 3, \"run_for\": \"1s\",";

    fn scenario(system: &str) -> Scenario {
        let text = format!("{HEAD}\n\"system\": {system}\n}}");
        Scenario::parse("a.json", &text).unwrap()
    }

    #[test]
    fn every_value_of_an_option_is_asked_for_and_the_ends_of_what_lies_between() {
        let open = r#"{"x": {"a": {"one_of": [3, 1, 3, 2]}, "b": {"between": [5, 9]}, "c": 7, "bug": "k"}}"#;
        let asked: Vec<Vec<u64>> = scenario(open)
            .choices()
            .iter()
            .map(|choice| choice.options.values().copied().collect())
            .collect();
        assert_eq!(asked, [[1, 5, 7], [2, 5, 7], [3, 5, 7], [1, 9, 7]]);
        let many: Vec<u64> = (0..10_000).collect();
        let many = scenario(&format!(r#"{{"x": {{"a": {{"one_of": {many:?}}}}}}}"#)).choices();
        assert_eq!((many.len(), many.last().map(|choice| choice.options["a"])), (MOST_VALUES, Some(9_999)));
    }

    #[test]
    fn a_part_is_shown_at_its_place() {
        let shown = |system: &str, part: Part| {
            let wrong = scenario(system).wrong(&part, "no", None);
            (wrong.line, wrong.column, wrong.width)
        };
        let object = r#"{"x": {"a": 1, "bug": "k"}}"#;
        assert_eq!(shown(object, Part::System), (3, 12, 3));
        assert_eq!(shown(object, Part::Option("a".to_owned())), (3, 18, 6));
        assert_eq!(shown(object, Part::Bug), (3, 26, 10));
        let single = r#"{"x": {"n2": {"a": 1, "bug": "k"}}}"#;
        assert_eq!(shown(single, Part::Option("n2.a".to_owned())), (3, 25, 6));
        assert_eq!(shown(single, Part::Bug), (3, 33, 10));
        assert_eq!(shown(r#""x""#, Part::System), (3, 11, 3));
        assert_eq!(shown(r#""x""#, Part::Bug), (3, 11, 3));
        let plain = Scenario::parse("a.json", &format!("{}}}", HEAD.trim_end_matches(','))).unwrap();
        let wrong = plain.wrong(&Part::System, "no", Some("perhaps".to_owned()));
        assert_eq!((wrong.line, wrong.column, wrong.width), (1, 1, 1));
        assert_eq!((wrong.message.as_str(), wrong.help.as_deref()), ("no", Some("perhaps")));
    }

    #[test]
    fn what_is_not_asked_for_is_taken_away_part_by_part() {
        let mut choice = scenario(r#"{"x": {"a": 1, "bug": "k"}}"#).choices().remove(0);
        for part in Part::all_of(&choice.clone()) {
            part.take_from(&mut choice);
        }
        assert_eq!(choice, scenario(r#""x""#).choices().remove(0));
    }
}
