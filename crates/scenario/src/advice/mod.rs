//! Says what the author of a wrong file probably meant, with a snippet that can be pasted.

mod syntax;

pub use syntax::find_markdown_fence;
pub(crate) use syntax::for_syntax;

use crate::duration::{self, DisplayDuration};
use crate::file::action::EXAMPLES;
use crate::file::clients::ClientGroup;
use crate::file::condition::for_bound;
use crate::file::expect::Expectation;
use crate::file::option_value::OptionValue;
use crate::file::references::end_named;
use crate::file::short_names::{KNOWN_OPTIONS, field_names, section_of, sections};
use crate::file::{ScenarioFile, TimelineEntrySpec};
use crate::model::measure::Measure;
use crate::predicate::DEADLINE;
use crate::syntax::likely_names::likely_names;
use crate::syntax::spans::{JsonContents, JsonNode};
use crate::syntax::suggest::closest_match;
use crate::syntax::value_error::unknown_name;
use std::ops::Range;

pub(crate) const REGIONS: &str = r#"write "regions": { "east": { "nodes": ["n1", "n2"], "rtt": { "west": "60ms" } }, "west": { "nodes": "n3" } }"#;

/// An example of a trigger on a message.
pub const MESSAGE_TRIGGER: &str = r#""when": { "sent": { "kind": "install_snapshot" } }"#;

