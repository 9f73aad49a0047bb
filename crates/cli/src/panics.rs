//! Handles panics. A panic in the system under test is a test failure and is not printed. Any other
//! panic is a bug in this command.
//!
//! The two can only be distinguished when the panic is caught, so the hook stores its message and location.

use crate::output::eprint;
use std::any::Any;
use std::collections::VecDeque;
use std::panic::PanicHookInfo;
use std::sync::{Mutex, PoisonError};
use whitewater_sim::panic;

const MAX_RECENT: usize = 64;

/// The message and location of each recent panic.
static RECENT_PANICS: Mutex<VecDeque<(String, String)>> = Mutex::new(VecDeque::new());

/// Installs a hook that records panics instead of printing them.
pub(crate) fn install_hook() {
    std::panic::set_hook(Box::new(record_panic));
}

fn record_panic(panic: &PanicHookInfo<'_>) {
    panic::record_panic_location(panic);
    let location = panic.location().map(ToString::to_string).unwrap_or_default();
    let mut recent = RECENT_PANICS.lock().unwrap_or_else(PoisonError::into_inner);
    if recent.len() == MAX_RECENT {
        recent.pop_front();
    }
    recent.push_back((panic_message(panic.payload()).to_owned(), location));
}

/// Reports a bug in this command.
pub(crate) fn report_internal_error(panic: &(dyn Any + Send)) {
    let message = panic_message(panic);
    let recent = RECENT_PANICS.lock().unwrap_or_else(PoisonError::into_inner);
    let location = recent
        .iter()
        .rfind(|(other, _)| other == message)
        .map_or("an unknown location", |(_, location)| location);
    eprint(format_args!("internal error in whitewater: {message}, at {location}"));
    eprint("This is a bug in Whitewater, not a test result. Please report it with the command you ran.");
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic without a message")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::{catch_unwind, take_hook};

    #[test]
    fn panic_is_recorded_with_its_location() {
        install_hook();
        let panic = catch_unwind(|| panic!("a mark of {}", 7)).unwrap_err();
        drop(take_hook());
        assert_eq!(panic_message(panic.as_ref()), "a mark of 7");
        let recent = RECENT_PANICS.lock().unwrap();
        let (_, location) = recent.iter().find(|(message, _)| message == "a mark of 7").unwrap();
        assert!(location.contains("panics.rs:"), "{location}");
    }
}
