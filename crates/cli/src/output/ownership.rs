//! Tells the files that Whitewater wrote from the user's. A name proves nothing, so this reads the content.

use crate::error::CliError;
use crate::files::file_kind::{describe_non_scenario, is_scenario};
use crate::files::read_generated_file;
use crate::project::{BASELINE_FILE_NAME, Project};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::{error, fmt};
use whitewater_components::capsule_kind;
use whitewater_report::events;
use whitewater_report::export::chrome;
use whitewater_scenario::scenario::top_level_fields;

/// No result has one of these extensions.
pub(crate) const SOURCE_EXTENSIONS: [&str; 13] =
    ["c", "cc", "cpp", "go", "h", "hpp", "java", "kt", "mod", "py", "rs", "ts", "zig"];

/// The cause of an [`io::Error`] for a user's file under a name that the report folder needs.
#[derive(Debug)]
pub(crate) struct ForeignFile(PathBuf);

impl ForeignFile {
    pub(crate) fn error(path: &Path) -> io::Error {
        io::Error::new(io::ErrorKind::AlreadyExists, Self(path.to_owned()))
    }
}

impl fmt::Display for ForeignFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is in the way, and Whitewater did not write it", self.0.display())
    }
}

impl error::Error for ForeignFile {}

/// Returns true if `file`, a path in a report folder, has something that Whitewater did not write under that name.
pub(crate) fn is_foreign(file: &Path) -> bool {
    match read_generated_file(file) {
        Ok(text) => !text.is_empty() && !is_generated(file, &text),
        Err(_) => file.exists(),
    }
}

/// Fails with [`ForeignFile`] unless Whitewater may replace this path in a report folder.
pub(crate) fn require_own(file: &Path) -> io::Result<()> {
    if is_foreign(file) { Err(ForeignFile::error(file)) } else { Ok(()) }
}

/// These marks are in the files of every release, and near their start, so a truncated file has them too.
fn is_generated(file: &Path, text: &str) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let compact = || String::from_iter(text.split_whitespace().take(64));
    match &*name {
        "summary.json" | "progress" => text.contains("\"whitewater/campaign\""),
        "zoo.json" => text.contains("\"whitewater/zoo\""),
        "summary.md" => text.starts_with("## whitewater: "),
        "zoo.md" => text.starts_with("# The bug zoo"),
        "junit.xml" => text.contains("<testsuites name=\"whitewater\""),
        "env.json" => compact().contains("\"threads\":") && compact().contains("\"elapsed_ms\":"),
        // A run that hung, or that differs each time, has no failure to record.
        _ if name.starts_with("hung-") || name.starts_with("regression-") => {
            is_capsule(text) || text.contains("\"seed\":")
        }
        _ => is_capsule(text),
    }
}

fn is_capsule(text: &str) -> bool {
    text.contains("\"found\":") && text.contains("\"property\":") || capsule_kind(text).is_some()
}

/// Refuses a file that the user has named for a result, if it is something that they maintain. A result can be any
/// text, so other files are replaced as they ask.
pub(crate) fn refuse_to_overwrite(file: &Path) -> Result<(), CliError> {
    match describe_precious(file) {
        None => Ok(()),
        Some(what) => Err(CliError::usage(format!("refusing to overwrite {}: it is {what}", file.display()))
            .with_help("name another file")),
    }
}

fn describe_precious(file: &Path) -> Option<&'static str> {
    // A link's own name says nothing about the file that would be replaced.
    let file = file.canonicalize().ok()?;
    fs::metadata(&file).ok().filter(|metadata| metadata.is_file() && metadata.len() > 0)?;
    let extension = file.extension().unwrap_or_default().to_string_lossy();
    let mut start = Vec::new();
    File::open(&file).and_then(|input| input.take(1_024).read_to_end(&mut start)).ok()?;
    // Parsing an exported trace would take several times as long as writing it again.
    let is_trace = [events::JSON_START, chrome::START]
        .iter()
        .any(|trace_start| start.starts_with(trace_start.as_bytes()));
    let text = if is_trace { String::new() } else { read_generated_file(&file).unwrap_or_default() };
    let has_field =
        |name| top_level_fields(&text).is_ok_and(|all| all.iter().any(|field| field.name == name));
    let has_settings = || text.lines().any(|line| line.contains('=') && !line.starts_with('#'));
    if extension == "toml" || has_settings() && Project::read(&file, &[]).is_ok() {
        Some("a project file")
    } else if file.ends_with(BASELINE_FILE_NAME)
        || has_field("systems") && text.contains("\"whitewater/baseline\"")
    {
        Some("a baseline")
    } else if capsule_kind(&text).is_some() {
        Some("a capsule")
    } else if has_field("version") && is_scenario(&text) && describe_non_scenario(&text).is_none() {
        Some(if has_field("found") { "a capsule" } else { "a scenario" })
    } else if SOURCE_EXTENSIONS.contains(&&*extension) || start.starts_with(b"#!") {
        Some("source code")
    } else if ["yml", "yaml"].contains(&&*extension) || is_foreign_document(&text) {
        Some("a document that Whitewater did not write")
    } else {
        // PowerShell saves a result as UTF-16, whose zeros disappear when it is decoded.
        (start.contains(&0) && (text.is_empty() || text.contains('\0'))).then_some("not text")
    }
}

/// Returns true for Markdown with a title, or one JSON object, unless it is a result.
fn is_foreign_document(text: &str) -> bool {
    const RESULT_MARKS: [&str; 4] =
        ["\"whitewater/", "\"traceEvents\"", "\"Whitewater scenario\"", "\"AnyLine\""];
    const RESULT_TITLES: [&str; 5] = [
        "The bug zoo",
        "Scenario reference",
        "The line protocol",
        "The state machine protocol",
        "The log store protocol",
    ];
    if let Some(title) = text.strip_prefix("# ") {
        return !RESULT_TITLES.iter().any(|own| title.starts_with(own));
    }
    top_level_fields(text).is_ok_and(|fields| !fields.is_empty())
        && !RESULT_MARKS.iter().any(|mark| text.contains(mark))
}
