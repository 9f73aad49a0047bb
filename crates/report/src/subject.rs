//! Describes what a report is about: a scenario together with the user's command-line options. Also
//! builds the commands that reproduce the scenario's runs.

use crate::text::format::printable;
use std::collections::BTreeMap;
use std::fmt;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::exemptions::ExemptionSource;
use whitewater_components::kinds;
use whitewater_scenario::VARIANT_PATH;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, TimelineEntry};
use whitewater_scenario::scenario::{Scenario, is_terminal_control};

/// A scenario with the seeds and options that the user requested.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The scenario's name as shown in reports.
    pub name: String,
    /// The path of the scenario file, in a form that the user can pass back on the command line.
    pub file: String,
    /// The variant of that file, if the command runs each as a scenario of its own.
    pub variant: Option<String>,
    /// Whether the result must decide the scenario, and each of its faults and expectations. That holds for what the user
    /// has written, unless the command only shows a run.
    pub is_required: bool,
    /// The parsed scenario.
    pub scenario: Scenario,
    /// The seeds to run.
    pub seeds: SeedRange,
    /// Whether the scenario has a fixed seed and ignores the requested seeds.
    pub fixed: bool,
    /// The command-line options.
    pub asked: CommandOptions,
}

/// The command-line options that affect a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandOptions {
    /// The prefix of every command that a report prints: the name of this executable, followed by
    /// `--program` if the user gave that flag.
    pub program: String,
    /// The system under test and the planted bug, if the user chose them with `--system` or `--bug`.
    pub overrides: Overrides,
    /// The scenario settings that the user overrode with `--set`, each as `path=value`.
    pub settings: Vec<String>,
    /// Whether a run stops at the first protocol invariant violation, instead of continuing to see
    /// whether a safety or liveness property is violated too.
    pub stop_early: bool,
    /// Whether each run's client history is also checked by the independent linearizability checker
    /// (`--judge`).
    pub judge: bool,
}

/// The option that names an external program, as it appears in [`CommandOptions::program`].
const PROGRAM_FLAG: &str = " --program ";

/// Appends `--program` and the quoted `external_command` to `command_prefix`. Any `--program` flag
/// that the prefix already has is replaced.
#[must_use]
pub fn with_external_program(command_prefix: &str, external_command: &str) -> String {
    let executable =
        command_prefix.split_once(PROGRAM_FLAG).map_or(command_prefix, |(executable, _)| executable);
    format!(
        "{executable}{PROGRAM_FLAG}{}",
        shlex::try_quote(external_command).unwrap_or(external_command.into())
    )
}

/// Splits a command prefix into the executable and the project flags (`--project`, `--no-project`,
/// the components and the timeouts). A trailing `--program` flag is dropped.
fn split_project_flags(command_prefix: &str) -> (&str, &str) {
    let before_program_flag = command_prefix
        .split_once(PROGRAM_FLAG)
        .map_or(command_prefix, |(before_program_flag, _)| before_program_flag);
    let flag_names = [
        " --test-name ",
        " --old-program ",
        " --project ",
        " --no-project",
        " --start-timeout ",
        " --step-timeout ",
    ];
    let component_flags = kinds().flat_map(|kind| kind.flags()).map(|flag| format!(" {flag} "));
    let flags = flag_names.map(str::to_owned).into_iter().chain(component_flags);
    let first_flag_offset = flags.filter_map(|flag| before_program_flag.find(&flag)).min();
    before_program_flag.split_at(first_flag_offset.unwrap_or(before_program_flag.len()))
}

/// Returns `command_prefix` with its project flags replaced by `flags`, unless `flags` is empty.
pub(crate) fn with_project_flags(command_prefix: &str, flags: &[String]) -> String {
    let base_command = if flags.is_empty() { command_prefix } else { split_project_flags(command_prefix).0 };
    flags.iter().fold(base_command.to_owned(), |line, flag| format!("{line} {}", shell_quote(flag)))
}

impl CommandOptions {
    /// Returns the arguments that select the project, the components and the timeouts, if they were given.
    pub(crate) fn project_flags(&self) -> Vec<String> {
        shlex::split(split_project_flags(&self.program).1).unwrap_or_default()
    }

    /// The command that starts the external program, if one is tested.
    pub(crate) fn external_program(&self) -> Option<String> {
        shlex::split(self.program.split_once(PROGRAM_FLAG)?.1)?.pop()
    }
}

