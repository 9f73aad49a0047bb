//! Text from a scenario is escaped in the HTML page, never interpreted as markup.

use crate::driver::Browser;
use crate::write_page;
use serde_json::json;
use std::fs;

/// An HTML injection attempt.
const INJECTION: &str = r#"</script><img src=x onerror="window.taken=1"><b>"#;

#[test]
fn scenario_text_is_escaped_in_the_page() {
    let escaped = INJECTION.replace('"', "\\\"");
    let text = format!(
        r#"{{ "version": 1, "name": "hostile", "about": "{escaped} @@SCRIPT@@", "nodes": 3, "seed": 1, "run_for": "1s",
             "timeline": [{{ "at": "500ms", "note": "{escaped}", "do": {{ "crash": {{ "node": "leader" }} }} }}] }}"#
    );
    let file = format!("{}/<img src=x onerror=window.taken=1>.json", env!("CARGO_TARGET_TMPDIR"));
    fs::write(&file, text).unwrap();
    let page = write_page("hostile.html", &[&file]);
    let source = fs::read_to_string(&page).unwrap();
    assert!(!source.contains("<img"), "markup of a scenario is in the page");
    let browser = Browser::open(1000, 800, false);
    browser.visit(&page);
    let injection_check = "return [document.images.length, window.taken === undefined]";
    assert_eq!(browser.eval(injection_check), json!([0, true]));
    let text_of =
        |id: &str| browser.eval_text(&format!("return document.getElementById({id:?}).textContent"));
    assert!(text_of("subject").starts_with(&format!("{INJECTION} @@SCRIPT@@")), "{}", text_of("subject"));
    assert!(text_of("replay").contains("<img src=x onerror=window.taken=1>.json"), "{}", text_of("replay"));
    let has_note =
        "return page.run.whats.some((what, i) => what === 'act' && page.run.words(i).includes('onerror'))";
    assert_eq!(browser.eval(has_note), json!(true), "the note is shown as it is");
}
