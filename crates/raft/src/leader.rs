//! The leader (§5.3, §5.4.2): takes requests, replicates its log, and moves the commit index.
//!
//! This code ensures that an entry counts as committed only if every later leader has it.

use crate::effects::{Effects, Reason, Record, Suffix, Timer};
use crate::message::{Body, Message, Verdict};
use crate::node::Node;
use crate::progress::{Mode, Progress};
use crate::quorum;
use crate::types::{Entry, Index, Role};

impl<C: Clone> Node<C> {
    /// §5.2, §8: becomes leader, and knows nothing about the logs of the other nodes. First it appends a no-op: when
    /// this is committed, so are the entries of earlier leaders. It sends heartbeats at once, so that no other node
    /// starts an election.
    pub(crate) fn lead(&mut self, out: &mut impl Effects<C>) {
        self.state.role = Role::Leader;
        self.state.leader = Some(self.state.id);
        self.state.progress.fill(Progress::new(self.state.log.last_index()));
        if self.features.check_quorum {
            self.contact.elected(self.state.voters.len(), self.now);
        }
        self.begin_reads();
        out.cancel_timer(Timer::Election);
        self.append(None, out);
        self.send_now(out);
        out.set_timer(Timer::Heartbeat, Reason::Leading);
    }

    /// Sends every node what it lacks, without waiting for the next heartbeat.
    pub(crate) fn send_now(&mut self, out: &mut impl Effects<C>) {
        let window = self.window;
        self.send_to_all(|progress| Some(window.room(progress)), out);
    }

    /// §5.2: the leader sends a message to every other node. If it streams entries to a node, it repeats those that
    /// were not acknowledged (§5.1). If it still probes a node, the message has no entries, which costs little if the
    /// node is down.
    pub(crate) fn heartbeat(&mut self, out: &mut impl Effects<C>) {
        let window = self.window;
        self.state.progress.iter_mut().for_each(Progress::repeat);
        self.send_to_all(
            |progress| Some(if progress.mode == Mode::Probe { 0 } else { window.room(progress) }),
            out,
        );
        out.set_timer(Timer::Heartbeat, Reason::Leading);
    }

    /// §5.3: appends a request to the log, and sends it at once to the nodes for which it is worth a message. Heartbeats are
    /// only for idle times (§5.2), so if every node was sent something, the heartbeat timer starts again; but not while
    /// reads wait, because their question is repeated with the heartbeat.
    pub(crate) fn propose(&mut self, command: C, out: &mut impl Effects<C>) -> Index {
        let index = self.append(Some(command), out);
        let window = self.window;
        let ready = |progress: &Progress| {
            let room = window.room(progress);
            progress.is_ready(index, room).then_some(room)
        };
        if self.send_to_all(ready, out) && !self.reads.wait() {
            out.set_timer(Timer::Heartbeat, Reason::Leading);
        }
        index
    }

    /// thesis §10.2.1: starts to write the entry. The leader may send it before the write is durable.
    pub(crate) fn append(&mut self, command: Option<C>, out: &mut impl Effects<C>) -> Index {
        let term = self.state.current_term;
        let index = self.state.log.append(Entry { term, command });
        self.write_from(index, out);
        index
    }

    fn write_from(&mut self, from: Index, out: &mut impl Effects<C>) {
        let suffix = Suffix { from, entries: self.state.log.suffix(from) };
        out.write(Record { hard_state: None, snapshot: None, suffix: Some(suffix) });
        out.sync_async(self.state.log.last_index());
        self.disk.awaits();
    }

    /// Calls `limit` for every other node and sends at most as many entries as it returns; `None` sends nothing. Returns
    /// true if every node was sent something.
    fn send_to_all(&mut self, limit: impl Fn(&Progress) -> Option<usize>, out: &mut impl Effects<C>) -> bool {
        let mut left_out = false;
        for slot in 0..self.state.voters.len() {
            if slot == self.own_slot {
                continue;
            }
            match limit(&self.state.progress[slot]) {
                Some(limit) => self.send_entries(slot, limit, out),
                None => left_out = true,
            }
        }
        !left_out
    }

