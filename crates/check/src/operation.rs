//! The client operations, and the state machine that executes them. Every system under test runs this state
//! machine.
//!
//! The state is one value for each key; a key that was never written has the value 0. [`Operation::apply`] is the only
//! way to change the state, so you can check a history with a few lines of your own code.

use crate::types::Command;
use std::fmt;

/// The value of a key; 0 if nothing is stored.
///
/// Clients write their encoded command ([`Command::word`]) as the value. So no two writes store the same value,
/// and a value identifies the command that wrote it.
pub type Value = u64;

/// The multiplier of an append. It is odd, so that appends are invertible, and large, so that their order
/// matters.
const APPEND_MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// The inverse of the append multiplier modulo 2^64, computed by Newton's method. The multiplier is
/// its own inverse in the lowest three bits, and each iteration doubles the number of correct bits.
const APPEND_MULTIPLIER_INVERSE: u64 = {
    let (mut inverse, mut correct_bits) = (APPEND_MULTIPLIER, 3);
    while correct_bits < 64 {
        inverse = inverse.wrapping_mul(2u64.wrapping_sub(APPEND_MULTIPLIER.wrapping_mul(inverse)));
        correct_bits *= 2;
    }
    inverse
};

/// Reverses an append: returns the key's previous value, given the result of appending `value`.
#[must_use]
pub(crate) fn undo_append(appended_value: Value, value: Value) -> Value {
    appended_value.wrapping_sub(value).wrapping_mul(APPEND_MULTIPLIER_INVERSE)
}

/// One operation on one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// Reads the value. The result is the stored value.
    Get {
        /// The key.
        key: u32,
    },
    /// Stores the value. The result is 0.
    Put {
        /// The key.
        key: u32,
        /// The new value.
        value: Value,
    },
    /// Stores `stored * 0x9e3779b97f4a7c15 + value`, modulo 2^64. The result is the new value.
    Append {
        /// The key.
        key: u32,
        /// The value to append.
        value: Value,
    },
    /// Stores `value` if the stored value equals `expected`. The result is the value before the operation.
    CompareAndSet {
        /// The key.
        key: u32,
        /// The value that the key must currently have for the write to happen.
        expected: Value,
        /// The new value.
        value: Value,
    },
}

/// The effect of an operation on the value of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationOutcome {
    /// The value after the operation.
    pub stored: Value,
    /// The result that the client receives.
    pub result: Value,
}

impl Operation {
    /// The key that the operation reads or writes.
    #[must_use]
    pub fn key(self) -> u32 {
        match self {
            Self::Get { key }
            | Self::Put { key, .. }
            | Self::Append { key, .. }
            | Self::CompareAndSet { key, .. } => key,
        }
    }

    /// Returns true if the operation never changes a value.
    #[must_use]
    pub fn is_read(self) -> bool {
        matches!(self, Self::Get { .. })
    }

    /// Applies the operation to a key whose value is `stored_value`.
    #[must_use]
    #[inline]
    pub fn apply(self, stored_value: Value) -> OperationOutcome {
        match self {
            Self::Get { .. } => OperationOutcome { stored: stored_value, result: stored_value },
            Self::Put { value, .. } => OperationOutcome { stored: value, result: 0 },
            Self::Append { value, .. } => {
                let appended_value = stored_value.wrapping_mul(APPEND_MULTIPLIER).wrapping_add(value);
                OperationOutcome { stored: appended_value, result: appended_value }
            }
            Self::CompareAndSet { expected, value, .. } => OperationOutcome {
                stored: if stored_value == expected { value } else { stored_value },
                result: stored_value,
            },
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Get { key } => write!(f, "get k{key}"),
            Self::Put { key, value } => write!(f, "put k{key} = {}", DisplayValue(value)),
            Self::Append { key, value } => write!(f, "append k{key} + {}", DisplayValue(value)),
            Self::CompareAndSet { key, expected, value } => {
                write!(f, "cas k{key} {} -> {}", DisplayValue(expected), DisplayValue(value))
            }
        }
    }
}

/// `DisplayValue` prints a value as a command only if its client and serial number are below
/// these limits. Any other nonzero value is assumed to be the result of an append.
const MAX_PLAUSIBLE_CLIENTS: u32 = 1 << 16;
const MAX_PLAUSIBLE_SERIALS: u64 = 1 << 24;

/// A value as text: `0`, the command that wrote it, or 16 hexadecimal digits for the result of appends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DisplayValue(pub Value);

impl fmt::Display for DisplayValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The result of an append may also decode as a command, but usually with a huge client or serial
        // number.
        let is_plausible_command = |command: &Command| {
            command.client() < MAX_PLAUSIBLE_CLIENTS && command.serial() < MAX_PLAUSIBLE_SERIALS
        };
        match Command::from_word(self.0).filter(is_plausible_command) {
            Some(command) => command.fmt(f),
            None if self.0 == 0 => f.write_str("0"),
            None => write!(f, "{:016x}", self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(stored_value: Value, result: Value) -> OperationOutcome {
        OperationOutcome { stored: stored_value, result }
    }

    #[test]
    fn each_operation_stores_and_returns_the_expected_value() {
        assert_eq!(Operation::Get { key: 1 }.apply(7), outcome(7, 7));
        assert_eq!(Operation::Put { key: 1, value: 9 }.apply(7), outcome(9, 0));
        let cas = Operation::CompareAndSet { key: 1, expected: 7, value: 9 };
        assert_eq!(cas.apply(7), outcome(9, 7));
        assert_eq!(cas.apply(8), outcome(8, 8));
        let appended_value = 7u64.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(9);
        assert_eq!(Operation::Append { key: 1, value: 9 }.apply(7), outcome(appended_value, appended_value));
    }

    #[test]
    fn appends_do_not_commute() {
        let append = |stored_value, value| Operation::Append { key: 1, value }.apply(stored_value).stored;
        assert_ne!(append(append(0, 1), 2), append(append(0, 2), 1));
    }

    #[test]
    fn undo_append_restores_previous_value() {
        for (stored_value, value) in [(0, 0), (7, 9), (u64::MAX, 1), (APPEND_MULTIPLIER, u64::MAX)] {
            let appended_value = Operation::Append { key: 1, value }.apply(stored_value).stored;
            assert_eq!(undo_append(appended_value, value), stored_value, "{stored_value} and {value}");
        }
    }

    #[test]
    fn operations_display_in_short_form() {
        let command_value = |serial| Command::new(0, serial).word();
        let display = |operation: Operation| operation.to_string();
        assert_eq!(display(Operation::Get { key: 3 }), "get k3");
        assert_eq!(display(Operation::Put { key: 3, value: command_value(4) }), "put k3 = c1#4");
        assert_eq!(display(Operation::Append { key: 0, value: command_value(2) }), "append k0 + c1#2");
        let cas = Operation::CompareAndSet { key: 3, expected: 0, value: command_value(5) };
        assert_eq!(display(cas), "cas k3 0 -> c1#5");
        assert_eq!(DisplayValue(APPEND_MULTIPLIER).to_string(), "9e3779b97f4a7c15");
    }
}
