//! Leader Completeness (§5.4): a leader holds every entry that was committed in an earlier term.
//!
//! Each commit is stored under the current term of the node that first showed it. A new leader is compared with the
//! commits of lower terms. A commit that is stored later under a lower term is compared with the leaders of higher
//! terms.
//!
//! One maximum over all terms would be wrong. A candidate of term 5 may be paused while term 6 commits entries. If it
//! then receives its votes, it leads term 5, and it correctly does not have those entries.
//!
//! An id stands for a whole prefix, so the highest commit of the lower terms covers all of them.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::by_term::ByTerm;
use crate::state::commits::{Commit, News};
use crate::state::logs::Log;
use crate::state::observations::{Nodes, Seen};
use crate::state::prefix_ids::Id;
use crate::types::{At, Index, Term};

/// The largest number of contradicting commits that are stored. A single one already means that the cluster is broken.
const STRAYS_MAX: usize = 64;

/// The committed prefixes, by term.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderCompleteness {
    /// For each term, the highest commit of this term or a lower one. The index never falls from one term to the next.
    committed_by: ByTerm<Filed>,
    /// Commits that contradict the committed log, and so cannot be compared by their index.
    strays: Vec<Filed>,
}

/// A committed prefix.
#[derive(Clone, Copy, Debug)]
struct Filed {
    index: Index,
    id: Id,
    /// The node that first showed the commit, and when.
    at: At,
    /// The term of that node at that time.
    term: Term,
}

impl LeaderCompleteness {
    pub(crate) fn reset(&mut self) {
        self.committed_by.clear();
        self.strays.clear();
    }

    /// Compares a new leader with old commits, and a new commit with the live leaders.
    #[inline]
    pub(crate) fn stepped(&mut self, seen: &Seen, nodes: &Nodes, logs: &[Log], findings: &mut Findings) {
        if seen.elected() {
            self.elected(seen, &logs[seen.at.node.slot()], findings);
        }
        if let Some(commit) = seen.commit {
            self.committed(seen, commit, nodes, logs, findings);
        }
    }

    fn elected(&self, seen: &Seen, log: &Log, findings: &mut Findings) {
        findings.observe(Property::LeaderCompleteness);
        let term = seen.now.term;
        let highest = self.committed_by.below(term).map(|(_, filed)| filed);
        let strays = self.strays.iter().filter(|stray| stray.term < term);
        for filed in highest.into_iter().chain(strays) {
            hold(seen.at, seen.at, term, log, filed, findings);
        }
    }

    fn committed(
        &mut self,
        seen: &Seen,
        commit: Commit,
        nodes: &Nodes,
        logs: &[Log],
        findings: &mut Findings,
    ) {
        let term = seen.now.term;
        let filed = Filed { index: commit.index, id: commit.id, at: seen.at, term };
        match commit.news {
            News::Known => return,
            News::New(_) => self.file(filed),
            News::Stray if self.file_stray(filed) => {}
            News::Stray => return,
        }
        for leader in nodes.leaders_above(term).filter(|&leader| leader != seen.at.node) {
            let last = &nodes.last[leader.slot()];
            let leads = At { node: leader, ..last.at };
            hold(seen.at, leads, last.look.term, &logs[leader.slot()], &filed, findings);
        }
    }

    /// Stores a commit under its term, and under the higher terms whose highest commit is lower.
    fn file(&mut self, filed: Filed) {
        let below = self.committed_by.below(filed.term).map_or(filed, |&(_, below)| below);
        self.committed_by.get_or_insert_with(filed.term, || below);
        for highest in self.committed_by.at_least_mut(filed.term) {
            if highest.index >= filed.index {
                break;
            }
            *highest = filed;
        }
    }

    /// Stores a contradicting commit. Returns false if it was stored before or if the list is full.
    fn file_stray(&mut self, filed: Filed) -> bool {
        let new = self.strays.len() < STRAYS_MAX && self.strays.iter().all(|stray| stray.id != filed.id);
        if new {
            self.strays.push(filed);
        }
        new
    }
}

/// Reports a leader that does not hold the committed prefix. `leads` names the leader, and the time since which it has
/// been in this state.
fn hold(at: At, leads: At, term: Term, log: &Log, filed: &Filed, findings: &mut Findings) {
    let index = filed.index;
    let held = log.memory.id(index);
    if held == Some(filed.id) {
        return;
    }
    findings.report(Property::LeaderCompleteness, at, || {
        vec![
            Evidence::new(filed.at, Statement::CommittedIn { index, term: filed.term }),
            Evidence::new(leads, Statement::LeadsWithout { term, index, other: held.is_some() }),
        ]
    });
}
