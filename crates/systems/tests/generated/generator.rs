//! Writes random scenario files from `grammar.txt`. The tests of the command use this module too.

use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Runner;
use whitewater_systems::SYSTEMS;

/// Every file asks for these: those that need no `capacity`.
const MEASURES: [&str; 16] = [
    "apply_lag",
    "change_time",
    "terms",
    "unanswered_requests",
    "messages_per_request",
    "failed_transfers",
    "transfer_time",
    "downtime",
    "longest_outage",
    "commit_latency",
    "unavailability",
    "throughput",
    "leader_changes",
    "election_time",
    "failover_time",
    "replacement_time",
];

/// The alternatives of each rule, repeated according to their weights.
static RULES: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let (mut rules, mut name) = (BTreeMap::<_, Vec<_>>::new(), "");
    for line in include_str!("grammar.txt").lines().filter(|line| !line.starts_with('#')) {
        if let Some(line) = line.strip_prefix("  ") {
            let (weight, text) = line.split_once("* ").unwrap_or(("1", line));
            rules.entry(name).or_default().extend([text].repeat(weight.parse().expect("a weight")));
        } else {
            name = line;
        }
    }
    rules
});

/// Valid files that their system accepts, each with up to `expectation_count` more expectations. A file shrinks by losing
/// parts and nodes.
pub(crate) fn scenario_files(expectation_count: u64) -> impl Strategy<Value = Value> {
    let seed = || any::<u64>().no_shrink();
    let node_count = prop_oneof![1..=9_u64, 3..=5_u64];
    (prop::collection::vec(seed(), 0..32), node_count, seed()).prop_map(
        move |(part_seeds, node_count, seed)| write_file(node_count, seed, &part_seeds, expectation_count),
    )
}

/// A file for the built-in Raft that must elect a leader under standing delays and drifts, most of them mild.
#[allow(dead_code, reason = "the tests of the command do not use it")]
pub(crate) fn standing_fault_file(seed: u64) -> Value {
    let node_count = [2, 3, 3, 3, 4, 5, 5, 7][mix(seed, 0) as usize % 8];
    Writer { state: seed, node_count, time_scale: 1, system: "whitewater".to_owned() }
        .write("<standing_faults>")
}

fn write_file(node_count: u64, seed: u64, part_seeds: &[u64], expectation_count: u64) -> Value {
    let mut writer = Writer { state: seed, node_count, time_scale: 1, system: "whitewater".to_owned() };
    let mut file = writer.write("<cluster>");
    if let Some(system) = file["system"].as_object().and_then(|system| system.keys().next()) {
        writer.system.clone_from(system);
    }
    writer.time_scale = file["preset"].as_str().map_or(1, |preset| if preset == "etcd" { 6 } else { 30 });
    merge(
        &mut file,
        writer.write("{version: 1, name: generated, nodes: <N..N>, seed: <1..9999>, run_for: 3000t}"),
    );
    merge(&mut file, json!({ "measure": MEASURES }));
    let mut parts = Vec::from_iter(part_seeds.iter().map(|seed| {
        writer.state = *seed;
        writer.write("<part>")
    }));
    writer.state = seed;
    parts.extend((0..expectation_count).map(|_| writer.write("{expect: [<expectation>]}")));
    // Actions and clients can depend on settings, and expectations on actions.
    parts.sort_by_key(|part| {
        ["expect", "chaos", "timeline", "clients"].map(|field| part.get(field).is_some())
    });
    for part in parts {
        // The grammar does not know which parts exclude each other. `coverage` proves that none is always left out.
        let mut extended = file.clone();
        merge(&mut extended, part);
        if is_accepted(&extended) {
            file = extended;
        }
    }
    file
}

pub(crate) fn runner_for(plan: &Plan) -> Box<dyn Runner> {
    let system =
        SYSTEMS.iter().find(|system| system.name == plan.system.name).expect("the system is built in");
    (system.runner)()
}

