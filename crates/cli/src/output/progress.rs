//! Shows progress on standard error: a bar on a terminal, otherwise lines at growing intervals.

use crate::args::Common;
use crate::args::choices::ProgressForm;
use crate::output::say;
use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::collections::BTreeMap;
use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};
use whitewater_campaign::fuzz;
use whitewater_campaign::group::Group;
use whitewater_report::words::grouped;

/// When the first line is printed. Each later line comes after twice the time of the one before.
const FIRST_LINE: Duration = Duration::from_secs(2);

/// A campaign that ends sooner than this shows its failures only in its report.
const FIRST_FAILURE: Duration = Duration::from_millis(500);

/// How progress is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// Not at all.
    Silent,
    /// As a bar on a terminal.
    Bar,
    /// As lines.
    Lines,
}

impl Form {
    /// The form that the user wants, as far as there is a terminal for it.
    pub(crate) fn of(common: &Common) -> Self {
        let wanted = match common.progress {
            ProgressForm::Auto => !common.quiet,
            ProgressForm::Bar | ProgressForm::Plain => true,
            ProgressForm::None => false,
        };
        match wanted {
            false => Self::Silent,
            true if common.progress != ProgressForm::Plain && stderr().is_terminal() => Self::Bar,
            true => Self::Lines,
        }
    }

    /// The form for `total` runs. A single run has no progress to show.
    fn for_runs(total: u128, common: &Common) -> Self {
        if total < 2 { Self::Silent } else { Self::of(common) }
    }
}

/// Shows how far some work has come.
pub(crate) enum Display {
    Silent,
    Bar(ProgressBar),
    /// Prints the next line after this time.
    Lines(Duration),
}

impl Display {
    pub(crate) fn new(form: Form) -> Self {
        Self::styled(form, 1_000, "  {bar:20} {wide_msg}")
    }

    fn styled(form: Form, length: u64, template: &str) -> Self {
        match form {
            Form::Silent => Self::Silent,
            Form::Bar => {
                let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr_with_hz(10));
                let style = ProgressStyle::with_template(template);
                Self::Bar(bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())))
            }
            Form::Lines => Self::Lines(FIRST_LINE),
        }
    }

    /// Updates the display. `permille` is how much is done, and `words` says more.
    pub(crate) fn tell(&mut self, elapsed: Duration, permille: u64, words: impl FnOnce() -> String) {
        match self {
            Self::Silent => {}
            Self::Bar(bar) => {
                bar.set_position(permille);
                bar.set_message(words());
            }
            Self::Lines(_) => self.line(elapsed, words),
        }
    }

    fn aside(&self, print: impl FnOnce()) {
        match self {
            Self::Bar(bar) => bar.suspend(print),
            Self::Silent | Self::Lines(_) => print(),
        }
    }

    /// Prints a line if this display uses lines and one is due.
    fn line(&mut self, elapsed: Duration, words: impl FnOnce() -> String) {
        if let Self::Lines(next) = self
            && elapsed >= *next
        {
            say(format_args!("  {}, after {} s", words(), next.as_secs()));
            *next *= 2;
        }
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        if let Self::Bar(bar) = self {
            bar.finish_and_clear();
        }
    }
}

/// The progress display of a fixed number of runs.
pub(crate) struct Progress {
    display: Display,
    began: Instant,
}

impl Progress {
    /// The display for `total` runs.
    pub(crate) fn new(total: u128, common: &Common) -> Self {
        let template = "  {bar:20} {human_pos} of {human_len} runs, eta {eta}{msg}";
        let length = u64::try_from(total).unwrap_or(u64::MAX);
        Self {
            display: Display::styled(Form::for_runs(total, common), length, template),
            began: Instant::now(),
        }
    }

    /// Updates the display after a run.
    pub(crate) fn update(&mut self, done: u128, total: u128, failed: u64) {
        if let Display::Bar(bar) = &self.display {
            // The template formats the counts, so a passing run costs no allocation.
            if failed > 0 {
                bar.set_message(format!(", {} failed", grouped(failed)));
            }
            bar.set_position(u64::try_from(done).unwrap_or(u64::MAX));
        }
        let words = || format!("{} of {} runs, {} failed", grouped(done), grouped(total), grouped(failed));
        self.display.line(self.began.elapsed(), words);
    }

    /// Prints something else without disturbing the bar.
    pub(crate) fn aside(&self, print: impl FnOnce()) {
        self.display.aside(print);
    }
}

/// The progress display of a campaign.
pub(crate) struct Pace {
    display: Display,
    began: Instant,
    /// The time limit, if there is one.
    limit: Option<Duration>,
    /// What an earlier process did. It took none of this time.
    before: fuzz::Progress,
    /// What has failed so far, each with its line unless that has been printed.
    found: BTreeMap<&'static str, Option<String>>,
}

impl Pace {
    /// The display for a campaign that starts here, perhaps with a time limit.
    pub(crate) fn new(before: fuzz::Progress, limit: Option<Duration>, common: &Common) -> Self {
        let form = Form::for_runs(before.total, common);
        Self { display: Display::new(form), began: Instant::now(), limit, before, found: BTreeMap::new() }
    }

