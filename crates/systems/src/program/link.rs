//! The program at the other end: it gets a line and answers with one.
//!
//! Each thread has a process of its own, which starts when it is first needed, and again after one has ended. How a process
//! is started and watched is up to the command.

use crate::program::errors::{QUOTED, blame, reported_hang, single_line, understood};
use crate::program::protocol::{Hello, Line};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::property::Property;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Replica;
use whitewater_sim::words::StateName;

/// The version of the protocol.
const PROTOCOL: u32 = 1;

/// A run with more events than this is given up. The longest built-in scenario has a tenth of them, and this many take a
/// program in Python half a minute.
const MOST_EVENTS: u32 = 500_000;

/// A process that speaks the line protocol.
pub trait Peer {
    /// Sends one line and reads the response.
    ///
    /// # Errors
    ///
    /// If the process does not respond. The message gives the cause.
    fn ask(&mut self, line: &[u8], answer: &mut String) -> Result<(), String>;

    /// Sends `count` lines and reads as many responses.
    ///
    /// # Errors
    ///
    /// If the process does not respond to all of them. The default always fails.
    fn ask_all(&mut self, lines: &[u8], count: usize, answers: &mut String) -> Result<(), String> {
        let _ = (lines, count, answers);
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

/// Starts a process, or says why it cannot be started.
pub type Starter = Box<dyn Fn() -> Result<Box<dyn Peer>, String> + Send + Sync>;

/// The program that is tested. There is one in a process of this command.
pub(super) struct Launch {
    /// What the user calls it.
    pub(super) typed: String,
    pub(super) start: Starter,
    pub(super) hello: Hello,
    pub(super) waived: Vec<Property>,
    pub(super) quorum_sizes: QuorumSizes,
}

pub(super) static LAUNCH: OnceLock<Launch> = OnceLock::new();

/// Returns true if this process has a program to test.
#[must_use]
pub fn is_named() -> bool {
    LAUNCH.get().is_some()
}

/// The options that the program declares in its `hello` response. Empty if there is no program.
#[must_use]
pub fn declared_options() -> &'static [String] {
    LAUNCH.get().map_or(&[], |launch| &launch.hello.options)
}

thread_local! {
    static LINK: RefCell<Option<Box<Link>>> = const { RefCell::new(None) };
    static PAUSE: Cell<bool> = const { Cell::new(false) };
    static CLUSTER_SIZE: Cell<u8> = const { Cell::new(0) };
}

/// The number of nodes in this thread's current run.
pub(super) fn cluster_size() -> u8 {
    CLUSTER_SIZE.get()
}

/// Makes this thread's program stop for a debugger before it handles its next event.
pub fn pause_at_next_event() {
    PAUSE.set(true);
}

/// A process that plays nodes, and what it has said of the present run.
pub(super) struct Link {
    peer: Box<dyn Peer>,
    line: Vec<u8>,
    answer: String,
    /// How many events of this run the process has been told. `None` if it does not know that a run has begun.
    events: Option<u32>,
    /// The states that were captured in this run, by the names that the program gave them.
    states: BTreeMap<String, StateName>,
    /// The number of nodes in this run.
    nodes: u8,
    /// Whether [`Link::is_in_step`] is called after the run, so that its start needs no such check.
    is_checked_at_end: bool,
}

/// A new run begins on this thread.
pub(super) fn begin() {
    LINK.with_borrow_mut(|link| link.iter_mut().for_each(|link| link.events = None));
}

/// Sends an event to this thread's process, records what it logs, and calls `with` on the response.
///
/// # Panics
///
/// If the process ends or does not answer. The world turns that into a finding.
pub(super) fn ask<R: Replica, T>(
    line: &Line<'_>,
    effects: &mut Effects<'_, R>,
    with: impl FnOnce(&str, &mut BTreeMap<String, StateName>, &mut Effects<'_, R>) -> T,
) -> T {
    // An interleaved run is suspended while it waits for the response, so it must not leave its link in `LINK`.
    // The link is only put back if the response could be used. Otherwise the next run starts a new process.
    let mut link = take_link().unwrap_or_else(|trouble| blame(trouble));
    let events = link.events.unwrap_or_else(|| {
        link.states.clear();
        link.begins().unwrap_or_else(|trouble| blame(trouble));
        0
    });
    if events >= MOST_EVENTS {
        blame(format!(
            "run still not finished after {MOST_EVENTS} events; check for an endless message loop"
        ));
    }
    link.events = Some(events + 1);
    if let Line::Start(start) = line {
        link.nodes = start.voters;
    }
    if PAUSE.take() {
        link.pause().unwrap_or_else(|trouble| blame(trouble));
    }
    if let Some(extra) = link.peer.unasked() {
        blame(unasked_for(&[&extra]));
    }
    let response = link.told(line);
    if effects.is_logging() {
        effects.log(link.peer.log());
    }
    response.unwrap_or_else(|trouble| blame(trouble));
    // The effects of an interrupted step depend on timing, and so does the state of its process.
    if let Some(hang) = reported_hang(&link.answer) {
        blame(hang);
    }
    CLUSTER_SIZE.set(link.nodes);
    let Link { answer, states, .. } = &mut *link;
    let result = with(answer, states, effects);
    LINK.set(Some(link));
    result
}

/// Takes this thread's link, or starts a process if there is none.
pub(super) fn take_link() -> Result<Box<Link>, String> {
    let start = || Ok(Box::new(Link::greeted(&LAUNCH.get().expect("a program was named").start)?.0));
    LINK.take().map_or_else(start, Ok)
}

/// Makes `link` this thread's link. Returns the one that it replaces.
pub(super) fn keep_link(link: Box<Link>) -> Option<Box<Link>> {
    LINK.replace(Some(link))
}

/// Sets this thread's link aside while `work` resumes interleaved runs.
pub(super) fn without_link<T>(work: impl FnOnce() -> T) -> T {
    let own = LINK.take();
    let result = work();
    LINK.set(own);
    result
}

/// Performs a run over `peer`. Returns false if a response could not be used, or belonged to another event.
pub(super) fn with_peer(peer: Box<dyn Peer>, run: impl FnOnce()) -> bool {
    LINK.set(Some(Box::new(Link { is_checked_at_end: true, ..Link::new(peer) })));
    run();
    LINK.take().is_some_and(|mut link| link.is_in_step())
}

impl Link {
    fn new(peer: Box<dyn Peer>) -> Self {
        Self {
            peer,
            line: Vec::new(),
            answer: String::new(),
            events: None,
            states: BTreeMap::new(),
            nodes: 0,
            is_checked_at_end: false,
        }
    }

    /// Starts a program and greets it.
    ///
    /// # Errors
    ///
    /// If it cannot be started, or its answer is wrong. The text says what to do.
    pub(super) fn greeted(start: &Starter) -> Result<(Self, Hello), String> {
        let mut link = Self::new(start()?);
        link.told(&Line::Hello { protocol: PROTOCOL })?;
        let mut hello: Hello = understood(&link.answer)?;
        for text in [&mut hello.name, &mut hello.version].into_iter().chain(&mut hello.options) {
            *text = single_line(text);
        }
        Ok((link, hello))
    }

    pub(super) fn peer(&mut self) -> &mut dyn Peer {
        self.peer.as_mut()
    }

    /// Returns true if every response so far belonged to its event. Only the response to `hello` has a name.
    fn is_in_step(&mut self) -> bool {
        self.told(&Line::Hello { protocol: PROTOCOL }).is_ok() && understood::<Hello>(&self.answer).is_ok()
    }

    /// Opens the program's own debugger if it has one, and otherwise waits for one to attach.
    fn pause(&mut self) -> Result<(), String> {
        if LAUNCH.get().is_some_and(|launch| launch.hello.debugger) {
            return self.told(&Line::Pause {});
        }
        self.peer.wait_for_debugger();
        Ok(())
    }

    /// Sends a line and reads the answer.
    fn told(&mut self, line: &Line<'_>) -> Result<(), String> {
        self.line.clear();
        serde_json::to_writer(&mut self.line, line).map_err(|error| error.to_string())?;
        self.line.push(b'\n');
        self.answer.clear();
        self.peer.ask(&self.line, &mut self.answer)
    }

    /// Tells the process that a new run begins, and checks that its responses are in step.
    fn begins(&mut self) -> Result<(), String> {
        self.told(&Line::Run {})?;
        if self.is_checked_at_end {
            return Ok(());
        }
        let answer = self.answer.clone();
        self.told(&Line::Hello { protocol: PROTOCOL })?;
        match understood::<Hello>(&self.answer) {
            Ok(_) => Ok(()),
            Err(_) => Err(unasked_for(&[&answer, &self.answer])),
        }
    }
}

/// What is wrong if answers and events are out of step.
pub(super) fn unasked_for(lines: &[&str]) -> String {
    let quoted = |line: &&str| format!("`{}`", line.trim_end().chars().take(QUOTED).collect::<String>());
    let quoted: Vec<String> = lines.iter().map(quoted).collect();
    format!("unexpected output from the program: {}; print exactly one response per event", quoted.join(", "))
}
