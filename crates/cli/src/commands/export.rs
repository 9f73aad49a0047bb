//! `export`: writes a run in a format for other programs, or as a picture.

use crate::args::choices::Color;
use crate::args::{Common, Export, ExportForm};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::Output;
use crate::replay::recorded_run::filmed;
use whitewater_report::events;
use whitewater_report::export::{chrome, mermaid, svg};
use whitewater_systems::Listed;

/// Runs the command `export`.
pub(crate) fn export(
    export: &Export,
    common: &Common,
    program: &str,
    systems: &[Listed],
) -> Result<Exit, Error> {
    let (filmed, exit) = filmed(&export.run, common, program, systems)?;
    let mut output = Output::open(Some(&export.run.output), Color::Never)?;
    let shown = filmed.shown();
    match export.form {
        ExportForm::Ndjson => {
            events::lines_in_full(shown.subject, shown.verdict, shown.film)
                .for_each(|line| output.text(&line));
        }
        ExportForm::ChromeTrace => chrome::pieces(&shown).for_each(|piece| output.text(&piece)),
        ExportForm::Svg => output.text(&svg::picture(&filmed.with_aftermath())),
        ExportForm::Mermaid => output.text(&mermaid::diagram(&filmed.with_aftermath())),
    }
    output.finish()?;
    Ok(exit)
}
