//! The program at the other end: it gets a line and answers with one.
//!
//! Each thread has a process of its own, which starts when it is first needed, and again after one has ended. How a process
//! is started and watched is up to the command.

use crate::program::errors::{QUOTED, blame, reported_hang, single_line, understood};
use crate::program::protocol::{Hello, Line};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::OnceLock;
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
    static LINK: RefCell<Option<Link>> = const { RefCell::new(None) };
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
    if let Line::Start(start) = line {
        CLUSTER_SIZE.set(start.voters);
    }
    LINK.with_borrow_mut(|place| {
        let mut link = place.take().unwrap_or_else(|| {
            let launch = LAUNCH.get().expect("a program was named");
            Link::greeted(&launch.start).unwrap_or_else(|trouble| blame(trouble)).0
        });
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
        if PAUSE.take() {
            link.pause().unwrap_or_else(|trouble| blame(trouble));
        }
        if let Some(extra) = link.peer.unasked() {
            blame(unasked_for(&[&extra]));
        }
        // A process of which the last answer could not be used begins anew: the link is only put back after this.
        let response = link.told(line);
        if effects.is_logging() {
            effects.log(link.peer.log());
        }
        response.unwrap_or_else(|trouble| blame(trouble));
        // The effects of an interrupted step depend on timing, and so does the state of its process.
        if let Some(hang) = reported_hang(&link.answer) {
            blame(hang);
        }
        let Link { answer, states, .. } = &mut link;
        let result = with(answer, states, effects);
        *place = Some(link);
        result
    })
}

impl Link {
    /// Starts a program and greets it.
    ///
    /// # Errors
    ///
    /// If it cannot be started, or its answer is wrong. The text says what to do.
    pub(super) fn greeted(start: &Starter) -> Result<(Self, Hello), String> {
        let (line, answer, states) = (Vec::new(), String::new(), BTreeMap::new());
        let mut link = Self { peer: start()?, line, answer, events: None, states };
        link.told(&Line::Hello { protocol: PROTOCOL })?;
        let mut hello: Hello = understood(&link.answer)?;
        for text in [&mut hello.name, &mut hello.version].into_iter().chain(&mut hello.options) {
            *text = single_line(text);
        }
        Ok((link, hello))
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

    /// A new run begins. Only the answer to `hello` has a name, so it shows whether answers and events are in step.
    fn begins(&mut self) -> Result<(), String> {
        self.told(&Line::Run {})?;
        let answer = self.answer.clone();
        self.told(&Line::Hello { protocol: PROTOCOL })?;
        match understood::<Hello>(&self.answer) {
            Ok(_) => Ok(()),
            Err(_) => Err(unasked_for(&[&answer, &self.answer])),
        }
    }
}

/// What is wrong if answers and events are out of step.
fn unasked_for(lines: &[&str]) -> String {
    let quoted = |line: &&str| format!("`{}`", line.trim_end().chars().take(QUOTED).collect::<String>());
    let quoted: Vec<String> = lines.iter().map(quoted).collect();
    format!("unexpected output from the program: {}; print exactly one response per event", quoted.join(", "))
}
