//! End-to-end tests of the playground, the web page that runs the simulator as WebAssembly.
//! `make test-playground` builds the playground and runs these tests.

mod bugs;
mod first_screen;
mod history;
mod lessons;
mod links;
mod menu;

use crate::driver::Browser;
use crate::{save_screenshot, server};
use assert_cmd::Command;
use serde_json::{Value, json};
use std::path::Path;

struct Playground {
    browser: Browser,
    url: String,
    screen: Screen,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Screen {
    Laptop,
    Phone,
}

impl Playground {
    /// Opens the first screen.
    fn open_on(screen: Screen, site_dir: &Path) -> Self {
        let (browser, url) = (Browser::open(1366, 1000, false), server::serve(site_dir));
        match screen {
            Screen::Laptop => browser.set_viewport(1366, 768, false),
            Screen::Phone => browser.set_viewport(390, 844, true),
        }
        browser.visit_url(&url);
        Self { browser, url, screen }
    }

    /// Opens the playground on a laptop, and shows all its controls.
    fn open(site_dir: &Path) -> Self {
        let playground = Self::open_on(Screen::Laptop, site_dir);
        playground.click("#more");
        playground
    }

    /// Clicks or taps a point of the diagram, given as a JavaScript expression for `[x, y]`.
    fn press_diagram(&self, point: &str) {
        let position = self.eval_in_viewer(&format!(
            "[document.querySelector('iframe'), inner.getElementById('lanes')].map((part) => part.getBoundingClientRect())
               .reduce(([x, y], {{ left, top }}) => [x + left, y + top], {point})"
        ));
        let pointer_type = if self.screen == Screen::Phone { "touch" } else { "mouse" };
        self.browser.press_pointer(
            pointer_type,
            position[0].as_f64().unwrap(),
            position[1].as_f64().unwrap(),
        );
    }

    /// Opens the menu of a node, counted from 1, at the selected step.
    fn press_node(&self, number: u8) {
        self.press_diagram(&format!("[12, page.diagram.y({number} - 1)]"));
    }

    fn node_role(&self, name: &str) -> Value {
        self.eval_in_viewer(&format!(
            "inner.querySelector('#nodes [data-node={name}] [data-field=role]').textContent"
        ))
    }

    fn click(&self, selector: &str) {
        self.browser.click(selector);
        self.browser.wait_until_ready();
    }

    fn set_field(&self, element_id: &str, value: &str) {
        let script = "field.dispatchEvent(new Event('input')); field.dispatchEvent(new Event('change'))";
        self.browser.eval(&format!(
            "const field = document.getElementById({element_id:?}); field.value = {}; {script}",
            json!(value)
        ));
        self.browser.wait_until_ready();
    }

    fn read_field(&self, element_id: &str) -> String {
        self.browser.eval_text(&format!("const part = document.getElementById({element_id:?}); return part.hidden ? '' : part.value ?? part.textContent"))
    }

    /// Evaluates an expression in the iframe that displays the run.
    fn eval_in_viewer(&self, expression: &str) -> Value {
        self.browser.eval(&format!("const {{ page, document: inner }} = document.querySelector('iframe').contentWindow; return {expression}"))
    }

    fn drag_and_drop_file(&self, text: &str) {
        let script = format!(
            "const dataTransfer = new DataTransfer(); dataTransfer.items.add(new File([{}], 'dropped.json'));",
            json!(text)
        );
        self.browser.eval(&(script + "document.querySelector('iframe').contentDocument.dispatchEvent(new DragEvent('drop', { dataTransfer }))"));
        self.browser.wait_until_ready();
    }

    /// Clicks the download button and returns the contents of the downloaded file.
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

    /// Downloads the current run and replays the file with the CLI. Asserts that the CLI prints the
    /// same run digest as the playground and exits with `exit_code`.
    fn assert_download_reproduces(&self, exit_code: i32) {
        let folder = tempfile::tempdir().unwrap();
        let (text, status) = (self.download(), self.read_field("status"));
        let arguments: Vec<_> = status.split_once(": whitewater ").unwrap().1.split(' ').collect();
        std::fs::write(folder.path().join(arguments[1]), text).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
        let output = command.current_dir(folder.path()).args(arguments).output().unwrap();
        let (printed, digest) = (String::from_utf8_lossy(&output.stdout), self.read_field("digest"));
        assert!(digest.len() == 18 && printed.contains(&format!("digest {digest}")), "{digest}: {output:?}");
        assert_eq!(output.status.code(), Some(exit_code), "{printed}");
    }
}

fn copy_of_site() -> tempfile::TempDir {
    let site_copy = tempfile::tempdir().unwrap();
    for file in std::fs::read_dir(server::playground_dir()).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), site_copy.path().join(file.file_name())).unwrap();
    }
    site_copy
}

