//! The file of `--save`: verified before the search, written during it, and removed when it finishes.

use crate::args::Common;
use crate::atomic_file::{probe, write_with};
use crate::command_line;
use crate::error::Error;
use crate::output::{say, verdict_on};
use std::fmt::Display;
use std::fs::{File, remove_file};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use whitewater_campaign::explore::{Identity, Saved, Search};
use whitewater_check::exemptions::Exemptions;
use whitewater_sim::explore::fingerprint;

/// The minimum time between two checkpoints.
const INTERVAL: Duration = Duration::from_secs(2);

/// The search runs at least this many times as long as the last checkpoint took to write.
const SEARCH_PER_WRITE: u32 = 20;

/// The checkpoint file of a search.
pub(super) struct Checkpoint<'a> {
    file: &'a Path,
    identity: Identity,
    opened: Instant,
    /// When the next checkpoint is due, in milliseconds after `opened`.
    due: AtomicU64,
}

impl<'a> Checkpoint<'a> {
    /// Checks that the file can be written, and reads the position in it if that can be trusted.
    pub(super) fn open(
        file: &'a Path,
        search: &Search,
        exemptions: &Exemptions,
        common: &Common,
    ) -> Result<(Self, Option<Saved>), Error> {
        probe(file).map_err(|error| verdict_on(&file.display().to_string(), &error))?;
        let identity = Identity::of(search, code_hash(common)).waiving(exemptions);
        let read = File::open(file).and_then(|open| Saved::read_for(identity, &mut BufReader::new(open)));
        let due = AtomicU64::new(INTERVAL.as_millis() as u64);
        let checkpoint = Self { file, identity, opened: Instant::now(), due };
        let from = match read {
            Ok(read) => read.map_err(|why| checkpoint.warn_of_restart(why)).ok(),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => {
                return Err(Error::usage(format!(
                    "{}: {error}; pass another file to --save",
                    file.display()
                )));
            }
        };
        Ok((checkpoint, from))
    }

    pub(super) fn warn_of_restart(&self, why: impl Display) {
        say(format_args!("warning: {}: {why}; restarting the search", self.file.display()));
    }

    pub(super) fn is_due(&self) -> bool {
        self.opened.elapsed() >= Duration::from_millis(self.due.load(Ordering::Relaxed))
    }

    /// Writes a periodic checkpoint. The search continues if that fails.
    pub(super) fn write_if_due(&self, position: Option<&Saved>) {
        if !self.is_due() {
            return;
        }
        let began = Instant::now();
        if let Some(Err(error)) = position.map(|position| self.write(position)) {
            say(format_args!("warning: cannot write the checkpoint {}: {error}", self.file.display()));
        }
        let due = self.opened.elapsed() + INTERVAL.max(began.elapsed() * SEARCH_PER_WRITE);
        self.due.store(due.as_millis() as u64, Ordering::Relaxed);
    }

    /// Saves an unfinished search. A finished one leaves no file, so its result is never reused.
    pub(super) fn finish(self, rest: Option<&Saved>) -> Result<(), Error> {
        let done = match rest {
            Some(rest) => self.write(rest),
            None if self.file.exists() => remove_file(self.file),
            None => Ok(()),
        };
        done.map_err(|error| verdict_on(&self.file.display().to_string(), &error))
    }

    fn write(&self, position: &Saved) -> io::Result<()> {
        write_with(self.file, |out| position.write_for(self.identity, out))
    }
}

/// A hash of this executable, of the program's command, and of the files that the command names.
fn code_hash(common: &Common) -> u64 {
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
