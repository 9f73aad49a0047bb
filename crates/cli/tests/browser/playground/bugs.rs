//! Planted bugs in the WebAssembly build, which cannot catch a node's panic as the command does.

use super::{Playground, Screen, patched_site};
use crate::server;
use serde_json::json;

/// These bugs show only in statistics over many seeds, which the playground does not check.
const SLOWDOWNS: [&str; 3] = ["redirects-to-itself", "resets-timer-on-any-rpc", "same-timeout-for-all"];

/// A script that defines `tryBug`. It runs a bug's campaign with the default seed, searches it, and runs the seed
/// that fails. It draws nothing, which would take most of the time.
const DEFINE_TRY_BUG: &str = "
    Promise.all(['form', 'search', 'tasks'].map((name) => import(`./${name}.js`))).then((modules) => {
      const [{ catalog }, { search }, { attempt, simulator }] = modules;
      const run = (setup) => simulator.ask('run', { setup }).then(() => 'recorded', (error) => error.message);
      window.tryBug = (bug, searches) => attempt(async () => {
        window.results = [];
        const { campaign } = catalog.bugs.find(({ name }) => name === bug);
        const setup = { text: catalog.scenarios.find(({ name }) => name === campaign).text, seed: '', bug, edits: [] };
        results.push(await run(setup));
        if (!searches) return;
        const seed = await search(simulator, setup, () => {});
        results.push(seed ? await run({ ...setup, seed: String(seed) }) : 'no seed fails');
      });
    }).then(arguments[0])";

#[test]
#[ignore = "needs `make playground`"]
fn every_planted_bug_gives_its_failure_or_the_message_of_its_panic() {
    let playground = Playground::open_on(Screen::Laptop, &server::playground_dir());
    let browser = &playground.browser;
    browser.eval_async(DEFINE_TRY_BUG);
    let bugs =
        browser.eval("return [...document.getElementById('bug').options].slice(1).map(({ value }) => value)");
    let bugs: Vec<String> = serde_json::from_value(bugs).unwrap();
    assert!(bugs.len() > 100, "{bugs:?}");
    let mut problems = Vec::new();
    for bug in &bugs {
        browser.eval(&format!("tryBug({bug:?}, {})", !SLOWDOWNS.contains(&bug.as_str())));
        browser.wait_until_ready();
        assert_eq!(playground.read_field("trouble"), "", "{bug}");
        let results: Vec<String> = serde_json::from_value(browser.eval("return results")).unwrap();
        for result in results {
            if result != "recorded" && !result.contains("panicked at crates/") {
                problems.push((bug, result));
            }
        }
    }
    assert_eq!(problems, []);
}

#[test]
#[ignore = "needs `make playground`"]
fn panic_shows_its_message_and_does_not_end_a_search() {
    let playground = Playground::open(&server::playground_dir());
    playground.set_field("bug", "ignores-write-errors");
    let error = playground.read_field("trouble");
    assert!(error.contains("broke the simulator contract: a log write at index"), "{error}");

    // Seed 1 panics.
    playground.set_field("bug", "accepts-torn-record");
    playground.click("#fuzz");
    assert_eq!([playground.read_field("seed"), playground.read_field("trouble")], ["2", ""]);
    playground.assert_download_reproduces(1);
}

#[test]
#[ignore = "needs `make playground`"]
fn search_shows_the_first_failure_and_keeps_it_if_shrinking_is_stopped() {
    // The worker never answers the request to shrink.
    let site =
        patched_site("worker.js", "await loading;", "await loading; if (data.task === 'shrink') return;");
    let playground = Playground::open(site.path());
    playground.set_field("bug", "hands-over-to-a-laggard");
    playground.set_field("seed", "2");
    playground.browser.click("#fuzz");
    playground.browser.eval_async(
        "const done = arguments[0], [status, stop] = ['status', 'stop'].map((id) => document.getElementById(id));
         const poll = () => status.textContent.includes('Shrinking') && !stop.hidden ? done() : setTimeout(poll, 10);
         poll()",
    );
    playground.click("#stop");
    let status = playground.read_field("status");
    assert!(status.starts_with("Seed 1 of campaign/production"), "{status}");
    assert_eq!(
        playground.eval_in_viewer("[page.run.head.seed_label, page.run.head.standing === 'held']"),
        json!(["seed 1", false])
    );
}
