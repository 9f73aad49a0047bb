//! The HTML page of a run. Most tests use Figure 8 of the paper, with a leader that commits an
//! entry from an earlier term by counting replicas.

use crate::driver::Browser;
use crate::{ROOT, save_screenshot, write_page};
use assert_cmd::Command;
use serde_json::Value;
use std::path::PathBuf;

const FIGURE_8: [&str; 3] = ["scenarios/paper/figure-8.json", "--bug", "commits-older-term"];

pub(crate) fn figure_8_page(name: &str) -> PathBuf {
    write_page(name, &FIGURE_8)
}

/// Finds the label that contains `needle`. Returns its step, its node, its vertical distance from
/// the node's lane, and its horizontal distance from the step.
fn find_label(browser: &Browser, needle: &str) -> (u64, String, f64, f64) {
    let script = format!(
        "const label = [...document.querySelectorAll('.label')].find((label) => label.dataset.text.includes({needle:?}));
         if (!label) return null;
         const box = label.getBoundingClientRect(), stage = document.getElementById('stage').getBoundingClientRect();
         const {{ diagram, run, axis, view }} = page, step = Number(label.dataset.step);
         const y = stage.top + diagram.y(Number(label.dataset.node.slice(1)) - 1);
         const x = stage.left + view.x(axis.ofMoment(run.momentOf(step)));
         return [step, label.dataset.node, Math.min(Math.abs(box.bottom - y), Math.abs(box.top - y)), Math.max(0, box.left - x, x - box.right)];"
    );
    let fields = browser.eval(&script);
    assert!(fields.is_array(), "no label says {needle:?}");
    let number = |index: usize| fields[index].as_f64().unwrap();
    (fields[0].as_u64().unwrap(), fields[1].as_str().unwrap().to_owned(), number(2), number(3))
}

#[test]
fn figure_8_labels_are_drawn_next_to_their_node_and_step() {
    let browser = Browser::open(1400, 1250, false);
    browser.visit(&figure_8_page("labels.html"));
    save_screenshot(&browser, "run-light-wide.png");
    let labels = [
        ("becomes leader of term 4", "n1"),
        ("becomes leader of term 5", "n5"),
        ("n1 commits entry 2 (term 2) in term 4", "n1"),
        ("n3 overwrites entry 2 (term 2) with an entry from term 3", "n3"),
    ];
    let mut previous_step = 0;
    for (needle, node) in labels {
        let (_, label_node, dy, dx) = find_label(&browser, needle);
        assert_eq!(label_node, node, "{needle}");
        assert!(dy < 24.0 && dx < 20.0, "{needle}: {dy} from its lane, {dx} from its step");
    }
    for needle in ["in term 4 by counting", "becomes leader of term 5", "n3 overwrites entry 2"] {
        let (step, ..) = find_label(&browser, needle);
        assert!(step > previous_step, "{needle}: step {step} after {previous_step}");
        previous_step = step;
    }
    browser.click(".label.broken");
    let title = browser.eval_text("return document.getElementById('step-title').textContent");
    assert!(title.contains("step 19 on n1"), "{title}");
}

/// Finds the Figure 8 bug in a campaign, shrinks the failure, and returns its page.
pub(crate) fn shrunk_figure_8_page(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&folder);
    let args = [
        "fuzz",
        "scenarios/campaign/small.json",
        "--seeds",
        "5132..5132",
        "--bug",
        "commits-older-term",
        "-q",
    ];
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output = command.current_dir(ROOT).args(args).arg("--report-dir").arg(&folder).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    let mut capsules = std::fs::read_dir(folder.join("failures")).unwrap().map(|entry| entry.unwrap().path());
    let capsule = capsules.next().expect("something was found");
    write_page(&format!("{name}.html"), &[capsule.to_str().unwrap()])
}

