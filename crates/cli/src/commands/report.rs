//! `report`: writes an HTML page about a run, a comparison or a campaign.

use crate::args::choices::ColorMode;
use crate::args::{GlobalArgs, ReportArgs, RunSelector, SingleRunArgs};
use crate::comparison::{ComparedRuns, ComparisonRequest};
use crate::component::read_if_capsule;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read_generated_file;
use crate::input::batches::{DEFAULT_SEED_COUNT, requested_seeds};
use crate::input::load::{LoadedScenario, load_file};
use crate::input::overrides::ScenarioOverrides;
use crate::output::report_folder::find_report;
use crate::output::{Output, refuse_to_overwrite_input};
use crate::replay::recorded_run::{record_capsule, record_run};
use crate::replay::stored_report::read_report;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::iter::once;
use std::path::{Path, PathBuf};
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::RunOutput;
use whitewater_campaign::run::RunOptions;
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::format::printable;
use whitewater_report::html::campaign::{CampaignFiles, EmbeddedRuns, StoredReport, campaign_page};
use whitewater_report::html::run_page;
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// The max number of saved failing runs that are embedded in a campaign's HTML page.
const MAX_EMBEDDED_RUNS: usize = 50;

/// Runs the `whitewater report` subcommand.
pub(crate) fn report(
    args: &ReportArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let file = args.output.clone().unwrap_or_else(|| default_output_file(&args.which));
    let run_args = SingleRunArgs { which: args.which.clone(), output: file };
    // A comparison can take hours, so its file is checked first.
    let mut output = Output::open(Some(&run_args.output), ColorMode::Never)?;
    let (html, exit) = match find_campaign_report(&run_args.which.file) {
        Some(_) if !args.vary.is_empty() || args.seeds.is_some() => {
            return Err(CliError::usage("--vary and --seeds need a scenario, not the folder of a campaign"));
        }
        Some(folder) => {
            let files = read_campaign_files(&run_args.which.file, &folder, program)?;
            let mut runs = EmbeddedRuns::default();
            for path in files.capsules.keys().take(MAX_EMBEDDED_RUNS) {
                if let Some(recorded_run) = record_capsule(Path::new(path), program, systems) {
                    runs.add(path, &recorded_run.view());
                }
            }
            (campaign_page(&files, &runs), Exit::Held)
        }
        None => match compared_scenario(args, systems)? {
            Some(base) => {
                refuse_to_overwrite_input(Some(&run_args.output), slice::from_ref(&args.which.file))?;
                let runs = compare(args, &base, global_args, program, systems, stop_flag)?;
                runs.print_failures();
                (runs.comparison().to_html(&runs.report), runs.exit())
            }
            None => {
                let (recorded_run, exit) =
                    record_run(&run_args, RunOutput::Diagram, global_args, program, systems)?;
                (run_page(&recorded_run.view()), exit)
            }
        },
    };
    output.write_text(&html);
    if args.output.is_none() {
        output.write_text(&checksum_comment(&html));
        output.finish()?;
        output = Output::open(None, ColorMode::Never)?;
        output.write_text(&format!("wrote {}\n", printable(&run_args.output.display().to_string())));
    }
    output.finish_with_exit(exit)
}

/// The scenario whose variants the page compares, if it is not about one run.
fn compared_scenario(args: &ReportArgs, systems: &[SystemEntry]) -> Result<Option<LoadedScenario>, CliError> {
    let load =
        || load_file(&args.which.file, Some(&ScenarioOverrides::from_args(&args.which.changes, systems)?));
    if !args.vary.is_empty() || args.seeds.is_some() {
        return load().map(Some);
    }
    // The page of one run reports what is wrong with a file, and also takes files that are not scenarios.
    // A pipe cannot be read for both.
    let is_pipe = args.which.file.exists() && !args.which.file.is_file();
    let scenario = (args.which.seed.is_none() && !is_pipe).then(load).and_then(Result::ok);
    Ok(scenario.filter(|scenario| !scenario.scenario.variants().is_empty()))
}

fn compare(
    args: &ReportArgs,
    base: &LoadedScenario,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<ComparedRuns, CliError> {
    let changes = &args.which.changes;
    let seeds = args
        .which
        .seed
        .map(SeedRange::single)
        .or_else(|| requested_seeds(args.seeds, Some(DEFAULT_SEED_COUNT)));
    let options = RunOptions {
        settings: Settings::default(),
        twice: false,
        tells_why: true,
        threads: args.threads.count(),
    };
    let command_options = changes.command_options(program);
    ComparisonRequest { changes, base, varied: &args.vary, seeds, command_options, options }.run(
        global_args,
        systems,
        stop_flag,
    )
}

/// The default output file: in the current folder, named after the input, and numbered if that name is taken.
fn default_output_file(selector: &RunSelector) -> PathBuf {
    let mut stem = selector.file.file_stem().map_or("report".into(), OsStr::to_string_lossy).into_owned();
    stem.extend(selector.seed.map(|seed| format!("-seed-{seed}")));
    let numbered_names = (2_u64..).map(|number| format!("{stem}-{number}.html"));
    let mut files = once(format!("{stem}.html")).chain(numbered_names).map(PathBuf::from);
    files.find(|file| is_replaceable(file)).expect("some name is free")
}

/// Returns true if the file does not exist, or is an unedited page that `report` wrote without `-o`.
fn is_replaceable(file: &Path) -> bool {
    let Ok(metadata) = fs::symlink_metadata(file) else { return true };
    let has_valid_checksum = |text: String| {
        text.rfind("<!--").is_some_and(|start| text[start..] == checksum_comment(&text[..start]))
    };
    metadata.is_file() && read_generated_file(file).is_ok_and(has_valid_checksum)
}

/// The checksum line that marks a page as generated, so that a later `report` may replace it.
fn checksum_comment(html: &str) -> String {
    format!("<!-- generated by whitewater report, crc32 {:08x} -->\n", crc32fast::hash(html.as_bytes()))
}

/// Returns the folder that holds a campaign's report: `folder` or its subfolder `latest`. A folder
/// that holds only planted-bug results (`zoo.json`) also counts.
fn find_campaign_report(folder: &Path) -> Option<PathBuf> {
    find_report(folder).or_else(|| folder.join("zoo.json").is_file().then(|| folder.to_owned()))
}

/// Reads the files of a campaign report from `folder`, which is `root` or its subfolder `latest`.
fn read_campaign_files(root: &Path, folder: &Path, program: &str) -> Result<CampaignFiles, CliError> {
    let has_summary = folder.join("summary.json").is_file();
    let summary = has_summary.then(|| read_report(root, folder, program)).transpose()?;
    let mut capsules = BTreeMap::new();
    for path in summary.iter().flat_map(StoredReport::capsule_paths) {
        // A state machine or a log store has no page for one run.
        if read_if_capsule(Path::new(&path)).is_none()
            && let Some(capsule) = read_json(Path::new(&path))?
        {
            capsules.insert(path, capsule);
        }
    }
    Ok(CampaignFiles {
        name: root.display().to_string(),
        summary,
        words: read_generated_file(&folder.join("summary.md")).unwrap_or_default(),
        capsules,
        zoo: read_json(&root.join("zoo.json"))?,
    })
}

/// Reads a JSON document, if the file exists.
fn read_json(file: &Path) -> Result<Option<Value>, CliError> {
    let Ok(text) = read_generated_file(file) else { return Ok(None) };
    serde_json::from_str(&text)
        .map(Some)
        .map_err(|error| CliError::usage(format!("{}: {error}", file.display())))
}
