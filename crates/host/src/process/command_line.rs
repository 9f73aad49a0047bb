//! Splits the command of an external program into words.

pub use whitewater_machine::internal::quote_word as quote;

/// Splits a command line into the executable and its arguments. Returns `None` if a quote is not
/// closed.
pub fn split(command: &str) -> Option<Vec<String>> {
    if cfg!(windows) { split_windows(command) } else { shlex::split(command) }
}

/// Splits a Windows command line. Quoting works as on Unix, except that a backslash escapes only a
/// double quote, so paths keep their backslashes.
fn split_windows(command: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut open_quote) = (Vec::new(), None::<String>, None);
    let mut chars = command.chars().peekable();
    while let Some(c) = chars.next() {
        if open_quote.is_none() && c.is_ascii_whitespace() {
            words.extend(word.take());
            continue;
        }
        let word = word.get_or_insert_default();
        match c {
            '"' | '\'' if open_quote.is_none() => open_quote = Some(c),
            '\\' if open_quote != Some('\'') => word.push(chars.next_if_eq(&'"').unwrap_or(c)),
            _ if open_quote == Some(c) => open_quote = None,
            _ => word.push(c),
        }
    }
    words.extend(word);
    open_quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_paths_keep_their_backslashes() {
        for (command, words) in [
            (r".\target\raft.exe", &[r".\target\raft.exe"][..]),
            (r#" "C:\Program Files\py.exe"  a\b.py "#, &[r"C:\Program Files\py.exe", r"a\b.py"]),
            (r"\\host\raft 'a b\' out\", &[r"\\host\raft", r"a b\", r"out\"]),
            (r#"raft "" --name="it's \"x\"""#, &["raft", "", r#"--name=it's "x""#]),
            (" ", &[]),
        ] {
            assert_eq!(split_windows(command).unwrap(), words, "{command}");
        }
        assert_eq!(split_windows("raft \"a"), None);
    }
}
