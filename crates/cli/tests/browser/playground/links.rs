//! Links of earlier releases must open in every later one.

use super::{Playground, Screen};
use crate::server;

/// One link of commit 5fab25a7 per line, after the digest and the selected step that it had there.
/// The first has each kind of change that the format had, and the second a seed and a bug.
const FORMAT_1_LINKS: &str = include_str!("links_format_1.txt");

#[test]
#[ignore = "needs `make playground`"]
fn format_1_link_opens_on_its_run_and_step() {
    let playground = Playground::open_on(Screen::Laptop, &server::playground_dir());
    for line in FORMAT_1_LINKS.lines() {
        let [digest, step, fragment] = line.split(' ').collect::<Vec<_>>().try_into().unwrap();
        playground.browser.visit_url(&format!("{}{fragment}", playground.url));
        let fields = ["digest", "trouble", "lesson-text"].map(|id| playground.read_field(id));
        assert_eq!(fields, [digest, "", ""]);
        assert_eq!(playground.eval_in_viewer("page.run.c.moment_step[page.moment]").to_string(), step);
        assert_eq!(playground.browser.eval("return location.hash"), fragment);
        let parts = "[document.getElementById('share'), inner.getElementById('why')]";
        assert_eq!(
            playground.eval_in_viewer(&format!("{parts}.every((part) => part.checkVisibility())")),
            true
        );
    }
}
