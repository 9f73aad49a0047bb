//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::outcome::test_report::conclusion::TestReportExt;
pub use crate::outcome::test_report::suite::SuiteExt;
pub use crate::sections::checks::unexercised_core_check_messages;
