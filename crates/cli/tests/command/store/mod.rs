//! Tests of `whitewater test` on a log store.

mod appending;
mod detection;
mod evidence;
mod kv;
mod large;
mod recorder;
mod segmented;
mod stores;
mod workflow;

use crate::component::ComponentProject;
use std::ops::Deref;

/// A folder whose project file names a log store.
struct Project(ComponentProject);

impl Project {
    /// Creates a project for a store of `stores.rs`. `name` must be unique to the test.
    fn new(name: &str, store: &str, runs: u32) -> Self {
        let project = Self(ComponentProject::new(&format!("store-{name}")));
        project.set_store(store, runs, "");
        project
    }

    /// Rewrites the project file. `extra` goes below the line `store`.
    fn set_store(&self, store: &str, runs: u32, extra: &str) {
        let text = format!(
            "store = '{}'\n{extra}\n[profile.default]\nstore_runs = {runs}\n",
            stores::program(store)
        );
        self.write("whitewater.toml", &text);
    }
}

impl Deref for Project {
    type Target = ComponentProject;

    fn deref(&self) -> &ComponentProject {
        &self.0
    }
}
