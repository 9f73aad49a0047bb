//! Validates the failure recorded in a capsule (a saved failing run), as far as is possible without
//! replaying the run.

use crate::file::capsule::{RecordedFailure, is_valid_version};
use crate::file::random_value::MaybeRandom;
use crate::ladder::decode;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;
use whitewater_check::types::NodeId;

impl Validator<'_> {
    pub(super) fn check_recorded_failure(&mut self, failure: &RecordedFailure, path: &JsonPath<'_>) {
        self.require_object(path);
        self.check_integer(
            &path.field("step"),
            &MaybeRandom::Constant(failure.step),
            1..=u64::from(u32::MAX),
        );
        if let Some(original_run) = &failure.shrunk_from {
            let path = path.field("shrunk_from");
            self.require_object(&path);
            self.check_integer(
                &path.field("steps"),
                &MaybeRandom::Constant(original_run.steps),
                1..=u64::from(u32::MAX),
            );
            self.check_integer(
                &path.field("faults"),
                &MaybeRandom::Constant(original_run.faults),
                0..=u64::from(u32::MAX),
            );
            self.check_integer(
                &path.field("nodes"),
                &MaybeRandom::Constant(original_run.nodes),
                1..=NodeId::MAX as u64,
            );
        }
        if failure.version.as_ref().is_some_and(|version| !is_valid_version(version)) {
            self.report_problem(&path.field("version"), "expected a version such as \"0.1.0\"".to_owned());
        }
        if failure.system.as_ref().is_some_and(|system_name| system_name.trim().is_empty()) {
            self.report_problem(&path.field("system"), "expected the name of a system".to_owned());
        }
        if failure.ladder.as_ref().is_some_and(|encoded_checkpoints| decode(encoded_checkpoints).is_none()) {
            self.report_problem(
                &path.field("ladder"),
                "invalid `ladder`: expected a run's digests in base64".to_owned(),
            );
        }
    }
}
