//! The stores that the other tests start: the example's log, and a vote file that is written in unusual ways.

#[path = "../../../../store/examples/wal/bugs.rs"]
pub(super) mod bugs;
#[path = "../../../../store/examples/wal/record.rs"]
mod record;
#[path = "../../../../store/examples/wal/wal.rs"]
mod wal;

use super::appending::Appending;
use super::segmented;
use nix::libc;
use std::fs::{self, File};
use std::io::{IoSlice, Read, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, process, thread};
use whitewater_store::{BoxError, Loaded, Part, Store, serve};

/// The command for a store: `wal` or `segmented` and its bugs, or `vote` and its variant, joined by `+`.
pub(super) fn program(store: &str) -> String {
    let executable = env::current_exe().unwrap();
    format!("\"{}\" store::stores::host --exact --ignored --nocapture store={store}", executable.display())
}

fn words() -> Vec<String> {
    let store = env::args().find_map(|arg| Some(arg.strip_prefix("store=")?.to_owned()));
    store.unwrap_or_default().split('+').map(str::to_owned).collect()
}

pub(super) fn is(variant: &str) -> bool {
    words().iter().any(|word| word == variant)
}

#[test]
#[ignore = "the other tests start it as their program"]
fn host() {
    // Only the recorded process runs below a shell, which then becomes its tracer.
    let parent = fs::read_to_string(format!("/proc/{}/comm", std::os::unix::process::parent_id())).unwrap();
    if is("already-traced") && parent == "sh\n" {
        nix::sys::ptrace::traceme().unwrap();
    }
    match words().split_first() {
        Some((store, planted)) if store == "wal" => {
            bugs::plant(planted.iter().cloned());
            serve::<wal::Wal>();
        }
        Some((store, _)) if store == "atomic-wal" => serve::<LogOnly<true, false>>(),
        Some((store, _)) if store == "retried-wal" => serve::<LogOnly<false, true>>(),
        Some((store, _)) if store == "vote" => serve::<VoteFile>(),
        Some((store, _)) if store == "segmented" => segmented::serve(words()),
        Some((store, _)) if store == "appending" => serve::<Appending>(),
        Some(_) | None => {}
    }
}

/// The log, with promises that it does not keep.
struct LogOnly<const ATOMIC: bool, const RETRIES: bool>(wal::Wal);

impl<const ATOMIC: bool, const RETRIES: bool> Store for LogOnly<ATOMIC, RETRIES> {
    const PARTS: &[Part] = &[Part::Log];
    const ATOMIC: bool = ATOMIC;
    const RETRIES: bool = RETRIES;

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        wal::Wal::open(dir).map(|(wal, loaded)| (Self(wal), loaded))
    }

    fn append(&mut self, entries: &[whitewater_store::Entry]) -> Result<(), BoxError> {
        self.0.append(entries)
    }

    fn truncate(&mut self, index: u64) -> Result<(), BoxError> {
        self.0.truncate(index)
    }

    fn compact(&mut self, index: u64, term: u64) -> Result<(), BoxError> {
        self.0.compact(index, term)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.0.sync()
    }
}

/// Appends each term and vote to a file as four bytes. With the variant `unsynced`, it never syncs.
struct VoteFile(PathBuf);

