//! Connects the process of an external Raft to its adapter and to the terminal.

use crate::output::eprint;
use crate::program::attach::wait_for_debugger;
use serde_json::{Map, Value};
use whitewater_host::ExternalProcess;
use whitewater_systems::program::Peer;

pub(super) struct ProgramPeer {
    pub(super) process: ExternalProcess,
    pub(super) has_responded: bool,
    /// Whether to show what the program prints before its first response.
    pub(super) prints_startup_output: bool,
}

/// A program that prints more lines than this before it responds is taken to speak no protocol.
const MAX_STARTUP_LINES: usize = 10_000;

impl ProgramPeer {
    /// Skips what the program prints before its client has taken over standard output.
    fn ask_first(&mut self, mut hello: &[u8], response: &mut String) -> Result<(), String> {
        let (mut output, mut line) = (String::new(), String::new());
        for _ in 0..MAX_STARTUP_LINES {
            line.clear();
            if let Err(error) = self.process.ask(std::mem::take(&mut hello), 1, &mut line) {
                let Some(first_line) = output.lines().find(|line| !line.trim().is_empty()) else {
                    return Err(error);
                };
                let quote = String::from_iter(first_line.chars().take(200));
                return Err(format!("{error}\n        its stdout had `{quote}`, but no response to `hello`"));
            }
            let start = start_of_hello(&line);
            output += &line[..start.unwrap_or(line.len())];
            if let Some(start) = start {
                line.drain(..start);
                break;
            }
            self.process.continue_startup();
        }
        *response += &line;
        if self.prints_startup_output {
            output.lines().chain(self.log().lines()).for_each(eprint);
        }
        Ok(())
    }
}

/// Where the response to `hello` begins, if the line has one. Output without a line break ends up in front of it.
fn start_of_hello(line: &str) -> Option<usize> {
    match serde_json::from_str::<Map<String, Value>>(line) {
        // A logger may write JSON too. Any other object is a response, whose mistakes the caller reports.
        Ok(fields) => {
            ["level", "msg", "message", "time"].iter().all(|name| !fields.contains_key(*name)).then_some(0)
        }
        Err(_) => line.find("{\"name\""),
    }
}

impl Peer for ProgramPeer {
    fn ask(&mut self, line: &[u8], response: &mut String) -> Result<(), String> {
        self.ask_all(line, 1, response)
    }

    fn ask_all(&mut self, lines: &[u8], count: usize, responses: &mut String) -> Result<(), String> {
        if std::mem::replace(&mut self.has_responded, true) {
            self.process.ask(lines, count, responses)
        } else {
            assert_eq!(count, 1, "a session begins with `hello`");
            self.ask_first(lines, responses)
        }
    }

    fn has_timed_out(&self) -> bool {
        self.process.has_timed_out()
    }

    fn unasked(&mut self) -> Option<String> {
        self.process.unasked()
    }

    fn log(&mut self) -> String {
        self.process.log()
    }

    fn wait_for_debugger(&mut self) {
        wait_for_debugger(self.process.id());
    }
}
