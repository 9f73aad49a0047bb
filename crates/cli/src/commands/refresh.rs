//! `refresh`: replaces the clients that were copied into a project with those of this executable.

use crate::args::{GlobalArgs, RefreshArgs};
use crate::atomic_file::{check_writable, write};
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::{Output, print_error, write_error};
use crate::project::clients::{CopiedClient, FileState, current_text, find_copied_clients};
use std::iter::once;
use std::path::{Path, PathBuf};
use std::{fs, io};
use whitewater_report::format::{pluralize, printable};

/// Runs the `whitewater refresh` subcommand.
pub(crate) fn refresh(args: &RefreshArgs, global_args: &GlobalArgs, program: &str) -> Result<Exit, CliError> {
    let folder = global_args.project.as_ref().map_or(Path::new(""), |project| &project.folder);
    let clients = find_copied_clients(folder, usize::MAX);
    let (mut output, mut exit) = (Output::open(None, global_args.color)?, Exit::Held);
    let mut print_line = |line: &str| output.write_text(&format!("{}\n", printable(line)));
    if clients.is_empty() {
        print_line("no copied client was found below this project; links are not followed");
    }
    for client in &clients {
        match client.unknown_files() {
            _ if client.is_vendored_by_go() => {
                if client.files_in_state(FileState::Outdated).next().is_some() {
                    print_line(&format!("to refresh {}, run `go mod vendor`", client.label()));
                }
            }
            // The files of a client depend on each other, so replacing only the others could break the build.
            Some(files) if !args.force => {
                let message =
                    format!("{} was not refreshed: {files} was edited, or is newer", client.label());
                let help =
                    format!("`{program} refresh --force` replaces it, and keeps your version as *.orig");
                exit = print_error(CliError::usage(printable(&message)).with_help(help));
            }
            Some(_) | None => refresh_client(client, &mut print_line)?,
        }
    }
    output.finish_with_exit(exit)
}

fn refresh_client(client: &CopiedClient, print_line: &mut impl FnMut(&str)) -> Result<(), CliError> {
    let failed = |file: &Path, error| write_error(&file.display().to_string(), &error);
    // New files come first: after an interruption, the outdated ones still show that the client needs a refresh.
    let new_paths = client.missing_files().map(|(path, _)| path);
    // A link in place of a file is not a copy.
    let new_paths = new_paths.filter(|path| !is_behind_link(&client.folder, path));
    let old_paths =
        client.files_in_state(FileState::Unknown).chain(client.files_in_state(FileState::Outdated));
    let paths = Vec::from_iter(new_paths.chain(old_paths));
    // Half a refresh would not compile, so find a read-only folder before the first change.
    for file in paths.iter().map(|path| client.folder.join(path)) {
        let is_in_existing_folder = |path: &&Path| {
            path.parent().is_some_and(|folder| folder.as_os_str().is_empty() || folder.exists())
        };
        let unchanged = || format!("make its folder writable; {} is unchanged", client.label());
        let result = file.ancestors().find(is_in_existing_folder).map_or(Ok(()), check_writable);
        result.map_err(|error| failed(&file, error).with_help(unchanged()))?;
    }
    for path in client.files_in_state(FileState::Unknown) {
        let file = client.folder.join(path);
        let backup = unused_backup_path(&file);
        fs::read(&file).and_then(|bytes| write(&backup, bytes)).map_err(|error| failed(&backup, error))?;
        print_line(&format!("kept your version as {}", backup.display()));
    }
    for path in &paths {
        let file = client.folder.join(path);
        let result =
            current_text(path).map_or_else(|| fs::remove_file(&file), |text| replace_file(&file, text));
        result.map_err(|error| {
            failed(&file, error).with_help("the client is partly refreshed; run this again")
        })?;
    }
    print_line(&match paths.len() as u64 {
        0 => format!("{} is current", client.label()),
        count => format!("refreshed {} ({})", client.label(), pluralize(count, "file")),
    });
    Ok(())
}

fn replace_file(file: &Path, text: &str) -> io::Result<()> {
    file.parent().map_or(Ok(()), fs::create_dir_all)?;
    write(file, text)
}

fn is_behind_link(folder: &Path, path: &str) -> bool {
    let mut prefixes = Path::new(path).ancestors().filter(|prefix| !prefix.as_os_str().is_empty());
    prefixes.any(|prefix| folder.join(prefix).is_symlink())
}

fn unused_backup_path(file: &Path) -> PathBuf {
    let suffixes = once(".orig".to_owned()).chain((2_u64..).map(|number| format!(".{number}.orig")));
    let mut paths = suffixes.map(|suffix| {
        let mut name = file.as_os_str().to_owned();
        name.push(suffix);
        PathBuf::from(name)
    });
    paths.find(|path| path.symlink_metadata().is_err()).expect("some name is free")
}
