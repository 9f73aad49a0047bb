//! The commit rule (§5.4.2): a leader counts replicas only for entries of its own term. Earlier
//! entries are committed indirectly with them.
//!
//! So when a leader's commit index moves, the entry at the new index must be from its term. Two exceptions are
//! safe: the entry was already committed, or every voter has stored it.

use crate::checkers::commit_durability::durable_holders;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::commits::{Commit, CommitStatus};
use crate::state::logs::Log;
use crate::state::observations::ObservedStep;
use crate::state::quorums::Quorums;
use crate::types::{Index, NodeId};

/// Checks a step in which a leader's commit index advanced. `holders_at_commit` returns the nodes that held
/// an entry when the step first relied on its commit.
#[inline]
pub(crate) fn on_step(
    step: &ObservedStep,
    logs: &[Log],
    quorums: &Quorums,
    holders_at_commit: impl FnOnce(Index) -> u64,
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    // The rule only restricts leaders. A follower adopts whatever commit index it is sent.
    let Some(commit) = step.commit.filter(|_| step.is_leader()) else { return };
    findings.observe(Property::CommittedByTheRule);
    let (term, index) = (step.after.term, commit.index);
    // An entry of the leader's own term may always be committed by counting replicas.
    let Some(entry_term) = replica.term(index).filter(|&entry_term| entry_term != term) else { return };
    // Some systems start as leader. The entries in their snapshot were committed earlier.
    if step.before.term == 0 && index <= replica.snapshot().0 {
        return;
    }
    // A copy that became durable only after the step relied on the commit does not count.
    let holders = durable_holders(logs, index, commit.id) & holders_at_commit(index);
    // In both cases no later leader can lack the entry, so figure 8 cannot occur.
    if commit.status == CommitStatus::Known
        || is_on_every_voter(step.at.node, commit, holders, quorums, replica)
    {
        return;
    }
    findings.report(Property::CommittedByTheRule, step.at, || {
        let before = Statement::HadCommitted { index: commit.previous_index };
        let after = Statement::LeaderCommitted { term, index, of: entry_term };
        vec![Evidence::new(step.before_at, before), Evidence::new(step.at, after)]
    });
}

/// Returns true if the entry is durable on every voter. A leader that exposes matchIndex must also
/// know this: otherwise it counted only a majority, and was safe by accident.
#[cold]
fn is_on_every_voter(
    leader: NodeId,
    commit: Commit,
    holders: u64,
    quorums: &Quorums,
    replica: &(impl Observe + ?Sized),
) -> bool {
    let leader_knows =
        |node| node == leader || replica.progress(node).is_none_or(|peer| peer.match_index >= commit.index);
    // The step may also have changed the configuration, so either one counts.
    quorums.around_step(leader).iter().any(|members| {
        let voters = members.voters | members.outgoing;
        let nodes = (0..NodeId::MAX as u8).map(NodeId);
        voters != 0
            && voters & !holders == 0
            && nodes.filter(|node| voters & node.bit() != 0).all(leader_knows)
    })
}
