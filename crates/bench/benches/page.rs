//! Measures how fast the HTML report of a run with 100,000 steps opens and draws, and how fast the browser
//! playground responds. Requires chromedriver, and a playground built with `make playground`.
//!
//! `cargo bench -p whitewater-bench --bench page`

#![expect(clippy::print_stdout, clippy::unwrap_used, reason = "a benchmark prints its figures or panics")]

#[expect(dead_code, reason = "the browser tests use the rest")]
#[path = "../../cli/tests/browser/driver.rs"]
mod driver;

use driver::Browser;
use std::path::Path;
use std::process::Command;

#[path = "../../cli/tests/browser/server.rs"]
mod server;

fn main() {
    measure_playground();
    let report_path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("benchmark.html");
    let scenario_path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/campaign/long.json");
    let mut report_command = Command::new(env!("CARGO"));
    report_command.args(["run", "--profile=dist", "--package=whitewater-cli", "--bin=whitewater", "--"]);
    report_command.args(["report", scenario_path, "--set", "run_for=112s", "-o"]).arg(&report_path);
    assert!(report_command.status().unwrap().success(), "{report_command:?} failed");
    let browser = Browser::open(1400, 1000, false);
    let open_time = (0..3).map(|_| browser.visit(&report_path)).min().unwrap();
    browser.click("#to-diagram");
    // The script paints the report's timeline at three zoom levels and twenty scroll positions each,
    // and returns the median paint time.
    let paint_script = "const { view, axis } = page, times = [];
        for (const part of [1, 0.1, 0.002]) for (let i = 0; i < 20; i++) {
          view.show(axis.length * i / 20, axis.length * (i / 20 + part));
          const began = performance.now();
          page.paint();
          times.push(performance.now() - began);
        }
        return times.sort((a, b) => a - b)[times.length / 2];";
    let median_frame_ms = browser.eval(paint_script).as_f64().unwrap();
    println!("time to open, best of three: {open_time:.2?} (target: under 2s)");
    println!("median frame time: {median_frame_ms:.1}ms (target: under 25ms)");
}

fn measure_playground() {
    let url = server::serve(&server::playground_dir());
    // Each measurement starts a new browser, so that nothing is cached.
    let measure_once = |_| {
        let browser = Browser::open(1366, 768, false);
        let draw_time = browser.visit_url(&url);
        browser.click("#more");
        let start = std::time::Instant::now();
        browser.click("#fuzz");
        browser.wait_until_ready();
        assert!(browser.eval_text("return document.getElementById('status').textContent").contains("shrunk"));
        (draw_time, start.elapsed())
    };
    let (mut draw_times, mut fuzz_times): (Vec<_>, Vec<_>) = (0..5).map(measure_once).unzip();
    draw_times.sort();
    fuzz_times.sort();
    println!("playground, first run drawn, median of five: {:.2?} (target: under 1s)", draw_times[2]);
    println!(
        "playground, forgets-vote found and shrunk, median of five: {:.2?} (target: under 5s)",
        fuzz_times[2]
    );
}
