//! Records what each step handles and what it changes.
//!
//! These records go into the digest, the trace, the checks and the gauges. The last look at each replica goes into the
//! table `looks`.

use crate::contract_types::{Alarm, HardState, Transferred};
use crate::environment::flight::{Envelope, message_detail};
use crate::environment::{Environment, command_detail};
use crate::node::process::live;
use crate::record::admin_requests::Administered;
use crate::record::trace::{Detail, What};
use whitewater_check::checks::TransferClaim;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageName, Observation, Role};
use whitewater_check::statement::Changed;
use whitewater_check::types::{At, Command, Nanos, NodeId};
use whitewater_scenario::predicate::Aspects;

/// Members that are not joint, as [`Administered::members`] reads them.
fn members_detail(members: Membership) -> Detail {
    Detail { a: members.voters, b: members.learners, ..Detail::default() }
}

/// Time and node, as one word for the digest.
fn whereabouts(at: At) -> u64 {
    at.time << 8 | u64::from(at.node.0)
}

impl Environment {
    /// Begins the next step, in which `node` handles an event.
    #[inline]
    pub(crate) fn begin_step(&mut self, node: NodeId, hears_failure: bool) -> At {
        self.steps += 1;
        if self.steps == self.breakpoint.0 {
            self.hit_breakpoint(node);
        }
        let process = &mut self.processes[node.slot()];
        (process.step, process.hears_failure) = (self.steps, hears_failure);
        At { time: self.now, step: self.steps, node }
    }

    #[cold]
    #[inline(never)]
    fn hit_breakpoint(&self, node: NodeId) {
        (self.breakpoint.1)(At { time: self.now, step: self.steps, node });
    }

    /// Records what a node logs in its current step.
    #[cold]
    pub(crate) fn note_log(&mut self, node: NodeId, text: &str) {
        let (at, record) = (self.at(node), self.trace.records().len().saturating_sub(1));
        self.log.iter_mut().for_each(|log| log.add(at, record, text));
    }

    /// Returns true if the timer that was due at `due` still counts: it was neither set again nor cancelled since.
    /// Clears the timer if so.
    pub(crate) fn runs_out(&mut self, node: NodeId, timer: Alarm, due: Nanos) -> bool {
        let state = self.processes[node.slot()].timer(timer);
        if state.deadline != due {
            return false;
        }
        state.cancel();
        if let (Some(story), Alarm::ELECTION) = (&mut self.story, timer) {
            story.times_out(due, node);
        }
        true
    }

    /// Records that a step handles a message. Returns the sender.
    #[inline(always)]
    pub(crate) fn note_received(&mut self, at: At, slot: u32) -> NodeId {
        let Envelope { from, number, sent_in, ref brief, .. } = self.messages[slot];
        let processes = &self.processes;
        self.gauges.received(brief, (from, at.node), self.now, || live(processes));
        if self.checked {
            self.checks.delivered(at, from, sent_in, brief);
        }
        self.digest.absorb(whereabouts(at), u64::from(number) << 16 | u64::from(from.0) << 8 | 3);
        self.trace.note(at, What::Received(brief.kind), message_detail(from, sent_in, brief));
        if self.contents.are_wanted() {
            let brief = *brief;
            self.keep_message(&brief);
        }
        from
    }

    /// Records that a step handles a timer that has fired.
    pub(crate) fn note_timer(&mut self, at: At, timer: Alarm) {
        let cause = self.processes[at.node.slot()].timer(timer).set_in;
        let (what, a, word) = match timer.id() {
            None if timer == Alarm::ELECTION => (What::ElectionTimeout, 0, 0),
            None => (What::Interval, 0, 1),
            Some(id) => (What::Interval, u64::from(id) + 1, u64::from(id) << 4 | 4),
        };
        self.digest.absorb(whereabouts(at), word);
        self.trace.note(at, what, Detail { cause, a, ..Detail::default() });
    }

    /// Records that a step handles a client's request.
    pub(crate) fn note_request(&mut self, at: At, command: Command) {
        self.digest.absorb(whereabouts(at), command.word());
        self.trace.note(at, What::Requested, command_detail(Some(command), 0));
    }

    /// Records that a step handles the end of an asynchronous sync, which was started in the step `cause`.
    pub(crate) fn note_durable(&mut self, at: At, token: u64, cause: u32) {
        self.digest.absorb(whereabouts(at), token << 4 | 2);
        self.trace.note(at, What::Durable, Detail { cause, a: token, ..Detail::default() });
    }

    /// Records that a step handles a failed write or sync.
    pub(crate) fn note_failure(&mut self, at: At) {
        self.digest.absorb(whereabouts(at), 5);
        self.trace.note(at, What::Failed, Detail::default());
    }

    /// Records that a step handles the news that the node is connected to `peer` again.
    pub(crate) fn note_connected(&mut self, at: At, peer: NodeId) {
        self.digest.absorb(whereabouts(at), u64::from(peer.0) << 4 | 6);
        let kind = MessageName::new("Connected").map_or(Kind::Other, Kind::Named);
        self.trace.note(at, What::Received(kind), Detail { peer, ..Detail::default() });
    }

