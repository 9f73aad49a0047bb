//! Loads scenarios, applies the options, and pairs each scenario with its seeds and its system.

pub(crate) mod baseline;
pub(crate) mod batches;
mod clock;
pub(crate) mod limitations;
pub(crate) mod load;
pub(crate) mod overrides;
mod project;
mod selection;
pub(crate) mod single_run;
pub(crate) mod systems;
pub(crate) mod variants;
