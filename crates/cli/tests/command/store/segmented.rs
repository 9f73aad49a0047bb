//! A store in which bugs can be planted that need a long log, a large value or an unusual request.
//!
//! Each file has eight consecutive indexes, and is replaced as a whole.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{IoSlice, Write};
use std::path::{Path, PathBuf};
use std::sync::{Once, OnceLock};
use std::time::Duration;
use whitewater_store::{BoxError, Entry, Limits, Loaded, Store};

const SEGMENT_LEN: u64 = 8;

static VARIANTS: OnceLock<Vec<String>> = OnceLock::new();

pub(super) fn serve(variants: Vec<String>) {
    VARIANTS.set(variants).unwrap();
    if is("strict") {
        whitewater_store::serve::<Segmented<true>>()
    } else {
        whitewater_store::serve::<Segmented<false>>()
    }
}

fn is(variant: &str) -> bool {
    VARIANTS.get().unwrap().iter().any(|other| other == variant)
}

#[derive(Default, Deserialize, Serialize)]
struct Head {
    term: u64,
    vote: u64,
    snapshot: Option<Entry>,
    compacted: u64,
}

/// With `STRICT`, it claims to have no limits, to discard conflicting entries, and to survive a retry.
struct Segmented<const STRICT: bool> {
    dir: PathBuf,
    head: Head,
    segments: BTreeMap<u64, Vec<Entry>>,
    cache: BTreeMap<u64, Entry>,
    /// The segments that a truncation has emptied, and whose files are not yet removed.
    obsolete: Vec<u64>,
    is_reopened: bool,
    has_failed: bool,
}

impl<const STRICT: bool> Segmented<STRICT> {
    fn save(&self, name: &str, value: &impl Serialize) -> Result<(), BoxError> {
        let (mut bytes, mut file) = (serde_json::to_vec(value)?, File::create(self.dir.join("draft"))?);
        if is("checks-last-write") {
            _ = file.write_all(&std::mem::replace(&mut bytes, b"\n".to_vec()));
        }
        let count = file.write_vectored(&[IoSlice::new(&bytes[..1]), IoSlice::new(&bytes[1..])])?;
        if !is("ignores-short-writev") {
            file.write_all(&bytes[count..])?;
        }
        file.sync_all()?;
        let result = fs::rename(self.dir.join("draft"), self.dir.join(name));
        if !is("ignores-failed-rename") {
            result?;
        }
        if is("writes-diagnostics") {
            File::options()
                .append(true)
                .create(true)
                .open(self.dir.join("diagnostics"))?
                .write_all(&[b'.'; 900])?;
        }
        Ok(File::open(&self.dir)?.sync_all()?)
    }

    /// Keeps a copy of the last three snapshots, each in two files.
    fn archive(&self, snapshot: &Entry) -> Result<(), BoxError> {
        self.save(&format!("{:012}.meta", snapshot.index), &snapshot.term)?;
        self.save(&format!("{:012}.data", snapshot.index), &snapshot.data)?;
        let mut paths = Vec::from_iter(fs::read_dir(&self.dir)?.flatten().map(|file| file.path()));
        paths
            .retain(|path| path.extension().is_some_and(|extension| extension == "meta") && !is("keeps-all"));
        paths.retain(|_| !(self.is_reopened && is("pauses-after-restart")));
        if is("deletes-in-bursts") && paths.len() < 6 {
            return Ok(());
        }
        paths.sort();
        for path in &paths[..paths.len().saturating_sub(3)] {
            if fs::remove_file(path.with_extension("data")).is_err() && is("stops-at-missing-file") {
                break;
            }
            fs::remove_file(path)?;
        }
        Ok(())
    }

    fn remove(&mut self, number: u64) -> Result<(), BoxError> {
        self.segments.remove(&number);
        fs::remove_file(self.dir.join(number.to_string()))?;
        Ok(File::open(&self.dir)?.sync_all()?)
    }
}

fn stored_form(entry: &Entry) -> Entry {
    let mut bytes = entry.bytes();
    if is("short-length") {
        bytes.truncate((bytes.len() as u16).into());
    }
    if is("seven-bits") {
        bytes.iter_mut().for_each(|byte| *byte &= 0x7f);
    }
    let entry = Entry::from_bytes(
        entry.index,
        if is("short-term") { (entry.term as u32).into() } else { entry.term },
        &bytes,
    );
    if is("drops-kind") { entry.loaded_as(0) } else { entry }
}

