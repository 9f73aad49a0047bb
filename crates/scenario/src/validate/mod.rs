//! Semantic validation: values are in range, nodes exist, times precede the end of the run, and
//! ranges are not empty. All errors are reported at once, each with its position. A value that was
//! already reported as malformed causes no follow-on errors, in the value itself or in checks that
//! depend only on that value.
//!
//! A file that passes validation has a valid plan for every seed.

mod action;
mod ambiguity;
mod capacity;
mod capsule;
mod clients;
mod conditions;
mod expect;
mod groups;
mod initial_state;
mod messages;
mod node_names;
mod regions;
mod targets;
mod timeline;
mod values;
pub(crate) mod variants;
mod warn;

use crate::duration::{DAY, WEEK};
use crate::file::random_value::MaybeRandom;
use crate::file::references::read_references;
use crate::file::system::with_option_path;
use crate::file::target::highest_node_number;
use crate::file::{ClockSpec, LinkOverride, MAX_KEYS, ScenarioFile, SeedMode};
use crate::model::action::node_names::NodeReference;
use crate::model::plan::Target;
use crate::syntax::diagnostic::Severity;
use crate::syntax::path::{JsonPath, PathStep};
use crate::syntax::problem::{MAX_PROBLEMS, Problem};
use crate::syntax::repairs::Repairs;
use crate::syntax::spans::{JsonContents, JsonNode};
use std::collections::BTreeMap;
use std::ops::Range;
use whitewater_check::exemptions::InvalidExemption;
use whitewater_check::types::{Nanos, NodeId};

pub(crate) const MILLISECOND: Nanos = 1_000_000;

/// The only supported format version.
const FORMAT_VERSION: u64 = 1;

/// The highest term that a file may specify.
const MAX_TERM: u64 = 1_000_000;

/// The schema's file name, without a directory.
const SCHEMA_FILE_NAME: &str = "scenario.schema.json";

/// Returns a file's semantic errors, and warnings about what had to be assumed. `repairs` lists the malformed values that the parser removed
/// or replaced in order to continue; those values are not reported again.
pub(crate) fn find_errors(
    file: &ScenarioFile,
    text: &str,
    span_tree: &JsonNode,
    repairs: &Repairs,
) -> Vec<Problem> {
    let mut validator = Validator::new(file, text, span_tree, repairs);
    validator.check_file(file, &JsonPath::Root);
    validator.problems
}

/// Returns true if this JSON, which has no shorthands, is a file without an error in `range`.
pub(crate) fn is_valid_at(text: &str, range: Range<usize>) -> bool {
    let Ok(span_tree) = JsonNode::parse(text) else { return false };
    let Ok(mut file) = crate::syntax::deserialize::deserialize(&span_tree, text) else { return false };
    read_references(&mut file, text, &span_tree);
    find_errors(&file, text, &span_tree, &Repairs::default())
        .iter()
        .all(|error| !range.contains(&error.range.start))
}

/// Returns the warnings for a file that has no errors.
pub(crate) fn find_warnings(
    file: &ScenarioFile,
    text: &str,
    span_tree: &JsonNode,
    repairs: &Repairs,
) -> Vec<Problem> {
    let mut validator = Validator::new(file, text, span_tree, repairs);
    validator.collect_warnings(file, &JsonPath::Root);
    let to_warning = |problem| Problem { severity: Severity::Warning, ..problem };
    validator.problems.into_iter().map(to_warning).collect()
}

/// Validates a file and collects its problems.
pub(crate) struct Validator<'a> {
    scenario: &'a ScenarioFile,
    text: &'a str,
    span_tree: &'a JsonNode,
    repairs: &'a Repairs,
    /// The smallest cluster size that any seed can sample.
    min_node_count: u64,
    /// The shortest run duration that any seed can sample.
    min_run_duration: Nanos,
    /// The position of the first timeline entry with each ID.
    entries_by_id: BTreeMap<&'a str, usize>,
    /// What each name from `as` stands for.
    definitions: BTreeMap<&'a str, &'a [NodeReference]>,
    problems: Vec<Problem>,
}

