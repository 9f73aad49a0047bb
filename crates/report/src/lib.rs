//! Turns results into text, JSON, HTML and pictures.
//!
//! | output | module |
//! |---|---|
//! | The scenario that a report is about, and the command that repeats a run | [`subject`] |
//! | The overall result of `run`, `fuzz` and `merge` | [`result`], `status` |
//! | What ties a shard or a checkpoint to its campaign | [`identity`], `checksum` |
//! | Everything about one scenario | [`mod@entry`] |
//! | The line of a scenario | [`mod@line`] |
//! | A failure, with lines of its trace | [`failure`], `excerpt` |
//! | The explanation of a failure | [`mod@why`] |
//! | The result of a replay | [`replayed`] |
//! | Measured values and histograms | `measures`, `histograms` |
//! | The totals at the end of a report | [`totals`], [`mod@administered`] |
//! | A trace, and the acts of the timeline | [`trace`], `describe`, `acts` |
//! | The short trace in columns | [`columns`] |
//! | The answers of the debugger | [`debug`] |
//! | A trace as JSON | [`events`], `details`, `states` |
//! | The requests and answers of clients as JSON | [`mod@history`] |
//! | The HTML page of a run or a campaign | [`html`] |
//! | The messages and steps that a picture shows | [`mod@flights`], [`mod@slice`] |
//! | A history from a file, and whether its answers fit one order | [`judged`] |
//! | Exports for other programs, and pictures | [`export`] |
//! | All results as JSON | [`json`] |
//! | Seeds, sums and digests in JSON | `exact` |
//! | The kinds of failures of a scenario | `kinds` |
//! | JUnit XML, GitHub annotations, a Markdown summary | [`junit`], [`github`], [`markdown`], `markdown_table` |
//! | A campaign as lines of JSON while it runs | [`campaign`] |
//! | The results of a campaign as text | [`caught`] |
//! | A shrunk run | [`shrunk`] |
//! | Every schedule of a small cluster | [`explored`] |
//! | The document of a campaign: written, read back and merged | [`record`], `document`, [`restore`], [`merged`] |
//! | The result of checking scenario files | [`checked`] |
//! | The reference of scenario files | [`mod@reference`] |
//! | Lists of scenarios, systems and other choices | [`list`] |
//! | A published figure compared with simulated values, and its curves | [`figure`], [`plot`] |
//! | The results for planted bugs | [`mod@zoo`] |
//! | Text with styles, and numbers and lists as text | [`page`], [`words`] |
//!
//! Equal results give equal text. This crate reads no clock and no files, and it leaves colours and line lengths to the
//! caller.

mod acts;
pub mod administered;
pub mod campaign;
pub mod caught;
pub mod checked;
mod checksum;
pub mod debug;
mod describe;
mod details;
mod document;
pub mod entry;
pub mod events;
mod exact;
mod excerpt;
pub mod explored;
pub mod export;
pub mod failure;
pub mod figure;
pub mod flights;
pub mod github;
mod headline;
mod histograms;
pub mod history;
pub mod html;
pub mod identity;
pub mod json;
pub mod judged;
pub mod junit;
mod kinds;
pub mod line;
pub mod list;
pub mod markdown;
mod markdown_table;
mod measures;
pub mod merged;
pub mod page;
pub mod plot;
pub mod record;
pub mod reference;
pub mod replayed;
pub mod restore;
pub mod result;
#[cfg(test)]
mod sample_records;
pub mod shrunk;
pub mod slice;
mod states;
mod status;
pub mod subject;
mod tagged;
pub mod totals;
pub mod trace;
pub mod why;
pub mod words;
pub mod zoo;

pub use trace::columns;
