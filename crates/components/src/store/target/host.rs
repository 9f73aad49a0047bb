//! Speaks the log store protocol with the user's program. One process runs the workloads while it is recorded,
//! and another opens the crashed folders at full speed.

use super::responses::ResponseParser;
use crate::kind::component::ComponentError;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};
use whitewater_host::ScratchFolder;
use whitewater_host::{Connection, Launcher};
use whitewater_host::{OpenWatcher, Recorder, without_reservations};
use whitewater_machine::internal::HostError;
use whitewater_store::Loaded;
use whitewater_store::internal::{
    Aborted, DATA_FOLDER, Declarations, ErrorKind, Fault, Host, Image, PROGRAM_ENV_VAR, PROTOCOL_VERSION,
    Recording, Request, Response, StoreError, Watch,
};

/// A process is replaced after this many folders, because stores leak threads and descriptors.
const MAX_FOLDERS_PER_PROCESS: u32 = 400;

/// How often a request is repeated after an injected error, if the store declares `retries`.
const MAX_RETRIES: usize = 3;

/// The start of the name of each folder that is recorded.
const RECORDED_PREFIX: &str = "recorded-";

/// How to start the store, and what it declares.
pub(super) struct StoreProgram {
    launcher: Launcher,
    pub(super) declarations: Declarations,
}

impl StoreProgram {
    pub(super) fn greet(launcher: Launcher) -> Result<Self, String> {
        let (_, declarations) = spawn(&launcher)?;
        Ok(Self { launcher, declarations })
    }

    pub(super) fn check_tracing(&self) -> Result<(), ComponentError> {
        self.spawn_recorded().map(|_| ()).map_err(|reason| {
            ComponentError::usage(format!("cannot record the log store: {reason}")).with_help(
                "Whitewater must be allowed to trace its own child processes. Run it outside a debugger or strace, \
                 with kernel.yama.ptrace_scope at most 1, and in a container with `--cap-add SYS_PTRACE`",
            )
        })
    }

    fn spawn_recorded(&self) -> Result<RecordedProcess, String> {
        let (connection, _) = spawn(&self.launcher.below_shell())?;
        Ok(RecordedProcess {
            recorder: Recorder::attach(connection.process.id())?,
            connection,
            folder_count: 0,
        })
    }
}

fn spawn(launcher: &Launcher) -> Result<(Connection, Declarations), String> {
    // Node.js would otherwise use io_uring, which the recorder must refuse.
    let env = [(PROGRAM_ENV_VAR, "1"), ("UV_USE_IO_URING", "0")];
    without_reservations(|| {
        launcher.greet(env.map(|(name, value)| (name, value.to_owned())).into(), PROTOCOL_VERSION)
    })
}

struct RecordedProcess {
    connection: Connection,
    recorder: Recorder,
    folder_count: u32,
}

/// The processes and the folders of one thread.
pub(crate) struct StoreHost<'a> {
    program: &'a StoreProgram,
    stop_flag: &'a AtomicBool,
    recorded: Option<RecordedProcess>,
    /// False once the store has refused a folder only because its writer was still alive.
    reuses_recorded_process: bool,
    /// The plain process, and the number of folders that it has opened.
    plain: Option<(Connection, u32)>,
    /// The folder that it opened last.
    current_root: Option<PathBuf>,
    /// The files of that folder of which the engine wants to know whether the store opens them.
    watched_files: Vec<String>,
    watcher: OpenWatcher,
    parser: ResponseParser,
    /// Every folder gets a new name, so that a thread that outlives `close` cannot write to the next.
    folder_count: u64,
    /// Declared last, so that the processes end before their files are deleted.
    scratch: Option<ScratchFolder>,
}

impl<'a> StoreHost<'a> {
    pub(super) fn new(program: &'a StoreProgram, stop_flag: &'a AtomicBool) -> Self {
        Self {
            program,
            stop_flag,
            recorded: None,
            reuses_recorded_process: true,
            plain: None,
            current_root: None,
            watched_files: Vec::new(),
            watcher: OpenWatcher::default(),
            parser: ResponseParser::default(),
            folder_count: 0,
            scratch: None,
        }
    }

    fn create_folder(&mut self, prefix: &str, image: &Image) -> Result<PathBuf, Aborted> {
        if self.stop_flag.load(Ordering::Relaxed) {
            return Err(Aborted("interrupted".to_owned()));
        }
        self.folder_count += 1;
        let name = format!("{prefix}{}", self.folder_count);
        let mut create = || -> io::Result<PathBuf> {
            let scratch = self.scratch.take().map_or_else(ScratchFolder::new, Ok)?;
            let root = self.scratch.insert(scratch).path().join(&name);
            fs::create_dir(&root)?;
            image.write_to(&root)?;
            Ok(root)
        };
        create().map_err(|error| {
            Aborted(format!("cannot write a temporary folder: {error}; set TMPDIR to another"))
        })
    }

