//! The settings that GitHub Actions passes in the environment. They are read once, when the process starts.

use std::env;
use std::path::PathBuf;

/// The values of the GitHub Actions environment variables. Outside GitHub Actions, none is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GithubEnv {
    /// Whether to print workflow commands such as `::error`, which GitHub Actions shows as annotations.
    pub(crate) emit_annotations: bool,
    /// The root folder of the repository.
    pub(crate) workspace_dir: Option<PathBuf>,
    /// The file for the job summary.
    pub(crate) step_summary_file: Option<PathBuf>,
}

impl GithubEnv {
    /// Reads the settings from the environment.
    pub(crate) fn from_env() -> Self {
        let non_empty_var = |name| env::var_os(name).filter(|value| !value.is_empty());
        Self {
            emit_annotations: non_empty_var("GITHUB_ACTIONS").is_some_and(|value| value == "true"),
            workspace_dir: non_empty_var("GITHUB_WORKSPACE").map(PathBuf::from),
            step_summary_file: non_empty_var("GITHUB_STEP_SUMMARY").map(PathBuf::from),
        }
    }
}
