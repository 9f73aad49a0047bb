//! Names a new test in the project file, so that a plain `whitewater test` runs it.

use super::subject::{Addition, Kind};
use crate::commands::new::changes::Change;
use crate::project::discover::project_above;
use crate::project::scaffold::{gitignore_addition, raft_project_text};
use crate::project::{FILE_NAME, Project};
use std::fs;
use std::path::PathBuf;

/// The project file and the `.gitignore`, each with its new text.
pub(super) struct ProjectEntry {
    pub(super) project: (PathBuf, String),
    gitignore: Option<(PathBuf, String)>,
}

impl ProjectEntry {
    /// Returns `None` if only its runner can start the test, or if the project already tests something of this kind.
    pub(super) fn new(addition: &Addition, kind: Kind) -> Option<Self> {
        let root = &addition.command.0;
        let line = format!("{} = {}", kind.project_key(), serde_json::Value::from(addition.test_id.clone()?));
        let file = root.join(FILE_NAME);
        let text = if file.symlink_metadata().is_ok() {
            let project = Project::read(&file, &[]).ok()?;
            let is_taken = project.component_commands.contains_key(kind.project_key())
                || kind == Kind::Raft && project.system_name().is_some();
            insert_line(&fs::read_to_string(&file).ok().filter(|_| !is_taken)?, &line)
        } else if project_above(root).is_some() {
            // A nearer file would hide that one from the test.
            return None;
        } else if kind == Kind::Raft {
            raft_project_text(&line)
        } else {
            format!("# The Whitewater project file. See project-file.md in the manual.\n{line}\n")
        };
        let gitignore = root.join(".gitignore");
        let old_text =
            if gitignore.exists() { fs::read_to_string(&gitignore).ok() } else { Some(String::new()) };
        // A folder of that name holds the user's own reports, which must not disappear from Git.
        let new_text = old_text.filter(|_| !root.join("reports").exists()).and_then(|old_text| {
            let lines = gitignore_addition(old_text.as_bytes(), &[]);
            (!lines.is_empty()).then(|| old_text + &lines)
        });
        Some(Self { project: (file, text), gitignore: new_text.map(|text| (gitignore, text)) })
    }

    pub(super) fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        [&self.project].into_iter().chain(&self.gitignore).map(|(path, text)| {
            if path.exists() {
                Change::Edit(path, text.as_bytes())
            } else {
                Change::Create(path, text.as_bytes())
            }
        })
    }
}

/// Adds a top-level key before the first line that is no comment, because a later one could be inside a table.
fn insert_line(text: &str, line: &str) -> String {
    let body = text.trim_start_matches('\u{feff}');
    let comments =
        body.split_inclusive('\n').take_while(|line| line.starts_with('#') && line.ends_with('\n'));
    let (start, rest) = text.split_at(text.len() - body.len() + comments.map(str::len).sum::<usize>());
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    [start, line, newline, rest].concat()
}
