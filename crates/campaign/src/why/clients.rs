//! Explains the answer that a client got (§8): which node sent it, from which state, and whether that node could know
//! that the state was current.

use crate::why::priority::Priority;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_sim::trace::{Record, What};

impl Slice<'_> {
    pub(super) fn answered(&mut self, command: Command) {
        let is = |record: &Record, what: What| record.what == what && record.event().is_about(command);
        let answered = self.records(0, usize::MAX).find(|(_, record)| is(record, What::Answered));
        let until = answered.map_or(usize::MAX, |(place, _)| place);
        let by = |record: &Record| answered.is_none_or(|(_, answered)| answered.node == record.node);
        // A client accepts the first answer that reaches it.
        let lost = |place: usize| {
            let next = self.records(place + 1, place + 2).next();
            next.is_some_and(|(_, record)| is(record, What::AnswerLost))
        };
        let mut said = self.records(0, until).filter(|(_, record)| is(record, What::Replied) && by(record));
        let said = said.find(|(place, _)| !lost(*place));
        if let Some((place, said)) = said {
            self.said(command, place, said);
        }
    }

    /// The operation of a command as text, with a space before it.
    pub(super) fn operation(&self, command: Command) -> String {
        let recorded = self.verdict.history.as_ref().and_then(|history| history.get(command));
        recorded.map_or_else(String::new, |recorded| format!(" ({})", recorded.operation))
    }

    /// A node has answered a client.
    fn said(&mut self, command: Command, place: usize, said: &Record) {
        let (node, index) = (said.node, said.event().log_index());
        let moment = self.film.end_of(said.step, node);
        let frame = self.film.frame(node, moment);
        let what = self.operation(command);
        let recorded = self.verdict.history.as_ref().and_then(|history| history.get(command));
        let read_at = recorded.and_then(|recorded| recorded.answer).and_then(|answer| answer.read_at);
        if read_at.is_some() {
            return self.read(command, place, said);
        }
        let applied = self.records(0, place).any(|(_, record)| {
            let same = record.event().request() == said.event().request();
            record.node == node && record.what == What::Applied && same && record.event().log_index() <= index
        });
        // The commit index is known only at the end of a step.
        let has_ended = self.film.moments()[moment].ended == Some((said.step, node));
        if has_ended && frame.up && !applied && frame.commit_index < index {
            let text = format!(
                "{node} replies to {command}{what} before entry {index} is committed (commitIndex {})",
                frame.commit_index
            );
            self.accuse_at(place, "§5.3", text);
            self.ask(Claim::Holds(node, index, moment));
        } else {
            let text = format!("{node} replies to {command}{what} at index {index}");
            self.tell_of(Priority::CLIENT_REPLY, place, "§8", text);
            self.ask(Claim::Committed(node, index, moment));
        }
    }

    /// A command is in the log twice: explains which nodes applied it, and that its client had sent it again. `changes`
    /// says whether the second time changed the state or only the answer.
    pub(super) fn twice(
        &mut self,
        command: Command,
        first: (Index, NodeId),
        second: (Index, NodeId),
        changes: bool,
    ) {
        let is = |record: &Record| record.event().is_about(command);
        let applied = |record: &Record, (index, node): (Index, NodeId)| {
            record.what == What::Applied
                && is(record)
                && (record.event().log_index(), record.node) == (index, node)
        };
        let once = self.records(0, usize::MAX).find(|(_, record)| applied(record, first));
        // The node may have applied the same entry in an earlier life, which is correct.
        let again = self.records(0, usize::MAX).rfind(|(_, record)| applied(record, second));
        if let Some((place, record)) = once {
            self.tell_of(
                Priority::VIOLATION_CONTEXT,
                place,
                "§8",
                (Topic::Apply, format!("{} applies {command} at index {}", record.node, first.0)),
            );
        }
        if let Some((place, record)) = again {
            let (node, from, to) = (record.node, first.0, second.0);
            let text = match changes {
                true => {
                    format!("{node} applies {command} again at index {to}, after index {from}")
                }
                false => format!(
                    "{node} returns a different result for {command} at index {to} than at index {from}"
                ),
            };
            self.accuse_at(place, "§8", (Topic::Apply, text));
            // A snapshot must carry the session, and a clock must not expire it.
            self.timed = true;
            let start = self.last_record(node, What::Started, 0, place).unwrap_or(0);
            let restored = self.restored_before(node, start, place);
            if restored >= from {
                self.ask(Claim::Restored(node, restored, self.film.after(place)));
            }
        }
        let put = self.put_at(second.0, command);
        let again = |record: &Record| record.what == What::AskedAgain && is(record);
        if let Some((place, record)) = self.records(0, put).rfind(|(_, record)| again(record)) {
            let text = format!("the client retries {command} at {}", record.node);
            self.tell_of(Priority::CLIENT_RETRY, place, "§8", text);
        }
    }

    /// The length of the trace at the moment when a log first held a command at an index.
    fn put_at(&self, index: Index, command: Command) -> usize {
        let put = |node: NodeId| {
            let changes = self.film.reel(node).memory.changes.iter();
            let mut own = changes.filter(|change| change.from <= index);
            let held = own.find(|change| {
                let entry = change.entries.get((index - change.from) as usize);
                entry.is_some_and(|entry| entry.command == Some(command))
            });
            held.map(|change| self.film.noted(change.moment))
        };
        self.all().filter_map(put).min().unwrap_or(usize::MAX)
    }
}
