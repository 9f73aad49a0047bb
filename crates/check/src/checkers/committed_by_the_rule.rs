//! Committed by the rule (§5.4.2): a leader counts replicas only for entries of its own term. Earlier entries are
//! committed together with them.
//!
//! So when a leader's commit index moves, the entry at the new index must be from its term. Two exceptions are
//! safe: the entry was already committed, or every voter has stored it.

use crate::checkers::commit_durability::holders;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::Observe;
use crate::property::Property;
use crate::state::commits::{Commit, News};
use crate::state::logs::Log;
use crate::state::observations::Seen;
use crate::state::quorums::Quorums;
use crate::types::{Index, NodeId};

/// Judges a step in which a leader's commit index moved. `held_then` gives the nodes that held an entry when the
/// step first relied on its commit.
#[inline]
pub(crate) fn stepped(
    seen: &Seen,
    logs: &[Log],
    quorums: &Quorums,
    held_then: impl FnOnce(Index) -> u64,
    replica: &(impl Observe + ?Sized),
    findings: &mut Findings,
) {
    let Some(commit) = seen.commit.filter(|_| seen.leads()) else { return };
    findings.observe(Property::CommittedByTheRule);
    let (term, index) = (seen.now.term, commit.index);
    let Some(of) = replica.term(index).filter(|&of| of != term) else { return };
    // Some systems lead as soon as they start. What their snapshot covers was committed before.
    if seen.before.term == 0 && index <= replica.snapshot().0 {
        return;
    }
    let holders = holders(logs, index, commit.id) & held_then(index);
    if commit.news == News::Known || is_on_every_voter(seen.at.node, commit, holders, quorums, replica) {
        return;
    }
    findings.report(Property::CommittedByTheRule, seen.at, || {
        let before = Statement::HadCommitted { index: commit.after };
        let now = Statement::LeaderCommitted { term, index, of };
        vec![Evidence::new(seen.before_at, before), Evidence::new(seen.at, now)]
    });
}

/// Returns true if the entry is durable on every voter. A leader that exposes matchIndex must also know this:
/// otherwise it counted a majority and was lucky.
#[cold]
fn is_on_every_voter(
    leader: NodeId,
    commit: Commit,
    holders: u64,
    quorums: &Quorums,
    replica: &(impl Observe + ?Sized),
) -> bool {
    let is_known =
        |node| node == leader || replica.progress(node).is_none_or(|peer| peer.match_index >= commit.index);
    quorums.around_step(leader).iter().any(|members| {
        let voters = members.voters | members.outgoing;
        let nodes = (0..NodeId::MAX as u8).map(NodeId);
        voters != 0 && voters & !holders == 0 && nodes.filter(|node| voters & node.bit() != 0).all(is_known)
    })
}
