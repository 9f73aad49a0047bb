//! End-to-end tests of the playground. `make test-playground` builds it and runs them.

use crate::driver::Browser;
use crate::{save_screenshot, server};
use assert_cmd::Command;
use serde_json::{Value, json};
use std::path::Path;

struct Playground {
    browser: Browser,
    url: String,
}

impl Playground {
    fn open(site: &Path) -> Self {
        let (browser, url) = (Browser::open(1366, 768, false), server::serve(site));
        browser.visit_url(&url);
        Self { browser, url }
    }

    fn click(&self, selector: &str) {
        self.browser.click(selector);
        self.browser.wait_until_ready();
    }

    fn set(&self, id: &str, value: &str) {
        let script = "field.dispatchEvent(new Event('input')); field.dispatchEvent(new Event('change'))";
        self.browser.eval(&format!(
            "const field = document.getElementById({id:?}); field.value = {}; {script}",
            json!(value)
        ));
        self.browser.wait_until_ready();
    }

    fn get(&self, id: &str) -> String {
        self.browser.eval_text(&format!("const part = document.getElementById({id:?}); return part.hidden ? '' : part.value ?? part.textContent"))
    }

    /// Evaluates an expression in the iframe that displays the run.
    fn eval_in_viewer(&self, expression: &str) -> Value {
        self.browser.eval(&format!("const {{ page, document: inner }} = document.querySelector('iframe').contentWindow; return {expression}"))
    }

    fn drop_file(&self, text: &str) {
        let script = format!(
            "const dataTransfer = new DataTransfer(); dataTransfer.items.add(new File([{}], 'dropped.json'));",
            json!(text)
        );
        self.browser.eval(&(script + "document.querySelector('iframe').contentDocument.dispatchEvent(new DragEvent('drop', { dataTransfer }))"));
        self.browser.wait_until_ready();
    }

    /// Presses "download", and returns the text that the browser is given to save.
    fn download(&self) -> String {
        self.browser.eval(
            "const create = URL.createObjectURL;
             URL.createObjectURL = (blob) => { blob.text().then((text) => { window.saved = text; }); URL.createObjectURL = create; return create(blob); };
             window.saved = null; HTMLAnchorElement.prototype.click = () => {};",
        );
        self.click("#download");
        self.browser.eval_async(
            "const done = arguments[0], poll = () => window.saved ? done() : setTimeout(poll, 10); poll()",
        );
        self.browser.eval_text("return window.saved")
    }

    /// Runs the downloaded file with the CLI, and asserts the same digest and the given exit code.
    fn assert_download_reproduces(&self, exit_code: i32) {
        let folder = tempfile::tempdir().unwrap();
        let (text, status) = (self.download(), self.get("status"));
        let arguments: Vec<_> = status.split_once(": whitewater ").unwrap().1.split(' ').collect();
        std::fs::write(folder.path().join(arguments[1]), text).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        let output = command.current_dir(folder.path()).args(arguments).output().unwrap();
        let (printed, digest) = (String::from_utf8_lossy(&output.stdout), self.get("digest"));
        assert!(digest.len() == 18 && printed.contains(&format!("digest {digest}")), "{digest}: {output:?}");
        assert_eq!(output.status.code(), Some(exit_code), "{printed}");
    }
}

#[test]
#[ignore = "needs `make playground`"]
fn fuzz_button_finds_and_explains_a_bug_that_the_cli_reproduces() {
    let site = Playground::open(&server::playground_dir());
    save_screenshot(&site.browser, "playground.png");
    site.click("#fuzz");
    save_screenshot(&site.browser, "playground-failure.png");
    assert!(site.get("status").contains("shrunk from"), "{}", site.get("status"));
    let blamed_step = site.eval_in_viewer("inner.querySelector('#story .broken').textContent");
    assert!(blamed_step.as_str().unwrap().contains("before persisting it"), "{blamed_step}");
    site.assert_download_reproduces(1);

    let (capsule, digest) = (site.download(), site.get("digest"));
    site.set("bug", "");
    site.set("scenario", "campaign/combined");
    site.set("seed", "18446744073709551615");
    site.assert_download_reproduces(0);
    site.drop_file(&capsule);
    assert_eq!([site.get("digest"), site.get("trouble")], [digest, String::new()]);
    let count_external_requests = "return performance.getEntriesByType('resource').filter(({ name }) => !name.includes(location.host)).length";
    assert_eq!(site.browser.eval(count_external_requests), 0);
}

