//! Guesses which of several log stores is the real one. A store in memory would fail at its first restart.

use super::names::{has_word, words};
use super::subject::{Kind, Subject};

const MEMORY_WORDS: [&str; 6] = ["mem", "memory", "inmem", "inmemory", "volatile", "ephemeral"];

const FILE_WORDS: [&str; 22] = [
    "badger",
    "bbolt",
    "bolt",
    "db",
    "dir",
    "directory",
    "disk",
    "file",
    "files",
    "fs",
    "fsync",
    "leveldb",
    "lmdb",
    "mmap",
    "open",
    "path",
    "pebble",
    "redb",
    "rocksdb",
    "sled",
    "sqlite",
    "sqlite3",
];

/// Where a log store seems to keep its data, the best for a test first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Medium {
    Files,
    Unknown,
    Memory,
}

pub(super) fn medium(subject: &Subject<'_>) -> Medium {
    let Some(name) = subject.type_name.filter(|_| subject.kind == Kind::Store) else {
        return Medium::Unknown;
    };
    let mentions = |text: &str, known: &[&str]| parts(text).iter().any(|part| known.contains(&&**part));
    if mentions(name, &MEMORY_WORDS) && !mentions(name, &["map", "mapped"]) {
        return Medium::Memory;
    }
    let code = code_of(&subject.file.text, words(name).last().unwrap_or(name));
    if mentions(&code, &FILE_WORDS) { Medium::Files } else { Medium::Unknown }
}

/// The words of a text in lower case, split at underscores and capitals too.
fn parts(text: &str) -> Vec<String> {
    let (mut spaced, mut is_after_lowercase) = (String::new(), false);
    for c in text.chars() {
        if c == '_' || c.is_uppercase() && is_after_lowercase {
            spaced.push(' ');
        }
        spaced.extend(c.to_lowercase().filter(|c| *c != '_'));
        is_after_lowercase = c.is_lowercase();
    }
    words(&spaced).map(str::to_owned).collect()
}

/// The top-level items whose first line names the type, without their comments.
fn code_of(text: &str, name: &str) -> String {
    let mut is_inside = false;
    let lines = text.split_inclusive('\n').filter(|line| {
        if line.starts_with(char::is_alphabetic) {
            is_inside = has_word(line, name);
        }
        is_inside && !line.trim_start().starts_with(['#', '/', '"'])
    });
    lines.collect()
}