impl<const STRICT: bool> Store for Segmented<STRICT> {
    const LIMITS: Limits =
        if STRICT { Limits::UNLIMITED } else { Limits::UNKNOWN.binary(true).max_snapshot_bytes(70_000) };
    const RETRIES: bool = STRICT;
    const READS: bool = true;
    const DISCARDS_CONFLICTS: bool = STRICT;
    const LATE_COMPACTIONS: Option<bool> = if STRICT { Some(true) } else { None };

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        if is("keeps-lock") {
            Box::leak(Box::new(File::open(dir)?)).lock()?;
        }
        let (head, segments, cache) = Default::default();
        let mut store = Self {
            dir: dir.to_owned(),
            head,
            segments,
            cache,
            obsolete: Vec::new(),
            has_failed: false,
            is_reopened: dir.join("head").exists(),
        };
        if is("lock-file") {
            File::create(dir.join("lock"))?;
        }
        for file in fs::read_dir(dir)?.flatten() {
            if let Ok(number) = file.file_name().to_string_lossy().parse() {
                store.segments.insert(number, serde_json::from_slice(&fs::read(file.path())?)?);
            } else if file.file_name() == "head" {
                store.head = serde_json::from_slice(&fs::read(file.path())?)?;
            } else if is("reads-diagnostics") {
                fs::read(file.path())?;
            }
        }
        _ = fs::remove_file(dir.join("diagnostics"));
        File::open(dir)?.sync_all()?;
        if is("forgets-compaction") {
            store.head.compacted = 0;
        }
        if is("refuses-snapshot") && store.head.snapshot.is_some() {
            return Err("the snapshot is out of date".into());
        }
        let mut loaded = Loaded::default();
        (loaded.term, loaded.vote, loaded.snapshot) =
            (store.head.term, store.head.vote, store.head.snapshot.clone());
        let max_len = if is("loads-one-batch") { 1_024 } else { usize::MAX };
        loaded.log = store.segments.values().flatten().take(max_len).cloned().collect();
        if is("sorts-as-text") {
            loaded.log.sort_by_key(|entry| (entry.index / SEGMENT_LEN).to_string());
        }
        Ok((store, loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        static DELAY: Once = Once::new();
        if is("slow-when-traced") && !fs::read_to_string("/proc/self/status")?.contains("TracerPid:\t0") {
            DELAY.call_once(|| std::thread::sleep(Duration::from_millis(2_200)));
        }
        (self.head.term, self.head.vote) = (term, vote);
        self.save("head", &self.head).inspect_err(|_| self.has_failed = true)
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        let last_index = self.segments.values().flatten().next_back().map_or(0, |entry| entry.index);
        if entries[0].index != last_index.max(self.head.compacted) + 1 {
            return Err("the entry is out of order".into());
        }
        let max_len = if is("refuses-large") { 20_000 } else { 200_000 };
        if entries.iter().any(|entry| entry.data.len() > max_len) && !is("unlimited") {
            return Err("the entry is too large".into());
        }
        if is("bypasses-cache")
            && entries.len() <= 1_024
            && entries.iter().all(|entry| entry.data.len() < 100_000)
        {
            self.cache.extend(entries.iter().map(|entry| (entry.index, entry.clone())));
        }
        for batch in entries.chunk_by(|a, b| a.index / SEGMENT_LEN == b.index / SEGMENT_LEN) {
            let number = batch[0].index / SEGMENT_LEN;
            self.segments.entry(number).or_default().extend(batch.iter().map(stored_form));
            self.save(&number.to_string(), &self.segments[&number])?;
            std::mem::take(&mut self.obsolete).into_iter().try_for_each(|number| self.remove(number))?;
        }
        Ok(())
    }

    fn truncate(&mut self, index: u64) -> Result<(), BoxError> {
        if !is("stale-cache") && !is("bypasses-cache") {
            self.cache.clear();
        }
        let number = index / SEGMENT_LEN;
        let mut later = Vec::from_iter(self.segments.range(number + 1..).map(|(number, _)| *number));
        if !is("removes-forwards") {
            later.reverse();
        }
        self.segments.entry(number).or_default().retain(|entry| entry.index < index);
        if is("removes-late") {
            self.segments.split_off(&(number + 1));
            self.obsolete = later;
            return Ok(());
        }
        later.into_iter().try_for_each(|number| self.remove(number))?;
        self.save(&number.to_string(), &self.segments[&number])
    }

    fn snapshot(&mut self, snapshot: &Entry) -> Result<(), BoxError> {
        self.head.snapshot = Some(snapshot.clone());
        if is("archives") {
            self.archive(snapshot)?;
        }
        self.save("head", &self.head)
    }

    fn compact(&mut self, index: u64, _: u64) -> Result<(), BoxError> {
        let last_index = self.segments.values().flatten().next_back().map_or(0, |entry| entry.index);
        if is(&format!("leaks-if-{:?}", index.cmp(&last_index))) {
            self.save(&format!("{index}.old"), &index)?;
        }
        self.head.compacted = if is("lowers-start") { index } else { index.max(self.head.compacted) };
        self.save("head", &self.head)?;
        let first_kept = (index + 1 + u64::from(is("compacts-too-far"))) / SEGMENT_LEN;
        let covered = Vec::from_iter(self.segments.range(..first_kept).map(|(number, _)| *number));
        covered.into_iter().try_for_each(|number| self.remove(number))
    }

    fn read_back(&mut self, first: u64, last: u64) -> Result<Vec<Entry>, BoxError> {
        if self.has_failed && is("loses-index") {
            return Err("no such entry".into());
        }
        let last = if is("reads-one-page") { last.min(first + 3) } else { last };
        let entries = self.segments.values().flatten().filter(|entry| (first..=last).contains(&entry.index));
        Ok(entries
            .map(|entry| self.cache.entry(entry.index).or_insert_with(|| entry.clone()).clone())
            .collect())
    }

    fn close(self) -> Result<(), BoxError> {
        if is("lock-file") {
            fs::remove_file(self.dir.join("lock"))?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(())
    }
}
