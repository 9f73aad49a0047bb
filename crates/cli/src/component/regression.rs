//! The result of running a component's saved failure as a regression test.

use whitewater_check::exemptions::Cause;
use whitewater_report::test_report::{Regression, RegressionStatus};

/// The result of one regression test.
pub(crate) struct RegressionRun {
    pub(crate) result: Regression,
    /// The causes of its failure, if it had one, even a known one.
    pub(crate) causes: Vec<Cause>,
    /// The text of a capsule that reproduces the failure.
    pub(crate) capsule_text: Option<String>,
}

impl RegressionRun {
    /// A result without a failure. `property` is the one that the saved failure violated.
    pub(super) fn new(
        name: &str,
        property: &str,
        (status, evidence): (RegressionStatus, String),
        runs: u32,
    ) -> Self {
        let mut result = Regression::new(name, status, evidence);
        (result.runs, result.recorded) = (runs.into(), Some(property.to_owned()));
        Self { result, causes: Vec::new(), capsule_text: None }
    }
}
