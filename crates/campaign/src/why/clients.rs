//! Explains the answer that a client got (§8): which node sent it, from which state, and whether that node could know
//! that the state was current.

use crate::recording::Moment;
use crate::recording::tape::arrived;
use crate::why::format::nodes;
use crate::why::slice::{Claim, Slice};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Index, NodeId, Term};
use whitewater_sim::administered::Administered;
use whitewater_sim::scene::Leases;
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
        if let Some((place, asked)) = self.records(0, usize::MAX).find(|(_, record)| is(record, What::Asked))
        {
            let what = self.operation(command);
            self.tell_of(64, place, "", format!("a client asks {} for {command}{what}", asked.node));
        }
    }

    /// The operation of a command as text, with a space before it.
    fn operation(&self, command: Command) -> String {
        let recorded = self.verdict.history.as_ref().and_then(|history| history.get(command));
        recorded.map_or_else(String::new, |recorded| format!(" {}", recorded.operation))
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
        if frame.up && !applied && frame.commit_index < index {
            let text = format!(
                "{node} answers {command}{what} as of [{index}], which is not committed: its commit index is {}",
                frame.commit_index
            );
            self.accuse_at(place, "§5.3", text);
        } else {
            let text = format!("{node} answers {command}{what} as of [{index}]");
            self.tell_of(106, place, "§8", text);
            self.ask(Claim::Committed(node, index, moment));
        }
    }

    /// A node has answered a read from its own state.
    fn read(&mut self, command: Command, place: usize, said: &Record) {
        let (node, index) = (said.node, said.event().log_index());
        let before = self.film.before(place);
        let frame = self.film.frame(node, before);
        let what = self.operation(command);
        let text = format!("{node} answers {command}{what} from its own state as of [{index}]");
        match frame.role {
            Role::Leader => {
                let heard = self.heard(node, frame.term, command, place);
                let text = format!(
                    "{node}, leader of term {}, answers {command}{what} from its own state as of [{index}]",
                    frame.term
                );
                // It may have committed its first entry and answered in one step.
                let has_committed = [before, self.film.end_of(said.step, node)].into_iter().any(|moment| {
                    let commit_index = self.film.frame(node, moment).commit_index;
                    self.film.term_at(node, commit_index, moment) == Some(frame.term)
                });
                if !has_committed {
                    let text = format!("{text}, before it has committed anything in its term");
                    self.accuse_at(place, "§8", text);
                } else if !self.members(node, before, heard).has_quorum(heard) {
                    let whom = match heard & !node.bit() {
                        0 => "nobody".to_owned(),
                        some => format!("nobody but {}", nodes(some)),
                    };
                    let text =
                        format!("{text}; since it was asked, {whom} has confirmed that it still leads");
                    self.unconfirmed(place, frame.term, before, text);
                } else {
                    self.tell_of(106, place, "§8", text);
                }
            }
            Role::Follower | Role::Candidate => {
                self.accuse_at(place, "§8", format!("{text}, although it does not lead"));
            }
        }
        let newer =
            self.leaders(before).into_iter().filter(|(other, term)| *other != node && *term > frame.term);
        newer.for_each(|(other, term)| self.ask(Claim::Led(other, term)));
    }

    /// A leader of this term has answered a read, and no majority had confirmed that it still led. With leases it may do
    /// so as long as there is no newer leader. If there is one, the lease was too long, unless a voter has not waited for
    /// its end, or the clocks have differed by more than leases allow for.
    fn unconfirmed(&mut self, place: usize, term: Term, moment: Moment, text: String) {
        let is_replaced = self.leaders(moment).into_iter().any(|(_, other)| other > term);
        let mut early = self.verdict.early.iter().map(|early| early.finding.property);
        let voted_early = early.any(|property| property == Property::StaysWithLeader);
        let lease = "thesis §6.4.1";
        match self.film.leases() {
            Leases::Off => self.accuse_at(place, "§8", text),
            Leases::Outrun if is_replaced => {
                let text = format!("{text}; clocks differ by more than its lease allows for");
                self.tell_of(106, place, lease, text);
            }
            Leases::Sound if is_replaced && !voted_early => {
                self.accuse_at(place, lease, format!("{text}, and no lease lasts until another node leads"));
            }
            Leases::Sound | Leases::Outrun => {
                self.tell_of(106, place, lease, format!("{text}, but it may have a lease"));
            }
        }
    }

    /// Returns true if a message answers one that its receiver had sent before this position of the trace.
    fn answers_older(&self, arrival: usize, receiver: NodeId, since: usize) -> bool {
        let tape = self.film.tape();
        let sent = tape.sender(arrival).map(|sent| tape.records()[sent]);
        let event = sent.and_then(|sent| tape.event(sent.step));
        let asked =
            event.filter(|(_, event)| event.peer == receiver).and_then(|(place, _)| tape.sender(place));
        asked.is_some_and(|asked| asked < since)
    }

    /// The nodes that have answered a question which a leader has asked in its term since the command last reached it.
    fn heard(&self, node: NodeId, term: Term, command: Command, place: usize) -> u64 {
        let asked = |record: &Record| {
            let same = record.event().is_about(command);
            record.node == node && record.what == What::Requested && same
        };
        let since =
            self.records(0, place + 1).rfind(|(_, record)| asked(record)).map_or(0, |(place, _)| place);
        let answers = self.records(since, place).filter(|(place, record)| {
            let is_other = |kind: Kind| {
                matches!(kind, Kind::Named(_))
                    && kind.name() != "PreVote"
                    && Administered::of(record).is_none()
            };
            let reply =
                arrived(record.what).is_some_and(|kind| kind == Kind::AppendEntriesReply || is_other(kind));
            let counts = record.node == node && reply && Term::from(record.term) == term;
            counts && !self.answers_older(*place, node, since)
        });
        answers.fold(node.bit(), |set, (_, record)| set | record.peer.bit())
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
            self.tell_of(118, place, "§8", format!("{} applies {command} at [{}]", record.node, first.0));
        }
        if let Some((place, record)) = again {
            let (node, from, to) = (record.node, first.0, second.0);
            let text = match changes {
                true => {
                    format!("{node} applies {command} again at [{to}], although it took effect at [{from}]")
                }
                false => format!("{node} answers {command} at [{to}] otherwise than at [{from}]"),
            };
            self.accuse_at(place, "§8", text);
        }
        let put = self.put_at(second.0, command);
        let again = |record: &Record| record.what == What::AskedAgain && is(record);
        if let Some((place, record)) = self.records(0, put).rfind(|(_, record)| again(record)) {
            let text = format!("the client of {command} has heard nothing and asks {} again", record.node);
            self.tell_of(116, place, "§8", text);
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
