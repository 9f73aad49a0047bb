//! A table by term that stays small even if terms are huge: a sorted vector.
//!
//! Terms usually arrive in increasing order, so most lookups hit the last row. A system that reports a term
//! of 2^63 costs one row, not a table of that size.

use crate::types::Term;

/// One value per term, sorted by term.
#[derive(Clone, Debug)]
pub(crate) struct ByTerm<T>(Vec<(Term, T)>);

impl<T> Default for ByTerm<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> ByTerm<T> {
    /// Removes all rows and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Removes the rows for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(Term, &T) -> bool) {
        self.0.retain(|(term, value)| keep(*term, value));
    }

    /// The row of `term`.
    pub(crate) fn get(&self, term: Term) -> Option<&T> {
        let row = self.position(term).ok()?;
        Some(&self.0[row].1)
    }

    /// The row of `term`. If there is none, it is created with `default`.
    pub(crate) fn get_or_insert_with(&mut self, term: Term, default: impl FnOnce() -> T) -> &mut T {
        let row = self.position(term).unwrap_or_else(|row| {
            self.0.insert(row, (term, default()));
            row
        });
        &mut self.0[row].1
    }

    /// The row of the highest term below `term`.
    pub(crate) fn below(&self, term: Term) -> Option<&(Term, T)> {
        let row = self.position(term).unwrap_or_else(|row| row);
        row.checked_sub(1).map(|row| &self.0[row])
    }

    /// The values of `term` and of all higher terms, in order.
    pub(crate) fn at_least_mut(&mut self, term: Term) -> impl Iterator<Item = &mut T> {
        let row = self.position(term).unwrap_or_else(|row| row);
        self.0[row..].iter_mut().map(|(_, value)| value)
    }

    /// The position of the row of `term`, or the position where it must be inserted.
    #[inline]
    fn position(&self, term: Term) -> Result<usize, usize> {
        match self.0.last() {
            None => Err(0),
            Some(&(last, _)) if last == term => Ok(self.0.len() - 1),
            Some(&(last, _)) if last < term => Err(self.0.len()),
            Some(_) => self.0.binary_search_by_key(&term, |&(term, _)| term),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_stay_sorted_for_any_insertion_order() {
        let mut table = ByTerm::default();
        for term in [5, 1 << 62, 2, 9, 5] {
            table.get_or_insert_with(term, || term * 2);
        }
        assert_eq!(table.get(5), Some(&10));
        assert_eq!(table.get(4), None);
        assert_eq!(table.below(5), Some(&(2, 4)));
        assert_eq!(table.below(6), Some(&(5, 10)));
        assert_eq!(table.below(2), None);
        assert_eq!(table.at_least_mut(6).map(|value| *value).collect::<Vec<_>>(), [18, 1 << 63]);
    }
}
