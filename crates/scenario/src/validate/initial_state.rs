//! Validates the initial persisted state: the logs must be reachable by some execution of Raft.

use crate::file::InitialStateSpec;
use crate::file::random_value::MaybeRandom;
use crate::file::target::highest_node_number;
use crate::model::plan::MEMBERS_OPTION;
use crate::syntax::path::JsonPath;
use crate::validate::{MAX_TERM, Validator};
use whitewater_check::types::Term;

/// The maximum number of log entries that the `"log"` field of an initial state may list.
const MAX_LISTED_LOG_ENTRIES: usize = 10_000;

/// The maximum number of current-term log entries that the `"entries"` field of an initial state may
/// append.
const MAX_APPENDED_ENTRIES: u64 = 100_000;

impl Validator<'_> {
    pub(super) fn check_initial_states(&mut self, initial_states: &[InitialStateSpec], path: &JsonPath<'_>) {
        let problem_count_before = self.problems.len();
        let mut seen_node_mask = 0;
        for (index, initial_state) in initial_states.iter().enumerate() {
            let list_path = path;
            let path = path.item(index);
            self.require_object(&path);
            self.check_nodes_exist(&path.field("node"), initial_state.node.0);
            let node_mask = if self.has_node_field(&path) { initial_state.node.0 } else { 0 };
            if seen_node_mask & node_mask != 0 {
                let message = format!(
                    "n{} is listed twice in `start`",
                    highest_node_number(seen_node_mask & node_mask)
                );
                self.report_problem(&path.field("node"), message);
            }
            seen_node_mask |= node_mask;
            self.check_integer(&path.field("term"), &MaybeRandom::Constant(initial_state.term), 1..=MAX_TERM);
            self.check_log(initial_state, &path.field("log"));
            self.check_optional_integer(
                &path.field("entries"),
                initial_state.entries.as_ref(),
                0,
                MAX_APPENDED_ENTRIES,
            );
            self.check_log_matching(&initial_states[..=index], list_path);
        }
        // Whether a leader could have been elected in a term depends on the state of all nodes, so check
        // for a quorum only if every node's initial state is valid.
        let all_valid = self.problems.len() == problem_count_before
            && self.parsed_cleanly(path)
            && self.parsed_cleanly(&JsonPath::Root.field("nodes"));
        for (index, initial_state) in initial_states.iter().enumerate().filter(|_| all_valid) {
            self.check_term_has_quorum(
                initial_states,
                initial_state,
                self.min_node_count,
                &path.item(index).field("log"),
            );
        }
    }

    /// Warns of an entry that the initial voters cannot have written, although all nodes together could.
    pub(super) fn warn_term_without_voters(&mut self, path: &JsonPath<'_>) {
        let file = self.scenario;
        let members = file.system.options().find(|(name, _)| *name == MEMBERS_OPTION);
        let Some((voter_count @ 1.., _)) = members.and_then(|(_, count)| count.possible_range()) else {
            return;
        };
        for (index, state) in file.start.iter().enumerate() {
            self.check_term_has_quorum(
                &file.start,
                state,
                voter_count.min(self.min_node_count),
                &path.item(index),
            );
        }
    }

    /// Checks that a majority of the first `cluster_size` nodes has reached the term of the last log entry. The
    /// leader that wrote that entry must have been elected by a majority in that term (§5.2).
    fn check_term_has_quorum(
        &mut self,
        initial_states: &[InitialStateSpec],
        initial_state: &InitialStateSpec,
        cluster_size: u64,
        path: &JsonPath<'_>,
    ) {
        let Some(&term) = longest_possible_log(initial_state).last() else { return };
        let nodes_at_term_mask: u64 = initial_states
            .iter()
            .filter(|other_state| other_state.term >= term)
            .fold(0, |mask, other_state| mask | other_state.node.0);
        let nodes_at_term = u64::from((nodes_at_term_mask & ((1 << cluster_size.min(63)) - 1)).count_ones());
        if nodes_at_term <= cluster_size / 2 {
            let message = format!(
                "an entry of term {term} requires a leader elected by a majority, but only {nodes_at_term} of \
                 {cluster_size} nodes have reached that term; raise `term` on more nodes"
            );
            self.report_problem(path, message);
        }
    }

    fn check_log(&mut self, initial_state: &InitialStateSpec, path: &JsonPath<'_>) {
        if initial_state.log.len() > MAX_LISTED_LOG_ENTRIES {
            let message = format!(
                "`log` can list at most {MAX_LISTED_LOG_ENTRIES} entries, found {}",
                initial_state.log.len()
            );
            return self.report_problem(path, message);
        }
        let mut previous_term = 1;
        for (index, &term) in initial_state.log.iter().enumerate() {
            if term < previous_term {
                let message = match index {
                    0 => "terms start at 1".to_owned(),
                    _ => format!("terms in a log must not decrease: {term} comes after {previous_term}"),
                };
                return self.report_problem(&path.item(index), message);
            }
            if term > initial_state.term {
                let message = format!(
                    "this entry has term {term}, but the node's current term is {}",
                    initial_state.term
                );
                return self.report_problem(&path.item(index), message);
            }
            previous_term = term;
        }
    }

    /// Checks Log Matching (§5.3) between the last element of `initial_states` and each earlier element: two logs
    /// that share an entry must also share all earlier entries.
    fn check_log_matching(&mut self, initial_states: &[InitialStateSpec], list_path: &JsonPath<'_>) {
        let Some((initial_state, earlier_states)) = initial_states.split_last() else { return };
        let last_path = list_path.item(earlier_states.len());
        let path = last_path.field("log");
        let log = longest_possible_log(initial_state);
        if log.is_empty() || !self.parsed_cleanly(&path) {
            return;
        }
        for (index, other_state) in earlier_states.iter().enumerate() {
            let other_path = list_path.item(index);
            if let Some((first_mismatch, later_equal_position)) =
                find_log_matching_violation(&longest_possible_log(other_state), &log)
                && self.parsed_cleanly(&other_path.field("log"))
                && self.has_node_field(&other_path)
            {
                let (node_number, term) =
                    (highest_node_number(other_state.node.0), log[later_equal_position]);
                let message = format!(
                    "this log and n{node_number}'s violate Log Matching: both contain entry {} (term {term}) but \
                     differ at index {}",
                    later_equal_position + 1,
                    first_mismatch + 1,
                );
                let error_path = if later_equal_position < initial_state.log.len() {
                    path.item(later_equal_position)
                } else {
                    last_path.field("entries")
                };
                return self.report_problem(&error_path, message);
            }
        }
    }

    /// Returns true if the initial state's `"node"` field was written in the file, and is not a
    /// placeholder inserted by error recovery.
    fn has_node_field(&self, state_path: &JsonPath<'_>) -> bool {
        !self.repairs.is_placeholder(&self.byte_range_of(&state_path.field("node")))
    }
}

/// The longest initial log that any seed can produce. Every other possible log is a prefix of this
/// one, so validating this log covers all seeds.
fn longest_possible_log(initial_state: &InitialStateSpec) -> Vec<Term> {
    let max_entries = initial_state
        .entries
        .as_ref()
        .and_then(MaybeRandom::possible_range)
        .map_or(0, |(_, max_entries)| max_entries);
    initial_state.initial_log_terms(max_entries.min(MAX_APPENDED_ENTRIES))
}

/// Finds a Log Matching violation: returns the first 0-based position at which the logs' terms differ,
/// and the first later position at which the terms are equal again.
fn find_log_matching_violation(a: &[Term], b: &[Term]) -> Option<(usize, usize)> {
    let mut term_pairs = a.iter().zip(b);
    let first_mismatch = term_pairs.position(|(a, b)| a != b)?;
    let later_equal_position = term_pairs.position(|(a, b)| a == b)?;
    Some((first_mismatch, first_mismatch + 1 + later_equal_position))
}
