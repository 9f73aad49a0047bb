//! The connection to the program under test, which responds to each line with one line.
//!
//! Each thread has its own child process for each release, which is started on first use and restarted if it exits.
//! The CLI decides how processes are started and monitored.

use crate::program::errors::{MAX_QUOTE_CHARS, fail_step, parse_response, sanitize_line};
use crate::program::fast::write_event;
use crate::program::protocol::{Hello, Line, OwnTimeout, Stacks};
use crate::program::stored::RunStore;
use std::cell::{Cell, RefCell};
use std::sync::OnceLock;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Release;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Limitation, Replica, UnsupportedChange};

/// The version of the JSON line protocol, sent in the `hello` event.
const PROTOCOL_VERSION: u32 = 1;

/// A run that sends more events than this limit fails. The simulator ends a run that is merely long a little
/// earlier, so only an endless exchange of messages gets here. A Python program takes about half a minute for that.
const MAX_EVENTS_PER_RUN: u32 = 510_000;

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
    /// If the process does not respond to every line. The default implementation always fails.
    fn ask_all(&mut self, lines: &[u8], count: usize, responses: &mut String) -> Result<(), String> {
        let _ = (lines, count, responses);
        Err("this process takes one event at a time".to_owned())
    }

    /// Returns true if the process was killed because it did not respond in time.
    fn has_timed_out(&self) -> bool {
        false
    }

    /// Returns unsolicited output: a line that the process printed after its last response, if any.
    fn unasked(&mut self) -> Option<String>;

    /// Returns the log output that the process wrote while handling the last event, even if the
    /// process did not respond to that event.
    fn log(&mut self) -> String {
        String::new()
    }

    /// Blocks until the user has attached a debugger to the process.
    fn wait_for_debugger(&mut self) {}
}

/// A function that starts the program under test as a child process, or returns an error message.
pub type Starter = Box<dyn Fn() -> Result<Box<dyn Peer>, String> + Send + Sync>;

/// The program under test, or its old release. There is at most one of each per `whitewater` process.
pub(super) struct RegisteredProgram {
    /// The command line as the user typed it.
    pub(super) command_line: String,
    pub(super) start_process: Starter,
    pub(super) hello: Hello,
    pub(super) waived_properties: Vec<Property>,
    pub(super) quorum_sizes: QuorumSizes,
    pub(super) unsupported_changes: Vec<UnsupportedChange>,
    pub(super) limitations: Vec<Limitation>,
}

pub(super) static REGISTERED_PROGRAM: OnceLock<RegisteredProgram> = OnceLock::new();
pub(super) static OLD_PROGRAM: OnceLock<RegisteredProgram> = OnceLock::new();

pub(super) fn program_of(release: Release) -> Option<&'static RegisteredProgram> {
    match release {
        Release::Old => OLD_PROGRAM.get(),
        Release::New => REGISTERED_PROGRAM.get(),
    }
}

/// Returns true if the program has an old release to be upgraded from.
#[must_use]
pub fn has_old_release() -> bool {
    OLD_PROGRAM.get().is_some()
}

/// Returns true if an external program has been registered as the system under test.
#[must_use]
pub fn is_registered() -> bool {
    REGISTERED_PROGRAM.get().is_some()
}

/// The options that the program declares in its `hello` response. Empty if there is no program.
#[must_use]
pub fn declared_options() -> &'static [String] {
    REGISTERED_PROGRAM.get().map_or(&[], |program| &program.hello.options)
}

/// The options that the program draws by itself.
#[must_use]
pub fn drawn_options() -> &'static [String] {
    REGISTERED_PROGRAM.get().map_or(&[], |program| &program.hello.drawn_options)
}

/// What the program's kit cannot test. Empty if it uses no kit.
#[must_use]
pub fn kit_limits() -> Vec<String> {
    let limits = REGISTERED_PROGRAM.get().into_iter().flat_map(|program| &program.hello.kit_limits);
    limits.map(|limit| sanitize_line(limit)).collect()
}

/// Returns true if the program declares that it is compiled, and interleaves its runs.
#[must_use]
pub fn has_fast_steps() -> bool {
    REGISTERED_PROGRAM.get().is_some_and(|program| program.hello.compiled && program.hello.slots > 1)
}

/// Returns true if the program declares that its messages may be handles.
#[must_use]
pub fn has_message_references() -> bool {
    REGISTERED_PROGRAM.get().is_some_and(|program| program.hello.message_references)
}

thread_local! {
    static THREAD_CONNECTION: RefCell<Option<Box<RunConnection>>> = const { RefCell::new(None) };
    static DEBUGGER_PAUSE_REQUESTED: Cell<bool> = const { Cell::new(false) };
    static CLUSTER_SIZE: Cell<u8> = const { Cell::new(0) };
}

