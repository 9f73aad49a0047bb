//! The contents of messages, in the types of the system under test.
//!
//! The environment moves envelopes and knows only a brief of each message. The message itself is stored here, under the
//! slot of its envelope, in memory that is reused.

/// The messages of one system that are on their way.
#[derive(Debug, Default)]
pub(crate) struct Payloads<M> {
    /// The messages by slot. A message stays after delivery so that its memory is reused. `None` while its receiver
    /// handles it.
    messages: Vec<Option<Box<M>>>,
}

impl<M: Clone + Default> Payloads<M> {
    /// Writes a message that was sent into its slot, and copies it into the slot of its second copy, if there is one.
    #[inline(always)]
    pub(crate) fn load(&mut self, sent: Sent, write: impl FnOnce(&mut M)) {
        write(self.room(sent.slot));
        self.double(sent);
    }

    /// Copies a stored message into the slot of its second copy, if there is one.
    #[inline]
    pub(crate) fn double(&mut self, Sent { slot, copy }: Sent) {
        if let Some(copy) = copy {
            self.copy(slot, copy);
        }
    }

    #[inline(never)]
    fn copy(&mut self, slot: u32, copy: u32) {
        if let Some(message) = self.take(slot) {
            self.room(copy).clone_from(&message);
            self.put_back(slot, message);
        }
    }

    /// The message in a slot.
    pub(crate) fn get(&self, slot: u32) -> Option<&M> {
        self.messages.get(slot as usize)?.as_deref()
    }

    /// Takes the message out of its slot.
    #[inline]
    pub(crate) fn take(&mut self, slot: u32) -> Option<Box<M>> {
        self.messages.get_mut(slot as usize)?.take()
    }

    /// Puts the message back into its slot, so that its memory is reused.
    #[inline]
    pub(crate) fn put_back(&mut self, slot: u32, message: Box<M>) {
        self.messages[slot as usize] = Some(message);
    }

    #[inline]
    fn room(&mut self, slot: u32) -> &mut M {
        if slot as usize >= self.messages.len() {
            self.grow(slot);
        }
        self.messages[slot as usize].get_or_insert_default()
    }

    #[cold]
    fn grow(&mut self, slot: u32) {
        self.messages.resize_with(slot as usize + 1, || None);
    }
}

/// The slots of a message that was sent: the slot of its envelope, and that of its second copy, if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    pub slot: u32,
    pub copy: Option<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_and_its_copy_say_the_same() {
        let mut payloads = Payloads::<Vec<u8>>::default();
        payloads.load(Sent { slot: 3, copy: Some(1) }, |room| *room = vec![1, 2]);
        payloads.load(Sent { slot: 0, copy: None }, |room| room.push(7));
        let read = |payloads: &mut Payloads<Vec<u8>>, slot| payloads.take(slot).map(|message| *message);
        assert_eq!(read(&mut payloads, 3), Some(vec![1, 2]));
        assert_eq!(read(&mut payloads, 1), Some(vec![1, 2]));
        assert_eq!(read(&mut payloads, 0), Some(vec![7]));
        assert_eq!(
            (read(&mut payloads, 0), read(&mut payloads, 2), read(&mut payloads, 9)),
            (None, None, None)
        );
    }
}
