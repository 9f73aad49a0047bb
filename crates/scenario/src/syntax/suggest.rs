//! Finds the known word that was probably meant by an unknown one. Every error that names an unknown word uses it.

/// The longest word to guess for, in characters. This also limits the work on hostile input.
const LONGEST: usize = 40;

/// The known word that is closest to `word`, if it is close enough: at most one change in three characters. Swapping
/// two neighbouring characters counts as one change. If several words are equally close, the first one is returned.
#[must_use]
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = word.chars().count();
    if length > LONGEST {
        return None;
    }
    let allowed = (length / 3).max(1);
    let judged = known.into_iter().map(|other| (distance(word, other), other));
    judged.filter(|&(far, _)| far <= allowed).min_by_key(|&(far, _)| far).map(|(_, other)| other)
}

/// How many characters must be inserted, removed, replaced or swapped with a neighbour. Upper and lower case are equal.
pub(crate) fn distance(a: &str, b: &str) -> usize {
    strsim::osa_distance(&a.to_ascii_lowercase(), &b.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distances_count_changes() {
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
            assert_eq!(distance(a, b), expected, "{a} {b}");
            assert_eq!(distance(b, a), expected, "{b} {a}");
        }
    }

    #[test]
    fn only_what_is_near_is_meant() {
        let known = ["latency", "loss", "duplicate", "reorder"];
        assert_eq!(nearest("los", known), Some("loss"));
        assert_eq!(nearest("latnecy", known), Some("latency"));
        assert_eq!(nearest("duplikat", known), Some("duplicate"));
        assert_eq!(nearest("bandwidth", known), None);
        assert_eq!(nearest(&"loss".repeat(1_000), known), None);
    }
}
