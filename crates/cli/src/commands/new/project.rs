//! `new --language`: writes a project that tests a Raft, a state machine or a log store.

use crate::args::choices::Language;
use crate::args::{NewArgs, parse_scenario_name};
use crate::commands::new::changes::{Change, apply};
use crate::commands::new::write::{creation_error, path_argument, print_to_stdout};
use crate::error::CliError;
use crate::output::write_error;
use crate::project::FILE_NAME;
use crate::project::scaffold::{
    gitignore_addition, machine_project_text, raft_project_text, store_project_text,
};
use crate::source::dependency_source;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use whitewater_clients as clients;
use whitewater_systems::{go_files, program};

/// The values of `--kit` for a state machine and for a log store.
const MACHINE_KIT: &str = "machine";
const STORE_KIT: &str = "store";

const GO_LAUNCHER_FILE: &str = "whitewater_test.go";

/// The files and settings of a project created by `new --language`.
struct ProjectTemplate {
    files: &'static [&'static [(&'static str, &'static str)]],
    /// The lines of the project file that build and start the program.
    project_config: &'static str,
    /// The `.gitignore` entries for generated files.
    gitignore_lines: &'static [&'static str],
    /// Tells the user what to do next. Printed after the project is created.
    next_step_hint: &'static str,
}

const PYTHON_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[program::PYTHON],
    project_config: "program = \"python3 raft.py\"",
    gitignore_lines: &["__pycache__/"],
    next_step_hint: "to run it",
};

const GO_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[go_files::STARTER, go_files::CLIENT],
    project_config: "program = \"./raft-sim\"\nbuild = \"go run whitewater/simbuild -o raft-sim .\"",
    gitignore_lines: &["/raft-sim"],
    next_step_hint: "to run it with Go 1.27",
};

const HASHICORP_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[go_files::HASHICORP, go_files::CLIENT],
    project_config: go_files::HASHICORP_PROJECT,
    gitignore_lines: &["/raft-sim"],
    next_step_hint: "choose the library's version in go.mod, then run it with Go 1.27",
};

// A JVM lives for one campaign, which is usually too short for its optimizing compiler to pay off.
const JAVA_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[clients::JAVA_STARTER, clients::JAVA_SHARED, clients::JAVA_CLIENT],
    project_config: "program = \"java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp classes Raft\"\n\
              build = \"javac -sourcepath . -d classes Raft.java\"",
    gitignore_lines: &["/classes"],
    next_step_hint: "to run it with JDK 25",
};

const JAVA_MACHINE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[clients::JAVA_MACHINE_STARTER, clients::JAVA_SHARED, clients::JAVA_MACHINE_CLIENT],
    project_config: "machine = \"java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp classes BankCheck\"\n\
              build = \"javac -sourcepath . -d classes Bank.java BankCheck.java\"",
    ..JAVA_TEMPLATE
};

const PYTHON_MACHINE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[clients::PYTHON_MACHINE_STARTER, clients::PYTHON_MACHINE_CLIENT, clients::PYTHON_TESTING],
    project_config: "machine = \"python3 machine_check.py\"",
    gitignore_lines: &["__pycache__/"],
    next_step_hint: "to run it",
};

// Both Go kits have both clients, so that one copy of the folder `whitewater` serves a whole service.
const GO_MACHINE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[
        clients::GO_MACHINE_STARTER,
        &[(GO_LAUNCHER_FILE, clients::GO_LAUNCHER)],
        go_files::CLIENT,
        clients::GO_MACHINE_CLIENT,
        clients::GO_MACHINE_HASHICORP,
        clients::GO_STORE_CLIENT,
        clients::GO_STORE_HASHICORP,
    ],
    project_config: clients::GO_MACHINE_PROJECT,
    gitignore_lines: &["/machine.test", "/.gopath"],
    next_step_hint: "to run it with Go 1.27",
};

const RUST_MACHINE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[&[
        ("Cargo.toml", include_str!("../../../templates/machine-manifest.toml")),
        ("src/main.rs", include_str!("../../../templates/machine.rs")),
    ]],
    project_config: "build = \"cargo build\"\nmachine = \"cargo run --quiet\"",
    gitignore_lines: &["/target"],
    next_step_hint: "to run it",
};

const PYTHON_STORE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[clients::PYTHON_STORE_STARTER, clients::PYTHON_STORE_CLIENT, clients::PYTHON_TESTING],
    project_config: "store = \"python3 store_check.py\"",
    ..PYTHON_MACHINE_TEMPLATE
};

const GO_STORE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[
        clients::GO_STORE_STARTER,
        &[(GO_LAUNCHER_FILE, clients::GO_LAUNCHER)],
        go_files::CLIENT,
        clients::GO_MACHINE_CLIENT,
        clients::GO_MACHINE_HASHICORP,
        clients::GO_STORE_CLIENT,
        clients::GO_STORE_HASHICORP,
    ],
    project_config: clients::GO_STORE_PROJECT,
    gitignore_lines: &["/store.test"],
    next_step_hint: "to run it",
};

const RUST_STORE_TEMPLATE: ProjectTemplate = ProjectTemplate {
    files: &[&[
        ("Cargo.toml", include_str!("../../../templates/store-manifest.toml")),
        ("src/main.rs", include_str!("../../../templates/store.rs")),
    ]],
    project_config: "build = \"cargo build\"\nstore = \"cargo run --quiet\"",
    ..RUST_MACHINE_TEMPLATE
};

