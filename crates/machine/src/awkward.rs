//! Values that encodings often get wrong.

use crate::random::{Random, mix};

/// A run uses this many values of each type, so that its commands interact.
const VALUES_PER_RUN: u64 = 4;

/// Related values are neighbours, because a run uses pairs of neighbours.
const TEXTS: [&str; 32] = [
    "",
    " ",
    "a ",
    "a",
    "A",
    "ab",
    "a/b",
    "a/",
    "a:b",
    "a,b",
    "a=b",
    "a b",
    "a\tb",
    "a\nb",
    "a\r\n",
    "a\0b",
    "\"",
    "'",
    "\\",
    "%s",
    "<&>",
    "a.b",
    "null",
    "0",
    "01",
    "1",
    "10",
    "2",
    "\u{e9}",
    "e\u{301}",
    "\u{65e5}\u{672c}",
    "\u{1f30a}",
];

const BYTES: [&[u8]; 12] = [
    b"",
    b"\0",
    b"\0\0",
    b"a\0",
    b"a",
    b"a\n",
    b"\r\n",
    b"\x7f",
    b"\x80",
    b"\xff",
    b"\xff\xff\xff\xff",
    b"\xc3(",
];

const INTEGERS: [i64; 16] = [
    -1,
    0,
    1,
    127,
    128,
    255,
    256,
    65_535,
    65_536,
    (1 << 31) - 1,
    1 << 31,
    1 << 32,
    1 << 53,
    (1 << 53) + 1,
    i64::MAX,
    i64::MIN,
];

const FLOATS: [f64; 10] = [-0.0, 0.0, 1.0, 0.1, 0.1 + 0.2, -1.0 / 3.0, 16_777_217.0, 1e21, f64::MAX, 5e-324];

impl Random {
    /// Draws an awkward string: empty, or with separators, quotes, control characters or other scripts. In a few
    /// runs it is random instead, with a size from 8 bytes to just over 1 MiB.
    pub fn text(&mut self) -> String {
        match self.draw_size() {
            Some(size) => (0..size).map(|_| char::from(b'a' + self.below(26) as u8)).collect(),
            None => self.pick_for_run(&TEXTS).to_owned(),
        }
    }

    /// Like [`Random::text`], but the bytes need not be UTF-8.
    pub fn bytes(&mut self) -> Vec<u8> {
        match self.draw_size() {
            Some(size) => (0..size).map(|_| self.next_u64() as u8).collect(),
            None => self.pick_for_run(&BYTES).to_vec(),
        }
    }

    /// Draws an integer at the edge of some type, such as 0, -1, 2^31 or 2^53 + 1.
    pub fn integer(&mut self) -> i64 {
        self.pick_for_run(&INTEGERS)
    }

    /// Draws a finite number that loses digits or its sign in a careless encoding.
    pub fn float(&mut self) -> f64 {
        self.pick_for_run(&FLOATS)
    }

    /// Makes at most one value of a command large, and not always the first.
    fn draw_size(&mut self) -> Option<u32> {
        (self.value_size.is_some() && !self.one_in(3)).then(|| self.value_size.take()).flatten()
    }

    fn pick_for_run<T: Copy>(&mut self, values: &[T]) -> T {
        let (slot, count) = (self.below(VALUES_PER_RUN), values.len() as u64);
        values[((mix(self.run_seed, slot / 2) % count + slot % 2) % count) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn texts(run_seed: u64, value_size: Option<u32>) -> BTreeSet<String> {
        let mut random = Random::new(1);
        (random.run_seed, random.value_size) = (run_seed, value_size);
        (0..50).map(|_| random.text()).collect()
    }

    #[test]
    fn a_run_has_few_values_and_runs_together_have_all() {
        assert!((0..100).all(|run| (2..=4).contains(&texts(run, None).len())));
        assert_eq!(BTreeSet::from_iter((0..100).flat_map(|run| texts(run, None))).len(), TEXTS.len());
    }

    #[test]
    fn a_command_has_one_value_of_the_requested_size() {
        assert_eq!(texts(1, Some(300)).iter().filter(|text| text.len() == 300).count(), 1);
    }
}
