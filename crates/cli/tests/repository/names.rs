//! Replaced names stay out of the code. They survive only as the aliases in each crate's `compat.rs`.

use crate::sources::{matching_lines, rust_files};

const OLD_NAMES: &str = include_str!("old_names.txt");
const FROZEN_NAMES: &str = include_str!("frozen_names.txt");

/// The keywords after which a word declares an item or a variable.
const DECLARATIONS: [&str; 11] =
    ["as", "const", "enum", "fn", "let", "mod", "mut", "static", "struct", "trait", "type"];

fn entries(list: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split_whitespace().collect())
}

/// The length of the string or character literal at the start of `text`, if there is one.
fn literal_len(text: &str) -> Option<usize> {
    if let Some(raw) = text.strip_prefix('r').filter(|rest| rest.trim_start_matches('#').starts_with('"')) {
        let hashes = raw.find('"')?;
        let end = format!("\"{}", &raw[..hashes]);
        return Some(2 + hashes + raw[hashes + 1..].find(&end)? + end.len());
    }
    if let Some(quote) = ["'\"'", r#"'\"'"#].iter().find(|quote| text.starts_with(*quote)) {
        return Some(quote.len());
    }
    let mut is_escaped = false;
    let end = text.strip_prefix('"')?.find(|c| {
        let is_end = c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    })?;
    Some(end + 2)
}

/// The source without literals, and with only the quoted code of its comments. Line numbers are preserved.
fn code_only(mut source: &str) -> String {
    let mut code = String::new();
    while let Some(next) = source.chars().next() {
        let len = if source.starts_with("//") {
            let comment = source.lines().next().unwrap();
            code.extend(comment.split('`').skip(1).step_by(2).flat_map(|quoted| [quoted, " "]));
            comment.len()
        } else if let Some(len) = literal_len(source) {
            code.extend(source[..len].matches('\n'));
            len
        } else {
            code.push(next);
            next.len_utf8()
        };
        source = &source[len..];
    }
    code
}

/// The lines of a file that use an old name, or that declare something with a frozen one.
fn uses_of_old_names(path: &str, source: &str) -> Vec<String> {
    let mut forbidden: Vec<Vec<&str>> = entries(OLD_NAMES).collect();
    forbidden
        .extend(entries(FROZEN_NAMES).flat_map(|entry| DECLARATIONS.map(|keyword| vec![keyword, entry[0]])));
    // Most files contain few of the names, and this keeps the test quick.
    forbidden.retain(|phrase| source.contains(&phrase.join(" ")));
    matching_lines(path, &code_only(source), |line| {
        let words: Vec<&str> = line.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
        forbidden.iter().any(|phrase| words.windows(phrase.len()).any(|window| window == phrase))
    })
}

#[test]
fn old_names_occur_only_in_compat_modules_and_compatibility_tests() {
    let mut files = rust_files();
    files.retain(|(path, _)| !path.ends_with("/src/compat.rs") && !path.contains("/released_names/"));
    let found = Vec::from_iter(files.iter().flat_map(|(path, source)| uses_of_old_names(path, source)));
    assert!(found.is_empty(), "use the names that compat.rs maps these to:\n{}", found.join("\n"));
}

#[test]
fn old_names_are_recognised_in_code_but_not_in_prose_or_strings() {
    for (source, is_found) in [
        ("use whitewater_sim::run::Pulse;", true),
        ("/// Returns a [`Pulse`].", true),
        ("let quote = '\"'; Pulse::default()", true),
        ("pub mod twice;", true),
        ("let luck = state.luck;", true),
        ("enum Act {}", true),
        ("let seed = state.luck;", false),
        ("// What a run does twice.", false),
        (r##"rename("How", "a \" Page", r#"{"a": "Page"}"#)"##, false),
    ] {
        assert_eq!(!uses_of_old_names("a.rs", source).is_empty(), is_found, "{source}");
    }
}

#[test]
fn no_crate_root_exports_an_item_under_another_name() {
    let roots = rust_files().into_iter().filter(|(path, _)| path.ends_with("/src/lib.rs"));
    let mut found = Vec::new();
    for (path, source) in roots {
        let code = code_only(&source);
        let exports = code.split("pub use ").skip(1).filter_map(|rest| rest.split(';').next());
        found.extend(
            exports.filter(|export| export.contains(" as ")).map(|export| format!("{path}: {export}")),
        );
    }
    // The facade gives whole crates their short names.
    found.retain(|export| !export.starts_with("whitewater/src/lib.rs: whitewater_"));
    assert!(found.is_empty(), "name the file after the module, or move the alias to compat.rs: {found:?}");
}
