//! Finds the pages of the manual through its index, which has a line `- [NAME](PATH): TOPIC` for each.

use crate::error::CliError;
use crate::files::read;
use std::fmt::Write;
use std::path::{Path, PathBuf};

const INDEX: &str = "crates/whitewater/docs/README.md";

/// Names that released files and messages use, and the page that has their subject.
const ALIASES: [(&str, &str); 14] = [
    ("CONTRIBUTING", ".github/CONTRIBUTING.md"),
    ("README", INDEX),
    ("adapters", "rust"),
    ("architecture", ".github/CONTRIBUTING.md"),
    ("compatibility", "upgrading"),
    ("fault-model", "limits"),
    ("java-machines", "java"),
    ("liveness", "recovery-check"),
    ("log-stores", "state-machines"),
    ("operators", "scenario-semantics"),
    ("other-languages", "testing-your-raft"),
    ("regressions", "test"),
    ("variations", "waivers"),
    ("your-repository", "state-machines"),
];

pub(super) struct Manual {
    root: PathBuf,
    index: String,
}

struct IndexEntry<'a> {
    name: &'a str,
    link: &'a str,
    topic: &'a str,
}

impl<'a> IndexEntry<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (name, rest) = line.strip_prefix("- [")?.split_once("](")?;
        let (link, topic) = rest.split_once("): ")?;
        Some(Self { name, link, topic })
    }
}

impl Manual {
    pub(super) fn open(root: &Path) -> Result<Self, CliError> {
        let index = read(&root.join(INDEX)).map_err(|error| CliError::diagnostics([error]))?;
        Ok(Self { root: root.canonicalize().unwrap_or_else(|_| root.to_owned()), index })
    }

    /// Lists the name and topic of each page, under the headings of the index.
    pub(super) fn contents(&self) -> String {
        let mut text = String::new();
        for line in self.index.lines() {
            if let Some(heading) = line.strip_prefix("## ") {
                _ = writeln!(text, "\n{heading}:");
            } else if let Some(IndexEntry { name, topic, .. }) = IndexEntry::parse(line) {
                _ = writeln!(text, "  {name:<20} {topic}");
            }
        }
        text
    }

    /// Finds a page by its name, or by a link from another page.
    pub(super) fn find(&self, name: &str) -> Option<PathBuf> {
        let path = name.split('#').next()?.trim_start_matches("../");
        // The path comes first, because a report can have the same file name as a page.
        self.linked_file(path).or_else(|| self.linked_file(&format!("{path}.md"))).or_else(|| {
            let name = path.rsplit('/').next()?.trim_end_matches(".md");
            let name = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, page)| page);
            let mut entries = self.index.lines().filter_map(IndexEntry::parse);
            match entries.find(|entry| entry.name == name || entry.link == path) {
                Some(entry) => self.root.join(INDEX).with_file_name(entry.link).canonicalize().ok(),
                None => self.linked_file(name),
            }
        })
    }

    /// Finds a file outside the manual that a page can link to, such as a report or an example.
    fn linked_file(&self, path: &str) -> Option<PathBuf> {
        let candidates = [self.root.join(path), self.root.join("crates").join(path)];
        let mut files = candidates.iter().filter_map(|file| file.canonicalize().ok());
        files.find(|file| path.contains('/') && file.is_file() && file.starts_with(&self.root))
    }

    /// Says where a link leads: to a URL, or to what `manual` accepts as a name.
    pub(super) fn name_of_link(&self, page: &Path, link: &str) -> String {
        let path = link.split('#').next().unwrap_or(link);
        let Ok(target) = page.with_file_name(path).canonicalize() else { return link.to_owned() };
        let mut names = self.index.lines().filter_map(IndexEntry::parse).map(|entry| entry.name);
        if let Some(name) = names.find(|name| self.find(name).as_ref() == Some(&target)) {
            return format!("manual {name}");
        }
        target.strip_prefix(&self.root).unwrap_or(&target).to_string_lossy().replace('\\', "/")
    }
}
