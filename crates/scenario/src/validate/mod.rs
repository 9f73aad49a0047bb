//! Semantic validation: values are in range, nodes exist, times precede the end of the run, and
//! ranges are not empty. All errors are reported at once, each with its position. A malformed value
//! produces no further errors about itself or about anything that depends only on it.
//!
//! A file that passes has a plan for every seed.

mod action;
mod capsule;
mod clients;
mod conditions;
mod expect;
mod initial_state;
mod targets;
mod timeline;
mod values;
mod warn;

use crate::duration::DAY;
use crate::file::random_value::MaybeRandom;
use crate::file::system::with_option_path;
use crate::file::target::highest_node;
use crate::file::{Clock, Link, MAX_KEYS, ScenarioFile, SeedsMode};
use crate::syntax::diagnostic::Severity;
use crate::syntax::path::{Path, PathStep};
use crate::syntax::problem::Problem;
use crate::syntax::repairs::Repairs;
use crate::syntax::spans::{Contents, JsonNode};
use std::ops::Range;
use whitewater_check::exemptions::InvalidExemption;
use whitewater_check::types::{Nanos, NodeId};

pub(crate) const MILLISECOND: Nanos = 1_000_000;

/// The only supported format version.
const VERSION: u64 = 1;

/// The highest term that a file may specify.
const MAX_TERM: u64 = 1_000_000;

/// The schema's file name, without a directory.
const SCHEMA_FILE_NAME: &str = "scenario.schema.json";

/// Returns a file's semantic errors. `repairs` identifies the values that error recovery changed.
pub(crate) fn check(file: &ScenarioFile, text: &str, tree: &JsonNode, repairs: &Repairs) -> Vec<Problem> {
    let mut checker = Checker::new(file, text, tree, repairs);
    checker.file(file, &Path::Root);
    checker.problems
}

/// Returns the warnings for a file that has no errors.
pub(crate) fn warnings(file: &ScenarioFile, text: &str, tree: &JsonNode, repairs: &Repairs) -> Vec<Problem> {
    let mut checker = Checker::new(file, text, tree, repairs);
    checker.collect_warnings(file, &Path::Root);
    let to_warning = |problem| Problem { severity: Severity::Warning, ..problem };
    checker.problems.into_iter().map(to_warning).collect()
}

/// Validates a file and collects its problems.
pub(crate) struct Checker<'a> {
    scenario: &'a ScenarioFile,
    text: &'a str,
    tree: &'a JsonNode,
    repairs: &'a Repairs,
    /// The smallest possible number of nodes.
    min_nodes: u64,
    /// The earliest possible end of the run.
    min_run_for: Nanos,
    problems: Vec<Problem>,
}

impl<'a> Checker<'a> {
    fn new(scenario: &'a ScenarioFile, text: &'a str, tree: &'a JsonNode, repairs: &'a Repairs) -> Self {
        // Treat an invalid node count or duration as the maximum, so that it causes no further errors.
        let min_nodes =
            scenario.nodes.range().filter(|&(low, _)| low > 0).map_or(NodeId::MAX as u64, |(low, _)| low);
        let min_run_for =
            scenario.run_for.range().filter(|&(low, _)| low >= MILLISECOND).map_or(DAY, |(low, _)| low);
        Self { scenario, text, tree, repairs, min_nodes, min_run_for, problems: Vec::new() }
    }
}

