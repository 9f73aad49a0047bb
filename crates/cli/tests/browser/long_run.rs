//! The page of a long run is small and draws at every scale. The benchmark `page` measures its speed.

use crate::driver::Browser;
use crate::{save_screenshot, write_page};
use std::fs;

#[test]
fn page_of_100_000_steps_is_under_3_mb_and_draws_at_every_zoom() {
    let page = write_page("long.html", &["scenarios/campaign/long.json", "--set", "run_for=112s"]);
    let size = fs::metadata(&page).unwrap().len();
    assert!(size <= 3_000_000, "the page has {size} bytes");
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&page);
    let steps = browser.eval("return page.run.head.steps").as_u64().unwrap();
    assert!(steps >= 100_000, "these are only {steps} steps");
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
