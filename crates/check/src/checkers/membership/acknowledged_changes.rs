//! An acknowledged membership change is committed, and stays durable on a quorum (thesis §4.1).

use crate::checkers::commit_durability::durable_holders;
use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::membership::Membership;
use crate::property::Property;
use crate::state::commits::Commits;
use crate::state::logs::Log;
use crate::state::quorums::Quorums;
use crate::types::{At, Index, NodeId};

/// The requested and acknowledged changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct AcknowledgedChanges {
    /// The latest request for each configuration at each node, with the node's lastApplied at that time.
    requests: Vec<(NodeId, Membership, Index)>,
    /// The acknowledgement with the highest index. Its prefix id covers all earlier ones.
    highest: Option<(Index, Evidence)>,
}

/// A configuration entry, and the set of nodes on which it is durable. The default means no entry.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DurableEntry {
    pub(crate) index: Index,
    pub(crate) holders: u64,
}

impl AcknowledgedChanges {
    pub(crate) fn reset(&mut self) {
        self.requests.clear();
        self.highest = None;
    }

    pub(crate) fn on_request(&mut self, node: NodeId, members: Membership, applied: Index) {
        // A retry replaces the earlier request.
        self.take_request(node, members);
        self.requests.push((node, members, applied));
    }

    fn take_request(&mut self, node: NodeId, members: Membership) -> Option<Index> {
        let position = self.requests.iter().position(|request| (request.0, request.1) == (node, members))?;
        Some(self.requests.swap_remove(position).2)
    }

    /// `durable` is the latest entry with this configuration at the moment of the acknowledgement.
    pub(crate) fn on_acknowledge(
        &mut self,
        at: At,
        (members, durable): (Membership, DurableEntry),
        committed: &ConfigHistory<'_>,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        findings.observe(Property::AcknowledgedMeansKept);
        findings.exercise(Check::AcknowledgedChanges);
        // An equal configuration that was superseded before the request does not count.
        let applied = self.take_request(at.node, members).unwrap_or(0);
        let claim = Evidence::new(at, Statement::AcknowledgedMembers { members });
        if let Some((index, _)) = committed.since(applied).find(|config| config.1 == members) {
            // The step may have synced the entry only after it acknowledged the change.
            // The initial configuration (index 0) has no entry that could be lost.
            let is_durable =
                |index| index == 0 || index <= durable.index && quorums.is_any_quorum(durable.holders);
            if !committed.since(applied).any(|config| config.1 == members && is_durable(config.0)) {
                let (disks, nodes) = quorums.tally(if index == durable.index { durable.holders } else { 0 });
                findings.report(Property::AcknowledgedMeansKept, at, || {
                    vec![claim, Evidence::new(at, Statement::DurableOn { index, disks, nodes })]
                });
            }
            // The highest acknowledged entry covers all earlier ones, so only it is rechecked later.
            if index > self.highest.map_or(0, |highest| highest.0) {
                self.highest = Some((index, claim));
            }
            return;
        }
        // The acknowledged configuration is not in the committed log.
        let (index, members) = committed.at(Index::MAX);
        findings.report(Property::AcknowledgedMeansKept, at, || {
            vec![claim, Evidence::new(at, Statement::CommittedMembers { members, index })]
        });
    }

    /// Checks that the latest acknowledged change is still durable on a quorum.
    pub(crate) fn check_durable(
        &self,
        at: At,
        logs: &[Log],
        commits: &Commits,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        let Some((index, claim)) = self.highest else { return };
        let holders = commits.id(index).map_or(0, |id| durable_holders(logs, index, id));
        if !quorums.is_still_durable(holders) {
            let (disks, nodes) = quorums.tally(holders);
            findings.report(Property::AcknowledgedMeansKept, at, || {
                vec![claim, Evidence::new(at, Statement::DurableOn { index, disks, nodes })]
            });
        }
    }
}
