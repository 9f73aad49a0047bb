//! `new NAME --kit 6.5840`: adds the test to a solution of MIT's lab, and writes a project that runs it.

use super::go_raft::LAB;
use super::{Sources, describe, go, next_step};
use crate::args::NewArgs;
use crate::args::choices::Language;
use crate::commands::new::project::write_files;
use crate::commands::new::write::{creation_error, display, path_argument, print_to_stdout, relative_path};
use crate::error::CliError;
use crate::output::write_error;
use crate::project::FILE_NAME;
use crate::project::scaffold::raft_project_text;
use std::io::ErrorKind;
use std::path::Path;

pub(in crate::commands::new) fn create_lab_project(args: &NewArgs, program: &str) -> Result<(), CliError> {
    let (name, folder) = (&args.name, Path::new(&args.name));
    if folder.is_file() || folder.join(FILE_NAME).symlink_metadata().is_ok() {
        return Err(creation_error(name, &ErrorKind::AlreadyExists.into()));
    }
    let sources = [folder, Path::new(".")].map(|path| Sources::read(path, Some(Language::Go)));
    let mut subjects = sources.iter().flat_map(Sources::subjects).map(|(_, subject)| subject);
    let subject = subjects.find(|subject| subject.library == Some(LAB)).ok_or_else(|| {
        CliError::usage("found no Raft lab in this folder: no package has the type Raft, Make and labrpc")
            .with_help(format!(
                "run this in the course's folder src; for another Raft, run `{program} new .`"
            ))
    })?;
    let addition = go::addition(&subject, program)?;
    let absolute = folder.canonicalize().or_else(|_| Ok(Path::new(".").canonicalize()?.join(name)));
    let test = relative_path(&addition.test.0, &absolute.map_err(|error| write_error(name, &error))?);
    let config = format!("program = {}", serde_json::Value::from(test));
    let mut files = vec![(folder.join(FILE_NAME), raft_project_text(&config))];
    if !addition.test.0.exists() {
        files.push(addition.test.clone());
    }
    write_files(&files, &folder.join(".gitignore"), &[])?;
    let written = Vec::from_iter(files.iter().map(|(path, _)| display(path))).join(" and ");
    print_to_stdout(&format!(
        "found {}\nwrote {written}\n{}, then run:\n  cd {} && {program} test\n",
        describe(&subject),
        next_step(&addition),
        path_argument(name)
    ))
}