impl Checker<'_> {
    fn file(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        self.check_object(root);
        self.check_header(file, root);
        self.check_count(&root.field("nodes"), &file.nodes, 1..=NodeId::MAX as u64);
        self.time(&root.field("run_for"), &file.run_for, MILLISECOND..=DAY);
        if let Some(time) = &file.settle_within {
            self.time(&root.field("settle_within"), time, MILLISECOND..=DAY);
        }
        let system = root.field("system");
        let system = system.field(file.system.name());
        for (name, value) in file.system.options() {
            with_option_path(&system, name, |path| self.check_count(path, value, 0..=u64::MAX));
        }
        let nodes = file.system.overridden_nodes();
        nodes
            .into_iter()
            .for_each(|node| self.check_nodes_exist(&system.field(&node.to_string()), node.bit()));
        self.check_timing(file, root);
        self.network(file, &root.field("network"));
        let disk = root.field("disk");
        self.check_object(&disk);
        self.distribution(&disk.field("sync"), file.disk.sync.as_ref());
        self.clock(&file.clock, &root.field("clock"));
        self.starts(&file.start, &root.field("start"));
        self.check_each(&file.clients, &root.field("clients"), Self::clients);
        self.check_client_total(&file.clients, &root.field("clients"));
        self.check_each(&file.timeline, &root.field("timeline"), Self::entry);
        self.check_ids(&file.timeline, &root.field("timeline"));
        self.check_each(&file.chaos, &root.field("chaos"), Self::chaos);
        self.measures(&file.measure, &root.field("measure"));
        self.check_each(&file.expect, &root.field("expect"), Self::check_expectation);
        self.check_optional_count(
            &root.field("min_runs"),
            file.min_runs.map(MaybeRandom::Plain).as_ref(),
            1,
            1_000_000,
        );
        self.check_each(&file.waivers, &root.field("waivers"), |checker, waiver, path| {
            checker.check_exemption(waiver.resolve().err(), path)
        });
        self.check_each(&file.known_failures, &root.field("known_failures"), |checker, failure, path| {
            checker.check_exemption(failure.resolve().err(), path)
        });
        file.found.iter().for_each(|failure| self.failure(failure, &root.field("found")));
    }

    fn check_exemption(&mut self, error: Option<InvalidExemption>, path: &Path<'_>) {
        self.check_object(path);
        if let Some(error) = error {
            self.report(&path.field(error.field()), error.to_string());
        }
    }

    fn check_header(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        if file.version != VERSION {
            let message = format!("unsupported format version {}, expected {VERSION}", file.version);
            self.report(&root.field("version"), message);
        }
        if file.schema.as_ref().is_some_and(|schema| schema.rsplit('/').next() != Some(SCHEMA_FILE_NAME)) {
            self.report(&root.field("$schema"), format!("expected the path to `{SCHEMA_FILE_NAME}`"));
        }
        let is_name_byte =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_/".contains(&byte);
        if !(1..=64).contains(&file.name.len()) || !file.name.bytes().all(is_name_byte) {
            let expected = "a name must have 1 to 64 characters from a-z, 0-9, `-`, `_` and `/`";
            self.report(&root.field("name"), expected.to_owned());
        }
        if file.about.trim().is_empty() {
            self.report(
                &root.field("about"),
                "`about` is empty; describe what the scenario tests".to_owned(),
            );
        }
        if file.seeds == SeedsMode::Fixed && file.seed.is_none() && !self.field_was_removed(root, "seed") {
            let message = "`\"seeds\": \"fixed\"` requires a `seed`";
            self.report(&root.field("seeds"), message.to_owned());
        }
    }

    fn check_timing(&mut self, file: &ScenarioFile, root: &Path<'_>) {
        let path = root.field("election_timeout");
        let (min, max) = &file.election_timeout;
        self.time(&path.item(0), min, MILLISECOND..=DAY);
        self.time(&path.item(1), max, MILLISECOND..=DAY);
        self.check_ordered(&path, min, max);
        self.time(&root.field("heartbeat"), &file.heartbeat, MILLISECOND..=DAY);
    }

    fn network(&mut self, file: &ScenarioFile, path: &Path<'_>) {
        let network = &file.network;
        self.check_object(path);
        self.distribution(&path.field("latency"), network.latency.as_ref());
        let probabilities =
            [("loss", &network.loss), ("duplicate", &network.duplicate), ("reorder", &network.reorder)];
        for (name, probability) in probabilities {
            self.check_optional(&path.field(name), probability.as_ref());
        }
        self.check_fraction(&path.field("asymmetry"), network.asymmetry.as_ref());
        self.check_each(&network.links, &path.field("links"), Self::link);
    }

    fn clock(&mut self, clock: &Clock, path: &Path<'_>) {
        self.check_object(path);
        self.check_fraction(&path.field("drift"), clock.drift.as_ref());
        if let Some(offset) = &clock.offset {
            self.time(&path.field("offset"), offset, 0..=DAY);
        }
    }

    fn link(&mut self, link: &Link, path: &Path<'_>) {
        for (name, nodes) in [("from", link.from), ("to", link.to)] {
            self.check_nodes_exist(&path.field(name), nodes.map_or(0, |nodes| nodes.0));
        }
        self.distribution(&path.field("latency"), link.latency.as_ref());
        for (name, probability) in
            [("loss", &link.loss), ("duplicate", &link.duplicate), ("reorder", &link.reorder)]
        {
            self.check_optional(&path.field(name), probability.as_ref());
        }
    }

    /// Reports an error if the bitmask contains a node outside the cluster.
    fn check_nodes_exist(&mut self, path: &Path<'_>, nodes: u64) {
        if highest_node(nodes) > self.min_nodes {
            let message =
                format!("there is no n{}: the cluster has {}", highest_node(nodes), self.cluster_size_text());
            self.report(path, message);
        }
    }

    fn cluster_size_text(&self) -> String {
        format!("{} node{}", self.min_nodes, if self.min_nodes == 1 { "" } else { "s" })
    }

    fn check_each<T>(&mut self, list: &[T], path: &Path<'_>, check: impl Fn(&mut Self, &T, &Path<'_>)) {
        for (index, item) in list.iter().enumerate() {
            self.check_object(&path.item(index));
            check(self, item, &path.item(index));
        }
    }

    /// Rejects a list where an object is expected. Serde would accept it as positional fields.
    fn check_object(&mut self, path: &Path<'_>) {
        if let Contents::List(_) = self.tree.locate(&path.steps()).node.contents {
            self.report(path, "expected an object, found a list".to_owned());
        }
    }

    fn report(&mut self, path: &Path<'_>, message: String) {
        let range = self.range_of(path);
        if !self.repairs.is_placeholder(&range) {
            self.problems.push(Problem::new(range, message));
        }
    }

    /// The byte range of the value at `path`, or of its nearest existing ancestor.
    fn range_of(&self, path: &Path<'_>) -> Range<usize> {
        self.tree.locate(&path.steps()).node.range.clone()
    }

    /// Returns true if error recovery removed this field, or a similarly named one, from the object.
    fn field_was_removed(&self, parent: &Path<'_>, name: &str) -> bool {
        self.repairs.field_was_removed(self.range_of(parent).start, name)
    }

    /// Returns true if error recovery left this field unchanged, whether it is present or absent.
    fn field_is_intact(&self, parent: &Path<'_>, name: &str) -> bool {
        let field = self.tree.locate(&parent.steps()).node.child(PathStep::Field(name));
        match field {
            Some(located) => !self.repairs.affects(&located.node.range),
            None => !self.field_was_removed(parent, name),
        }
    }

    /// Returns true if error recovery neither removed nor inserted anything in this value.
    fn is_intact(&self, path: &Path<'_>) -> bool {
        !self.repairs.affects(&self.range_of(path))
    }

    /// The byte range of a substring, or of the whole string if escapes have shifted its offsets.
    fn range_in_string(&self, path: &Path<'_>, offset: usize, width: usize) -> Range<usize> {
        let string_range = self.range_of(path);
        if self.text[string_range.clone()].contains('\\') {
            return string_range;
        }
        let start = string_range.start + 1 + offset;
        start..start + width
    }
}
