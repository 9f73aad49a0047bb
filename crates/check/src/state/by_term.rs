//! A map keyed by term, stored as a sorted vector so that it stays small even if terms are huge.
//!
//! Terms usually arrive in increasing order, so most lookups hit the last element. A system that
//! reports a term of 2^63 adds one element, not an array of that size.

use crate::types::Term;

/// One value per term, sorted by term.
#[derive(Clone, Debug)]
pub(crate) struct TermMap<T>(Vec<(Term, T)>);

impl<T> Default for TermMap<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> TermMap<T> {
    /// Removes all terms and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Removes the terms for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(Term, &T) -> bool) {
        self.0.retain(|(term, value)| keep(*term, value));
    }

    /// The value stored for `term`.
    pub(crate) fn get(&self, term: Term) -> Option<&T> {
        let position = self.find_position(term).ok()?;
        Some(&self.0[position].1)
    }

    /// The value stored for `term`. If there is none, inserts the result of `default` first.
    pub(crate) fn get_or_insert_with(&mut self, term: Term, default: impl FnOnce() -> T) -> &mut T {
        let position = self.find_position(term).unwrap_or_else(|position| {
            self.0.insert(position, (term, default()));
            position
        });
        &mut self.0[position].1
    }

    /// The highest stored term below `term`, with its value.
    pub(crate) fn highest_below(&self, term: Term) -> Option<&(Term, T)> {
        let position = self.find_position(term).unwrap_or_else(|position| position);
        position.checked_sub(1).map(|position| &self.0[position])
    }

    /// The values of `term` and of all higher terms, in order.
    pub(crate) fn values_from_term_mut(&mut self, term: Term) -> impl Iterator<Item = &mut T> {
        let position = self.find_position(term).unwrap_or_else(|position| position);
        self.0[position..].iter_mut().map(|(_, value)| value)
    }

    /// Returns `Ok` with the position of `term`, or `Err` with the position at which to insert it.
    #[inline]
    fn find_position(&self, term: Term) -> Result<usize, usize> {
        match self.0.last() {
            None => Err(0),
            Some(&(last_term, _)) if last_term == term => Ok(self.0.len() - 1),
            Some(&(last_term, _)) if last_term < term => Err(self.0.len()),
            Some(_) => self.0.binary_search_by_key(&term, |&(term, _)| term),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn term_lookups_are_correct_after_out_of_order_inserts() {
        let mut map = TermMap::default();
        for term in [5, 1 << 62, 2, 9, 5] {
            map.get_or_insert_with(term, || term * 2);
        }
        assert_eq!(map.get(5), Some(&10));
        assert_eq!(map.get(4), None);
        assert_eq!(map.highest_below(5), Some(&(2, 4)));
        assert_eq!(map.highest_below(6), Some(&(5, 10)));
        assert_eq!(map.highest_below(2), None);
        assert_eq!(map.values_from_term_mut(6).map(|value| *value).collect::<Vec<_>>(), [18, 1 << 63]);
    }
}
