//! A running component of any kind, as commands use it.

use crate::kind::capsule::ComponentCapsule;
use crate::kind::component::{Component, ComponentError, Replay, ReplayOptions, RunInput};
use crate::kind::regression::{RegressionRunner, regression_runner};
use crate::kind::results::{ComponentResults, Details};
use crate::kind::resume::{Examples, verify_checkpoint};
use crate::kind::runs::{RunListener, run_seeds};
use crate::kind::schedule::SeedPlan;
use crate::kind::{ComponentKind, ComponentScenario};
use std::path::Path;

/// A [`Component`] without its associated types. Methods with the same name are documented there.
pub trait Target {
    fn details(&self) -> Box<dyn Details>;

    fn kind(&self) -> ComponentKind {
        self.details().kind()
    }

    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)>;

    fn check(&self) -> Result<String, ComponentError>;

    fn replay(
        &self,
        input: &RunInput<ComponentCapsule>,
        options: ReplayOptions<'_>,
    ) -> Result<Replay, ComponentError>;

    fn unpack(&self, capsule: &ComponentCapsule, report_dir: &Path) -> Result<Option<String>, String>;

    fn regression_runner(&self) -> RegressionRunner<'_>;

    /// Repeats a few of the runs that a checkpoint has counted. An error says how their results differ.
    fn verify_checkpoint(&self, plan: &SeedPlan<'_>, results: &ComponentResults) -> Result<Examples, String>;

    /// Runs the seeds that `results` has not counted yet. `examples` are those of its failures.
    fn run_seeds(
        &self,
        plan: &SeedPlan<'_>,
        results: ComponentResults,
        examples: Examples,
        listener: &mut dyn RunListener,
    );
}

impl<C: Component> Target for C {
    fn details(&self) -> Box<dyn Details> {
        Component::details(self)
    }

    fn scenarios(&self, runs: u64) -> Vec<(ComponentScenario, u64)> {
        Component::scenarios(self, runs)
    }

    fn check(&self) -> Result<String, ComponentError> {
        Component::check(self)
    }

    fn replay(
        &self,
        input: &RunInput<ComponentCapsule>,
        options: ReplayOptions<'_>,
    ) -> Result<Replay, ComponentError> {
        let input = match input {
            RunInput::Seed(scenario, seed) => RunInput::Seed(*scenario, *seed),
            RunInput::Capsule(capsule) => RunInput::Capsule(capsule.content()),
        };
        Component::replay(self, &input, options)
    }

    fn unpack(&self, capsule: &ComponentCapsule, report_dir: &Path) -> Result<Option<String>, String> {
        Component::unpack(self, capsule, report_dir)
    }

    fn regression_runner(&self) -> RegressionRunner<'_> {
        regression_runner(self)
    }

    fn verify_checkpoint(&self, plan: &SeedPlan<'_>, results: &ComponentResults) -> Result<Examples, String> {
        verify_checkpoint(self, plan, results)
    }

    fn run_seeds(
        &self,
        plan: &SeedPlan<'_>,
        results: ComponentResults,
        examples: Examples,
        listener: &mut dyn RunListener,
    ) {
        run_seeds(self, plan, results, examples, listener);
    }
}
