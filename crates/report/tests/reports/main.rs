//! Integration tests of the report output formats.

mod ci_formats;
mod explore;
mod fixtures;
mod histories;
mod replay;
mod report;
mod zoo;
