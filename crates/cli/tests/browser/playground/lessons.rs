//! The lessons. The page checks each step's facts against the run, and reports a mismatch as an error.

use super::{Playground, Screen, patched_site};
use crate::{save_screenshot, server};
use serde_json::json;

/// An expression for the lesson's text and the selected moment, or null if that moment is out of view.
const POSITION: &str = "((x) => x > 0 && x < page.view.width ? [document.getElementById('lesson-text').textContent, page.moment] : null)
    (page.view.x(page.axis.ofMoment(page.moment)))";

#[test]
#[ignore = "needs `make playground`"]
fn every_lesson_step_matches_its_run() {
    let playground = Playground::open_on(Screen::Phone, &server::playground_dir());
    let mut positions = Vec::new();
    loop {
        assert_eq!(playground.read_field("trouble"), "", "after {:?}", positions.last());
        let position = playground.eval_in_viewer(POSITION);
        assert!(
            !position.is_null() && !positions.contains(&position),
            "{position} after {:?}",
            positions.last()
        );
        if position[0].as_str().unwrap().contains("is lost") {
            save_screenshot(&playground.browser, "playground-figure-8.png");
            assert!(playground.read_field("legend").contains("committed entry removed"));
            let violation = playground.eval_in_viewer("page.run.head.finding.title");
            assert!(violation.as_str().unwrap().contains("leader_completeness"), "{violation}");
        } else if position[0].as_str().unwrap().contains("no promise is broken") {
            assert_eq!(playground.eval_in_viewer("page.run.head.standing"), "held");
        }
        positions.push(position);
        if playground.browser.eval("return document.getElementById('lesson-next').ariaDisabled") == "true" {
            break;
        }
        playground.click("#lesson-next");
    }
    assert_eq!(positions.len(), 19);
    // This step is in another run than the last one.
    playground.click("#lesson-back");
    assert_eq!(playground.eval_in_viewer(POSITION), positions[17]);
    playground.click("#lessons button:nth-of-type(2)");
    assert_eq!(playground.eval_in_viewer(POSITION), positions[6]);
}

#[test]
#[ignore = "needs `make playground`"]
fn lesson_that_does_not_match_its_run_shows_an_error_instead_of_its_text() {
    let site = patched_site("scenarios.js", r#""seed": 8"#, r#""seed": 2"#);
    let playground = Playground::open_on(Screen::Laptop, site.path());
    assert!(
        playground.read_field("trouble").contains("does not match"),
        "{}",
        playground.read_field("trouble")
    );
    assert_eq!(playground.read_field("lesson-text"), "");
}

#[test]
#[ignore = "needs `make playground`"]
fn exercise_keeps_its_question_while_the_reader_changes_the_run() {
    for screen in [Screen::Laptop, Screen::Phone] {
        let playground = Playground::open_on(screen, &server::playground_dir());
        (0..5).for_each(|_| playground.click("#lesson-next"));
        let original_text = playground.read_field("lesson-text");
        assert!(original_text.contains("elect n4. Your turn"), "{original_text}");
        for voter in [1, 3] {
            playground.press_diagram(&format!(
                "page.diagram.arrows.filter(({{ y0, y1 }}) => y0 === page.diagram.y({voter} - 1) && y1 > y0)
                   .map(({{ x0, y0, x1, y1 }}) => [(x0 + x1) / 2, (y0 + y1) / 2]).find(([x]) => x > 30)"
            ));
            playground.click("#menu [data-action=drop]");
            let (text, status) = (playground.read_field("lesson-text"), playground.read_field("status"));
            assert!(status.starts_with(&format!("You dropped the message from n{voter} to n4")), "{status}");
            assert!(text.ends_with("Can n4 still win term 2?") && !text.contains("elect n4"), "{text}");
            assert_eq!(playground.eval_in_viewer("inner.getElementById('play').checkVisibility()"), true);
        }
        save_screenshot(&playground.browser, &format!("playground-exercise-{screen:?}.png").to_lowercase());
        (0..2).for_each(|_| playground.click("#undo"));
        assert_eq!(playground.read_field("lesson-text"), original_text);

        playground.press_node(5);
        playground.click("#menu [data-action=crash]");
        playground.click("#lesson-next");
        assert!(playground.read_field("lesson-text").contains("the network splits"));
    }
}

#[test]
#[ignore = "needs `make playground`"]
fn lesson_names_its_remaining_actions_and_crashes_no_second_leader() {
    let playground = Playground::open_on(Screen::Laptop, &server::playground_dir());
    playground.click("#lesson-next");
    playground.click("#lesson-next");
    playground.press_node(2);
    playground.click("#menu [data-action=crash]");
    let crashed_nodes =
        "page.run.whats.flatMap((what, place) => what === 'crashed' ? [page.run.c.node[place] + 1] : [])";
    assert_eq!(playground.eval_in_viewer(crashed_nodes), json!([2]));
    let status = playground.read_field("status");
    assert!(status.contains("Still scheduled: crash n2 at 0.305s."), "{status}");

    playground.click("#lessons button:nth-of-type(3)");
    playground.press_node(4);
    playground.click("#menu [data-action=crash]");
    let status = playground.read_field("status");
    assert!(status.contains("Still scheduled: crash n5 at 0.001s, and "), "{status}");
}
