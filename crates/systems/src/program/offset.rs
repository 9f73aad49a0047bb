//! Translates log indexes for an external program whose log starts at a higher index than the
//! simulator's. Such a program declares the difference as `index_offset`.

use crate::program::errors::fail_step;
use crate::program::protocol::{Answer, Effect};
use whitewater_check::types::Index;

/// The amount by which a program's indexes exceed the simulator's.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexOffset(pub(super) Index);

impl IndexOffset {
    /// Subtracts the offset from every index in a response.
    pub(super) fn subtract_from(self, response: &mut Answer<'_>) {
        if self.0 == 0 {
            return;
        }
        response.effects.iter_mut().for_each(|effect| self.shift_effect(effect));
        if let Some(state) = &mut response.state {
            self.shift_indexes_saturating([&mut state.commit_index, &mut state.last_applied]);
            self.shift_entry_index("state.log", state.log.as_mut().map(|suffix| &mut suffix.from));
        }
        self.shift_indexes_saturating(response.progress.iter_mut().flatten().flatten().flatten());
    }

    fn shift_effect(self, effect: &mut Effect<'_>) {
        match effect {
            Effect::Write(record) => {
                self.shift_entry_index("write", record.from.as_mut());
                self.shift_indexes_saturating(
                    record.snapshot.as_mut().map(|snapshot| &mut snapshot.last_index),
                );
            }
            Effect::Send(sent_message) => {
                self.shift_indexes_saturating(
                    sent_message.acknowledged.iter_mut().chain(&mut sent_message.commit_index),
                );
                self.shift_indexes_saturating([&mut sent_message.prev_log_index]);
                if let Some([index, term]) = &mut sent_message.log_position {
                    // A placeholder may have any term, and stands for the empty log.
                    (*index, *term) = if *index > self.0 { (*index - self.0, *term) } else { (0, 0) };
                }
            }
            Effect::Apply(apply_batch) => self.shift_entry_index("apply", Some(&mut apply_batch.from)),
            Effect::Reply(reply) => self.shift_entry_index("reply", Some(&mut reply.index)),
            Effect::Restore(snapshot) => self.shift_indexes_saturating([&mut snapshot.last_index]),
            Effect::StoreChunk(chunk) => self.shift_indexes_saturating([&mut chunk.last_index]),
            // Do not shift the entries of a `retain` effect. The simulator only stores them and hands
            // them back to the program, so they keep the program's numbering. They may include
            // placeholder entries below the offset.
            Effect::Retain(_)
            | Effect::UpdateRetained(_)
            | Effect::Sync
            | Effect::SyncAsync(_)
            | Effect::SetElectionTimer
            | Effect::SetIntervalTimer(_)
            | Effect::SetTimer(_)
            | Effect::CancelTimer(_)
            | Effect::Refuse(_)
            | Effect::Answer(_)
            | Effect::Capture(_)
            | Effect::CaptureInBackground(_)
            | Effect::SetPayloadSize(_)
            | Effect::Keep(_)
            | Effect::SetValue(_)
            | Effect::Halt
            | Effect::UncaughtError(_)
            | Effect::Transferred(_)
            | Effect::MembersChanged(_)
            | Effect::ChangeRefused => {}
        }
    }

    /// Subtracts the offset from each index. An index at or below the offset becomes 0 ("no entry").
    fn shift_indexes_saturating<'a>(self, indexes: impl IntoIterator<Item = &'a mut Index>) {
        for index in indexes {
            *index = index.saturating_sub(self.0);
        }
    }

    /// Subtracts the offset from the index of a log entry. Fails the step if the index is at or below
    /// the offset, where the program has only placeholder entries.
    fn shift_entry_index(self, field_name: &str, index: Option<&mut Index>) {
        let (Self(offset), Some(index)) = (self, index) else { return };
        if *index <= offset {
            fail_step(format!(
                "`{field_name}` refers to index {index}, but `index_offset` is {offset}; omit the placeholders"
            ));
        }
        *index -= offset;
    }
}
