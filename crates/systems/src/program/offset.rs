//! Translates the indexes of a program that declares `index_offset` to those of the simulator.

use crate::program::errors::blame;
use crate::program::protocol::{Answer, Effect};
use whitewater_check::types::Index;

/// How far a program's indexes are above the simulator's.
#[derive(Clone, Copy, Debug)]
pub(super) struct Offset(pub(super) Index);

impl Offset {
    /// Subtracts the offset from every index in a response.
    pub(super) fn remove_from(self, answer: &mut Answer<'_>) {
        if self.0 == 0 {
            return;
        }
        answer.effects.iter_mut().for_each(|effect| self.effect(effect));
        if let Some(state) = &mut answer.state {
            self.bounds([&mut state.commit_index, &mut state.last_applied]);
            self.entry("state.log", state.log.as_mut().map(|tail| &mut tail.from));
        }
        self.bounds(answer.progress.iter_mut().flatten().flatten().flatten());
    }

    fn effect(self, effect: &mut Effect<'_>) {
        match effect {
            Effect::Write(record) => {
                self.entry("write", record.from.as_mut());
                self.bounds(record.snapshot.as_mut().map(|snapshot| &mut snapshot.last_index));
            }
            Effect::Send(sent) => {
                self.bounds(sent.acknowledged.iter_mut().chain(&mut sent.commit_index));
                self.bounds([&mut sent.prev_log_index]);
            }
            Effect::Apply(applied) => self.entry("apply", Some(&mut applied.from)),
            Effect::Reply(reply) => self.entry("reply", Some(&mut reply.index)),
            Effect::Restore(snapshot) => self.bounds([&mut snapshot.last_index]),
            Effect::StoreChunk(chunk) => self.bounds([&mut chunk.last_index]),
            // Retained entries are only returned to the program, and may include its placeholders.
            Effect::Retain(_)
            | Effect::Sync
            | Effect::SyncAsync(_)
            | Effect::SetElectionTimer
            | Effect::SetIntervalTimer(_)
            | Effect::SetTimer(_)
            | Effect::CancelTimer(_)
            | Effect::Refuse(_)
            | Effect::Answer(_)
            | Effect::Capture(_)
            | Effect::Keep(_)
            | Effect::SetValue(_)
            | Effect::Halt
            | Effect::Transferred(_)
            | Effect::MembersChanged(_)
            | Effect::ChangeRefused => {}
        }
    }

    /// Translates indexes for which any value up to the offset means "no entry".
    fn bounds<'a>(self, indexes: impl IntoIterator<Item = &'a mut Index>) {
        for index in indexes {
            *index = index.saturating_sub(self.0);
        }
    }

    /// Translates an index that must refer to a real entry.
    fn entry(self, field: &str, index: Option<&mut Index>) {
        let (Self(offset), Some(index)) = (self, index) else { return };
        if *index <= offset {
            blame(format!(
                "`{field}` refers to index {index}, but `index_offset` is {offset}; omit the placeholders"
            ));
        }
        *index -= offset;
    }
}
