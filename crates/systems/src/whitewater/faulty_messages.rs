//! Messages as a driver with a mistake passes them, in and out.

use crate::whitewater::Server;
use crate::whitewater::driver::Driver;
use crate::whitewater::effects::{DriverState, Out};
use whitewater_check::types::{Command, Index, Term};
use whitewater_raft::effects::Effects as Sink;
use whitewater_raft::message::{Body, Extension, Message, Verdict};
use whitewater_raft::types as raft;
use whitewater_sim::effects::Effects;

impl DriverState {
    /// The message as a driver with a mistake hands it to the node, which is in `term`; `None` if the driver has answered it.
    pub(super) fn lets_in<'m>(
        &mut self,
        (from, mut message): (raft::NodeId, Message<'m, Command>),
        term: Term,
        effects: &mut Effects<'_, Server>,
    ) -> Option<Message<'m, Command>> {
        self.notes.claimed = None;
        match &mut message.body {
            Body::AppendEntries { prev_log_index, entries, .. } => {
                let taken = if self.driver == Driver::CountsEntriesInAByte {
                    entries.len() % 256
                } else if self.driver == Driver::TakesAsManyAsItSends {
                    entries.len().min(self.options.entries_per_append)
                } else {
                    entries.len()
                };
                if taken < entries.len() {
                    effects.mistaken();
                    self.notes.claimed = Some(*prev_log_index + entries.len() as Index);
                    *entries = &entries[..taken];
                }
            }
            &mut Body::Extension(Extension::Heartbeat { round })
                if self.driver == Driver::ConfirmsAnybody && !self.options.read_index =>
            {
                if message.term != term {
                    effects.mistaken();
                }
                let body = Body::Extension(Extension::HeartbeatReply { round });
                Out { desk: self, effects }.send(from, Message { term: message.term, body });
                return None;
            }
            Body::AppendEntriesReply(_)
            | Body::InstallSnapshot(_)
            | Body::RequestVote { .. }
            | Body::RequestVoteReply { .. }
            | Body::Extension(_) => {}
        }
        Some(message)
    }

    /// The message as a driver with a mistake sends it; `None` if it does not send it.
    pub(super) fn lets_go<'m>(
        &mut self,
        to: raft::NodeId,
        mut message: Message<'m, Command>,
        effects: &mut Effects<'_, Server>,
    ) -> Option<Message<'m, Command>> {
        if self.late.is_some() || self.unsynced {
            effects.mistaken();
        }
        match &mut message.body {
            Body::AppendEntriesReply(Verdict::Accepted { match_index })
                if self.driver == Driver::AcknowledgesLogEnd && *match_index < self.notes.last_written =>
            {
                effects.mistaken();
                *match_index = self.notes.last_written;
            }
            Body::AppendEntriesReply(Verdict::Accepted { match_index }) => {
                *match_index = self.notes.claimed.take().unwrap_or(*match_index);
            }
            Body::AppendEntries { .. } if self.driver == Driver::GivesUpOnFollowers => {
                if !self.notes.hopes_for(to) {
                    effects.mistaken();
                    return None;
                }
            }
            Body::AppendEntries { entries, .. } if self.driver == Driver::RestampsEntries => {
                if entries.iter().any(|entry| entry.term != message.term) {
                    effects.mistaken();
                }
            }
            Body::InstallSnapshot(snapshot) if self.driver == Driver::SendsNewerState => {
                effects.mistaken();
                snapshot.state = effects.capture().0;
            }
            Body::AppendEntries { .. }
            | Body::AppendEntriesReply(_)
            | Body::InstallSnapshot(_)
            | Body::RequestVote { .. }
            | Body::RequestVoteReply { .. }
            | Body::Extension(_) => {}
        }
        Some(message)
    }
}
