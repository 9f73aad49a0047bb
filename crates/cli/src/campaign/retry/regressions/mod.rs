//! The regression tests of `whitewater test`: failures that are saved in a folder under version control.
//!
//! | job | file |
//! |---|---|
//! | read the folder | `folder` |
//! | run each test on the current system | `run` |
//! | choose new failures and write their files | `saving` |

pub(crate) mod folder;
mod run;
mod saving;
pub(crate) mod shrinking;

pub(crate) use run::{RegressionResults, RegressionTarget, run_regressions};
pub(crate) use saving::save_regressions;
