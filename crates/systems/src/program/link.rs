//! The connection to the program under test, which responds to each line with one line.
//!
//! Each thread has its own process, which is started on first use and again after it has exited. The
//! CLI decides how processes are started and monitored.

use crate::program::errors::{MAX_QUOTE_CHARS, fail_step, parse_response, reported_hang, single_line};
use crate::program::protocol::{Hello, Line};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::Property;
use whitewater_sim::contract_types::StateName;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Replica;

/// The version of the protocol.
const PROTOCOL_VERSION: u32 = 1;

/// A run with more events than this is aborted. The longest built-in scenario needs a tenth as many,
/// and a Python program takes about half a minute to reach the limit.
const MAX_EVENTS: u32 = 500_000;

/// A process that speaks the line protocol.
pub trait Peer {
    /// Sends one line and reads the response.
    ///
    /// # Errors
    ///
    /// If the process does not respond. The message gives the cause.
    fn ask(&mut self, line: &[u8], response: &mut String) -> Result<(), String>;

    /// Sends `count` lines and reads as many responses.
    ///
    /// # Errors
    ///
    /// If the process does not respond to all of them. The default always fails.
    fn ask_all(&mut self, lines: &[u8], count: usize, responses: &mut String) -> Result<(), String> {
        let _ = (lines, count, responses);
        Err("this process takes one event at a time".to_owned())
    }

    /// Returns true if the process was killed because it did not respond in time.
    fn has_timed_out(&self) -> bool {
        false
    }

    /// Returns any extra line printed since the last response.
    fn unasked(&mut self) -> Option<String>;

    /// Returns what the process logged while it handled the last line, even if it did not respond.
    fn log(&mut self) -> String {
        String::new()
    }

    /// Blocks until the user has attached a debugger to the process.
    fn wait_for_debugger(&mut self) {}
}

/// Starts a process, or returns an error message.
pub type Starter = Box<dyn Fn() -> Result<Box<dyn Peer>, String> + Send + Sync>;

/// The program under test. There is at most one per `whitewater` process.
pub(super) struct RegisteredProgram {
    /// The command line as the user typed it.
    pub(super) command_line: String,
    pub(super) start: Starter,
    pub(super) hello: Hello,
    pub(super) waived: Vec<Property>,
    pub(super) quorum_sizes: QuorumSizes,
}

pub(super) static REGISTERED_PROGRAM: OnceLock<RegisteredProgram> = OnceLock::new();

/// Returns true if this process has a program to test.
#[must_use]
pub fn is_registered() -> bool {
    REGISTERED_PROGRAM.get().is_some()
}

/// The options that the program declares in its `hello` response. Empty if there is no program.
#[must_use]
pub fn declared_options() -> &'static [String] {
    REGISTERED_PROGRAM.get().map_or(&[], |program| &program.hello.options)
}

thread_local! {
    static LINK: RefCell<Option<Box<Link>>> = const { RefCell::new(None) };
    static PAUSE_REQUESTED: Cell<bool> = const { Cell::new(false) };
    static CLUSTER_SIZE: Cell<u8> = const { Cell::new(0) };
}

/// The number of nodes in this thread's current run.
pub(super) fn cluster_size() -> u8 {
    CLUSTER_SIZE.get()
}

/// Makes this thread's program stop for a debugger before it handles its next event.
pub fn pause_at_next_event() {
    PAUSE_REQUESTED.set(true);
}

/// A connection to a process that hosts nodes, and the state of its current run.
pub(super) struct Link {
    peer: Box<dyn Peer>,
    request_buffer: Vec<u8>,
    response: String,
    /// Number of events sent in this run. `None` until the run has been announced to the process.
    event_count: Option<u32>,
    /// The states that were captured in this run, by the names that the program gave them.
    states: BTreeMap<String, StateName>,
    /// The number of nodes in this run.
    node_count: u8,
    /// Whether [`Link::is_in_sync`] is called after the run, which makes a check at its start unnecessary.
    checks_sync_at_end: bool,
}

/// Marks the start of a new run on this thread.
pub(super) fn begin_run() {
    LINK.with_borrow_mut(|link| link.iter_mut().for_each(|link| link.event_count = None));
}

