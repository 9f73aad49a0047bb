//! "Did you mean" suggestions, used by every error that reports an unknown name.

/// No suggestion is made for longer words, which bounds the work on hostile input.
const MAX_WORD_LENGTH: usize = 40;

/// Returns the known word closest to `word`, allowing at most one edit per three characters. A
/// transposition counts as one edit. Ties go to the first candidate.
#[must_use]
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = word.chars().count();
    if length > MAX_WORD_LENGTH {
        return None;
    }
    let max_edits = (length / 3).max(1);
    let scored = known.into_iter().map(|candidate| (edit_distance(word, candidate), candidate));
    scored
        .filter(|&(edits, _)| edits <= max_edits)
        .min_by_key(|&(edits, _)| edits)
        .map(|(_, candidate)| candidate)
}

/// The case-insensitive number of insertions, deletions, substitutions and transpositions.
pub(crate) fn edit_distance(a: &str, b: &str) -> usize {
    strsim::osa_distance(&a.to_ascii_lowercase(), &b.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edit_distance_counts_edits_and_ignores_case() {
        let table = [
            ("", "", 0),
            ("loss", "loss", 0),
            ("Loss", "loss", 0),
            ("los", "loss", 1),
            ("lsos", "loss", 1),
            ("latnecy", "latency", 1),
            ("", "abc", 3),
            ("kitten", "sitting", 3),
        ];
        for (a, b, expected) in table {
            assert_eq!(edit_distance(a, b), expected, "{a} {b}");
            assert_eq!(edit_distance(b, a), expected, "{b} {a}");
        }
    }

    #[test]
    fn nearest_suggests_only_similar_words() {
        let known = ["latency", "loss", "duplicate", "reorder"];
        assert_eq!(nearest("los", known), Some("loss"));
        assert_eq!(nearest("latnecy", known), Some("latency"));
        assert_eq!(nearest("duplikat", known), Some("duplicate"));
        assert_eq!(nearest("bandwidth", known), None);
        assert_eq!(nearest(&"loss".repeat(1_000), known), None);
    }
}
