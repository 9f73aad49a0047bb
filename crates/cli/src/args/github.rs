//! The settings that GitHub Actions passes in the environment. They are read once, when the process starts.

use std::env;
use std::path::PathBuf;

/// The settings of GitHub Actions. All are empty outside GitHub Actions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Github {
    /// Whether annotations are read.
    pub(crate) annotations: bool,
    /// The root folder of the repository.
    pub(crate) workspace: Option<PathBuf>,
    /// The file for the job summary.
    pub(crate) summary: Option<PathBuf>,
}

impl Github {
    /// Reads the settings from the environment.
    pub(crate) fn of_process() -> Self {
        let set = |name| env::var_os(name).filter(|value| !value.is_empty());
        Self {
            annotations: set("GITHUB_ACTIONS").is_some_and(|value| value == "true"),
            workspace: set("GITHUB_WORKSPACE").map(PathBuf::from),
            summary: set("GITHUB_STEP_SUMMARY").map(PathBuf::from),
        }
    }
}
