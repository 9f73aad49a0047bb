//! What the modules for each language share. They read source as text, and so only guess: the user completes the test.

use std::path::{Path, PathBuf};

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
    /// The test's file, which `path` makes from a word. The word includes the type's name if another type has a test.
    pub(super) fn test_path(&self, path: impl Fn(&str) -> PathBuf) -> PathBuf {
        let (plain, name) = (path(self.kind.key()), self.type_name.unwrap_or_default());
        let tests_other_type = std::fs::read_to_string(&plain).is_ok_and(|text| {
            let mut words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
            text.contains("whitewater") && !name.is_empty() && words.all(|word| word != name)
        });
        if tests_other_type { path(&format!("{}_{}", self.kind.key(), name.to_lowercase())) } else { plain }
    }
}

/// What is added to a repository.
#[derive(Default)]
pub(super) struct Addition {
    /// The test that the user completes.
    pub(super) test: (PathBuf, String),
    /// Files that several tests share, and that may exist already.
    pub(super) support: Vec<(PathBuf, String)>,
    /// Existing files, each with its text after some lines were added.
    pub(super) extended: Vec<(PathBuf, String)>,
    /// What else the user must do or know.
    pub(super) notes: Vec<String>,
    /// A folder, and the command that runs the test there.
    pub(super) command: (PathBuf, String),
}

/// The identifier at the start of a text.
pub(super) fn identifier(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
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
