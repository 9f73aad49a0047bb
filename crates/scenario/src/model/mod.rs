//! What a run needs, with every random value drawn.

pub(crate) mod action;
pub mod per_node;
pub mod plan;