fn select_template(
    language: Language,
    kit: Option<&str>,
    program: &str,
) -> Result<ProjectTemplate, CliError> {
    match (language, kit) {
        (Language::Python, None) => Ok(PYTHON_TEMPLATE),
        (Language::Go, None) => Ok(GO_TEMPLATE),
        (Language::Java, None) => Ok(JAVA_TEMPLATE),
        (Language::Java, Some(MACHINE_KIT)) => Ok(JAVA_MACHINE_TEMPLATE),
        (Language::Java, Some(kit @ STORE_KIT)) => {
            let help = format!("omit --kit to test a Raft, or implement `{program} schema {kit}` yourself");
            Err(CliError::usage(format!("`--kit {kit}` supports Python, Go and Rust, but not Java"))
                .with_help(help))
        }
        (Language::Rust, None) => unreachable!("`rust_crate` writes the crate for a Raft in Rust"),
        (Language::Python, Some(MACHINE_KIT)) => Ok(PYTHON_MACHINE_TEMPLATE),
        (Language::Go, Some(MACHINE_KIT)) => Ok(GO_MACHINE_TEMPLATE),
        (Language::Rust, Some(MACHINE_KIT)) => Ok(RUST_MACHINE_TEMPLATE),
        (Language::Python, Some(STORE_KIT)) => Ok(PYTHON_STORE_TEMPLATE),
        (Language::Go, Some(STORE_KIT)) => Ok(GO_STORE_TEMPLATE),
        (Language::Rust, Some(STORE_KIT)) => Ok(RUST_STORE_TEMPLATE),
        (Language::Go, Some(_)) => Ok(HASHICORP_TEMPLATE),
        (Language::Python | Language::Java | Language::Rust, Some(kit)) => {
            Err(CliError::usage(format!("the kit for {kit} is written in Go; pass --language go")))
        }
    }
}

/// Fills in the package name and the source of Whitewater in a Cargo manifest.
fn complete_manifest(text: &str, name: &str, kit: &str, source: &str) -> String {
    // Cargo does not allow a package name to start with a digit, or to be a path.
    let is_valid = name.starts_with(|c: char| c.is_ascii_lowercase()) && parse_scenario_name(name).is_ok();
    text.replace(&format!("my-{kit}"), if is_valid { name } else { kit }).replace("SOURCE", source)
}

/// Lets `go test` run the test of a new project, which has its own copy of the client.
fn complete_launcher(text: &str, kit: &str) -> String {
    let package = if kit == MACHINE_KIT { "store" } else { "wal" };
    text.replacen("launcher", package, 1).replacen("whitewater_*_test.go", &format!("{kit}_test.go"), 1)
}

/// Creates a project from a language template. An existing folder is accepted only if it contains
/// none of the files and subfolders to be created.
pub(super) fn create_project(args: &NewArgs, language: Language, program: &str) -> Result<(), CliError> {
    let template = select_template(language, args.kit.as_deref().filter(|kit| *kit != "raft"), program)?;
    let (name, kit, files) = (&args.name, args.kit.as_deref().unwrap_or_default(), template.files.concat());
    let source =
        if language == Language::Rust { dependency_source(&args.dependency, kit)? } else { String::new() };
    let folder = Path::new(name);
    let mut top_level_names: Vec<&str> =
        files.iter().filter_map(|(file, _)| file.split('/').next()).chain([FILE_NAME]).collect();
    top_level_names.dedup();
    let exists = |path: &Path| path.symlink_metadata().is_ok();
    if exists(folder) && !folder.is_dir() || top_level_names.iter().any(|file| exists(&folder.join(file))) {
        return Err(creation_error(name, &ErrorKind::AlreadyExists.into()));
    }
    let mut files = Vec::from_iter(files.iter().map(|&(file, text)| {
        let text = match file {
            "Cargo.toml" => complete_manifest(text, name, kit, &source),
            GO_LAUNCHER_FILE => complete_launcher(text, kit),
            _ => text.to_owned(),
        };
        (folder.join(file), text)
    }));
    // On Windows, neither Python's installer nor a virtual environment provides `python3`.
    let config =
        template.project_config.replace("python3 ", if cfg!(windows) { "python " } else { "python3 " });
    let (project_text, commands) = match kit {
        MACHINE_KIT => (machine_project_text(&config), format!("{program} test")),
        STORE_KIT => (store_project_text(&config), format!("{program} test")),
        _ => (
            raft_project_text(&config),
            format!(
                "{program} run election/first-leader   # the first goal\n  {program} test                        # everything"
            ),
        ),
    };
    files.push((folder.join(FILE_NAME), project_text));
    write_files(&files, &folder.join(".gitignore"), template.gitignore_lines)?;
    let (names, hint) = (top_level_names.join(", "), template.next_step_hint);
    let folder = path_argument(name);
    print_to_stdout(&format!(
        "wrote {names} and .gitignore in {name}; {hint}:\n  cd {folder}\n  {commands}\n"
    ))
}

pub(super) fn write_files(
    files: &[(PathBuf, String)],
    gitignore: &Path,
    patterns: &[&str],
) -> Result<(), CliError> {
    let mut changes = Vec::from_iter(files.iter().map(|(path, text)| Change::Create(path, text.as_bytes())));
    let old_text = gitignore.exists().then(|| fs::read(gitignore)).transpose();
    let old_text = old_text.map_err(|error| write_error(&gitignore.display().to_string(), &error))?;
    let mut text = old_text.clone().unwrap_or_default();
    text.extend(gitignore_addition(&text, patterns).bytes());
    match old_text {
        None => changes.push(Change::Create(gitignore, &text)),
        Some(old_text) if old_text != text => changes.push(Change::Edit(gitignore, &text)),
        Some(_) => {}
    }
    apply(&changes)
}
