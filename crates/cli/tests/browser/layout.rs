//! The page of a run fits on one screen, and draws Raft extensions such as pre-vote and snapshots.

use crate::driver::Browser;
use crate::run::{field, figure_8_page, shrunk_figure_8_page};
use crate::{save_screenshot, write_page};
use serde_json::json;
use std::path::PathBuf;

fn stale_read_page() -> PathBuf {
    write_page("stale-read.html", &["campaign/small", "--seed", "36", "--bug", "reads-locally"])
}

fn membership_page() -> PathBuf {
    write_page("membership.html", &["campaign/membership", "--seed", "1", "--bug", "changes-twice-at-once"])
}

fn nine_node_page() -> PathBuf {
    write_page(
        "nine-nodes.html",
        &["campaign/small", "--seed", "3", "--set", "nodes=9", "--bug", "votes-twice"],
    )
}

/// A script that repaints and lists overlaps among the markers and the text on the canvas. It also
/// lists the lines of the explanation that have no marker.
const FIND_OVERLAPS: &str = "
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

/// A script that lists the key elements that are visible only after scrolling.
const FIND_OFFSCREEN: &str = "
    const parts = ['#finding strong', '#stage', '#story .broken', '#nodes tr:last-child', '#logs tr:last-child', '#step-title'];
    if (page.run.head.contested_index) parts.push('#logs .contested');
    return parts.filter((selector) => {
      const part = document.querySelector(selector), box = part?.getBoundingClientRect();
      const panel = part?.parentElement.closest('section')?.getBoundingClientRect() ?? box;
      return !box || box.top < Math.max(panel.top, 0) || box.bottom > Math.min(panel.bottom, innerHeight) + 1 || box.right > panel.right + 1;
    });";

#[test]
fn failure_cause_is_visible_without_scrolling_and_no_text_overlaps() {
    let pages = [
        figure_8_page("figure-8.html"),
        shrunk_figure_8_page("figure-8-shrunk"),
        stale_read_page(),
        membership_page(),
        nine_node_page(),
    ];
    for (width, height) in [(1366, 768), (1600, 1250), (420, 900)] {
        let browser = Browser::open(width, height, false);
        for page in &pages {
            browser.visit(page);
            let name = format!("{}-{width}.png", page.file_stem().unwrap().display());
            save_screenshot(&browser, &name);
            assert_eq!(browser.eval(FIND_OVERLAPS), json!([[], [], true]), "{name}");
            assert_eq!(
                browser.eval("return document.documentElement.scrollWidth > innerWidth"),
                false,
                "{name}"
            );
            if width > 1000 {
                assert_eq!(browser.eval(FIND_OFFSCREEN), json!([]), "{name}");
            }
        }
    }
}

fn diagram_text(browser: &Browser) -> String {
    browser.eval_text("return page.diagram.spacing.texts.map(({ text }) => text).join('\\n')")
}

#[test]
fn stale_read_and_preceding_write_are_highlighted() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&stale_read_page());
    let script = "const [write, read, ...more] = page.run.clients.drawn.filter(({ operation }) => operation.isContested);
        return [write.right < read.left, page.run.clients.describe(read.operation).includes(' get k'), more.length]";
    assert_eq!(browser.eval(script), json!([true, true, 0]));
    assert_eq!(diagram_text(&browser).matches('✗').count(), 2, "{}", diagram_text(&browser));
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
    browser.visit(&write_page("features.html", &[&file]));
    browser.press("l");
    browser.click("#last");
    save_screenshot(&browser, "features.png");
    let labels = diagram_text(&browser);
    for expected in
        ["PreVote", "learners {n4}", "transfer to n", "TimeoutNow", "▣", "group 2", "learner", "non-member"]
    {
        assert!(labels.contains(expected), "no {expected} in:\n{labels}");
    }
    assert_eq!([field(&browser, "n4", "role"), field(&browser, "n5", "role")], ["learner", "non-member"]);
    assert_eq!(field(&browser, "n1", "configuration"), "voters {n1, n2, n3}, learners {n4}");
}

#[test]
fn the_diagram_returns_after_a_resize_to_zero() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&figure_8_page("resized.html"));
    let pixels = "return document.getElementById('lanes').toDataURL()";
    let before = browser.eval_text(pixels);
    for style in ["display: none", "width: 0; overflow: hidden"] {
        for style in [style, ""] {
            browser.eval(&format!("document.getElementById('screen').style = {style:?}"));
            browser.wait_for_paint();
        }
        assert!(before.len() > 20_000 && browser.eval_text(pixels) == before, "after {style}");
    }
}

#[test]
fn heading_reports_expected_violations_and_skipped_checks() {
    let browser = Browser::open(1366, 768, false);
    let heading = || browser.eval_text("return document.getElementById('finding').innerText");
    browser.visit(&write_page("wiped.html", &["disk/wiped-voter"]));
    assert!(heading().starts_with("✓ as the scenario expects: "), "{}", heading());
    let wipe_time_ms = "const { moment } = page.run.head.story.find(({ text }) => text.includes('wiped'));
        return page.run.c.moment_time[moment] / 1e6";
    assert_eq!(browser.eval(wipe_time_ms), 150);

    let file = format!("{}/unchecked.json", env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"{ "version": 1, "name": "unchecked", "about": "No quorum.", "nodes": 3, "run_for": "1s",
        "timeline": [{ "at": "0ms", "do": { "crash": { "node": ["n1", "n2"] } }, "standing": true }],
        "expect": [{ "sometimes": "term > 500" }] }"#;
    std::fs::write(&file, scenario).unwrap();
    browser.visit(&write_page("unchecked.html", &[&file]));
    assert!(
        heading().contains("liveness check skipped") && heading().contains("`sometimes term > 500`"),
        "{}",
        heading()
    );
}
