//! `export`: writes a run in a format for other programs, or as a picture.

use crate::args::choices::ColorMode;
use crate::args::{ExportArgs, ExportFormat, GlobalArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::{Output, eprint};
use crate::replay::recorded_run::record_run;
use whitewater_campaign::RunOutput;
use whitewater_report::export::{chrome, mermaid, svg};
use whitewater_report::unchecked_in_run;
use whitewater_report::{events, exemptions};
use whitewater_systems::SystemEntry;

/// Each write to a stream is a system call.
const LINES_PER_WRITE: usize = 256;

/// Runs the `whitewater export` subcommand.
pub(crate) fn export(
    args: &ExportArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let run_output = match args.form {
        ExportFormat::Ndjson => RunOutput::Events,
        ExportFormat::ChromeTrace => RunOutput::Steps,
        ExportFormat::Svg | ExportFormat::Mermaid => RunOutput::Diagram,
    };
    let (recorded_run, exit) = record_run(&args.run, run_output, global_args, program, systems)?;
    let mut output = Output::open(Some(&args.run.output), ColorMode::Never)?;
    let view = recorded_run.view();
    match args.form {
        ExportFormat::Ndjson => {
            let mut lines = events::lines_with_state(view.subject, view.verdict, view.recording).peekable();
            while lines.peek().is_some() && !output.is_closed() {
                output.write_text(&lines.by_ref().take(LINES_PER_WRITE).collect::<String>());
            }
        }
        ExportFormat::ChromeTrace => chrome::chunks(&view).for_each(|chunk| output.write_text(&chunk)),
        ExportFormat::Svg => output.write_text(&svg::picture(&view)),
        ExportFormat::Mermaid => output.write_text(&mermaid::diagram(&view)),
    }
    output.finish()?;
    // These formats have no place for what the run has left unchecked.
    if !global_args.quiet {
        let exemptions = exemptions::notes(view.subject.scenario.exemptions());
        for note in exemptions.into_iter().chain(unchecked_in_run(view.subject, view.verdict)) {
            eprint(format_args!("note: {note}"));
        }
    }
    Ok(exit)
}
