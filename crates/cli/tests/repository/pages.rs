//! Tests that the documentation is accurate: its links resolve, and its sample commands print the
//! output that it shows.

mod generated;
mod links;
mod samples;
mod structure;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use crate::REPO_ROOT;

const MANUAL_DIR: &str = "crates/whitewater/docs";

/// The only page of the manual that is outside `MANUAL_DIR`. The clients crate embeds this page,
/// and a Cargo package can embed only its own files.
const PROTOCOL_PAGE: &str = "crates/clients/protocol.md";

/// Reads a file, given its path from the root of the repository.
fn read_page(name: &str) -> String {
    fs::read_to_string(Path::new(REPO_ROOT).join(name)).unwrap().replace("\r\n", "\n")
}

/// Every Markdown file in the repository, except build and campaign output.
fn markdown_files() -> Vec<String> {
    let (mut pages, mut folders) = (Vec::new(), vec![String::new()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(Path::new(REPO_ROOT).join(&folder)).unwrap().map(Result::unwrap) {
            let name = entry.file_name().to_string_lossy().into_owned();
            if entry.file_type().unwrap().is_dir() {
                if ![".git", "target", "node_modules", "latest"].contains(&name.as_str()) {
                    folders.push(format!("{folder}{name}/"));
                }
            } else if entry.path().extension().is_some_and(|extension| extension == "md") {
                pages.push(format!("{folder}{name}"));
            }
        }
    }
    pages.sort();
    pages
}

fn manual_pages() -> impl Iterator<Item = String> {
    markdown_files().into_iter().filter(|name| name.starts_with(MANUAL_DIR) || name == PROTOCOL_PAGE)
}

/// Returns the contents of the fenced code blocks in `text` that are tagged with `language`.
fn code_blocks<'a>(text: &'a str, language: &str) -> Vec<&'a str> {
    let fence = format!("```{language}\n");
    text.split(&fence).skip(1).filter_map(|rest| rest.split("```").next()).collect()
}

fn empty_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pages").join(name.replace('/', "-"));
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

fn run_whitewater(folder: &Path, arguments: &str) -> Output {
    let mut command = assert_cmd::Command::new(env!("CARGO_BIN_EXE_whitewater"));
    for env_var in ["GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "CLICOLOR_FORCE", "COLUMNS"] {
        command.env_remove(env_var);
    }
    command.current_dir(folder).args(shlex::split(arguments).unwrap()).output().unwrap()
}

#[test]
fn readme_shows_install_run_and_test_commands_on_its_first_screen() {
    let text = read_page("README.md");
    for required_command in ["cargo install --locked", "whitewater fuzz", "make run", "make test"] {
        assert!(
            text.lines().take(24).any(|line| line.contains(required_command)),
            "{required_command} is not on the first screen"
        );
    }
}

#[test]
fn readme_demo_is_unabridged_and_fits_80x24() {
    let text = read_page("README.md");
    let demo_block = code_blocks(&text, "console").into_iter().find(|block| block.contains("--bug")).unwrap();
    assert!((2..=24).contains(&demo_block.lines().count()), "{demo_block}");
    assert!(
        demo_block.lines().all(|line| line.chars().count() <= 80 && line.trim() != "..."),
        "{demo_block}"
    );
}

#[test]
fn the_first_example_of_the_scenario_guide_passes() {
    let folder = empty_folder("scenario");
    let text = read_page(&format!("{MANUAL_DIR}/scenarios.md"));
    fs::write(folder.join("example.json"), code_blocks(&text, "json")[0]).unwrap();
    let output = run_whitewater(&folder, "run example.json");
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn external_program_protocol_documentation_is_up_to_date() {
    let output = run_whitewater(&empty_folder("protocol"), "schema program --format markdown");
    let printed = String::from_utf8(output.stdout).unwrap().replace("\r\n", "\n");
    assert_eq!(printed, read_page(PROTOCOL_PAGE));
}

#[test]
fn the_source_paths_in_the_architecture_page_exist() {
    let text = read_page(".github/CONTRIBUTING.md");
    let crates_dir = Path::new(REPO_ROOT).join("crates");
    let is_crate_path = |code_span: &&str| {
        code_span.split_once('/').is_some_and(|(name, _)| crates_dir.join(name).join("Cargo.toml").is_file())
    };
    let (existing_paths, missing_paths): (Vec<&str>, Vec<&str>) = text
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(is_crate_path)
        .partition(|path| crates_dir.join(path).exists());
    assert!(
        existing_paths.len() > 20 && missing_paths.is_empty(),
        "found {} paths, but not {missing_paths:?}",
        existing_paths.len()
    );
}
