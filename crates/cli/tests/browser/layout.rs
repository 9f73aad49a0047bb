//! The page of a run fits on one screen, and draws Raft extensions such as pre-vote and snapshots.

use crate::driver::Browser;
use crate::run::{figure_8_page, node_table_cell, shrunk_figure_8_page};
use crate::{save_screenshot, write_html_report};
use serde_json::json;
use std::path::PathBuf;

fn stale_read_page() -> PathBuf {
    write_html_report("stale-read.html", &["campaign/small", "--seed", "36", "--bug", "reads-locally"])
}

fn membership_bug_page() -> PathBuf {
    write_html_report(
        "membership.html",
        &["campaign/membership", "--seed", "1", "--bug", "changes-twice-at-once"],
    )
}

fn nine_node_page() -> PathBuf {
    write_html_report(
        "nine-nodes.html",
        &["campaign/small", "--seed", "3", "--set", "nodes=9", "--bug", "votes-twice"],
    )
}

/// A script that repaints the diagram and lists the numbered labels and canvas texts that overlap.
/// The script also lists the lines of the failure explanation that have no label in the diagram.
const FIND_OVERLAPS_SCRIPT: &str = "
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

/// A script that lists the essential page elements (failure heading, diagram, tables) that are not
/// visible without scrolling.
const FIND_OFFSCREEN_SCRIPT: &str = "
    const parts = ['#finding strong', '#stage', '#story .broken', '#nodes tr:last-child', '#logs tr:last-child', '#step-title'];
    if (page.run.head.contested_index) parts.push('#logs .contested');
    return parts.filter((selector) => {
      const part = document.querySelector(selector), box = part?.getBoundingClientRect();
      const panel = part?.parentElement.closest('section')?.getBoundingClientRect() ?? box;
      return !box || box.top < Math.max(panel.top, 0) || box.bottom > Math.min(panel.bottom, innerHeight) + 1 || box.right > panel.right + 1;
    });";

#[test]
fn failure_pages_are_legible_at_every_window_size() {
    let pages = [
        figure_8_page("figure-8.html"),
        shrunk_figure_8_page("figure-8-shrunk"),
        stale_read_page(),
        membership_bug_page(),
        nine_node_page(),
    ];
    for (width, height) in [(1366, 768), (1600, 1250), (420, 900)] {
        let browser = Browser::open(width, height, false);
        for page in &pages {
            browser.visit(page);
            let screenshot_name = format!("{}-{width}.png", page.file_stem().unwrap().display());
            save_screenshot(&browser, &screenshot_name);
            assert_eq!(browser.eval(FIND_OVERLAPS_SCRIPT), json!([[], [], true]), "{screenshot_name}");
            assert_eq!(
                browser.eval("return document.documentElement.scrollWidth > innerWidth"),
                false,
                "{screenshot_name}"
            );
            if width > 1000 {
                assert_eq!(browser.eval(FIND_OFFSCREEN_SCRIPT), json!([]), "{screenshot_name}");
            }
        }
    }
}

/// A script that selects the violation and each line of the explanation. It returns those steps whose details are cut
/// off, and by how many pixels the height of the diagram has varied.
const FIND_CUT_OFF_DETAILS_SCRIPT: &str = "
    const [details, stage] = ['step', 'stage'].map((id) => document.getElementById(id)), heights = [];
    const cutOff = [page.opening(), ...page.stops].filter((moment) => {
      page.select(moment);
      heights.push(stage.clientHeight);
      return details.scrollHeight > details.clientHeight || details.getBoundingClientRect().bottom > innerHeight;
    });
    return [cutOff, Math.max(...heights) - Math.min(...heights)];";

#[test]
fn details_of_a_step_fit_on_a_laptop_without_resizing_the_diagram() {
    let browser = Browser::open(1366, 1000, false);
    browser.set_viewport(1280, 800, false);
    for page in [figure_8_page("details.html"), stale_read_page(), membership_bug_page()] {
        browser.visit(&page);
        save_screenshot(&browser, &format!("{}-1280.png", page.file_stem().unwrap().display()));
        let result = browser.eval(FIND_CUT_OFF_DETAILS_SCRIPT);
        assert_eq!(result[0], json!([]), "{}", page.display());
        // The borders of the entries change the height of the logs a little.
        assert!(result[1].as_u64() <= Some(4), "{}: {result}", page.display());
    }
}

#[test]
fn explanation_begins_on_the_first_screen_of_a_phone() {
    let browser = Browser::open(1366, 768, false);
    browser.set_viewport(390, 664, true);
    browser.visit(&figure_8_page("figure-8-phone.html"));
    save_screenshot(&browser, "figure-8-phone.png");
    let script = "const { top } = document.getElementById('story').getBoundingClientRect();
        return [top > 0 && top + 100 < innerHeight, document.documentElement.scrollWidth]";
    assert_eq!(browser.eval(script), json!([true, 390]));
}

pub(crate) fn diagram_text(browser: &Browser) -> String {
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
fn diagram_labels_raft_extensions_such_as_pre_vote_and_snapshots() {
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
    browser.visit(&write_html_report("features.html", &[&file]));
    browser.click("#to-diagram");
    browser.press_key("l");
    browser.click("#last");
    save_screenshot(&browser, "features.png");
    let labels = diagram_text(&browser);
    for expected in
        ["PreVote", "learners {n4}", "transfer to n", "TimeoutNow", "▣", "group 2", "learner", "non-member"]
    {
        assert!(labels.contains(expected), "no {expected} in:\n{labels}");
    }
    assert_eq!(
        [node_table_cell(&browser, "n4", "role"), node_table_cell(&browser, "n5", "role")],
        ["learner", "non-member"]
    );
    assert_eq!(node_table_cell(&browser, "n1", "configuration"), "voters {n1, n2, n3}, learners {n4}");
}

#[test]
fn diagram_is_redrawn_after_being_resized_to_zero_width() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&figure_8_page("resized.html"));
    let canvas_image_script = "return document.getElementById('lanes').toDataURL()";
    let original_image = browser.eval_text(canvas_image_script);
    for style in ["display: none", "width: 0; overflow: hidden"] {
        for style in [style, ""] {
            browser.eval(&format!("document.getElementById('screen').style = {style:?}"));
            browser.wait_for_paint();
        }
        assert!(
            original_image.len() > 20_000 && browser.eval_text(canvas_image_script) == original_image,
            "after {style}"
        );
    }
}

#[test]
fn page_heading_mentions_expected_violations_and_skipped_checks() {
    let browser = Browser::open(1366, 768, false);
    let heading = || browser.eval_text("return document.getElementById('finding').innerText");
    browser.visit(&write_html_report("wiped.html", &["disk/wiped-voter"]));
    assert!(heading().starts_with("✓ as the scenario expects: "), "{}", heading());
    let wipe_time_script =
        "const { moment } = page.run.head.story.find(({ text }) => text.includes('wiped'));
        return page.run.c.moment_time[moment] / 1e6";
    assert_eq!(browser.eval(wipe_time_script), 150);

    let file = format!("{}/unchecked.json", env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"{ "version": 1, "name": "unchecked", "about": "No quorum.", "nodes": 3, "run_for": "1s",
        "timeline": [{ "at": "0ms", "do": { "crash": { "node": ["n1", "n2"] } }, "standing": true }],
        "expect": [{ "sometimes": "term > 500" }] }"#;
    std::fs::write(&file, scenario).unwrap();
    browser.visit(&write_html_report("unchecked.html", &[&file]));
    assert!(
        heading().contains("recovery not checked") && heading().contains("`sometimes term > 500`"),
        "{}",
        heading()
    );
}