#[test]
fn shrunk_figure_8_shows_commit_election_and_overwrite_in_order() {
    let browser = Browser::open(1400, 1100, false);
    browser.visit(&shrunk_figure_8_page("figure-8-found"));
    save_screenshot(&browser, "run-shrunk.png");
    let (commit_step, leader, ..) = find_label(&browser, "by counting replicas");
    let (election_step, new_leader, ..) = find_label(&browser, "without committed entry");
    let (overwrite_step, ..) = find_label(&browser, "overwrites entry ");
    assert!(
        commit_step < election_step && election_step < overwrite_step,
        "{commit_step}, {election_step}, {overwrite_step}"
    );
    assert_ne!(leader, new_leader);
    // The shrinker may choose any node to isolate.
    let required_faults = browser.eval_text("return document.querySelector('#needs ul').innerText");
    let (fault, _) = required_faults.split_once(" at ").expect("a fault has a time");
    let node = fault.strip_prefix("isolate ").expect("one node is cut off");
    let (_, isolated, ..) = find_label(&browser, &format!("a partition isolates {node}"));
    assert_eq!(isolated, node, "a cut is told of where it was made");
    browser.click("#needs a");
    let events = browser.eval_text("return document.getElementById('happened').innerText");
    assert!(events.contains(fault), "the link leads elsewhere: {events}");
    let explanation = browser.eval_text("return document.getElementById('text').textContent");
    assert!(explanation.contains(&format!("  The violation needs: {required_faults}\n")), "{explanation}");
}

#[test]
fn steps_after_violation_are_marked_and_play_restarts_from_the_end() {
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&figure_8_page("after.html"));
    let position = || browser.eval_text("return document.getElementById('where').textContent");
    assert!(position().starts_with("step 34 of 34 "), "{}", position());
    browser.press("\u{e010}");
    assert!(position().contains(" after the violation"), "{}", position());
    browser.press(" ");
    let restarted = browser.eval("return page.moment < page.run.momentOf(page.run.head.finding.step)");
    assert_eq!(restarted, Value::Bool(true), "it does not begin again: {}", position());
}

#[test]
fn page_opens_at_the_violation_and_supports_stepping() {
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&figure_8_page("walk.html"));
    let url_hash = || browser.eval_text("return location.hash");
    assert_eq!(
        browser.eval_text("return document.querySelector('#finding strong').textContent"),
        "✗ leader is missing a committed entry (leader_completeness, §5.4)"
    );
    assert_eq!(url_hash(), "#s=34");
    assert_eq!(browser.eval("return page.only && page.axis.mode === 'focus'"), Value::Bool(true));
    assert_eq!(field(&browser, "n5", "role"), "leader");
    assert_eq!(field(&browser, "n1", "role"), "down");
    browser.press("[");
    browser.press("[");
    assert!(
        browser.eval_text("return document.getElementById('happened').innerText").contains("n1  crashes")
    );
    browser.press("[");
    assert_eq!(url_hash(), "#s=19");
    let current =
        browser.eval_text("return document.querySelector('#story li[aria-current=step]').innerText");
    assert!(current.contains("n1 commits entry 2 (term 2) in term 4"), "a screen reader hears {current}");
    assert_eq!(field(&browser, "n1", "commit"), "2");
    let cell = "return document.querySelector('#logs tr[data-node=n1] td[data-index=\"2\"]').title";
    assert_eq!(browser.eval_text(cell), "entry 2 (term 2): no command, committed, applied");
    browser.press("c");
    assert_eq!(
        browser.eval_text("return document.getElementById('step-title').textContent.slice(0, 13)"),
        "step 18 on n3"
    );
    browser.press("l");
    browser.press("\u{e014}");
    assert_eq!(url_hash(), "#s=19");
    browser.press("v");
    assert_eq!(url_hash(), "#s=34");
    browser.click("#back");
    assert_ne!(url_hash(), "#s=34");
    browser.click("#violation");
    assert_eq!(url_hash(), "#s=34");
    browser.click("#links a");
    assert_eq!(url_hash(), "#s=31");
    browser.press("\u{e011}");
    assert_eq!(browser.eval("return page.moment"), Value::from(0));
    browser.press(" ");
    let sleep_script = "const done = arguments[0]; setTimeout(() => done(), 1200)";
    browser.eval_async(sleep_script);
    assert!(browser.eval("return page.moment").as_u64() > Some(0), "it does not play");
}

