//! What the modules for each language share. They read source as text, and so only guess: the user completes the test.

use super::names::{has_word, unused_name, words};
use std::path::{Path, PathBuf};

const GO_PLATFORMS: [&str; 9] = ["android", "arm", "darwin", "ios", "js", "linux", "mips", "wasm", "windows"];

/// What a test covers. Without `--kit`, the first that a repository has is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Machine,
    Store,
    Raft,
}

impl Kind {
    pub(super) const ALL: [Self; 3] = [Self::Machine, Self::Store, Self::Raft];

    /// The value of `--kit`.
    pub(super) fn key(self) -> &'static str {
        ["machine", "store", "raft"][self as usize]
    }

    /// The key of the project file, and the option, that name such a test.
    pub(super) fn project_key(self) -> &'static str {
        if self == Self::Raft { "program" } else { self.key() }
    }

    pub(super) fn noun(self) -> &'static str {
        ["state machine", "log store", "Raft"][self as usize]
    }
}

pub(super) struct SourceFile {
    /// An absolute path.
    pub(super) path: PathBuf,
    pub(super) text: String,
}

impl SourceFile {
    pub(super) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// Returns true if a comment at the top says that a tool, such as protoc, has written the file.
    pub(super) fn is_generated(&self) -> bool {
        let header = self.text.lines().map(str::trim_start);
        let mut header = header.take_while(|line| line.is_empty() || line.starts_with(['/', '*', '#']));
        header.any(|line| {
            line.contains("@generated")
                || line.contains("DO NOT EDIT") && line.to_lowercase().contains("generated")
        })
    }

    /// The nearest folder around the file that has one of these entries.
    pub(super) fn root(&self, markers: &[&str]) -> Option<&Path> {
        self.folder().ancestors().find(|folder| markers.iter().any(|marker| folder.join(marker).exists()))
    }
}

/// The user's code that a new test covers.
pub(super) struct Subject<'a> {
    pub(super) kind: Kind,
    /// The Raft library whose interface it implements.
    pub(super) library: Option<&'static str>,
    pub(super) file: &'a SourceFile,
    /// `None` if nothing was recognized, so that the file only shows where the code is.
    pub(super) type_name: Option<&'a str>,
}

impl Subject<'_> {
    /// What tells this subject's test from others: its kind, and also its type's name if another type has a test.
    /// `path` gives the file of a test with that label. A test of this type has its name, and passes `is_own`, which
    /// matters if the template or another type has that name too.
    pub(super) fn test_label(&self, path: impl Fn(&str) -> PathBuf, is_own: impl Fn(&str) -> bool) -> String {
        let (key, name) = (self.kind.key(), self.type_name.unwrap_or_default());
        // The test of a Raft names no type.
        let has_name = !name.is_empty() && self.kind != Kind::Raft;
        let tests_other_type = |label: &str| {
            std::fs::read_to_string(path(label)).is_ok_and(|text| {
                let is_same = words(name).all(|word| has_word(&text, word)) && is_own(&text);
                has_name && text.contains("whitewater") && !is_same
            })
        };
        if !tests_other_type(key) {
            return key.to_owned();
        }
        // Go would take a last word such as `wasm` for a platform, unless another follows.
        let suffix = if GO_PLATFORMS.contains(&&*name.to_lowercase()) { "_type" } else { "" };
        let ascii_name = name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), "");
        unused_name(&format!("{key}_{ascii_name}{suffix}"), tests_other_type)
    }
}

/// What is added to a repository.
#[derive(Default)]
pub(super) struct Addition {
    /// The test that the user completes.
    pub(super) test: (PathBuf, String),
    /// The files that several tests share, as far as they are missing.
    pub(super) support: Vec<(PathBuf, String)>,
    /// Existing files, each with its text after some lines were added.
    pub(super) extended: Vec<(PathBuf, String)>,
    /// What else the user must do or know.
    pub(super) notes: Vec<String>,
    /// A folder, and the command that runs the test there.
    pub(super) command: (PathBuf, String),
    /// How a project file in that folder names the test. Only its runner can start a test in Rust or Java.
    pub(super) test_id: Option<String>,
}

/// The folders and the file name that lead from `root` to `path`.
pub(super) fn path_segments<'a>(path: &'a Path, root: &Path) -> Vec<&'a str> {
    path.strip_prefix(root).unwrap_or(path).iter().filter_map(|segment| segment.to_str()).collect()
}

/// Guesses what a type without a known library is, from its name and its methods.
pub(super) fn guess_kind(type_name: &str, methods: &[&str]) -> Option<Kind> {
    let contains = |text: &str, words: &[&str]| words.iter().any(|word| text.to_lowercase().contains(word));
    let has_method = |words: &[&str]| methods.iter().any(|method| contains(method, words));
    // A Raft node also applies, appends and takes snapshots.
    if has_method(&["election", "requestvote", "request_vote", "heartbeat", "propose"]) {
        return None;
    }
    if has_method(&["apply"])
        && (has_method(&["snapshot", "restore"]) || contains(type_name, &["machine", "fsm"]))
    {
        return Some(Kind::Machine);
    }
    (has_method(&["append"]) && has_method(&["truncate"])).then_some(Kind::Store)
}
