//! Where a text was repaired: what was taken out of it, and what was put in.
//!
//! `check` uses this to know which values it can rely on. All places are bytes of the text as it is now.

use crate::syntax::suggest::nearest;
use std::ops::Range;

/// The places at which a text was repaired.
#[derive(Debug, Default)]
pub(crate) struct Mended {
    taken_out: Vec<TakenOut>,
    put_in: Vec<Range<usize>>,
}

/// An element or a field that was blanked out.
#[derive(Debug)]
struct TakenOut {
    range: Range<usize>,
    /// Where the object or list that contained it begins, if that may lack it now.
    parent: Option<usize>,
    /// The name, if it was a field.
    name: Option<String>,
}

impl Mended {
    /// Notes that an element, or the field with this name, was taken out of the object or list that begins at `parent`.
    pub(crate) fn take_out(&mut self, range: Range<usize>, parent: Option<usize>, name: Option<String>) {
        self.taken_out.push(TakenOut { range, parent, name });
    }

    /// Notes that this text was put in as a stand-in.
    pub(crate) fn put_in(&mut self, range: Range<usize>) {
        self.move_behind(&range);
        self.put_in.push(range);
    }

    /// Moves all places after the start of a text that was put in.
    pub(crate) fn move_behind(&mut self, put_in: &Range<usize>) {
        for gone in &mut self.taken_out {
            moved(&mut gone.range, put_in);
            gone.parent = gone.parent.map(|at| if at >= put_in.start { at + put_in.len() } else { at });
        }
        self.put_in.iter_mut().for_each(|one| moved(one, put_in));
    }

    /// Returns true if something was taken directly out of the object or list that begins there.
    pub(crate) fn lost(&self, parent: usize) -> bool {
        self.taken_out.iter().any(|gone| gone.parent == Some(parent))
    }

    /// Returns true if a field with this name, or with one that is close to it, was taken out there.
    pub(crate) fn gone(&self, parent: usize, name: &str) -> bool {
        let close =
            |gone: &TakenOut| gone.name.as_deref().is_some_and(|gone| nearest(gone, [name]).is_some());
        self.taken_out.iter().any(|gone| gone.parent == Some(parent) && close(gone))
    }

    /// Returns true if these bytes are a stand-in.
    pub(crate) fn stands_in(&self, range: &Range<usize>) -> bool {
        self.put_in.iter().any(|put_in| within(put_in, range))
    }

    /// Returns true if something was taken out of these bytes or put into them, or if they are a stand-in themselves.
    pub(crate) fn touches(&self, range: &Range<usize>) -> bool {
        self.taken_out.iter().any(|gone| within(range, &gone.range))
            || self.put_in.iter().any(|put_in| within(range, put_in) || within(put_in, range))
    }
}

/// Moves a place, because a text was put in before it or inside it.
pub(crate) fn moved(place: &mut Range<usize>, put_in: &Range<usize>) {
    if place.start >= put_in.start {
        place.start += put_in.len();
    }
    if place.end > put_in.start {
        place.end += put_in.len();
    }
}

fn within(outer: &Range<usize>, inner: &Range<usize>) -> bool {
    outer.start <= inner.start && inner.end <= outer.end
}
