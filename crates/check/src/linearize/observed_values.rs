//! Derives from the answers on one key which value each call found, and which call wrote that value.
//!
//! The answer of a get or of a compare-and-set is the value that was stored, and the value before an append can be
//! computed from its answer. These values are called *found*. If an unanswered call wrote a found value, the value that
//! it needed before it is found as well.
//!
//! If exactly one call can have written each found value, the result is certain, and no found value comes back after a
//! change. Then an unanswered call either wrote a found value, and must have taken effect, or it can be left out,
//! because a put overwrote its value before another call saw it. If several calls can have written a found value, this
//! module chooses one of them. An order that follows from the choice is legal, but if no order follows, that proves
//! nothing. `chains.rs` builds the order.

use super::Call;
use crate::operation::{Operation, Value, appended_to};
use std::collections::BTreeSet;

/// The effect of a call in every legal order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) position: usize,
    /// The value before the call; `None` for a put, which fits any value.
    pub(super) finds: Option<Value>,
    /// The value after the call, if the call changes it.
    pub(super) makes: Option<Value>,
}

/// With at most this many unanswered appends, all their sequences are tried for every value.
const APPENDS_FEW: usize = 4;

/// From this sequence length on, a table holds the results of the first append.
const ROW_LONG: usize = 3;

/// The calls on a key that must take effect, with their values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Told {
    pub(super) parts: Vec<Part>,
    /// Whether each found value can have been written in one way only. Then every legal order agrees with `parts`.
    pub(super) sure: bool,
}

/// Derives the parts of a key's calls; `None` if the steps run out.
pub(super) fn told(calls: &[Call], positions: &[usize], steps: &mut u64) -> Option<Told> {
    let answered = |&position: &usize| {
        let (_, result) = calls[position].answered?;
        Some(part(position, calls[position].operation, result))
    };
    let mut parts: Vec<Part> = positions.iter().filter_map(answered).collect();
    let mut makers = Makers::new(calls, positions, &parts);
    // Each found value, with the time of an answer that shows it. The latest time is taken first: the call that wrote
    // the value was invoked before it.
    let found = |part: &Part| Some((calls[part.position].answered?.0, part.finds?));
    let mut wanted: BTreeSet<(u64, Value)> = parts.iter().filter_map(found).collect();
    let (mut seen, mut sure) = (BTreeSet::new(), true);
    // Try short sequences first, so that fewer appends are left for the long ones.
    for row_max in 1..=makers.appends.len().max(1) {
        if row_max == ROW_LONG {
            makers.look_ahead();
        }
        let mut missed = BTreeSet::new();
        while let Some((until, value)) = wanted.pop_last() {
            if seen.contains(&value) {
                continue;
            }
            let Ways { maker, all, count } = makers.ways(value, until, row_max, steps)?;
            if count == 0 && !all {
                missed.insert((until, value));
                sure = false;
                continue;
            }
            seen.insert(value);
            sure &= all && count < 2;
            if let Some(maker) = maker.filter(|maker| calls[maker.position].answered.is_none()) {
                wanted.extend(maker.finds.map(|before| (until, before)));
                makers.take(maker);
                parts.push(maker);
            }
        }
        wanted = missed;
    }
    Some(Told { parts, sure })
}

fn part(position: usize, operation: Operation, result: Value) -> Part {
    let (finds, makes) = match operation {
        Operation::Get { .. } => (Some(result), None),
        Operation::Put { value, .. } => (None, Some(value)),
        Operation::Append { value, .. } => (Some(appended_to(result, value)), Some(result)),
        Operation::CompareAndSet { expected, value, .. } => {
            (Some(result), (result == expected).then_some(value))
        }
    };
    Part { position, finds, makes: makes.filter(|_| finds != makes) }
}

/// The possible ways in which a value was written.
struct Ways {
    /// The last call of one of these ways; `None` if there is none, or if the value is the initial one.
    maker: Option<Part>,
    /// Whether all ways were searched, and the number that was found.
    all: bool,
    count: usize,
}

/// An unanswered append.
#[derive(Clone, Copy, Debug)]
struct Append {
    invoked: u64,
    position: usize,
    added: Value,
}

/// The calls that can have written each value.
#[derive(Default)]
struct Makers {
    /// The values that were written by any call other than an unanswered append, each with its call; sorted by value.
    known: Vec<(Value, Part)>,
    /// The values that answered calls found, sorted.
    found: Vec<Value>,
    /// The results of each append after each known or found value, sorted by result. Empty until the sequences are long
    /// enough to make the table worth its cost.
    second: Vec<(Value, usize)>,
    /// The unanswered appends, which can write any value, in the order of their invocations.
    appends: Vec<Append>,
}