impl<'a> Validator<'a> {
    fn new(scenario: &'a ScenarioFile, text: &'a str, span_tree: &'a JsonNode, repairs: &'a Repairs) -> Self {
        // Treat an invalid node count or duration as the maximum, so that it causes no further errors.
        let min_node_count = scenario
            .nodes
            .possible_range()
            .filter(|&(low, _)| low > 0)
            .map_or(NodeId::MAX as u64, |(low, _)| low);
        let min_run_duration = scenario
            .run_for
            .possible_range()
            .filter(|&(low, _)| low >= MILLISECOND)
            .map_or(WEEK, |(low, _)| low);
        // In reverse, so that the first of two duplicates stays.
        let entries = || scenario.timeline.iter().enumerate().rev();
        let entries_by_id =
            entries().filter_map(|(index, entry)| Some((entry.id.as_deref()?, index))).collect();
        let definitions = entries()
            .flat_map(|(_, entry)| &entry.names.definitions)
            .map(|(name, references)| (name.as_str(), &references[..]))
            .collect();
        Self {
            scenario,
            text,
            span_tree,
            repairs,
            min_node_count,
            min_run_duration,
            entries_by_id,
            definitions,
            problems: Vec::new(),
        }
    }
}

impl Validator<'_> {
    fn check_file(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        self.require_object(root_path);
        self.check_header(file, root_path);
        self.check_integer(&root_path.field("nodes"), &file.nodes, 1..=NodeId::MAX as u64);
        self.check_duration(&root_path.field("run_for"), &file.run_for, MILLISECOND..=WEEK);
        if let Some(deadline) = &file.settle_within {
            self.check_duration(&root_path.field("settle_within"), deadline, MILLISECOND..=DAY);
        }
        let system_path = root_path.field("system");
        let system_path = system_path.field(file.system.name());
        for (name, value) in file.system.options() {
            with_option_path(&system_path, name, |path| self.check_integer(path, value, 0..=u64::MAX));
        }
        let nodes_with_overrides = file.system.nodes_with_overrides();
        nodes_with_overrides
            .into_iter()
            .for_each(|node| self.check_nodes_exist(&system_path.field(&node.to_string()), node.bit()));
        self.check_old_nodes(file, &root_path.field("old_nodes"));
        self.check_timing(file, root_path);
        self.check_network(file, &root_path.field("network"));
        self.check_regions(file, &root_path.field("regions"));
        let disk_path = root_path.field("disk");
        self.require_object(&disk_path);
        self.check_distribution(&disk_path.field("sync"), file.disk.sync.as_ref());
        file.capacity.iter().for_each(|capacity| self.check_capacity(capacity, &root_path.field("capacity")));
        self.check_clock(&file.clock, &root_path.field("clock"));
        self.check_initial_states(&file.start, &root_path.field("start"));
        self.check_each(&file.clients, &root_path.field("clients"), Self::check_client_group);
        self.check_total_client_count(&file.clients, &root_path.field("clients"));
        self.check_each(&file.timeline, &root_path.field("timeline"), Self::check_timeline_entry);
        self.check_timeline_ids(&file.timeline, &root_path.field("timeline"));
        self.check_definitions(&root_path.field("timeline"));
        self.check_message_ends(&root_path.field("timeline"));
        self.check_each(&file.chaos, &root_path.field("chaos"), Self::check_random_faults);
        self.check_measures(&file.measure, &root_path.field("measure"));
        if let Some(threshold) = file.outage_threshold {
            self.check_duration(
                &root_path.field("outage_threshold"),
                &MaybeRandom::Constant(threshold),
                0..=DAY,
            );
        }
        self.check_each(&file.expect, &root_path.field("expect"), Self::check_expectation);
        self.check_variants(&root_path.field("variants"));
        self.check_optional_integer(
            &root_path.field("min_runs"),
            file.min_runs.map(MaybeRandom::Constant).as_ref(),
            1,
            1_000_000,
        );
        self.check_each(&file.waivers, &root_path.field("waivers"), |validator, waiver, path| {
            validator.check_exemption(waiver.resolve().err(), path)
        });
        self.check_each(
            &file.known_failures,
            &root_path.field("known_failures"),
            |validator, failure, path| validator.check_exemption(failure.resolve().err(), path),
        );
        file.found.iter().for_each(|failure| self.check_recorded_failure(failure, &root_path.field("found")));
    }

    /// Reports `error`, if any, for one element of the `"waivers"` or `"known_failures"` list.
    fn check_exemption(&mut self, error: Option<InvalidExemption>, path: &JsonPath<'_>) {
        self.require_object(path);
        if let Some(error) = error {
            self.report_problem(&path.field(error.field()), error.to_string());
        }
    }

    fn check_header(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        if file.version != FORMAT_VERSION {
            let message = format!("unsupported format version {}, expected {FORMAT_VERSION}", file.version);
            self.report_problem(&root_path.field("version"), message);
        }
        if file.schema.as_ref().is_some_and(|schema| schema.rsplit('/').next() != Some(SCHEMA_FILE_NAME)) {
            self.report_problem(
                &root_path.field("$schema"),
                format!("expected the path to `{SCHEMA_FILE_NAME}`"),
            );
        }
        let is_valid_name_char =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_/".contains(&byte);
        if !(1..=64).contains(&file.name.len()) || !file.name.bytes().all(is_valid_name_char) {
            let message = "a name must have 1 to 64 characters from a-z, 0-9, `-`, `_` and `/`";
            self.report_problem(&root_path.field("name"), message.to_owned());
        }
        if file.about.as_ref().is_some_and(|about| about.trim().is_empty()) {
            self.report_problem(
                &root_path.field("about"),
                "`about` is empty; describe what the scenario tests".to_owned(),
            );
        }
        if file.seeds == SeedMode::Fixed && file.seed.is_none() && !self.field_was_removed(root_path, "seed")
        {
            let message = "`\"seeds\": \"fixed\"` requires a `seed`";
            self.report_problem(&root_path.field("seeds"), message.to_owned());
        }
    }

    fn check_timing(&mut self, file: &ScenarioFile, root_path: &JsonPath<'_>) {
        let path = root_path.field("election_timeout");
        let (min, max) = &file.election_timeout;
        self.check_duration(&path.item(0), min, MILLISECOND..=DAY);
        self.check_duration(&path.item(1), max, MILLISECOND..=DAY);
        self.check_bounds_ordered(&path, min, max);
        self.check_duration(&root_path.field("heartbeat"), &file.heartbeat, MILLISECOND..=DAY);
    }

    fn check_network(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        let network = &file.network;
        self.require_object(path);
        self.check_distribution(&path.field("latency"), network.latency.as_ref());
        let probabilities =
            [("loss", &network.loss), ("duplicate", &network.duplicate), ("reorder", &network.reorder)];
        for (field_name, probability) in probabilities {
            self.require_nonempty_range(&path.field(field_name), probability.as_ref());
        }
        self.check_fraction(&path.field("asymmetry"), network.asymmetry.as_ref());
        self.check_each(&network.links, &path.field("links"), Self::check_link);
    }

    fn check_clock(&mut self, clock: &ClockSpec, path: &JsonPath<'_>) {
        self.require_object(path);
        self.check_fraction(&path.field("drift"), clock.drift.as_ref());
        if let Some(offset) = &clock.offset {
            self.check_duration(&path.field("offset"), offset, 0..=DAY);
        }
    }

    fn check_link(&mut self, link: &LinkOverride, path: &JsonPath<'_>) {
        for (field_name, nodes) in [("from", link.from), ("to", link.to)] {
            self.check_nodes_exist(&path.field(field_name), nodes.map_or(0, |nodes| nodes.0));
        }
        self.check_distribution(&path.field("latency"), link.latency.as_ref());
        for (field_name, probability) in
            [("loss", &link.loss), ("duplicate", &link.duplicate), ("reorder", &link.reorder)]
        {
            self.require_nonempty_range(&path.field(field_name), probability.as_ref());
        }
    }

    /// Reports an error if the bitmask contains a node outside the cluster.
    fn check_old_nodes(&mut self, file: &ScenarioFile, path: &JsonPath<'_>) {
        match file.old_nodes.map(|spec| spec.0) {
            None | Some(Target::All) => {}
            Some(Target::Nodes(nodes)) => self.check_nodes_exist(path, nodes),
            Some(_) => {
                let message = "expected \"all\", a node such as \"n3\", or a list of nodes";
                self.report_problem(path, message.to_owned());
            }
        }
    }

    fn check_nodes_exist(&mut self, path: &JsonPath<'_>, node_mask: u64) {
        if highest_node_number(node_mask) > self.min_node_count {
            let message = format!(
                "there is no n{}: the cluster has {}",
                highest_node_number(node_mask),
                self.cluster_size_text()
            );
            self.report_problem(path, message);
        }
    }

    fn cluster_size_text(&self) -> String {
        format!("{} node{}", self.min_node_count, if self.min_node_count == 1 { "" } else { "s" })
    }

    fn check_each<T>(
        &mut self,
        list: &[T],
        path: &JsonPath<'_>,
        check_item: impl Fn(&mut Self, &T, &JsonPath<'_>),
    ) {
        for (index, item) in list.iter().enumerate() {
            self.require_object(&path.item(index));
            check_item(self, item, &path.item(index));
        }
    }

    /// Reports an error if the value at `path` is a list instead of an object. Serde would accept a list,
    /// and read its elements as the struct's fields in order.
    fn require_object(&mut self, path: &JsonPath<'_>) {
        if let JsonContents::List(_) = self.span_tree.find_by_path(&path.path_steps()).node.contents {
            self.report_problem(path, "expected an object, found a list".to_owned());
        }
    }

    /// A suggestion compares a word with every name in the file, so it is not worth making for an error that is not shown.
    fn has_enough_errors(&self) -> bool {
        self.problems
            .iter()
            .filter(|problem| problem.severity != Severity::Warning)
            .nth(MAX_PROBLEMS)
            .is_some()
    }

    fn report_problem(&mut self, path: &JsonPath<'_>, message: String) {
        self.report_at(self.byte_range_of(path), message, None);
    }

    fn report_with_help(&mut self, path: &JsonPath<'_>, message: String, help: String) {
        self.report_at(self.byte_range_of(path), message, Some(help));
    }

    fn report_at(&mut self, range: Range<usize>, message: String, help: Option<String>) {
        if !self.repairs.is_placeholder(&range) {
            self.problems.push(Problem { help, ..Problem::new(range, message) });
        }
    }

    /// The byte range of the value at `path`. If the path does not exist, returns the range of the deepest
    /// enclosing value that does.
    fn byte_range_of(&self, path: &JsonPath<'_>) -> Range<usize> {
        self.span_tree.find_by_path(&path.path_steps()).node.range.clone()
    }

    /// Returns true if the parser, recovering from an error, removed the field `field_name` (or a
    /// likely misspelling of it) from the object at `parent_path`.
    fn field_was_removed(&self, parent_path: &JsonPath<'_>, field_name: &str) -> bool {
        self.repairs.field_was_removed(self.byte_range_of(parent_path).start, field_name)
    }

    /// Returns true if the parser did not have to change or remove the field `field_name` of the
    /// object at `parent_path` to recover from an error. Also true if the file has no such field.
    fn field_parsed_cleanly(&self, parent_path: &JsonPath<'_>, field_name: &str) -> bool {
        let field =
            self.span_tree.find_by_path(&parent_path.path_steps()).node.child(PathStep::Field(field_name));
        match field {
            Some(located_value) => !self.repairs.has_repair_in(&located_value.node.range),
            None => !self.field_was_removed(parent_path, field_name),
        }
    }

    /// Returns true if the parser did not have to edit the value at `path` to recover from an error.
    fn parsed_cleanly(&self, path: &JsonPath<'_>) -> bool {
        !self.repairs.has_repair_in(&self.byte_range_of(path))
    }

    /// The byte range in the file of `width` bytes at `offset` inside the JSON string at `path`. If the
    /// string has escape sequences, the offset is unreliable, so the whole string's range is returned.
    fn range_in_string(&self, path: &JsonPath<'_>, offset: usize, width: usize) -> Range<usize> {
        let string_range = self.byte_range_of(path);
        if self.text[string_range.clone()].contains('\\') {
            return string_range;
        }
        let start = string_range.start + 1 + offset;
        start..start + width
    }
}
