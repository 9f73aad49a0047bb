//! Builds a Go test with this executable's client, which the user's module therefore need not contain.

use crate::error::CliError;
use crate::files::read;
use crate::output::write_error;
use crate::project::TestedPart;
use crate::project::test_id::go_test_functions;
use std::path::{Path, absolute};
use std::process::{Command, Stdio};
use std::{env, fs, io};
use whitewater_clients::GO_PARTS;
use whitewater_components::STORE;

/// What each call of the client prints if `WHITEWATER_ANNOUNCE` is set.
const ANNOUNCEMENT: &str = "serving Whitewater";

pub(super) struct GoTest<'a> {
    pub(super) file: &'a Path,
    /// May be omitted if the file has only one test function.
    pub(super) function: Option<&'a str>,
    pub(super) part: TestedPart,
    pub(super) is_for_debugger: bool,
}

impl GoTest<'_> {
    /// Writes `executable`, and returns the arguments that start the test.
    pub(super) fn build(&self, executable: &Path) -> Result<Vec<String>, CliError> {
        let function = self.select_function()?;
        let failed = |error| write_error("the Go client to a temporary folder", &error);
        let (folder, executable) =
            (tempfile::tempdir().map_err(failed)?, absolute(executable).map_err(failed)?);
        write_client(folder.path()).map_err(failed)?;
        let client = folder.path().join("whitewater");
        // Go links a program again only if the file that it finds is out of date.
        let simbuild = executable.with_added_extension(format!("simbuild{}", env::consts::EXE_SUFFIX));
        let mut command = Command::new("go");
        // The user's settings are for their own module. Without its path, the build is found in Go's cache.
        command.current_dir(&client).envs([
            ("GOFLAGS", "-mod=mod"),
            ("GOWORK", "off"),
            ("GO111MODULE", "on"),
        ]);
        self.run(
            command.args(["build", "-trimpath", "-buildvcs=false", "-o"]).arg(&simbuild).arg("./simbuild"),
        )?;

        let mut command = Command::new(simbuild);
        command
            .current_dir(self.file.with_file_name("."))
            .arg("-client")
            .arg(client)
            .arg("-o")
            .arg(&executable);
        command.arg("-file").arg(self.file.file_name().unwrap_or_default());
        // A store runs on real files and in real time.
        command.args((self.part == TestedPart::Component(&STORE)).then_some("-plain"));
        self.run(command.args(self.is_for_debugger.then_some("-debug")))?;
        let argv = vec![executable.to_string_lossy().into_owned(), format!("-test.run=^{function}$")];
        let output = self.run_without_input(&argv);
        if output.contains("--- SKIP") && !output.contains(ANNOUNCEMENT) {
            return Err(CliError::usage(format!(
                "{function} skips itself, so nothing was tested:\n{}",
                output.trim_end()
            ))
            .with_help("to skip it on some machines, skip TestWhitewater instead"));
        }
        // Whitewater would talk only to the first call, and the others would seem to pass.
        if output.matches(ANNOUNCEMENT).count() > 1 {
            return Err(CliError::usage(format!(
                "{function} in {} calls Whitewater twice",
                self.file.display()
            ))
            .with_help("give each call of Serve or Run a file of its own"));
        }
        Ok(argv)
    }

    /// Runs the test without input, so that each call of the client announces itself and returns.
    fn run_without_input(&self, argv: &[String]) -> String {
        let mut command = Command::new(&argv[0]);
        command
            .args(&argv[1..])
            .args(["-test.timeout=1m", "-test.v"])
            .current_dir(self.file.with_file_name("."));
        command
            .envs(["WHITEWATER_MACHINE", "WHITEWATER_STORE", "WHITEWATER_ANNOUNCE"].map(|name| (name, "1")));
        // The real start reports any error.
        let output = command.output().map(|output| [output.stdout, output.stderr].concat());
        String::from_utf8_lossy(&output.unwrap_or_default()).into_owned()
    }

    fn select_function(&self) -> Result<String, CliError> {
        let (text, file) =
            (read(self.file).map_err(|error| CliError::diagnostics([error]))?, self.file.display());
        let names =
            go_test_functions(&text).filter(|name| self.function.is_none_or(|wanted| wanted == *name));
        match Vec::from_iter(names)[..] {
            [name] => Ok(name.to_owned()),
            [] => {
                Err(CliError::usage(format!("{file} has no function {}", self.function.unwrap_or("Test...")))
                    .with_help("name a test function that calls Serve or Run"))
            }
            [first, ..] => Err(CliError::usage(format!("{file} has several test functions"))
                .with_help(format!("give each a file of its own, or name one: {file}::{first}"))),
        }
    }

    fn run(&self, command: &mut Command) -> Result<(), CliError> {
        let file = self.file.display();
        match command.stdin(Stdio::null()).stdout(io::stderr()).status() {
            Ok(status) if status.success() => Ok(()),
            Ok(_) => Err(CliError::usage(format!("cannot build {file}, so nothing was tested"))),
            Err(error) => Err(CliError::usage(format!(
                "cannot run `{}` to build {file}: {error}",
                command.get_program().display()
            ))
            .with_help("install Go 1.27, and put it on the PATH")),
        }
    }
}

fn write_client(folder: &Path) -> io::Result<()> {
    GO_PARTS.iter().copied().flatten().try_for_each(|(path, text)| {
        let file = folder.join(path);
        fs::create_dir_all(file.with_file_name("")).and_then(|()| fs::write(file, text))
    })
}