/// Sends an event to this thread's process, records what it logs, and calls `on_response` on the response.
///
/// # Panics
///
/// If the process exits or does not respond. The simulator reports this as a failure.
pub(super) fn send_event<R: Replica, T>(
    line: &Line<'_>,
    effects: &mut Effects<'_, R>,
    on_response: impl FnOnce(&str, &mut BTreeMap<String, StateName>, &mut Effects<'_, R>) -> T,
) -> T {
    // An interleaved run is suspended while it waits for the response, so it must not leave its link in `LINK`.
    // The link is only put back if the response could be used. Otherwise the next run starts a new process.
    let mut link = take_link().unwrap_or_else(|error| fail_step(error));
    let event_count = link.event_count.unwrap_or_else(|| {
        link.states.clear();
        link.announce_run().unwrap_or_else(|error| fail_step(error));
        0
    });
    if event_count >= MAX_EVENTS {
        fail_step(format!(
            "run still not finished after {MAX_EVENTS} events; check for an endless message loop"
        ));
    }
    link.event_count = Some(event_count + 1);
    if let Line::Start(start) = line {
        link.node_count = start.voters;
    }
    if PAUSE_REQUESTED.take() {
        link.pause().unwrap_or_else(|error| fail_step(error));
    }
    if let Some(extra) = link.peer.unasked() {
        fail_step(unexpected_output_error(&[&extra]));
    }
    let sent = link.round_trip(line);
    if effects.is_logging() {
        effects.log(link.peer.log());
    }
    sent.unwrap_or_else(|error| fail_step(error));
    // The effects of an interrupted step depend on timing, and so does the state of its process.
    if let Some(hang) = reported_hang(&link.response) {
        fail_step(hang);
    }
    CLUSTER_SIZE.set(link.node_count);
    let Link { response, states, .. } = &mut *link;
    let result = on_response(response, states, effects);
    LINK.set(Some(link));
    result
}

/// Takes this thread's link, or starts a process if there is none.
pub(super) fn take_link() -> Result<Box<Link>, String> {
    let start =
        || Ok(Box::new(Link::connect(&REGISTERED_PROGRAM.get().expect("a program was named").start)?.0));
    LINK.take().map_or_else(start, Ok)
}

/// Makes `link` this thread's link. Returns the one that it replaces.
pub(super) fn replace_link(link: Box<Link>) -> Option<Box<Link>> {
    LINK.replace(Some(link))
}

/// Sets this thread's link aside while `work` resumes interleaved runs.
pub(super) fn without_link<T>(work: impl FnOnce() -> T) -> T {
    let saved = LINK.take();
    let result = work();
    LINK.set(saved);
    result
}

/// Performs a run over `peer`. Returns false if a response could not be used, or belonged to another event.
pub(super) fn with_peer(peer: Box<dyn Peer>, run: impl FnOnce()) -> bool {
    LINK.set(Some(Box::new(Link { checks_sync_at_end: true, ..Link::new(peer) })));
    run();
    LINK.take().is_some_and(|mut link| link.is_in_sync())
}

impl Link {
    fn new(peer: Box<dyn Peer>) -> Self {
        Self {
            peer,
            request_buffer: Vec::new(),
            response: String::new(),
            event_count: None,
            states: BTreeMap::new(),
            node_count: 0,
            checks_sync_at_end: false,
        }
    }

    /// Starts the program and performs the `hello` handshake.
    ///
    /// # Errors
    ///
    /// If it cannot be started or its response is invalid. The message gives the remedy.
    pub(super) fn connect(start: &Starter) -> Result<(Self, Hello), String> {
        let mut link = Self::new(start()?);
        link.round_trip(&Line::Hello { protocol: PROTOCOL_VERSION })?;
        let mut hello: Hello = parse_response(&link.response)?;
        for text in [&mut hello.name, &mut hello.version].into_iter().chain(&mut hello.options) {
            *text = single_line(text);
        }
        Ok((link, hello))
    }

    pub(super) fn peer(&mut self) -> &mut dyn Peer {
        self.peer.as_mut()
    }

    /// Returns true if responses and events are still in sync. It sends `hello`, because only that
    /// response has a `name` field.
    fn is_in_sync(&mut self) -> bool {
        self.round_trip(&Line::Hello { protocol: PROTOCOL_VERSION }).is_ok()
            && parse_response::<Hello>(&self.response).is_ok()
    }

    /// Opens the program's own debugger if it has one, and otherwise waits for one to attach.
    fn pause(&mut self) -> Result<(), String> {
        if REGISTERED_PROGRAM.get().is_some_and(|program| program.hello.debugger) {
            return self.round_trip(&Line::Pause {});
        }
        self.peer.wait_for_debugger();
        Ok(())
    }

    /// Sends a line and reads the response.
    fn round_trip(&mut self, line: &Line<'_>) -> Result<(), String> {
        self.request_buffer.clear();
        serde_json::to_writer(&mut self.request_buffer, line).map_err(|error| error.to_string())?;
        self.request_buffer.push(b'\n');
        self.response.clear();
        self.peer.ask(&self.request_buffer, &mut self.response)
    }

    /// Announces a new run to the process, and checks that its responses are in sync.
    fn announce_run(&mut self) -> Result<(), String> {
        self.round_trip(&Line::Run {})?;
        if self.checks_sync_at_end {
            return Ok(());
        }
        let run_response = self.response.clone();
        self.round_trip(&Line::Hello { protocol: PROTOCOL_VERSION })?;
        match parse_response::<Hello>(&self.response) {
            Ok(_) => Ok(()),
            Err(_) => Err(unexpected_output_error(&[&run_response, &self.response])),
        }
    }
}

/// The error message for output that does not correspond to an event.
pub(super) fn unexpected_output_error(lines: &[&str]) -> String {
    let quote =
        |line: &&str| format!("`{}`", line.trim_end().chars().take(MAX_QUOTE_CHARS).collect::<String>());
    let quoted: Vec<String> = lines.iter().map(quote).collect();
    format!("unexpected output from the program: {}; print exactly one response per event", quoted.join(", "))
}