/// The Raft implementation that a scenario tests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SystemUnderTest {
    /// The name of the system, or the command of an external program.
    pub(crate) system: String,
    /// The name of the bug that is deliberately planted in the system, if any.
    pub(crate) bug: Option<String>,
    pub(crate) is_external: bool,
}

impl SystemUnderTest {
    /// Returns the distinct systems that these scenarios test. A system's `bug` is set only if all of
    /// that system's scenarios plant the same bug.
    pub(crate) fn distinct_systems<'a>(subjects: impl Iterator<Item = &'a Subject>) -> Vec<Self> {
        let mut systems: Vec<Self> = Vec::new();
        for system in subjects.map(Subject::tested_system) {
            match systems.iter_mut().find(|existing| existing.system == system.system) {
                Some(existing) if existing.bug != system.bug => existing.bug = None,
                Some(_) => {}
                None => systems.push(system),
            }
        }
        systems
    }
}

/// Returns the start of the line that is printed before testing: `Testing <systems> on <scenarios>`.
#[must_use]
pub fn start_message(subjects: &[&Subject]) -> String {
    let systems: Vec<String> = SystemUnderTest::distinct_systems(subjects.iter().copied())
        .iter()
        .map(SystemUnderTest::to_string)
        .collect();
    let scenarios_text = match subjects {
        [subject] => printable(&subject.file),
        _ => format!("{} scenarios", subjects.len()),
    };
    format!("Testing {} on {scenarios_text}", systems.join(", "))
}

impl fmt::Display for SystemUnderTest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match printable(&self.system).as_str() {
            command if self.is_external => write!(f, "program `{command}`")?,
            "whitewater" => f.write_str("built-in Raft")?,
            name => f.write_str(name)?,
        }
        self.bug.iter().try_for_each(|bug| write!(f, " (bug: {})", printable(bug)))
    }
}

impl Subject {
    pub(crate) fn has_two_releases(&self) -> bool {
        self.scenario.plan(self.seeds.first()).has_two_releases()
    }

    /// One run that a command only shows.
    #[must_use]
    pub fn of_seed(name: String, file: String, scenario: Scenario, seed: u64, asked: CommandOptions) -> Self {
        let seeds = SeedRange::single(seed);
        Self { name, file, variant: None, is_required: false, scenario, seeds, fixed: false, asked }
    }

    /// Identifies the scenario within a campaign. The variants of a file share its path.
    #[must_use]
    pub fn id(&self) -> String {
        self.variant.as_ref().map_or_else(|| self.file.clone(), |name| format!("{} ({name})", self.file))
    }

    /// A comparison selects its variants as `--set` does.
    pub(crate) fn is_variant(&self) -> bool {
        self.variant.is_some() || self.overrides_field(VARIANT_PATH)
    }

    /// Returns true if the user has written the expectations, in the file or with `--set`.
    pub(crate) fn requires_expectations(&self) -> bool {
        self.is_required || self.overrides_field("expect")
    }

    /// Returns true if the user has written the faults, in the file or with `--set`.
    pub(crate) fn requires_faults(&self) -> bool {
        self.is_required || self.overrides_field("timeline")
    }

    fn overrides_field(&self, field: &str) -> bool {
        self.asked.settings.iter().any(|setting| setting.split(['=', '.', '[']).next() == Some(field))
    }

    /// The command that starts the external program, from `--program` or the project file.
    pub(crate) fn external_program(&self) -> Option<String> {
        self.asked.external_program().or_else(|| self.scenario.project_program().map(str::to_owned))
    }

    /// Returns the system that this scenario tests, after applying the command-line overrides.
    pub(crate) fn tested_system(&self) -> SystemUnderTest {
        let mut plan = self.scenario.plan(self.seeds.first());
        self.asked.overrides.apply(&mut plan);
        let external_command = self.external_program().filter(|_| plan.system.name == EXTERNAL_SYSTEM);
        SystemUnderTest {
            is_external: external_command.is_some(),
            system: external_command.unwrap_or(plan.system.name),
            bug: plan.system.bug,
        }
    }

    /// Returns the command that reruns this scenario with `seed`, followed by `extra_args`.
    #[must_use]
    pub fn rerun_command(&self, seed: u64, extra_args: &str) -> String {
        self.format_command("run", &format!("--seed {seed}"), extra_args)
    }

    /// Like [`Subject::rerun_command`], but the command explains the run.
    pub(crate) fn why_command(&self, seed: u64, extra_args: &str) -> String {
        self.format_command("why", &format!("--seed {seed}"), extra_args)
    }

