//! Tab completion for the debugger prompt: commands, nodes, predicate keywords and file names.

use rustyline::completion::{Completer, Pair};
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::validate::Validator;
use rustyline::{Context, Helper};
use std::fs;
use std::path::Path;
use whitewater_campaign::debug::command::{COMMANDS, CommandSpec};
use whitewater_scenario::scenario::marker_names;

/// The largest number of file names to offer.
const MAX_FILE_NAMES: usize = 200;

/// Completes words for a cluster with this number of nodes.
pub(crate) struct Completion {
    nodes: u8,
}

impl Completion {
    pub(crate) fn new(nodes: u8) -> Self {
        Self { nodes }
    }

    /// Completes the last word of a line. Returns its start position and the possible replacements.
    fn candidates(&self, line: &str) -> (usize, Vec<String>) {
        let start = line.rfind([' ', '(']).map_or(0, |space| space + 1);
        let (before, word) = (line[..start].trim(), &line[start..]);
        let verb = before.split_whitespace().next().and_then(CommandSpec::find);
        let candidates: Vec<String> = match verb {
            None if before.is_empty() => {
                COMMANDS.iter().flat_map(|verb| verb.names.iter().map(ToString::to_string)).collect()
            }
            None => Vec::new(),
            Some(verb) if verb.names.contains(&"save") => {
                let start = line.len() - line.trim_start().len() + verb.names[0].len() + 1;
                return (start, complete_path(&line[start.min(line.len())..]));
            }
            Some(verb) => self.argument_words(verb, word),
        };
        (start, candidates.into_iter().filter(|candidate| candidate.starts_with(word)).collect())
    }

    /// The words that a command accepts.
    fn argument_words(&self, verb: &CommandSpec, word: &str) -> Vec<String> {
        const FIELDS: [&str; 6] = ["role", "up", "term", "commit", "applied", "last"];
        let owned = |words: &[&str]| words.iter().map(ToString::to_string).collect();
        match verb.names[0] {
            "g" => owned(&["violation", "start", "end"]),
            "h" => COMMANDS.iter().map(|verb| verb.names[0].to_owned()).collect(),
            "b" | "w" => match word.split_once('.') {
                Some((node, _)) => FIELDS.iter().map(|field| format!("{node}.{field}")).collect(),
                None => {
                    let words =
                        ["leader", "elected", "changes", "count(", "leaders", "candidates", "followers"];
                    let more_words = ["up", "down", "logs", "equal", "and", "or", "not"];
                    let all = words.iter().chain(&more_words).chain(&FIELDS).copied().chain(marker_names());
                    all.map(str::to_owned).chain(self.node_names(".")).collect()
                }
            },
            _ if verb.takes.contains("NODE") => self.node_names("").collect(),
            _ => Vec::new(),
        }
    }

    /// The names of all nodes, each followed by `suffix`.
    fn node_names(&self, suffix: &str) -> impl Iterator<Item = String> {
        (1..=self.nodes).map(move |number| format!("n{number}{suffix}"))
    }
}

/// The paths that start with this prefix, sorted.
fn complete_path(prefix: &str) -> Vec<String> {
    let (folder, _) = prefix.rsplit_once('/').map_or(("", prefix), |(folder, name)| (folder, name));
    let dir_prefix = if prefix.contains('/') { format!("{folder}/") } else { String::new() };
    let Ok(entries) = fs::read_dir(Path::new(if dir_prefix.is_empty() { "." } else { &dir_prefix })) else {
        return Vec::new();
    };
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let paths = names.map(|name| format!("{dir_prefix}{name}")).filter(|path| path.starts_with(prefix));
    let mut paths: Vec<String> = paths.take(MAX_FILE_NAMES).collect();
    paths.sort();
    paths
}

impl Completer for Completion {
    type Candidate = Pair;

    fn complete(&self, line: &str, end: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let (start, candidates) = self.candidates(line.get(..end).unwrap_or(line));
        let pair = |candidate: String| Pair { display: candidate.clone(), replacement: candidate };
        Ok((start, candidates.into_iter().map(pair).collect()))
    }
}

impl Hinter for Completion {
    type Hint = String;
}

impl Highlighter for Completion {}

impl Validator for Completion {}

impl Helper for Completion {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completions_depend_on_the_command() {
        let candidates = |line: &str| Completion::new(3).candidates(line);
        assert_eq!(
            candidates("re"),
            (
                0,
                ["reverse-step", "reverse-continue", "restart", "resume", "request"]
                    .map(str::to_owned)
                    .to_vec()
            )
        );
        assert_eq!(candidates("crash n"), (6, ["n1", "n2", "n3"].map(str::to_owned).to_vec()));
        assert_eq!(candidates("g v"), (2, vec!["violation".to_owned()]));
        let (start, matches) = candidates("break count(lead");
        assert!(start == 12 && matches.contains(&"leaders".to_owned()), "{matches:?}");
        assert!(matches.iter().all(|word| word.starts_with("lead")) && matches.len() > 2, "{matches:?}");
        assert_eq!(candidates("watch n2.c"), (6, vec!["n2.commit".to_owned()]));
        assert_eq!(candidates("net "), (4, Vec::new()));
        assert_eq!(candidates("nonsense n"), (9, Vec::new()));
        assert!(candidates("save Cargo.t").1.contains(&"Cargo.toml".to_owned()), "tests run beside it");
    }
}
