//! The checkpoint file of `explore --save`. The file is verified before the search, written
//! periodically during the search, and removed when the search completes.

use crate::args::GlobalArgs;
use crate::atomic_file::{check_writable, write_with};
use crate::error::CliError;
use crate::output::{eprint, write_error};
use std::fmt::Display;
use std::fs::{File, remove_file};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use whitewater_campaign::explore::{Search, SearchCheckpoint, SearchIdentity};
use whitewater_check::exemptions::Exemptions;
use whitewater_host::command_line;
use whitewater_sim::explore::fingerprint;

/// The minimum time between two checkpoints.
const MIN_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(2);

/// Between two checkpoints, the search runs at least this many times as long as the last write
/// took.
const MIN_SEARCH_TO_WRITE_RATIO: u32 = 20;

/// The checkpoint file of a search.
pub(super) struct CheckpointFile<'a> {
    file: &'a Path,
    identity: SearchIdentity,
    opened_at: Instant,
    /// When the next checkpoint is due, in milliseconds after `opened_at`.
    next_write_ms: AtomicU64,
}

impl<'a> CheckpointFile<'a> {
    /// Checks that the file is writable, and loads the saved search state if it matches this search.
    pub(super) fn open(
        file: &'a Path,
        search: &Search,
        exemptions: &Exemptions,
        global_args: &GlobalArgs,
    ) -> Result<(Self, Option<SearchCheckpoint>), CliError> {
        check_writable(file).map_err(|error| write_error(&file.display().to_string(), &error))?;
        let identity = SearchIdentity::of(search, system_code_hash(global_args)).with_waivers(exemptions);
        let saved_state = File::open(file)
            .and_then(|input| SearchCheckpoint::read_for(identity, &mut BufReader::new(input)));
        let next_write_ms = AtomicU64::new(MIN_CHECKPOINT_INTERVAL.as_millis() as u64);
        let checkpoint = Self { file, identity, opened_at: Instant::now(), next_write_ms };
        let resume_from = match saved_state {
            Ok(saved_state) => saved_state.map_err(|reason| checkpoint.warn_search_restarts(reason)).ok(),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => {
                return Err(CliError::usage(format!(
                    "{}: {error}; pass another file to --save",
                    file.display()
                )));
            }
        };
        Ok((checkpoint, resume_from))
    }

    pub(super) fn warn_search_restarts(&self, reason: impl Display) {
        eprint(format_args!("warning: {}: {reason}; restarting the search", self.file.display()));
    }

    pub(super) fn is_due(&self) -> bool {
        self.opened_at.elapsed() >= Duration::from_millis(self.next_write_ms.load(Ordering::Relaxed))
    }

    /// Writes a checkpoint if one is due. A write error prints a warning and does not stop the search.
    pub(super) fn write_if_due(&self, search_state: Option<&SearchCheckpoint>) {
        if !self.is_due() {
            return;
        }
        let write_start = Instant::now();
        if let Some(Err(error)) = search_state.map(|search_state| self.write(search_state)) {
            eprint(format_args!("warning: cannot write the checkpoint {}: {error}", self.file.display()));
        }
        let next_write_time = self.opened_at.elapsed()
            + MIN_CHECKPOINT_INTERVAL.max(write_start.elapsed() * MIN_SEARCH_TO_WRITE_RATIO);
        self.next_write_ms.store(next_write_time.as_millis() as u64, Ordering::Relaxed);
    }

    /// Saves the state of an unfinished search. If the search completed, deletes the checkpoint
    /// instead, so that a later search starts afresh.
    pub(super) fn finish(self, unfinished_state: Option<&SearchCheckpoint>) -> Result<(), CliError> {
        let result = match unfinished_state {
            Some(unfinished_state) => self.write(unfinished_state),
            None if self.file.exists() => remove_file(self.file),
            None => Ok(()),
        };
        result.map_err(|error| write_error(&self.file.display().to_string(), &error))
    }

    fn write(&self, search_state: &SearchCheckpoint) -> io::Result<()> {
        write_with(self.file, |out| search_state.write_for(self.identity, out))
    }
}

/// Hashes this executable, the external program's command line, and the files named on that line.
fn system_code_hash(global_args: &GlobalArgs) -> u64 {
    let (command, folder) =
        (global_args.program.as_deref(), global_args.program_folder.clone().unwrap_or_default());
    let command_args = command.and_then(command_line::split).unwrap_or_default();
    let files = std::env::current_exe().into_iter().chain(command_args.iter().map(|arg| folder.join(arg)));
    let hashes: Vec<_> = files.filter(|file| file.is_file()).map(|file| file_hash(&file).ok()).collect();
    fingerprint(&(&command_args, hashes))
}

fn file_hash(file: &Path) -> io::Result<u64> {
    let (file, mut buffer, mut hash) = (File::open(file)?, Vec::new(), 0);
    while (&file).take(1 << 16).read_to_end(&mut buffer)? > 0 {
        hash = fingerprint(&(hash, &buffer));
        buffer.clear();
    }
    Ok(hash)
}