/// Returns a copy of the site with a text replaced in one file.
fn patched_site(file_name: &str, old_text: &str, new_text: &str) -> tempfile::TempDir {
    let site_copy = copy_of_site();
    let path = site_copy.path().join(file_name);
    let source = std::fs::read_to_string(&path).unwrap();
    assert!(source.contains(old_text), "{file_name} has no {old_text}");
    std::fs::write(path, source.replace(old_text, new_text)).unwrap();
    site_copy
}

#[test]
#[ignore = "needs `make playground`"]
fn playground_fuzz_button_finds_a_bug_that_the_cli_reproduces() {
    let playground = Playground::open(&server::playground_dir());
    save_screenshot(&playground.browser, "playground.png");
    playground.click("#fuzz");
    save_screenshot(&playground.browser, "playground-failure.png");
    assert!(playground.read_field("status").contains("shrunk from"), "{}", playground.read_field("status"));
    let blamed_step_text = playground.eval_in_viewer("inner.querySelector('#story .broken').textContent");
    assert!(blamed_step_text.as_str().unwrap().contains("before persisting it"), "{blamed_step_text}");
    playground.assert_download_reproduces(1);

    let (saved_failure, digest) = (playground.download(), playground.read_field("digest"));
    playground.set_field("bug", "");
    playground.set_field("scenario", "campaign/combined");
    playground.set_field("seed", "18446744073709551615");
    playground.assert_download_reproduces(0);
    playground.drag_and_drop_file(&saved_failure);
    assert_eq!([playground.read_field("digest"), playground.read_field("trouble")], [digest, String::new()]);
    let external_requests_script = "return performance.getEntriesByType('resource').filter(({ name }) => !name.includes(location.host)).length";
    assert_eq!(playground.browser.eval(external_requests_script), 0);
}

#[test]
#[ignore = "needs `make playground`"]
fn manually_injected_faults_can_be_undone_downloaded_and_shared() {
    let playground = Playground::open(&server::playground_dir());
    let first_screen_digest = playground.read_field("digest");
    playground.set_field("scenario", "playground");
    let mut digests = vec![playground.read_field("digest")];
    for (action, node) in [("cut", 1), ("write", 4), ("crash", 4), ("isolate", 2)] {
        playground.press_node(node);
        playground.click(&format!("[data-action={action}]"));
        assert!(
            !digests.contains(&playground.read_field("digest")),
            "{action}: {}",
            playground.read_field("trouble")
        );
        digests.push(playground.read_field("digest"));
    }
    playground.click("#undo");
    assert_eq!(playground.read_field("digest"), digests[3]);
    assert_eq!(playground.node_role("n4"), "down");
    // The viewer shows the crash request and the crash itself as two positions, so step back twice.
    (0..2).for_each(|_| _ = playground.eval_in_viewer("inner.getElementById('back').click()"));
    assert_eq!(playground.node_role("n4"), "leader");
    // The cut is between two followers, so it has no effect, which leaves the scenario undecided.
    playground.assert_download_reproduces(3);

    playground.eval_in_viewer("page.choose(200)");
    playground.click("#share");
    let share_link = playground.browser.eval_text("return location.href");
    playground.browser.visit_url(&share_link);
    assert_eq!(playground.read_field("digest"), digests[3]);
    assert_eq!(playground.eval_in_viewer("page.run.c.moment_step[page.moment]"), 200);
    playground.browser.visit_url(&share_link[..share_link.len() - 9]);
    assert!(
        playground.read_field("trouble").contains("link is damaged"),
        "{}",
        playground.read_field("trouble")
    );
    assert_eq!(playground.read_field("digest"), first_screen_digest);
}

