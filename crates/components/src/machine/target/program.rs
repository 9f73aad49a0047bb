//! Speaks the state machine protocol with the user's program.

use crate::kind::component::ComponentError;
use crate::kind::start::ComponentCommand;
use crate::machine::MACHINE;
use serde_json::json;
use whitewater_host::internal::{Connection, Launcher, Timeouts};
use whitewater_machine::internal::{
    Call, Declarations, Host, HostError, Outcome, PROGRAM_ENV_VAR, PROTOCOL_VERSION, Request, Response,
    engine_fingerprint,
};

/// The number of processes for a machine whose hash order is fixed for the life of a process.
const HASH_SEED_COUNT: usize = 4;

/// One build of the state machine.
pub(super) struct MachineProgram {
    launcher: Launcher,
    pub(super) declarations: Declarations,
    /// Whether the program contains this version of the engine, and the machine needs no sandbox.
    can_run_seeds: bool,
}

impl MachineProgram {
    /// Starts the program once, to learn its declarations.
    pub(super) fn greet(command: &ComponentCommand<'_>, timeouts: Timeouts) -> Result<Self, ComponentError> {
        let error = |reason: String| command.greeting_error(&MACHINE, &reason);
        let launcher = Launcher::new(command.line, command.working_dir, timeouts).map_err(error)?;
        let program = Self { launcher, declarations: Declarations::default(), can_run_seeds: false };
        let (_, mut declarations) = program.spawn(0).map_err(error)?;
        let can_run_seeds = declarations.engine.take() == Some(engine_fingerprint()) && !declarations.durable;
        Ok(Self { declarations, can_run_seeds, ..program })
    }

    fn spawn(&self, hash_seed: usize) -> Result<(Connection, Declarations), String> {
        let env = vec![(PROGRAM_ENV_VAR, "1".to_owned()), ("PYTHONHASHSEED", hash_seed.to_string())];
        self.launcher.greet(env, PROTOCOL_VERSION)
    }
}

/// Runs the replicas of one build for one thread.
pub(super) struct ProgramHost<'a> {
    program: &'a MachineProgram,
    /// One for each hash seed. A process that has failed is replaced when it is next needed.
    connections: [Option<Connection>; HASH_SEED_COUNT],
    /// The position of the process that hosts the current replica.
    current: usize,
    is_isolated: bool,
    keeps_output: bool,
    output: String,
    request_line: Vec<u8>,
}

impl<'a> ProgramHost<'a> {
    pub(super) fn new(program: &'a MachineProgram) -> Self {
        let (connections, output, request_line) = Default::default();
        Self {
            program,
            connections,
            current: 0,
            is_isolated: false,
            keeps_output: false,
            output,
            request_line,
        }
    }

    /// Lets a Rust program run a whole seed. Returns `None` if it cannot, or if it hung or exited: running
    /// the seed call by call then shows in which.
    pub(super) fn run_remotely(&mut self, seed: u64) -> Option<Outcome> {
        let mut connection = self.program.can_run_seeds.then(|| self.take_connection().ok())??;
        let outcome = connection.ask_json(&json!({ "call": "run", "seed": seed })).ok()?;
        self.connections[self.current] = Some(connection);
        Some(outcome)
    }

    fn take_connection(&mut self) -> Result<Connection, HostError> {
        let spawn = || self.program.spawn(self.current).map(|(connection, _)| connection);
        let connection = self.connections[self.current].take().map_or_else(spawn, Ok);
        connection
            .map_err(|reason| HostError::Aborted(format!("the state machine no longer starts: {reason}")))
    }
}

impl Host for ProgramHost<'_> {
    fn declarations(&self) -> &Declarations {
        &self.program.declarations
    }

    fn call(&mut self, request: &Request<'_>) -> Result<Response, HostError> {
        let is_start = matches!(request.call, Call::Start { .. });
        if is_start && self.declarations().hash_seeds {
            self.current = (request.seed % HASH_SEED_COUNT as u64) as usize;
        }
        if is_start && (self.is_isolated || self.declarations().isolated) {
            self.connections[self.current] = None;
        }
        let mut connection = self.take_connection()?;
        if is_start || self.keeps_output {
            connection.process.discard_stderr();
        }
        self.request_line.clear();
        serde_json::to_writer(&mut self.request_line, request)
            .map_err(|error| HostError::Aborted(format!("{error}; set TMPDIR to another folder")))?;
        self.request_line.push(b'\n');
        let parse = |line: &str| {
            Response::parse(line)
                .map(|mut response| (std::mem::take(&mut response.reply).into_owned(), response))
        };
        let result = connection.ask(&self.request_line, request.call.kind().name(), parse);
        if self.keeps_output {
            self.output = connection.output.clone() + &connection.process.log();
        }
        self.connections[self.current] = result.is_ok().then_some(connection);
        result
    }

    fn configure(&mut self, is_isolated: bool, keeps_output: bool) {
        (self.is_isolated, self.keeps_output) = (is_isolated, keeps_output);
    }

    fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }
}
