//! Stores the payloads of in-flight messages, in the message type of the system under test.
//!
//! The environment handles only envelopes and their `MessageInfo`. The payload is stored here under
//! the slot number of its envelope, in memory that is reused for later messages.

/// The payloads of one system's messages in flight.
#[derive(Debug, Default)]
pub(crate) struct Payloads<M> {
    /// The payloads, indexed by envelope slot. A payload stays after delivery, so that its allocation
    /// can be reused. An element is `None` while the receiver is handling the message.
    messages: Vec<Option<Box<M>>>,
}

impl<M: Clone + Default> Payloads<M> {
    /// Writes a sent message's payload into the message's slot. If the network duplicated the message,
    /// also copies the payload into the duplicate's slot.
    #[inline(always)]
    pub(crate) fn store(&mut self, sent_slots: SentSlots, write_payload: impl FnOnce(&mut M)) {
        write_payload(self.slot_mut(sent_slots.slot));
        self.store_duplicate(sent_slots);
    }

    /// If the network duplicated a message, copies the stored payload into the duplicate's slot.
    #[inline]
    pub(crate) fn store_duplicate(&mut self, SentSlots { slot, duplicate_slot }: SentSlots) {
        if let Some(duplicate_slot) = duplicate_slot {
            self.copy_payload(slot, duplicate_slot);
        }
    }

    #[inline(never)]
    fn copy_payload(&mut self, slot: u32, target_slot: u32) {
        // Take the message out, because two slots cannot be borrowed at once.
        if let Some(message) = self.take(slot) {
            self.slot_mut(target_slot).clone_from(&message);
            self.return_to_slot(slot, message);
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

    /// Returns a message obtained from `take` to its slot, so that the allocation is reused.
    #[inline]
    pub(crate) fn return_to_slot(&mut self, slot: u32, message: Box<M>) {
        self.messages[slot as usize] = Some(message);
    }

    #[inline]
    fn slot_mut(&mut self, slot: u32) -> &mut M {
        if slot as usize >= self.messages.len() {
            self.grow_to_include(slot);
        }
        self.messages[slot as usize].get_or_insert_default()
    }

    #[cold]
    fn grow_to_include(&mut self, slot: u32) {
        self.messages.resize_with(slot as usize + 1, || None);
    }
}

/// The envelope slots of a sent message and of its duplicate, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SentSlots {
    pub slot: u32,
    pub duplicate_slot: Option<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_has_the_same_payload_as_the_original() {
        let mut payloads = Payloads::<Vec<u8>>::default();
        payloads.store(SentSlots { slot: 3, duplicate_slot: Some(1) }, |message| *message = vec![1, 2]);
        payloads.store(SentSlots { slot: 0, duplicate_slot: None }, |message| message.push(7));
        let take_payload =
            |payloads: &mut Payloads<Vec<u8>>, slot| payloads.take(slot).map(|message| *message);
        assert_eq!(take_payload(&mut payloads, 3), Some(vec![1, 2]));
        assert_eq!(take_payload(&mut payloads, 1), Some(vec![1, 2]));
        assert_eq!(take_payload(&mut payloads, 0), Some(vec![7]));
        assert_eq!(
            (take_payload(&mut payloads, 0), take_payload(&mut payloads, 2), take_payload(&mut payloads, 9)),
            (None, None, None)
        );
    }
}