#[test]
fn passing_run_opens_at_first_action_and_lists_faults_and_elections() {
    let browser = Browser::open(1280, 900, false);
    browser.visit(&write_page("held.html", &["scenarios/paper/figure-8.json"]));
    save_screenshot(&browser, "run-held.png");
    let text =
        |selector: &str| browser.eval_text(&format!("return document.querySelector({selector:?}).innerText"));
    assert_eq!(text("#why-title"), "faults and elections");
    let first = text("#story li[aria-current=step]");
    assert!(first.ends_with(" crash n5. (c) n5 is down."), "it opens at {first}");
    assert!(text("#story").contains("n1 becomes leader of term 4"), "{}", text("#story"));
    let is_disabled = "const button = document.getElementById('violation');
        return button.disabled && Number(getComputedStyle(button).opacity) < 0.6";
    assert_eq!(browser.eval(is_disabled), Value::Bool(true));
    let count_red = "const bad = page.colours.bad;
        return [...document.querySelectorAll('main *')].filter((part) => getComputedStyle(part).color === bad).length";
    assert_eq!(browser.eval(count_red), Value::from(0), "red is for what is wrong");
}

pub(crate) fn field(browser: &Browser, node: &str, field: &str) -> String {
    browser.eval_text(&format!(
        "return document.querySelector('#nodes tr[data-node={node}] td[data-field={field}]').textContent"
    ))
}

#[test]
fn url_hash_and_diagram_click_both_select_a_step() {
    let browser = Browser::open(1400, 1000, false);
    let file = figure_8_page("link.html");
    browser.visit(&file);
    browser.eval("location.hash = '#s=11'");
    browser.wait_for_paint();
    assert_eq!(field(&browser, "n1", "role"), "leader");
    let point = browser.eval(
        "const { diagram, run, axis, view } = page, box = document.getElementById('stage').getBoundingClientRect();
         return [box.left + view.x(axis.pos[run.begin[18]]), box.top + diagram.y(run.c.node[run.begin[18]])];",
    );
    browser.click_at(point[0].as_f64().unwrap(), point[1].as_f64().unwrap());
    assert_eq!(browser.eval_text("return location.hash"), "#s=18");
}

#[test]
fn entries_covered_by_a_snapshot_are_striped() {
    let browser = Browser::open(1400, 1500, false);
    browser.visit(&write_page("snapshot.html", &["scenarios/teaching/install-drops-tail.json"]));
    let titles = |node: &str| {
        let cells = format!("[...document.querySelectorAll('#logs tr[data-node={node}] .entry')]");
        browser.eval_text(&format!(
            "return {cells}.map((cell) => cell.className + ': ' + cell.title).join('\\n')"
        ))
    };
    for (node, striped) in [("n1", 4), ("n2", 3), ("n3", 1)] {
        let titles = titles(node);
        let is_striped = |line: &&str| line.starts_with("entry covered: ");
        assert_eq!(titles.lines().filter(is_striped).count(), striped, "{node}: {titles}");
        let is_in_snapshot = |line: &&str| line.ends_with(", in a snapshot");
        assert_eq!(titles.lines().filter(is_in_snapshot).count(), striped, "{node}: {titles}");
        assert!(titles.lines().count() >= 3, "{node}: {titles}");
    }
    save_screenshot(&browser, "snapshot.png");
}

/// Scenarios that together produce most kinds of trace record.
const VARIED_SCENARIOS: [&str; 4] = [
    "scenarios/disk/torn-writes.json",
    "scenarios/network/swizzle.json",
    "scenarios/clock/drift.json",
    "scenarios/campaign/snapshots.json",
];

