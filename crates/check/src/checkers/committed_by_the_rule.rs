//! The commit rule (§5.4.2): a leader counts replicas only for entries of its own term. Earlier
//! entries are committed indirectly with them.
//!
//! So when a leader's commit index moves, the entry at the new index must be from its term. Two exceptions are
//! safe: the entry was already committed, or every voter has stored it.

use crate::checkers::commit_durability::nodes_with_durable_prefix;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::commits::{CommitAdvance, CommitStatus};
use crate::state::logs::TrackedLog;
use crate::state::observations::ObservedStep;
use crate::state::quorums::QuorumTracker;
use crate::types::{Index, NodeId};

/// Checks a step in which a leader's commit index advanced. `durable_nodes_at_commit` returns a bitmask
/// of the nodes on which an entry was durable when the leader first treated the entry as committed.
#[inline(always)]
pub(crate) fn on_step(
    step: &ObservedStep,
    logs: &[TrackedLog],
    quorums: &QuorumTracker,
    durable_nodes_at_commit: impl FnOnce(Index) -> u64,
    replica: &(impl Observe + ?Sized),
    violations: &mut Findings,
) {
    // The rule only restricts leaders. A follower adopts whatever commit index it is sent.
    let Some(commit) = step.commit.filter(|_| step.is_leader()) else { return };
    violations.mark_checked(Property::CommittedByTheRule);
    let (term, index) = (step.after.term, commit.index);
    // An entry of the leader's own term may always be committed by counting replicas.
    let Some(entry_term) = replica.term(index).filter(|&entry_term| entry_term != term) else { return };
    // In some implementations a node starts as leader. The entries in its snapshot were committed
    // earlier.
    if step.before.term == 0 && index <= replica.snapshot().0 {
        return;
    }
    // Ignore copies that became durable only after the leader had treated the entry as committed.
    let durable_nodes =
        nodes_with_durable_prefix(logs, index, commit.prefix_hash) & durable_nodes_at_commit(index);
    // If the entry was already committed or is on every voter, no later leader can lack it, so the
    // scenario in figure 8 of the paper cannot occur.
    if commit.status == CommitStatus::AlreadyCommitted
        || is_on_every_voter(step.at.node, commit, durable_nodes, quorums, replica)
    {
        return;
    }
    violations.report(Property::CommittedByTheRule, step.at, || {
        let previous_commit = Statement::HadCommitted { index: commit.previous_index };
        let new_commit = Statement::LeaderCommitted { term, index, of: entry_term };
        vec![Evidence::new(step.before_state_since, previous_commit), Evidence::new(step.at, new_commit)]
    });
}

/// Returns true if the entry is durable on every voter. If the leader exposes matchIndex, every
/// voter's matchIndex must cover the entry too. Otherwise the leader counted only a majority, and
/// the commit was safe by accident.
#[cold]
fn is_on_every_voter(
    leader: NodeId,
    commit: CommitAdvance,
    durable_nodes: u64,
    quorums: &QuorumTracker,
    replica: &(impl Observe + ?Sized),
) -> bool {
    let match_index_covers =
        |node| node == leader || replica.progress(node).is_none_or(|peer| peer.match_index >= commit.index);
    // The step may have changed the configuration, so accept either the old or the new configuration.
    quorums.configs_around_step(leader).any(|members| {
        let voters = members.voters | members.outgoing;
        let nodes = (0..NodeId::MAX as u8).map(NodeId);
        voters != 0
            && voters & !durable_nodes == 0
            && nodes.filter(|node| voters & node.bit() != 0).all(match_index_covers)
    })
}
