//! Chooses the first claims to explain. They follow from the evidence of the finding, which contradicts itself.

use crate::recording::Moment;
use crate::recording::tape::is_sent;
use crate::why::format::{asked, message, named, occasion};
use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::statement::{Effect, Evidence, Statement};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_sim::trace::{Record, What};
use whitewater_sim::verdict::{Outcome, Settling};

/// How many messages are followed back from a step that has no other explanation.
const CAUSES: usize = 2;

impl Slice<'_> {
    /// Starts with the first finding. Without a finding, starts with what keeps the cluster from making progress, and
    /// with the expectations that were not met.
    pub(super) fn begin(&mut self) {
        if self.film.moments().is_empty() {
            return;
        }
        let verdict = self.verdict;
        match verdict.found().next() {
            Some(finding) => self.begin_with(finding),
            None if verdict.stalled.is_some() => self.stalled(),
            None if verdict.outcome() == Outcome::Unmet => {
                if verdict.settling != Settling::Settled {
                    self.stalled();
                }
                // A step that broke a rule is the better answer.
                if !self.has_blame() {
                    self.unmet_expectations();
                }
            }
            None => {}
        }
    }

    /// Runs after all claims are explained. Adds early findings that no line mentions. If there are fewer than two
    /// lines then, adds the steps that led to the finding.
    pub(super) fn supplement(&mut self) {
        if self.film.moments().is_empty() {
            return;
        }
        let verdict = self.verdict;
        let first = verdict.found().next();
        let until = first.map_or(u64::MAX, |finding| finding.at.time);
        for early in verdict.early.iter().map(|early| &early.finding).filter(|early| early.at.time <= until) {
            self.invariant(early, first == Some(early));
        }
        self.work();
        self.check_configurations();
        self.blame_false_ack();
        if let Some(first) = first.filter(|_| self.told.len() < 2) {
            self.what_it_was_doing(first);
        }
    }

    fn begin_with(&mut self, finding: &Finding) {
        if self.feature_violation(finding) {
            return;
        }
        let evidence = self.film.evidence(finding.property);
        match finding.property {
            Property::LeaderCompleteness => self.incomplete(evidence),
            Property::StateMachineSafety => self.parted(evidence),
            Property::LogMatching => self.mismatched(evidence),
            Property::AcknowledgedMeansKept | Property::CommitDurability => {
                self.not_durable(finding, evidence)
            }
            Property::Linearizability | Property::LogOrder => self.contradicting_answers(evidence),
            Property::ExactlyOnce => self.again(evidence),
            Property::OneVoteATerm | Property::PersistBeforeSend | Property::TermsGoUp => {
                self.promised(finding, evidence)
            }
            Property::Monotonicity => {
                self.commit_falls(finding.at.node, self.film.end_of(finding.at.step, finding.at.node))
            }
            Property::ElectionSafety
            | Property::ElectedByAQuorum
            | Property::LeaderAppendOnly
            | Property::CommittedByTheRule => evidence.iter().for_each(|one| self.follow(one)),
            Property::FreshReads => {
                self.contradicting_answers(evidence);
                evidence.iter().for_each(|one| self.follow(one));
            }
            Property::PreVoteChangesNothing
            | Property::PreVoteByTheRule
            | Property::TransferByTheRule
            | Property::StaysWithLeader
            | Property::OneChangeAtATime
            | Property::ChangeAfterOwnCommit
            | Property::OnlyVotersLead
            | Property::MembersFromLog
            | Property::StepsDownInTime => self.invariant(finding, true),
            Property::Progress => self.stalled(),
            Property::Panicked | Property::Audit => self.what_it_was_doing(finding),
        }
    }

    /// Explains a statement that is a claim by itself.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these statements are claims")]
    fn follow(&mut self, one: &Evidence) {
        let (node, moment) = (one.at.node, self.moment(one));
        match one.says {
            Statement::Leads { term }
            | Statement::GrantedBy { term, .. }
            | Statement::NeedsVotes { term, .. } => self.ask(Claim::Led(node, term)),
            Statement::ChangedOwnLog { from } => {
                self.ask(Claim::Lost(node, from, moment.saturating_sub(1)));
            }
            Statement::LeaderCommitted { index, .. } | Statement::CommittedBefore { index, .. } => {
                self.ask(Claim::Committed(node, index, moment))
            }
            Statement::WritesSnapshot { index } => self.ask(Claim::Wrote(node, index, moment)),
            Statement::RestoresSnapshot { index } => self.ask(Claim::Restored(node, index, moment)),
            _ => {}
        }
    }

    /// The moment at which a statement was true.
    fn moment(&self, one: &Evidence) -> Moment {
        self.film.end_of(one.at.step, one.at.node)
    }

    /// Makes the entry of a node at an index the contested entry: the one that this explanation is about.
    pub(super) fn contest(&mut self, node: NodeId, index: Index, moment: Moment) -> Option<(Index, Entry)> {
        let held = self.film.entry(node, index, moment)?;
        self.contested = Some((index, held));
        self.contested
    }

    /// A leader lacks an entry that another node had committed.
    #[expect(clippy::wildcard_enum_match_arm, reason = "this finding only has these two statements")]
    fn incomplete(&mut self, evidence: &[Evidence]) {
        let mut leader = None;
        for one in evidence {
            let (node, moment) = (one.at.node, self.moment(one));
            match one.says {
                Statement::CommittedIn { index, .. } => {
                    self.contest(node, index, moment);
                    self.ask(Claim::Committed(node, index, moment));
                }
                Statement::LeadsWithout { term, .. } => leader = Some((node, term, moment)),
                _ => {}
            }
        }
        if let Some((node, term, moment)) = leader {
            self.ask(Claim::Led(node, term));
            self.also_lost(node, moment);
        }
    }

    /// If a node does not hold the contested entry, explains how it lost the entry.
    pub(super) fn also_lost(&mut self, node: NodeId, until: Moment) {
        let Some((index, held)) = self.contested else { return };
        let held = Some(held);
        if self.film.entry(node, index, until) != held || self.film.stored(node, index, until) != held {
            self.ask(Claim::Lost(node, index, 0));
        }
    }

    /// Two nodes applied different commands, or a snapshot contains a wrong state.
    fn parted(&mut self, evidence: &[Evidence]) {
        evidence.iter().for_each(|one| self.follow(one));
        let applied = evidence.iter().filter_map(|one| {
            let Statement::Applied { index, .. } = one.says else { return None };
            Some((one.at.node, index, self.moment(one)))
        });
        let applied: Vec<(NodeId, Index, Moment)> = applied.collect();
        self.changed_again(evidence);
        let held = |(node, index, moment): (NodeId, Index, Moment)| self.film.entry(node, index, moment);
        let entries: Vec<Option<Entry>> = applied.iter().copied().map(held).collect();
        let differ = entries.first() != entries.last();
        if let ([Some(_), Some(_)], true) = (&entries[..], differ) {
            let (node, index, moment) = applied[0];
            self.contest(node, index, moment);
        }
        applied.iter().for_each(|(node, index, moment)| self.ask(Claim::Applied(*node, *index, *moment)));
        if let ([a, b], true) = (&applied[..], differ) {
            for (node, index, moment) in [a, b] {
                self.ask(Claim::Committed(*node, *index, *moment));
            }
            self.ask(Claim::Lost(b.0, b.1, 0));
        }
    }

    /// Two nodes applied the same command, but only one of them treated it as new, so its state changed a second time.
    fn changed_again(&mut self, evidence: &[Evidence]) {
        let by = |one: &Evidence, is: fn(Effect) -> bool| {
            let Statement::Applied { index, command: Some(command), then } = one.says else { return None };
            is(then).then_some((one.at.node, index, command))
        };
        let changed = evidence.iter().find_map(|one| by(one, |then| matches!(then, Effect::State(_))));
        let knew = evidence.iter().any(|one| by(one, |then| matches!(then, Effect::SameState(_))).is_some());
        let Some((node, index, command)) = changed.filter(|_| knew) else { return };
        let first = |record: &Record| {
            record.what == What::Applied
                && record.event().is_about(command)
                && record.event().log_index() < index
        };
        if let Some((_, record)) = self.records(0, usize::MAX).find(|(_, record)| first(record)) {
            self.twice(command, (record.event().log_index(), record.node), (index, node), true);
        }
    }

    /// Two logs have the same term at an index but differ before it or there.
    fn mismatched(&mut self, evidence: &[Evidence]) {
        let [a, b] = evidence else { return };
        let Statement::Holds { index, .. } = a.says else { return };
        let at = |one: &Evidence| (one.at.node, self.moment(one));
        let (a, b) = (at(a), at(b));
        let entry = |(node, moment), index| self.film.entry(node, index, moment);
        let differs = |at: &Index| entry(a, *at) != entry(b, *at);
        let same_term =
            |at: &Index| entry(a, *at).map(|held| held.term) == entry(b, *at).map(|held| held.term);
        let mut places = vec![index];
        if let Some(first) = (1..index).find(differs) {
            places.extend([(first..=index).find(same_term).unwrap_or(index), first]);
        }
        let first = places[places.len() - 1];
        if let (Some(theirs), Some(own)) = (entry(a, first), entry(b, first))
            && own != theirs
        {
            let other = if a.0 == b.0 { "its earlier log".to_owned() } else { format!("{}'s", a.0) };
            let text = match first < index {
                true => {
                    format!("{}'s log matches {other} at index {index} but differs at index {first}", b.0)
                }
                false => format!(
                    "{}'s log has {} where {other} has {}",
                    b.0,
                    named(first, own),
                    named(first, theirs)
                ),
            };
            self.tell(Priority::SYMPTOM, b.0, b.1, "§5.3", (Topic::End, text));
        }
        for index in places {
            self.ask(Claim::Holds(b.0, index, b.1));
            self.ask(Claim::Holds(a.0, index, a.1));
        }
    }

    fn contradicting_answers(&mut self, evidence: &[Evidence]) {
        let history = self.verdict.history.as_ref();
        let answered = |command: &Command| {
            let recorded = history.and_then(|history| history.get(*command));
            recorded.is_some_and(|recorded| recorded.answer.is_some())
        };
        let commands = evidence.iter().rev().filter_map(|one| one.says.command()).filter(answered);
        commands.for_each(|command| self.ask(Claim::Answered(command)));
    }

    /// A command took effect at two indexes.
    fn again(&mut self, evidence: &[Evidence]) {
        let [first, last] = evidence else { return };
        let Statement::Applied { index: from, command: Some(command), .. } = first.says else { return };
        let Statement::Applied { index: to, then, .. } = last.says else { return };
        let changes = matches!(then, Effect::ChangedAgain(_));
        self.twice(command, (from, first.at.node), (to, last.at.node), changes);
        self.ask(Claim::Holds(first.at.node, from, self.moment(first)));
        self.ask(Claim::Holds(last.at.node, to, self.moment(last)));
    }

    /// A node went back on its term or its vote.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "among the statements of these findings, only these name a term"
    )]
    fn promised(&mut self, finding: &Finding, evidence: &[Evidence]) {
        let node = finding.at.node;
        let term = |one: &Evidence| match one.says {
            Statement::Voted { term, .. }
            | Statement::DiskHolds { term, .. }
            | Statement::Sent { term, .. } => Some(term),
            _ => None,
        };
        let highest: Option<Term> = evidence.iter().filter_map(term).max();
        highest.into_iter().for_each(|term| self.ask(Claim::Voted(node, term)));
        if finding.property == Property::OneVoteATerm
            && let Some(Statement::DiskHolds { term, .. }) = evidence.last().map(|one| one.says)
        {
            self.withdrawn_vote(node, term, self.film.end_of(finding.at.step, node));
        }
        if finding.property == Property::PersistBeforeSend {
            self.not_stored(finding);
        }
        if finding.property == Property::TermsGoUp {
            let now = self.film.end_of(finding.at.step, node);
            self.falls(node, 0, now);
        }
        let until = self.film.noted(self.film.end_of(finding.at.step, node));
        let crash = self.last_record(node, What::Crashed, 0, until);
        if let Some(crash) = crash.filter(|_| !self.has_blame()) {
            self.crash(Priority::LAST_CRASH, crash, None);
        }
    }

    /// Adds the event that began a step, and the messages that led to it.
    pub(super) fn steps_to(&mut self, step: u32) {
        let tape = self.film.tape();
        let is_told = self.lines_of(step).next().is_some();
        for (place, event) in tape.causes(step).take(if is_told { 1 } else { CAUSES }) {
            let Some(sent) = tape.sender(place).filter(|sent| is_sent(self.record(*sent))) else { break };
            if self.lines_of(event.cause).next().is_none() {
                let cause = tape.event(event.cause).filter(|(place, _)| tape.sender(*place).is_none());
                let cause = cause.map_or_else(String::new, |(_, cause)| occasion(cause));
                self.tell_of(
                    Priority::CAUSAL_MESSAGE,
                    sent,
                    "",
                    (
                        Topic::Network,
                        format!("{} sends {} to {}{cause}", event.peer, message(event), event.node),
                    ),
                );
            }
        }
        let Some((place, event)) = tape.event(step).filter(|_| !is_told || self.told.len() < 2) else {
            return;
        };
        let node = event.node;
        let text = match (asked(event), event.event().request(), event.what) {
            (Some(asked), ..) => format!("{node} is {asked}"),
            (_, Some(request), _) => format!("{node} receives client request {request}"),
            (.., What::Received(_)) => format!("{node} receives {} from {}", message(event), event.peer),
            (.., What::Started) => self.starts(place),
            (.., What::ElectionTimeout) => format!("{node}'s election timer fires"),
            (.., What::Durable) => format!("{node}'s fsync completes"),
            (.., What::Failed) => format!("{node}'s disk write fails"),
            _ => format!("{node}'s timer fires"),
        };
        self.tell_of(Priority::TRIGGER, place, "", (Topic::Start, text));
    }

    /// Describes the event of the step with the finding. Used when there is nothing better to say.
    fn what_it_was_doing(&mut self, finding: &Finding) {
        let node = finding.at.node;
        let moment = self.film.end_of(finding.at.step, node);
        let blamed = self.told.iter().find(|told| told.line.broken).map(|told| told.line.at.step);
        let holds = self
            .film
            .evidence(finding.property)
            .iter()
            .find_map(|one| one.says.index())
            .filter(|_| blamed.is_none());
        let anybody = |index: &Index| self.all().any(|node| self.film.entry(node, *index, moment).is_some());
        if let Some(index) = holds.filter(anybody) {
            let text = format!("the logs contain {}", self.who_holds(index, moment));
            self.tell(Priority::CLUSTER_STATE, node, moment, "", text);
        }
        self.steps_to(blamed.unwrap_or(finding.at.step));
        if let Some((place, _)) = self.film.tape().of_step(finding.at.step).last()
            && !self.goes_on_after_failure(node, place)
        {
            self.starts_ahead(node, place);
        }
    }
}