/// The number of nodes in this thread's current run.
pub(super) fn cluster_size() -> u8 {
    CLUSTER_SIZE.get()
}

/// Makes this thread's program stop for a debugger before it handles its next event.
pub fn pause_at_next_event() {
    DEBUGGER_PAUSE_REQUESTED.set(true);
}

/// The processes that host the nodes of a thread's runs, and the state of the current run.
#[derive(Default)]
pub(super) struct RunConnection {
    /// By release.
    processes: [Option<Process>; 2],
    /// Number of events sent in this run.
    event_count: u32,
    store: RunStore,
    /// The number of nodes in this run.
    node_count: u8,
    /// Whether [`Process::responses_match_events`] is called after the run. If so, the check that responses match
    /// their events is skipped at the start of the run.
    checks_responses_after_run: bool,
}

/// A process of one release.
pub(super) struct Process {
    peer: Box<dyn Peer>,
    request_buffer: Vec<u8>,
    response: String,
    /// Whether the current run has been announced to it.
    is_in_run: bool,
}

/// Marks the start of a new run on this thread.
pub(super) fn begin_run() {
    THREAD_CONNECTION.with_borrow_mut(|link| {
        if let Some(link) = link {
            link.event_count = 0;
            link.processes.iter_mut().flatten().for_each(|process| process.is_in_run = false);
        }
    });
}

/// Calls `read` with what the program has stored in this thread's current run.
pub(super) fn with_run_store<T>(read: impl FnOnce(&RunStore) -> T) -> T {
    THREAD_CONNECTION.with_borrow(|link| match link.as_ref().filter(|link| link.event_count > 0) {
        Some(link) => read(&link.store),
        None => read(&RunStore::default()),
    })
}

