//! Connects the process of an external Raft to its adapter and to the terminal.

use crate::output::eprint;
use crate::program::attach::wait_for_debugger;
use whitewater_host::internal::ExternalProcess;
use whitewater_systems::program::Peer;

pub(super) struct ProgramPeer {
    pub(super) process: ExternalProcess,
    /// Whether to print what the program writes to standard error before its first response.
    pub(super) prints_startup_output: bool,
}

impl Peer for ProgramPeer {
    fn ask(&mut self, line: &[u8], response: &mut String) -> Result<(), String> {
        self.ask_all(line, 1, response)
    }

    fn ask_all(&mut self, lines: &[u8], count: usize, responses: &mut String) -> Result<(), String> {
        self.process.ask(lines, count, responses)?;
        if std::mem::take(&mut self.prints_startup_output) {
            self.log().lines().for_each(eprint);
        }
        Ok(())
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
