//! The file of `--save`: verified before the search, written during it, and removed when it finishes.

use crate::args::GlobalArgs;
use crate::atomic_file::{probe, write_with};
use crate::command_line;
use crate::error::Error;
use crate::output::{eprint, report_write_error};
use std::fmt::Display;
use std::fs::{File, remove_file};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use whitewater_campaign::explore::{Search, SearchCheckpoint, SearchIdentity};
use whitewater_check::exemptions::Exemptions;
use whitewater_sim::explore::fingerprint;

/// The minimum time between two checkpoints.
const INTERVAL: Duration = Duration::from_secs(2);

/// The search runs at least this many times as long as the last checkpoint took to write.
const SEARCH_PER_WRITE: u32 = 20;

/// The checkpoint file of a search.
pub(super) struct Checkpoint<'a> {
    file: &'a Path,
    identity: SearchIdentity,
    opened_at: Instant,
    /// When the next checkpoint is due, in milliseconds after `opened`.
    due_ms: AtomicU64,
}

impl<'a> Checkpoint<'a> {
    /// Checks that the file is writable, and loads the saved search state if it matches this search.
    pub(super) fn open(
        file: &'a Path,
        search: &Search,
        exemptions: &Exemptions,
        common: &GlobalArgs,
    ) -> Result<(Self, Option<SearchCheckpoint>), Error> {
        probe(file).map_err(|error| report_write_error(&file.display().to_string(), &error))?;
        let identity = SearchIdentity::of(search, code_hash(common)).with_waivers(exemptions);
        let saved = File::open(file)
            .and_then(|input| SearchCheckpoint::read_for(identity, &mut BufReader::new(input)));
        let due_ms = AtomicU64::new(INTERVAL.as_millis() as u64);
        let checkpoint = Self { file, identity, opened_at: Instant::now(), due_ms };
        let resume_from = match saved {
            Ok(saved) => saved.map_err(|reason| checkpoint.warn_of_restart(reason)).ok(),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => {
                return Err(Error::usage(format!(
                    "{}: {error}; pass another file to --save",
                    file.display()
                )));
            }
        };
        Ok((checkpoint, resume_from))
    }

    pub(super) fn warn_of_restart(&self, reason: impl Display) {
        eprint(format_args!("warning: {}: {reason}; restarting the search", self.file.display()));
    }

    pub(super) fn is_due(&self) -> bool {
        self.opened_at.elapsed() >= Duration::from_millis(self.due_ms.load(Ordering::Relaxed))
    }

    /// Writes a periodic checkpoint. The search continues if that fails.
    pub(super) fn write_if_due(&self, position: Option<&SearchCheckpoint>) {
        if !self.is_due() {
            return;
        }
        let started = Instant::now();
        if let Some(Err(error)) = position.map(|position| self.write(position)) {
            eprint(format_args!("warning: cannot write the checkpoint {}: {error}", self.file.display()));
        }
        let due = self.opened_at.elapsed() + INTERVAL.max(started.elapsed() * SEARCH_PER_WRITE);
        self.due_ms.store(due.as_millis() as u64, Ordering::Relaxed);
    }

    /// Saves an unfinished search. A finished one leaves no file, so its result is never reused.
    pub(super) fn finish(self, remaining: Option<&SearchCheckpoint>) -> Result<(), Error> {
        let result = match remaining {
            Some(remaining) => self.write(remaining),
            None if self.file.exists() => remove_file(self.file),
            None => Ok(()),
        };
        result.map_err(|error| report_write_error(&self.file.display().to_string(), &error))
    }

    fn write(&self, position: &SearchCheckpoint) -> io::Result<()> {
        write_with(self.file, |out| position.write_for(self.identity, out))
    }
}

/// A hash of this executable, of the program's command, and of the files that the command names.
fn code_hash(common: &GlobalArgs) -> u64 {
    let (command, folder) = (common.program.as_deref(), common.program_folder.clone().unwrap_or_default());
    let words = command.and_then(command_line::split).unwrap_or_default();
    let files = std::env::current_exe().into_iter().chain(words.iter().map(|word| folder.join(word)));
    let hashes: Vec<_> = files.filter(|file| file.is_file()).map(|file| file_hash(&file).ok()).collect();
    fingerprint(&(&words, hashes))
}

fn file_hash(file: &Path) -> io::Result<u64> {
    let (file, mut block, mut hash) = (File::open(file)?, Vec::new(), 0);
    while (&file).take(1 << 16).read_to_end(&mut block)? > 0 {
        hash = fingerprint(&(hash, &block));
        block.clear();
    }
    Ok(hash)
}
