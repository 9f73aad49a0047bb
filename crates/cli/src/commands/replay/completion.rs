//! Tab completion for the debugger prompt: commands, nodes, the keywords of breakpoint conditions,
//! and file names.

use rustyline::completion::{Completer, Pair};
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::validate::Validator;
use rustyline::{Context, Helper};
use std::fs;
use std::path::Path;
use whitewater_campaign::debug::command::{COMMANDS, CommandSpec};
use whitewater_scenario::scenario::coverage_marker_names;

/// The largest number of file names to offer.
const MAX_FILE_NAMES: usize = 200;

/// Tab completion for the debugger prompt. The node count determines which node names are offered.
pub(crate) struct DebuggerCompleter {
    node_count: u8,
}

impl DebuggerCompleter {
    pub(crate) fn new(node_count: u8) -> Self {
        Self { node_count }
    }

    /// Completes the last word of a line. Returns its start position and the possible replacements.
    fn candidates(&self, line: &str) -> (usize, Vec<String>) {
        let start = line.rfind([' ', '(']).map_or(0, |separator_index| separator_index + 1);
        let (preceding_text, word) = (line[..start].trim(), &line[start..]);
        let command_spec = preceding_text.split_whitespace().next().and_then(CommandSpec::find);
        let candidates: Vec<String> = match command_spec {
            None if preceding_text.is_empty() => COMMANDS
                .iter()
                .flat_map(|command_spec| command_spec.names.iter().map(ToString::to_string))
                .collect(),
            None => Vec::new(),
            Some(command_spec) if command_spec.names.contains(&"save") => {
                let start = line.len() - line.trim_start().len() + command_spec.names[0].len() + 1;
                return (start, complete_path(&line[start.min(line.len())..]));
            }
            Some(command_spec) => self.argument_words(command_spec, word),
        };
        (start, candidates.into_iter().filter(|candidate| candidate.starts_with(word)).collect())
    }

    /// Returns the words that the debugger command accepts as arguments.
    fn argument_words(&self, command_spec: &CommandSpec, word: &str) -> Vec<String> {
        const NODE_STATE_FIELDS: [&str; 6] = ["role", "up", "term", "commit", "applied", "last"];
        let to_strings = |words: &[&str]| words.iter().map(ToString::to_string).collect();
        match command_spec.names[0] {
            "g" => to_strings(&["violation", "start", "end"]),
            "h" => COMMANDS.iter().map(|command_spec| command_spec.names[0].to_owned()).collect(),
            "b" | "w" => match word.split_once('.') {
                Some((node, _)) => NODE_STATE_FIELDS.iter().map(|field| format!("{node}.{field}")).collect(),
                None => {
                    let predicate_words =
                        ["leader", "elected", "changes", "count(", "leaders", "candidates", "followers"];
                    let more_predicate_words = ["up", "down", "logs", "equal", "and", "or", "not"];
                    let all_words = predicate_words
                        .iter()
                        .chain(&more_predicate_words)
                        .chain(&NODE_STATE_FIELDS)
                        .copied()
                        .chain(coverage_marker_names());
                    all_words.map(str::to_owned).chain(self.node_names(".")).collect()
                }
            },
            _ if command_spec.takes.contains("NODE") => self.node_names("").collect(),
            _ => Vec::new(),
        }
    }

    /// The names of all nodes, each followed by `suffix`.
    fn node_names(&self, suffix: &str) -> impl Iterator<Item = String> {
        (1..=self.node_count).map(move |node_number| format!("n{node_number}{suffix}"))
    }
}

/// The paths that start with this prefix, sorted.
fn complete_path(prefix: &str) -> Vec<String> {
    let (folder, _) = prefix.rsplit_once('/').map_or(("", prefix), |(folder, name)| (folder, name));
    let dir_prefix = if prefix.contains('/') { format!("{folder}/") } else { String::new() };
    let Ok(dir_entries) = fs::read_dir(Path::new(if dir_prefix.is_empty() { "." } else { &dir_prefix }))
    else {
        return Vec::new();
    };
    let names = dir_entries.filter_map(|dir_entry| dir_entry.ok()?.file_name().into_string().ok());
    let paths = names.map(|name| format!("{dir_prefix}{name}")).filter(|path| path.starts_with(prefix));
    let mut paths: Vec<String> = paths.take(MAX_FILE_NAMES).collect();
    paths.sort();
    paths
}

impl Completer for DebuggerCompleter {
    type Candidate = Pair;

    fn complete(&self, line: &str, cursor: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<Pair>)> {
        let (start, candidates) = self.candidates(line.get(..cursor).unwrap_or(line));
        let to_pair = |candidate: String| Pair { display: candidate.clone(), replacement: candidate };
        Ok((start, candidates.into_iter().map(to_pair).collect()))
    }
}

impl Hinter for DebuggerCompleter {
    type Hint = String;
}

impl Highlighter for DebuggerCompleter {}

impl Validator for DebuggerCompleter {}

impl Helper for DebuggerCompleter {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tab_completion_offers_words_that_fit_the_debugger_command() {
        let candidates = |line: &str| DebuggerCompleter::new(3).candidates(line);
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
        let (start, completions) = candidates("break count(lead");
        assert!(start == 12 && completions.contains(&"leaders".to_owned()), "{completions:?}");
        assert!(
            completions.iter().all(|word| word.starts_with("lead")) && completions.len() > 2,
            "{completions:?}"
        );
        assert_eq!(candidates("watch n2.c"), (6, vec!["n2.commit".to_owned()]));
        assert_eq!(candidates("net "), (4, Vec::new()));
        assert_eq!(candidates("nonsense n"), (9, Vec::new()));
        assert!(candidates("save Cargo.t").1.contains(&"Cargo.toml".to_owned()), "tests run beside it");
    }
}