impl Makers {
    fn new(calls: &[Call], positions: &[usize], answered: &[Part]) -> Self {
        let mut found: Vec<Value> = answered.iter().filter_map(|part| part.finds).collect();
        found.sort_unstable();
        let mut makers = Self { found, ..Self::default() };
        let known = |part: Part| part.makes.map(|value| (value, part));
        makers.known.extend(answered.iter().copied().filter_map(known));
        for &position in positions.iter().filter(|&&position| calls[position].answered.is_none()) {
            let Call { operation, invoked, .. } = calls[position];
            match operation {
                Operation::Get { .. } => {}
                Operation::Append { value: added, .. } => {
                    makers.appends.push(Append { invoked, position, added });
                }
                // If it stored its value, then it found the value that it expects.
                Operation::CompareAndSet { expected, .. } => {
                    makers.known.extend(known(part(position, operation, expected)));
                }
                Operation::Put { .. } => makers.known.extend(known(part(position, operation, 0))),
            }
        }
        makers.known.sort_unstable_by_key(|&(value, part)| (value, part.position));
        makers.appends.sort_unstable_by_key(|append| append.invoked);
        makers
    }

    fn known(&self, value: Value) -> &[(Value, Part)] {
        let from = self.known.partition_point(|&(known, _)| known < value);
        let many = self.known[from..].iter().take_while(|&&(known, _)| known == value).count();
        &self.known[from..from + many]
    }

    /// Fills the table with the results of one append after every known or found value.
    fn look_ahead(&mut self) {
        let known = self.known.iter().map(|&(value, _)| value);
        for value in known.chain(self.found.iter().copied()).chain([0]) {
            let made = |append: &Append| {
                let operation = Operation::Append { key: 0, value: append.added };
                (operation.apply(value).stored, append.position)
            };
            self.second.extend(self.appends.iter().map(made));
        }
        self.second.sort_unstable();
        self.second.dedup();
    }

    /// Marks an unanswered call as used: it wrote a value, so it cannot have written another one.
    fn take(&mut self, maker: Part) {
        self.appends.retain(|append| append.position != maker.position);
    }

    /// The ways in which `value` can have been written. `until` is the time of the last answer that shows it. `None` if
    /// the steps run out.
    ///
    /// With more than a few unanswered appends there are too many sequences to try all of them. Then only the shortest
    /// sequences that lead to the value are used, up to `row_max` appends, and none if another call wrote it.
    fn ways(&self, value: Value, until: u64, row_max: usize, steps: &mut u64) -> Option<Ways> {
        let known = self.known(value);
        let mut count = known.len() + usize::from(value == 0);
        let mut maker = known.first().map(|&(_, part)| part);
        let appends = &self.appends[..self.appends.partition_point(|append| append.invoked <= until)];
        let all = appends.len() <= APPENDS_FEW;
        let row_max = if all { appends.len() } else { row_max };
        for row in 0..row_max {
            if !all && count > 0 || count > 1 {
                break;
            }
            for &Append { position, added, .. } in appends {
                let before = appended_to(value, added);
                let last = maker.is_some_and(|maker| maker.position == position);
                let rows = Rows { makers: self, appends };
                if !last && before != value && rows.reach(before, row, &mut vec![position], steps)? {
                    maker = maker.or(Some(Part { position, finds: Some(before), makes: Some(value) }));
                    count += 1;
                }
            }
        }
        Some(Ways { maker, all, count })
    }
}

/// Sequences of unanswered appends that come directly after one another.
struct Rows<'a> {
    makers: &'a Makers,
    appends: &'a [Append],
}

impl Rows<'_> {
    /// Returns true if a sequence of `row` appends, none of them in `later`, can lead to this value.
    fn reach(&self, value: Value, row: usize, later: &mut Vec<usize>, steps: &mut u64) -> Option<bool> {
        *steps = steps.checked_sub(1)?;
        if row == 0 {
            let found = || self.makers.found.binary_search(&value).is_ok();
            return Some(value == 0 || !self.makers.known(value).is_empty() || found());
        }
        if row == 1 && !self.makers.second.is_empty() {
            return Some(self.is_second(value, later));
        }
        for &Append { position, added, .. } in self.appends {
            if later.contains(&position) {
                continue;
            }
            later.push(position);
            let reached = self.reach(appended_to(value, added), row - 1, later, steps)?;
            later.pop();
            if reached {
                return Some(true);
            }
        }
        Some(false)
    }

    /// Returns true if one append, not in `later`, makes this value from a known or found value.
    fn is_second(&self, value: Value, later: &[usize]) -> bool {
        let second = &self.makers.second;
        let from = second.partition_point(|&(made, _)| made < value);
        let ways = second[from..].iter().take_while(|&&(made, _)| made == value);
        let may_come = |position| self.appends.iter().any(|append| append.position == position);
        ways.into_iter().any(|&(_, position)| !later.contains(&position) && may_come(position))
    }
}