    /// Returns the command that reproduces the run of `seed` and prints its trace. For a capsule (saved
    /// failing run), the command is `replay`, which also verifies that the run matches the saved one.
    #[must_use]
    pub fn reproduce_command(&self, seed: u64) -> String {
        let extra_args = "--trace short";
        match self.scenario.recorded_failure() {
            Some(_) => format!(
                "{} replay {}{} {extra_args}",
                self.asked.program,
                shell_quote(&self.file),
                self.exemption_options()
            ),
            None => self.rerun_command(seed, extra_args),
        }
    }

    /// Returns the command that reruns this scenario with all its seeds.
    #[must_use]
    pub fn rerun_all_command(&self) -> String {
        match (self.seeds.first(), self.seeds.last()) {
            (first, last) if first == last => self.rerun_command(first, ""),
            (_, _) => self.format_command("run", &format!("--seeds {}", self.seeds.to_argument()), ""),
        }
    }

    /// Returns the command that runs `count` seeds of this scenario, from its first one on.
    pub(crate) fn command_with_more_seeds(&self, count: u64) -> String {
        let last = self.seeds.first().saturating_add(count - 1);
        self.format_command("run", &format!("--seeds {}..{last}", last - (count - 1)), "")
    }

    /// Formats the seed range, followed by `(fixed)` if the scenario has a fixed seed.
    #[must_use]
    pub fn seeds(&self) -> String {
        format!("{}{}", self.seeds, if self.fixed { " (fixed)" } else { "" })
    }

    /// Returns the scenario's timeline of scheduled actions for `seed`.
    #[must_use]
    pub fn timeline(&self, seed: u64) -> Vec<TimelineEntry> {
        self.scenario.plan(seed).timeline
    }

    /// Returns the `--waive`, `--known-failure` and `--no-known-failures` flags that the user gave. Each
    /// flag is preceded by a space.
    #[must_use]
    pub fn exemption_options(&self) -> String {
        let exemptions = self.scenario.exemptions();
        let waivers =
            exemptions.waivers().iter().filter(|waiver| waiver.source == ExemptionSource::CommandLine);
        let known_failures = exemptions
            .known_failures()
            .iter()
            .filter(|failure| failure.source == ExemptionSource::CommandLine);
        waivers
            .map(|waiver| format!(" --waive {}", waiver.property.name()))
            .chain(
                known_failures
                    .map(|failure| format!(" --known-failure {}", shell_quote(&failure.cause.to_string()))),
            )
            .chain(exemptions.is_strict().then(|| " --no-known-failures".to_owned()))
            .collect()
    }

    fn format_command(&self, subcommand: &str, seed_args: &str, extra_args: &str) -> String {
        let CommandOptions { program, overrides, settings, stop_early, judge: checks_linearizability } =
            &self.asked;
        let mut command_line = format!("{program} {subcommand} {} {seed_args}", shell_quote(&self.file));
        settings.iter().for_each(|setting| command_line += &format!(" --set {}", shell_quote(setting)));
        if let Some(name) = &self.variant {
            command_line += &format!(" --set {}", shell_quote(&variant_setting(name)));
        }
        // Otherwise `run` would compare the variants, none of which is this scenario.
        if !self.scenario.variants().is_empty() {
            command_line += " --set 'variants={}'";
        }
        for (option, value) in [("--system", &overrides.system), ("--bug", &overrides.bug)] {
            // An external program is selected by `--program`, which precedes the subcommand.
            if let Some(value) = value.as_ref().filter(|value| *value != EXTERNAL_SYSTEM) {
                command_line += &format!(" {option} {}", shell_quote(value));
            }
        }
        command_line += &self.exemption_options();
        if *stop_early {
            command_line += " --stop early";
        }
        if *checks_linearizability {
            command_line += " --judge";
        }
        if !extra_args.is_empty() {
            command_line += &format!(" {extra_args}");
        }
        command_line
    }
}

/// The argument of `--set` that selects a variant.
#[must_use]
pub fn variant_setting(name: &str) -> String {
    format!("{VARIANT_PATH}={}", variant_value(name))
}

/// A variant's name as the value of a setting. It needs quotes only if it could be read as JSON.
#[must_use]
pub fn variant_value(name: &str) -> String {
    let is_plain = name.starts_with(char::is_alphanumeric) && name.trim() == name;
    if is_plain { name.to_owned() } else { serde_json::Value::from(name).to_string() }
}

