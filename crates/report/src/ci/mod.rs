//! Report formats for CI services: GitHub Actions annotations, JUnit XML and Markdown summaries.

pub mod github;
pub mod junit;
pub mod markdown;
