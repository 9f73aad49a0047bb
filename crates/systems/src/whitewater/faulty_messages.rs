//! How faulty drivers modify incoming and outgoing messages.

use crate::whitewater::Server;
use crate::whitewater::driver::Driver;
use crate::whitewater::effects::{DriverEffects, DriverState};
use whitewater_check::types::{Command, Index, Term};
use whitewater_raft::effects::Effects as NodeEffects;
use whitewater_raft::message::{Body, Extension, Message, Verdict};
use whitewater_raft::types as raft;
use whitewater_sim::effects::Effects;

impl DriverState {
    /// Applies the driver's bug to an incoming message. `current_term` is the receiver's current term. Returns
    /// `None` if the driver has replied to the message itself, bypassing the node.
    pub(super) fn tamper_with_incoming<'m>(
        &mut self,
        (from, mut message): (raft::NodeId, Message<'m, Command>),
        current_term: Term,
        effects: &mut Effects<'_, Server>,
    ) -> Option<Message<'m, Command>> {
        self.faulty_driver_state.inflated_match_index = None;
        match &mut message.body {
            Body::AppendEntries { prev_log_index, entries, .. } => {
                let kept_entry_count = if self.driver == Driver::CountsEntriesInAByte {
                    entries.len() % 256
                } else if self.driver == Driver::TakesAsManyAsItSends {
                    entries.len().min(self.options.entries_per_append)
                } else {
                    entries.len()
                };
                if kept_entry_count < entries.len() {
                    effects.mark_bug_triggered();
                    self.faulty_driver_state.inflated_match_index =
                        Some(*prev_log_index + entries.len() as Index);
                    *entries = &entries[..kept_entry_count];
                }
            }
            &mut Body::Extension(Extension::Heartbeat { round: heartbeat_round })
                if self.driver == Driver::ConfirmsAnybody && !self.options.read_index =>
            {
                if message.term != current_term {
                    effects.mark_bug_triggered();
                }
                let body = Body::Extension(Extension::HeartbeatReply { round: heartbeat_round });
                DriverEffects { driver_state: self, effects }
                    .send(from, Message { term: message.term, body });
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

    /// Applies the driver's bug to an outgoing message. Returns `None` if the message is dropped.
    pub(super) fn tamper_with_outgoing<'m>(
        &mut self,
        to: raft::NodeId,
        mut message: Message<'m, Command>,
        effects: &mut Effects<'_, Server>,
    ) -> Option<Message<'m, Command>> {
        if self.delayed_hard_state.is_some() || self.has_delayed_fsync {
            effects.mark_bug_triggered();
        }
        match &mut message.body {
            Body::AppendEntriesReply(Verdict::Accepted { match_index })
                if self.driver == Driver::AcknowledgesLogEnd
                    && *match_index < self.faulty_driver_state.last_written_index =>
            {
                effects.mark_bug_triggered();
                *match_index = self.faulty_driver_state.last_written_index;
            }
            Body::AppendEntriesReply(Verdict::Accepted { match_index }) => {
                *match_index = self.faulty_driver_state.inflated_match_index.take().unwrap_or(*match_index);
            }
            Body::AppendEntries { .. } if self.driver == Driver::GivesUpOnFollowers => {
                if !self.faulty_driver_state.count_and_allow_send(to) {
                    effects.mark_bug_triggered();
                    return None;
                }
            }
            Body::AppendEntries { entries, .. } if self.driver == Driver::RestampsEntries => {
                if entries.iter().any(|entry| entry.term != message.term) {
                    effects.mark_bug_triggered();
                }
            }
            Body::InstallSnapshot(snapshot) if self.driver == Driver::SendsNewerState => {
                effects.mark_bug_triggered();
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
