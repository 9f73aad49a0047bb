//! Checks the manual's layout and length. The README links to the guides and to an index page,
//! and the index page links to every other page.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::links::link_targets;
use super::{MANUAL_DIR, manual_pages, read_page};
use crate::REPO_ROOT;

const GUIDE_NAMES: [&str; 9] = [
    "ci",
    "debugging",
    "getting-started",
    "limits",
    "log-stores",
    "other-languages",
    "scenarios",
    "state-machines",
    "testing-your-raft",
];

const MAX_GUIDE_WORDS: usize = 10_000;
const MAX_MANUAL_WORDS: usize = 38_000;

/// The guide and the reference of each of these have a limit of their own, because most readers need only one of
/// them, or only the rest.
const COMPONENT_PAGES: [(&str, usize); 3] =
    [("/state-machines.md", 2_500), ("/log-stores.md", 2_500), ("/operators.md", 500)];

fn guide_pages() -> impl Iterator<Item = String> {
    GUIDE_NAMES.into_iter().map(|name| format!("{MANUAL_DIR}/{name}.md"))
}

fn index_page() -> String {
    format!("{MANUAL_DIR}/reference/README.md")
}

/// Returns the total number of whitespace-separated words in `pages`, as `wc -w` would count them.
fn word_count(pages: impl Iterator<Item = String>) -> usize {
    pages.map(|name| read_page(&name).split_whitespace().count()).sum()
}

/// Returns the pages among `targets` that the page `source` does not link to.
fn unlinked_pages(source: &str, targets: impl Iterator<Item = String>) -> Vec<String> {
    let root = Path::new(REPO_ROOT);
    let linked_pages: BTreeSet<PathBuf> = link_targets(&read_page(source))
        .iter()
        .filter_map(|link| root.join(source).with_file_name(link).canonicalize().ok())
        .collect();
    targets.filter(|name| !linked_pages.contains(&root.join(name).canonicalize().unwrap())).collect()
}

#[test]
fn top_level_of_the_manual_contains_only_the_guides() {
    let folders = ["kits", "reference"].map(|folder| format!("{MANUAL_DIR}/{folder}/"));
    let top_level_pages: Vec<String> = manual_pages()
        .filter(|name| name.starts_with(MANUAL_DIR) && !folders.iter().any(|folder| name.starts_with(folder)))
        .collect();
    assert_eq!(top_level_pages, guide_pages().collect::<Vec<_>>());
}

#[test]
fn readme_links_to_every_guide_and_the_manual_index() {
    let missing_links = unlinked_pages("README.md", guide_pages().chain([index_page()]));
    assert!(missing_links.is_empty(), "README.md does not link to {missing_links:?}");
}

#[test]
fn manual_index_links_to_every_page_that_is_not_a_guide() {
    let linked_from_readme: Vec<String> = guide_pages().chain([index_page()]).collect();
    let missing_links =
        unlinked_pages(&index_page(), manual_pages().filter(|name| !linked_from_readme.contains(name)));
    assert!(missing_links.is_empty(), "the index does not link to {missing_links:?}");
}

#[test]
fn the_guides_are_within_their_word_limit() {
    let total_words = word_count(guide_pages());
    assert!(
        total_words <= MAX_GUIDE_WORDS,
        "the guides have {total_words} words; the limit is {MAX_GUIDE_WORDS}"
    );
}

#[test]
fn the_manual_is_within_its_word_limit() {
    let pages = || manual_pages().filter(|name| name.starts_with(MANUAL_DIR));
    for (page, max_words) in COMPONENT_PAGES {
        let words = word_count(pages().filter(|name| name.ends_with(page)));
        assert!(words <= max_words, "the pages {page} have {words} words; the limit is {max_words}");
    }
    let total_words =
        word_count(pages().filter(|name| !COMPONENT_PAGES.iter().any(|(page, _)| name.ends_with(page))));
    assert!(
        total_words <= MAX_MANUAL_WORDS,
        "the manual has {total_words} words; the limit is {MAX_MANUAL_WORDS}"
    );
}