/// The min and max value of each option of the system under test in these scenarios.
pub(crate) fn option_ranges<'a>(subjects: impl Iterator<Item = &'a Subject>) -> BTreeMap<String, (u64, u64)> {
    let mut ranges = BTreeMap::new();
    for subject in subjects {
        for system_config in subject.scenario.system_configs() {
            let system_override =
                subject.asked.overrides.system.as_ref().filter(|name| **name != system_config.name);
            for (name, value) in
                system_override.map(|name| system_config.for_system(name)).unwrap_or(system_config).options
            {
                let name = name.rsplit('.').next().unwrap_or_default().to_owned();
                let (min, max) = ranges.entry(name).or_insert((value, value));
                (*min, *max) = (value.min(*min), value.max(*max));
            }
        }
    }
    ranges
}

pub(crate) fn describe_option_ranges(ranges: BTreeMap<String, (u64, u64)>) -> impl Iterator<Item = String> {
    let describe = |(name, (min, max))| {
        if min == max { format!("{name}={min}") } else { format!("{name}={min}..{max}") }
    };
    ranges.into_iter().map(describe)
}

/// Quotes a word for the shell if needed.
#[must_use]
pub fn shell_quote(word: &str) -> String {
    let needs_no_quoting = |c: char| c.is_ascii_alphanumeric() || "-_./:=+@%".contains(c);
    match !word.is_empty() && word.chars().all(needs_no_quoting) {
        true => word.to_owned(),
        false if word.contains(is_terminal_control) => {
            format!("$'{}'", word.chars().map(escape_char).collect::<String>())
        }
        false => shlex::try_quote(word).expect("NUL is a control character").into_owned(),
    }
}

/// Escapes a character for the shell's `$'...'` quoting. Control characters become `\u` sequences.
fn escape_char(c: char) -> String {
    match c {
        '\'' | '\\' => format!("\\{c}"),
        c if is_terminal_control(c) => format!("\\u{:04x}", u32::from(c)),
        c => c.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject_for_file(file: &str) -> Subject {
        let options = CommandOptions { program: "whitewater".to_owned(), ..CommandOptions::default() };
        let seeds = "3..9".parse().unwrap();
        let text = r#"{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s" }"#;
        let scenario = Scenario::parse(file, text).unwrap();
        Subject {
            name: "a".to_owned(),
            file: file.to_owned(),
            scenario,
            seeds,
            variant: None,
            is_required: false,
            fixed: false,
            asked: options,
        }
    }

    #[test]
    fn rerun_command_includes_all_options_that_affect_the_run() {
        let mut subject = subject_for_file("scenarios/a.json");
        assert_eq!(subject.rerun_command(7, ""), "whitewater run scenarios/a.json --seed 7");
        subject.asked.overrides =
            Overrides { system: Some("noraft".to_owned()), bug: Some("a-bug".to_owned()) };
        (subject.asked.stop_early, subject.asked.judge) = (true, true);
        subject.asked.settings = vec!["run_for=5s".to_owned(), "chaos[0].every=1s".to_owned()];
        let expected_command = "whitewater run scenarios/a.json --seed 7 --set run_for=5s --set 'chaos[0].every=1s' \
                    --system noraft --bug a-bug --stop early --judge --trace short";
        assert_eq!(subject.rerun_command(7, "--trace short"), expected_command);
        assert!(
            subject.rerun_all_command().starts_with("whitewater run scenarios/a.json --seeds 3..9 --set")
        );
        subject.seeds = SeedRange::single(3);
        assert!(subject.rerun_all_command().starts_with("whitewater run scenarios/a.json --seed 3 --set"));
    }

    #[test]
    fn special_characters_are_quoted_for_the_shell() {
        assert_eq!(
            subject_for_file("my file.json").rerun_command(1, ""),
            "whitewater run 'my file.json' --seed 1"
        );
        assert_eq!(shell_quote("it's"), "\"it's\"");
        assert_eq!(shell_quote(""), "''");
        assert_eq!(shell_quote("$(rm)"), "'$(rm)'");
        assert_eq!(shell_quote("a\u{1b}[2J'b\\c\u{202e}.json"), r"$'a\u001b[2J\'b\\c\u202e.json'");
    }

    #[test]
    fn seed_label_says_fixed_when_scenario_has_a_fixed_seed() {
        let mut fixed_seed_subject = subject_for_file("a.json");
        (fixed_seed_subject.seeds, fixed_seed_subject.fixed) = (SeedRange::single(8), true);
        assert_eq!(fixed_seed_subject.seeds(), "seed 8 (fixed)");
        assert_eq!(subject_for_file("a.json").seeds(), "seeds 3..9");
    }
}
