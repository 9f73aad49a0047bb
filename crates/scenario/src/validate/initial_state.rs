//! Validates the initial persisted state: the logs must be reachable by some execution of Raft.

use crate::file::InitialStateSpec;
use crate::file::random_value::MaybeRandom;
use crate::file::target::highest_node;
use crate::syntax::path::Path;
use crate::validate::{Checker, MAX_TERM};
use whitewater_check::types::Term;

/// The maximum number of entries listed in `check_log`.
const MAX_LISTED_ENTRIES: usize = 10_000;

/// The maximum number of current-term entries appended by `entries`.
const MAX_APPENDED_ENTRIES: u64 = 100_000;

impl Checker<'_> {
    pub(super) fn starts(&mut self, starts: &[InitialStateSpec], path: &Path<'_>) {
        let problems_before = self.problems.len();
        let mut listed_nodes = 0;
        for (index, start) in starts.iter().enumerate() {
            let list_path = path;
            let path = path.item(index);
            self.check_object(&path);
            self.check_nodes_exist(&path.field("node"), start.node.0);
            let node = if self.has_node(&path) { start.node.0 } else { 0 };
            if listed_nodes & node != 0 {
                let message = format!("n{} is listed twice in `start`", highest_node(listed_nodes & node));
                self.report(&path.field("node"), message);
            }
            listed_nodes |= node;
            self.check_count(&path.field("term"), &MaybeRandom::Plain(start.term), 1..=MAX_TERM);
            self.check_log(start, &path.field("log"));
            self.check_optional_count(
                &path.field("entries"),
                start.entries.as_ref(),
                0,
                MAX_APPENDED_ENTRIES,
            );
            self.check_log_matching(&starts[..=index], list_path);
        }
        // Which leaders could have been elected depends on all nodes, so check this only if every
        // node's state is valid.
        let all_valid = self.problems.len() == problems_before
            && self.is_intact(path)
            && self.is_intact(&Path::Root.field("nodes"));
        for (index, start) in starts.iter().enumerate().filter(|_| all_valid) {
            self.check_term_has_quorum(starts, start, &path.item(index).field("log"));
        }
    }

    /// §5.2: the leader that wrote an entry was elected in its term, so a majority has seen that term.
    fn check_term_has_quorum(
        &mut self,
        starts: &[InitialStateSpec],
        start: &InitialStateSpec,
        path: &Path<'_>,
    ) {
        let Some(&term) = longest_log(start).last() else { return };
        let reached: u64 =
            starts.iter().filter(|other| other.term >= term).fold(0, |mask, other| mask | other.node.0);
        let (reached, nodes) = (u64::from(reached.count_ones()), self.min_nodes);
        if reached <= nodes / 2 {
            let message = format!(
                "an entry of term {term} requires a leader elected by a majority, but only {reached} of \
                 {nodes} nodes have reached that term; raise `term` on more nodes"
            );
            self.report(path, message);
        }
    }

    fn check_log(&mut self, start: &InitialStateSpec, path: &Path<'_>) {
        if start.log.len() > MAX_LISTED_ENTRIES {
            let message =
                format!("`log` can list at most {MAX_LISTED_ENTRIES} entries, found {}", start.log.len());
            return self.report(path, message);
        }
        let mut previous_term = 1;
        for (index, &term) in start.log.iter().enumerate() {
            if term < previous_term {
                let message = match index {
                    0 => "terms start at 1".to_owned(),
                    _ => format!("terms in a log must not decrease: {term} comes after {previous_term}"),
                };
                return self.report(&path.item(index), message);
            }
            if term > start.term {
                let message =
                    format!("this entry has term {term}, but the node's current term is {}", start.term);
                return self.report(&path.item(index), message);
            }
            previous_term = term;
        }
    }

    /// Log Matching (§5.3): logs that share an entry share all earlier entries. Compares the last of
    /// `starts` with the others.
    fn check_log_matching(&mut self, starts: &[InitialStateSpec], list_path: &Path<'_>) {
        let Some((start, earlier)) = starts.split_last() else { return };
        let last_path = list_path.item(earlier.len());
        let path = last_path.field("log");
        let log = longest_log(start);
        if log.is_empty() || !self.is_intact(&path) {
            return;
        }
        for (index, other) in earlier.iter().enumerate() {
            let other_path = list_path.item(index);
            if let Some((diverged, rejoined)) = find_log_mismatch(&longest_log(other), &log)
                && self.is_intact(&other_path.field("log"))
                && self.has_node(&other_path)
            {
                let (node, term) = (highest_node(other.node.0), log[rejoined]);
                let message = format!(
                    "this log and n{node}'s violate Log Matching: both contain entry {} (term {term}) but \
                     differ at index {}",
                    rejoined + 1,
                    diverged + 1,
                );
                let error_path =
                    if rejoined < start.log.len() { path.item(rejoined) } else { last_path.field("entries") };
                return self.report(&error_path, message);
            }
        }
    }

    /// Returns true if the `node` field comes from the file and is not a placeholder.
    fn has_node(&self, start: &Path<'_>) -> bool {
        !self.repairs.is_placeholder(&self.range_of(&start.field("node")))
    }
}

/// The longest possible initial log. Any error in a shorter one also appears in this one.
fn longest_log(start: &InitialStateSpec) -> Vec<Term> {
    let max_entries =
        start.entries.as_ref().and_then(MaybeRandom::range).map_or(0, |(_, max_entries)| max_entries);
    start.extended_log(max_entries.min(MAX_APPENDED_ENTRIES))
}

/// The position at which two logs first differ, and the next one at which they agree again.
fn find_log_mismatch(a: &[Term], b: &[Term]) -> Option<(usize, usize)> {
    let mut pairs = a.iter().zip(b);
    let diverged = pairs.position(|(a, b)| a != b)?;
    let rejoined = pairs.position(|(a, b)| a == b)?;
    Some((diverged, diverged + 1 + rejoined))
}
