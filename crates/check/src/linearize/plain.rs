//! The plain search: tries all orders of the calls on one key (Wing and Gong) and enters no state twice (Lowe).
//!
//! It works for any history of one key, and the tests compare `chains.rs` with it. If many calls overlap, it needs too
//! many steps to finish.
//!
//! The answered calls are in a list of events, in the order in which these happened. Every call that was invoked before
//! the first answer in the list may come next. The search takes one of them out of the list and goes on with the rest;
//! if that fails, it puts the call back and tries the next one. A state is a set of placed calls with the value after
//! them. An unanswered call may take effect at any time after its invocation, or never. Orders with few unanswered
//! calls in a row are tried first. Three rules shorten the search without losing a legal order:
//!
//! - An answered get, or a compare-and-set that failed, is placed as soon as its answer fits, because it changes
//!   nothing.
//! - An unanswered call that changes nothing is left out.
//! - An unanswered call is left out if a put overwrites its value at once.

use super::{CONTEXT_CALLS, Call, Found, Impasse};
use crate::operation::{Operation, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Searches the calls of one key for a legal order.
pub(super) fn search(calls: &[Call], positions: &[usize], steps: u64) -> Found {
    Search::new(calls, positions).run(steps)
}

/// The first nodes of the two circular lists: answered calls with their answers, and unanswered calls.
const ANSWERED: usize = 0;
const UNANSWERED: usize = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Head,
    /// The invocation of the call at this position. `answer` is the list node of its answer.
    Call {
        position: usize,
        answer: usize,
    },
    Answer {
        position: usize,
    },
    /// The invocation of a call that was never answered.
    Unanswered {
        position: usize,
    },
}

/// A node of one of the two lists.
#[derive(Clone, Copy, Debug)]
struct Node {
    event: Event,
    order: u64,
    before: usize,
    after: usize,
}

/// A call that the search has placed in the order.
#[derive(Clone, Copy, Debug)]
struct Placed {
    node: usize,
    position: usize,
    /// The value before this call.
    before: Value,
    /// No other call needs to be tried at this place: the call changes nothing, and its answer fits here.
    forced: bool,
    answered: bool,
    /// The number of unanswered calls in a row that end with this one; 0 if it was answered.
    unanswered: usize,
}

/// The search of one key.
struct Search<'a> {
    calls: &'a [Call],
    nodes: Vec<Node>,
    /// The value of the key now.
    stored: Value,
    placed: Vec<Placed>,
    /// The number of answered calls among the placed calls, and in total.
    placed_answered: usize,
    answered: usize,
    /// The set of placed calls, as one word; see [`mark`].
    set: u128,
    /// The states that the search has entered: the set of placed calls, the value, and the number of unanswered calls
    /// at the end.
    been: BTreeSet<(u128, Value, usize)>,
    /// The largest allowed number of unanswered calls in a row, and whether this limit excluded a call that would have
    /// fitted.
    row_max: usize,
    cut: bool,
    /// The point with the most placed answered calls, and their number.
    furthest: Option<(usize, Impasse)>,
}

impl<'a> Search<'a> {
    fn new(calls: &'a [Call], positions: &[usize]) -> Self {
        let head = |head| Node { event: Event::Head, order: u64::MAX, before: head, after: head };
        let mut search = Self {
            calls,
            nodes: vec![head(ANSWERED), head(UNANSWERED)],
            stored: 0,
            placed: Vec::new(),
            placed_answered: 0,
            answered: 0,
            set: 0,
            been: BTreeSet::new(),
            row_max: 0,
            cut: true,
            furthest: None,
        };
        search.list(positions);
        search
    }

