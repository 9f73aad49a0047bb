//! What a run needs, with every random value drawn.

pub(crate) mod action;
pub(crate) mod annotations;
pub mod per_node;
pub mod plan;
