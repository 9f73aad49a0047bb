//! Fingerprints the system under test, so that checkpoints and shards can be matched to it. The
//! fingerprint consists of file checksums and the digests of a few short reference runs.

use crate::args::GlobalArgs;
use crate::campaign::retry::rerun::rerun;
use crc32fast::Hasher;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_campaign::shard::Shard;
use whitewater_components::kinds;
use whitewater_host::command_line;
use whitewater_report::identity::Identity;
use whitewater_report::subject::Subject;
use whitewater_scenario::draws::mix;
use whitewater_sim::run::Settings;

/// The number of reference runs (short runs whose digests fingerprint the system under test). They
/// are divided among the scenarios, with at least one per scenario.
const REFERENCE_RUN_COUNT: u64 = 32;

/// The event limit of a run that fingerprints the system under test. It is low because every shard
/// repeats these runs.
const MAX_REFERENCE_RUN_EVENTS: u64 = 4_000;

/// The file extensions of scripts. A script may import other source files near it, so those files
/// are checksummed too.
const SCRIPT_EXTENSIONS: [&str; 9] = ["py", "js", "mjs", "ts", "rb", "sh", "lua", "pl", "go"];

/// The flags of `java` that name folders of classes, and archives.
const CLASS_PATH_FLAGS: [&str; 3] = ["-cp", "-classpath", "--class-path"];

/// The folders of installed or built files, which the search for a script's source files skips.
const GENERATED_DIRS: [&str; 4] = ["target", "node_modules", "venv", "__pycache__"];

/// The maximum number of sibling files to checksum per script, and of folders to search.
const MAX_SIBLING_FILES: usize = 256;

/// Identifies the system under test by checksums of this executable and of the external programs'
/// files. No simulation is run.
pub(crate) fn from_files(scenarios: &[Subject], global_args: &GlobalArgs) -> Identity {
    let component_commands = kinds().flat_map(|kind| global_args.component_commands(kind)).flatten();
    let commands = global_args
        .program_command()
        .into_iter()
        .chain(global_args.old_program_command())
        .chain(component_commands);
    let files = commands
        .flat_map(|command| command_checksums(command.line, command.working_dir.unwrap_or(Path::new(""))))
        .collect();
    Identity::new(scenarios, std::env::current_exe().ok().and_then(|file| file_checksum(&file)), files)
}

/// The checksums of the files that a command names, by their paths from its working directory.
fn command_checksums(line: &str, folder: &Path) -> BTreeMap<String, u32> {
    let args = command_line::split(line).unwrap_or_default();
    let class_paths = args.windows(2).filter(|pair| CLASS_PATH_FLAGS.contains(&pair[0].as_str()));
    let class_paths =
        class_paths.flat_map(|pair| std::env::split_paths(&pair[1])).map(|path| folder.join(path));
    let class_files =
        class_paths.flat_map(|path| files_below(&path, Some("class".as_ref())).into_iter().chain([path]));
    // The ID of a test starts with its file.
    let paths = args.iter().map(|arg| folder.join(arg.split("::").next().unwrap_or(arg))).chain(class_files);
    let relative_name = |file: &Path| file.strip_prefix(folder).unwrap_or(file).display().to_string();
    let files = paths
        .filter(|file| file.is_file())
        .flat_map(|file| sibling_source_files(&file, folder).into_iter().chain([file]));
    files.filter_map(|file| Some((relative_name(&file), file_checksum(&file)?))).collect()
}

/// The files in the same language in and below the folder of a script, and in and below `src` of the working directory.
fn sibling_source_files(script: &Path, working_dir: &Path) -> Vec<PathBuf> {
    if !SCRIPT_EXTENSIONS
        .iter()
        .any(|candidate| script.extension().is_some_and(|extension| extension == *candidate))
    {
        return Vec::new();
    }
    [script.with_file_name(""), working_dir.join("src")]
        .iter()
        .flat_map(|root| files_below(root, script.extension()))
        .collect()
}

/// The files with this extension in and below a folder, nearest first.
fn files_below(root: &Path, extension: Option<&OsStr>) -> Vec<PathBuf> {
    let (mut folders, mut files) = (VecDeque::from([root.to_owned()]), Vec::new());
    for _ in 0..MAX_SIBLING_FILES {
        let Some(folder) = folders.pop_front() else { break };
        let dir_entries = fs::read_dir(folder.join(".")).into_iter().flatten().flatten();
        for name in dir_entries.map(|dir_entry| dir_entry.file_name()).collect::<BTreeSet<_>>() {
            let (path, name) = (folder.join(&name), name.to_string_lossy());
            if path.extension() == extension && path.is_file() {
                files.push(path);
            } else if path.is_dir() && !name.starts_with('.') && !GENERATED_DIRS.contains(&name.as_ref()) {
                folders.push_back(path);
            }
        }
    }
    files.truncate(MAX_SIBLING_FILES);
    files
}

pub(crate) fn file_checksum(file: &Path) -> Option<u32> {
    let (mut file, mut hasher, mut buffer) = (File::open(file).ok()?, Hasher::new(), vec![0; 1 << 16]);
    while let length @ 1.. = file.read(&mut buffer).ok()? {
        hasher.update(&buffer[..length]);
    }
    Some(hasher.finalize())
}

/// Runs the first few seeds of every job, ignoring sharding, and combines the digests of those
/// runs. Returns `None` if a run hung or was interrupted.
pub(crate) fn reference_runs_digest(
    jobs: &[Job],
    options: FuzzOptions,
    stop_flag: &AtomicBool,
) -> Option<u64> {
    let limit_to_first_seeds = |job: &Job| {
        let count = REFERENCE_RUN_COUNT.div_ceil(jobs.len() as u64);
        let seeds = Shard::WHOLE.seed(job.seeds, count - 1).and_then(|last| job.seeds.up_to(last));
        Job { seeds: seeds.unwrap_or(job.seeds), ..job.clone() }
    };
    let options = FuzzOptions {
        settings: Settings { max_events: MAX_REFERENCE_RUN_EVENTS, ..options.settings },
        ..options
    };
    let runs = rerun(&jobs.iter().map(limit_to_first_seeds).collect::<Vec<_>>(), options, stop_flag);
    let all_finished = !stop_flag.load(Ordering::Relaxed) && runs.iter().all(|run| !run.has_hung_run);
    all_finished.then(|| {
        runs.iter().flat_map(|run| [run.summary.digest, run.summary.held, run.summary.violated]).fold(0, mix)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn class_path_contributes_its_classes_and_archives() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir_all(folder.path().join("classes/a")).unwrap();
        for name in ["classes/a/B.class", "classes/notes.txt", "raft.jar"] {
            fs::write(folder.path().join(name), name).unwrap();
        }
        let class_path = std::env::join_paths(["classes", "raft.jar"]).unwrap();
        let checksums = command_checksums(&format!("java -cp {} a.B", class_path.display()), folder.path());
        assert_eq!(
            Vec::from_iter(checksums.keys().map(Path::new)),
            ["classes/a/B.class", "raft.jar"].map(Path::new)
        );
    }
}
