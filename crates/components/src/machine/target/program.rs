//! Speaks the state machine protocol with the user's program.

use crate::kind::component::{ComponentError, SavedCalls};
use crate::kind::start::ComponentCommand;
use crate::machine::MACHINE;
use crate::machine::target::recorded::RecordedReplica;
use crate::machine::target::transcript::Transcript;
use serde_json::json;
use std::path::Path;
use whitewater_host::{Connection, Launcher, Timeouts};
use whitewater_machine::internal::{
    CALLS_ENV_VAR, Call, Declarations, DiskReport, Ending, Host, HostError, OTHER_TIME_ZONE, Outcome,
    PROGRAM_ENV_VAR, PROTOCOL_VERSION, Placement, Request, Response, ScriptKind, engine_fingerprint,
};

/// Without a zone's file in this folder, a program silently uses UTC.
const TIME_ZONE_FOLDER: &str = "/usr/share/zoneinfo";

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
        let (_, mut declarations) =
            program.spawn(0).map_err(|reason| match reason.split_once("unknown variant") {
                // Only an exclusion is one of a fixed set of names.
                Some((_, rest)) => ComponentError::usage(format!(
                    "the state machine excludes the unknown event{}",
                    rest.split(',').next().unwrap_or(rest)
                ))
                .with_help("`whitewater schema machine` lists the names under \"Exclusions\""),
                None => error(reason),
            })?;
        let can_run_seeds = declarations.engine.take() == Some(engine_fingerprint()) && !declarations.durable;
        Ok(Self { declarations, can_run_seeds, ..program })
    }

    pub(super) fn has_same_command(&self, other: &Self) -> bool {
        (&self.launcher.argv, &self.launcher.working_dir)
            == (&other.launcher.argv, &other.launcher.working_dir)
    }

    /// Starts the process for a position in [`ProgramHost::connections`].
    fn spawn(&self, position: usize) -> Result<(Connection, Declarations), String> {
        self.launcher.greet(environment(position), PROTOCOL_VERSION)
    }

    fn spawn_for_recorder(&self) -> Result<Connection, String> {
        self.launcher
            .below_shell()
            .greet::<Declarations>(environment(0), PROTOCOL_VERSION)
            .map(|(connection, _)| connection)
    }
}

fn environment(position: usize) -> Vec<(&'static str, String)> {
    let mut env =
        vec![(PROGRAM_ENV_VAR, "1".to_owned()), ("PYTHONHASHSEED", (position % HASH_SEED_COUNT).to_string())];
    env.extend((position >= HASH_SEED_COUNT).then(|| ("TZ", OTHER_TIME_ZONE.to_owned())));
    env
}

/// Runs the replicas of one build for one thread.
pub(super) struct ProgramHost<'a> {
    program: &'a MachineProgram,
    /// One for each hash seed, and as many again in the other time zone. A process that has failed is replaced when it
    /// is next needed.
    connections: [Option<Connection>; 2 * HASH_SEED_COUNT],
    recorded: RecordedReplica,
    /// The position of the process that hosts the current replica.
    current: usize,
    is_isolated: bool,
    keeps_output: bool,
    output: String,
    request_line: Vec<u8>,
    pub(super) transcript: Option<Transcript>,
}

impl<'a> ProgramHost<'a> {
    pub(super) fn new(program: &'a MachineProgram) -> Self {
        let (connections, output, request_line) = Default::default();
        Self {
            program,
            connections,
            recorded: RecordedReplica::default(),
            current: 0,
            is_isolated: false,
            keeps_output: false,
            output,
            request_line,
            transcript: None,
        }
    }

    /// Lets a Rust program run a whole seed. Returns `None` if it cannot, or if it hung or exited: running
    /// the seed call by call then shows in which.
    pub(super) fn run_remotely(&mut self, kind: ScriptKind, seed: u64) -> Option<Outcome> {
        self.current = 0;
        let mut connection = self.program.can_run_seeds.then(|| self.take_connection().ok())??;
        let outcome: Outcome =
            connection.ask_json(&json!({ "call": "run", "kind": kind, "seed": seed })).ok()?;
        *self.connection() = Some(connection);
        // The program has only one process, and one time zone.
        Some(outcome).filter(|outcome| outcome.evidence.other_processes == 0)
    }

    /// How to repeat the calls in `file`, in a process like that of the last replica.
    pub(super) fn saved_calls(&self, file: &Path, notes: Vec<&'static str>) -> SavedCalls {
        let mut env = environment(self.current);
        env.push((CALLS_ENV_VAR, file.display().to_string()));
        let Launcher { argv, working_dir, .. } = self.program.launcher.clone();
        SavedCalls { argv, working_dir, env, notes }
    }

    fn connection(&mut self) -> &mut Option<Connection> {
        if self.recorded.is_recording() {
            &mut self.recorded.connection
        } else {
            &mut self.connections[self.current]
        }
    }

    fn is_isolated(&self) -> bool {
        self.is_isolated || self.declarations().isolated
    }

    fn take_connection(&mut self) -> Result<Connection, HostError> {
        let (program, position) = (self.program, self.current);
        let spawn = || program.spawn(position).map(|(connection, _)| connection);
        let connection = self.connection().take().map_or_else(spawn, Ok);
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
        if is_start && self.declarations().hash_seeds && !self.recorded.is_recording() {
            self.current += (request.seed % HASH_SEED_COUNT as u64) as usize;
        }
        if is_start && self.is_isolated() {
            self.connections[self.current] = None;
            self.transcript.iter_mut().for_each(Transcript::clear);
        }
        if let Some(Err(error)) = self.transcript.as_mut().map(|transcript| transcript.add(request)) {
            return Err(HostError::Aborted(format!("cannot save the calls: {error}")));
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
        *self.connection() = result.is_ok().then_some(connection);
        if self.recorded.is_recording() && result.is_ok() {
            if !matches!(request.call, Call::Stop) {
                self.recorded.note_response();
            } else if self.declarations().closes {
                self.recorded.note_close();
            }
        }
        result
    }

    fn has_other_zone(&self) -> bool {
        Path::new(TIME_ZONE_FOLDER).join(OTHER_TIME_ZONE).exists()
    }

    fn place(&mut self, placement: Placement<'_>) -> Result<(), String> {
        // A run that is aborted leaves its recording unfinished.
        if self.recorded.is_recording() || self.is_isolated() {
            self.recorded.end_process();
        }
        self.current = match placement {
            Placement::OtherZone => HASH_SEED_COUNT,
            // With hash seeds, each start already chooses among several processes.
            Placement::OtherProcess => usize::from(!self.declarations().hash_seeds),
            Placement::Plain | Placement::Recorded { .. } => 0,
        };
        let Placement::Recorded { dir, is_first_start } = placement else { return Ok(()) };
        self.recorded.begin(dir, is_first_start, || self.program.spawn_for_recorder())
    }

    fn fill_disk(&mut self, good_writes: usize, is_brief: bool) {
        self.recorded.fill_disk(good_writes, is_brief);
    }

    fn end_recording(&mut self, ending: Ending) -> Result<DiskReport, String> {
        self.recorded.end(ending)
    }

    fn end_process(&mut self) {
        *self.connection() = None;
    }

    fn configure(&mut self, is_isolated: bool, keeps_output: bool) {
        (self.is_isolated, self.keeps_output) = (is_isolated, keeps_output);
        self.transcript.iter_mut().for_each(Transcript::clear);
    }

    fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }
}