    /// Fills both lists with all events, in the order in which they happened.
    fn list(&mut self, positions: &[usize]) {
        let mut events: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * positions.len());
        for &position in positions {
            let Call { invoked, answered, .. } = self.calls[position];
            events.push((invoked, false, position));
            events.extend(answered.map(|(order, _)| (order, true, position)));
        }
        events.sort_unstable();
        let mut call_of: BTreeMap<usize, usize> = BTreeMap::new();
        for (order, is_answer, position) in events {
            let node = self.nodes.len();
            if is_answer {
                let call = call_of.remove(&position).expect("a call comes before its answer");
                self.nodes[call].event = Event::Call { position, answer: node };
                self.append(ANSWERED, order, Event::Answer { position });
            } else if self.calls[position].answered.is_some() {
                self.answered += 1;
                call_of.insert(position, node);
                self.append(ANSWERED, order, Event::Call { position, answer: node });
            } else {
                self.append(UNANSWERED, order, Event::Unanswered { position });
            }
        }
    }

    fn append(&mut self, head: usize, order: u64, event: Event) {
        let (node, last) = (self.nodes.len(), self.nodes[head].before);
        self.nodes.push(Node { event, order, before: last, after: head });
        (self.nodes[last].after, self.nodes[head].before) = (node, node);
    }

    /// Searches with longer and longer rows of unanswered calls, until it finds an order or the limit excluded no call.
    fn run(mut self, mut steps: u64) -> Found {
        while std::mem::take(&mut self.cut) {
            self.row_max += 1;
            self.been.clear();
            match self.pass(&mut steps) {
                Some(true) => return Found::Order,
                Some(false) => {}
                None => return Found::OutOfSteps,
            }
        }
        let (_, impasse) = self.furthest.expect("it is noted before anything is taken back");
        Found::None(impasse)
    }

    /// Returns true if there is an order within the present limit of unanswered calls; `None` if the steps run out.
    fn pass(&mut self, steps: &mut u64) -> Option<bool> {
        let mut node = self.nodes[ANSWERED].after;
        while self.placed_answered < self.answered {
            *steps = steps.checked_sub(1)?;
            let next = match self.nodes[node].event {
                Event::Call { position, .. } => Some(self.try_call(node, position)),
                Event::Answer { .. } => Some(self.nodes[UNANSWERED].after),
                Event::Unanswered { position } if self.nodes[node].order < self.first_answer() => {
                    Some(self.try_call(node, position))
                }
                Event::Unanswered { .. } | Event::Head => self.back(),
            };
            match next {
                Some(next) => node = next,
                None => return Some(false),
            }
        }
        Some(true)
    }

    /// Places the call if it fits and leads to a new state. Returns the list node to look at next.
    fn try_call(&mut self, node: usize, position: usize) -> usize {
        let Call { operation, answered, .. } = self.calls[position];
        let (applied, before) = (operation.apply(self.stored), self.stored);
        let changes = applied.stored != before;
        let row = self.placed.last().map_or(0, |placed| placed.unanswered);
        let unseen = row > 0 && matches!(operation, Operation::Put { .. });
        let fits = answered.map_or(changes, |(_, result)| result == applied.result) && !unseen;
        let answered = answered.is_some();
        let unanswered = if answered { 0 } else { row + 1 };
        self.cut |= fits && unanswered > self.row_max;
        let set = self.set ^ mark(position);
        if !fits || unanswered > self.row_max || !self.been.insert((set, applied.stored, unanswered)) {
            return self.nodes[node].after;
        }
        let told = matches!(operation, Operation::Get { .. } | Operation::CompareAndSet { .. });
        let forced = answered && told && !changes;
        self.placed.push(Placed { node, position, before, forced, answered, unanswered });
        self.placed_answered += usize::from(answered);
        (self.set, self.stored) = (set, applied.stored);
        self.take_out(node);
        self.nodes[ANSWERED].after
    }

    /// No call fits here: takes back the last placed calls, up to one that has an alternative. Returns the list node to
    /// look at next; `None` if nothing is left to try.
    fn back(&mut self) -> Option<usize> {
        self.note_furthest();
        while let Some(placed) = self.placed.pop() {
            self.put_back(placed.node);
            self.placed_answered -= usize::from(placed.answered);
            self.set ^= mark(placed.position);
            self.stored = placed.before;
            if !placed.forced {
                return Some(self.nodes[placed.node].after);
            }
        }
        None
    }

    /// The time of the first answer that is still in the list. The next call must have been invoked before it.
    fn first_answer(&self) -> u64 {
        let mut node = self.nodes[ANSWERED].after;
        while matches!(self.nodes[node].event, Event::Call { .. }) {
            node = self.nodes[node].after;
        }
        self.nodes[node].order
    }

    fn note_furthest(&mut self) {
        if self.furthest.as_ref().is_some_and(|&(answered, _)| answered >= self.placed_answered) {
            return;
        }
        let first = self.placed.len().saturating_sub(CONTEXT_CALLS);
        let before = self.placed[first..].iter().map(|placed| placed.position).collect();
        let mut stuck = Vec::new();
        let mut node = self.nodes[ANSWERED].after;
        while let Event::Call { position, .. } = self.nodes[node].event {
            stuck.push(position);
            node = self.nodes[node].after;
        }
        self.furthest = Some((self.placed_answered, Impasse { stored: self.stored, before, stuck }));
    }

    /// Removes a call and its answer from their list.
    fn take_out(&mut self, node: usize) {
        self.unlink(node);
        if let Event::Call { answer, .. } = self.nodes[node].event {
            self.unlink(answer);
        }
    }

    /// Puts back the call that was removed last.
    fn put_back(&mut self, node: usize) {
        if let Event::Call { answer, .. } = self.nodes[node].event {
            self.link(answer);
        }
        self.link(node);
    }

    fn unlink(&mut self, node: usize) {
        let Node { before, after, .. } = self.nodes[node];
        (self.nodes[before].after, self.nodes[after].before) = (after, before);
    }

    fn link(&mut self, node: usize) {
        let Node { before, after, .. } = self.nodes[node];
        (self.nodes[before].after, self.nodes[after].before) = (node, node);
    }
}

/// A random word for each call. A set of calls is the exclusive or of the words of its members. Two different sets have
/// the same word with a probability of 2^-128.
fn mark(position: usize) -> u128 {
    // SplitMix64, with one seed for each half of the word.
    let half = |seed: u64| {
        let mut word = (position as u64 ^ seed).wrapping_add(0x9e37_79b9_7f4a_7c15);
        word = (word ^ word >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ word >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ word >> 31
    };
    u128::from(half(0)) << 64 | u128::from(half(0xd6e8_feb8_6659_fd93))
}
