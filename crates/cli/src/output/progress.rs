//! Shows progress on standard error: a bar on a terminal, otherwise lines at growing intervals.

use crate::args::GlobalArgs;
use crate::args::choices::ProgressMode;
use crate::output::eprint;
use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::collections::BTreeMap;
use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz;
use whitewater_campaign::group::FailureGroup;
use whitewater_report::format::format_number;

/// The delay before the first progress line. The elapsed time doubles for each later line.
const FIRST_LINE_DELAY: Duration = Duration::from_secs(2);

/// A campaign that ends sooner than this shows its failures only in its report.
const FAILURE_DELAY: Duration = Duration::from_millis(500);

/// How progress is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProgressKind {
    /// No progress output.
    Silent,
    /// A progress bar on a terminal.
    Bar,
    /// Plain lines at increasing intervals.
    Lines,
}

impl ProgressKind {
    /// The kind that the user requested. A bar falls back to lines without a terminal.
    pub(crate) fn from_args(common: &GlobalArgs) -> Self {
        let enabled = match common.progress {
            ProgressMode::Auto => !common.quiet,
            ProgressMode::Bar | ProgressMode::Plain => true,
            ProgressMode::None => false,
        };
        match enabled {
            false => Self::Silent,
            true if common.progress != ProgressMode::Plain && stderr().is_terminal() => Self::Bar,
            true => Self::Lines,
        }
    }

    /// The kind to use for `total` runs. A single run has no progress to show.
    fn for_runs(total: u128, common: &GlobalArgs) -> Self {
        if total < 2 { Self::Silent } else { Self::from_args(common) }
    }
}

/// A progress indicator on standard error.
pub(crate) enum ProgressDisplay {
    Silent,
    Bar(ProgressBar),
    /// Prints the next line after this time.
    Lines(Duration),
}

impl ProgressDisplay {
    pub(crate) fn new(kind: ProgressKind) -> Self {
        Self::with_template(kind, 1_000, "  {bar:20} {wide_msg}")
    }

    fn with_template(kind: ProgressKind, length: u64, template: &str) -> Self {
        match kind {
            ProgressKind::Silent => Self::Silent,
            ProgressKind::Bar => {
                let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr_with_hz(10));
                let style = ProgressStyle::with_template(template);
                Self::Bar(bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())))
            }
            ProgressKind::Lines => Self::Lines(FIRST_LINE_DELAY),
        }
    }

    /// Updates the display with the progress in thousandths, and a lazily built message.
    pub(crate) fn update(&mut self, elapsed: Duration, permille: u64, message: impl FnOnce() -> String) {
        match self {
            Self::Silent => {}
            Self::Bar(bar) => {
                bar.set_position(permille);
                bar.set_message(message());
            }
            Self::Lines(_) => self.print_if_due(elapsed, message),
        }
    }

    fn suspend(&self, print: impl FnOnce()) {
        match self {
            Self::Bar(bar) => bar.suspend(print),
            Self::Silent | Self::Lines(_) => print(),
        }
    }

    /// Prints a line if this display uses lines and one is due.
    fn print_if_due(&mut self, elapsed: Duration, message: impl FnOnce() -> String) {
        if let Self::Lines(next) = self
            && elapsed >= *next
        {
            eprint(format_args!("  {}, after {} s", message(), next.as_secs()));
            *next *= 2;
        }
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        if let Self::Bar(bar) = self {
            bar.finish_and_clear();
        }
    }
}

/// The progress display of a fixed number of runs.
pub(crate) struct Progress {
    display: ProgressDisplay,
    started: Instant,
}

impl Progress {
    /// The display for `total` runs.
    pub(crate) fn new(total: u128, common: &GlobalArgs) -> Self {
        let template = "  {bar:20} {human_pos} of {human_len} runs, eta {eta}{msg}";
        let length = u64::try_from(total).unwrap_or(u64::MAX);
        Self {
            display: ProgressDisplay::with_template(ProgressKind::for_runs(total, common), length, template),
            started: Instant::now(),
        }
    }

    /// Updates the display after a run.
    pub(crate) fn update(&mut self, done: u128, total: u128, failed: u64) {
        if let ProgressDisplay::Bar(bar) = &self.display {
            // The template formats the counts, so a passing run costs no allocation.
            if failed > 0 {
                bar.set_message(format!(", {} failed", format_number(failed)));
            }
            bar.set_position(u64::try_from(done).unwrap_or(u64::MAX));
        }
        let message = || {
            format!(
                "{} of {} runs, {} failed",
                format_number(done),
                format_number(total),
                format_number(failed)
            )
        };
        self.display.print_if_due(self.started.elapsed(), message);
    }

    /// Prints something else without disturbing the bar.
    pub(crate) fn suspend(&self, print: impl FnOnce()) {
        self.display.suspend(print);
    }
}

/// The progress display of a campaign.
pub(crate) struct CampaignProgress {
    display: ProgressDisplay,
    started: Instant,
    /// The time limit, if there is one.
    limit: Option<Duration>,
    /// The progress restored from a checkpoint, which is excluded from the speed.
    baseline: fuzz::Progress,
    /// The kinds of failure found so far, each with its message until that has been printed.
    failures: BTreeMap<&'static str, Option<String>>,
}

impl CampaignProgress {
    /// Creates the display for a campaign that starts from the progress `baseline`, with an optional time limit.
    pub(crate) fn new(baseline: fuzz::Progress, limit: Option<Duration>, common: &GlobalArgs) -> Self {
        let kind = ProgressKind::for_runs(baseline.total, common);
        Self {
            display: ProgressDisplay::new(kind),
            started: Instant::now(),
            limit,
            baseline,
            failures: BTreeMap::new(),
        }
    }