#[test]
fn page_trace_matches_cli_trace() {
    let browser = Browser::open(1000, 800, false);
    for (number, scenario) in VARIED_SCENARIOS.iter().enumerate() {
        browser.visit(&write_page(&format!("words-{number}.html"), &[scenario]));
        let end_step = browser.eval("return page.run.head.steps").as_u64().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        let output = command.current_dir(ROOT).args(["run", scenario, "--trace", "full"]).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let lines: Vec<&str> = printed.lines().filter(|line| is_trace_line(line, end_step)).collect();
        let page_lines = browser.eval_text(
            "return Array.from({ length: page.run.records }, (_, place) => page.run.line(place)).join('\\n')",
        );
        let page_lines: Vec<&str> = page_lines.lines().filter(|line| is_trace_line(line, end_step)).collect();
        assert!(page_lines.len() > 500, "{scenario} has only {} lines", page_lines.len());
        assert_eq!(page_lines.len(), lines.len(), "{scenario}");
        page_lines
            .iter()
            .zip(&lines)
            .for_each(|(page_lines, printed)| assert_eq!(page_lines.trim(), printed.trim(), "{scenario}"));
    }
}

#[test]
fn overlapping_partitions_have_their_own_bands() {
    let file = format!("{}/overlap.json", env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"{ "version": 1, "name": "overlap", "about": "Two cuts.", "nodes": 5, "run_for": "4s",
        "timeline": [
            { "at": "1s", "do": { "partition": { "groups": [["n1"], ["n2", "n4"]] } }, "for": "2s" },
            { "at": "1500ms", "do": { "isolate": { "node": "n3" } }, "for": "500ms" }] }"#;
    std::fs::write(&file, scenario).unwrap();
    let browser = Browser::open(1400, 800, false);
    browser.visit(&write_page("overlap.html", &[&file]));
    let script = "return page.diagram.bands.map(({ to, words }) =>
        `${words} until ${page.run.c.time[to] / 1e9}s`).join(', ')";
    assert_eq!(
        browser.eval_text(script),
        "partitioned into n1 | n2 n4 | n3 n5 until 3s, isolated: n3 until 2s"
    );
    assert!(
        browser.eval_text("return document.body.textContent").contains("links are still cut (partitioned")
    );
    save_screenshot(&browser, "overlap.png");
}

/// Whether `line` is a trace line for a step before `end_step`.
fn is_trace_line(line: &str, end_step: u64) -> bool {
    let mut words = line.split_whitespace();
    let has_time =
        words.next().is_some_and(|word| word.ends_with('s') && word.contains('.') && word.len() >= 9);
    has_time && words.next().is_some_and(|step| step.parse::<u64>().is_ok_and(|step| step < end_step))
}

#[test]
fn run_page_fits_a_narrow_window_and_toggles_dark_mode() {
    let browser = Browser::open(420, 900, true);
    browser.visit(&figure_8_page("narrow.html"));
    save_screenshot(&browser, "run-dark-narrow.png");
    let overflow =
        browser.eval("return document.documentElement.scrollWidth - document.documentElement.clientWidth");
    assert_eq!(overflow, Value::from(0), "the page is wider than its window");
    let background = "return getComputedStyle(document.body).backgroundColor";
    assert_eq!(browser.eval_text(background), "rgb(20, 23, 26)");
    browser.press("d");
    assert_eq!(browser.eval_text(background), "rgb(255, 255, 255)");
}

#[test]
fn page_loads_no_external_resources() {
    let browser = Browser::open(1000, 800, false);
    browser.visit(&figure_8_page("alone.html"));
    assert_eq!(browser.eval("return performance.getEntriesByType('resource').length"), Value::from(0));
}

#[test]
fn node_log_lines_appear_at_their_step_even_if_the_step_panics() {
    let program = "sh crates/cli/tests/command/program.sh catches logs";
    let browser = Browser::open(1280, 800, false);
    browser.visit(&write_page("logs.html", &["election/first-leader", "--program", program]));
    let lines = || {
        browser
            .eval_text("return [...document.querySelectorAll('.logged')].map((li) => li.textContent).join()")
    };
    browser.click("#last");
    assert!(lines().contains("log of step "), "{}", lines());
    browser.eval("location.hash = '#s=2'");
    browser.wait_for_paint();
    assert_eq!(lines(), "n2  log: event 2.");
}
