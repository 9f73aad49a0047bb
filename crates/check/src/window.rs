//! A vector whose first items can be forgotten, so that a long run needs bounded memory.
//!
//! Forgetting must not weaken a check, so a forgotten item never reads as absent. Reading one unwinds with
//! [`ForgottenHistory`], and the simulator repeats the run without forgetting. A run that ends has therefore read
//! exactly what it would have read from the whole history.

/// The payload with which a run unwinds when it needs something that was forgotten.
#[derive(Debug)]
pub struct ForgottenHistory;

impl ForgottenHistory {
    /// Abandons the run. Unlike a panic, this does not call the panic hook.
    #[cold]
    #[inline(never)]
    pub fn unwind() -> ! {
        std::panic::resume_unwind(Box::new(Self))
    }
}

/// The items at positions `start..end` of a sequence. The earlier ones are forgotten.
#[derive(Clone, Debug)]
pub struct Window<T> {
    start: u64,
    items: Vec<T>,
}

impl<T> Default for Window<T> {
    fn default() -> Self {
        Self { start: 0, items: Vec::new() }
    }
}

impl<T> Window<T> {
    /// The number of forgotten items, which is the position of the first retained one.
    #[must_use]
    #[inline]
    pub fn start(&self) -> u64 {
        self.start
    }

    /// The number of items, including the forgotten ones.
    #[must_use]
    #[inline]
    pub fn end(&self) -> u64 {
        self.start + self.items.len() as u64
    }

    /// The items that are not forgotten.
    #[must_use]
    #[inline]
    pub fn retained(&self) -> &[T] {
        &self.items
    }

    /// The item at `position`; `None` if the sequence is shorter. Unwinds if the item is forgotten.
    #[must_use]
    #[inline]
    pub fn get(&self, position: u64) -> Option<&T> {
        self.items.get(self.offset_of(position))
    }

    /// Like [`Window::get`].
    #[inline]
    pub fn get_mut(&mut self, position: u64) -> Option<&mut T> {
        let offset = self.offset_of(position);
        self.items.get_mut(offset)
    }

    /// The items at positions `from..to`, which must exist. Unwinds if the first is forgotten.
    #[inline]
    pub(crate) fn slice(&self, from: u64, to: u64) -> &[T] {
        &self.items[self.offset_of(from)..self.offset_of(to)]
    }

    /// Appends an item.
    #[inline]
    pub fn push(&mut self, item: T) {
        self.items.push(item);
    }

    /// Removes the items after `position`. Unwinds if the item at `position` is forgotten.
    #[inline]
    pub(crate) fn truncate_after(&mut self, position: u64) {
        self.items.truncate(self.offset_of(position).saturating_add(1));
    }

    /// Starts a new sequence, and keeps the allocation.
    pub fn clear(&mut self) {
        self.start = 0;
        self.items.clear();
    }

    /// Forgets the items before `position`, which must be within `start..=end`.
    pub fn forget_before(&mut self, position: u64) {
        self.items.drain(..self.offset_of(position));
        // Many windows, such as those of abandoned sessions, never grow again.
        if self.items.len() < self.items.capacity() / 16 {
            self.items.shrink_to_fit();
        }
        self.start = position;
    }

    #[inline]
    fn offset_of(&self, position: u64) -> usize {
        let Some(offset) = position.checked_sub(self.start) else { ForgottenHistory::unwind() };
        usize::try_from(offset).unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::catch_unwind;

    #[test]
    fn forgotten_item_unwinds_instead_of_reading_as_absent() {
        let mut window = Window::default();
        (0..5).for_each(|item| window.push(item));
        window.forget_before(3);
        assert_eq!(
            [3, 4, 5, u64::MAX].map(|position| window.get(position)),
            [Some(&3), Some(&4), None, None]
        );
        assert_eq!((window.end(), window.slice(4, 5)), (5, &[4][..]));
        assert!(catch_unwind(|| window.get(2).copied()).unwrap_err().is::<ForgottenHistory>());
        assert!(catch_unwind(move || window.clone().truncate_after(2)).unwrap_err().is::<ForgottenHistory>());
    }
}
