//! Interleaves several runs in one process, so that each round trip carries one event per run.
//!
//! The simulator waits for a response in the middle of a step. Each concurrent run (a `slot` in
//! the line protocol) therefore executes in a coroutine, which is suspended until every other run
//! also has an event to send. In an upgrade test, each release has its own process and its own batches.

use crate::program::link::{
    Peer, RunConnection, replace_connection, run_with_peers, take_connection, unexpected_output_error,
    without_connection,
};
use generator::{Generator, Gn};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::Write;
use std::rc::Rc;
use std::sync::Once;
use whitewater_scenario::plan::Release;
use whitewater_sim::interleave::{Interleaver, RunTask, Session, SessionFailure};

/// The maximum number of runs that one process hosts at a time. More runs would save no further
/// system calls, and would exceed the processor's cache.
const MAX_INTERLEAVED_RUNS: usize = 32;

/// Coroutine stack size in words, equal to a thread's stack size.
const STACK_WORDS: usize = 1 << 18;

/// JSON values for an event's `more` field, which says whether more events follow in the batch.
/// They have equal length, so that one can overwrite the other in place.
const MORE_EVENTS_JSON: &str = "true ";
const NO_MORE_EVENTS_JSON: &str = "false";

const BATCH_TIMEOUT_NOTICE: &str = "note: the program did not answer the events of several interleaved runs within the step \
                            timeout, so they are repeated one at a time";
static PRINT_TIMEOUT_NOTICE_ONCE: Once = Once::new();

const OUT_OF_SYNC_ERROR: &str = "the program gave an invalid or extra response in another run";

thread_local! {
    /// Hands the next run's task to its coroutine. The task cannot be captured instead, because the
    /// coroutine's closure can only capture `Send` values.
    static NEXT_TASK: Cell<Option<RunTask>> = const { Cell::new(None) };
}

/// The maximum number of runs that one process can host at a time, as the program declares in the
/// `slots` field of its `hello` response.
#[derive(Debug)]
pub(super) struct MaxConcurrentRuns(pub(super) u32);

impl Interleaver for MaxConcurrentRuns {
    fn limit(&self) -> usize {
        MAX_INTERLEAVED_RUNS.min(self.0 as usize)
    }

    fn open(&self) -> Box<dyn Session> {
        Box::<InterleavedSession>::default()
    }
}

/// The interleaved runs of one thread, and the external process that hosts their nodes.
#[derive(Default)]
struct InterleavedSession {
    /// The connection to the process, held while runs are in progress. A non-interleaved run on this
    /// thread meanwhile starts a separate process.
    process_link: Option<Box<RunConnection>>,
    /// One coroutine for each run ID used so far. A coroutine executes one run after another.
    coroutines: Vec<Generator<'static, (), ()>>,
    event_batch: Rc<RefCell<SharedEventBatch>>,
    /// The runs that had an event in the last batch sent. `responses` has one line per run.
    last_batch_run_ids: Vec<usize>,
    responses: String,
}

impl Session for InterleavedSession {
    fn start(&mut self, run_id: usize, task: RunTask) {
        while self.coroutines.len() <= run_id {
            let run_tasks = || {
                while let Some(task) = NEXT_TASK.take() {
                    task();
                    suspend_coroutine();
                }
            };
            self.coroutines.push(Gn::new_opt(STACK_WORDS, run_tasks));
        }
        let event_batch = Rc::clone(&self.event_batch);
        NEXT_TASK.set(Some(Box::new(move || {
            let peers = Release::ALL
                .map(|release| Box::new(InterleavedPeer::new(run_id, release, &event_batch)) as _);
            let responses_matched = run_with_peers(peers, task);
            event_batch.borrow_mut().end_task(run_id, responses_matched);
        })));
        without_connection(|| self.coroutines[run_id].resume());
    }

    fn wait(&mut self) -> Result<usize, SessionFailure> {
        loop {
            let mut event_batch = self.event_batch.borrow_mut();
            if event_batch.process_error.is_some() {
                drop(event_batch);
                return Err(self.abort_runs());
            }
            if event_batch.queues.iter().all(|queue| queue.waiting_run_ids.is_empty()) {
                self.process_link = self.process_link.take().and_then(replace_connection);
            }
            if let Some(run_id) = event_batch.finished_run_ids.pop_front() {
                return Ok(run_id);
            }
            drop(event_batch);
            self.exchange_batch();
        }
    }

    fn end_process(&mut self) {
        // An idle session lends its connection to the thread, and keeps one only if the thread had its own.
        self.process_link = None;
        drop(take_connection());
    }
}

impl InterleavedSession {
    /// Sends the events of the release for which more of them wait, and resumes their runs. A round trip for each release
    /// in turn would double their number, since few runs have an old release.
    fn exchange_batch(&mut self) {
        let mut event_batch = self.event_batch.borrow_mut();
        let waiting_count = |release: &Release| event_batch.queues[*release as usize].waiting_run_ids.len();
        let release = std::cmp::max_by_key(Release::Old, Release::New, waiting_count);
        let queue = &mut event_batch.queues[release as usize];
        self.responses.clear();
        let process = self.process_link.get_or_insert_with(take_connection).peer(release);
        let result = process.and_then(|process| queue.send(process, &mut self.responses));
        std::mem::swap(&mut queue.waiting_run_ids, &mut self.last_batch_run_ids);
        event_batch.process_error = result.err();
        drop(event_batch);
        self.deliver_responses();
    }

