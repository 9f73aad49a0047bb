//! The scenario that a report is about, with the user's options, and the commands that reproduce its
//! runs.

use crate::text::format::printable;
use std::fmt;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::exemptions::Source;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, TimelineEntry};
use whitewater_scenario::scenario::{Scenario, is_terminal_control};

#[doc(hidden)]
pub use crate::compat::subject::*;

/// A scenario with the seeds and options that the user requested.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The name to show.
    pub name: String,
    /// The path of the file, as the user can pass it to the command again.
    pub file: String,
    /// The scenario itself.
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
    /// The start of every command that a report shows: the name of this executable, and `--program` if it was given.
    pub program: String,
    /// The system and the bug, if the user gave them.
    pub overrides: Overrides,
    /// The changes to the scenario, as `path=value`.
    pub settings: Vec<String>,
    /// Whether a protocol invariant violation ends the run.
    pub stop_early: bool,
    /// Whether the independent linearizability checker checks each run (`--judge`).
    pub judge: bool,
}

/// The option that names an external program, as it appears in [`CommandOptions::program`].
const PROGRAM_OPTION: &str = " --program ";

/// Returns the command prefix `program` with `--program command`, replacing any existing one.
#[must_use]
pub fn with_external(program: &str, command: &str) -> String {
    let executable = program.split_once(PROGRAM_OPTION).map_or(program, |(executable, _)| executable);
    format!("{executable}{PROGRAM_OPTION}{}", shlex::try_quote(command).unwrap_or(command.into()))
}

/// Splits the start of a command line, up to `--program`, into the executable and its project flags.
fn split_project_flags(program: &str) -> (&str, &str) {
    let start = program.split_once(PROGRAM_OPTION).map_or(program, |(start, _)| start);
    let flags = [" --project ", " --no-project", " --start-timeout ", " --step-timeout "];
    let flags = flags.iter().filter_map(|flag| start.find(flag)).min();
    start.split_at(flags.unwrap_or(start.len()))
}

/// Returns the command prefix `program` with its project flags replaced by `flags`, unless `flags` is
/// empty.
pub(crate) fn with_project_flags(program: &str, flags: &[String]) -> String {
    let start = if flags.is_empty() { program } else { split_project_flags(program).0 };
    flags.iter().fold(start.to_owned(), |line, flag| format!("{line} {}", quoted(flag)))
}

impl CommandOptions {
    /// Returns the arguments `--project FILE`, `--no-project` and the timeout flags, if they were given.
    pub(crate) fn project_flags(&self) -> Vec<String> {
        shlex::split(split_project_flags(&self.program).1).unwrap_or_default()
    }

    /// The command that starts the external program, if one is tested.
    pub(crate) fn external_program(&self) -> Option<String> {
        shlex::split(self.program.split_once(PROGRAM_OPTION)?.1)?.pop()
    }
}

/// The system that runs a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SystemUnderTest {
    /// The name of the system, or the command of an external program.
    pub(crate) system: String,
    /// The planted bug.
    pub(crate) bug: Option<String>,
    pub(crate) is_external: bool,
}

