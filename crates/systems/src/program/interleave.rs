//! Interleaves several runs in one process, so that one exchange with it carries an event of each.
//!
//! The simulator waits for a response in the middle of a step. Each slot therefore has a coroutine, which is
//! suspended until every other run has an event to send, too.

use crate::program::link::{Link, Peer, keep_link, take_link, unasked_for, with_peer, without_link};
use generator::{Generator, Gn};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::Write;
use std::rc::Rc;
use std::sync::Once;
use whitewater_sim::interleave::{Failure, Interleaver, Session, Task};

/// More runs than this save no further system calls, and no longer fit in the processor's cache.
const MAX_RUNS: usize = 32;

/// The stack of a coroutine, in words. It is as large as that of a thread.
const STACK_WORDS: usize = 1 << 18;

/// The values of `more`. They have the same length, so that one can replace the other.
const MORE: &str = "true ";
const NO_MORE: &str = "false";

const TIMEOUT_NOTE: &str = "note: the program did not answer the events of several interleaved runs within the step \
                            timeout, so they are repeated one at a time";
static NOTED: Once = Once::new();

const OUT_OF_STEP: &str = "the program gave an invalid or extra response in another run";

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
            let is_in_step = with_peer(Box::new(Slot::new(slot, &exchange)), task);
            exchange.borrow_mut().end_task(slot, is_in_step);
        })));
        without_link(|| self.coroutines[slot].resume());
    }

    fn wait(&mut self) -> Result<usize, Failure> {
        loop {
            let mut exchange = self.exchange.borrow_mut();
            if exchange.failure.is_some() {
                drop(exchange);
                return Err(self.fail());
            }
            if exchange.waiting.is_empty() {
                self.process = self.process.take().and_then(keep_link);
            }
            if let Some(slot) = exchange.ended.pop_front() {
                return Ok(slot);
            }
            self.responses.clear();
            let process = self.process.take().map_or_else(take_link, Ok);
            let sent =
                process.and_then(|link| exchange.send(self.process.insert(link).peer(), &mut self.responses));
            exchange.failure = sent.err();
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

    fn fail(&mut self) -> Failure {
        self.finish();
        if self.process.take().is_some_and(|mut link| link.peer().has_timed_out()) {
            NOTED.call_once(|| _ = writeln!(std::io::stderr(), "{TIMEOUT_NOTE}"));
            return Failure::TimedOut;
        }
        Failure::Broke(self.exchange.borrow().first_failed.unwrap_or_default())
    }

    /// Fails the runs in progress, and lets every coroutine return. Cancelling one would unwind through the
    /// simulator, which catches that.
    fn finish(&mut self) {
        self.exchange.borrow_mut().failure.get_or_insert_default();
        for coroutine in &mut self.coroutines {
            while !coroutine.is_done() {
                without_link(|| coroutine.resume());
            }
        }
    }
}

impl Drop for Coroutines {
    fn drop(&mut self) {
        self.finish();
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
    /// The message with which all runs end, once the process has failed.
    failure: Option<String>,
    /// The slot of the first run that could not use the process to its end.
    first_failed: Option<usize>,
}

impl Exchange {
    /// Sends the waiting events, and reads a response to each.
    fn send(&mut self, process: &mut dyn Peer, responses: &mut String) -> Result<(), String> {
        self.events[self.last_more..][..NO_MORE.len()].copy_from_slice(NO_MORE.as_bytes());
        let result = match process.unasked() {
            Some(extra) => Err(unasked_for(&[&extra])),
            None => process.ask_all(&self.events, self.waiting.len(), responses),
        };
        self.events.clear();
        result
    }

    fn end_task(&mut self, slot: usize, is_in_step: bool) {
        self.ended.push_back(slot);
        if !is_in_step {
            // Responses that are out of step belong to other runs, so none of the results can be trusted.
            self.failure.get_or_insert_with(|| OUT_OF_STEP.to_owned());
            self.first_failed.get_or_insert(slot);
        }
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
        let explained = |why| {
            format!("{why}\n        The process hosted interleaved runs; any of them may be the cause.")
        };
        exchange.failure.as_ref().map(explained).map_or(Ok(()), Err)
    }

    fn unasked(&mut self) -> Option<String> {
        None
    }
}
