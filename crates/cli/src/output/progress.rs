//! Shows progress on standard error: a bar on a terminal, otherwise lines at growing intervals.

use crate::args::GlobalArgs;
use crate::args::choices::ProgressMode;
use crate::output::eprint;
use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::collections::BTreeMap;
use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz;
use whitewater_campaign::fuzz::Work;
use whitewater_campaign::group::FailureGroup;
use whitewater_check::types::Nanos;
use whitewater_report::failure_name;
use whitewater_report::format::{format_number, format_time};

/// The delay before the first plain progress line. Each later line is printed when the elapsed
/// time has doubled.
const FIRST_LINE_DELAY: Duration = Duration::from_secs(2);

/// Failures are announced live only after the campaign has run this long. A shorter campaign shows
/// them only in its final report.
const FAILURE_ANNOUNCEMENT_DELAY: Duration = Duration::from_millis(500);

/// The progress within a run is shown if its `run_for` is at least this long.
const MIN_LONG_RUN: Nanos = 60_000_000_000;

/// The time left is estimated once one part in this many of the work is done. Before that, the cost of starting and
/// the runs in progress outweigh the finished runs.
const MIN_SHARE_FOR_ESTIMATE: u128 = 20;

/// After this long, or this many runs, the speed is known however much work is left.
const MIN_RUNS_FOR_ESTIMATE: u128 = 200;
const MIN_TIME_FOR_ESTIMATE: Duration = Duration::from_secs(60);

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
    /// Returns the progress style that `--progress` and `--quiet` select. Without a terminal, plain
    /// lines replace the bar.
    pub(crate) fn from_args(global_args: &GlobalArgs) -> Self {
        let is_enabled = match global_args.progress {
            ProgressMode::Auto => !global_args.quiet,
            ProgressMode::Bar | ProgressMode::Plain => true,
            ProgressMode::None => false,
        };
        match is_enabled {
            false => Self::Silent,
            true if global_args.progress != ProgressMode::Plain && stderr().is_terminal() => Self::Bar,
            true => Self::Lines,
        }
    }

    /// Returns the progress style for `total_runs` runs. No progress is shown for a single run.
    pub(crate) fn for_runs(total_runs: u128, global_args: &GlobalArgs) -> Self {
        if total_runs < 2 { Self::Silent } else { Self::from_args(global_args) }
    }
}

/// A progress indicator on standard error.
pub(crate) enum ProgressDisplay {
    Silent,
    Bar(ProgressBar),
    /// Prints plain lines. Holds the elapsed time at which the next line is due.
    Lines(Duration),
}

impl ProgressDisplay {
    pub(crate) fn new(kind: ProgressKind) -> Self {
        Self::with_template(kind, 1_000, "  {bar:20} {wide_msg}")
    }

