//! Formats that CI services display.

pub mod github;
pub mod junit;
pub mod markdown;
