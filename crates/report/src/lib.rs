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

mod ci;
mod commands;
mod documents;
mod encoding;
pub mod export;
mod histories;
pub mod html;
mod outcome;
mod paper;
mod sections;
pub mod subject;
mod text;
mod timeline;

pub use crate::ci::github;
pub use crate::ci::junit;
pub use crate::ci::markdown;
pub use crate::commands::check as checked;
pub use crate::commands::debugger as debug;
pub use crate::commands::explore as explored;
pub use crate::commands::list;
pub use crate::commands::replay as replayed;
pub use crate::commands::schema as reference;
pub use crate::commands::zoo;
pub use crate::documents::campaign_lines as campaign;
pub use crate::documents::restore;
pub use crate::documents::run as json;
pub use crate::histories::read as judged;
pub use crate::histories::write as history;
pub use crate::outcome::identity;
pub use crate::outcome::merge as merged;
pub use crate::outcome::record;
pub use crate::outcome::test_report as result;
pub use crate::paper::figure;
pub use crate::paper::plot;
pub use crate::sections::admin_requests as administered;
pub use crate::sections::explanation as why;
pub use crate::sections::failure;
pub use crate::sections::failure_groups as caught;
pub use crate::sections::scenario as entry;
pub use crate::sections::scenario_line as line;
pub use crate::sections::shrunk;
pub use crate::sections::totals;
pub use crate::text::format as words;
pub use crate::text::styled as page;
pub use crate::timeline::events;
pub use crate::timeline::messages as flights;
pub use crate::timeline::slice;
pub use crate::timeline::text as trace;

pub use crate::timeline::text::columns;
