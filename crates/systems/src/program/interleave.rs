//! Interleaves several runs in one process, so that one exchange with it carries an event of each.
//!
//! The simulator waits for a response in the middle of a step. Each slot therefore has a coroutine, which is
//! suspended until every other run has an event to send, too.

use crate::program::link::{Link, Peer, lend_process, with_link};
use generator::{Generator, Gn};
use std::cell::{Cell, RefCell};
use std::io::Write;
use std::rc::Rc;
use std::sync::Once;
use whitewater_sim::interleave::{Interleaver, Task};

/// More runs than this save no further system calls, and no longer fit in the processor's cache.
const MAX_RUNS: usize = 32;

/// The stack of a coroutine, in words. It is as large as that of a thread.
const STACK_WORDS: usize = 1 << 18;

/// The values of `more`. They have the same length, so that one can replace the other.
const MORE: &[u8; 5] = b"true ";
const NO_MORE: &[u8; 5] = b"false";

const WARNING: &str = "warning: the program exited, hung or gave an invalid response during interleaved runs. They are \
                       repeated one at a time. If they pass, check what its `slots` share.";
static WARNED: Once = Once::new();

thread_local! {
    /// Carries a task into its coroutine, whose closure can only capture what is `Send`.
    static STARTING: Cell<Option<Task>> = const { Cell::new(None) };
}

/// The `slots` that a program declares.
#[derive(Debug)]
pub(super) struct Slots(pub(super) u32);

impl Interleaver for Slots {
    fn limit(&self) -> usize {
        MAX_RUNS.min(self.0 as usize)
    }

    fn interleave(&self, tasks: Vec<Task>) -> bool {
        lend_process(|process| {
            let used = tasks.len().min(self.limit());
            let exchange =
                Rc::new(RefCell::new(Exchange { tasks: tasks.into_iter(), ..Exchange::default() }));
            let mut runs: Vec<_> = (0..used).map(|slot| start(slot, &exchange)).collect();
            let (mut slots, mut responses) = (Vec::new(), String::new());
            while exchange.borrow_mut().send(process, &mut slots, &mut responses) {
                let mut lines = responses.split_inclusive('\n');
                for slot in slots.drain(..) {
                    exchange.borrow_mut().respond(lines.next());
                    runs[slot].resume();
                }
            }
            let has_failed = exchange.borrow().has_failed;
            if has_failed {
                WARNED.call_once(|| _ = writeln!(std::io::stderr(), "{WARNING}"));
            }
            !has_failed
        })
    }
}

/// Starts a coroutine that works through the waiting tasks, and runs it until it sends its first event.
fn start(slot: usize, exchange: &Rc<RefCell<Exchange>>) -> Generator<'static, (), ()> {
    let exchange = Rc::clone(exchange);
    STARTING.set(Some(Box::new(move || {
        for task in std::iter::from_fn(|| exchange.borrow_mut().next_task()) {
            let link = Link::new(Box::new(Slot { slot, exchange: Rc::clone(&exchange) }));
            // A run gives up its link after an invalid response. Later responses may then belong to other runs.
            let is_intact = with_link(link, task);
            exchange.borrow_mut().has_failed |= !is_intact;
        }
    })));
    let mut run = Gn::new_opt(STACK_WORDS, || STARTING.take().map_or((), |task| task()));
    run.resume();
    run
}

/// The events that wait to be sent, and the response for the run that is being resumed.
#[derive(Default)]
struct Exchange {
    /// The tasks that wait for a slot.
    tasks: std::vec::IntoIter<Task>,
    events: Vec<u8>,
    slots: Vec<usize>,
    /// The position in `events` of the last value of `more`.
    last_more: usize,
    response: String,
    has_failed: bool,
}

impl Exchange {
    fn next_task(&mut self) -> Option<Task> {
        self.tasks.next().filter(|_| !self.has_failed)
    }

    /// Adds an event, with the fields `slot` and `more` in front of its own.
    fn add(&mut self, slot: usize, event: &[u8]) {
        let fields = event[1..].iter().take_while(|byte| **byte != b'{').count() + 2;
        self.events.extend_from_slice(&event[..fields]);
        _ = write!(self.events, "\"slot\":{slot},\"more\":");
        self.last_more = self.events.len();
        self.events.extend_from_slice(MORE);
        if event[fields] != b'}' {
            self.events.push(b',');
        }
        self.events.extend_from_slice(&event[fields..]);
        self.slots.push(slot);
    }

    /// Sends the waiting events, and returns their slots and responses. Returns false if no run is waiting.
    fn send(&mut self, process: &mut dyn Peer, slots: &mut Vec<usize>, responses: &mut String) -> bool {
        if self.slots.is_empty() {
            return false;
        }
        self.events[self.last_more..][..NO_MORE.len()].copy_from_slice(NO_MORE);
        responses.clear();
        self.has_failed = self.has_failed
            || process.unasked().is_some()
            || process.ask_all(&self.events, self.slots.len(), responses).is_err();
        self.events.clear();
        std::mem::swap(&mut self.slots, slots);
        true
    }

    fn respond(&mut self, response: Option<&str>) {
        self.response.clear();
        self.response.push_str(response.unwrap_or_default());
    }
}

/// One run's view of the process.
struct Slot {
    slot: usize,
    exchange: Rc<RefCell<Exchange>>,
}

impl Peer for Slot {
    fn ask(&mut self, line: &[u8], answer: &mut String) -> Result<(), String> {
        self.exchange.borrow_mut().add(self.slot, line);
        #[expect(
            deprecated,
            reason = "its replacement needs a handle, which cannot pass through the simulator"
        )]
        generator::yield_with(());
        let exchange = &mut *self.exchange.borrow_mut();
        std::mem::swap(answer, &mut exchange.response);
        if exchange.has_failed { Err("the process failed in another run".to_owned()) } else { Ok(()) }
    }

    fn unasked(&mut self) -> Option<String> {
        None
    }
}
