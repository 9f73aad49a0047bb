//! Repeats the calls that `whitewater replay --debugger` has saved, without Whitewater and without timeouts.

use crate::client::local_host::LocalHost;
use crate::client::machine::Machine;
use crate::folder::copy_folder;
use crate::protocol::{Call, Request};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// What a saved request has in addition.
#[derive(Deserialize)]
struct Annotations {
    note: String,
    copy_of: Option<PathBuf>,
}

#[expect(clippy::print_stderr, reason = "this is the main function of the user's program")]
pub(super) fn repeat_saved_calls<M: Machine>(file: &Path) -> io::Result<()> {
    let mut host = LocalHost::<M>::default();
    for line in fs::read_to_string(file)?.lines() {
        let Annotations { note, copy_of } = serde_json::from_str(line)?;
        let request: Request<'_> = serde_json::from_str(line)?;
        if let (Some(saved_files), Call::Start { dir: Some(dir), .. }) = (copy_of, &request.call) {
            dir.exists().then(|| fs::remove_dir_all(dir)).transpose()?;
            copy_folder(&saved_files, dir)?;
        }
        eprintln!("{note}");
        let response = host.respond(&request);
        response.error.iter().chain(&response.invariant).for_each(|message| eprintln!("{message}"));
    }
    Ok(())
}
