//! Measures the identity of the system under test: checksums of its files, and digests of reference runs.

use crate::args::GlobalArgs;
use crate::campaign::retry::rerun::rerun;
use crate::command_line;
use crc32fast::Hasher;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_campaign::shard::Shard;
use whitewater_report::identity::Identity;
use whitewater_report::subject::Subject;
use whitewater_scenario::draws::mix;
use whitewater_sim::run::Settings;

/// The number of reference runs, divided among the scenarios. Each scenario has at least one.
const REFERENCE_RUNS: u64 = 32;

/// A reference run ends after this many events, because every shard repeats it.
const REFERENCE_EVENTS: u64 = 4_000;

/// Extensions of source files that usually import other files near them.
const SCRIPT_EXTENSIONS: [&str; 9] = ["py", "js", "mjs", "ts", "rb", "sh", "lua", "pl", "go"];

/// Folders that hold installed or built files.
const GENERATED_DIRS: [&str; 4] = ["target", "node_modules", "venv", "__pycache__"];

/// The maximum number of sibling files to checksum per script, and of folders to search.
const MAX_SIBLINGS: usize = 256;

/// The identity of a campaign without its reference runs.
pub(crate) fn from_files(subjects: &[Subject], common: &GlobalArgs) -> Identity {
    let folder = common.program_folder.clone().unwrap_or_default();
    let args = common.program.as_deref().and_then(command_line::split).unwrap_or_default();
    let paths = args.into_iter().map(|arg| folder.join(arg));
    let relative_name = |file: &Path| file.strip_prefix(&folder).unwrap_or(file).display().to_string();
    let files =
        paths.filter(|file| file.is_file()).flat_map(|file| sibling_sources(&file).into_iter().chain([file]));
    let files: BTreeMap<String, u32> =
        files.filter_map(|file| Some((relative_name(&file), checksum(&file)?))).collect();
    Identity::new(subjects, std::env::current_exe().ok().and_then(|file| checksum(&file)), files)
}

/// The files in the same language in and below the folder of a script, nearest first.
fn sibling_sources(script: &Path) -> Vec<PathBuf> {
    if !SCRIPT_EXTENSIONS
        .iter()
        .any(|candidate| script.extension().is_some_and(|extension| extension == *candidate))
    {
        return Vec::new();
    }
    let (mut folders, mut files) = (VecDeque::from([script.with_file_name("")]), Vec::new());
    for _ in 0..MAX_SIBLINGS {
        let Some(folder) = folders.pop_front() else { break };
        let entries = fs::read_dir(folder.join(".")).into_iter().flatten().flatten();
        for name in entries.map(|entry| entry.file_name()).collect::<BTreeSet<_>>() {
            let (path, name) = (folder.join(&name), name.to_string_lossy());
            if path.extension() == script.extension() && path.is_file() {
                files.push(path);
            } else if path.is_dir() && !name.starts_with('.') && !GENERATED_DIRS.contains(&name.as_ref()) {
                folders.push_back(path);
            }
        }
    }
    files.truncate(MAX_SIBLINGS);
    files
}

pub(crate) fn checksum(file: &Path) -> Option<u32> {
    let (mut file, mut hasher, mut buffer) = (File::open(file).ok()?, Hasher::new(), vec![0; 1 << 16]);
    while let length @ 1.. = file.read(&mut buffer).ok()? {
        hasher.update(&buffer[..length]);
    }
    Some(hasher.finalize())
}

/// Runs the first seeds of the whole campaign and combines their digests. `None` if they did not finish.
pub(crate) fn behaviour_digest(jobs: &[Job], options: FuzzOptions, stop: &AtomicBool) -> Option<u64> {
    let first_seeds = |job: &Job| {
        let count = REFERENCE_RUNS.div_ceil(jobs.len() as u64);
        let seeds = Shard::WHOLE.seed(job.seeds, count - 1).and_then(|last| job.seeds.up_to(last));
        Job { seeds: seeds.unwrap_or(job.seeds), ..job.clone() }
    };
    let options =
        FuzzOptions { settings: Settings { max_events: REFERENCE_EVENTS, ..options.settings }, ..options };
    let runs = rerun(&jobs.iter().map(first_seeds).collect::<Vec<_>>(), options, stop);
    let finished = !stop.load(Ordering::Relaxed) && runs.iter().all(|run| !run.hung);
    finished.then(|| {
        runs.iter().flat_map(|run| [run.summary.digest, run.summary.held, run.summary.violated]).fold(0, mix)
    })
}
