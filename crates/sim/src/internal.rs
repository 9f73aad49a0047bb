//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::action_reports::{
    ActionReport, ActionReports, ActionWait, DiskReplacementWait, InboxObstacle, NoEffect,
};
pub use crate::capacity::series::CapacitySample;
pub use crate::measures::bounds::{check_measure_bound, has_value_beyond};
pub use crate::net::tcp::Transport;
pub use crate::options::StandardOption;
pub use crate::record::node_log::StagedValue;
pub use crate::record::periods::{FaultEffect, FaultPeriod, FaultedLinks, FaultedMessages, Periods};
pub use crate::record::uncaught_errors::UncaughtErrors;
pub use crate::recovery::allowances::DESIGN_REASONS;
pub use crate::recovery::stall::UselessLeader;
pub use crate::recovery::stall_text::{capacity_heading, is_stalled_request, names_probe};
pub use crate::run::window::TraceWindow;
pub use crate::sightings::{SeenMessage, Sighting};

/// Functions that report whether a run ran out of memory, and whether there is enough memory to
/// render a trace as text.
pub mod memory {
    pub use crate::memory::{has_memory_to_render_trace, ran_out_of_memory};
}
