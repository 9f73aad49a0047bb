//! `manual`: lists the pages of the manual, or shows one.

mod pager;
mod pages;
mod render;

use crate::args::choices::ColorMode;
use crate::args::{GlobalArgs, ManualArgs};
use crate::commands::manual::pages::Manual;
use crate::commands::manual::render::render;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read;
use crate::output::Output;
use crate::{help, source};
use console::Term;
use std::io::{IsTerminal, stdout};

/// Runs the `whitewater manual` subcommand.
pub(crate) fn manual(args: &ManualArgs, global_args: &GlobalArgs, program: &str) -> Result<Exit, CliError> {
    let root = source::installed_copy().or_else(source::checkout).ok_or_else(|| {
        let place = source::REPOSITORY.unwrap_or("Whitewater's source");
        CliError::usage("the manual was not installed with this executable")
            .with_help(format!("install the wheel, or read crates/whitewater/docs in {place}"))
    })?;
    let manual = Manual::open(&root)?;
    let mut output = Output::open(None, global_args.color)?;
    let width = help::width(&Term::stdout());
    let text = if let Some(name) = &args.page {
        let page = manual.find(name).ok_or_else(|| {
            CliError::usage(format!("the manual has no page `{name}`"))
                .with_help(format!("`{program} manual` lists them"))
        })?;
        let source = read(&page).map_err(|error| CliError::diagnostics([error]))?;
        // A pipe or a file gets the source, so that it can be searched or saved.
        let is_for_reading = stdout().is_terminal() || global_args.color == ColorMode::Always;
        if is_for_reading && page.extension().is_some_and(|extension| extension == "md") {
            render(&source, width, output.uses_color(), &|link| manual.name_of_link(&page, link))
        } else {
            source
        }
    } else {
        let contents = help::wrap(&manual.contents(), width);
        format!(
            "Read a page with `{program} manual NAME`, or a linked report by its path.\n{contents}\nThe files are in {}\n",
            root.display()
        )
    };
    if !pager::show(&text) {
        output.write_text(&text);
    }
    output.finish_with_exit(Exit::Held)
}