impl SystemUnderTest {
    /// The systems of these scenarios. A bug is named if all scenarios of its system have it.
    pub(crate) fn distinct<'a>(subjects: impl Iterator<Item = &'a Subject>) -> Vec<Self> {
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

/// The start of the line that announces a test of these scenarios.
#[must_use]
pub fn announcement(subjects: &[&Subject]) -> String {
    let systems: Vec<String> =
        SystemUnderTest::distinct(subjects.iter().copied()).iter().map(SystemUnderTest::to_string).collect();
    let scenarios = match subjects {
        [only] => printable(&only.file),
        _ => format!("{} scenarios", subjects.len()),
    };
    format!("Testing {} on {scenarios}", systems.join(", "))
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
    /// The command that starts the external program, from `--program` or the project file.
    pub(crate) fn external_program(&self) -> Option<String> {
        self.asked.external_program().or_else(|| self.scenario.project_program().map(str::to_owned))
    }

    /// The system that runs this scenario.
    pub(crate) fn tested_system(&self) -> SystemUnderTest {
        let mut plan = self.scenario.plan(self.seeds.first());
        self.asked.overrides.apply(&mut plan);
        let external = self.external_program().filter(|_| plan.system.name == EXTERNAL_SYSTEM);
        SystemUnderTest {
            is_external: external.is_some(),
            system: external.unwrap_or(plan.system.name),
            bug: plan.system.bug,
        }
    }

    /// The command that repeats the run of `seed`, with `extra_args` at its end.
    #[must_use]
    pub fn rerun_command(&self, seed: u64, extra_args: &str) -> String {
        self.command(&format!("--seed {seed}"), extra_args)
    }

    /// Returns the command that reproduces the run of `seed` and prints its trace. For a capsule this is
    /// `replay`, which also checks that the run is identical.
    #[must_use]
    pub fn reproduce_command(&self, seed: u64) -> String {
        let extra_args = "--trace short";
        match self.scenario.recorded_failure() {
            Some(_) => format!(
                "{} replay {}{} {extra_args}",
                self.asked.program,
                quoted(&self.file),
                self.exemption_options()
            ),
            None => self.rerun_command(seed, extra_args),
        }
    }

    /// The command that repeats all runs.
    #[must_use]
    pub fn rerun_all_command(&self) -> String {
        match (self.seeds.first(), self.seeds.last()) {
            (first, last) if first == last => self.rerun_command(first, ""),
            (_, _) => self.command(&format!("--seeds {}", self.seeds.to_argument()), ""),
        }
    }

    /// The seeds as text.
    #[must_use]
    pub fn seeds(&self) -> String {
        format!("{}{}", self.seeds, if self.fixed { " (fixed)" } else { "" })
    }

    /// The timeline for a seed.
    #[must_use]
    pub fn timeline(&self, seed: u64) -> Vec<TimelineEntry> {
        self.scenario.plan(seed).without_annotations().timeline
    }

    /// The options for waivers and known failures that the user gave, each after a space.
    #[must_use]
    pub fn exemption_options(&self) -> String {
        let exemptions = self.scenario.exemptions();
        let waivers = exemptions.waivers().iter().filter(|waiver| waiver.source == Source::CommandLine);
        let known =
            exemptions.known_failures().iter().filter(|failure| failure.source == Source::CommandLine);
        waivers
            .map(|waiver| format!(" --waive {}", waiver.property.name()))
            .chain(known.map(|failure| format!(" --known-failure {}", quoted(&failure.cause.to_string()))))
            .chain(exemptions.is_strict().then(|| " --no-known-failures".to_owned()))
            .collect()
    }

    fn command(&self, seeds: &str, extra_args: &str) -> String {
        let CommandOptions { program, overrides, settings, stop_early, judge } = &self.asked;
        let mut line = format!("{program} run {} {seeds}", quoted(&self.file));
        settings.iter().for_each(|setting| line += &format!(" --set {}", quoted(setting)));
        for (option, value) in [("--system", &overrides.system), ("--bug", &overrides.bug)] {
            // An external program is selected by `--program`, which precedes the subcommand.
            if let Some(value) = value.as_ref().filter(|value| *value != EXTERNAL_SYSTEM) {
                line += &format!(" {option} {}", quoted(value));
            }
        }
        line += &self.exemption_options();
        if *stop_early {
            line += " --stop early";
        }
        if *judge {
            line += " --judge";
        }
        if !extra_args.is_empty() {
            line += &format!(" {extra_args}");
        }
        line
    }
}

/// Quotes a word for the shell if needed.
#[must_use]
pub fn quoted(word: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_./:=+@%".contains(c);
    match !word.is_empty() && word.chars().all(is_safe) {
        true => word.to_owned(),
        false if word.contains(is_terminal_control) => {
            format!("$'{}'", word.chars().map(escape_char).collect::<String>())
        }
        false => shlex::try_quote(word).expect("NUL is a control character").into_owned(),
    }
}

/// Escapes a character between `$'` and `'`. Control characters become escape sequences.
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

    fn subject(file: &str) -> Subject {
        let options = CommandOptions { program: "whitewater".to_owned(), ..CommandOptions::default() };
        let seeds = "3..9".parse().unwrap();
        let text = r#"{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s" }"#;
        let scenario = Scenario::parse(file, text).unwrap();
        Subject { name: "a".to_owned(), file: file.to_owned(), scenario, seeds, fixed: false, asked: options }
    }

    #[test]
    fn rerun_command_includes_all_options_that_affect_the_run() {
        let mut subject = subject("scenarios/a.json");
        assert_eq!(subject.rerun_command(7, ""), "whitewater run scenarios/a.json --seed 7");
        subject.asked.overrides =
            Overrides { system: Some("noraft".to_owned()), bug: Some("a-bug".to_owned()) };
        (subject.asked.stop_early, subject.asked.judge) = (true, true);
        subject.asked.settings = vec!["run_for=5s".to_owned(), "chaos[0].every=1s".to_owned()];
        let line = "whitewater run scenarios/a.json --seed 7 --set run_for=5s --set 'chaos[0].every=1s' \
                    --system noraft --bug a-bug --stop early --judge --trace short";
        assert_eq!(subject.rerun_command(7, "--trace short"), line);
        assert!(
            subject.rerun_all_command().starts_with("whitewater run scenarios/a.json --seeds 3..9 --set")
        );
        subject.seeds = SeedRange::single(3);
        assert!(subject.rerun_all_command().starts_with("whitewater run scenarios/a.json --seed 3 --set"));
    }

    #[test]
    fn special_characters_are_quoted_for_the_shell() {
        assert_eq!(subject("my file.json").rerun_command(1, ""), "whitewater run 'my file.json' --seed 1");
        assert_eq!(quoted("it's"), "\"it's\"");
        assert_eq!(quoted(""), "''");
        assert_eq!(quoted("$(rm)"), "'$(rm)'");
        assert_eq!(quoted("a\u{1b}[2J'b\\c\u{202e}.json"), r"$'a\u001b[2J\'b\\c\u202e.json'");
    }

    #[test]
    fn fixed_seed_is_labelled_as_fixed() {
        let mut fixed_seed = subject("a.json");
        (fixed_seed.seeds, fixed_seed.fixed) = (SeedRange::single(8), true);
        assert_eq!(fixed_seed.seeds(), "seed 8 (fixed)");
        assert_eq!(subject("a.json").seeds(), "seeds 3..9");
    }
}