/// Sends an event to this thread's child process of a release, records the process's log output, and passes
/// the response to `on_response`.
///
/// # Panics
///
/// If the process exits or does not respond. The simulator reports this as a failure.
pub(super) fn send_event<R: Replica, T>(
    release: Release,
    event: &Line<'_>,
    effects: &mut Effects<'_, R>,
    on_response: impl FnOnce(&str, &mut RunStore, &mut Effects<'_, R>) -> T,
) -> T {
    // An interleaved run is suspended while it waits for the response, so take the link out of the
    // thread-local meanwhile. The link is restored only after a valid response; after a failure,
    // the next run starts new processes.
    let mut link = take_connection();
    let RunConnection { processes, event_count, store, node_count, checks_responses_after_run } = &mut *link;
    if *event_count == 0 {
        *store = RunStore::default();
    }
    let process = start_if_missing(processes, release).unwrap_or_else(|error| fail_step(error));
    if !process.is_in_run {
        process.announce_run(!*checks_responses_after_run).unwrap_or_else(|error| fail_step(error));
    }
    if *event_count >= MAX_EVENTS_PER_RUN {
        fail_step(format!(
            "run still not finished after {MAX_EVENTS_PER_RUN} events; check for an endless message loop"
        ));
    }
    *event_count += 1;
    if let Line::Start(start_event) = event {
        *node_count = start_event.voters;
    }
    if DEBUGGER_PAUSE_REQUESTED.take() {
        process.pause_for_debugger(release).unwrap_or_else(|error| fail_step(error));
    }
    if let Some(extra_output) = process.peer.unasked() {
        fail_step(unexpected_output_error(&[&extra_output]));
    }
    let send_result = process.round_trip(event);
    if effects.is_logging() {
        effects.log(process.peer.log());
    }
    send_result.unwrap_or_else(|error| fail_step(error));
    CLUSTER_SIZE.set(*node_count);
    let result = on_response(&process.response, store, effects);
    THREAD_CONNECTION.set(Some(link));
    result
}

/// Asks where a node of the current run is blocked. After an error, the next run starts new processes.
pub(super) fn request_stacks(release: Release, node: u8) -> Result<Vec<String>, String> {
    let mut link = take_connection();
    let process = link.processes[release as usize].as_mut().ok_or("the program has ended")?;
    process.round_trip(&Line::Stacks { node })?;
    let Stacks { stacks } = parse_response(&process.response)?;
    THREAD_CONNECTION.set(Some(link));
    Ok(stacks)
}

/// Asks a process of its own for the Raft's max election timeout.
pub(super) fn request_own_timeout(program: &RegisteredProgram) -> Result<OwnTimeout, String> {
    let (mut process, _) = Process::connect(&program.start_process)?;
    process.round_trip(&Line::OwnTimeout {})?;
    parse_response(&process.response)
}

/// Takes this thread's connection to the program, or a new one without processes.
pub(super) fn take_connection() -> Box<RunConnection> {
    THREAD_CONNECTION.take().unwrap_or_default()
}

/// Stores `link` as this thread's connection to the program, and returns the previous connection.
pub(super) fn replace_connection(link: Box<RunConnection>) -> Option<Box<RunConnection>> {
    THREAD_CONNECTION.replace(Some(link))
}

/// Calls `resume_runs` with this thread's connection removed, and restores the connection afterwards.
pub(super) fn without_connection<T>(resume_runs: impl FnOnce() -> T) -> T {
    let saved_connection = THREAD_CONNECTION.take();
    let result = resume_runs();
    THREAD_CONNECTION.set(saved_connection);
    result
}

/// Executes `run` with `peers`, one for each release, as this thread's connection. Returns false if a response was
/// invalid or belonged to another event.
pub(super) fn run_with_peers(peers: [Box<dyn Peer>; 2], run: impl FnOnce()) -> bool {
    THREAD_CONNECTION.set(Some(Box::new(RunConnection {
        processes: peers.map(|peer| Some(Process::new(peer))),
        checks_responses_after_run: true,
        ..RunConnection::default()
    })));
    run();
    THREAD_CONNECTION.take().is_some_and(|mut link| {
        let mut processes = link.processes.iter_mut().flatten();
        processes.all(|process| process.request_buffer.is_empty() || process.responses_match_events())
    })
}

fn start_if_missing(processes: &mut [Option<Process>; 2], release: Release) -> Result<&mut Process, String> {
    match &mut processes[release as usize] {
        Some(process) => Ok(process),
        missing @ None => {
            let program = program_of(release).expect("a node runs only a release that is registered");
            Ok(missing.insert(Process::connect(&program.start_process)?.0))
        }
    }
}

impl RunConnection {
    /// The process of a release, which is started if necessary.
    pub(super) fn peer(&mut self, release: Release) -> Result<&mut dyn Peer, String> {
        Ok(start_if_missing(&mut self.processes, release)?.peer.as_mut())
    }

    pub(super) fn has_timed_out(&self) -> bool {
        self.processes.iter().flatten().any(|process| process.peer.has_timed_out())
    }
}

impl Process {
    fn new(peer: Box<dyn Peer>) -> Self {
        Self { peer, request_buffer: Vec::new(), response: String::new(), is_in_run: false }
    }

    /// Starts the program and performs the `hello` handshake.
    ///
    /// # Errors
    ///
    /// If the program cannot be started or its response is invalid. The message suggests a fix.
    pub(super) fn connect(start_process: &Starter) -> Result<(Self, Hello), String> {
        let mut process = Self::new(start_process()?);
        process.round_trip(&Line::Hello { protocol: PROTOCOL_VERSION })?;
        let mut hello: Hello = parse_response(&process.response)?;
        for text in [&mut hello.name, &mut hello.version].into_iter().chain(&mut hello.options) {
            *text = sanitize_line(text);
        }
        Ok((process, hello))
    }

    /// Returns true if each response still belongs to the event just sent. The check sends `hello`,
    /// whose response is the only one with a `name` field.
    fn responses_match_events(&mut self) -> bool {
        self.round_trip(&Line::Hello { protocol: PROTOCOL_VERSION }).is_ok()
            && parse_response::<Hello>(&self.response).is_ok()
    }

    /// Opens the program's own debugger if it has one, and otherwise waits for one to attach.
    fn pause_for_debugger(&mut self, release: Release) -> Result<(), String> {
        if program_of(release).is_some_and(|program| program.hello.debugger) {
            return self.round_trip(&Line::Pause {});
        }
        self.peer.wait_for_debugger();
        Ok(())
    }

    /// Sends a line and reads the response.
    fn round_trip(&mut self, event: &Line<'_>) -> Result<(), String> {
        self.request_buffer.clear();
        write_event(&mut self.request_buffer, event).map_err(|error| error.to_string())?;
        self.request_buffer.push(b'\n');
        self.response.clear();
        self.peer.ask(&self.request_buffer, &mut self.response)
    }

    /// Announces a new run to the process. With `checks_responses`, checks that it has printed no extra lines.
    fn announce_run(&mut self, checks_responses: bool) -> Result<(), String> {
        self.round_trip(&Line::Run {})?;
        self.is_in_run = true;
        if !checks_responses {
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
    let quote_line =
        |line: &&str| format!("`{}`", line.trim_end().chars().take(MAX_QUOTE_CHARS).collect::<String>());
    let quoted_lines: Vec<String> = lines.iter().map(quote_line).collect();
    format!(
        "unexpected output from the program: {}; print exactly one response per event",
        quoted_lines.join(", ")
    )
}
