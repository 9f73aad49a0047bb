//! Interleaves several runs in one process, so that each round trip carries one event per run.
//!
//! The simulator waits for a response in the middle of a step. Each slot therefore has a coroutine, which is
//! suspended until every other run has an event to send, too.

use crate::program::link::{
    Link, Peer, replace_link, take_link, unexpected_output_error, with_peer, without_link,
};
use generator::{Generator, Gn};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::Write;
use std::rc::Rc;
use std::sync::Once;
use whitewater_sim::interleave::{Failure, Interleaver, Session, Task};

/// More runs than this save no further system calls, and no longer fit in the processor's cache.
const MAX_RUNS: usize = 32;

/// Coroutine stack size in words, equal to a thread's stack size.
const STACK_WORDS: usize = 1 << 18;

/// JSON values of the `more` field, padded to equal length so that one can overwrite the other.
const MORE: &str = "true ";
const NO_MORE: &str = "false";

const TIMEOUT_NOTE: &str = "note: the program did not answer the events of several interleaved runs within the step \
                            timeout, so they are repeated one at a time";
static TIMEOUT_NOTE_ONCE: Once = Once::new();

const OUT_OF_SYNC: &str = "the program gave an invalid or extra response in another run";

thread_local! {
    /// Passes a task into its coroutine, whose closure can only capture `Send` values.
    static NEXT_TASK: Cell<Option<Task>> = const { Cell::new(None) };
}

/// The number of concurrent runs that the program declares in `slots`.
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
    /// One coroutine per slot used so far. Each runs its tasks sequentially.
    coroutines: Vec<Generator<'static, (), ()>>,
    exchange: Rc<RefCell<Exchange>>,
    /// The slots in the last batch of events sent. `responses` has one line for each.
    sent_slots: Vec<usize>,
    responses: String,
}

impl Session for Coroutines {
    fn start(&mut self, slot: usize, task: Task) {
        while self.coroutines.len() <= slot {
            let run_tasks = || {
                while let Some(task) = NEXT_TASK.take() {
                    task();
                    suspend();
                }
            };
            self.coroutines.push(Gn::new_opt(STACK_WORDS, run_tasks));
        }
        let exchange = Rc::clone(&self.exchange);
        NEXT_TASK.set(Some(Box::new(move || {
            let is_in_sync = with_peer(Box::new(SlotPeer::new(slot, &exchange)), task);
            exchange.borrow_mut().end_task(slot, is_in_sync);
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
            if exchange.waiting_slots.is_empty() {
                self.process = self.process.take().and_then(replace_link);
            }
            if let Some(slot) = exchange.finished_slots.pop_front() {
                return Ok(slot);
            }
            self.responses.clear();
            let process = self.process.take().map_or_else(take_link, Ok);
            let result =
                process.and_then(|link| exchange.send(self.process.insert(link).peer(), &mut self.responses));
            exchange.failure = result.err();
            drop(exchange);
            self.deliver();
        }
    }
}

impl Coroutines {
    /// Resumes each waiting run with its response.
    fn deliver(&mut self) {
        std::mem::swap(&mut self.exchange.borrow_mut().waiting_slots, &mut self.sent_slots);
        let mut lines = self.responses.split_inclusive('\n');
        without_link(|| {
            for slot in self.sent_slots.drain(..) {
                lines.next().unwrap_or_default().clone_into(&mut self.exchange.borrow_mut().response);
                self.coroutines[slot].resume();
            }
        });
    }

    fn fail(&mut self) -> Failure {
        self.finish();
        if self.process.take().is_some_and(|mut link| link.peer().has_timed_out()) {
            TIMEOUT_NOTE_ONCE.call_once(|| _ = writeln!(std::io::stderr(), "{TIMEOUT_NOTE}"));
            return Failure::TimedOut;
        }
        Failure::Broke(self.exchange.borrow().first_failed_slot.unwrap_or_default())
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
    /// Serialized events waiting to be sent. `waiting` lists their slots.
    events: Vec<u8>,
    waiting_slots: Vec<usize>,
    /// The byte offset in `events` of the last event's `more` value.
    last_more_offset: usize,
    /// The response for the run that is being resumed.
    response: String,
    /// The slots whose tasks have ended.
    finished_slots: VecDeque<usize>,
    /// The error that ends all runs once the process has failed.
    failure: Option<String>,
    /// The slot of the first run that got an invalid or mismatched response.
    first_failed_slot: Option<usize>,
}

impl Exchange {
    /// Sends the waiting events, and reads a response to each.
    fn send(&mut self, process: &mut dyn Peer, responses: &mut String) -> Result<(), String> {
        self.events[self.last_more_offset..][..NO_MORE.len()].copy_from_slice(NO_MORE.as_bytes());
        let result = match process.unasked() {
            Some(extra) => Err(unexpected_output_error(&[&extra])),
            None => process.ask_all(&self.events, self.waiting_slots.len(), responses),
        };
        self.events.clear();
        result
    }

    fn end_task(&mut self, slot: usize, is_in_sync: bool) {
        self.finished_slots.push_back(slot);
        if !is_in_sync {
            // Out-of-sync responses belong to other runs, so none of the results can be trusted.
            self.failure.get_or_insert_with(|| OUT_OF_SYNC.to_owned());
            self.first_failed_slot.get_or_insert(slot);
        }
    }
}

/// One run's view of the process.
struct SlotPeer {
    slot: usize,
    /// The JSON fields `slot` and `more`, which are inserted before an event's own fields.
    slot_fields: String,
    exchange: Rc<RefCell<Exchange>>,
}

impl SlotPeer {
    fn new(slot: usize, exchange: &Rc<RefCell<Exchange>>) -> Self {
        Self { slot, slot_fields: format!("\"slot\":{slot},\"more\":{MORE}"), exchange: Rc::clone(exchange) }
    }

    fn enqueue(&self, event: &[u8]) {
        let Exchange { events, waiting_slots, last_more_offset, .. } = &mut *self.exchange.borrow_mut();
        let (prefix, fields) =
            event.split_at(event[1..].iter().take_while(|byte| **byte != b'{').count() + 2);
        events.extend_from_slice(prefix);
        events.extend_from_slice(self.slot_fields.as_bytes());
        *last_more_offset = events.len() - MORE.len();
        if fields[0] != b'}' {
            events.push(b',');
        }
        events.extend_from_slice(fields);
        waiting_slots.push(self.slot);
    }
}

impl Peer for SlotPeer {
    fn ask(&mut self, line: &[u8], response: &mut String) -> Result<(), String> {
        self.enqueue(line);
        suspend();
        let exchange = &mut *self.exchange.borrow_mut();
        std::mem::swap(response, &mut exchange.response);
        let add_context = |reason| {
            format!("{reason}\n        The process hosted interleaved runs; any of them may be the cause.")
        };
        exchange.failure.as_ref().map(add_context).map_or(Ok(()), Err)
    }

    fn unasked(&mut self) -> Option<String> {
        None
    }
}
