//! Measures the identity of the system under test: checksums of its files, and digests of reference runs.

use crate::args::Common;
use crate::campaign::retry::rerun::rerun;
use crate::command_line;
use crc32fast::Hasher;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{How, Job};
use whitewater_campaign::shard::Shard;
use whitewater_report::identity::Identity;
use whitewater_report::subject::Subject;
use whitewater_scenario::chance::mix;
use whitewater_sim::run::Settings;

/// The number of reference runs, divided among the scenarios. Each scenario has at least one.
const REFERENCE_RUNS: u64 = 32;

/// A reference run ends after this many events, because every shard repeats it.
const REFERENCE_EVENTS: u64 = 4_000;

/// Extensions of source files that usually load their neighbours.
const SCRIPTS: [&str; 9] = ["py", "js", "mjs", "ts", "rb", "sh", "lua", "pl", "go"];

/// Folders that hold installed or built files.
const GENERATED: [&str; 4] = ["target", "node_modules", "venv", "__pycache__"];

/// The largest number of neighbours of a script that get a checksum, and of folders that are searched.
const MAX_NEIGHBOURS: usize = 256;

/// The identity of a campaign without its reference runs.
pub(crate) fn of_files(subjects: &[Subject], common: &Common) -> Identity {
    let folder = common.program_folder.clone().unwrap_or_default();
    let words = common.program.as_deref().and_then(command_line::split).unwrap_or_default();
    let named = words.into_iter().map(|word| folder.join(word));
    let name = |file: &Path| file.strip_prefix(&folder).unwrap_or(file).display().to_string();
    let files =
        named.filter(|file| file.is_file()).flat_map(|file| neighbours(&file).into_iter().chain([file]));
    let files: BTreeMap<String, u32> =
        files.filter_map(|file| Some((name(&file), checksum(&file)?))).collect();
    Identity::new(subjects, std::env::current_exe().ok().and_then(|file| checksum(&file)), files)
}

/// The files in the same language in and below the folder of a script, nearest first.
fn neighbours(script: &Path) -> Vec<PathBuf> {
    if !SCRIPTS.iter().any(|known| script.extension().is_some_and(|extension| extension == *known)) {
        return Vec::new();
    }
    let (mut folders, mut files) = (VecDeque::from([script.with_file_name("")]), Vec::new());
    for _ in 0..MAX_NEIGHBOURS {
        let Some(folder) = folders.pop_front() else { break };
        let entries = fs::read_dir(folder.join(".")).into_iter().flatten().flatten();
        for name in entries.map(|entry| entry.file_name()).collect::<BTreeSet<_>>() {
            let (path, name) = (folder.join(&name), name.to_string_lossy());
            if path.extension() == script.extension() && path.is_file() {
                files.push(path);
            } else if path.is_dir() && !name.starts_with('.') && !GENERATED.contains(&name.as_ref()) {
                folders.push_back(path);
            }
        }
    }
    files.truncate(MAX_NEIGHBOURS);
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
pub(crate) fn behaviour(jobs: &[Job], how: How, stop: &AtomicBool) -> Option<u64> {
    let first_seeds = |job: &Job| {
        let count = REFERENCE_RUNS.div_ceil(jobs.len() as u64);
        let seeds = Shard::WHOLE.seed(job.seeds, count - 1).and_then(|last| job.seeds.up_to(last));
        Job { seeds: seeds.unwrap_or(job.seeds), ..job.clone() }
    };
    let how = How { settings: Settings { max_events: REFERENCE_EVENTS, ..how.settings }, ..how };
    let runs = rerun(&jobs.iter().map(first_seeds).collect::<Vec<_>>(), how, stop);
    let finished = !stop.load(Ordering::Relaxed) && runs.iter().all(|run| !run.hung);
    finished.then(|| {
        runs.iter().flat_map(|run| [run.summary.digest, run.summary.held, run.summary.violated]).fold(0, mix)
    })
}
