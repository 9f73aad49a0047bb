//! A small Raft log store and its test. Replace `Wal` with your own store.
//!
//! Every change is one record at the end of one file, which is never compacted.

use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;
use whitewater_store::{BoxError, Entry, Limits, Loaded, Store};

#[derive(serde::Deserialize, serde::Serialize)]
enum Record {
    Vote(u64, u64),
    /// Replaces the log from the index of the first entry on.
    Append(Vec<Entry>),
    Snapshot(Entry),
}

struct Wal(File);

impl Wal {
    /// Writes one line: a checksum, a space and JSON.
    fn write(&mut self, record: &Record) -> Result<(), BoxError> {
        let json = serde_json::to_string(record)?;
        Ok(self.0.write_all(format!("{:08x} {json}\n", crc32fast::hash(json.as_bytes())).as_bytes())?)
    }
}

fn decode(line: &[u8]) -> Option<Record> {
    let (checksum, json) = str::from_utf8(line).ok()?.strip_suffix('\n')?.split_once(' ')?;
    (u32::from_str_radix(checksum, 16) == Ok(crc32fast::hash(json.as_bytes())))
        .then(|| serde_json::from_str(json).ok())?
}

impl Store for Wal {
    // If your store has limits, declare them: `Limits::UNLIMITED.max_entry_bytes(65_535)`. If it keeps bytes
    // and not text, convert with `Entry::bytes` and `Entry::from_bytes`.
    const LIMITS: Limits = Limits::UNLIMITED;

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        let mut file = File::options().read(true).append(true).create(true).open(dir.join("wal"))?;
        let (mut bytes, mut loaded, mut valid_len) = (Vec::new(), Loaded::default(), 0);
        file.read_to_end(&mut bytes)?;
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            match decode(line) {
                Some(Record::Vote(term, vote)) => (loaded.term, loaded.vote) = (term, vote),
                Some(Record::Append(entries)) => {
                    loaded.log.retain(|old| entries.first().is_none_or(|first| old.index < first.index));
                    loaded.log.extend(entries);
                }
                Some(Record::Snapshot(snapshot)) => loaded.snapshot = Some(snapshot),
                // A crash tore this record, so neither it nor a later one was synced.
                None => break,
            }
            valid_len += line.len() as u64;
        }
        // Delete the next line to see a failure.
        file.set_len(valid_len)?;
        file.sync_all()?;
        File::open(dir)?.sync_all()?;
        Ok((Self(file), loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        self.write(&Record::Vote(term, vote))
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        self.write(&Record::Append(entries.to_vec()))
    }

    fn truncate(&mut self, _index: u64) -> Result<(), BoxError> {
        // The append that follows replaces those entries.
        Ok(())
    }

    fn snapshot(&mut self, snapshot: &Entry) -> Result<(), BoxError> {
        self.write(&Record::Snapshot(snapshot.clone()))
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(self.0.sync_data()?)
    }
}

fn main() {
    whitewater_store::serve::<Wal>();
}
