//! Tests that the HTML page of a long run is small and can be drawn at every zoom level.
//! Drawing speed is measured separately, by the `page` benchmark.

use crate::driver::Browser;
use crate::{save_screenshot, write_html_report};
use std::fs;

#[test]
fn html_page_of_a_100_000_step_run_is_under_3_mb() {
    let page = write_html_report("long.html", &["scenarios/campaign/long.json", "--set", "run_for=112s"]);
    let page_bytes = fs::metadata(&page).unwrap().len();
    assert!(page_bytes <= 3_000_000, "the page has {page_bytes} bytes");
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&page);
    let step_count = browser.eval("return page.run.head.steps").as_u64().unwrap();
    assert!(step_count >= 100_000, "these are only {step_count} steps");
    save_screenshot(&browser, "long-overview.png");
    browser.click("#to-diagram");
    save_screenshot(&browser, "long-all.png");
    // Paints at three zoom levels, at twenty positions each. An exception fails the test.
    let script = "const { view, axis } = page;
        for (const part of [1, 0.1, 0.002]) for (let i = 0; i < 20; i++) {
          view.show(axis.length * i / 20, axis.length * (i / 20 + part));
          page.paint();
        }";
    browser.eval(script);
    browser.eval("page.choose(50000); page.view.zoom(100, 600); page.redraw()");
    browser.wait_for_paint();
    save_screenshot(&browser, "long-near.png");
}