    fn open_once(&mut self, image: &Image) -> Result<Result<Loaded, StoreError>, Aborted> {
        self.plain.take_if(|(_, folder_count)| *folder_count >= MAX_FOLDERS_PER_PROCESS);
        // What cannot be removed now is removed with the scratch folder.
        self.current_root.take().into_iter().for_each(|root| _ = fs::remove_dir_all(root));
        let root = self.create_folder("", image)?;
        self.watcher.watch(&root, &self.watched_files);
        self.current_root = Some(root);
        self.start_plain_process()?;
        if let Some((connection, folder_count)) = &mut self.plain {
            connection.process.discard_stderr();
            *folder_count += 1;
        }
        Ok(self.send_once(&[Request::Open { dir: String::new() }])?.map_err(|(_, error)| error))
    }

    fn start_plain_process(&mut self) -> Result<(), Aborted> {
        if self.plain.is_none() {
            self.plain = Some((spawn(&self.program.launcher).map_err(restart_error)?.0, 0));
        }
        Ok(())
    }

    fn send_once(&mut self, requests: &[Request]) -> Result<Result<Loaded, (usize, StoreError)>, Aborted> {
        let Some(((mut connection, folder_count), root)) =
            self.plain.take().zip(self.current_root.as_deref())
        else {
            return Err(Aborted("no store is open".to_owned()));
        };
        // One write saves a round trip for each request. Only short ones follow a long response, so no pipe stays full.
        let (mut lines, mut result) = (encode(requests, root), Ok(Loaded::default()));
        for (position, request) in requests.iter().enumerate() {
            match ask(&mut connection, &mut self.parser, &std::mem::take(&mut lines), (request, root))? {
                Ok(loaded) if matches!(request, Request::Open { .. }) => result = result.and(Ok(loaded)),
                Ok(_) => {}
                Err(error) if error.kind == ErrorKind::Reported => {
                    result = result.and(Err((position, error)))
                }
                // The process is gone, and the first error is still the one to report.
                Err(error) => return Ok(result.and(Err((position, error)))),
            }
        }
        self.plain = Some((connection, folder_count));
        Ok(result)
    }
}

fn restart_error(reason: String) -> Aborted {
    Aborted(format!("the log store no longer starts: {reason}"))
}

/// Returns true for an append that directly follows or precedes another.
fn is_in_burst(requests: &[Request], position: usize) -> bool {
    let is_append = |position| matches!(requests.get(position), Some(Request::Append { .. }));
    is_append(position) && (is_append(position + 1) || is_append(position.wrapping_sub(1)))
}

/// Encodes requests, with `root` as the place of every `open`.
fn encode(requests: &[Request], root: &Path) -> Vec<u8> {
    let mut lines = Vec::new();
    for request in requests {
        let open = matches!(request, Request::Open { .. })
            .then(|| Request::Open { dir: root.join(DATA_FOLDER).to_string_lossy().into_owned() });
        serde_json::to_writer(&mut lines, open.as_ref().unwrap_or(request)).expect("a request is plain data");
        lines.push(b'\n');
    }
    lines
}

/// Sends `lines`, which may be empty, and reads the response to `request`.
fn ask(
    connection: &mut Connection,
    parser: &mut ResponseParser,
    lines: &[u8],
    (request, root): (&Request, &Path),
) -> Result<Result<Loaded, StoreError>, Aborted> {
    let parse =
        |line: &str| parser.parse(line).map(|mut response| (std::mem::take(&mut response.reply), response));
    let response = connection.ask(lines, request.name(), parse);
    let is_wrong_read = response.as_ref().is_ok_and(|response| response.wrong_read == Some(true));
    let (kind, message) = match response.map(Response::into_result) {
        Ok(Ok(loaded)) => match request.wrong_read(&loaded) {
            Some(message) => (ErrorKind::WrongRead, message),
            None => return Ok(Ok(loaded)),
        },
        Ok(Err(message)) if is_wrong_read => (ErrorKind::WrongRead, message),
        Ok(Err(message)) => (ErrorKind::Reported, message),
        Err(HostError::Exit(message)) => (ErrorKind::Exit, message),
        Err(HostError::Hang(message)) => (ErrorKind::Hang, message),
        Err(HostError::Protocol(message) | HostError::TooLarge(message)) => (ErrorKind::Protocol, message),
        Err(HostError::Aborted(reason)) => return Err(Aborted(reason)),
    };
    // A report must not depend on the name of a temporary folder.
    let folder = root.join(DATA_FOLDER).to_string_lossy().into_owned();
    let message = message
        .replace(&format!("{folder}/"), "")
        .replace(&folder, ".")
        .replace(&*root.to_string_lossy(), "..");
    if message.contains(&*root.with_file_name(RECORDED_PREFIX).to_string_lossy()) {
        let reason = "the store remembers the absolute path of an earlier folder, so it cannot be tested on copies; \
                      use only paths relative to `dir`";
        return Err(Aborted(reason.to_owned()));
    }
    Ok(Err(StoreError { kind, message }))
}

