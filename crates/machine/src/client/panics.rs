//! Turns a panic of the user's code into a message with its source location.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Whether this thread is running the user's code.
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static PANIC_LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `work`.
///
/// # Errors
///
/// A panic is returned as its message, and is not printed.
pub fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    static INSTALL_HOOK: Once = Once::new();
    INSTALL_HOOK.call_once(install_hook);
    IS_CATCHING.set(true);
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    IS_CATCHING.set(false);
    result.map_err(|payload| {
        let formatted_message = payload.downcast_ref::<String>().map(String::as_str);
        let message = formatted_message.or_else(|| payload.downcast_ref::<&str>().copied());
        let location = PANIC_LOCATION.take().map(|location| format!("\nat {location}"));
        format!("panic: {}{}", message.unwrap_or("no message"), location.unwrap_or_default())
    })
}

/// Only a panic hook sees the location of a panic. Panics of other threads go to the previous hook.
fn install_hook() {
    let previous_hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| match IS_CATCHING.get() {
        true => PANIC_LOCATION.set(info.location().map(ToString::to_string)),
        false => previous_hook(info),
    }));
}
