//! What a visitor sees first, on a laptop and on a phone.

use super::{Playground, Screen};
use crate::{save_screenshot, server};

/// A script that returns the controls of the page and its frame, also those below the first screen.
const VISIBLE_CONTROLS_SCRIPT: &str = "
    return [document, document.querySelector('iframe').contentDocument]
      .flatMap((root) => [...root.querySelectorAll('button, a, input, select, textarea, summary')])
      .filter((control) => control.checkVisibility()).map((control) => control.id || control.textContent)";

/// An expression for the share of the viewport that the visible part of the diagram covers.
const DIAGRAM_SHARE: &str = "(() => {
    const frame = document.querySelector('iframe').getBoundingClientRect(), box = inner.getElementById('lanes').getBoundingClientRect();
    const width = Math.min(frame.left + box.right, frame.right, innerWidth) - Math.max(frame.left + box.left, 0);
    const height = Math.min(frame.top + box.bottom, frame.bottom, innerHeight) - Math.max(frame.top + box.top, 0);
    return width * height / (innerWidth * innerHeight);
  })()";

/// An expression for the smaller of the shares of the diagram's width and height that its arrows span.
const ARROW_SPREAD: &str =
    "Math.min(...[['x0', 'x1', 'width'], ['y0', 'y1', 'height']].map(([from, to, size]) => {
    const ends = page.diagram.arrows.flatMap((arrow) => [arrow[from], arrow[to]]), room = page.diagram[size];
    return (Math.min(Math.max(...ends), room) - Math.max(Math.min(...ends), 0)) / room;
  }))";

#[test]
#[ignore = "needs `make playground`"]
fn first_screen_has_few_controls_a_large_diagram_and_a_legend() {
    for (screen, width) in [(Screen::Laptop, 1366), (Screen::Phone, 390)] {
        let playground = Playground::open_on(screen, &server::playground_dir());
        let browser = &playground.browser;
        save_screenshot(browser, &format!("playground-first-{screen:?}.png").to_lowercase());
        let controls = browser.eval(VISIBLE_CONTROLS_SCRIPT);
        assert!(controls.as_array().unwrap().len() <= 10, "{screen:?}: {controls}");
        let [share, spread] = [DIAGRAM_SHARE, ARROW_SPREAD].map(|script| playground.eval_in_viewer(script));
        assert!(share.as_f64() >= Some(0.5) && spread.as_f64() >= Some(0.7), "{screen:?}: {share}, {spread}");
        assert!(playground.read_field("intro").contains("Raft"));
        let is_legend_in_view =
            "return document.getElementById('legend').getBoundingClientRect().top + 30 < innerHeight";
        assert_eq!(browser.eval(is_legend_in_view), true, "{screen:?}");
        assert_eq!(browser.eval("return document.documentElement.scrollWidth"), width);
        let legend = playground.read_field("legend");
        for meaning in
            ["follower", "candidate", "leader", "term", "request", "reply", "timeout", "fsync", "commit"]
        {
            assert!(legend.contains(meaning), "{meaning}: {legend}");
        }
        let names = playground.eval_in_viewer("page.diagram.spacing.texts.map(({ text }) => text)");
        for name in ["RequestVote", "vote", "AppendEntries", "ok"] {
            assert!(names.as_array().unwrap().contains(&name.into()), "{screen:?}: {names}");
        }

        playground.click("#more");
        let controls = browser.eval(VISIBLE_CONTROLS_SCRIPT);
        for id in
            ["scenario", "edit", "seed", "bug", "fuzz", "open", "download", "share", "play", "axis", "help"]
        {
            assert!(controls.as_array().unwrap().contains(&id.into()), "{screen:?}: no {id} in {controls}");
        }
    }
}
