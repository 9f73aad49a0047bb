//! The error that ends a command.

use crate::exit::Exit;
use std::fmt::Display;

/// Why a command cannot continue. Creating one prints nothing: the crate root prints the error that a command returns.
#[derive(Debug)]
#[must_use]
pub(crate) struct Error {
    exit: Exit,
    /// Empty if there is nothing to print.
    message: String,
    help: Option<String>,
}

impl Error {
    /// An error whose message is printed after `error: `.
    pub(crate) fn new(exit: Exit, message: impl Display) -> Self {
        Self { exit, message: format!("error: {message}"), help: None }
    }

    /// An error in the arguments or in a file.
    pub(crate) fn usage(message: impl Display) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// An error whose messages are printed without a prefix, each on a new line.
    pub(crate) fn verbatim(exit: Exit, messages: impl IntoIterator<Item: Display>) -> Self {
        let messages: Vec<String> = messages.into_iter().map(|message| message.to_string()).collect();
        Self { exit, message: messages.join("\n"), help: None }
    }

    /// Errors in the arguments or in files, each already formatted with its own `error: `.
    pub(crate) fn diagnostics(diagnostics: impl IntoIterator<Item: Display>) -> Self {
        Self::verbatim(Exit::Usage, diagnostics)
    }

    /// Ends the command without a message.
    pub(crate) fn silent(exit: Exit) -> Self {
        Self { exit, message: String::new(), help: None }
    }

    /// Adds a remedy, which is printed after `help: `.
    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    pub(crate) fn exit(&self) -> Exit {
        self.exit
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
    fn each_constructor_gives_its_exit_code_and_text() {
        for (error, exit, text) in [
            (Error::new(Exit::Output, "a"), Exit::Output, Some("error: a")),
            (Error::usage("a").with_help("b"), Exit::Usage, Some("error: a\nhelp: b")),
            (Error::verbatim(Exit::NothingRan, ["a"]), Exit::NothingRan, Some("a")),
            (Error::diagnostics(["error: a\n", "error: b"]), Exit::Usage, Some("error: a\n\nerror: b")),
            (Error::silent(Exit::Interrupted), Exit::Interrupted, None),
        ] {
            assert_eq!((error.exit(), error.render().as_deref()), (exit, text));
        }
    }
}