#[test]
#[ignore = "needs `make playground`"]
fn invalid_input_shows_an_error_and_keeps_the_scenario_text() {
    let playground = Playground::open(&server::playground_dir());
    let markup = "</script><img src=x onerror=top.taken=1>";
    let scenario =
        format!(r#"{{ "version": 1, "name": "mine", "about": "{markup}", "nodes": 3, "run_for": "1s" }}"#);
    playground.click("#edit");
    for (text, expected) in [
        (scenario.replace("1s", "9000s"), "too long for the playground"),
        (scenario.replace("nodes", markup), "unknown field `</script><img"),
        (scenario.clone(), ""),
    ] {
        playground.set_field("text", &text);
        playground.click("#apply");
        let error_message = playground.read_field("trouble");
        assert!(
            error_message.contains(expected) && error_message.is_empty() == expected.is_empty(),
            "{error_message}"
        );
        assert_eq!(playground.read_field("text"), text);
    }
    assert_eq!(
        playground.eval_in_viewer(
            "[inner.getElementById('about').textContent, inner.images.length + document.images.length]"
        ),
        json!([markup, 0])
    );
    playground.drag_and_drop_file("not a scenario");
    assert!(
        playground.read_field("trouble").starts_with("error: ") && playground.read_field("text") == scenario,
        "{}",
        playground.read_field("trouble")
    );
    playground.drag_and_drop_file(&scenario.replace("mine", "theirs"));
    assert!(playground.read_field("text").contains("theirs"));
    playground.browser.visit_url(&format!("{}#v1.3.AAAA", playground.url));
    assert!(
        playground.read_field("trouble").contains("link is damaged")
            && playground.read_field("text") == scenario
    );
}

#[test]
#[ignore = "needs `make playground`"]
fn file_that_cannot_be_loaded_is_named_as_the_cause() {
    let browser = Browser::open(1366, 768, false);
    for (file_name, contents, expected) in [
        ("whitewater.wasm", None, "whitewater.wasm could not be downloaded"),
        ("whitewater.wasm", Some("<p>Blocked by a proxy"), "whitewater.wasm could not be started"),
        ("worker.js", None, "worker.js could not be downloaded"),
        ("frame.css", None, "frame.css could not be downloaded"),
        ("menu.js", None, "scripts could not be downloaded"),
    ] {
        let site = copy_of_site();
        let path = site.path().join(file_name);
        match contents {
            Some(contents) => std::fs::write(path, contents).unwrap(),
            None => std::fs::remove_file(path).unwrap(),
        }
        browser.visit_url(&server::serve(site.path()));
        let error = browser.eval_text("return document.getElementById('trouble').innerText");
        assert!(error.contains(expected) && !error.contains("crashed"), "{error}");
    }
}

/// No known input makes the simulator trap without a message, so the test patches a copy of the
/// playground to do so on seed 13.
#[test]
#[ignore = "needs `make playground`"]
fn wasm_trap_shows_an_error_and_the_next_run_works() {
    // Requesting a 4 GB buffer makes the WebAssembly module's allocator panic.
    let trapping_call =
        "if (request.setup?.seed === '13') module.whitewater_buffer(-1); module.whitewater_call();";
    let site_copy = patched_site("worker.js", "module.whitewater_call();", trapping_call);
    let playground = Playground::open(site_copy.path());
    let (scenario, digest) = (playground.read_field("text"), playground.read_field("digest"));
    playground.set_field("seed", "13");
    assert!(
        playground.read_field("trouble").starts_with("The simulator crashed: "),
        "{}",
        playground.read_field("trouble")
    );
    assert_eq!([playground.read_field("text"), playground.read_field("digest")], [scenario, digest.clone()]);
    playground.set_field("seed", "14");
    assert!(
        playground.read_field("trouble").is_empty() && playground.read_field("digest") != digest,
        "{}",
        playground.read_field("trouble")
    );
}

#[test]
#[ignore = "needs `make playground`"]
fn playground_controls_stay_in_sync_with_the_selected_bug() {
    let playground = Playground::open(&server::playground_dir());
    let selected_bug =
        || playground.browser.eval_text("return document.getElementById('bug').selectedOptions[0].text");
    playground.set_field("scenario", "teaching/reads-locally");
    assert_eq!(selected_bug(), "reads-locally (from the scenario)");
    playground.set_field("scenario", "paper/figure-8");
    playground.set_field("bug", "commits-older-term");
    assert_eq!([playground.read_field("scenario"), selected_bug()], ["paper/figure-8", "commits-older-term"]);
    let initial_position = playground.eval_in_viewer("page.moment").as_u64();
    playground.click("#edit");
    playground.browser.press_key("\u{e012}");
    assert!(
        playground.eval_in_viewer("page.moment").as_u64() < initial_position,
        "the arrow keys do not reach the run"
    );

    playground.set_field("scenario", "campaign/small");
    playground.set_field("bug", "next-index-stuck");
    // Moving the focus out of the seed field starts a run just before the fuzz button is clicked.
    playground.browser.click("#seed");
    playground.browser.press_key("7");
    playground.click("#fuzz");
    assert!(playground.read_field("status").contains("shrunk from"), "{}", playground.read_field("status"));
    let heading = playground.eval_in_viewer("inner.querySelector('#finding strong').textContent");
    assert!(heading.as_str().unwrap().starts_with("✗ cluster did not make progress"), "{heading}");
}
