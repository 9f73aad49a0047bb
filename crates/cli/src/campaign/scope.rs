//! Decides whether a campaign tests a Raft, and lists the parts of the project that it leaves out.

use crate::args::{GlobalArgs, OverrideArgs};
use crate::error::CliError;
use crate::input::overrides::custom_default_system;
use whitewater_components::{ComponentKind, kinds};
use whitewater_systems::SystemEntry;

/// Returns true if the user has chosen a Raft. Otherwise a cluster would run the built-in one.
pub(crate) fn names_raft(
    overrides: &OverrideArgs,
    global_args: &GlobalArgs,
    systems: &[SystemEntry],
) -> bool {
    overrides.system.is_some()
        || !overrides.bugs.is_empty()
        || global_args.program.is_some()
        || global_args.project.as_ref().is_some_and(|project| project.system_name().is_some())
        || custom_default_system(systems).is_some()
}

/// For a campaign without a cluster: rejects the options that would have no effect.
pub(crate) fn reject_cluster_options(overrides: &OverrideArgs, names_raft: bool) -> Result<(), CliError> {
    // A project's waivers may be meant for its Raft, which other commands test.
    let has_unused_waivers = !names_raft && !overrides.exemptions.effective_exemptions().waivers().is_empty();
    if has_unused_waivers || !overrides.settings.is_empty() || !overrides.bugs.is_empty() {
        return Err(CliError::usage("--bug, --set and waivers apply to clusters, but no Raft is tested")
            .with_help("to accept a failure of a state machine or a log store, list it as a known failure"));
    }
    Ok(())
}

/// What a campaign covers.
pub(crate) struct Scope<'a> {
    pub(crate) names_raft: bool,
    pub(crate) tests_cluster: bool,
    pub(crate) tested_components: &'a [ComponentKind],
}

impl Scope<'_> {
    /// The parts of the project that are left out, each with a remedy. `remedy` says how to select everything.
    pub(crate) fn untested_parts(&self, global_args: &GlobalArgs, remedy: &str) -> Vec<(String, String)> {
        let components = global_args.named_components();
        if let Some(project) =
            global_args.project.as_ref().filter(|_| !self.names_raft && components.is_empty())
        {
            let keys = Vec::from_iter(kinds().map(|kind| format!("`{}`", kind.key))).join(" or ");
            let file = project.file.file_name().unwrap_or_default().display();
            return vec![("YOUR CODE".to_owned(), format!("set `program`, {keys} in {file}"))];
        }
        let raft = (self.names_raft && global_args.covers_cluster() && !self.tests_cluster).then_some("Raft");
        let nouns =
            components.iter().filter(|kind| !self.tested_components.contains(kind)).map(|kind| kind.noun);
        raft.into_iter().chain(nouns).map(|noun| (format!("the {noun}"), remedy.to_owned())).collect()
    }
}
