//! Translates the indexes of a program that declares `index_offset` to those of the simulator.

use crate::program::errors::fail_step;
use crate::program::protocol::{Answer, Effect};
use whitewater_check::types::Index;

/// The amount by which a program's indexes exceed the simulator's.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexOffset(pub(super) Index);

impl IndexOffset {
    /// Subtracts the offset from every index in a response.
    pub(super) fn remove_from(self, response: &mut Answer<'_>) {
        if self.0 == 0 {
            return;
        }
        response.effects.iter_mut().for_each(|effect| self.shift_effect(effect));
        if let Some(state) = &mut response.state {
            self.shift_bounds([&mut state.commit_index, &mut state.last_applied]);
            self.shift_entry_index("state.log", state.log.as_mut().map(|tail| &mut tail.from));
        }
        self.shift_bounds(response.progress.iter_mut().flatten().flatten().flatten());
    }

    fn shift_effect(self, shift_effect: &mut Effect<'_>) {
        match shift_effect {
            Effect::Write(record) => {
                self.shift_entry_index("write", record.from.as_mut());
                self.shift_bounds(record.snapshot.as_mut().map(|snapshot| &mut snapshot.last_index));
            }
            Effect::Send(sent) => {
                self.shift_bounds(sent.acknowledged.iter_mut().chain(&mut sent.commit_index));
                self.shift_bounds([&mut sent.prev_log_index]);
            }
            Effect::Apply(applied) => self.shift_entry_index("apply", Some(&mut applied.from)),
            Effect::Reply(reply) => self.shift_entry_index("reply", Some(&mut reply.index)),
            Effect::Restore(snapshot) => self.shift_bounds([&mut snapshot.last_index]),
            Effect::StoreChunk(chunk) => self.shift_bounds([&mut chunk.last_index]),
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
    fn shift_bounds<'a>(self, indexes: impl IntoIterator<Item = &'a mut Index>) {
        for index in indexes {
            *index = index.saturating_sub(self.0);
        }
    }

    /// Translates an index that must refer to a real entry.
    fn shift_entry_index(self, field: &str, index: Option<&mut Index>) {
        let (Self(offset), Some(index)) = (self, index) else { return };
        if *index <= offset {
            fail_step(format!(
                "`{field}` refers to index {index}, but `index_offset` is {offset}; omit the placeholders"
            ));
        }
        *index -= offset;
    }
}
