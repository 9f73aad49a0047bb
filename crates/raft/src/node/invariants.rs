//! The node's own invariants, which debug builds assert at the end of every step that can change them.
//!
//! The invariants follow from the paper's rules alone. No message, stored state or driver event can
//! break them, so a failed assertion is a bug in this crate. Two events have lasting effects on the
//! state, and therefore disable the checks until the node restarts:
//!
//! - The node is given a `Rules` table in which a rule that they rely on is replaced. Planted bugs break the
//!   invariants on purpose.
//! - A leader overwrites a committed entry, so the log may end before the commit index. This takes
//!   a fault outside Raft's model, such as a wiped disk, a forged message or a bug on another node.

use crate::disk::DiskState;
use crate::rules::Rules;
use crate::state::State;
use crate::types::{HardState, Index, Role};

/// Asserts a node's invariants after each step, in debug builds. Keeps the state from the previous
/// check to detect values that decrease. Disabled if the node's rules contain a planted bug.
#[derive(Clone, Debug)]
pub(crate) struct InvariantChecker {
    is_enabled: bool,
    previous: MonotonicState,
}

/// The parts of the node's state that must not regress between steps.
#[derive(Clone, Copy, Debug)]
struct MonotonicState {
    hard_state: HardState,
    role: Role,
    commit_index: Index,
    last_index: Index,
}

impl MonotonicState {
    fn from_state<C>(state: &State<C>) -> Self {
        Self {
            hard_state: state.hard_state(),
            role: state.role,
            commit_index: state.commit_index,
            last_index: state.log.last_index(),
        }
    }
}

impl InvariantChecker {
    pub(crate) fn new<C>(state: &State<C>, rules: &Rules<C>) -> Self {
        Self { is_enabled: uses_paper_rules(rules), previous: MonotonicState::from_state(state) }
    }

