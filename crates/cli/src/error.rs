//! The error that ends a command.

use crate::exit::Exit;
use std::fmt::Display;

/// The reason why a subcommand cannot continue. Creating an error prints nothing; the top-level
/// dispatcher prints the error that the subcommand returns.
#[derive(Debug)]
#[must_use]
pub(crate) struct CliError {
    exit_code: Exit,
    /// The text for standard error. Empty if there is nothing to print.
    message: String,
    help: Option<String>,
}

impl CliError {
    /// An error whose message is printed after `error: `.
    pub(crate) fn new(exit_code: Exit, message: impl Display) -> Self {
        Self { exit_code, message: format!("error: {message}"), help: None }
    }

    /// An error in the arguments or in a file.
    pub(crate) fn usage(message: impl Display) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// An error whose messages are printed without a prefix, each on a new line.
    pub(crate) fn unprefixed(exit_code: Exit, messages: impl IntoIterator<Item: Display>) -> Self {
        let messages: Vec<String> = messages.into_iter().map(|message| message.to_string()).collect();
        Self { exit_code, message: messages.join("\n"), help: None }
    }

    /// A usage error made of diagnostics that are already formatted, each with its own `error: `
    /// prefix.
    pub(crate) fn diagnostics(messages: impl IntoIterator<Item: Display>) -> Self {
        Self::unprefixed(Exit::Usage, messages)
    }

    /// Ends the command without a message.
    pub(crate) fn silent(exit_code: Exit) -> Self {
        Self { exit_code, message: String::new(), help: None }
    }

    /// Adds a remedy, which is printed after `help: `.
    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    pub(crate) fn exit_code(&self) -> Exit {
        self.exit_code
    }

    /// The text for standard error, if there is any.
    pub(crate) fn render(&self) -> Option<String> {
        match &self.help {
            Some(help) => Some(format!("{}\nhelp: {help}", self.message)),
            None => (!self.message.is_empty()).then(|| self.message.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cli_error_kind_has_the_expected_exit_code_and_message() {
        for (error, exit_code, text) in [
            (CliError::new(Exit::Output, "a"), Exit::Output, Some("error: a")),
            (CliError::usage("a").with_help("b"), Exit::Usage, Some("error: a\nhelp: b")),
            (CliError::unprefixed(Exit::NothingRan, ["a"]), Exit::NothingRan, Some("a")),
            (CliError::diagnostics(["error: a\n", "error: b"]), Exit::Usage, Some("error: a\n\nerror: b")),
            (CliError::silent(Exit::Interrupted), Exit::Interrupted, None),
        ] {
            assert_eq!((error.exit_code(), error.render().as_deref()), (exit_code, text));
        }
    }
}
