//! The settings that GitHub Actions passes in the environment. They are read once, when the process starts.

use std::env;
use std::path::PathBuf;

/// The settings of GitHub Actions. All are empty outside GitHub Actions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GithubEnv {
    /// Whether the command runs in GitHub Actions, which parses annotations in the output.
    pub(crate) annotations: bool,
    /// The root folder of the repository.
    pub(crate) workspace: Option<PathBuf>,
    /// The file for the job summary.
    pub(crate) summary: Option<PathBuf>,
}

impl GithubEnv {
    /// Reads the settings from the environment.
    pub(crate) fn from_env() -> Self {
        let non_empty_var = |name| env::var_os(name).filter(|value| !value.is_empty());
        Self {
            annotations: non_empty_var("GITHUB_ACTIONS").is_some_and(|value| value == "true"),
            workspace: non_empty_var("GITHUB_WORKSPACE").map(PathBuf::from),
            summary: non_empty_var("GITHUB_STEP_SUMMARY").map(PathBuf::from),
        }
    }
}
