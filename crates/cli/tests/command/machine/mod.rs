//! Tests of `whitewater test` on a state machine.

mod detection;
pub(crate) mod kv;
mod production;
mod protocol;
mod queue;
mod registry;
mod workflow;

use crate::component::{ComponentProject, assert_contains};
use std::ops::Deref;

/// A folder whose project file names a state machine.
struct Project(ComponentProject);

impl Project {
    /// Creates a project for the queue with these variants. `name` must be unique to the test.
    fn new(name: &str, variants: &str) -> Self {
        let project = Self(ComponentProject::new(&format!("machine-{name}")));
        project.set_machine(variants, "");
        project
    }

    /// Rewrites the project file. `extra` goes below the line `machine`.
    fn set_machine(&self, variants: &str, extra: &str) {
        // These scenarios have tests of their own.
        let runs = "machine_runs = 150\nskip = ['machine/clock', 'machine/long-log', 'machine/disk', 'machine/rolling']";
        // The profile `whole` goes on after a failure.
        let profile = format!("[profile.whole]\n{runs}\n[profile.default]\n{runs}");
        self.write(
            "whitewater.toml",
            &format!("machine = '{}'\n{extra}\n{profile}\n", queue::program(variants)),
        );
    }

    fn set_upgrade(&self, old_variants: &str, new_variants: &str) {
        self.set_machine(new_variants, &format!("old_machine = '{}'", queue::program(old_variants)));
    }
}

impl Deref for Project {
    type Target = ComponentProject;

    fn deref(&self) -> &ComponentProject {
        &self.0
    }
}
