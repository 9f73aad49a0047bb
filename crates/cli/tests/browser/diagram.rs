//! The message diagram can be read without help: its arrows, roles, ticks and legend.

use crate::driver::Browser;
use crate::layout::diagram_text;
use crate::overview::PARTIAL_PARTITION;
use crate::run::figure_8_page;
use crate::{save_screenshot, scenario_page};
use serde_json::json;

#[test]
fn arrows_are_labelled_and_the_legend_is_in_view() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&figure_8_page("legend.html"));
    let text = diagram_text(&browser);
    for label in ["RequestVote", "vote", "AppendEntries", "ok"] {
        assert!(text.lines().any(|line| line == label), "no {label} in:\n{text}");
    }
    let legend = browser.eval_text(
        "const legend = document.getElementById('legend');
         return legend.checkVisibility() && legend.getBoundingClientRect().bottom < innerHeight && legend.innerText",
    );
    for meaning in ["follower", "candidate", "leader", "down", "request", "reply", "lost", "violation"] {
        assert!(legend.contains(meaning), "no {meaning} in: {legend}");
    }
    assert!(!legend.contains("learner"), "the run has no learner: {legend}");
}

#[test]
fn candidate_is_hollow_and_leader_is_solid() {
    let browser = Browser::open(1366, 768, false);
    browser.visit(&figure_8_page("roles.html"));
    // The share of the middle of n1's lane that is painted, for each role.
    let script = "const { diagram } = page;
        return [1, 2].map((role) => {
          const { from, to } = diagram.segments[0].find((segment) => segment.up && segment.role === role);
          const { data } = diagram.g.getImageData(diagram.x(from), diagram.y(0), diagram.x(to) - diagram.x(from), 1);
          return Math.round(data.filter((value, i) => i % 4 === 3 && value > 100).length / (data.length / 4));
        })";
    assert_eq!(browser.eval(script), json!([0, 1]));
}

#[test]
fn ticks_are_one_round_interval_apart_on_every_axis() {
    let browser = Browser::open(1400, 900, false);
    browser.visit(&scenario_page("ticks", PARTIAL_PARTITION));
    browser.click("#to-diagram");
    save_screenshot(&browser, "ticks.png");
    for axis in ["focus", "order", "time"] {
        browser.eval(&format!("page.setAxis({axis:?}); page.paint()"));
        let text = diagram_text(&browser);
        assert_eq!(text.contains("time not to scale"), axis != "time", "{axis}: {text}");
        assert!(text.contains("drop n1 to n3") && text.lines().any(|line| line == "10s "), "{axis}: {text}");
        let ticks = browser.eval_text("return page.axis.ticks(page.view, 80).map(({ text }) => text).join()");
        assert!(ticks.starts_with("0s,5s,10s,15s,20s,25s"), "{axis}: {ticks}");
        let misplaced_script = "const { axis, view, run } = page;
            return axis.ticks(view, 80).slice(1).filter(({ x, text }) => {
              const after = run.c.time.findIndex((time) => time >= parseFloat(text) * 1e9);
              return x < view.x(axis.pos[after - 1]) - 0.01 || x > view.x(axis.pos[after]) + 0.01;
            })";
        assert_eq!(browser.eval(misplaced_script), json!([]), "{axis}");
    }
}