    /// Records that a step handles the request to hand leadership over to `to`.
    pub(crate) fn note_transfer(&mut self, at: At, to: NodeId) {
        self.digest.absorb(whereabouts(at), u64::from(to.0) << 4 | 7);
        if self.checked {
            self.checks.transfer_requested(at, to);
        }
        self.administered(at, Administered::TransferAsked, Detail { peer: to, ..Detail::default() });
    }

    /// Records that a step handles the request to take a snapshot.
    pub(crate) fn note_snapshot_asked(&mut self, at: At) {
        self.digest.absorb(whereabouts(at), 9);
        self.administered(at, Administered::SnapshotAsked, Detail::default());
    }

    /// Records how a transfer of leadership has ended.
    pub(crate) fn transferred(
        &mut self,
        node: NodeId,
        to: NodeId,
        outcome: Transferred,
        claim: TransferClaim,
    ) {
        let at = self.at(node);
        if self.checked {
            self.checks.transfer_ended(at, to, claim);
        }
        self.digest.absorb(whereabouts(at), (outcome as u64) << 12 | u64::from(to.0) << 4 | 8);
        let detail = Detail { peer: to, ..Detail::default() };
        self.administered(at, Administered::TransferEnded(outcome), detail);
    }

    /// Records that a step handles the request to change the members to those that `command` stands for.
    pub(crate) fn note_change(&mut self, at: At, command: Command) {
        self.digest.absorb(whereabouts(at), command.word());
        let members = Membership::of(command).unwrap_or_default();
        if self.checked {
            self.checks.change_requested(at, members);
        }
        self.administered(at, Administered::ChangeAsked, members_detail(members));
    }

    /// Records how a change of the members has ended; `None` if the node refuses it.
    pub(crate) fn changed(&mut self, node: NodeId, members: Option<Membership>) {
        let at = self.at(node);
        if let Some(members) = members.filter(|_| self.checked) {
            self.checks.change_acknowledged(at, members);
        }
        let outcome = if members.is_some() { Administered::Changed } else { Administered::ChangeRefused };
        self.changed_to = members.or(self.changed_to);
        let word = members.and_then(Membership::to_command).map_or(0, Command::word);
        self.digest.absorb(whereabouts(at), word);
        self.administered(at, outcome, members_detail(members.unwrap_or_default()));
    }

    fn administered(&mut self, at: At, administered: Administered, detail: Detail) {
        self.tally.orders.add(administered);
        self.trace.note(at, administered.what(), detail);
    }

    pub(crate) fn arm_election_timer(&mut self, node: NodeId, look: &Observation) {
        let process = &mut self.processes[node.slot()];
        process.wants_election_timer = false;
        let timeout = process.draw_election_timeout(look.term, look.role, &self.timing);
        self.set_timer(node, Alarm::ELECTION, timeout);
        if self.checks.handles_pre_vote(node) {
            self.checks.changed_in_pre_vote(node, Changed::ElectionTimer);
        }
    }

    /// A node has written a hard state in a step that handles a request for a pre-vote. Tells the checks if it is not
    /// the one that the node had written before.
    #[cold]
    pub(crate) fn wrote_in_pre_vote(&mut self, node: NodeId) {
        if let Some(HardState { term, vote }) = self.processes[node.slot()].disk.new_hard_state() {
            self.checks.changed_in_pre_vote(node, Changed::HardState { term, vote });
        }
    }

    /// Adds the state of a replica after a step to the digest, and what has changed to the trace and the tally. Returns
    /// true if its role or its term has changed.
    #[inline(always)]
    pub(crate) fn saw(&mut self, node: NodeId, look: &Observation) -> bool {
        self.digest.absorb(look.term << 2 | look.role as u64, look.commit_index << 32 ^ look.last_index);
        look.is_news(&self.looks[node.slot()]) && self.saw_change(node, look)
    }

    /// Records what has changed since the last look at the replica. Returns true if that includes its role or its term.
    #[inline(never)]
    fn saw_change(&mut self, node: NodeId, look: &Observation) -> bool {
        let old = std::mem::replace(&mut self.looks[node.slot()], *look);
        self.news |= Aspects::NUMBERS;
        self.entries = self.entries.saturating_add(look.last_index).saturating_sub(old.last_index);
        let detail = Detail { term: look.term, ..Detail::default() };
        let turned = old.role != look.role || old.term != look.term;
        if turned {
            self.note(node, What::Became(look.role), Detail { a: look.last_index, ..detail });
            if old.role != look.role {
                self.news |= Aspects::ROLES;
                self.gauges.became(look.role, self.now);
            }
            if look.role == Role::Leader {
                self.tally.first_leader.get_or_insert(self.now);
                self.tally.last_election = self.now;
                self.tally.inherited = self.tally.inherited.max(look.last_index);
            }
        }
        if let Some(from) = look.changed_from.filter(|&from| from <= old.last_index) {
            self.note(
                node,
                What::Truncated,
                Detail { a: from.saturating_sub(1), b: old.last_index, ..detail },
            );
        }
        if look.commit_index > old.commit_index {
            let detail = Detail { a: old.commit_index, b: look.commit_index, ..detail };
            self.note(node, What::Committed, detail);
        }
        turned
    }
}
