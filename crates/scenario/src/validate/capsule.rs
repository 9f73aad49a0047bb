//! Validates a capsule's recorded failure, as far as is possible without running it.

use crate::file::capsule::{RecordedFailure, is_version};
use crate::file::random_value::MaybeRandom;
use crate::ladder::decode;
use crate::syntax::path::Path;
use crate::validate::Checker;
use whitewater_check::types::NodeId;

impl Checker<'_> {
    pub(super) fn failure(&mut self, failure: &RecordedFailure, path: &Path<'_>) {
        self.check_object(path);
        self.check_count(&path.field("step"), &MaybeRandom::Plain(failure.step), 1..=u64::from(u32::MAX));
        if let Some(origin) = &failure.shrunk_from {
            let path = path.field("shrunk_from");
            self.check_object(&path);
            self.check_count(
                &path.field("steps"),
                &MaybeRandom::Plain(origin.steps),
                1..=u64::from(u32::MAX),
            );
            self.check_count(
                &path.field("faults"),
                &MaybeRandom::Plain(origin.faults),
                0..=u64::from(u32::MAX),
            );
            self.check_count(&path.field("nodes"), &MaybeRandom::Plain(origin.nodes), 1..=NodeId::MAX as u64);
        }
        if failure.version.as_ref().is_some_and(|version| !is_version(version)) {
            self.report(&path.field("version"), "expected a version such as \"0.1.0\"".to_owned());
        }
        if failure.system.as_ref().is_some_and(|system| system.trim().is_empty()) {
            self.report(&path.field("system"), "expected the name of a system".to_owned());
        }
        if failure.ladder.as_ref().is_some_and(|ladder| decode(ladder).is_none()) {
            self.report(
                &path.field("ladder"),
                "invalid `ladder`: expected a run's digests in base64".to_owned(),
            );
        }
    }
}
