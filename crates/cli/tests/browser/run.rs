//! Browser tests of the HTML page of a single run. Most tests use Figure 8 of the Raft paper, with
//! a leader that commits an entry from an earlier term by counting replicas.

use crate::driver::Browser;
use crate::{REPO_ROOT, save_screenshot, write_html_report};
use assert_cmd::Command;
use serde_json::Value;
use std::path::PathBuf;

const FIGURE_8_ARGS: [&str; 3] = ["scenarios/paper/figure-8.json", "--bug", "commits-older-term"];

pub(crate) fn figure_8_page(page_name: &str) -> PathBuf {
    write_html_report(page_name, &FIGURE_8_ARGS)
}

/// Finds the diagram label that contains `needle`. Returns the label's simulation step and node,
/// followed by its distance in pixels from that node's lane (vertical) and that step (horizontal).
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
    let number_at = |index: usize| fields[index].as_f64().unwrap();
    (fields[0].as_u64().unwrap(), fields[1].as_str().unwrap().to_owned(), number_at(2), number_at(3))
}

#[test]
fn figure_8_diagram_draws_each_label_next_to_its_event() {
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
        let (_, label_node, y_distance, x_distance) = find_label(&browser, needle);
        assert_eq!(label_node, node, "{needle}");
        assert!(
            y_distance < 24.0 && x_distance < 20.0,
            "{needle}: {y_distance} from its lane, {x_distance} from its step"
        );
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

/// Fuzzes until the Figure 8 bug causes a failure, and returns the HTML page of the shrunk run.
pub(crate) fn shrunk_figure_8_page(page_name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(page_name);
    let _ = std::fs::remove_dir_all(&folder);
    let args = [
        "fuzz",
        "scenarios/campaign/small.json",
        "--seeds",
        "3240..3240",
        "--bug",
        "commits-older-term",
        "-q",
    ];
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output = command.current_dir(REPO_ROOT).args(args).arg("--report-dir").arg(&folder).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    let mut saved_failures =
        std::fs::read_dir(folder.join("failures")).unwrap().map(|entry| entry.unwrap().path());
    let saved_failure = saved_failures.next().expect("something was found");
    write_html_report(&format!("{page_name}.html"), &[saved_failure.to_str().unwrap()])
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
    let (_, isolated_node, ..) = find_label(&browser, &format!("a partition isolates {node}"));
    assert_eq!(isolated_node, node, "a cut is told of where it was made");
    browser.click("#needs a");
    let events = browser.eval_text("return document.getElementById('happened').innerText");
    assert!(events.contains(fault), "the link leads elsewhere: {events}");
    let explanation = browser.eval_text("return document.getElementById('text').textContent");
    assert!(explanation.contains(&format!("  The violation needs: {required_faults}\n")), "{explanation}");
}

#[test]
fn step_total_includes_the_steps_shown_after_a_violation() {
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&figure_8_page("total.html"));
    let text_of =
        |id: &str| browser.eval_text(&format!("return document.getElementById('{id}').textContent"));
    assert!(text_of("where").starts_with("step 34 of 94 "), "{}", text_of("where"));
    assert!(text_of("facts").ends_with("and 60 more after the violation"), "{}", text_of("facts"));
    browser.eval("page.choose(43)");
    assert!(text_of("where").starts_with("step 43 of 94, 9 after the violation"), "{}", text_of("where"));
}

#[test]
fn playback_restarts_from_the_beginning_when_at_the_last_step() {
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&figure_8_page("after.html"));
    let position_text = || browser.eval_text("return document.getElementById('where').textContent");
    assert!(position_text().starts_with("step 34 of "), "{}", position_text());
    browser.press_key("\u{e010}");
    assert!(position_text().contains(" after the violation"), "{}", position_text());
    browser.press_key(" ");
    let has_restarted = browser.eval("return page.moment < page.run.momentOf(page.run.head.finding.step)");
    assert_eq!(has_restarted, Value::Bool(true), "it does not begin again: {}", position_text());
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
    assert_eq!(node_table_cell(&browser, "n5", "role"), "leader");
    assert_eq!(node_table_cell(&browser, "n1", "role"), "down");
    browser.press_key("[");
    browser.press_key("[");
    assert!(
        browser.eval_text("return document.getElementById('happened').innerText").contains("n1  crashes")
    );
    browser.press_key("[");
    assert_eq!(url_hash(), "#s=19");
    let current_step_text =
        browser.eval_text("return document.querySelector('#story li[aria-current=step]').innerText");
    assert!(
        current_step_text.contains("n1 commits entry 2 (term 2) in term 4"),
        "a screen reader hears {current_step_text}"
    );
    assert_eq!(node_table_cell(&browser, "n1", "commit"), "2");
    let cell_title_script =
        "return document.querySelector('#logs tr[data-node=n1] td[data-index=\"2\"]').title";
    assert_eq!(browser.eval_text(cell_title_script), "entry 2 (term 2): no command, committed, applied");
    browser.press_key("c");
    assert_eq!(
        browser.eval_text("return document.getElementById('step-title').textContent.slice(0, 13)"),
        "step 18 on n3"
    );
    browser.press_key("l");
    browser.press_key("\u{e014}");
    assert_eq!(url_hash(), "#s=19");
    browser.press_key("v");
    assert_eq!(url_hash(), "#s=34");
    browser.click("#back");
    assert_ne!(url_hash(), "#s=34");
    browser.click("#violation");
    assert_eq!(url_hash(), "#s=34");
    browser.click("#links a");
    assert_eq!(url_hash(), "#s=31");
    browser.press_key("\u{e011}");
    assert_eq!(browser.eval("return page.moment"), Value::from(0));
    browser.press_key(" ");
    let sleep_script = "const done = arguments[0]; setTimeout(() => done(), 1200)";
    browser.eval_async(sleep_script);
    assert!(browser.eval("return page.moment").as_u64() > Some(0), "it does not play");
}

