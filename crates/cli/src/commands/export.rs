//! `export`: writes a run in a format for other programs, or as a picture.

use crate::args::choices::Color;
use crate::args::{Export, ExportFormat, GlobalArgs};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::Output;
use crate::replay::recorded_run::record_run;
use whitewater_report::events;
use whitewater_report::export::{chrome, mermaid, svg};
use whitewater_systems::SystemEntry;

/// Runs the command `export`.
pub(crate) fn export(
    export: &Export,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, Error> {
    let (recorded, exit) = record_run(&export.run, common, program, systems)?;
    let mut output = Output::open(Some(&export.run.output), Color::Never)?;
    let view = recorded.view();
    match export.form {
        ExportFormat::Ndjson => {
            events::lines_with_state(view.subject, view.verdict, view.film)
                .for_each(|line| output.text(&line));
        }
        ExportFormat::ChromeTrace => chrome::chunks(&view).for_each(|chunk| output.text(&chunk)),
        ExportFormat::Svg => output.text(&svg::picture(&recorded.with_aftermath())),
        ExportFormat::Mermaid => output.text(&mermaid::diagram(&recorded.with_aftermath())),
    }
    output.finish()?;
    Ok(exit)
}