    fn with_template(kind: ProgressKind, bar_length: u64, template: &str) -> Self {
        match kind {
            ProgressKind::Silent => Self::Silent,
            ProgressKind::Bar => {
                let bar =
                    ProgressBar::with_draw_target(Some(bar_length), ProgressDrawTarget::stderr_with_hz(10));
                let style = ProgressStyle::with_template(template);
                Self::Bar(bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())))
            }
            ProgressKind::Lines => Self::Lines(FIRST_LINE_DELAY),
        }
    }

    /// Updates the display with the progress in thousandths, and a lazily built message.
    pub(crate) fn update(&mut self, elapsed: Duration, done_permille: u64, message: impl FnOnce() -> String) {
        match self {
            Self::Silent => {}
            Self::Bar(bar) => {
                bar.set_position(done_permille);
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
        if let Self::Lines(next_line_time) = self
            && elapsed >= *next_line_time
        {
            eprint(format_args!("  {}, after {} s", message(), next_line_time.as_secs()));
            *next_line_time *= 4;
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
pub(crate) struct RunProgress {
    display: ProgressDisplay,
    /// How to show a single run, until it turns out to be long.
    single_run_kind: Option<ProgressKind>,
    finished_runs: u128,
    total_runs: u128,
    failed_runs: u64,
    start_time: Instant,
}

impl RunProgress {
    /// The display for `total_runs` runs.
    pub(crate) fn new(total_runs: u128, global_args: &GlobalArgs) -> Self {
        let template = "  {bar:20} {human_pos} of {human_len} runs, eta {eta}{msg}";
        let bar_length = u64::try_from(total_runs).unwrap_or(u64::MAX);
        Self {
            display: ProgressDisplay::with_template(
                ProgressKind::for_runs(total_runs, global_args),
                bar_length,
                template,
            ),
            single_run_kind: (total_runs == 1).then(|| ProgressKind::from_args(global_args)),
            finished_runs: 0,
            total_runs,
            failed_runs: 0,
            start_time: Instant::now(),
        }
    }

    /// Updates the display after a run.
    pub(crate) fn update(&mut self, finished_runs: u128, total_runs: u128, failed_runs: u64) {
        self.finished_runs = finished_runs;
        self.failed_runs = failed_runs;
        if total_runs == 1 {
            self.display = ProgressDisplay::Silent;
            self.single_run_kind = None;
        }
        if let ProgressDisplay::Bar(bar) = &self.display {
            // The template formats the counts, so a passing run costs no allocation.
            if failed_runs > 0 {
                bar.set_message(failed_suffix(failed_runs));
            }
            bar.set_position(u64::try_from(finished_runs).unwrap_or(u64::MAX));
        }
        let message = || run_counts_text(finished_runs, total_runs, failed_runs);
        self.display.print_if_due(self.start_time.elapsed(), message);
    }

    /// Updates the display while runs are in progress, with the virtual time of the one that has the most left.
    pub(crate) fn update_simulated_time(&mut self, time: Nanos, run_for: Nanos) {
        if run_for < MIN_LONG_RUN {
            return;
        }
        let Self { finished_runs, total_runs, failed_runs, .. } = *self;
        let elapsed = self.start_time.elapsed();
        let text = format!("{} of {} simulated", format_time(time), format_time(run_for));
        if let Some(kind) = self.single_run_kind.take() {
            self.display = ProgressDisplay::new(kind);
        }
        if total_runs == 1 {
            self.display.update(elapsed, time / (run_for / 1_000), || text);
        } else if let ProgressDisplay::Bar(bar) = &self.display {
            bar.set_message(format!("{}, {text}", failed_suffix(failed_runs)));
        } else {
            let counts = || run_counts_text(finished_runs, total_runs, failed_runs);
            self.display.print_if_due(elapsed, || format!("{}, {text} in the slowest", counts()));
        }
    }

    /// Hides the progress bar while `print` writes other output.
    pub(crate) fn suspend(&self, print: impl FnOnce()) {
        self.display.suspend(print);
    }
}

fn failed_suffix(failed_runs: u64) -> String {
    if failed_runs == 0 { String::new() } else { format!(", {} failed", format_number(failed_runs)) }
}

fn run_counts_text(finished_runs: u128, total_runs: u128, failed_runs: u64) -> String {
    format!(
        "{} of {} runs, {} failed",
        format_number(finished_runs),
        format_number(total_runs),
        format_number(failed_runs)
    )
}

/// The progress display of a campaign.
pub(crate) struct CampaignProgress {
    display: ProgressDisplay,
    start_time: Instant,
    /// The time limit, if there is one.
    time_limit: Option<Duration>,
    /// The progress restored from a checkpoint. These runs do not count towards the displayed speed.
    resumed_progress: fuzz::Progress,
    /// The events of those runs.
    resumed_work: u128,
    /// The kinds of failure found so far. Each maps to its announcement, or to `None` once that is
    /// printed.
    failure_messages: BTreeMap<String, Option<String>>,
    /// False for `test`, which later shows a shorter run of the same failure, under another file name.
    pub(crate) names_capsules: bool,
    /// Whether the next announcement says that `--fail-fast` would have stopped there.
    pub(crate) suggests_fail_fast: bool,
}

impl CampaignProgress {
    /// Creates the progress display for a campaign. `resumed_progress` is the progress restored from a
    /// checkpoint.
    pub(crate) fn new(
        resumed_progress: fuzz::Progress,
        resumed_work: Work,
        time_limit: Option<Duration>,
        global_args: &GlobalArgs,
    ) -> Self {
        let kind = ProgressKind::for_runs(resumed_progress.total, global_args);
        Self {
            display: ProgressDisplay::new(kind),
            start_time: Instant::now(),
            time_limit,
            resumed_progress,
            resumed_work: resumed_work.done,
            suggests_fail_fast: false,
            failure_messages: BTreeMap::new(),
            names_capsules: true,
        }
    }

    /// The display for a few runs outside a campaign.
    pub(crate) fn for_reruns(kind: ProgressKind) -> Self {
        Self {
            display: ProgressDisplay::new(kind),
            start_time: Instant::now(),
            time_limit: None,
            resumed_progress: fuzz::Progress::default(),
            resumed_work: 0,
            suggests_fail_fast: false,
            failure_messages: BTreeMap::new(),
            names_capsules: true,
        }
    }

    /// Records a failed run. If it is the first failure of its kind, the next update announces it, with the
    /// command that explains it.
    pub(crate) fn record_failure(&mut self, failure: &FailureGroup, command: Option<String>) {
        let FailureGroup { property, seed, scenario, capsule, facts, .. } = failure;
        self.failure_messages.entry(failure_name(*property, facts)).or_insert_with_key(|name| {
            let capsule = capsule.as_ref().filter(|_| self.names_capsules);
            let saved_file_text = capsule.map_or(String::new(), |file| format!(", saved as {file}"));
            let mut text = format!("  found in seed {seed} of {scenario}: {name}{saved_file_text}");
            text.extend(command.map(|command| format!("\n    explain it now: {command}")));
            if std::mem::take(&mut self.suggests_fail_fast) {
                text += "\n    the other runs continue; --fail-fast stops at the first failure";
            }
            Some(text)
        });
    }

    /// Updates the display.
    pub(crate) fn update(&mut self, progress: &fuzz::Progress, work: Work, now: Instant) {
        let (elapsed, time_limit, resumed_progress) =
            (now.duration_since(self.start_time), self.time_limit, &self.resumed_progress);
        if elapsed >= FAILURE_ANNOUNCEMENT_DELAY && !matches!(self.display, ProgressDisplay::Silent) {
            let lines = self.failure_messages.values_mut().filter_map(Option::take);
            lines.for_each(|line| self.display.suspend(|| eprint(line)));
        }
        let new_work = Work { done: work.done - self.resumed_work, ..work };
        let time_left = time_left(new_work, progress.done - resumed_progress.done, elapsed, time_limit);
        let message = || status_text(progress, resumed_progress, elapsed, time_left, time_limit.is_some());
        self.display.update(elapsed, done_permille(work, elapsed, time_limit), message);
    }
}

/// Returns the campaign's progress in thousandths: the share of the work done or the share of the
/// time limit used, whichever is larger.
fn done_permille(work: Work, elapsed: Duration, time_limit: Option<Duration>) -> u64 {
    let to_permille = |part: u128, whole: u128| part.min(whole) * 1_000 / whole.max(1);
    let time_permille =
        time_limit.map_or(0, |time_limit| to_permille(elapsed.as_millis(), time_limit.as_millis()));
    let work_permille = work.remaining.map_or(0, |remaining| to_permille(work.done, work.done + remaining));
    work_permille.max(time_permille) as u64
}

/// Estimates the time left, given the work that was done in the `elapsed` time. `None` if that is not known yet.
fn time_left(work: Work, runs: u128, elapsed: Duration, time_limit: Option<Duration>) -> Option<Duration> {
    let is_representative = |remaining: &u128| {
        work.done * MIN_SHARE_FOR_ESTIMATE >= work.done + remaining
            || elapsed >= MIN_TIME_FOR_ESTIMATE
            || runs >= MIN_RUNS_FOR_ESTIMATE
    };
    let millis = work
        .remaining
        .filter(is_representative)
        .and_then(|remaining| remaining.saturating_mul(elapsed.as_millis()).checked_div(work.done));
    let estimate = millis.map(|millis| Duration::from_millis(millis.try_into().unwrap_or(u64::MAX)));
    estimate.into_iter().chain(time_limit.map(|limit| limit.saturating_sub(elapsed))).min()
}

/// Formats the progress line: runs finished, time left, failures and speed. The least important
/// values come last, because a narrow terminal truncates the line.
fn status_text(
    progress: &fuzz::Progress,
    resumed_progress: &fuzz::Progress,
    elapsed: Duration,
    time_left: Option<Duration>,
    has_time_limit: bool,
) -> String {
    let elapsed_ms = elapsed.as_millis().max(1);
    let (new_runs, simulated_ns) =
        (progress.done - resumed_progress.done, u128::from(progress.time - resumed_progress.time));
    let mut text = if has_time_limit {
        format!("{} runs", format_number(progress.done))
    } else {
        format!("{} of {} runs", format_number(progress.done), format_number(progress.total))
    };
    if let Some(time_left) = time_left {
        let seconds = time_left.as_millis().div_ceil(1_000).try_into().unwrap_or(u64::MAX);
        text += &format!(", eta {:#}", HumanDuration(Duration::from_secs(seconds)));
    }
    for (property, runs) in &progress.found {
        text += &format!(", {} {}", property.name(), format_number(*runs));
    }
    if progress.unmet > 0 {
        text += &format!(", unmet {}", format_number(progress.unmet));
    }
    if progress.found.is_empty() && progress.unmet == 0 {
        text += ", 0 failed";
    }
    let speed = match new_runs * 1_000 / elapsed_ms {
        0 => format!("{} seeds/min", new_runs * 60_000 / elapsed_ms),
        per_second => format!("{} seeds/s", format_number(per_second)),
    };
    match simulated_ns / 1_000_000 / elapsed_ms {
        0 => format!("{text}, {speed}"),
        speedup => format!("{text}, {speed}, {}x real time", format_number(speedup)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::property::Property;
    use whitewater_scenario::scenario::capsule::RecordedFailure;

    #[test]
    fn progress_output_distinguishes_unmet_expectation_from_liveness_failure() {
        let mut progress = CampaignProgress::for_reruns(ProgressKind::Silent);
        progress.suggests_fail_fast = true;
        let unmet = format!("{}finally, measured false", RecordedFailure::EXPECTATION_PREFIX);
        for (seed, failure_path, facts) in
            [(1, vec!["expectation", "finally"], vec![unmet]), (2, vec![], vec![])]
        {
            progress.record_failure(
                &FailureGroup {
                    scenario: "a.json".to_owned(),
                    system: String::new(),
                    bug: None,
                    property: Property::Progress,
                    trail: failure_path,
                    runs: 1,
                    seed,
                    step: 1,
                    facts,
                    unmet: Vec::new(),
                    capsule: None,
                    shrunk: None,
                    explanation: Default::default(),
                },
                (seed == 2).then(|| "whitewater run a.json --seed 2".to_owned()),
            );
        }
        assert_eq!(
            Vec::from_iter(progress.failure_messages.into_values().flatten()),
            [
                "  found in seed 2 of a.json: cluster did not make progress (progress)\n    \
                 explain it now: whitewater run a.json --seed 2",
                "  found in seed 1 of a.json: expectation not met\n    \
                 the other runs continue; --fail-fast stops at the first failure"
            ]
        );
    }

    #[test]
    fn campaign_progress_line_shows_speed_and_remaining_time() {
        let mut progress =
            fuzz::Progress { done: 500, total: 2_000, time: 5_000_000_000_000, ..fuzz::Progress::default() };
        let (second, no_progress) = (Duration::from_secs(1), fuzz::Progress::default());
        assert_eq!(
            status_text(&progress, &no_progress, second, Some(3 * second), false),
            "500 of 2,000 runs, eta 3s, 0 failed, 500 seeds/s, 5,000x real time"
        );
        progress.found.insert(Property::LogMatching, 7);
        assert_eq!(
            status_text(&progress, &no_progress, second, Some(second), true),
            "500 runs, eta 1s, log_matching 7, 500 seeds/s, 5,000x real time"
        );
        let resumed_progress = fuzz::Progress { done: 400, ..no_progress };
        assert!(
            status_text(&progress, &resumed_progress, second, None, false)
                .starts_with("500 of 2,000 runs, log_matching 7, 100 seeds/s")
        );
    }

    #[test]
    fn time_left_is_estimated_from_work_once_enough_is_known() {
        let second = Duration::from_secs(1);
        let work = Work { done: 500, remaining: Some(1_500) };
        assert_eq!(time_left(work, 1, second, None), Some(3 * second));
        assert_eq!(time_left(work, 1, second, Some(2 * second)), Some(second));
        assert_eq!(time_left(Work { remaining: None, ..work }, 1, 100 * second, None), None);
        let barely_started = Work { done: 1, remaining: Some(99) };
        assert_eq!(time_left(barely_started, 1, second, None), None);
        assert_eq!(time_left(barely_started, 1, 60 * second, None), Some(99 * 60 * second));
        assert_eq!(time_left(barely_started, 200, second, None), Some(99 * second));
        assert_eq!(done_permille(work, second, None), 250);
        assert_eq!(done_permille(work, second, Some(2 * second)), 500);
    }
}