#[test]
fn stepping_past_the_last_step_in_focus_moves_by_one_step() {
    let browser = Browser::open(1280, 800, false);
    browser.visit(&figure_8_page("next.html"));
    for (button, expected) in [("#next", "#s=35"), ("#next", "#s=36"), ("#back", "#s=35"), ("#back", "#s=34")]
    {
        browser.click(button);
        assert_eq!(browser.eval_text("return location.hash"), expected);
    }

    browser.visit(&write_html_report("next-passed.html", &["scenarios/paper/figure-8.json"]));
    browser.click("#to-diagram");
    browser.press_key("h");
    let last_event = browser.eval("page.select(page.run.head.story.at(-1).moment); return page.moment");
    browser.click("#next");
    assert_eq!(browser.eval("return page.moment - 1"), last_event);
}

#[test]
fn page_of_a_passing_run_lists_faults_and_elections() {
    let browser = Browser::open(1280, 900, false);
    browser.visit(&write_html_report("held.html", &["scenarios/paper/figure-8.json"]));
    browser.click("#to-diagram");
    save_screenshot(&browser, "run-held.png");
    let text_of =
        |selector: &str| browser.eval_text(&format!("return document.querySelector({selector:?}).innerText"));
    assert_eq!(text_of("#why-title"), "faults and elections");
    let initial_step_text = text_of("#story li[aria-current=step]");
    assert!(initial_step_text.ends_with(" crash n5. (c) n5 is down."), "it opens at {initial_step_text}");
    assert!(text_of("#story").contains("n1 becomes leader of term 4"), "{}", text_of("#story"));
    let is_disabled_script = "const button = document.getElementById('violation');
        return button.disabled && Number(getComputedStyle(button).opacity) < 0.6";
    assert_eq!(browser.eval(is_disabled_script), Value::Bool(true));
    let count_red_elements_script = "const bad = page.colours.bad;
        return [...document.querySelectorAll('main *')].filter((part) => getComputedStyle(part).color === bad).length";
    assert_eq!(browser.eval(count_red_elements_script), Value::from(0), "red is for what is wrong");
}

pub(crate) fn node_table_cell(browser: &Browser, node: &str, column: &str) -> String {
    browser.eval_text(&format!(
        "return document.querySelector('#nodes tr[data-node={node}] td[data-field={column}]').textContent"
    ))
}

#[test]
fn simulation_step_can_be_selected_by_url_fragment_or_click() {
    let browser = Browser::open(1400, 1000, false);
    let file = figure_8_page("link.html");
    browser.visit(&file);
    browser.eval("location.hash = '#s=11'");
    browser.wait_for_paint();
    assert_eq!(node_table_cell(&browser, "n1", "role"), "leader");
    let click_point = browser.eval(
        "const { diagram, run, axis, view } = page, box = document.getElementById('stage').getBoundingClientRect();
         return [box.left + view.x(axis.pos[run.begin[18]]), box.top + diagram.y(run.c.node[run.begin[18]])];",
    );
    browser.click_at(click_point[0].as_f64().unwrap(), click_point[1].as_f64().unwrap());
    assert_eq!(browser.eval_text("return location.hash"), "#s=18");
}

#[test]
fn log_entries_covered_by_a_snapshot_are_drawn_striped() {
    let browser = Browser::open(1400, 1500, false);
    browser.visit(&write_html_report("snapshot.html", &["scenarios/teaching/install-drops-tail.json"]));
    browser.click("#to-diagram");
    let log_cell_titles = |node: &str| {
        let cells = format!("[...document.querySelectorAll('#logs tr[data-node={node}] .entry')]");
        browser.eval_text(&format!(
            "return {cells}.map((cell) => cell.className + ': ' + cell.title).join('\\n')"
        ))
    };
    for (node, snapshot_entries) in [("n1", 4), ("n2", 3), ("n3", 1)] {
        let cell_titles = log_cell_titles(node);
        let is_striped = |line: &&str| line.starts_with("entry covered: ");
        assert_eq!(cell_titles.lines().filter(is_striped).count(), snapshot_entries, "{node}: {cell_titles}");
        let is_in_snapshot = |line: &&str| line.ends_with(", in a snapshot");
        assert_eq!(
            cell_titles.lines().filter(is_in_snapshot).count(),
            snapshot_entries,
            "{node}: {cell_titles}"
        );
        assert!(cell_titles.lines().count() >= 3, "{node}: {cell_titles}");
    }
    save_screenshot(&browser, "snapshot.png");
}