pub(crate) fn is_accepted(file: &Value) -> bool {
    Scenario::parse("generated.json", &file.to_string()).is_ok_and(|scenario| {
        let plan = scenario.plan(file["seed"].as_u64().expect("every file has a seed"));
        // No Raft is safe from an initial state that no Raft can reach.
        let is_unreachable =
            scenario.warnings().iter().any(|warning| warning.message.contains("requires a leader"));
        !is_unreachable && runner_for(&plan).refusal(&plan).is_none()
    })
}

fn merge(file: &mut Value, part: Value) {
    match (file, part) {
        (Value::Object(fields), Value::Object(new_fields)) => {
            for (name, value) in new_fields {
                merge(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (Value::Array(items), Value::Array(new_items)) => items.extend(new_items),
        (value, new_value) => *value = new_value,
    }
}

struct Writer {
    state: u64,
    node_count: u64,
    time_scale: u64,
    system: String,
}

impl Writer {
    fn write(&mut self, template: &str) -> Value {
        let text = self.expand(template);
        let json = self.to_json(&text);
        serde_json::from_str(&json).unwrap_or_else(|error| panic!("the grammar wrote {json}: {error}"))
    }

    fn draw(&mut self, min: u64, max: u64) -> u64 {
        self.state = mix(self.state, 1);
        uniform_between(self.state, min, max)
    }

    fn expand(&mut self, template: &str) -> String {
        let Some(start) = template.find(['<', '~']) else { return template.to_owned() };
        let (before, rest) = (&template[..start], &template[start + 1..]);
        let is_optional = template[start..].starts_with('~');
        let inner = split_outside_brackets(rest, if is_optional { '~' } else { '>' })[0];
        let expansion = if !is_optional {
            self.choose(inner)
        } else if self.draw(1, 3) == 1 {
            self.expand(inner)
        } else {
            String::new()
        };
        format!("{before}{expansion}{}", self.expand(&rest[inner.len() + 1..]))
    }

    fn choose(&mut self, choice: &str) -> String {
        let alternatives = RULES.get(choice).cloned().unwrap_or_else(|| split_outside_brackets(choice, '|'));
        if alternatives == [choice] {
            let (min, max) = choice.split_once("..").unwrap_or_else(|| panic!("there is no rule `{choice}`"));
            let [min, max] = [min, max].map(|bound| bound.parse().unwrap_or(self.node_count));
            return self.draw(min, max).to_string();
        }
        let index = self.draw(0, alternatives.len() as u64 - 1);
        self.expand(alternatives[index as usize])
    }

    /// Quotes the words, and removes the commas that omitted fields have left behind.
    fn to_json(&self, text: &str) -> String {
        let is_punctuation = |c: char| "{}[],: ".contains(c);
        let mut json = String::new();
        for (position, piece) in text.split('\'').enumerate() {
            if position % 2 == 1 {
                json += &format!("\"{piece}\"");
                continue;
            }
            for token in piece.split_inclusive(is_punctuation) {
                let word = token.trim_end_matches(is_punctuation);
                json += &self.word_to_json(word);
                json += token[word.len()..].trim();
            }
        }
        json.replace(",,", ",").replace("{,", "{").replace(",}", "}").replace(",]", "]")
    }

    fn word_to_json(&self, word: &str) -> String {
        match (word, word.strip_suffix('t').and_then(|time| time.parse::<u64>().ok())) {
            (_, Some(time)) => format!("\"{}ms\"", time * self.time_scale),
            ("SYSTEM", _) => format!("\"{}\"", self.system),
            ("OTHERS", _) => {
                Value::from_iter((2..=self.node_count).map(|node| format!("n{node}"))).to_string()
            }
            _ if ["", "true", "false"].contains(&word) || word.parse::<f64>().is_ok() => word.to_owned(),
            _ => format!("\"{word}\""),
        }
    }
}

fn split_outside_brackets(text: &str, separator: char) -> Vec<&str> {
    let mut depth = 0;
    Vec::from_iter(text.split(|c| {
        let is_separator = c == separator && depth == 0;
        depth += i32::from(c == '<') - i32::from(c == '>');
        is_separator
    }))
}
