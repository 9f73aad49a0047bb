//! The plan of one run and its actions, with every random scenario value sampled.

pub(crate) mod action;
mod bound;
pub(crate) mod capacity;
pub(crate) mod claims;
pub(crate) mod clients;
pub(crate) mod disruption;
pub(crate) mod geography;
pub mod measure;
pub mod per_node;
pub mod plan;
mod region_links;
pub(crate) mod timeline;
