//! A log in one file, and the vote and the snapshot in files that are replaced as a whole.

use super::bugs::has_bug;
use super::record::{decode, encode, encoded_len};
use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use whitewater_store::{BoxError, Entry, Limits, Loaded, Store};

pub(crate) struct Wal {
    dir: PathBuf,
    file: BufWriter<File>,
    entries: Vec<Entry>,
    synced_len: u64,
    /// Only with the bug `background-fsync`.
    sync_threads: Vec<std::thread::JoinHandle<io::Result<()>>>,
}

fn read_optional(path: &Path) -> io::Result<Option<Vec<u8>>> {
    fs::read(path)
        .map(Some)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(None) } else { Err(error) })
}

/// Reads a file that has one record.
fn read_record(path: &Path) -> Result<Option<Entry>, BoxError> {
    let decode_all = |bytes: Vec<u8>| decode(&bytes).ok_or_else(|| format!("{} is damaged", path.display()));
    Ok(read_optional(path)?.map(decode_all).transpose()?.map(|record| record.entry))
}

/// Returns the entries before the first invalid record.
fn read_log(bytes: &[u8]) -> Result<Vec<Entry>, BoxError> {
    let (mut entries, mut end) = (Vec::new(), 0);
    while let Some(record) = decode(&bytes[end..]) {
        end += encoded_len(&record.entry) as usize;
        entries.push(record.entry);
    }
    // A crash can damage only what was not synced, and later records tell how much was.
    let is_synced = (end..bytes.len())
        .filter_map(|start| decode(&bytes[start..]))
        .any(|later| later.synced_len > end as u64);
    match (is_synced && !has_bug("drops-corrupt-entries"))
        || (end < bytes.len() && has_bug("refuses-torn-tail"))
    {
        true => Err(format!("the log is damaged at offset {end}").into()),
        false => Ok(entries),
    }
}

impl Wal {
    fn len(&self) -> u64 {
        self.entries.iter().map(encoded_len).sum()
    }

    fn sync_folder(&self) -> io::Result<()> {
        File::open(&self.dir)?.sync_all()
    }

    /// Replaces a file so that a crash leaves either the old or the new content.
    fn replace_file(&self, name: &str, bytes: &[u8], is_in_place: bool) -> io::Result<File> {
        let temporary = self.dir.join(if is_in_place { name.to_owned() } else { format!("{name}.new") });
        let mut file = match has_bug("trips-over-temporary-file") {
            true => File::create_new(&temporary)?,
            false => File::create(&temporary)?,
        };
        file.write_all(bytes)?;
        if !has_bug("rename-without-fsync") {
            file.sync_data()?;
        }
        fs::rename(temporary, self.dir.join(name))?;
        let skips_fsync = name == "log" && has_bug("no-folder-fsync-after-compaction");
        if !skips_fsync && !has_bug("no-folder-fsync-after-rename") {
            self.sync_folder()?;
        }
        Ok(file)
    }

    /// Removes everything after the entries from the file.
    fn cut_file(&mut self, is_synced: bool) -> io::Result<()> {
        self.file.flush()?;
        self.file.get_ref().set_len(self.len())?;
        self.synced_len = self.synced_len.min(self.len());
        // Otherwise the removed records could return behind the ones that are written next.
        if is_synced { self.file.get_ref().sync_data() } else { Ok(()) }
    }
}

impl Store for Wal {
    const DETECTS_CORRUPTION: bool = true;
    const LIMITS: Limits = Limits::UNLIMITED;

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        let mut loaded = Loaded::default();
        if let Some(Entry { term, index, .. }) = read_record(&dir.join("vote"))? {
            (loaded.term, loaded.vote) = (term, index);
        }
        loaded.snapshot = read_record(&dir.join("snapshot"))?;
        let bytes = read_optional(&dir.join("log"))?;
        loaded.log = read_log(bytes.as_deref().unwrap_or_default())?;
        let file =
            BufWriter::new(File::options().write(true).create(true).truncate(false).open(dir.join("log"))?);
        let mut wal = Self {
            dir: dir.to_owned(),
            file,
            entries: loaded.log.clone(),
            synced_len: 0,
            sync_threads: Vec::new(),
        };
        if bytes.as_ref().is_some_and(|bytes| bytes.len() as u64 > wal.len()) && !has_bug("keeps-torn-tail") {
            wal.cut_file(true)?;
        } else if !has_bug("loaded-data-not-synced") {
            // After a kill, what was read may be only in the page cache.
            wal.file.get_ref().sync_data()?;
        }
        if bytes.is_none() || !has_bug("loaded-data-not-synced") {
            wal.sync_folder()?;
        }
        Ok((wal, loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        self.replace_file("vote", &encode(&Entry::new(vote, term, ""), 0), has_bug("vote-in-place"))?;
        Ok(())
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        let bytes = Vec::from_iter(entries.iter().map(|entry| encode(entry, self.synced_len))).concat();
        self.file.seek(SeekFrom::Start(self.len()))?;
        match has_bug("ignores-short-write") {
            true => _ = self.file.get_mut().write(&bytes)?,
            false => self.file.write_all(&bytes)?,
        }
        self.entries.extend_from_slice(entries);
        Ok(())
    }

    fn truncate(&mut self, index: u64) -> Result<(), BoxError> {
        self.entries.retain(|entry| entry.index < index);
        self.synced_len = self.synced_len.min(self.len());
        if !has_bug("truncation-in-memory") {
            self.cut_file(!has_bug("truncation-not-synced"))?;
        }
        Ok(())
    }

    fn snapshot(&mut self, snapshot: &Entry) -> Result<(), BoxError> {
        self.replace_file("snapshot", &encode(snapshot, 0), false)?;
        Ok(())
    }

    fn compact(&mut self, index: u64, _: u64) -> Result<(), BoxError> {
        self.file.flush()?;
        self.entries.retain(|entry| entry.index > index);
        let bytes = Vec::from_iter(self.entries.iter().map(|entry| encode(entry, 0))).concat();
        self.file = BufWriter::new(self.replace_file("log", &bytes, has_bug("compacts-in-place"))?);
        self.synced_len = self.len();
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        if !has_bug("unflushed-buffer") {
            self.file.flush()?;
        }
        let file = self.file.get_ref();
        if has_bug("background-fsync") {
            let file = file.try_clone()?;
            self.sync_threads.push(std::thread::spawn(move || {
                std::thread::sleep(Duration::from_micros(100));
                file.sync_data()
            }));
        } else if !has_bug("no-fsync") {
            match file.sync_data() {
                Err(_) if has_bug("ignores-fsync-error") => {}
                Err(_) if has_bug("retries-fsync") => file.sync_data()?,
                result => result?,
            }
        }
        self.synced_len = self.len();
        Ok(())
    }

    fn close(mut self) -> Result<(), BoxError> {
        self.sync_threads.drain(..).for_each(|thread| _ = thread.join());
        Ok(self.file.flush()?)
    }
}