    /// Sends at most `limit` entries from nextIndex on. Sends the snapshot if the log no longer has the entry before
    /// them (§7).
    fn send_entries(&mut self, slot: usize, limit: usize, out: &mut impl Effects<C>) {
        let state = &self.state;
        let prev_log_index = state.progress[slot].prev_log_index().min(state.log.last_index());
        let Some(prev_log_term) = state.log.term_at(prev_log_index) else {
            return self.send_snapshot(slot, out);
        };
        let entries = state.log.slice(prev_log_index + 1, limit);
        let last_sent = prev_log_index + entries.len() as Index;
        let body =
            Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit: state.commit_index };
        out.send(state.voters[slot], Message { term: state.current_term, body });
        self.state.progress[slot].sent(last_sent);
    }

    /// Handles the answer to an AppendEntries or InstallSnapshot.
    pub(crate) fn receive_verdict(
        &mut self,
        slot: usize,
        message: &Message<'_, C>,
        verdict: Verdict,
        out: &mut impl Effects<C>,
    ) {
        if !(self.rules.heeds_answer)(&self.view(self.state.voters[slot], message)) {
            return;
        }
        match verdict {
            Verdict::Accepted { .. } => self.accepted(slot, message, out),
            Verdict::Rejected { prev_log_index, .. } => self.rejected(slot, message, prev_log_index, out),
        }
    }

    /// Figure 2: after a success, updates nextIndex and matchIndex, commits what a quorum holds now, and sends the next
    /// batch if the follower needs more. An index after the end of the leader's log is ignored, because no correct
    /// follower can acknowledge it.
    fn accepted(&mut self, slot: usize, message: &Message<'_, C>, out: &mut impl Effects<C>) {
        let match_index = (self.rules.acknowledged)(&self.view(self.state.voters[slot], message));
        let last_index = self.state.log.last_index();
        if match_index > last_index {
            return;
        }
        if self.state.progress[slot].accept(match_index) {
            self.advance_commit(out);
            let patience = self.feature_rules.snapshot_patience;
            self.pieces.advanced(self.state.voters[slot], match_index, self.state.last_applied, patience);
        }
        let room = self.window.room(&self.state.progress[slot]);
        if self.state.progress[slot].is_ready(last_index, room) {
            self.send_entries(slot, room, out);
        }
        if self.transfer.is_some_and(|transfer| transfer.to == self.state.voters[slot]) {
            self.hand_over(out);
        }
    }

    /// Figure 2: after a rejection, lowers nextIndex and tries again. If the rejection does not lower it, which a
    /// correct follower cannot cause, the leader waits for the next heartbeat.
    fn rejected(
        &mut self,
        slot: usize,
        message: &Message<'_, C>,
        prev_log_index: Index,
        out: &mut impl Effects<C>,
    ) {
        if self.features.recover_wiped {
            self.check_match(slot, prev_log_index, out);
        }
        if !self.state.progress[slot].heeds_rejection(prev_log_index) {
            return;
        }
        let back_up = (self.rules.back_up)(&self.view(self.state.voters[slot], message));
        if let Some(last) = back_up.cut_log_to.filter(|last| *last < self.state.log.last_index()) {
            self.cut_log(last, out);
        }
        if self.state.progress[slot].back_up(back_up.next_index) {
            self.send_entries(slot, self.window.room(&self.state.progress[slot]), out);
        }
    }

    /// Truncates the leader's log if a replaced rule says so. The paper's rules never do (§5.3, Leader Append-Only).
    /// The entries that a snapshot covers stay.
    fn cut_log(&mut self, last: Index, out: &mut impl Effects<C>) {
        let last = last.max(self.state.log.snapshot().last_index);
        self.state.log.truncate(last);
        self.disk.cut(last);
        self.write_from(last + 1, out);
    }

    /// §5.3, §5.4.2: finds the highest index that a quorum holds durably. If the rules let the leader count it, this
    /// index and all before it are committed.
    pub(crate) fn advance_commit(&mut self, out: &mut impl Effects<C>) {
        let own_match_index = (self.rules.own_match_index)(&self.state, self.disk.durable_index);
        self.state.progress[self.own_slot].match_index = own_match_index;
        let held = self.state.progress.iter().map(|progress| progress.match_index);
        let index = if self.all_vote {
            let quorum = (self.rules.commit_quorum)(self.state.voters.len());
            quorum::highest_held(held, quorum, self.state.commit_index)
        } else {
            self.held_by_quorums()
        };
        if index > self.state.commit_index && (self.rules.commits_by_counting)(&self.state, index) {
            self.state.commit_index = index;
            self.apply_committed(out);
            self.answer_reads(out);
        }
    }
}
