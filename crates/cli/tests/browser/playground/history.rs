//! A reload, and the browser's back and forward buttons, return to the run that was shown.

use super::{Playground, Screen};
use crate::server;
use serde_json::{Value, json};

impl Playground {
    /// Returns the run, the selected step, the lesson and the controls.
    fn state(&self) -> Value {
        let ids = ["digest", "lesson-text", "scenario", "text", "seed", "bug", "trouble"];
        json!([
            ids.map(|id| self.read_field(id)),
            self.eval_in_viewer("[page.moment, document.getElementById('controls').hidden]")
        ])
    }

    #[track_caller]
    fn assert_survives_reload(&self) {
        let state = self.state();
        self.browser.press_browser_button("refresh");
        assert_eq!(self.state(), state);
    }
}

#[test]
#[ignore = "needs `make playground`"]
fn reload_keeps_the_lesson_the_changes_and_the_selected_step() {
    let playground = Playground::open_on(Screen::Laptop, &server::playground_dir());
    for _ in 0..5 {
        playground.click("#lesson-next");
    }
    playground.assert_survives_reload();
    playground.press_node(5);
    playground.click("#menu [data-action=crash]");
    playground.assert_survives_reload();
    playground.eval_in_viewer("page.choose(20)");
    playground.assert_survives_reload();
}

#[test]
#[ignore = "needs `make playground`"]
fn reload_keeps_a_typed_scenario_with_its_seed_and_bug_and_a_shrunk_failure() {
    let playground = Playground::open(&server::playground_dir());
    let scenario = r#"{ "version": 1, "name": "mine", "about": "Calm.", "nodes": 3, "run_for": "1s" }"#;
    playground.set_field("text", scenario);
    playground.set_field("seed", "77");
    playground.set_field("bug", "votes-twice");
    playground.assert_survives_reload();
    playground.set_field("text", "{ unfinished");
    playground.assert_survives_reload();

    playground.set_field("scenario", "campaign/small");
    playground.click("#fuzz");
    assert!(playground.read_field("status").contains("shrunk from"), "{}", playground.read_field("status"));
    playground.assert_survives_reload();
}

#[test]
#[ignore = "needs `make playground`"]
fn back_and_forward_move_between_a_run_and_a_pasted_link() {
    let playground = Playground::open(&server::playground_dir());
    let browser = &playground.browser;
    playground.set_field("scenario", "paper/figure-8");
    playground.click("#share");
    let link = browser.eval_text("return location.href");
    let linked_state = playground.state();

    playground.click("#lessons button");
    playground.press_node(5);
    playground.click("#menu [data-action=crash]");
    let own_state = playground.state();
    browser.paste_url(&link);
    assert_eq!(playground.state(), linked_state);
    browser.press_browser_button("back");
    assert_eq!(playground.state(), own_state);
    browser.press_browser_button("forward");
    assert_eq!(playground.state(), linked_state);
    assert_eq!(browser.eval_text("return location.href"), link);

    browser.paste_url(&link[..link.len() - 9]);
    assert!(playground.read_field("trouble").contains("link is damaged"));
    browser.press_browser_button("back");
    assert_eq!(playground.state(), linked_state);
}
