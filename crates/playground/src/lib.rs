//! The simulator for the browser: a WebAssembly module without imports.
//!
//! `site/worker.js` writes a JSON request into the one buffer, calls [`call`], and reads the JSON response from the same
//! buffer. The module keeps nothing between requests, so the worker can replace it after a panic. `site/types.d.ts`
//! describes the same values for the page.

mod edit;
mod fuzz;
mod run;
mod setup;

use serde::Deserialize;
use serde_json::{Value, json};
use setup::RunSetup;
use std::cell::RefCell;
use whitewater_systems::bugs::BUGS;

thread_local!(static JSON_BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) });

#[derive(Deserialize)]
#[serde(tag = "task", rename_all = "snake_case")]
enum Request {
    Catalog,
    Run { setup: RunSetup },
    Fuzz { setup: RunSetup },
    Shrink { setup: RunSetup },
}

/// Resizes the JSON buffer that is shared with JavaScript, and returns the buffer's address.
#[expect(unsafe_code, reason = "exported to JavaScript")]
#[unsafe(no_mangle)]
pub extern "C" fn whitewater_buffer(length: usize) -> *mut u8 {
    JSON_BUFFER.with_borrow_mut(|buffer| {
        buffer.resize(length, 0);
        buffer.as_mut_ptr()
    })
}

/// The length in bytes of the JSON response in the buffer. After a WebAssembly trap, the buffer
/// holds the panic message instead.
#[expect(unsafe_code, reason = "exported to JavaScript")]
#[unsafe(no_mangle)]
pub extern "C" fn whitewater_length() -> usize {
    JSON_BUFFER.with_borrow(Vec::len)
}

/// Replaces the request in the buffer by its response: `{"ok": ...}` or `{"error": "..."}`.
#[expect(unsafe_code, reason = "exported to JavaScript")]
#[unsafe(export_name = "whitewater_call")]
pub extern "C" fn call() {
    let request = JSON_BUFFER.take();
    std::panic::set_hook(Box::new(|panic_info| JSON_BUFFER.set(panic_info.to_string().into_bytes())));
    let response =
        respond(&request).map_or_else(|error| json!({ "error": error }), |value| json!({ "ok": value }));
    JSON_BUFFER.set(response.to_string().into_bytes());
}

fn respond(request: &[u8]) -> Result<Value, String> {
    match serde_json::from_slice(request).map_err(|error| format!("The request is not valid: {error}"))? {
        Request::Catalog => Ok(scenario_and_bug_catalog()),
        Request::Run { setup } => run::run(&setup),
        Request::Fuzz { setup } => fuzz::fuzz(&setup),
        Request::Shrink { setup } => fuzz::shrink(&setup),
    }
}

fn scenario_and_bug_catalog() -> Value {
    let scenarios = whitewater_built_in::ALL
        .iter()
        .map(|scenario| json!({ "name": scenario.name, "text": scenario.text }));
    let bugs = BUGS.iter().map(|bug| json!({ "name": bug.name, "about": bug.about, "campaign": format!("campaign/{}", bug.campaign()) }));
    json!({ "scenarios": Vec::from_iter(scenarios), "bugs": Vec::from_iter(bugs) })
}

#[cfg(test)]
mod tests;
