//! The page of a long run is small and draws at every scale. The benchmark `page` measures its speed.

use crate::driver::Browser;
use crate::{page, picture};
use std::fs;

#[test]
fn a_hundred_thousand_steps_are_no_trouble() {
    let page = page("long.html", &["scenarios/campaign/long.json", "--set", "run_for=112s"]);
    let size = fs::metadata(&page).unwrap().len();
    assert!(size <= 3_000_000, "the page has {size} bytes");
    let browser = Browser::open(1400, 1000, false);
    browser.visit(&page);
    let steps = browser.ask("return page.run.head.steps").as_u64().unwrap();
    assert!(steps >= 100_000, "these are only {steps} steps");
    picture(&browser, "long-all.png");
    // Draws at three scales, at twenty places each. An exception fails the test.
    let script = "const { view, axis } = page;
        for (const part of [1, 0.1, 0.002]) for (let i = 0; i < 20; i++) {
          view.show(axis.length * i / 20, axis.length * (i / 20 + part));
          page.paint();
        }";
    browser.ask(script);
    browser.ask("page.choose(50000); page.view.zoom(100, 600); page.redraw()");
    browser.settle();
    picture(&browser, "long-near.png");
}
