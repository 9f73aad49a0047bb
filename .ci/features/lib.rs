//! This crate has no code. Its manifest selects features for builds of the whole workspace.
