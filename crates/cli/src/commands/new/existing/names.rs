//! Puts the user's names into a template, and keeps them apart from the template's own.

pub(super) fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// The identifier at the start of a text.
pub(super) fn identifier(text: &str) -> &str {
    text.split(|c| !is_word_char(c)).next().unwrap_or_default()
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c| !is_word_char(c)).filter(|word| !word.is_empty())
}

pub(super) fn has_word(text: &str, word: &str) -> bool {
    words(text).any(|other| other == word)
}

/// Offers each word to `replace`, with the text before and after it.
pub(super) fn replace_words(text: &str, replace: impl Fn(&str, &str, &str) -> Option<String>) -> String {
    let (mut result, mut end) = (String::new(), 0);
    while let Some(gap) = text[end..].find(is_word_char) {
        let start = end + gap;
        let word = identifier(&text[start..]);
        result += &text[end..start];
        end = start + word.len();
        result += replace(&text[..start], word, &text[end..]).as_deref().unwrap_or(word);
    }
    result + &text[end..]
}

/// Replaces all placeholders at once, because a value may contain the name of another.
pub(super) fn fill(template: &str, values: &[(&str, &str)]) -> String {
    replace_words(template, |_, word, _| {
        values.iter().find(|(placeholder, _)| *placeholder == word).map(|(_, value)| (*value).to_owned())
    })
}

/// The first of `name`, `name2`, `name3` and so on that is free.
pub(super) fn unused_name(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut names = [name.to_owned()].into_iter().chain((2_u64..).map(|number| format!("{name}{number}")));
    names.find(|name| !is_taken(name)).expect("some name is free")
}