    /// Disables the invariant checks if the node's new rules differ from the paper's.
    pub(crate) fn on_rules_replaced<C>(&mut self, rules: &Rules<C>) {
        self.is_enabled = self.is_enabled && uses_paper_rules(rules);
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Disables the invariant checks if a leader overwrites an entry that this node has committed.
    pub(crate) fn on_entries_written(&mut self, from_index: Index, commit_index: Index) {
        self.is_enabled &= from_index > commit_index;
    }

    /// Asserts the invariants at the end of a step.
    pub(crate) fn check<C>(&mut self, state: &State<C>, disk: &DiskState) {
        if self.is_enabled {
            let current = MonotonicState::from_state(state);
            check_monotonicity(self.previous, current);
            check_state(state, disk);
            self.previous = current;
        }
    }
}

/// The rules on which no invariant relies.
const UNRELATED_RULES: &[&str] = &[
    "heard_before",
    "counts_for_reads",
    "round_start",
    "awaits_pre_votes",
    "change_is_complete",
    "retains_entries",
    "peers_after_rollback",
    "snapshot_after_install",
    "may_vote_for",
    "checks_own_log",
    "snapshot_patience",
    "heartbeat_repeats_entries",
    "heartbeat_repeats_chunk",
    "waits_for_entries_in_flight",
    "requires_committed_term",
    "awaits_slow_leader",
    "limits_learner_lag",
    "forgets_silent_leader",
];

/// Returns true if the rules that the invariants rely on are those of the paper, comparing function addresses. One
/// function may have several addresses, but a false mismatch only disables the invariant checks.
fn uses_paper_rules<C>(rules: &Rules<C>) -> bool {
    rules.differing_rules(&Rules::PAPER).all(|rule| UNRELATED_RULES.contains(&rule))
}

fn check_state<C>(state: &State<C>, disk: &DiskState) {
    let State { commit_index, last_applied, .. } = *state;
    let (snapshot_index, last_index) = (state.log.snapshot().last_index, state.log.last_index());
    debug_assert!(
        snapshot_index <= last_applied,
        "snapshot index {snapshot_index} is above last_applied {last_applied}"
    );
    debug_assert!(
        last_applied <= commit_index,
        "last_applied {last_applied} is above commit_index {commit_index}"
    );
    debug_assert!(commit_index <= last_index, "commit_index {commit_index} is above last_index {last_index}");
    debug_assert_eq!(state.hard_state(), disk.hard_state, "the term and vote were not persisted");
    // Only a leader has progress for its peers.
    for (peer, progress) in state.voters.iter().filter_map(|&peer| Some((peer, state.progress(peer)?))) {
        let (match_index, next_index) = (progress.match_index, progress.next_index);
        debug_assert!(
            match_index < next_index,
            "match_index {match_index} of {peer} is not below next_index {next_index}"
        );
        debug_assert!(
            next_index <= last_index + 1,
            "next_index {next_index} of {peer} is beyond the log, which ends at {last_index}"
        );
    }
}

fn check_monotonicity(previous: MonotonicState, current: MonotonicState) {
    let (old_term, term) = (previous.hard_state.current_term, current.hard_state.current_term);
    debug_assert!(old_term <= term, "the term decreased from {old_term} to {term}");
    let (old, new) = (previous.commit_index, current.commit_index);
    debug_assert!(old <= new, "commit_index decreased from {old} to {new}");
    // The remaining checks (a vote never changes, a leader's log never shrinks) hold only within a term.
    if old_term != term {
        return;
    }
    let (old, new) = (previous.hard_state.voted_for, current.hard_state.voted_for);
    debug_assert!(old.is_none() || old == new, "the vote in term {term} changed from {old:?} to {new:?}");
    if previous.role == Role::Leader {
        let (old, new) = (previous.last_index, current.last_index);
        debug_assert!(old <= new, "the leader of term {term} truncated its log from {old} to {new}");
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::effects::{Effects, Reason, Record, Timer};
    use crate::message::{Body, Message};
    use crate::node::Node;
    use crate::types::{Config, Entry, NodeId, Snapshot, Stored, Term};

    const PEER: NodeId = NodeId(1);

    /// A driver that discards every effect.
    struct DiscardEffects;

    impl Effects<()> for DiscardEffects {
        fn write(&mut self, _: Record<'_, ()>) {}
        fn sync(&mut self) {}
        fn sync_async(&mut self, _: Index) {}
        fn send(&mut self, _: NodeId, _: Message<'_, ()>) {}
        fn set_timer(&mut self, _: Timer, _: Reason) {}
        fn cancel_timer(&mut self, _: Timer) {}
        fn apply(&mut self, _: Index, _: &[Entry<()>]) {}
        fn snapshot(&mut self) -> u64 {
            0
        }
        fn restore(&mut self, _: &Snapshot) {}
        fn reply(&mut self, _: Index, (): &()) {}
    }

    /// Sends the node a log of `length` entries of `term`, all committed.
    fn send_committed_log(node: &mut Node<()>, term: Term, length: usize) {
        let entries = &vec![Entry { term, command: None }; length];
        let body = Body::AppendEntries {
            prev_log_index: 0,
            prev_log_term: 0,
            entries,
            leader_commit: length as Index,
        };
        node.receive(PEER, Message { term, body }, &mut DiscardEffects);
    }

    /// A follower in term 1 that has committed 2 entries.
    fn follower(rules: Rules<()>) -> Node<()> {
        let config = Config {
            id: NodeId(0),
            voters: vec![NodeId(0), PEER],
            entries_per_append: 8,
            snapshot_every: 100,
        };
        let mut node = Node::start(config, rules, Stored::default(), &mut DiscardEffects);
        send_committed_log(&mut node, 1, 2);
        node
    }

    /// The leader of term 2, whose no-op at index 3 is not committed.
    fn leader() -> Node<()> {
        let mut node = follower(Rules::PAPER);
        node.election_timeout(&mut DiscardEffects);
        node.receive(
            PEER,
            Message { term: 2, body: Body::RequestVoteReply { granted: true } },
            &mut DiscardEffects,
        );
        assert_eq!(node.role(), Role::Leader);
        node
    }

    /// Applies `corrupt` to the node's state, then runs a no-op step to trigger the invariant checks.
    fn corrupt_and_step(mut node: Node<()>, corrupt: fn(&mut State<()>)) {
        corrupt(&mut node.state);
        node.durable(0, &mut DiscardEffects);
    }

    #[test]
    #[should_panic(expected = "commit_index 3 is above last_index 2")]
    fn commit_index_beyond_the_log_panics() {
        corrupt_and_step(follower(Rules::PAPER), |state| state.commit_index = 3);
    }

    #[test]
    #[should_panic(expected = "the term decreased from 1 to 0")]
    fn decreasing_term_panics() {
        corrupt_and_step(follower(Rules::PAPER), |state| state.current_term = 0);
    }

    #[test]
    #[should_panic(expected = "the leader of term 2 truncated its log from 3 to 2")]
    fn truncated_leader_log_panics() {
        corrupt_and_step(leader(), |state| state.log.truncate(2));
    }

    #[test]
    #[should_panic(expected = "match_index 3 of n2 is not below next_index 3")]
    fn match_index_equal_to_next_index_panics() {
        corrupt_and_step(leader(), |state| state.progress[1].match_index = 3);
    }

    #[test]
    #[should_panic(expected = "last_applied 3 is above commit_index 2")]
    fn invariants_are_checked_when_only_unrelated_rules_differ() {
        let rules =
            Rules { heard_before: |_| true, may_vote_for: |_, _| true, snapshot_patience: 0, ..Rules::PAPER };
        corrupt_and_step(follower(rules), |state| state.last_applied = 3);
    }

    #[test]
    fn invariant_checks_stay_disabled_after_planted_bug_is_removed() {
        let buggy_rules = Rules { commits_by_counting: |_, _| true, ..Rules::PAPER };
        for (initial_rules, later_rules) in [(buggy_rules, Rules::PAPER), (Rules::PAPER, buggy_rules)] {
            let mut node = follower(initial_rules);
            node.set_rules(later_rules);
            node.set_rules(Rules::PAPER);
            corrupt_and_step(node, |state| state.commit_index = 3);
        }
    }

    #[test]
    fn leader_that_overwrites_committed_entries_causes_no_panic() {
        let mut node = follower(Rules::PAPER);
        send_committed_log(&mut node, 2, 1);
        assert_eq!((node.commit_index(), node.log().last_index()), (2, 1));
    }
}