/// Scenarios that together produce most kinds of event that a run's trace can list.
const VARIED_SCENARIOS: [&str; 4] = [
    "scenarios/disk/torn-writes.json",
    "scenarios/network/swizzle.json",
    "scenarios/clock/drift.json",
    "scenarios/campaign/snapshots.json",
];

#[test]
fn html_page_lists_same_events_as_cli() {
    let browser = Browser::open(1000, 800, false);
    for (i, scenario) in VARIED_SCENARIOS.iter().enumerate() {
        browser.visit(&write_html_report(&format!("words-{i}.html"), &[scenario]));
        let end_step = browser.eval("return page.run.head.steps").as_u64().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        let output =
            command.current_dir(REPO_ROOT).args(["run", scenario, "--trace", "full"]).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let cli_lines: Vec<&str> = printed.lines().filter(|line| is_trace_line(line, end_step)).collect();
        let page_lines = browser.eval_text(
            "return Array.from({ length: page.run.records }, (_, place) => page.run.line(place)).join('\\n')",
        );
        let page_lines: Vec<&str> = page_lines.lines().filter(|line| is_trace_line(line, end_step)).collect();
        assert!(page_lines.len() > 500, "{scenario} has only {} lines", page_lines.len());
        assert_eq!(page_lines.len(), cli_lines.len(), "{scenario}");
        page_lines
            .iter()
            .zip(&cli_lines)
            .for_each(|(page_line, cli_line)| assert_eq!(page_line.trim(), cli_line.trim(), "{scenario}"));
    }
}

#[test]
fn overlapping_network_partitions_are_drawn_as_separate_bands() {
    let file = format!("{}/overlap.json", env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"{ "version": 1, "name": "overlap", "about": "Two cuts.", "nodes": 5, "run_for": "4s",
        "timeline": [
            { "at": "1s", "do": { "partition": { "groups": [["n1"], ["n2", "n4"]] } }, "for": "2s" },
            { "at": "1500ms", "do": { "isolate": { "node": "n3" } }, "for": "500ms" }] }"#;
    std::fs::write(&file, scenario).unwrap();
    let browser = Browser::open(1400, 800, false);
    browser.visit(&write_html_report("overlap.html", &[&file]));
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
    let overflow_px =
        browser.eval("return document.documentElement.scrollWidth - document.documentElement.clientWidth");
    assert_eq!(overflow_px, Value::from(0), "the page is wider than its window");
    let background_script = "return getComputedStyle(document.body).backgroundColor";
    assert_eq!(browser.eval_text(background_script), "rgb(20, 23, 26)");
    browser.press_key("d");
    assert_eq!(browser.eval_text(background_script), "rgb(255, 255, 255)");
}

#[test]
fn page_loads_no_external_resources() {
    let browser = Browser::open(1000, 800, false);
    browser.visit(&figure_8_page("alone.html"));
    assert_eq!(browser.eval("return performance.getEntriesByType('resource').length"), Value::from(0));
}

#[test]
fn node_debug_output_is_shown_even_for_a_step_that_panics() {
    let program = "sh crates/cli/tests/command/program.sh catches logs";
    let browser = Browser::open(1280, 800, false);
    browser.visit(&write_html_report("logs.html", &["election/first-leader", "--program", program]));
    let node_log_text = || {
        browser
            .eval_text("return [...document.querySelectorAll('.logged')].map((li) => li.textContent).join()")
    };
    browser.click("#last");
    assert!(node_log_text().contains("log of step "), "{}", node_log_text());
    browser.eval("location.hash = '#s=2'");
    browser.wait_for_paint();
    assert_eq!(node_log_text(), "n2  log: event 2.");
}

#[test]
fn plots_show_the_lag_and_the_queue_at_the_clicked_time() {
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&write_html_report(
        "plots.html",
        &[
            "campaign/capacity",
            "--set",
            "capacity.link_rate=4MiB/s",
            "--set",
            "capacity.state_size=8MiB",
            "--set",
            "system.whitewater.snapshot_every=10",
        ],
    ));
    browser.click("#to-diagram");
    let plots_text = || browser.eval_text("return document.getElementById('plots').innerText");
    let text_at_start = plots_text();
    assert!(text_at_start.contains("lag in entries") && text_at_start.contains('→'), "{text_at_start}");
    let point = browser.eval(
        "const box = document.querySelector('#plots figure').getBoundingClientRect();
         return [box.left + 0.7 * box.width, box.top + 5];",
    );
    browser.click_at(point[0].as_f64().unwrap(), point[1].as_f64().unwrap());
    let share = browser.eval("return page.run.c.moment_time[page.moment] / page.plots.end").as_f64().unwrap();
    assert!((0.68..0.72).contains(&share), "{share}");
    assert_ne!(plots_text(), text_at_start);
}
