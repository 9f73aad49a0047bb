//! Browser tests of the HTML report of a failed fuzz campaign, including its table of planted bugs.

use crate::driver::Browser;
use crate::{REPO_ROOT, save_screenshot, write_html_report};
use assert_cmd::Command;
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use whitewater_check::markers::all_markers;

/// Runs a fuzz campaign with a planted bug, and returns the campaign's report folder.
fn failed_campaign_report(folder_name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(folder_name);
    let _ = fs::remove_dir_all(&folder);
    let args =
        ["fuzz", "scenarios/campaign/default.json", "--seeds", "6", "--bug", "commits-older-term", "-q"];
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output = command.current_dir(REPO_ROOT).args(args).arg("--report-dir").arg(&folder).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    fs::copy(format!("{REPO_ROOT}/reports/zoo.json"), folder.join("zoo.json")).unwrap();
    folder
}

#[test]
fn campaign_page_shows_failures_replay_commands_and_statistics() {
    let folder = failed_campaign_report("hunted");
    let page_file = write_html_report("campaign.html", &[folder.to_str().unwrap()]);
    let browser = Browser::open(1300, 1500, false);
    browser.visit(&page_file);
    save_screenshot(&browser, "campaign-light-wide.png");
    let replay_command = browser.eval_text("return document.querySelector('#kinds code').textContent");
    let args: Vec<&str> = replay_command.split(' ').collect();
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let replay_output = command.current_dir(REPO_ROOT).args(&args[1..]).output().unwrap();
    assert_eq!(
        replay_output.status.code(),
        Some(1),
        "{replay_command}: {}",
        String::from_utf8_lossy(&replay_output.stderr)
    );
    let row_count = |table_id: &str| {
        browser.eval(&format!("return document.querySelectorAll('#{table_id} tbody tr').length"))
    };
    assert_eq!(row_count("scenarios"), json!(1));
    assert_eq!(row_count("markers"), json!(all_markers().count()));
    let coverage_description =
        browser.eval_text("return document.querySelector('#markers tbody tr td:last-child').textContent");
    assert!(coverage_description.len() > 10, "a marker has no meaning: {coverage_description:?}");
    assert!(row_count("zoo").as_u64() > Some(50), "{} bugs", row_count("zoo"));
    assert!(row_count("matrix").as_u64() > Some(0));
    let chart_titles = browser.eval_text(
        "return [...document.querySelectorAll('#distributions figure')].filter((figure) => figure.querySelectorAll('rect').length > 4)
         .map((figure) => figure.querySelector('h3').textContent).join(', ')",
    );
    assert!(chart_titles.starts_with("steps per run, commits per run, election time, "), "{chart_titles}");
    let bar_labels = browser.eval_text(
        "return [...document.querySelectorAll('#distributions figure:first-child rect')].map((bar) => bar.textContent).join('\\n')",
    );
    let total_runs: u64 =
        bar_labels.lines().filter_map(|bar| bar.split([':', 'r']).nth(1)?.trim().parse::<u64>().ok()).sum();
    assert!((5..=7).contains(&total_runs), "six runs, but for what is shared out between bars: {bar_labels}");
    let summary = browser.eval_text("return document.getElementById('whole').textContent");
    assert!(summary.starts_with("FAILED built-in Raft (bug: commits-older-term): "), "{summary}");
    assert_eq!(browser.eval_text("return document.title"), "default: 6 runs with bug commits-older-term");
    let heading = browser.eval_text("return document.querySelector('#kinds tbody').textContent");
    assert!(heading.contains(" (committed_by_the_rule, §5.4.2)protocol invariant"), "{heading}");
    let explanation = browser.eval_text("return document.querySelector('#kinds details').textContent");
    assert!(
        explanation.starts_with("Seed ")
            && explanation.contains("Steps of the shrunk run:step ")
            && explanation.contains("breaks §"),
        "{explanation}"
    );
    let failure_rate =
        browser.eval_text("return document.querySelector('#kinds .rate').parentNode.textContent");
    assert!(failure_rate.ends_with(" %"), "{failure_rate}");
    assert_eq!(browser.eval("return document.querySelectorAll('#kinds a.run').length"), row_count("kinds"));
    let failure_title = browser.eval_text("return document.querySelector('#kinds strong').textContent");
    browser.eval("document.querySelector('#kinds a.run').target = ''");
    browser.click("#kinds a.run");
    browser.wait_until_ready();
    assert_eq!(browser.eval_text("return page.run.head.finding.title"), failure_title);
    browser.click("#story a");
    assert_eq!(browser.eval("return page.moment === page.run.head.story[0].moment"), json!(true));
}

#[test]
fn campaign_page_fits_a_narrow_window_in_dark_mode() {
    let page_file = write_html_report(
        "campaign-narrow.html",
        &[failed_campaign_report("hunted-narrow").to_str().unwrap()],
    );
    let browser = Browser::open(420, 900, true);
    browser.visit(&page_file);
    save_screenshot(&browser, "campaign-dark-narrow.png");
    let description_width = browser.eval("return document.querySelector('#kinds td.fact').clientWidth");
    assert!(
        description_width.as_u64() > Some(300),
        "what happened is squeezed into {description_width} pixels"
    );
    let count_clipped_script = "const edge = document.documentElement.clientWidth;
        return [...document.querySelectorAll('#kinds td, #scenarios td, figure')].filter((part) => part.getBoundingClientRect().right > edge).length";
    assert_eq!(browser.eval(count_clipped_script), json!(0), "something is cut off at the right");
    let overflow_px =
        browser.eval("return document.documentElement.scrollWidth - document.documentElement.clientWidth");
    assert_eq!(overflow_px, json!(0), "the page is wider than its window");
}

#[test]
fn campaign_page_lists_an_unmet_election_time_bound_as_a_failure() {
    let folder = tempfile::tempdir().unwrap();
    let args = [
        "fuzz",
        "campaign/liveness",
        "--seeds",
        "40",
        "--bug",
        "candidate-waits-for-ever",
        "--set",
        "expect[1].measured.at_most=300ms",
        "-q",
        "--report-dir",
    ];
    Command::new(env!("CARGO_BIN_EXE_whitewater")).args(args).arg(folder.path()).assert().code(3);
    let browser = Browser::open(1300, 900, false);
    browser.visit(&write_html_report("pooled.html", &[folder.path().to_str().unwrap()]));
    let failures = browser.eval_text("return document.getElementById('kinds').innerText");
    assert!(
        failures.contains("expected election time p99 at most 300.0ms, measured ") && !failures.contains('✓'),
        "{failures}"
    );
}
