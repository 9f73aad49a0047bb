//! One generated file in a folder of its own, and the commands that are run there.

use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::GzDecoder;
use serde_json::Value;
use std::fmt::Display;
use std::fs;
use std::io::{BufRead, BufReader};
use std::ops::Deref;
use std::process::Command;
use tempfile::TempDir;

/// What a command printed, and how it ended.
#[derive(Debug, Default)]
pub(super) struct Output {
    pub(super) exit: i32,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Output {
    /// The JSON document, or null if there is none.
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_default()
    }

    /// The header of a run's page.
    pub(super) fn page_header(&self) -> Value {
        let data = self.stdout.split(r#"id="data">"#).nth(1).and_then(|rest| rest.split('<').next());
        let bytes = BASE64_STANDARD.decode(data.unwrap_or_default()).expect("the data is base64");
        let line = BufReader::new(GzDecoder::new(&bytes[..])).lines().next().and_then(Result::ok);
        serde_json::from_str(&line.unwrap_or_default()).unwrap_or_default()
    }
}

pub(super) struct Case {
    pub(super) file: Value,
    folder: Folder,
    pub(super) seed: u64,
    /// The option for four seeds, from `seed` on.
    pub(super) seeds: String,
    /// The result of `run` for these seeds, in JSON.
    pub(super) campaign: Output,
}

impl Case {
    pub(super) fn new(file: Value) -> Self {
        let seed = file["seed"].as_u64().expect("every file has a seed");
        let folder = Folder::new();
        let seeds = format!("--seeds {seed}..{}", seed + 3);
        let mut case = Self { file, folder, seed, seeds, campaign: Output::default() };
        case.write("a.json", &case.file);
        case.campaign = case.whitewater(&format!("run a.json {} --format json", case.seeds));
        case
    }
}

impl Deref for Case {
    type Target = Folder;

    fn deref(&self) -> &Folder {
        &self.folder
    }
}

pub(super) struct Folder(TempDir);

impl Folder {
    pub(super) fn new() -> Self {
        Self(TempDir::new().expect("a folder can be made"))
    }

    pub(super) fn write(&self, name: &str, content: impl Display) {
        fs::write(self.0.path().join(name), content.to_string()).expect("the folder can be written");
    }

    /// The paths of the files in a subfolder, which need not exist.
    pub(super) fn files_in(&self, subfolder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.0.path().join(subfolder)).into_iter().flatten().flatten();
        let mut names =
            Vec::from_iter(entries.map(|entry| format!("{subfolder}/{}", entry.file_name().display())));
        names.sort();
        names
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap_or_default()
    }

    pub(super) fn whitewater(&self, arguments: &str) -> Output {
        self.run(
            &std::env::var("WHITEWATER").unwrap_or(env!("CARGO_BIN_EXE_whitewater").to_owned()),
            arguments,
        )
    }

    pub(super) fn run(&self, program: &str, arguments: &str) -> Output {
        let mut command = Command::new(program);
        command.args(shlex::split(arguments).expect("the quotes match")).current_dir(self.0.path());
        let output = command
            .env_remove("GITHUB_ACTIONS")
            .env_remove("GITHUB_STEP_SUMMARY")
            .output()
            .expect("the command starts");
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("it is text"));
        Output { exit: output.status.code().unwrap_or(-1), stdout, stderr }
    }
}
