//! Formats numbers, roles and untrusted text for messages.

use whitewater_check::observe::Role;
use whitewater_scenario::scenario::is_terminal_control;

/// A number with commas between thousands, such as `18,904`.
#[must_use]
pub fn format_number(number: impl Into<u128>) -> String {
    let digits = number.into().to_string();
    let mut text = String::new();
    for (i, digit) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A number with its noun, such as `1 leader` or `3 leaders`.
#[must_use]
pub fn pluralize(number: impl Into<u128>, noun: &str) -> String {
    let number = number.into();
    let (stem, ending) = match noun {
        _ if number == 1 => (noun, ""),
        _ if noun.ends_with("entry") || noun.ends_with("reply") => (&noun[..noun.len() - 1], "ies"),
        _ => (noun, "s"),
    };
    format!("{} {stem}{ending}", format_number(number))
}

/// The name of a role.
#[must_use]
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

/// Replaces control characters, including line breaks, with spaces, so that untrusted text prints
/// safely on one line.
#[must_use]
pub fn printable(text: &str) -> String {
    text.chars().map(|c| if is_terminal_control(c) { ' ' } else { c }).collect()
}
