//! Handles panics. A panic in the system under test is a test failure and is not printed. Any
//! other panic is a bug in Whitewater.
//!
//! The two cases can be told apart only where the panic is caught, so the panic hook prints
//! nothing and just stores the message and location.

use crate::output::eprint;
use std::any::Any;
use std::collections::VecDeque;
use std::panic::PanicHookInfo;
use std::sync::{Mutex, PoisonError};
use whitewater_sim::panic;

const MAX_RECENT_PANICS: usize = 64;

/// The message and location of each recent panic.
static RECENT_PANICS: Mutex<VecDeque<(String, String)>> = Mutex::new(VecDeque::new());

/// Installs a hook that records panics instead of printing them.
pub(crate) fn install_panic_hook() {
    std::panic::set_hook(Box::new(record_panic));
}

fn record_panic(panic_info: &PanicHookInfo<'_>) {
    panic::record_panic_location(panic_info);
    let location = panic_info.location().map(ToString::to_string).unwrap_or_default();
    let mut recent_panics = RECENT_PANICS.lock().unwrap_or_else(PoisonError::into_inner);
    if recent_panics.len() == MAX_RECENT_PANICS {
        recent_panics.pop_front();
    }
    recent_panics.push_back((panic_message(panic_info.payload()).to_owned(), location));
}

/// Prints a caught panic as an internal error, that is, a bug in Whitewater itself.
pub(crate) fn report_internal_error(payload: &(dyn Any + Send)) {
    let message = panic_message(payload);
    let recent_panics = RECENT_PANICS.lock().unwrap_or_else(PoisonError::into_inner);
    let location = recent_panics
        .iter()
        .rfind(|(recorded_message, _)| recorded_message == message)
        .map_or("an unknown location", |(_, location)| location);
    eprint(format_args!("internal error in whitewater: {message}, at {location}"));
    eprint("This is a bug in Whitewater, not a test result. Please report it with the command you ran.");
}

fn panic_message(payload: &(dyn Any + Send)) -> &str {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| payload.downcast_ref::<&str>().copied()).unwrap_or("a panic without a message")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::{catch_unwind, take_hook};

    #[test]
    fn panic_hook_records_the_message_and_source_location() {
        install_panic_hook();
        let payload = catch_unwind(|| panic!("a mark of {}", 7)).unwrap_err();
        drop(take_hook());
        assert_eq!(panic_message(payload.as_ref()), "a mark of 7");
        let recent_panics = RECENT_PANICS.lock().unwrap();
        let (_, location) = recent_panics.iter().find(|(message, _)| message == "a mark of 7").unwrap();
        assert!(location.contains("panics.rs:"), "{location}");
    }
}
