//! Turns the evidence for a violated protocol invariant into lines, each at the step where it happened.

use crate::recording::tape::arrived;
use crate::why::format::{end, millis, nodes, occasion, role, shortfall};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::finding::Finding;
use whitewater_check::membership::Membership;
use whitewater_check::property::Property;
use whitewater_check::statement::{Changed, Evidence, Statement};
use whitewater_check::types::{At, Index};
use whitewater_sim::decoded::TraceEvent;

impl Slice<'_> {
    /// Explains a violated invariant, unless its step is already blamed. One that is not the `main` failure is
    /// left out if other steps are blamed and no line mentions its step.
    pub(super) fn invariant(&mut self, finding: &Finding, main: bool) {
        let evidence = self.film.evidence(finding.property);
        // A removed leader should have stepped down when it learned of its removal.
        let at = match evidence {
            [knew, Evidence { says: Statement::Leads { .. }, .. }]
                if finding.property == Property::OnlyVotersLead =>
            {
                knew.at
            }
            _ => finding.at,
        };
        let is_mentioned = self.lines_of(at.step).next().is_some();
        let has_blame = self.has_blame();
        if self.lines_of(at.step).any(|told| told.line.broken) || !main && has_blame && !is_mentioned {
            return;
        }
        if self.feature_violation(finding) {
            return;
        }
        let Some((place, _)) = self.film.tape().event(at.step) else { return };
        let section = finding.property.section();
        // A node alone is responsible for these. Other violations may result from what other nodes did.
        let own = self
            .index_violation(evidence, at)
            .or_else(|| self.election_violation(evidence, at))
            .or_else(|| self.leadership_violation(evidence, at))
            .or_else(|| self.membership_violation(evidence, at));
        if let Some(text) = own {
            self.accuse_at(place, section, text);
        } else if is_mentioned || has_blame || self.told.iter().any(|told| told.topic == Topic::Read) {
            // The verdict states the facts, and other lines give their cause.
        } else if finding.property == Property::PersistBeforeSend {
            self.premature_message(place)
                .into_iter()
                .for_each(|text| self.tell_of(Priority::INVARIANT_VIOLATION, place, section, text));
        } else if let Some(fact) = finding.facts.last().filter(|fact| fact.at.step == at.step) {
            self.tell_of(Priority::INVARIANT_VIOLATION, place, section, fact.text.clone());
        }
    }

    /// Adds a line about an earlier or later step that the evidence names.
    fn context(&mut self, at: At, topic: Topic, text: String) {
        if let Some((place, _)) = self.film.tape().event(at.step) {
            self.tell_of(Priority::VIOLATION_CONTEXT, place, "", (topic, text));
        }
    }

    fn cause(&self, at: At) -> String {
        self.film.tape().event(at.step).map_or_else(String::new, |(_, event)| occasion(event))
    }

    /// The nodes whose messages a node received between two of its steps.
    fn senders_between(&self, from: At, to: At) -> u64 {
        let own = self
            .records(0, usize::MAX)
            .filter(|(_, it)| it.node == to.node && it.time > from.time && it.step < to.step);
        let messages = own.filter(|(_, it)| arrived(it.what).is_some() && it.event().message().is_some());
        messages.fold(0, |set, (_, it)| set | it.peer.bit())
    }

    /// A commitIndex, matchIndex or nextIndex is too low.
    fn index_violation(&self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{CommitIndex, MatchIndex, NextIndex};
        let (node, cause) = (at.node, self.cause(at));
        let text = match (evidence.first()?.says, evidence.last()?.says) {
            (CommitIndex { index: from }, CommitIndex { index }) => {
                format!("{node} lowers commitIndex from {from} to {index}{cause}")
            }
            (MatchIndex { index: from, .. }, MatchIndex { index, peer, .. }) => {
                format!("{node} lowers matchIndex for {peer} from {from} to {index}{cause}")
            }
            (MatchIndex { index: matched, .. }, NextIndex { index, peer, .. }) => {
                format!(
                    "{node} sets nextIndex for {peer} to {index}{cause}, although matchIndex is {matched}"
                )
            }
            _ => return None,
        };
        Some((Topic::Other, text))
    }

    /// A node mishandled a PreVote, or voted while it had a live leader.
    fn election_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{AskedWithLog, Heard, PreVotedSoon, PreVotedWithLog, VotedSoon};
        let (first, last, node) = (evidence.first()?, evidence.last()?, at.node);
        let text = match (first.says, last.says) {
            (_, Statement::Changed(changed)) => format!("{node} {}{}", change(changed), self.cause(at)),
            (AskedWithLog { term: theirs, index: last }, PreVotedWithLog { candidate, term, index }) => {
                self.context(
                    first.at,
                    Topic::Vote,
                    format!("{candidate} requests pre-votes; its log {}", end((last, theirs))),
                );
                format!("{node} grants {candidate} a pre-vote, although its own log {}", end((index, term)))
            }
            (Heard { leader, term }, PreVotedSoon { candidate, after } | VotedSoon { candidate, after }) => {
                self.timed = true;
                self.context(
                    first.at,
                    Topic::Start,
                    format!("{node} hears from {leader}, the leader of term {term}"),
                );
                let vote = if matches!(last.says, VotedSoon { .. }) { "vote" } else { "pre-vote" };
                format!(
                    "{node} grants {candidate} a {vote} {} after hearing from its leader, before \
                 the min election timeout has passed on its clock",
                    millis(after)
                )
            }
            _ => return None,
        };
        Some((Topic::Vote, text))
    }

    /// A leader did not step down, or a leadership transfer broke its rules.
    fn leadership_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{HandsOver, LastHeard, LeadsUnheard, LeadsWithLog, StandsForOldLeader};
        let (first, node) = (evidence.first()?, at.node);
        let text = match (first.says, evidence.last()?.says) {
            (earlier, LeadsUnheard { term, waited, promised, .. }) => {
                self.timed = true;
                self.ask(Claim::Led(node, term));
                let senders = self.senders_between(first.at, at);
                if let LastHeard { peer, .. } = earlier {
                    let last = match senders & peer.bit() {
                        0 => " for the last time",
                        _ => "; its later messages do not count for CheckQuorum",
                    };
                    self.context(first.at, Topic::Other, format!("{node} hears from {peer}{last}"));
                }
                let members = self.film.frame(node, self.film.end_of(at.step, node)).members;
                self.configured.push((node, self.film.end_of(at.step, node)));
                self.all().for_each(|peer| self.down(peer, self.film.end_of(at.step, node)));
                let heard = match senders {
                    0 => "no other node".to_owned(),
                    some if self.is_quorum(Quorum::Read, members, some | node.bit()) => {
                        "no quorum of its followers".to_owned()
                    }
                    some => format!(
                        "only {} (with {node}, {})",
                        nodes(some),
                        shortfall(members, some | node.bit())
                    ),
                };
                format!(
                    "{node} does not step down after hearing from {heard} for {} (limit {}; {members})",
                    millis(waited),
                    millis(promised)
                )
            }
            (LeadsWithLog { term, last }, HandsOver { to, matches }) => {
                self.ask(Claim::Led(node, term));
                let text = format!(
                    "{node} sends TimeoutNow to transfer target {to} before it has caught up \
                 (matchIndex {matches}, last index {last})"
                );
                return Some((Topic::Transfer, text));
            }
            (_, StandsForOldLeader { term, leader, of }) => {
                let text = format!(
                    "{node} starts an election for term {term} on {leader}'s stale TimeoutNow from \
                 term {of}"
                );
                return Some((Topic::Vote, text));
            }
            _ => return None,
        };
        Some((Topic::Other, text))
    }

    /// A node changed the configuration too early, or used the wrong one.
    fn membership_violation(&mut self, evidence: &[Evidence], at: At) -> Option<(Topic, String)> {
        use Statement::{ChangedMembers, HadCommittedOnly, HadNothingOfItsTerm, KnewMembers};
        use Statement::{Leads, ReturnsToMembers, Stood, UsesMembers};
        let (first, last, node) = (evidence.first()?, evidence.last()?, at.node);
        let moment = self.film.end_of(at.step, node);
        let removed = |members: Membership| {
            let status = if members.learners & node.bit() == 0 { "not a member" } else { "a learner" };
            format!("{node} is {status} in its committed configuration ({members})")
        };
        Some(match (first.says, last.says) {
            (ChangedMembers { index, members, .. }, HadCommittedOnly { index: commit }) => {
                let pending = self.configuration(node, index - 1, moment);
                pending.into_iter().for_each(|(index, _)| self.ask(Claim::Holds(node, index, moment)));
                let pending = pending
                    .map_or_else(String::new, |(index, members)| format!(", entry {index} ({members}),"));
                (
                    Topic::Log,
                    format!(
                        "{node} appends entry {index} ({members}) before the previous \
                 configuration{pending} is committed (commitIndex {commit})"
                    ),
                )
            }
            (ChangedMembers { term, index, members }, HadNothingOfItsTerm { .. }) => {
                self.ask(Claim::Led(node, term));
                (
                    Topic::Log,
                    format!(
                        "{node} appends configuration entry {index} ({members}) before committing any \
                 entry in term {term}"
                    ),
                )
            }
            (KnewMembers { members }, Leads { term }) => {
                self.context(last.at, Topic::Other, format!("{node} is still leader of term {term}"));
                (Topic::Other, removed(members) + " but does not step down")
            }
            (KnewMembers { members }, Stood { term }) => {
                self.context(first.at, Topic::Configuration, removed(members));
                self.candidacy(node, term);
                (
                    Topic::Vote,
                    format!(
                        "{node} starts an election for term {term}{}, although it is not a voter",
                        self.cause(at)
                    ),
                )
            }
            (_, UsesMembers { members, .. }) => (Topic::Other, self.absent_configuration(at, members)),
            (_, ReturnsToMembers { members, from, index }) => {
                self.ask(Claim::Holds(node, index, moment));
                let frame = self.film.frame(node, moment);
                let after = self.after_snapshot(at);
                (
                    Topic::Other,
                    format!(
                        "{node} reverts to {members} as {} in term {}{after}, ignoring entry {index} in its \
                 log ({from}; commitIndex {})",
                        role(frame.role),
                        frame.term,
                        frame.commit_index
                    ),
                )
            }
            _ => return None,
        })
    }

    /// A phrase for the snapshot that a step restored or wrote, if any.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events involve a snapshot")]
    fn after_snapshot(&self, at: At) -> String {
        let snapshot = self.film.tape().of_step(at.step).find_map(|(_, record)| match record.event() {
            TraceEvent::Restored { last_index, .. } => Some(("restoring", last_index)),
            TraceEvent::WroteSnapshot { last_index, .. } => Some(("writing", last_index)),
            _ => None,
        });
        snapshot.map(|(verb, index)| format!(" after {verb} a snapshot at index {index}")).unwrap_or_default()
    }

    /// Describes the use of a configuration that is not in the log, and explains how its entry was removed.
    fn absent_configuration(&mut self, at: At, members: Membership) -> String {
        let (node, before) = (at.node, self.film.end_of(at.step, at.node).saturating_sub(1));
        match self.configuration(node, Index::MAX, before).filter(|(_, had)| *had == members) {
            Some((index, _)) => {
                self.ask(Claim::Holds(node, index, before));
                self.ask(Claim::Lost(node, index, before));
                format!("{node} keeps using {members} from the deleted entry {index}")
            }
            None => format!("{node} uses {members}, a configuration that is not in its log"),
        }
    }
}

fn change(changed: Changed) -> String {
    match changed {
        Changed::Term { from, to } => format!("moves from term {from} to term {to}"),
        Changed::Role { from, to } => format!("changes from {} to {}", role(from), role(to)),
        Changed::Log { last } => format!("changes its log (last index {last})"),
        Changed::HardState { term, vote: Some(vote) } => {
            format!("persists term {term} and a vote for {vote}")
        }
        Changed::HardState { term, vote: None } => format!("persists term {term}"),
        Changed::ElectionTimer => "resets its election timer".to_owned(),
    }
}
