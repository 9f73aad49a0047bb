//! The contents of messages, in the types of the system under test.
//!
//! The environment moves envelopes and knows only each message's `MessageInfo`. The message itself
//! is stored here, under its envelope's slot, in reusable memory.

/// The payloads of one system's messages in flight.
#[derive(Debug, Default)]
pub(crate) struct Payloads<M> {
    /// The messages by slot. A message stays after delivery so that its memory is reused. `None` while its receiver
    /// handles it.
    messages: Vec<Option<Box<M>>>,
}

impl<M: Clone + Default> Payloads<M> {
    /// Writes a sent message into its slot, and into its duplicate's slot if it has one.
    #[inline(always)]
    pub(crate) fn store(&mut self, sent: SentSlots, write: impl FnOnce(&mut M)) {
        write(self.slot_mut(sent.slot));
        self.store_duplicate(sent);
    }

    /// Copies a stored message into its duplicate's slot, if it has one.
    #[inline]
    pub(crate) fn store_duplicate(&mut self, SentSlots { slot, duplicate }: SentSlots) {
        if let Some(duplicate) = duplicate {
            self.copy(slot, duplicate);
        }
    }

    #[inline(never)]
    fn copy(&mut self, slot: u32, target_slot: u32) {
        // Take the message out, because two slots cannot be borrowed at once.
        if let Some(message) = self.take(slot) {
            self.slot_mut(target_slot).clone_from(&message);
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
    fn slot_mut(&mut self, slot: u32) -> &mut M {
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

/// The envelope slots of a sent message and of its duplicate, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SentSlots {
    pub slot: u32,
    pub duplicate: Option<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_has_the_same_payload_as_the_original() {
        let mut payloads = Payloads::<Vec<u8>>::default();
        payloads.store(SentSlots { slot: 3, duplicate: Some(1) }, |message| *message = vec![1, 2]);
        payloads.store(SentSlots { slot: 0, duplicate: None }, |message| message.push(7));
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
