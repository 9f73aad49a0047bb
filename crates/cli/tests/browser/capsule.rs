//! The page of a capsule (saved failing run) agrees with the terminal.

use crate::driver::Browser;
use crate::{save_screenshot, write_html_report};
use assert_cmd::Command;

/// A cluster that stalls, saved by `fuzz campaign/default --bug resets-timer-on-any-rpc`.
const STALL_CAPSULE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/browser/stall.json");

#[test]
fn page_of_a_shrunk_stall_has_the_seed_and_steps_of_the_terminal() {
    let output = Command::new(env!("CARGO_BIN_EXE_whitewater")).args(["replay", STALL_CAPSULE]).output();
    let printed = String::from_utf8(output.unwrap().stdout).unwrap();
    let browser = Browser::open(1400, 900, false);
    browser.visit(&write_html_report("stall.html", &[STALL_CAPSULE]));
    save_screenshot(&browser, "stall.png");

    assert!(printed.contains("Seed 110, shrunk"), "{printed}");
    let seeds = browser
        .eval_text("return (document.title + ' ' + document.body.innerText).match(/seed \\d+/g).join()");
    assert!(seeds.split(',').all(|seed| seed == "seed 110"), "{seeds}");

    let text = browser.eval_text("return document.body.innerText");
    assert!(text.contains("without any one of them: the cluster recovers"), "{text}");
    assert!(!["null", "undefined", "NaN"].iter().any(|word| text.contains(word)), "{text}");
    let text_version = browser.eval_text("return document.getElementById('text').textContent");
    assert!(text_version.contains("The stall needs: isolate n4"), "{text_version}");

    let rows = printed.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let (step, time) = (words.next()?, words.next()?.strip_suffix('s')?);
        let seconds = match time.strip_suffix('m') {
            Some(millis) => millis.parse::<f64>().ok()? / 1_000.0,
            None => time.parse().ok()?,
        };
        Some((step, seconds))
    });
    let rows = Vec::from_iter(rows);
    let links =
        browser.eval_text("return [...document.querySelectorAll('#story a')].map((a) => a.text).join()");
    assert_eq!(links.split(',').count(), rows.len(), "{links}\n{printed}");
    for (link, (step, time)) in links.split(',').zip(rows) {
        match link.strip_suffix('s') {
            Some(seconds) => {
                assert!((seconds.parse::<f64>().unwrap() - time).abs() < 0.001, "{link}, {time}")
            }
            None => assert_eq!(link, format!("step {step}")),
        }
    }

    let end_of_faults = links.split(',').position(|link| link.starts_with("0.749")).expect(&links);
    browser.click(&format!("#story li:nth-child({}) a", end_of_faults + 1));
    let events = browser.eval_text("return document.getElementById('happened').innerText");
    assert!(events.contains("earlier, at 0.749000s: faults end"), "{events}");

    browser.click("#to-overview");
    let summary = browser.eval_text("return document.getElementById('summary').innerText");
    assert!(!summary.starts_with("no outage"), "nothing was ever answered: {summary}");
}
