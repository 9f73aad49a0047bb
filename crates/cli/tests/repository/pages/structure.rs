//! The manual's layout and length: seven guides, and one index for every other page.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::links::links;
use super::{MANUAL_DIR, manual_pages, read_page};
use crate::ROOT;

const GUIDES: [&str; 7] =
    ["ci", "debugging", "getting-started", "limits", "other-languages", "scenarios", "testing-your-raft"];

const MAX_GUIDE_WORDS: usize = 10_000;
const MAX_MANUAL_WORDS: usize = 38_000;

fn guides() -> impl Iterator<Item = String> {
    GUIDES.into_iter().map(|name| format!("{MANUAL_DIR}/{name}.md"))
}

fn index() -> String {
    format!("{MANUAL_DIR}/reference/README.md")
}

/// Counts as `wc -w` does.
fn words(pages: impl Iterator<Item = String>) -> usize {
    pages.map(|name| read_page(&name).split_whitespace().count()).sum()
}

/// The pages among `targets` to which `source` has no link.
fn unlinked(source: &str, targets: impl Iterator<Item = String>) -> Vec<String> {
    let root = Path::new(ROOT);
    let linked: BTreeSet<PathBuf> = links(&read_page(source))
        .iter()
        .filter_map(|link| root.join(source).with_file_name(link).canonicalize().ok())
        .collect();
    targets.filter(|name| !linked.contains(&root.join(name).canonicalize().unwrap())).collect()
}

#[test]
fn only_the_guides_are_outside_kits_and_reference() {
    let folders = ["kits", "reference"].map(|folder| format!("{MANUAL_DIR}/{folder}/"));
    let outside: Vec<String> = manual_pages()
        .filter(|name| name.starts_with(MANUAL_DIR) && !folders.iter().any(|folder| name.starts_with(folder)))
        .collect();
    assert_eq!(outside, guides().collect::<Vec<_>>());
}

#[test]
fn the_readme_links_to_every_guide_and_the_index() {
    let missing = unlinked("README.md", guides().chain([index()]));
    assert!(missing.is_empty(), "README.md does not link to {missing:?}");
}

#[test]
fn the_index_links_to_every_page_that_is_not_a_guide() {
    let in_readme: Vec<String> = guides().chain([index()]).collect();
    let missing = unlinked(&index(), manual_pages().filter(|name| !in_readme.contains(name)));
    assert!(missing.is_empty(), "the index does not link to {missing:?}");
}

#[test]
fn the_guides_are_within_their_word_limit() {
    let count = words(guides());
    assert!(count <= MAX_GUIDE_WORDS, "the guides have {count} words; the limit is {MAX_GUIDE_WORDS}");
}

#[test]
fn the_manual_is_within_its_word_limit() {
    let count = words(manual_pages().filter(|name| name.starts_with(MANUAL_DIR)));
    assert!(count <= MAX_MANUAL_WORDS, "the manual has {count} words; the limit is {MAX_MANUAL_WORDS}");
}
