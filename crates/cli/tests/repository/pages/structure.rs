//! Checks the manual's layout. The README links to the guides and to an index page,
//! and the index page links to every other page.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::links::link_targets;
use super::{MANUAL_DIR, manual_pages, read_page};
use crate::REPO_ROOT;

/// The pages at the top level of the manual.
fn guide_pages() -> impl Iterator<Item = String> {
    manual_pages().filter(|name| Path::new(name).parent() == Some(Path::new(MANUAL_DIR)))
}

fn index_page() -> String {
    format!("{MANUAL_DIR}/README.md")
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
fn readme_links_to_every_guide_and_the_manual_index() {
    let missing_links = unlinked_pages("README.md", guide_pages().chain([index_page()]));
    assert!(missing_links.is_empty(), "README.md does not link to {missing_links:?}");
}

#[test]
fn manual_index_links_to_every_page() {
    let missing_links = unlinked_pages(&index_page(), manual_pages().filter(|name| *name != index_page()));
    assert!(missing_links.is_empty(), "the index does not link to {missing_links:?}");
}

#[test]
fn every_page_has_its_own_file_name_and_title() {
    let (mut file_names, mut titles) = (BTreeSet::new(), BTreeSet::new());
    for page in manual_pages() {
        assert!(file_names.insert(Path::new(&page).file_name().unwrap().to_owned()), "{page}");
        assert!(
            titles.insert(read_page(&page).lines().find(|line| line.starts_with("# ")).unwrap().to_owned()),
            "{page}"
        );
    }
}
