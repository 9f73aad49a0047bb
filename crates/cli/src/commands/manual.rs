//! `manual`: lists the pages of the manual, or prints one.

use crate::args::{GlobalArgs, ManualArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read;
use crate::output::Output;
use crate::project::discover::walk_files;
use crate::source;
use std::path::Path;

/// Runs the `whitewater manual` subcommand.
pub(crate) fn manual(args: &ManualArgs, global_args: &GlobalArgs, program: &str) -> Result<Exit, CliError> {
    let root = source::installed_copy().or_else(source::checkout).ok_or_else(|| {
        let place = source::REPOSITORY.unwrap_or("Whitewater's source");
        CliError::usage("the manual was not installed with this executable")
            .with_help(format!("install the wheel, or read crates/whitewater/docs in {place}"))
    })?;
    let folder = root.join("crates").join("whitewater").join("docs");
    let mut pages = walk_files(&folder, usize::MAX).map(|file| file.path);
    let text = if let Some(name) = &args.page {
        // A link from another page works as a name too.
        let wanted = Path::new(name.split('#').next().unwrap_or(name).trim_end_matches(".md")).file_name();
        let page = pages.find(|page| page.file_stem() == wanted).ok_or_else(|| {
            CliError::usage(format!("the manual has no page `{name}`"))
                .with_help(format!("`{program} manual` lists them"))
        })?;
        read(&page).map_err(|error| CliError::diagnostics([error]))?
    } else {
        let list = String::from_iter(pages.map(|page| list_line(&page)));
        format!(
            "{list}\nRead one with `{program} manual getting-started`, or open {}\n",
            root.join("README.md").display()
        )
    };
    let mut output = Output::open(None, global_args.color)?;
    output.write_text(&text);
    output.finish_with_exit(Exit::Held)
}

fn list_line(page: &Path) -> String {
    let text = read(page).ok().filter(|_| page.extension().is_some_and(|extension| extension == "md"));
    let title = text.iter().flat_map(|text| text.lines()).find_map(|line| line.strip_prefix("# "));
    format!(
        "{:<22} {}\n",
        page.file_stem().unwrap_or_default().display(),
        title.unwrap_or("(a template for CI)")
    )
}