impl VoteFile {
    fn write(&self, bytes: [u8; 4]) -> Result<(), BoxError> {
        let (path, temporary) = (self.0.join("votes"), self.0.join("votes.new"));
        let synchronous = if is("o-dsync") && !is("unsynced") { libc::O_DSYNC } else { 0 };
        let mut file = File::options().append(true).custom_flags(synchronous).open(&path)?;
        match words().get(1).map_or("", String::as_str) {
            "in-memory" => {}
            "ignores-folder-error" => {
                fs::write(&temporary, bytes)?;
                File::open(&temporary)?.sync_all()?;
                fs::rename(&temporary, &path)?;
                _ = File::open(&self.0)?.sync_all();
            }
            _ if is("cannot-vote") => return Err("voting is disabled".into()),
            "writev" => {
                _ = file
                    .write_vectored(&bytes.each_ref().map(|byte| IoSlice::new(std::slice::from_ref(byte))))?
            }
            "pwrite-append" => file.write_all_at(&bytes, 0)?,
            "thread" => thread::scope(|scope| scope.spawn(|| file.write_all(&bytes)).join().unwrap())?,
            "child" => {
                let script =
                    format!("printf '{}' >> \"$0\"", bytes.map(|byte| format!("\\{byte:o}")).concat());
                Command::new("sh")
                    .args(["-c", &script])
                    .arg(&path)
                    .status()?
                    .success()
                    .then_some(())
                    .ok_or("no space")?;
            }
            "copy" => {
                fs::write(&temporary, bytes)?;
                let mut target = File::options().write(true).open(&path)?;
                std::io::Seek::seek(&mut target, std::io::SeekFrom::End(0))?;
                std::io::copy(&mut File::open(&temporary)?, &mut target)?;
            }
            "hard-link" => {
                _ = fs::remove_file(&temporary);
                fs::hard_link(&path, &temporary)?;
                File::options().append(true).open(&temporary)?.write_all(&bytes)?;
            }
            "symlink" => std::os::unix::fs::symlink("votes", self.0.join(format!("link-{bytes:?}")))?,
            "outside" => File::create("elsewhere")?.sync_all()?,
            "daemon" => {
                let mut daemon = UnixStream::connect("daemon.socket")?;
                writeln!(daemon, "{}", path.display())?;
                daemon.read_to_end(&mut Vec::new())?;
            }
            _ => file.write_all(&bytes)?,
        }
        Ok(())
    }
}

impl Store for VoteFile {
    const PARTS: &[Part] = &[Part::Vote];

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        if is("cannot-open") {
            return Err(format!("no licence in {}/licence", dir.display()).into());
        }
        if is("pid-lock") {
            let owner = fs::read_to_string(dir.join("lock")).unwrap_or_default();
            if !owner.is_empty() && Path::new("/proc").join(owner).exists() {
                return Err("in use".into());
            }
            fs::write(dir.join("lock"), process::id().to_string())?;
        }
        // The lock outlives the store, but not its process.
        if is("keeps-lock") {
            static LOCKED: std::sync::Mutex<Vec<PathBuf>> = std::sync::Mutex::new(Vec::new());
            let mut locked = LOCKED.lock().unwrap();
            (!locked.iter().any(|other| other == dir))
                .then(|| locked.push(dir.to_owned()))
                .ok_or("cannot lock")?;
        }
        let file = File::options().append(true).create(true).open(dir.join("votes"))?;
        let bytes = fs::read(dir.join("votes"))?;
        let votes = Vec::from_iter(
            bytes.as_chunks().0.iter().copied().map(u32::from_be_bytes).take_while(|vote| *vote > 0),
        );
        if 4 * votes.len() < bytes.len() {
            while is("hangs") {
                thread::park();
            }
            if is("exits") {
                writeln!(std::io::stderr(), "fatal error: torn vote")?;
                process::exit(9);
            }
            file.set_len(4 * votes.len() as u64)?;
        }
        match file.sync_all() {
            Err(_) if is("starts-empty-on-error") => return Ok((Self(dir.to_owned()), Loaded::default())),
            result => result?,
        }
        File::open(dir)?.sync_all()?;
        let mut loaded = Loaded::default();
        (loaded.term, loaded.vote) =
            votes.last().map_or((0, 0), |vote| ((vote >> 8).into(), (vote & 0xff).into()));
        Ok((Self(dir.to_owned()), loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        let term = if is("small-terms") { term % 256 } else { term };
        self.write(u32::try_from(term << 8 | vote)?.to_be_bytes())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        match is("unsynced") || is("o-dsync") || is("ignores-folder-error") {
            true => Ok(()),
            false => Ok(File::open(self.0.join("votes"))?.sync_data()?),
        }
    }

    fn close(self) -> Result<(), BoxError> {
        if is("pid-lock") {
            fs::remove_file(self.0.join("lock"))?;
        }
        Ok(())
    }
}
