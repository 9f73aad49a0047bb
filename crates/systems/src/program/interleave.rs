//! Interleaves several runs in one process, so that one exchange with it carries an event of each.
//!
//! The simulator waits for a response in the middle of a step. Each slot therefore has a coroutine, which is
//! suspended until every other run has an event to send, too.

use crate::program::link::{Link, Peer, keep_link, take_link, with_peer, without_link};
use generator::{Generator, Gn};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::Write;
use std::rc::Rc;
use std::sync::Once;
use whitewater_sim::interleave::{Interleaver, Session, Task};

/// More runs than this save no further system calls, and no longer fit in the processor's cache.
const MAX_RUNS: usize = 32;

/// The stack of a coroutine, in words. It is as large as that of a thread.
const STACK_WORDS: usize = 1 << 18;

/// The values of `more`. They have the same length, so that one can replace the other.
const MORE: &str = "true ";
const NO_MORE: &str = "false";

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

    fn open(&self) -> Box<dyn Session> {
        Box::<Coroutines>::default()
    }
}

/// The runs of one thread, and the process that hosts them.
#[derive(Default)]
struct Coroutines {
    /// Held while tasks are in progress. Other runs of the thread then get a process of their own.
    process: Option<Box<Link>>,
    /// One for each slot that has been used. It performs one task after another.
    coroutines: Vec<Generator<'static, (), ()>>,
    exchange: Rc<RefCell<Exchange>>,
    /// The slots whose events were sent last, and the responses.
    sent: Vec<usize>,
    responses: String,
}

impl Session for Coroutines {
    fn start(&mut self, slot: usize, task: Task) {
        while self.coroutines.len() <= slot {
            let perform_tasks = || {
                while let Some(task) = STARTING.take() {
                    task();
                    suspend();
                }
            };
            self.coroutines.push(Gn::new_opt(STACK_WORDS, perform_tasks));
        }
        let exchange = Rc::clone(&self.exchange);
        STARTING.set(Some(Box::new(move || {
            // Responses that are out of step belong to other runs, so none of the results can be trusted.
            let is_in_step = with_peer(Box::new(Slot::new(slot, &exchange)), task);
            let exchange = &mut *exchange.borrow_mut();
            exchange.has_failed |= !is_in_step;
            exchange.ended.push_back(slot);
        })));
        without_link(|| self.coroutines[slot].resume());
    }

    fn wait(&mut self) -> Option<usize> {
        loop {
            let mut exchange = self.exchange.borrow_mut();
            if exchange.has_failed {
                WARNED.call_once(|| _ = writeln!(std::io::stderr(), "{WARNING}"));
                return None;
            }
            if exchange.waiting.is_empty() {
                self.process = self.process.take().and_then(keep_link);
                return exchange.ended.pop_front();
            }
            if let Some(slot) = exchange.ended.pop_front() {
                return Some(slot);
            }
            self.process = self.process.take().or_else(|| take_link().ok());
            self.responses.clear();
            exchange.has_failed =
                !self.process.as_mut().is_some_and(|link| exchange.send(link.peer(), &mut self.responses));
            drop(exchange);
            self.deliver();
        }
    }
}

impl Coroutines {
    /// Resumes each waiting run with its response.
    fn deliver(&mut self) {
        std::mem::swap(&mut self.exchange.borrow_mut().waiting, &mut self.sent);
        let mut lines = self.responses.split_inclusive('\n');
        without_link(|| {
            for slot in self.sent.drain(..) {
                lines.next().unwrap_or_default().clone_into(&mut self.exchange.borrow_mut().response);
                self.coroutines[slot].resume();
            }
        });
    }
}

impl Drop for Coroutines {
    /// Lets every coroutine return. Cancelling one would unwind through the simulator, which catches that.
    fn drop(&mut self) {
        self.exchange.borrow_mut().has_failed = true;
        for coroutine in &mut self.coroutines {
            while !coroutine.is_done() {
                without_link(|| coroutine.resume());
            }
        }
    }
}

#[expect(deprecated, reason = "its replacement needs a handle, which cannot pass through the simulator")]
fn suspend() {
    generator::yield_with(());
}

/// What the coroutines share with their session.
#[derive(Default)]
struct Exchange {
    /// The events that wait to be sent, and their slots.
    events: Vec<u8>,
    waiting: Vec<usize>,
    /// The position in `events` of the last value of `more`.
    last_more: usize,
    /// The response for the run that is being resumed.
    response: String,
    /// The slots whose tasks have ended.
    ended: VecDeque<usize>,
    has_failed: bool,
}

impl Exchange {
    /// Sends the waiting events. Returns false unless the process gives exactly one response to each.
    fn send(&mut self, process: &mut dyn Peer, responses: &mut String) -> bool {
        self.events[self.last_more..][..NO_MORE.len()].copy_from_slice(NO_MORE.as_bytes());
        let has_responded = process.unasked().is_none()
            && process.ask_all(&self.events, self.waiting.len(), responses).is_ok();
        self.events.clear();
        has_responded
    }
}

/// One run's view of the process.
struct Slot {
    slot: usize,
    /// The fields `slot` and `more`, which go in front of those of an event.
    fields: String,
    exchange: Rc<RefCell<Exchange>>,
}

impl Slot {
    fn new(slot: usize, exchange: &Rc<RefCell<Exchange>>) -> Self {
        Self { slot, fields: format!("\"slot\":{slot},\"more\":{MORE}"), exchange: Rc::clone(exchange) }
    }

    fn add(&self, event: &[u8]) {
        let Exchange { events, waiting, last_more, .. } = &mut *self.exchange.borrow_mut();
        let (name, fields) = event.split_at(event[1..].iter().take_while(|byte| **byte != b'{').count() + 2);
        events.extend_from_slice(name);
        events.extend_from_slice(self.fields.as_bytes());
        *last_more = events.len() - MORE.len();
        if fields[0] != b'}' {
            events.push(b',');
        }
        events.extend_from_slice(fields);
        waiting.push(self.slot);
    }
}

impl Peer for Slot {
    fn ask(&mut self, line: &[u8], answer: &mut String) -> Result<(), String> {
        self.add(line);
        suspend();
        let exchange = &mut *self.exchange.borrow_mut();
        std::mem::swap(answer, &mut exchange.response);
        if exchange.has_failed { Err("the process failed in another run".to_owned()) } else { Ok(()) }
    }

    fn unasked(&mut self) -> Option<String> {
        None
    }
}
