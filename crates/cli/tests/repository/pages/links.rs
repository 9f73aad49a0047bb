//! Tests that the relative links and anchors in every Markdown file resolve.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{empty_folder, markdown_files};
use crate::REPO_ROOT;

/// Returns the lines of the Markdown `text` that are outside fenced code blocks.
fn prose_lines(text: &str) -> impl Iterator<Item = &str> {
    let mut in_code_block = false;
    text.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        in_code_block ^= is_fence;
        !in_code_block && !is_fence
    })
}

/// The targets of inline links, images and link definitions.
pub(super) fn link_targets(text: &str) -> Vec<String> {
    let text = prose_lines(text).collect::<Vec<_>>().join("\n");
    let text: String = text.split('`').step_by(2).collect();
    let inline_links = text.split("](").skip(1).filter_map(|rest| rest.split([')', ' ']).next());
    let link_definitions =
        text.lines().filter_map(|line| line.strip_prefix('[')?.split_once("]: ")?.1.split(' ').next());
    inline_links.chain(link_definitions).map(str::to_owned).collect()
}

/// Returns the anchors that GitHub generates for the headings in `text`. The anchor of a repeated
/// heading gets a numeric suffix. Explicit `<a id>` anchors count too.
fn heading_anchors(text: &str) -> BTreeSet<String> {
    let ids = text.split("<a id=\"").skip(1).filter_map(|rest| rest.split('"').next());
    let mut anchors = BTreeSet::from_iter(ids.map(str::to_owned));
    for heading in
        prose_lines(text).filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '))
    {
        let mut base_anchor = heading.trim().to_lowercase().replace(' ', "-");
        base_anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let (mut anchor, mut repeat_count) = (base_anchor.clone(), 0);
        while !anchors.insert(anchor) {
            repeat_count += 1;
            anchor = format!("{base_anchor}-{repeat_count}");
        }
    }
    anchors
}

fn broken_links(file: &Path) -> Vec<String> {
    let link_resolves = |link: &str| {
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if path.is_empty() { file.to_owned() } else { file.with_file_name(path) };
        if anchor.is_empty() || target.extension().is_none_or(|extension| extension != "md") {
            return target.exists();
        }
        fs::read_to_string(target).is_ok_and(|text| heading_anchors(&text).contains(anchor))
    };
    let mut links = link_targets(&fs::read_to_string(file).unwrap());
    links.retain(|link| !link.contains("://") && !link_resolves(link));
    links
}

#[test]
fn every_markdown_link_and_anchor_resolves() {
    let mut pages = markdown_files();
    // Markdown files under src and benches are fragments of generated pages. Their links are relative
    // to the generated pages, so the links are checked as part of those pages.
    pages.retain(|name| !name.contains("/src/") && !name.contains("/benches/"));
    assert!(pages.len() > 25, "{pages:?}");
    let mut broken_link_lines = Vec::new();
    for name in pages {
        broken_link_lines.extend(
            broken_links(&Path::new(REPO_ROOT).join(&name)).iter().map(|link| format!("{name}: {link}")),
        );
    }
    assert!(broken_link_lines.is_empty(), "broken links:\n{}", broken_link_lines.join("\n"));
}

#[test]
fn link_checker_detects_missing_files_and_anchors() {
    let folder = empty_folder("links");
    fs::write(folder.join("b.md"), "# etcd's `pre_vote`\n## Twice\n## Twice\n```sh\n# comment\n```\n")
        .unwrap();
    let text = "# Top\n[a](#top) [`b`](b.md#etcds-pre_vote) [c](b.md#twice-1) \
                [d](https://example.org) `[e](code)`\n\
                [f](#gone) [![g](gone.png)](b.md#comment) [h](b.md#twice-2)\n[i]: gone.md#top\n";
    fs::write(folder.join("a.md"), text).unwrap();
    let expected = ["#gone", "gone.png", "b.md#comment", "b.md#twice-2", "gone.md#top"];
    assert_eq!(broken_links(&folder.join("a.md")), expected);
}

/// A package holds only its own folder, and a registry shows its README.
#[test]
fn readme_of_each_published_crate_links_only_within_its_package() {
    let root = Path::new(REPO_ROOT);
    let folders = fs::read_dir(root.join("crates")).unwrap().map(|entry| entry.unwrap().path());
    let is_published = |folder: &Path| {
        fs::read_to_string(folder.join("Cargo.toml"))
            .is_ok_and(|manifest| !manifest.contains("publish = false"))
    };
    let packages: Vec<_> =
        folders.chain([root.join("scenarios")]).filter(|folder| is_published(folder)).collect();
    assert!(packages.len() >= 13, "{packages:?}");
    for package in packages {
        let readme = package.join("README.md");
        let mut links = link_targets(&fs::read_to_string(&readme).unwrap());
        links.retain(|link| link.starts_with("../"));
        assert!(links.is_empty(), "{}: {links:?}", readme.display());
    }
}