    /// A display that shows nothing.
    pub(crate) fn silent() -> Self {
        Self {
            display: ProgressDisplay::Silent,
            started: Instant::now(),
            limit: None,
            baseline: fuzz::Progress::default(),
            failures: BTreeMap::new(),
        }
    }

    /// Records a failed run. The next update shows it if it is the first violation of its property.
    pub(crate) fn record_failure(&mut self, failure: &FailureGroup) {
        let FailureGroup { property, seed, scenario, capsule, .. } = failure;
        let kind = if failure.is_unmet_expectation() { "an unmet expectation" } else { property.name() };
        self.failures.entry(kind).or_insert_with(|| {
            let saved = capsule.as_ref().map_or(String::new(), |file| format!(", saved as {file}"));
            Some(format!("  found {kind} in seed {seed} of {scenario}{saved}"))
        });
    }

    /// Updates the display.
    pub(crate) fn update(&mut self, progress: &fuzz::Progress, now: Instant) {
        let (elapsed, limit, baseline) = (now.duration_since(self.started), self.limit, &self.baseline);
        if elapsed >= FAILURE_DELAY && !matches!(self.display, ProgressDisplay::Silent) {
            let lines = self.failures.values_mut().filter_map(Option::take);
            lines.for_each(|line| self.display.suspend(|| eprint(line)));
        }
        let message = || status_text(progress, baseline, elapsed, limit);
        self.display.update(elapsed, permille(progress, elapsed, limit), message);
    }
}

/// The progress in thousandths, measured in runs or in time, whichever is further.
fn permille(progress: &fuzz::Progress, elapsed: Duration, limit: Option<Duration>) -> u64 {
    let fraction = |part: u128, whole: u128| part.min(whole) * 1_000 / whole.max(1);
    let time = limit.map_or(0, |limit| fraction(elapsed.as_millis(), limit.as_millis()));
    fraction(progress.done, progress.total).max(time) as u64
}

/// The number of runs, the time left, the failures and the speed. The end is cut off on a narrow terminal.
fn status_text(
    progress: &fuzz::Progress,
    baseline: &fuzz::Progress,
    elapsed: Duration,
    limit: Option<Duration>,
) -> String {
    let millis = elapsed.as_millis().max(1);
    let (new_runs, time) = (progress.done - baseline.done, u128::from(progress.time - baseline.time));
    let mut text = match limit {
        None => format!("{} of {} runs", format_number(progress.done), format_number(progress.total)),
        Some(_) => format!("{} runs", format_number(progress.done)),
    };
    let remaining = (progress.total - progress.done.min(progress.total)) * millis / new_runs.max(1);
    let remaining = limit.map_or(remaining, |limit| remaining.min(limit.saturating_sub(elapsed).as_millis()));
    let remaining = Duration::from_secs(remaining.div_ceil(1_000).try_into().unwrap_or(u64::MAX));
    text += &format!(", eta {:#}", HumanDuration(remaining));
    for (property, runs) in &progress.found {
        text += &format!(", {} {}", property.name(), format_number(*runs));
    }
    if progress.unmet > 0 {
        text += &format!(", unmet {}", format_number(progress.unmet));
    }
    if progress.found.is_empty() && progress.unmet == 0 {
        text += ", 0 failed";
    }
    let simulated = time / 1_000_000 / millis;
    text + &format!(
        ", {} seeds/s, {}x real time",
        format_number(new_runs * 1_000 / millis),
        format_number(simulated)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::property::Property;

    #[test]
    fn unmet_expectation_is_not_reported_as_a_stall() {
        let mut progress = CampaignProgress::silent();
        for (seed, trail) in [(1, vec!["expectation", "finally"]), (2, Vec::new())] {
            progress.record_failure(&FailureGroup {
                scenario: "a.json".to_owned(),
                system: String::new(),
                bug: None,
                property: Property::Progress,
                trail,
                runs: 1,
                seed,
                step: 1,
                facts: Vec::new(),
                capsule: None,
                shrunk: None,
                story: Default::default(),
            });
        }
        assert_eq!(
            Vec::from_iter(progress.failures.into_values().flatten()),
            ["  found an unmet expectation in seed 1 of a.json", "  found progress in seed 2 of a.json"]
        );
    }

    #[test]
    fn status_text_shows_speed_and_eta() {
        let mut progress =
            fuzz::Progress { done: 500, total: 2_000, time: 5_000_000_000_000, ..fuzz::Progress::default() };
        let (second, zero) = (Duration::from_secs(1), fuzz::Progress::default());
        assert_eq!(
            status_text(&progress, &zero, second, None),
            "500 of 2,000 runs, eta 3s, 0 failed, 500 seeds/s, 5,000x real time"
        );
        progress.found.insert(Property::LogMatching, 7);
        assert_eq!(
            status_text(&progress, &zero, second, Some(2 * second)),
            "500 runs, eta 1s, log_matching 7, 500 seeds/s, 5,000x real time"
        );
        assert!(
            status_text(&progress, &zero, 240 * second, None).starts_with("500 of 2,000 runs, eta 12m, ")
        );
        let baseline = fuzz::Progress { done: 400, ..zero };
        assert!(
            status_text(&progress, &baseline, second, None).contains("eta 15s, log_matching 7, 100 seeds/s")
        );
        assert_eq!(permille(&progress, second, None), 250);
        assert_eq!(permille(&progress, second, Some(2 * second)), 500);
    }
}
