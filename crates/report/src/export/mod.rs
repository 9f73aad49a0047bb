//! Exports a run as a trace for other tools, or as a diagram.
//!
//! | format | module |
//! |---|---|
//! | Chrome trace format, for Perfetto | [`chrome`] |
//! | lines of JSON | [`events`](crate::timeline::events) |
//! | SVG picture of the steps that led to a violation, or an overview of a passing run | [`svg`] |
//! | the same as a Mermaid sequence diagram for Markdown | [`mermaid`] |

pub mod chrome;
pub mod mermaid;
mod outline;
pub mod svg;