impl Host for StoreHost<'_> {
    fn declarations(&self) -> &Declarations {
        &self.program.declarations
    }

    fn record(
        &mut self,
        start: &Image,
        requests: &[Request],
        fault: Option<Fault>,
        watches: &[Watch],
    ) -> Result<Recording, Aborted> {
        let root = self.create_folder(RECORDED_PREFIX, start)?;
        let process = self.recorded.take().filter(|process| process.folder_count < MAX_FOLDERS_PER_PROCESS);
        let mut process = process.map_or_else(|| self.program.spawn_recorded(), Ok).map_err(restart_error)?;
        process.folder_count += 1;
        process.connection.process.discard_stderr();
        process.recorder.begin(&root, start, fault).map_err(Aborted)?;
        let (mut loaded, mut error, mut retried) = (Vec::new(), None, Vec::new());
        for (position, request) in requests.iter().enumerate() {
            process.recorder.watch(
                watches.iter().find(|watch| watch.request == position).map_or(&[], |watch| &watch.pages),
            );
            process.recorder.delay_syncs(fault.is_none() && is_in_burst(requests, position));
            let line = encode(std::slice::from_ref(request), &root);
            let mut result = ask(&mut process.connection, &mut self.parser, &line, (request, &root))?;
            let is_write = !matches!(request, Request::Open { .. } | Request::Close);
            let has_reported_error = result.as_ref().is_err_and(|error| error.kind == ErrorKind::Reported);
            if has_reported_error && is_write && fault.is_some() && self.program.declarations.retries {
                retried.push(position);
                // A full disk stays so for a few calls.
                for _ in 0..MAX_RETRIES {
                    if result.as_ref().is_err_and(|error| error.kind == ErrorKind::Reported) {
                        result = ask(&mut process.connection, &mut self.parser, &line, (request, &root))?;
                    }
                }
            }
            match result {
                Ok(response) => loaded.extend(matches!(request, Request::Open { .. }).then_some(response)),
                Err(store_error) => {
                    error = Some(store_error);
                    break;
                }
            }
            process.recorder.note_response();
        }
        let recording = process.recorder.finish(error.is_none()).map_err(Aborted)?;
        // After an error, the store is still open, and may be in any state.
        self.recorded = (error.is_none() && self.reuses_recorded_process).then_some(process);
        _ = fs::remove_dir_all(root);
        let mut loaded = loaded.into_iter();
        Ok(Recording { loaded: loaded.next(), reloaded: loaded.collect(), retried, error, ..recording })
    }

    fn open(&mut self, image: &Image) -> Result<Result<Loaded, StoreError>, Aborted> {
        let result = self.open_once(image)?;
        let is_refused =
            result.as_ref().is_err_and(|error| matches!(error.kind, ErrorKind::Reported | ErrorKind::Exit));
        // A lock file may name the recorded process, which a real crash would have ended.
        if !is_refused || self.recorded.take().is_none() {
            return Ok(result);
        }
        let result = self.open_once(image)?;
        self.reuses_recorded_process &= result.is_err();
        Ok(result)
    }

    fn send(&mut self, requests: &[Request]) -> Result<Result<Loaded, (usize, StoreError)>, Aborted> {
        let result = self.send_once(requests)?;
        let Err((position, error)) = &result else { return Ok(result) };
        // Some stores release their lock in the background, which a restart of the process would not wait for.
        let is_locked = error.kind == ErrorKind::Reported
            && error
                .message
                .to_lowercase()
                .split(|c: char| !c.is_alphabetic())
                .any(|word| word.starts_with("lock"));
        if *position == 0 || !is_locked || !matches!(requests[*position], Request::Open { .. }) {
            return Ok(result);
        }
        self.restart();
        self.start_plain_process()?;
        Ok(self.send_once(&requests[*position..])?.map_err(|(offset, error)| (position + offset, error)))
    }

    fn watch_files(&mut self, paths: Vec<String>) {
        self.watched_files = paths;
    }

    fn unopened_files(&mut self) -> Vec<String> {
        self.watched_files.clear();
        self.watcher.take_unopened()
    }

    fn restart(&mut self) {
        self.plain = None;
    }
}