/// The fields whose name does not tell how to write their value.
const SNIPPETS: [(&str, &str); 16] = [
    ("version", "1"),
    ("name", r#""my-scenario""#),
    ("run_for", r#""5s""#),
    ("start", r#"[{ "node": ["n1", "n2"], "term": 2, "log": [1, 1, 2] }]"#),
    ("clients", r#"[{ "count": 2, "every": "50ms" }]"#),
    ("timeline", r#"[{ "at": "1s", "do": { "crash": { "node": "leader" } }, "for": "2s" }]"#),
    (
        "chaos",
        r#"[{ "every": "1s", "pick": [{ "do": { "crash": { "node": "random" } }, "for": "300ms" }] }]"#,
    ),
    ("expect", r#"[{ "eventually": "logs equal" }]"#),
    ("measured", r#"{ "what": "longest_outage", "percent": 100, "at_most": "1s" }"#),
    ("links", r#"[{ "from": ["n1", "n2"], "to": ["n1", "n2"], "latency": "1ms" }]"#),
    ("groups", r#"[["leader", "follower"]]"#),
    ("one_way", r#""in""#),
    ("as", r#"{ "old": "leader" }"#),
    ("members", "3"),
    ("snapshot_every", "50"),
    ("committed_at_least", "50"),
];

/// What is written in quite another way: the enclosing field, the words of the guess, and the advice.
const REWRITES: [(&str, &str, &str); 10] = [
    (
        "preset",
        "vault Vault",
        r#"Vault's integrated storage has Consul's Raft library and default timeouts, so "preset": "consul" approximates its elections; set `election_timeout` to its `performance_multiplier` (default 5) in seconds. Vault was not measured, and its forwarding, its retries and the time that a standby takes to become active are not modelled"#,
    ),
    (
        "preset",
        "nomad Nomad",
        r#"Nomad has Consul's Raft library, but its `raft_multiplier` defaults to 1, so "preset": "consul", "election_timeout": "1s" approximates its elections. Nomad was not measured, and its own retries and its scheduling are not modelled"#,
    ),
    (
        "partition",
        "from to way direction asymmetric",
        r#"to cut one direction, write { "isolate": { "node": "leader", "one_way": "in" } }"#,
    ),
    (
        "timeline",
        "every repeat",
        r#"repeat a fault with a top-level "chaos": [{ "every": "1s", "pick": [{ "do": ..., "for": "300ms" }] }]"#,
    ),
    ("timeline", "within deadline expect", DEADLINE),
    ("expect", "within deadline", DEADLINE),
    (
        "expect",
        "linearizable linearizability safety safe",
        "remove it: the safety properties are always checked",
    ),
    (
        "links",
        "between nodes",
        r#"for both directions, write { "from": ["n1", "n2"], "to": ["n1", "n2"], "latency": "1ms" }"#,
    ),
    ("network", "region regions rtt", REGIONS),
    ("network", "jitter", r#"give the latency a range: "latency": "20ms-80ms""#),
];

/// A value that the deserializer has refused.
pub(crate) struct Mistake<'a> {
    pub(crate) text: &'a str,
    /// The names of the fields from the root to the value, without an unknown one.
    pub(crate) fields: Vec<&'a str>,
    pub(crate) value: &'a JsonNode,
    pub(crate) message: &'a str,
    /// Whether the text of a file has a valid value in this byte range.
    pub(crate) is_valid_at: fn(&str, Range<usize>) -> bool,
}

#[derive(Default)]
pub(crate) struct Advice {
    /// What to say instead of the deserializer's message.
    pub(crate) message: Option<String>,
    pub(crate) help: Option<String>,
    /// The field that an unknown one stands for, and that is therefore not missing.
    pub(crate) meant: Option<String>,
    /// The enclosing field that the help rewrites as a whole, so that further errors in it would say nothing.
    pub(crate) rewritten: Option<&'static str>,
}

impl Advice {
    fn help(text: impl Into<String>) -> Self {
        Self { help: Some(text.into()), ..Self::default() }
    }

    fn instead(message: &str, help: impl Into<String>) -> Self {
        Self { message: Some(message.to_owned()), ..Self::help(help) }
    }
}

/// The advice for an `election_timeout` that is one value, or two in another spelling.
fn for_timeout(json: &str) -> Advice {
    let values = Vec::from_iter(json.trim_matches('"').split([',', '-']).map(str::trim));
    let times = values
        .iter()
        .map(|text| duration::parse(text).or_else(|_| duration::parse(&format!("{text}ms"))).ok());
    let (min, max) = match Option::<Vec<_>>::from_iter(times).as_deref() {
        Some(&[min]) if min > 0 => (min, 2 * min),
        Some(&[min, max]) if min > 0 && min <= max => (min, max),
        _ => (150_000_000, 300_000_000),
    };
    let lacks_unit = values.iter().all(|text| text.ends_with(|c: char| c.is_ascii_digit()));
    let message =
        if lacks_unit { "a timeout needs a unit, and a min and a max" } else { "expected a min and a max" };
    Advice::instead(
        message,
        format!(r#"write "election_timeout": "{}-{}""#, DisplayDuration(min), DisplayDuration(max)),
    )
}

/// What to write instead of the option `name`, if that is one of the scenario's timers.
#[must_use]
pub fn shared_timer_help(name: &str) -> Option<&'static str> {
    ["election_timeout", "heartbeat"].contains(&name).then_some(
        r#"set it at the top level; to slow one node's timers, use { "drift": { "node": "n3", "rate": 0.5 } } with "standing": true"#,
    )
}

impl Mistake<'_> {
    pub(crate) fn advise(&self) -> Advice {
        let Some((word, known)) = unknown_name(self.message) else { return self.for_value() };
        let mut advice = self.for_name(word, known.clone());
        // A short list is itself the advice.
        if advice.help.is_some() && known.len() > 4 {
            advice.message = self.message.split_once(", expected").map(|(start, _)| start.to_owned());
        }
        advice
    }

    fn json(&self) -> &str {
        &self.text[self.value.range.clone()]
    }

    /// The example of the action whose arguments the mistake is in.
    fn action_example(&self) -> Option<&'static str> {
        let [.., "do", action] = self.fields[..] else { return None };
        example_of(action)
    }

    fn for_name<'w>(&self, word: &'w str, mut known: Vec<&'w str>) -> Advice {
        let parent = self.fields.last().copied().unwrap_or_default();
        let has_word = |words: &str| word.split('_').any(|part| words.split(' ').any(|other| other == part));
        let rewritten = self.action_example().map(|_| "do");
        let is_misspelled = closest_match(word, known.iter().copied()).is_some();
        if let Some((.., help)) =
            REWRITES.iter().find(|(field, words, _)| *field == parent && has_word(words) && !is_misspelled)
        {
            return Advice { rewritten, ..Advice::help(*help) };
        }
        if let Some(help) = self.for_switch(word) {
            return Advice { rewritten: (parent == "disk").then_some("disk"), ..Advice::help(help) };
        }
        if let Some(measure) = Measure::from_name(word).filter(|_| parent == "expect") {
            return Advice::help(for_bound(measure));
        }
        if rewritten.is_some() && word == "region" {
            return Advice {
                rewritten,
                ..Advice::help(r#"write "node": "leader.region", or the name of a region in its place"#)
            };
        }
        if parent == "kind" {
            return Advice::help(for_message_kind(word, &known));
        }
        if parent.is_empty() {
            known.extend(
                sections().iter().flat_map(|(_, fields)| fields.iter().copied()).chain(KNOWN_OPTIONS),
            );
        }
        let likely = likely_names(word, &known);
        let place = self.right_place(word, self.json()).filter(|_| self.message.starts_with("unknown field"));
        // A name that exists elsewhere beats one that shares only a part with it.
        if let Some(place) = place.filter(|_| {
            word.contains('_') || likely.iter().all(|name| name.split('_').any(|part| part == word))
        }) {
            return Advice { meant: (parent == "chaos").then(|| "pick".to_owned()), ..Advice::help(place) };
        }
        let Some(&first) = likely.first() else {
            return Advice { rewritten, help: self.for_lack_of_a_guess(word, &known), ..Advice::default() };
        };
        let mut help = format!("did you mean `{}`?", likely.join("` or `"));
        let example = if parent == "do" { example_of(first).map(str::to_owned) } else { snippet_of(first) };
        help.extend(example.filter(|_| !is_misspelled).map(|example| format!(" Write {example}")));
        Advice { meant: Some(first.to_owned()), ..Advice::help(help) }
    }

    /// The help for a field whose value shows that it is meant to turn something on or off.
    fn for_switch(&self, field: &str) -> Option<String> {
        let value = self.json().trim_matches('"').to_lowercase().replace(['_', '-'], "");
        let help = match (field.split('_').next()?, value.as_str()) {
            ("read" | "reads", "lease" | "leases" | "leasebased") => {
                r#"write "lease_reads": true at the top level"#
            }
            ("read" | "reads", "index" | "readindex") => r#"write "read_index": true at the top level"#,
            ("sync" | "fsync", "false" | "off" | "never") => {
                r#"for a built-in Raft that does not wait for its fsyncs, write "bug": "forgets-log" at the top level"#
            }
            ("sync" | "fsync", "true" | "on" | "always") => {
                "remove it: the node decides when to fsync, and the built-in Raft always does"
            }
            _ => return None,
        };
        Some(help.to_owned())
    }

    fn for_lack_of_a_guess(&self, word: &str, known: &[&str]) -> Option<String> {
        let listed_by = |topic| Some(format!("see `whitewater list {topic}`"));
        match self.fields[..] {
            [] if self.value.read::<OptionValue>(self.text).is_some() => Some(format!(r#"if your system has this option, write "system": {{ "NAME": {{ "{word}": {} }} }}"#, self.json())),
            [] => Some("the usual fields are `clients`, `network`, `timeline`, `chaos` and `expect`; `whitewater manual scenario-reference` has all".to_owned()),
["timeline", "when"] => Some(format!("write {MESSAGE_TRIGGER}")),
            [.., "do"] => listed_by("faults"),
            _ if known.contains(&"downtime") => listed_by("measures"),
            _ if known.contains(&"election_safety") => listed_by("properties"),
            _ => self.action_example().map(|example| format!("write {example}")),
        }
    }

    /// Where a field belongs that exists elsewhere.
    fn right_place(&self, name: &str, value: &str) -> Option<String> {
        let field = format!(r#""{name}": {value}"#);
        let field_in = |place: &str| {
            if self.can_move(name, value, place) {
                field.clone()
            } else {
                snippet_of(name).unwrap_or_else(|| format!(r#""{name}": ..."#))
            }
        };
        let is_in_entry = matches!(self.fields[..], ["timeline", ..] | ["chaos", "pick", ..]);
        let is_in_action = self.fields.contains(&"do") || self.fields.contains(&"when");
        let place = if self.fields == ["chaos"] && ["do", "for", "weight"].contains(&name) {
            format!("in `pick`: {}", snippet_of("chaos")?)
        } else if field_names::<TimelineEntrySpec>().contains(&name) {
            format!("beside `do` in a timeline entry: {{ {}, ... }}", field_in(r#""timeline": [{@}]"#))
        } else if is_in_entry && !is_in_action && EXAMPLES.iter().any(|(action, _)| *action == name) {
            if self.can_move(name, value, r#""timeline": [{"do": {@}}]"#) {
                format!(r#"in `do`: "do": {{ {field} }}"#)
            } else {
                format!("in `do`: {}", example_of(name)?)
            }
        } else if let Some((action, example)) = EXAMPLES
            .iter()
            .find(|(_, example)| is_in_entry && !is_in_action && example.contains(&format!("\"{name}\":")))
        {
            format!("in an action such as `{action}`: {example}")
        } else if is_in_action {
            return None;
        } else if let Some(section) = section_of(name) {
            format!(r#"in `{section}`: "{section}": {{ {} }}"#, field_in(&format!(r#""{section}": {{@}}"#)))
        } else if KNOWN_OPTIONS.contains(&name) || field_names::<ScenarioFile>().contains(&name) {
            format!(
                "at the top level of the file: {}",
                field_in(if KNOWN_OPTIONS.contains(&name) {
                    r#""system": {"whitewater": {@}}"#
                } else {
                    "@"
                })
            )
        } else if field_names::<ClientGroup>().contains(&name) && !is_in_entry {
            format!(
                r#"in a group of clients: "clients": [{{ {}, ... }}]"#,
                field_in(if name == "count" {
                    r#""clients": [{@}]"#
                } else {
                    r#""clients": [{"count": 1, @}]"#
                })
            )
        } else if field_names::<Expectation>().contains(&name) {
            format!(r#"in `expect`: "expect": [{{ {} }}]"#, field_in(r#""expect": [{@}]"#))
        } else {
            return None;
        };
        Some(format!("`{name}` belongs {place}"))
    }

    /// Returns true if a field is short enough to repeat, and valid at the `@` in `place`, which is a top-level field.
    fn can_move(&self, name: &str, value: &str, place: &str) -> bool {
        let (before, after) = place.split_once('@').expect("a place has an @");
        let start = format!(r#"{{{before}"{name}": "#);
        let required = [("version", "1"), ("name", r#""a""#), ("nodes", "63"), ("run_for", r#""24h""#)];
        let others = required
            .iter()
            .filter(|(other, _)| *other != name)
            .map(|(name, value)| format!(r#", "{name}": {value}"#));
        let file = format!("{start}{value}{after}{}}}", String::from_iter(others));
        value.len() <= 40
            && !value.contains('\n')
            && (self.is_valid_at)(&file, start.len()..start.len() + value.len())
    }

    /// The help for a number that has the wrong spelling.
    fn for_number(&self) -> Option<String> {
        let json = self.json();
        let word = json.trim_matches('"');
        let is_number = |text: &str| text.starts_with(|c: char| c.is_ascii_digit());
        let max_percent = if self.fields.ends_with(&["drift"]) { 90 } else { 100 };
        if is_number(json) && self.message.contains("expected a duration") {
            Some(format!(r#"add a unit: "{json}ms" or "{json}s""#))
        } else if self.message.contains("expected a probability")
            && json.parse().is_ok_and(|percent: u8| percent <= max_percent)
        {
            Some(format!(r#"for a percentage, write "{json}%""#))
        } else if self.message.contains("expected a whole number")
            && is_number(word)
            && word.ends_with(char::is_alphabetic)
        {
            Some("write it in digits, without a unit".to_owned())
        } else {
            None
        }
    }

    /// The advice for a timer of the scenario that is written as an option of the system.
    fn for_timer_option(&self) -> Option<Advice> {
        let ["system", _, .., name] = self.fields[..] else { return None };
        let help = shared_timer_help(name)?;
        Some(Advice::instead(&format!("all nodes share `{name}`"), help))
    }

    fn for_value(&self) -> Advice {
        if let Some(advice) = self.for_timer_option() {
            return advice;
        }
        if let Some(help) =
            self.fields.last().and_then(|field| self.for_switch(field)).or_else(|| self.for_number())
        {
            return Advice::help(help);
        }
        let (json, is_list) = (self.json(), matches!(self.value.contents, JsonContents::List(_)));
        let second_field = self.value.object_fields().get(1);
        match self.fields[..] {
            ["election_timeout"]
                if !is_list
                    && ["two values", "expected a unit"].iter().any(|part| self.message.contains(part)) =>
            {
                for_timeout(json)
            }
            ["system", option] if self.value.read::<OptionValue>(self.text).is_some() => Advice {
                rewritten: Some("system"),
                ..Advice::instead(
                    "options go under the name of their system",
                    format!(r#"write "system": {{ "whitewater": {{ "{option}": {json} }} }}"#),
                )
            },
            ["regions"] | ["regions", _] => Advice {
                rewritten: Some("regions"),
                ..Advice::instead("a region has `nodes`, and an `rtt` to each other region", REGIONS)
            },
            ["timeline", "do"] if is_list => Advice::instead(
                "a list has at least one action, and no other list",
                r#"write "do": [{ "crash": { "node": "n1" } }, "heal"]"#,
            ),
            ["chaos", "when"] if !self.value.object_fields().is_empty() => {
                Advice::help("only an entry of `timeline` can wait for a message")
            }
            ["timeline", "when", stage @ ("sent" | "delivered")]
                if self.can_move("kind", json, r#""timeline": [{"when": {"sent": {@}}}]"#) =>
            {
                Advice::help(format!(r#"write "when": {{ "{stage}": {{ "kind": {json} }} }}"#))
            }
            ["timeline", "when", "sent" | "delivered"] => Advice::help(format!("write {MESSAGE_TRIGGER}")),
            ["chaos", "pick", "do"] if is_list => Advice::instead(
                "a choice of `chaos` has one action",
                "give each action a choice of its own, or put the list in `timeline`",
            ),
            ["expect"]
                if ["within", "after", "by", "from", "until"]
                    .iter()
                    .any(|name| self.value.field(name).is_some()) =>
            {
                Advice::instead("a deadline is part of the predicate", DEADLINE)
            }
            [.., "do"] if second_field.is_some() => {
                let misplaced = second_field.filter(|field| example_of(&field.name).is_none());
                let place = misplaced
                    .and_then(|field| self.right_place(&field.name, &self.text[field.value.range.clone()]));
                Advice::help(
                    place.as_deref().unwrap_or(r#"put several actions in a list: "do": [{ ... }, { ... }]"#),
                )
            }
            _ => {
                Advice { help: self.example().map(|example| format!("write {example}")), ..Advice::default() }
            }
        }
    }

    /// An example of the action or the field that has the wrong shape.
    fn example(&self) -> Option<String> {
        let bare_action =
            || example_of(self.json().trim_matches('"')).filter(|_| self.fields.ends_with(&["do"]));
        let missing = self.message.strip_prefix("missing field `").map(|name| name.trim_end_matches('`'));
        let has_wrong_shape = missing.is_some() || self.message.starts_with("invalid type");
        let snippet = missing
            .into_iter()
            .chain(self.fields.last().copied())
            .find_map(snippet_of)
            .filter(|_| has_wrong_shape);
        self.action_example().or_else(bare_action).map(str::to_owned).or(snippet)
    }
}

fn example_of(action: &str) -> Option<&'static str> {
    EXAMPLES.iter().find(|(name, _)| *name == action).map(|(_, example)| *example)
}

fn snippet_of(field: &str) -> Option<String> {
    SNIPPETS.iter().find(|(name, _)| *name == field).map(|(name, value)| format!(r#""{name}": {value}"#))
}

/// The help for a word that is none of the `known` kinds of messages.
fn for_message_kind(word: &str, known: &[&str]) -> String {
    // Libraries have many words for a reply, and the spelling alone would suggest its request.
    let letters = word.to_lowercase().replace(['_', '-', ' '], "");
    let request =
        ["response", "resp", "result", "answer", "ack"].iter().find_map(|end| letters.strip_suffix(end));
    let letters = request.map_or(letters.clone(), |request| format!("{request}reply"));
    let plain_names = Vec::from_iter(known.iter().map(|name| name.replace('_', "")));
    let closest = closest_match(&letters, plain_names.iter().map(String::as_str));
    match known.iter().zip(&plain_names).find(|(_, plain)| Some(plain.as_str()) == closest) {
        Some((name, _)) => format!("did you mean `{name}`?"),
        None => format!("write `{}`, or your system's capitalised name", known.join("`, `")),
    }
}

/// The help for a word that is none of the `known` targets.
pub(crate) fn for_target(word: &str, known: &[&str]) -> String {
    if word == "followers" {
        return r#"`follower` is one follower; for two, add "as": { "a": "follower", "b": "follower" } to the entry, and write ["a", "b"]"#.to_owned();
    }
    if end_named(word).is_some() {
        return format!(
            r#"only the timeline's actions can use it, after {MESSAGE_TRIGGER}; for other uses, add "as": {{ "x": "{word}" }} to that entry"#
        );
    }
    if ["client", "clients"].contains(&word) {
        return r#"a filter selects the messages of clients with "kind": "client_request" or "kind": "client_reply""#.to_owned();
    }
    // A part of the word is no clue here: `old_leader` is not the leader.
    match likely_names(word, known).into_iter().find(|name| !word.split(['_', '-']).any(|part| part == *name))
    {
        Some(name) => format!("did you mean `{name}`?"),
        None => format!(
            r#"write a role such as `leader`, a node such as `n1`, or add "as": "{word}" to the entry that selects the node"#
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use whitewater_scenario::scenario::Scenario;

    #[test]
    fn the_bound_of_every_measure_can_be_pasted() {
        for measure in Measure::ALL.into_iter() {
            let bound: Value = serde_json::from_str(&for_bound(measure).replacen("expect ", "", 1)).unwrap();
            let mut file =
                json!({ "version": 1, "name": "a", "nodes": 3, "run_for": "5s", "expect": [bound] });
            file["clients"] = json!([{ "count": 1, "every": "50ms" }]);
            if measure.needs_capacity() {
                file["capacity"] = json!({});
            }
            assert_eq!(Scenario::parse("a.json", &file.to_string()).err(), None, "{file}");
        }
    }

    #[test]
    fn every_snippet_can_be_pasted() {
        let snippets = SNIPPETS.iter().filter_map(|(name, _)| snippet_of(name));
        for snippet in snippets.chain([REGIONS.replace("write ", "")]) {
            let places = [
                "{ @ }",
                r#"{ "expect": [{ @ }] }"#,
                r#"{ "timeline": [{ "at": "1s", @ }] }"#,
                r#"{ "timeline": [{ "at": "1s", "do": { "partition": { @ } } }] }"#,
                r#"{ "timeline": [{ "at": "1s", "do": { "isolate": { "node": "n1", @ } } }] }"#,
            ];
            let fits = |place: &&str| {
                let mut file = json!({ "version": 1, "name": "a", "nodes": 3, "run_for": "5s" });
                let fields: serde_json::Map<String, Value> =
                    serde_json::from_str(&place.replace('@', &snippet)).unwrap();
                file.as_object_mut().unwrap().extend(fields);
                Scenario::parse("a.json", &file.to_string()).is_ok()
            };
            assert!(places.iter().any(fits), "{snippet}");
        }
    }
}
