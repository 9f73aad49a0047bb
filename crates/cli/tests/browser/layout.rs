//! The page of a run fits one screen, and shows the features beyond the basic algorithm.

use crate::driver::Browser;
use crate::run::{field, figure_8, found_and_shrunk};
use crate::{page, picture};
use serde_json::json;
use std::path::PathBuf;

fn stale_read() -> PathBuf {
    page("stale-read.html", &["campaign/small", "--seed", "36", "--bug", "reads-locally"])
}

fn membership() -> PathBuf {
    page("membership.html", &["campaign/membership", "--seed", "1", "--bug", "changes-twice-at-once"])
}

fn nine_nodes() -> PathBuf {
    page("nine-nodes.html", &["campaign/small", "--seed", "3", "--set", "nodes=9", "--bug", "votes-twice"])
}

/// Paints again, and lists what overlaps: the markers, and all text that reaches the canvas. Also lists the lines of
/// the explanation that have no marker.
const CROWDED: &str = "
    const stage = document.getElementById('stage').getBoundingClientRect(), { g } = page.diagram, boxes = [];
    g.fillText = (text, x, y) => boxes.push({ text, left: x, right: x + g.measureText(text).width, top: y - 5, bottom: y + 5 });
    page.paint();
    delete g.fillText;
    page.paint();
    const markers = [...document.querySelectorAll('.label')];
    for (const marker of markers) {
      const { x, y, width, height } = marker.getBoundingClientRect(), left = x - stage.x - 1, top = y - stage.y - 1;
      boxes.push({ text: marker.textContent, left: left + 0.1, right: left + width - 0.1, top: top + 0.1, bottom: top + height - 0.1 });
    }
    const over = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    const numbers = page.run.head.story.map((_, i) => String(i + 1));
    return [boxes.flatMap((a, i) => boxes.slice(0, i).filter((b) => over(a, b)).map((b) => `${a.text} / ${b.text}`)),
      numbers.filter((number) => !markers.some((marker) => marker.textContent === number)), boxes.length > markers.length];";

/// The parts that can be seen only after scrolling.
const HIDDEN: &str = "
    const parts = ['#finding strong', '#stage', '#story .broken', '#nodes tr:last-child', '#logs tr:last-child', '#step-title'];
    if (page.run.head.contested_index) parts.push('#logs .contested');
    return parts.filter((selector) => {
      const part = document.querySelector(selector), box = part?.getBoundingClientRect();
      const panel = part?.parentElement.closest('section')?.getBoundingClientRect() ?? box;
      return !box || box.top < Math.max(panel.top, 0) || box.bottom > Math.min(panel.bottom, innerHeight) + 1 || box.right > panel.right + 1;
    });";

#[test]
fn the_cause_is_on_the_first_screen_and_no_text_overlaps() {
    let pages = [
        figure_8("figure-8.html"),
        found_and_shrunk("figure-8-shrunk"),
        stale_read(),
        membership(),
        nine_nodes(),
    ];
    for (width, height) in [(1366, 768), (1600, 1250), (420, 900)] {
        let browser = Browser::open(width, height, false);
        for page in &pages {
            browser.visit(page);
            let name = format!("{}-{width}.png", page.file_stem().unwrap().display());
            picture(&browser, &name);
            assert_eq!(browser.ask(CROWDED), json!([[], [], true]), "{name}");
            assert_eq!(
                browser.ask("return document.documentElement.scrollWidth > innerWidth"),
                false,
                "{name}"
            );
            if width > 1000 {
                assert_eq!(browser.ask(HIDDEN), json!([]), "{name}");
            }
        }
    }
}

fn texts(browser: &Browser) -> String {
    browser.text("return page.diagram.spacing.texts.map(({ text }) => text).join('\\n')")
}

#[test]
fn a_stale_read_is_marked_with_the_write_that_ended_before_it_began() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&stale_read());
    let marked = "const [write, read, ...more] = page.run.clients.drawn.filter(({ operation }) => operation.isContested);
        return [write.right < read.left, page.run.clients.describe(read.operation).includes(' get k'), more.length]";
    assert_eq!(browser.ask(marked), json!([true, true, 0]));
    assert_eq!(texts(&browser).matches('✗').count(), 2, "{}", texts(&browser));
}

#[test]
fn configurations_groups_pre_votes_transfers_and_snapshots_are_drawn() {
    let file = format!("{}/features.json", env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"{ "version": 1, "name": "features", "about": "One of each.", "nodes": 5, "run_for": "900ms", "settle": false,
        "network": { "latency": "1ms" }, "system": { "whitewater": { "members": 3, "pre_vote": 1, "snapshot_every": 2 } },
        "timeline": [
            { "at": "160ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "400ms", "do": { "add": { "node": "n4", "learner": true } } },
            { "at": "500ms", "do": { "transfer": { "to": "follower" } } },
            { "at": "600ms", "do": { "partition": { "groups": [["n1", "n4"], ["n2", "n3"]] } } }] }"#;
    std::fs::write(&file, scenario).unwrap();
    let browser = Browser::open(1600, 1000, false);
    browser.visit(&page("features.html", &[&file]));
    browser.press("l");
    browser.click("#last");
    picture(&browser, "features.png");
    let drawn = texts(&browser);
    for expected in
        ["PreVote", "learners {n4}", "transfer to n", "TimeoutNow", "▣", "group 2", "learner", "non-member"]
    {
        assert!(drawn.contains(expected), "no {expected} in:\n{drawn}");
    }
    assert_eq!([field(&browser, "n4", "role"), field(&browser, "n5", "role")], ["learner", "non-member"]);
    assert_eq!(field(&browser, "n1", "configuration"), "voters {n1, n2, n3}, learners {n4}");
}

#[test]
fn the_diagram_returns_after_a_resize_to_zero() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&figure_8("resized.html"));
    let pixels = "return document.getElementById('lanes').toDataURL()";
    let before = browser.text(pixels);
    for style in ["display: none", "width: 0; overflow: hidden"] {
        for style in [style, ""] {
            browser.ask(&format!("document.getElementById('screen').style = {style:?}"));
            browser.settle();
        }
        assert!(before.len() > 20_000 && browser.text(pixels) == before, "after {style}");
    }
}

#[test]
fn the_heading_says_what_was_expected_or_not_checked() {
    let browser = Browser::open(1366, 768, false);
    let heading = || browser.text("return document.getElementById('finding').innerText");
    browser.visit(&page("wiped.html", &["disk/wiped-voter"]));
    assert!(heading().starts_with("✓ as the scenario expects: "), "{}", heading());
    let wipe = "const { moment } = page.run.head.story.find(({ text }) => text.includes('wiped'));
        return page.run.c.moment_time[moment] / 1e6";
    assert_eq!(browser.ask(wipe), 150);

    let file = format!("{}/unchecked.json", env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"{ "version": 1, "name": "unchecked", "about": "No quorum.", "nodes": 3, "run_for": "1s",
        "timeline": [{ "at": "0ms", "do": { "crash": { "node": ["n1", "n2"] } }, "standing": true }],
        "expect": [{ "sometimes": "term > 500" }] }"#;
    std::fs::write(&file, scenario).unwrap();
    browser.visit(&page("unchecked.html", &[&file]));
    assert!(
        heading().contains("liveness check skipped") && heading().contains("`sometimes term > 500`"),
        "{}",
        heading()
    );
}