    /// Resumes each run of the last batch with its response.
    fn deliver_responses(&mut self) {
        let mut unread = self.responses.as_str();
        without_connection(|| {
            for run_id in self.last_batch_run_ids.drain(..) {
                let length =
                    memchr::memchr(b'\n', unread.as_bytes()).map_or(unread.len(), |newline| newline + 1);
                let line;
                (line, unread) = unread.split_at(length);
                line.clone_into(&mut self.event_batch.borrow_mut().response);
                self.coroutines[run_id].resume();
            }
        });
    }

    fn abort_runs(&mut self) -> SessionFailure {
        self.finish_all_coroutines();
        if self.process_link.take().is_some_and(|link| link.has_timed_out()) {
            PRINT_TIMEOUT_NOTICE_ONCE.call_once(|| _ = writeln!(std::io::stderr(), "{BATCH_TIMEOUT_NOTICE}"));
            return SessionFailure::TimedOut;
        }
        SessionFailure::Broke(self.event_batch.borrow().first_failed_run_id.unwrap_or_default())
    }

    /// Fails the runs in progress, and resumes every coroutine until it returns. A coroutine cannot be
    /// cancelled instead, because cancellation unwinds the stack and the simulator catches unwinding.
    fn finish_all_coroutines(&mut self) {
        self.event_batch.borrow_mut().process_error.get_or_insert_default();
        for coroutine in &mut self.coroutines {
            while !coroutine.is_done() {
                without_connection(|| coroutine.resume());
            }
        }
    }
}

impl Drop for InterleavedSession {
    fn drop(&mut self) {
        self.finish_all_coroutines();
    }
}

#[expect(deprecated, reason = "its replacement needs a handle, which cannot pass through the simulator")]
fn suspend_coroutine() {
    generator::yield_with(());
}

/// The events and responses that the runs' coroutines exchange with their session.
#[derive(Default)]
struct SharedEventBatch {
    /// By release.
    queues: [EventQueue; 2],
    /// The program's response to the event of the run whose coroutine is about to resume.
    response: String,
    /// The runs that have ended and that the session has not reported yet.
    finished_run_ids: VecDeque<usize>,
    /// The error that ends all runs once the process has failed.
    process_error: Option<String>,
    /// The first run that received an invalid response, or a response to a different event.
    first_failed_run_id: Option<usize>,
}

/// The events for one process.
#[derive(Default)]
struct EventQueue {
    /// Serialized events waiting to be sent. `waiting_run_ids` lists the run that each belongs to.
    serialized_events: Vec<u8>,
    waiting_run_ids: Vec<usize>,
    /// The byte offset in `serialized_events` of the last event's `more` value.
    last_more_flag_offset: usize,
}

impl EventQueue {
    /// Sends the waiting events, and reads a response to each.
    fn send(&mut self, process: &mut dyn Peer, responses: &mut String) -> Result<(), String> {
        self.serialized_events[self.last_more_flag_offset..][..NO_MORE_EVENTS_JSON.len()]
            .copy_from_slice(NO_MORE_EVENTS_JSON.as_bytes());
        let result = match process.unasked() {
            Some(extra_output) => Err(unexpected_output_error(&[&extra_output])),
            None => process.ask_all(&self.serialized_events, self.waiting_run_ids.len(), responses),
        };
        self.serialized_events.clear();
        result
    }
}

impl SharedEventBatch {
    fn end_task(&mut self, run_id: usize, responses_matched: bool) {
        self.finished_run_ids.push_back(run_id);
        if !responses_matched {
            // Once responses and events are misaligned, runs receive each other's responses, so no
            // run's result can be trusted.
            self.process_error.get_or_insert_with(|| OUT_OF_SYNC_ERROR.to_owned());
            self.first_failed_run_id.get_or_insert(run_id);
        }
    }
}

/// One interleaved run's connection to the shared process. Events are queued and sent in batches.
struct InterleavedPeer {
    run_id: usize,
    release: Release,
    /// The serialized JSON fields `"slot"` (the run's ID) and `"more"` (whether more events follow in
    /// the batch), which are inserted before an event's own fields.
    routing_fields_json: String,
    event_batch: Rc<RefCell<SharedEventBatch>>,
}

impl InterleavedPeer {
    fn new(run_id: usize, release: Release, event_batch: &Rc<RefCell<SharedEventBatch>>) -> Self {
        Self {
            run_id,
            release,
            routing_fields_json: format!("\"slot\":{run_id},\"more\":{MORE_EVENTS_JSON}"),
            event_batch: Rc::clone(event_batch),
        }
    }

    fn enqueue(&self, event: &[u8]) {
        let EventQueue { serialized_events, waiting_run_ids, last_more_flag_offset } =
            &mut self.event_batch.borrow_mut().queues[self.release as usize];
        let (event_prefix, event_fields) =
            event.split_at(event[1..].iter().take_while(|byte| **byte != b'{').count() + 2);
        serialized_events.extend_from_slice(event_prefix);
        serialized_events.extend_from_slice(self.routing_fields_json.as_bytes());
        *last_more_flag_offset = serialized_events.len() - MORE_EVENTS_JSON.len();
        if event_fields[0] != b'}' {
            serialized_events.push(b',');
        }
        serialized_events.extend_from_slice(event_fields);
        waiting_run_ids.push(self.run_id);
    }
}

impl Peer for InterleavedPeer {
    fn ask(&mut self, line: &[u8], response: &mut String) -> Result<(), String> {
        self.enqueue(line);
        suspend_coroutine();
        let event_batch = &mut *self.event_batch.borrow_mut();
        std::mem::swap(response, &mut event_batch.response);
        let add_context = |reason| {
            format!("{reason}\n        The process hosted interleaved runs; any of them may be the cause.")
        };
        event_batch.process_error.as_ref().map(add_context).map_or(Ok(()), Err)
    }

    fn unasked(&mut self) -> Option<String> {
        None
    }
}
