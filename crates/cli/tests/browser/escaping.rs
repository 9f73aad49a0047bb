//! Text from a scenario is escaped in the HTML page, never interpreted as markup.

use crate::driver::Browser;
use crate::write_html_report;
use serde_json::json;
use std::fs;

/// Markup that sets `window.taken` if the page fails to escape scenario text.
const HTML_INJECTION: &str = r#"</script><img src=x onerror="window.taken=1"><b>"#;

#[test]
fn scenario_text_is_escaped_in_the_page() {
    let json_escaped = HTML_INJECTION.replace('"', "\\\"");
    let scenario = format!(
        r#"{{ "version": 1, "name": "hostile", "about": "{json_escaped} @@SCRIPT@@", "nodes": 3, "seed": 1, "run_for": "1s",
             "timeline": [{{ "at": "500ms", "note": "{json_escaped}", "do": {{ "crash": {{ "node": "leader" }} }} }}] }}"#
    );
    let file = format!("{}/<img src=x onerror=window.taken=1>.json", env!("CARGO_TARGET_TMPDIR"));
    fs::write(&file, scenario).unwrap();
    let page = write_html_report("hostile.html", &[&file]);
    let html = fs::read_to_string(&page).unwrap();
    assert!(!html.contains("<img"), "markup of a scenario is in the page");
    let browser = Browser::open(1000, 800, false);
    browser.visit(&page);
    let injection_check_script = "return [document.images.length, window.taken === undefined]";
    assert_eq!(browser.eval(injection_check_script), json!([0, true]));
    let text_of = |element_id: &str| {
        browser.eval_text(&format!("return document.getElementById({element_id:?}).textContent"))
    };
    assert!(
        text_of("subject").starts_with(&format!("{HTML_INJECTION} @@SCRIPT@@")),
        "{}",
        text_of("subject")
    );
    assert!(text_of("replay").contains("<img src=x onerror=window.taken=1>.json"), "{}", text_of("replay"));
    let has_note_script =
        "return page.run.whats.some((what, i) => what === 'act' && page.run.words(i).includes('onerror'))";
    assert_eq!(browser.eval(has_note_script), json!(true), "the note is shown as it is");
}
