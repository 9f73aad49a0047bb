//! Relative links and anchors in every Markdown file.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{empty_folder, markdown_files};
use crate::ROOT;

/// The lines outside fenced code blocks.
fn prose_lines(text: &str) -> impl Iterator<Item = &str> {
    let mut fenced = false;
    text.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        fenced ^= is_fence;
        !fenced && !is_fence
    })
}

/// The targets of inline links, images and link definitions.
pub(super) fn links(text: &str) -> Vec<String> {
    let text = prose_lines(text).collect::<Vec<_>>().join("\n");
    let text: String = text.split('`').step_by(2).collect();
    let inline = text.split("](").skip(1).filter_map(|rest| rest.split([')', ' ']).next());
    let definitions =
        text.lines().filter_map(|line| line.strip_prefix('[')?.split_once("]: ")?.1.split(' ').next());
    inline.chain(definitions).map(str::to_owned).collect()
}

/// The anchors that GitHub generates for the headings. A repeated heading gets a number.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for heading in
        prose_lines(text).filter_map(|line| line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' '))
    {
        let mut base = heading.trim().to_lowercase().replace(' ', "-");
        base.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
        let (mut anchor, mut repeats) = (base.clone(), 0);
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{base}-{repeats}");
        }
    }
    anchors
}

fn broken_links(file: &Path) -> Vec<String> {
    let resolves = |link: &str| {
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if path.is_empty() { file.to_owned() } else { file.with_file_name(path) };
        if anchor.is_empty() || target.extension().is_none_or(|extension| extension != "md") {
            return target.exists();
        }
        fs::read_to_string(target).is_ok_and(|text| anchors(&text).contains(anchor))
    };
    let mut links = links(&fs::read_to_string(file).unwrap());
    links.retain(|link| !link.contains("://") && !resolves(link));
    links
}

#[test]
fn every_link_and_anchor_resolves() {
    let mut pages = markdown_files();
    // These are fragments of generated pages. Their links are relative to those pages, and are checked there.
    pages.retain(|name| !name.contains("/src/") && !name.contains("/benches/"));
    assert!(pages.len() > 25, "{pages:?}");
    let mut broken = Vec::new();
    for name in pages {
        broken
            .extend(broken_links(&Path::new(ROOT).join(&name)).iter().map(|link| format!("{name}: {link}")));
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn missing_files_and_anchors_are_detected() {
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