#[test]
#[ignore = "needs `make playground`"]
fn edited_run_supports_undo_download_and_share_links() {
    let site = Playground::open(&server::playground_dir());
    let mut digests = vec![site.get("digest")];
    for (action, node) in [("cut", "n1"), ("write", "n4"), ("crash", "n4"), ("isolate", "n2")] {
        site.set("node", node);
        site.click(&format!("[data-action={action}]"));
        assert!(!digests.contains(&site.get("digest")), "{action}: {}", site.get("trouble"));
        digests.push(site.get("digest"));
    }
    site.click("#undo");
    assert_eq!(site.get("digest"), digests[3]);
    let role = "inner.querySelector('#nodes [data-node=n4] [data-field=role]').textContent";
    assert_eq!(site.eval_in_viewer(role), "down");
    // The action and the crash that it causes are separate stops, so step back twice.
    (0..2).for_each(|_| _ = site.eval_in_viewer("inner.getElementById('back').click()"));
    assert_eq!(site.eval_in_viewer(role), "leader");
    site.assert_download_reproduces(0);

    site.eval_in_viewer("page.choose(200)");
    site.click("#share");
    let link = site.browser.eval_text("return location.href");
    site.browser.visit_url(&link);
    assert_eq!(site.get("digest"), digests[3]);
    assert_eq!(site.eval_in_viewer("page.run.c.moment_step[page.moment]"), 200);
    site.browser.visit_url(&link[..link.len() - 9]);
    assert!(site.get("trouble").contains("link is damaged"), "{}", site.get("trouble"));
    assert_eq!(site.get("digest"), digests[0]);
}

#[test]
#[ignore = "needs `make playground`"]
fn invalid_input_keeps_the_scenario_and_markup_is_escaped() {
    let site = Playground::open(&server::playground_dir());
    let markup = "</script><img src=x onerror=top.taken=1>";
    let scenario =
        format!(r#"{{ "version": 1, "name": "mine", "about": "{markup}", "nodes": 3, "run_for": "1s" }}"#);
    site.click("#edit");
    for (text, expected) in [
        (scenario.replace("1s", "9000s"), "too long for the playground"),
        (scenario.replace("nodes", markup), "unknown field `</script><img"),
        (scenario.clone(), ""),
    ] {
        site.set("text", &text);
        site.click("#apply");
        let trouble = site.get("trouble");
        assert!(trouble.contains(expected) && trouble.is_empty() == expected.is_empty(), "{trouble}");
        assert_eq!(site.get("text"), text);
    }
    assert_eq!(
        site.eval_in_viewer(
            "[inner.getElementById('about').textContent, inner.images.length + document.images.length]"
        ),
        json!([markup, 0])
    );
    site.drop_file("not a scenario");
    assert!(
        site.get("trouble").starts_with("error: ") && site.get("text") == scenario,
        "{}",
        site.get("trouble")
    );
    site.drop_file(&scenario.replace("mine", "theirs"));
    assert!(site.get("text").contains("theirs"));
    site.browser.visit_url(&format!("{}#v1.3.AAAA", site.url));
    assert!(site.get("trouble").contains("link is damaged") && site.get("text") == scenario);
}

/// No known input makes the simulator panic, so the test patches a copy of the site to trap on
/// one seed.
#[test]
#[ignore = "needs `make playground`"]
fn wasm_trap_shows_an_error_and_the_next_run_works() {
    let copy = tempfile::tempdir().unwrap();
    for file in std::fs::read_dir(server::playground_dir()).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    // Asking for 4 GB makes the module's allocation panic.
    let worker = std::fs::read_to_string(copy.path().join("worker.js")).unwrap();
    let trap = "if (request.setup?.seed === '13') module.whitewater_buffer(-1); module.whitewater_call();";
    std::fs::write(copy.path().join("worker.js"), worker.replace("module.whitewater_call();", trap)).unwrap();
    let site = Playground::open(copy.path());
    let (scenario, digest) = (site.get("text"), site.get("digest"));
    site.set("seed", "13");
    assert!(site.get("trouble").starts_with("The simulator crashed: "), "{}", site.get("trouble"));
    assert_eq!([site.get("text"), site.get("digest")], [scenario, digest.clone()]);
    site.set("seed", "14");
    assert!(site.get("trouble").is_empty() && site.get("digest") != digest, "{}", site.get("trouble"));
}

#[test]
#[ignore = "needs `make playground`"]
fn controls_show_the_planted_bug_and_do_not_drop_clicks() {
    let site = Playground::open(&server::playground_dir());
    let bug = || site.browser.eval_text("return document.getElementById('bug').selectedOptions[0].text");
    site.set("scenario", "teaching/reads-locally");
    assert_eq!(bug(), "reads-locally (from the scenario)");
    site.set("scenario", "paper/figure-8");
    site.set("bug", "commits-older-term");
    assert_eq!([site.get("scenario"), bug()], ["paper/figure-8", "commits-older-term"]);
    let before = site.eval_in_viewer("page.moment").as_u64();
    site.click("#edit");
    site.browser.press("\u{e012}");
    assert!(site.eval_in_viewer("page.moment").as_u64() < before, "the arrow keys do not reach the run");

    site.set("scenario", "campaign/small");
    site.set("bug", "next-index-stuck");
    // Leaving the field starts a run, just before the click arrives.
    site.browser.click("#seed");
    site.browser.press("7");
    site.click("#fuzz");
    assert!(site.get("status").contains("shrunk from"), "{}", site.get("status"));
    let heading = site.eval_in_viewer("inner.querySelector('#finding strong').textContent");
    assert!(heading.as_str().unwrap().starts_with("✗ cluster did not make progress"), "{heading}");
}
