//! A log that appends each batch to its newest segment, as a line of JSON, and is never compacted.

use super::stores::is;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use whitewater_store::{BoxError, Entry, Loaded, Part, Store};

const BATCHES_PER_SEGMENT: usize = 8;

pub(super) struct Appending {
    dir: PathBuf,
    batch_count: usize,
}

impl Store for Appending {
    const PARTS: &[Part] = &[Part::Log];

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        let (mut batch_count, mut loaded) = (0, Loaded::default());
        for path in (0..).map(|number| dir.join(format!("{number}"))).take_while(|path| path.exists()) {
            let mut valid_len = 0;
            for line in fs::read_to_string(&path)?.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
                let Ok(batch) = serde_json::from_str::<Vec<Entry>>(line) else { break };
                loaded.log.retain(|entry| entry.index < batch[0].index);
                loaded.log.extend(batch);
                (batch_count, valid_len) = (batch_count + 1, valid_len + line.len() as u64);
            }
            let file = File::options().write(true).open(path)?;
            if file.metadata()?.len() > valid_len || !is("trusts-page-cache") {
                file.set_len(valid_len).and_then(|()| file.sync_all())?;
            }
        }
        Ok((Self { dir: dir.to_owned(), batch_count }, loaded))
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        let path = self.dir.join((self.batch_count / BATCHES_PER_SEGMENT).to_string());
        let mut file = File::options().append(true).create(true).open(path)?;
        file.write_all((serde_json::to_string(entries)? + "\n").as_bytes())?;
        self.batch_count += 1;
        Ok(file.sync_all()?)
    }

    fn truncate(&mut self, _: u64) -> Result<(), BoxError> {
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(())
    }
}
