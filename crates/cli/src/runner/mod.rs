//! Tests that belong to the user's own test runner. Wherever a command starts a program, a pytest ID or a Go test
//! file can take its place.

mod go;

use crate::args::{GlobalArgs, TestCommand, TestedPart};
use crate::error::CliError;
use crate::output::write_error;
use crate::project::scaffold::create_gitignore;
use std::path::{Component, Path, PathBuf};
use std::{env, fs};
use whitewater_components::internal::kinds;
use whitewater_host::internal::command_line;

/// The folder for the reports and executables of such tests. It hides itself from Git.
pub(crate) const WORK_DIR: &str = ".whitewater";

/// The parameters of a test can make its name longer than a file system allows.
const MAX_FOLDER_NAME_LEN: usize = 100;

/// `FILE.py::NAME`, `FILE_test.go` or `FILE_test.go::NAME`.
struct TestId<'a> {
    file: &'a Path,
    function: Option<&'a str>,
}

impl<'a> TestId<'a> {
    /// Returns `None` for an ordinary command.
    fn parse(command: &'a str, folder: &Path) -> Option<Self> {
        let (file, function) = command.split_once("::").map_or((command, None), |(a, b)| (a, Some(b)));
        let is_test = file.ends_with("_test.go") || file.ends_with(".py") && function.is_some();
        // A command, such as `go test a_test.go`, can also end in such a file.
        let is_path = !file.contains(' ') || folder.join(file).is_file();
        (is_test && is_path).then_some(Self { file: Path::new(file), function })
    }

    fn name(&self) -> String {
        let current_dir = env::current_dir().unwrap_or_default();
        let stem = self.file.strip_prefix(current_dir).unwrap_or(self.file).with_extension("");
        let parts = stem.components().filter(|part| matches!(part, Component::Normal(_)));
        let parts = parts.map(|part| part.as_os_str().to_str().unwrap_or_default());
        Vec::from_iter(parts.chain(self.function)).join("::")
    }
}

/// If the command runs one test of a runner, confines it to that test's part, and returns the test's report folder.
///
/// # Errors
///
/// Returns an error if the options do not name exactly one thing to test.
pub(crate) fn select_test(global_args: &mut GlobalArgs) -> Result<Option<PathBuf>, CliError> {
    let components = kinds().filter_map(|kind| {
        Some((TestedPart::Component(kind), global_args.component_flags.line(&format!("--{}", kind.key))?))
    });
    let cluster = global_args.program.as_deref().map(|line| (TestedPart::Cluster, line));
    let parts = Vec::from_iter(components.chain(cluster));
    let name_from_id = parts.iter().find_map(|(_, line)| Some(TestId::parse(line, Path::new(""))?.name()));
    let Some(name) = global_args.test_name.clone().or(name_from_id) else { return Ok(None) };
    let [(part, _)] = parts[..] else {
        return Err(CliError::usage(format!(
            "the test {name} needs exactly one of --program, --machine and --store"
        ))
        .with_help("run the command once for each test"));
    };
    let name = folder_name(&name);
    let report_dir = create_work_dir(Path::new(""))?.join(&name);
    (global_args.only_part, global_args.test_name) = (Some(part), Some(name));
    Ok(Some(report_dir))
}

/// Builds each test that takes the place of a command, and records how to start it.
///
/// # Errors
///
/// Returns an error if a test is missing or does not compile.
pub(crate) fn prepare_tests(global_args: &mut GlobalArgs, is_for_debugger: bool) -> Result<(), CliError> {
    let cluster = global_args.program_command().map(|command| (TestedPart::Cluster, command));
    let components = global_args.named_components().into_iter().flat_map(|kind| {
        let commands = global_args.component_commands(kind).into_iter().flatten();
        commands.map(move |command| (TestedPart::Component(kind), command))
    });
    let mut prepared = Vec::new();
    for (part, command) in components.chain(cluster) {
        let folder = command.working_dir.unwrap_or(Path::new(""));
        let Some(id) = TestId::parse(command.line, folder) else { continue };
        let file = folder.join(id.file);
        if !file.is_file() {
            return Err(CliError::usage(format!("the test file {} does not exist", file.display()))
                .with_help(format!(
                    "run this at the root of the module or project, or correct {}",
                    command.source
                )));
        }
        let (argv, working_dir) = if file.extension().is_some_and(|extension| extension == "go") {
            let executable =
                create_work_dir(folder)?.join(folder_name(&id.name()) + ".test" + env::consts::EXE_SUFFIX);
            let test = go::GoTest { file: &file, function: id.function, part, is_for_debugger };
            (test.build(&executable)?, file.with_file_name(""))
        } else {
            (
                Vec::from([&python(), "-m", "whitewater_testing", command.line].map(str::to_owned)),
                folder.to_owned(),
            )
        };
        let line = Vec::from_iter(argv.iter().map(|word| command_line::quote(word))).join(" ");
        prepared.push((command.line.to_owned(), TestCommand { line, working_dir }));
    }
    global_args.test_commands.extend(prepared);
    Ok(())
}

/// The interpreter that runs the test runner, or else the one of the environment that has the wheel.
fn python() -> String {
    let name = if cfg!(windows) { "python.exe" } else { "python3" };
    let sibling = env::current_exe().ok().map(|path| path.with_file_name(name)).filter(|path| path.is_file());
    let sibling = sibling.and_then(|path| path.into_os_string().into_string().ok());
    env::var("WHITEWATER_PYTHON").ok().or(sibling).unwrap_or_else(|| name.to_owned())
}

/// Creates [`WORK_DIR`] in a folder, and returns its path.
pub(crate) fn create_work_dir(folder: &Path) -> Result<PathBuf, CliError> {
    let work_dir = folder.join(WORK_DIR);
    let result = fs::create_dir_all(&work_dir).and_then(|()| create_gitignore(&work_dir, "*\n"));
    result.map_err(|error| write_error(&work_dir.display().to_string(), &error))?;
    Ok(work_dir)
}

/// Turns a test's name into a portable one. If that loses anything, a checksum keeps two tests apart.
fn folder_name(test_name: &str) -> String {
    let name = test_name.replace("::", ".");
    let words = name.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c));
    let mut portable = Vec::from_iter(words).join("-").trim_matches(['.', '-']).to_owned();
    portable.truncate(MAX_FOLDER_NAME_LEN);
    if portable == name && !name.is_empty() {
        return name;
    }
    format!("{portable}-{:08x}", crc32fast::hash(name.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_not_mistaken_for_tests() {
        for (command, name) in [
            ("./store/a_test.go", Some("store.a_test")),
            ("a_test.go::TestB", Some("a_test.TestB")),
            ("tests/test_a.py::A::test_b", Some("tests.test_a.A.test_b")),
            ("./check.py", None),
            ("go test a_test.go", None),
            ("python3 -m pytest -s test_a.py::test_b", None),
        ] {
            assert_eq!(
                TestId::parse(command, Path::new("")).map(|id| folder_name(&id.name())).as_deref(),
                name
            );
        }
    }

    #[test]
    fn every_test_gets_a_folder_of_its_own() {
        let long = "x".repeat(300);
        let names = ["a[b/c]", "a[b c]", "..", "", "../a", &long, &long[1..]].map(folder_name);
        assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), names.len());
        assert!(names.iter().all(|name| name.len() < 128 && !name.contains('/') && !name.starts_with('.')));
    }
}
