//! Finds the names that a guessed one may stand for.

use crate::syntax::suggest::closest_match;

const MAX_LIKELY_NAMES: usize = 3;

/// The few of the `known` names that `word` most likely stands for: by its meaning, its spelling, or one of its parts.
#[must_use]
pub fn likely_names<'a>(word: &str, known: &[&'a str]) -> Vec<&'a str> {
    let meanings_of = |word: &str| {
        let lines = include_str!("meanings.txt")
            .lines()
            .filter(|line| line.split(' ').any(|other| other.eq_ignore_ascii_case(word)));
        let names = lines.filter_map(|line| line.split(' ').next()).chain([word]);
        Vec::from_iter(names.filter_map(|name| known.iter().copied().find(|known| *known == name)))
    };
    let is_part = |name: &&str| name.split('_').any(|part| part == word);
    let guesses = [
        meanings_of(word),
        Vec::from_iter(closest_match(word, known.iter().copied())),
        word.split(['_', '-', ' ', '.']).flat_map(meanings_of).collect(),
        known.iter().copied().filter(is_part).collect(),
    ];
    let mut names = Vec::new();
    for name in guesses.into_iter().find(|names| !names.is_empty()).unwrap_or_default() {
        if !names.contains(&name) && names.len() < MAX_LIKELY_NAMES {
            names.push(name);
        }
    }
    names
}
