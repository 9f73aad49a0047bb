//! The HTML report of a campaign with failures, including its table of planted bugs (the zoo).

use crate::driver::Browser;
use crate::{ROOT, save_screenshot, write_page};
use assert_cmd::Command;
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use whitewater_check::markers::Marker;

/// Runs a campaign with a planted bug, and returns its report folder.
fn failed_campaign_report(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    let args =
        ["fuzz", "scenarios/campaign/default.json", "--seeds", "6", "--bug", "commits-older-term", "-q"];
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output = command.current_dir(ROOT).args(args).arg("--report-dir").arg(&folder).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    fs::copy(format!("{ROOT}/reports/zoo.json"), folder.join("zoo.json")).unwrap();
    folder
}

#[test]
fn campaign_page_shows_failures_replay_commands_and_statistics() {
    let folder = failed_campaign_report("hunted");
    let file = write_page("campaign.html", &[folder.to_str().unwrap()]);
    let browser = Browser::open(1300, 1500, false);
    browser.visit(&file);
    save_screenshot(&browser, "campaign-light-wide.png");
    let replay_command = browser.eval_text("return document.querySelector('#kinds code').textContent");
    let args: Vec<&str> = replay_command.split(' ').collect();
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let replayed = command.current_dir(ROOT).args(&args[1..]).output().unwrap();
    assert_eq!(
        replayed.status.code(),
        Some(1),
        "{replay_command}: {}",
        String::from_utf8_lossy(&replayed.stderr)
    );
    let row_count =
        |id: &str| browser.eval(&format!("return document.querySelectorAll('#{id} tbody tr').length"));
    assert_eq!(row_count("scenarios"), json!(1));
    assert_eq!(row_count("markers"), json!(Marker::COUNT));
    let meaning =
        browser.eval_text("return document.querySelector('#markers tbody tr td:last-child').textContent");
    assert!(meaning.len() > 10, "a marker has no meaning: {meaning:?}");
    assert!(row_count("zoo").as_u64() > Some(50), "{} bugs", row_count("zoo"));
    assert!(row_count("matrix").as_u64() > Some(0));
    let charts = browser.eval_text(
        "return [...document.querySelectorAll('#distributions figure')].filter((figure) => figure.querySelectorAll('rect').length > 4)
         .map((figure) => figure.querySelector('h3').textContent).join(', ')",
    );
    assert!(charts.starts_with("steps per run, commits per run, election time, "), "{charts}");
    let bars = browser.eval_text(
        "return [...document.querySelectorAll('#distributions figure:first-child rect')].map((bar) => bar.textContent).join('\\n')",
    );
    let total_runs: u64 =
        bars.lines().filter_map(|bar| bar.split([':', 'r']).nth(1)?.trim().parse::<u64>().ok()).sum();
    assert!((5..=7).contains(&total_runs), "six runs, but for what is shared out between bars: {bars}");
    let summary = browser.eval_text("return document.getElementById('whole').textContent");
    assert!(summary.contains(" in 6 runs of 1 scenario (bug: commits-older-term); "), "{summary}");
    let heading = browser.eval_text("return document.querySelector('#kinds tbody').textContent");
    assert!(heading.contains(" (committed_by_the_rule, §5.4.2)protocol invariant"), "{heading}");
    let explanation = browser.eval_text("return document.querySelector('#kinds details').textContent");
    assert!(
        explanation.starts_with("explanation (steps of the shrunk run)step ")
            && explanation.contains("breaks §"),
        "{explanation}"
    );
    let rate = browser.eval_text("return document.querySelector('#kinds .rate').parentNode.textContent");
    assert!(rate.ends_with(" %"), "{rate}");
    assert_eq!(browser.eval("return document.querySelectorAll('#kinds a.run').length"), row_count("kinds"));
    let failure = browser.eval_text("return document.querySelector('#kinds strong').textContent");
    browser.eval("document.querySelector('#kinds a.run').target = ''");
    browser.click("#kinds a.run");
    browser.wait_until_ready();
    assert_eq!(browser.eval_text("return page.run.head.finding.title"), failure);
    browser.click("#story a");
    assert_eq!(browser.eval("return page.moment === page.run.head.story[0].moment"), json!(true));
}

#[test]
fn campaign_page_fits_a_narrow_window_in_dark_mode() {
    let file =
        write_page("campaign-narrow.html", &[failed_campaign_report("hunted-narrow").to_str().unwrap()]);
    let browser = Browser::open(420, 900, true);
    browser.visit(&file);
    save_screenshot(&browser, "campaign-dark-narrow.png");
    let fact_width = browser.eval("return document.querySelector('#kinds td.fact').clientWidth");
    assert!(fact_width.as_u64() > Some(300), "what happened is squeezed into {fact_width} pixels");
    let count_clipped = "const edge = document.documentElement.clientWidth;
        return [...document.querySelectorAll('#kinds td, #scenarios td, figure')].filter((part) => part.getBoundingClientRect().right > edge).length";
    assert_eq!(browser.eval(count_clipped), json!(0), "something is cut off at the right");
    let overflow =
        browser.eval("return document.documentElement.scrollWidth - document.documentElement.clientWidth");
    assert_eq!(overflow, json!(0), "the page is wider than its window");
}

#[test]
fn unmet_campaign_wide_expectation_is_listed_as_a_failure() {
    let folder = tempfile::tempdir().unwrap();
    let args = [
        "fuzz",
        "campaign/liveness",
        "--seeds",
        "40",
        "--bug",
        "candidate-waits-for-ever",
        "-q",
        "--report-dir",
    ];
    Command::new(env!("CARGO_BIN_EXE_whitewater")).args(args).arg(folder.path()).assert().code(3);
    let browser = Browser::open(1300, 900, false);
    browser.visit(&write_page("pooled.html", &[folder.path().to_str().unwrap()]));
    let failures = browser.eval_text("return document.getElementById('kinds').innerText");
    assert!(
        failures.contains("expected election time p99 at most 2.000s, measured ") && !failures.contains('✓'),
        "{failures}"
    );
}
