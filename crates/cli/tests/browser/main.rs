//! End-to-end tests of the HTML pages in a real browser.
//!
//! Set `WHITEWATER_PICTURES` to a folder to save screenshots there.

#![expect(clippy::unwrap_used, reason = "whatever goes wrong here fails a test")]

mod agreement;
mod campaign;
mod capsule;
mod diagram;
mod driver;
mod escaping;
mod layout;
mod long_run;
mod overview;
mod playground;
mod run;
mod server;

use assert_cmd::Command;
use driver::Browser;
use std::path::{Path, PathBuf};

const REPO_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs `whitewater report` with `args`, and returns the path of the generated page.
fn write_html_report(file_name: &str, args: &[&str]) -> PathBuf {
    let file = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(file_name);
    let mut command = Command::new(env!("CARGO_BIN_EXE_whitewater"));
    let output =
        command.current_dir(REPO_ROOT).arg("report").args(args).arg("-o").arg(&file).output().unwrap();
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    file
}

/// Saves a scenario with the given fields, and returns the path of its page.
fn scenario_page(name: &str, fields: &str) -> PathBuf {
    let file = format!("{}/{name}.json", env!("CARGO_TARGET_TMPDIR"));
    std::fs::write(&file, format!(r#"{{ "version": 1, "name": "{name}", {fields} }}"#)).unwrap();
    write_html_report(&format!("{name}.html"), &[&file])
}

/// Saves a screenshot if `WHITEWATER_PICTURES` is set.
fn save_screenshot(browser: &Browser, file_name: &str) {
    if let Some(folder) = std::env::var_os("WHITEWATER_PICTURES") {
        browser.screenshot(&Path::new(&folder).join(file_name));
    }
}