    /// A display that shows nothing.
    pub(crate) fn silent() -> Self {
        Self {
            display: Display::Silent,
            began: Instant::now(),
            limit: None,
            before: fuzz::Progress::default(),
            found: BTreeMap::new(),
        }
    }

    /// Notes a failed run. The next update shows it, if it is the first violation of its property.
    pub(crate) fn failed(&mut self, failure: &Group) {
        let Group { property, seed, scenario, capsule, .. } = failure;
        let what = if failure.is_unmet_expectation() { "an unmet expectation" } else { property.name() };
        self.found.entry(what).or_insert_with(|| {
            let saved = capsule.as_ref().map_or(String::new(), |file| format!(", saved as {file}"));
            Some(format!("  found {what} in seed {seed} of {scenario}{saved}"))
        });
    }

    /// Updates the display.
    pub(crate) fn tell(&mut self, progress: &fuzz::Progress, now: Instant) {
        let (elapsed, limit, before) = (now.duration_since(self.began), self.limit, &self.before);
        if elapsed >= FIRST_FAILURE && !matches!(self.display, Display::Silent) {
            let lines = self.found.values_mut().filter_map(Option::take);
            lines.for_each(|line| self.display.aside(|| say(line)));
        }
        let words = || words(progress, before, elapsed, limit);
        self.display.tell(elapsed, permille(progress, elapsed, limit), words);
    }
}

/// The progress in thousandths, measured in runs or in time, whichever is further.
fn permille(progress: &fuzz::Progress, elapsed: Duration, limit: Option<Duration>) -> u64 {
    let of = |part: u128, whole: u128| part.min(whole) * 1_000 / whole.max(1);
    let time = limit.map_or(0, |limit| of(elapsed.as_millis(), limit.as_millis()));
    of(progress.done, progress.total).max(time) as u64
}

/// The number of runs, the time left, the failures and the speed. The end is cut off on a narrow terminal.
fn words(
    progress: &fuzz::Progress,
    before: &fuzz::Progress,
    elapsed: Duration,
    limit: Option<Duration>,
) -> String {
    let millis = elapsed.as_millis().max(1);
    let (own, time) = (progress.done - before.done, u128::from(progress.time - before.time));
    let mut words = match limit {
        None => format!("{} of {} runs", grouped(progress.done), grouped(progress.total)),
        Some(_) => format!("{} runs", grouped(progress.done)),
    };
    let left = (progress.total - progress.done.min(progress.total)) * millis / own.max(1);
    let left = limit.map_or(left, |limit| left.min(limit.saturating_sub(elapsed).as_millis()));
    let left = Duration::from_secs(left.div_ceil(1_000).try_into().unwrap_or(u64::MAX));
    words += &format!(", eta {:#}", HumanDuration(left));
    for (property, runs) in &progress.found {
        words += &format!(", {} {}", property.name(), grouped(*runs));
    }
    if progress.unmet > 0 {
        words += &format!(", unmet {}", grouped(progress.unmet));
    }
    if progress.found.is_empty() && progress.unmet == 0 {
        words += ", 0 failed";
    }
    let simulated = time / 1_000_000 / millis;
    words + &format!(", {} seeds/s, {}x real time", grouped(own * 1_000 / millis), grouped(simulated))
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::property::Property;

    #[test]
    fn an_unmet_expectation_is_not_announced_as_a_stall() {
        let mut pace = Pace::silent();
        for (seed, trail) in [(1, vec!["expectation", "finally"]), (2, Vec::new())] {
            pace.failed(&Group {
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
            Vec::from_iter(pace.found.into_values().flatten()),
            ["  found an unmet expectation in seed 1 of a.json", "  found progress in seed 2 of a.json"]
        );
    }

    #[test]
    fn the_words_say_how_fast_and_how_long() {
        let mut progress =
            fuzz::Progress { done: 500, total: 2_000, time: 5_000_000_000_000, ..fuzz::Progress::default() };
        let (second, none) = (Duration::from_secs(1), fuzz::Progress::default());
        assert_eq!(
            words(&progress, &none, second, None),
            "500 of 2,000 runs, eta 3s, 0 failed, 500 seeds/s, 5,000x real time"
        );
        progress.found.insert(Property::LogMatching, 7);
        assert_eq!(
            words(&progress, &none, second, Some(2 * second)),
            "500 runs, eta 1s, log_matching 7, 500 seeds/s, 5,000x real time"
        );
        assert!(words(&progress, &none, 240 * second, None).starts_with("500 of 2,000 runs, eta 12m, "));
        let before = fuzz::Progress { done: 400, ..none };
        assert!(words(&progress, &before, second, None).contains("eta 15s, log_matching 7, 100 seeds/s"));
        assert_eq!(permille(&progress, second, None), 250);
        assert_eq!(permille(&progress, second, Some(2 * second)), 500);
    }
}
