//! Explains an entry that counts as committed but is not durable on a quorum (§5.3, thesis §10.2.1).
//!
//! A step may reply, apply or announce a commit and only then wait for its fsync. The node's state at the end of that
//! step looks right, or is never seen, so the order of the records in the trace decides.

use crate::recording::tape::sends;
use crate::why::format::message;
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::finding::Finding;
use whitewater_check::observe::Role;
use whitewater_check::statement::{Evidence, Statement};
use whitewater_check::types::{At, Command, Index};
use whitewater_sim::trace::{DiskState, Record, What};

/// The statement that names the entry, with its index and the command whose client got a reply.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these statements name the entry")]
fn relied_on(evidence: &[Evidence]) -> Option<(At, Index, Option<Command>)> {
    evidence.iter().find_map(|one| match one.says {
        Statement::AnsweredAsOf { command, index } => Some((one.at, index, Some(command))),
        Statement::AcknowledgedMembers { .. } => {
            Some((one.at, evidence.iter().find_map(|other| other.says.index())?, None))
        }
        Statement::Committed { index }
        | Statement::CommittedDurably { index }
        | Statement::WasCommitted { index } => Some((one.at, index, None)),
        _ => None,
    })
}

impl Slice<'_> {
    pub(super) fn not_durable(&mut self, finding: &Finding, evidence: &[Evidence]) {
        let Some((at, index, command)) = relied_on(evidence) else { return };
        let moment = self.film.end_of(at.step, at.node);
        command.into_iter().for_each(|command| self.ask(Claim::Answered(command)));
        evidence.iter().for_each(|one| self.too_few_disks(finding, one));
        if self.contest(at.node, index, moment).is_some() {
            self.ask(Claim::Committed(at.node, index, moment));
            let now = self.film.end_of(finding.at.step, finding.at.node);
            self.all().for_each(|node| self.also_lost(node, now));
        }
        self.work();
        self.losing_fault(finding.at, index);
        if !self.has_blame() {
            self.premature_effect(at, index, command);
        }
    }

    /// Adds how many disks have the entry at the time of the finding.
    fn too_few_disks(&mut self, finding: &Finding, one: &Evidence) {
        let (Statement::DurableOn { index, disks, nodes }
        | Statement::DiskReplaced { index, disks, nodes, .. }) = one.says
        else {
            return;
        };
        let at = finding.at;
        let last = self
            .records(0, usize::MAX)
            .rfind(|(_, record)| record.node == at.node && record.time <= at.time && record.step <= at.step);
        if let Some((place, _)) = last {
            let text = format!("entry {index} is durable on {disks} of {nodes} voters");
            self.tell_of(Priority::SYMPTOM, place, "", (Topic::End, text));
        }
    }

    /// Adds the crash or wipe at which the entry was found missing, unless it has a line.
    fn losing_fault(&mut self, at: At, index: Index) {
        let is_fault = |record: &Record| matches!(record.what, What::Crashed | What::Disk(DiskState::Wiped));
        let fault = self
            .records(0, usize::MAX)
            .rfind(|(_, it)| (it.node, it.time) == (at.node, at.time) && is_fault(it));
        match fault
            .filter(|(place, _)| self.told.iter().all(|it| it.place != *place || it.topic == Topic::End))
        {
            Some((place, record)) if record.what == What::Crashed => {
                self.crash(Priority::DISK_LOSS, place, None)
            }
            Some((place, _)) => _ = self.disk_loss(at.node, place, place + 1, &format!("entry {index}")),
            None => {}
        }
    }

    /// Checks the copies that a leader could count when it first relied on the commit of `index` in this step.
    fn premature_effect(&mut self, at: At, index: Index, command: Option<Command>) {
        let (film, node) = (self.film, at.node);
        let Some((began, _)) = film.tape().event(at.step) else { return };
        let Some((place, effect)) = self.first_effect(at.step, index, command) else { return };
        let frame = film.frame(node, film.before(began));
        // A single voter can elect itself in the same step. Other nodes rely on what a leader has told them.
        let is_alone = self.is_quorum(Quorum::Election, frame.members, node.bit());
        if frame.role != Role::Leader && !is_alone {
            return;
        }
        let acks = self.acknowledged_before(node, frame.term, place);
        let acks: Vec<_> = acks.into_iter().filter(|ack| ack.index >= index).collect();
        let log = film.reel(node).memory.whole(film.before(began));
        acks.iter().for_each(|ack| self.backed(node, index, &log, *ack));
        let others = acks.iter().fold(0, |set, ack| set | ack.by.bit());
        let stored = film.stored(node, index, self.landed(node, place));
        let is_durable =
            stored.is_some() && log.get(index as usize - 1).is_none_or(|held| stored == Some(*held));
        let copies = others | if is_durable { node.bit() } else { 0 };
        let moment = film.end_of(at.step, node);
        let members = self.committed_in(node, index, moment, copies);
        let is_count_known =
            is_alone || self.tells_acknowledgements() || !self.has_heard(node, film.after(place));
        if !is_count_known || self.is_quorum(Quorum::Commit, members, copies) {
            return;
        }
        // The blamed line replaces one that only states the effect.
        self.told.retain(|told| told.line.text != effect.1);
        if self.is_quorum(Quorum::Commit, members, copies | node.bit()) {
            let syncs =
                film.tape().of_step(at.step).any(|(later, it)| later > place && it.what == What::Syncing);
            let fsync = if syncs { "; its fsync comes afterwards" } else { "" };
            let (topic, text) = effect;
            self.write_during_fsync(began, index);
            let text = format!("{text} before its own copy of that entry is durable{fsync}");
            self.accuse_at(place, "thesis §10.2.1", (topic, text));
        } else {
            let tally = self.tally(Quorum::Commit, "replicas", (node, moment), members, others | node.bit());
            self.accuse_at(place, "§5.3", (effect.0, format!("{} {tally}", effect.1)));
        }
    }

    /// The reply to `command` in a step or, without one, the step's first use of the commit of `index`.
    fn first_effect(
        &self,
        step: u32,
        index: Index,
        command: Option<Command>,
    ) -> Option<(usize, (Topic, String))> {
        let find =
            |is: &dyn Fn(&Record) -> bool| self.film.tape().of_step(step).find(|(_, record)| is(record));
        if let Some(command) = command {
            let (place, reply) = find(&|it| it.what == What::Replied && it.event().is_about(command))?;
            let text =
                format!("{} replies to {command}{} at index {index}", reply.node, self.operation(command));
            return Some((place, (Topic::Other, text)));
        }
        if let Some((place, it)) = find(&|it| it.what == What::Applied && it.event().log_index() == index) {
            return Some((place, (Topic::Apply, format!("{} applies entry {index}", it.node))));
        }
        let (place, sent) = find(&|it| sends(it, "AppendEntries") || sends(it, "Heartbeat"))?;
        let text = format!("{} announces the commit of entry {index} in its {}", sent.node, message(sent));
        Some((place, (Topic::Commit, text)))
    }
}
