//! The menu that a click on a node or a message opens.

use super::{Playground, Screen};
use crate::{save_screenshot, server};
use serde_json::{Value, json};

const ENTER: &str = "\u{e007}";
const ESCAPE: &str = "\u{e00c}";
const ARROW_UP: &str = "\u{e013}";

impl Playground {
    /// Opens the menu of the first visible message from n2 to n1.
    fn press_first_message_to_n1(&self) {
        self.press_diagram(
            "page.diagram.arrows.filter(({ y0, y1 }) => y0 === page.diagram.y(1) && y1 < y0)
               .map(({ x0, y0, x1, y1 }) => [(x0 + x1) / 2, (y0 + y1) / 2])[0]",
        );
    }

    /// Returns the distinct actions of the menu, or null if it is closed.
    fn offered_actions(&self) -> Value {
        self.browser.eval(
            "const menu = document.getElementById('menu');
             return menu.open ? [...new Set([...menu.querySelectorAll('button')].map((item) => item.dataset.action))] : null",
        )
    }

    /// Returns the lines of the trace, without the scenario's actions.
    fn trace(&self) -> Vec<String> {
        let lines = "page.run.whats.flatMap((what, place) => what === 'act' ? [] : [page.run.line(place)])";
        serde_json::from_value(self.eval_in_viewer(lines)).unwrap()
    }

    fn choose_action(&self, action: &str) {
        self.click(&format!("#menu [data-action={action}]"));
        assert_eq!(self.read_field("trouble"), "", "{action}");
    }
}

#[test]
#[ignore = "needs `make playground`"]
fn message_can_be_dropped_delayed_or_duplicated_and_the_change_is_shared() {
    let playground = Playground::open_on(Screen::Laptop, &server::playground_dir());
    let (original, lesson_text) = (playground.trace(), playground.read_field("lesson-text"));
    let sent = original.iter().position(|line| line.contains("-> n1  RequestVote")).unwrap();
    for (action, arrival_count, remaining_actions) in [
        ("delay", 1, json!(["drop", "duplicate"])),
        ("duplicate", 2, json!(["drop", "delay"])),
        ("drop", 0, json!([])),
    ] {
        playground.press_first_message_to_n1();
        assert_eq!(playground.offered_actions(), json!(["drop", "duplicate", "delay"]));
        playground.choose_action(action);
        let changed = playground.trace();
        assert!(changed[..sent] == original[..sent] && changed != original, "{action}");
        let arrivals = changed.iter().filter(|line| line.contains("n1   <- n2  RequestVote term 1"));
        assert_eq!(arrivals.count(), arrival_count, "{action}");
        playground.press_first_message_to_n1();
        assert_eq!(playground.offered_actions(), remaining_actions, "{action}");
        playground.browser.press_key(ESCAPE);
        playground.click("#undo");
        assert_eq!(playground.read_field("lesson-text"), lesson_text);
    }

    playground.press_first_message_to_n1();
    playground.choose_action("drop");
    playground.press_node(5);
    playground.choose_action("timeout");
    playground.click("#more");
    playground.assert_download_reproduces(0);
    let changed = playground.trace();
    playground.click("#share");
    playground.browser.visit_url(&playground.browser.eval_text("return location.href"));
    assert_eq!(playground.trace(), changed);
}

#[test]
#[ignore = "needs `make playground`"]
fn tapping_a_node_offers_only_the_actions_that_apply() {
    let playground = Playground::open_on(Screen::Phone, &server::playground_dir());
    let original = playground.trace();
    let timeout = original.iter().position(|line| line.contains("election timeout")).unwrap();
    playground.press_node(4);
    save_screenshot(&playground.browser, "playground-menu.png");
    assert_eq!(playground.offered_actions(), json!(["crash", "timeout", "isolate", "write", "read", "cut"]));
    playground.choose_action("timeout");
    let changed = playground.trace();
    assert_eq!(changed[..=timeout], original[..=timeout]);
    assert!(
        changed[timeout..].iter().take(12).any(|line| line.contains("n4   election timeout")),
        "{changed:?}"
    );

    // The lane stands for the node at the time that is tapped: here, as the leader.
    playground.click("#undo");
    playground.press_diagram("[page.view.width * 0.7, page.diagram.y(1)]");
    assert_eq!(playground.offered_actions(), json!(["crash", "isolate", "write", "read", "transfer", "cut"]));
    playground.choose_action("isolate");
    playground.press_node(2);
    assert_eq!(playground.offered_actions(), json!(["crash", "heal", "write", "read", "transfer"]));
    playground.choose_action("heal");
    playground.press_node(2);
    playground.choose_action("crash");
    assert_eq!(playground.node_role("n2"), "down");
    playground.press_node(2);
    assert_eq!(playground.offered_actions(), json!(["restart"]));
    playground.choose_action("restart");
    assert_eq!(playground.node_role("n2"), "follower");
}

#[test]
#[ignore = "needs `make playground`"]
fn keyboard_reaches_the_menu_and_nothing_is_offered_after_a_violation() {
    let playground = Playground::open_on(Screen::Laptop, &server::playground_dir());
    playground.eval_in_viewer("inner.getElementById('lanes').focus()");
    // The last item of the list is a message, and the first action on it is to drop it.
    [ENTER, ARROW_UP, ENTER, ENTER].into_iter().for_each(|key| playground.browser.press_key(key));
    playground.browser.wait_until_ready();
    assert!(playground.read_field("status").starts_with("You dropped the message from n2 to n5."));
    assert_eq!(playground.eval_in_viewer("inner.activeElement.id"), "lanes");

    playground.click("#lessons button:nth-of-type(3)");
    (0..3).for_each(|_| playground.click("#lesson-next"));
    playground.press_node(5);
    assert_eq!(playground.offered_actions(), json!([]));
    assert!(playground.read_field("menu-note").contains("ends at the violation"));
    playground.browser.click_at(5.0, 5.0);
    assert_eq!(playground.offered_actions(), Value::Null);
}
