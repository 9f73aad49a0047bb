//! "Did you mean" suggestions, used by every error that reports an unknown name.

/// The length, in characters, of the longest word that gets a spelling suggestion. The limit bounds
/// the time spent on very long input.
const MAX_WORD_LENGTH: usize = 40;

/// Returns the known word closest to `word`, allowing at most one edit per three characters. A
/// transposition counts as one edit. Ties go to the first candidate.
#[must_use]
pub fn closest_match<'a>(word: &str, known_words: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = word.chars().count();
    if length > MAX_WORD_LENGTH {
        return None;
    }
    let max_distance = (length / 3).max(1);
    let scored_candidates =
        known_words.into_iter().map(|candidate| (edit_distance(word, candidate), candidate));
    scored_candidates
        .filter(|&(distance, _)| distance <= max_distance)
        .min_by_key(|&(distance, _)| distance)
        .map(|(_, candidate)| candidate)
}

/// The number of character insertions, deletions, substitutions and transpositions that turn `a` into
/// `b`, ignoring ASCII case.
pub(crate) fn edit_distance(a: &str, b: &str) -> usize {
    strsim::osa_distance(&a.to_ascii_lowercase(), &b.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edit_distance_is_case_insensitive_and_counts_character_changes() {
        let cases = [
            ("", "", 0),
            ("loss", "loss", 0),
            ("Loss", "loss", 0),
            ("los", "loss", 1),
            ("lsos", "loss", 1),
            ("latnecy", "latency", 1),
            ("", "abc", 3),
            ("kitten", "sitting", 3),
        ];
        for (a, b, expected) in cases {
            assert_eq!(edit_distance(a, b), expected, "{a} {b}");
            assert_eq!(edit_distance(b, a), expected, "{b} {a}");
        }
    }

    #[test]
    fn spelling_suggestion_is_offered_only_for_similar_words() {
        let known_words = ["latency", "loss", "duplicate", "reorder"];
        assert_eq!(closest_match("los", known_words), Some("loss"));
        assert_eq!(closest_match("latnecy", known_words), Some("latency"));
        assert_eq!(closest_match("duplikat", known_words), Some("duplicate"));
        assert_eq!(closest_match("bandwidth", known_words), None);
        assert_eq!(closest_match(&"loss".repeat(1_000), known_words), None);
    }
}
