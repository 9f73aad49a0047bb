//! The scenario that a report is about, as the user asked for it, and the commands that repeat its runs.

use crate::text::format::printable;
use std::fmt;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::exemptions::Source;
use whitewater_scenario::plan::{PROGRAM, TimelineAct};
use whitewater_scenario::scenario::{Scenario, steers};

/// A scenario as the user asked for it.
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
    /// The arguments of the command.
    pub asked: Asked,
}

/// The arguments of the command that affect a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Asked {
    /// The start of every command that a report shows: the name of this executable, and `--program` if it was given.
    pub program: String,
    /// The system and the bug, if the user gave them.
    pub overrides: Overrides,
    /// The changes to the scenario, as `path=value`.
    pub settings: Vec<String>,
    /// Whether an early finding ends a run.
    pub stop_early: bool,
    /// Whether the independent judge checks each run.
    pub judge: bool,
}

/// The option that names an external program, as it stands in [`Asked::program`].
const PROGRAM_OPTION: &str = " --program ";

/// The start of a command line that tests the external program `command`, in place of any other.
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

/// The start of a command line with these project flags in place of its own, if there are any.
pub(crate) fn with_project_flags(program: &str, flags: &[String]) -> String {
    let start = if flags.is_empty() { program } else { split_project_flags(program).0 };
    flags.iter().fold(start.to_owned(), |line, flag| format!("{line} {}", quoted(flag)))
}

impl Asked {
    /// The words of `--project FILE`, `--no-project` and the timeout flags, if they were given.
    pub(crate) fn project_flags(&self) -> Vec<String> {
        shlex::split(split_project_flags(&self.program).1).unwrap_or_default()
    }

    /// The command that starts the external program, if one is tested.
    pub(crate) fn external(&self) -> Option<String> {
        shlex::split(self.program.split_once(PROGRAM_OPTION)?.1)?.pop()
    }
}

/// The system that runs a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tested {
    /// The name of the system, or the command of an external program.
    pub(crate) system: String,
    /// The planted bug.
    pub(crate) bug: Option<String>,
    pub(crate) is_external: bool,
}

impl Tested {
    /// The systems of these scenarios. A bug is named if all scenarios of its system have it.
    pub(crate) fn all<'a>(subjects: impl Iterator<Item = &'a Subject>) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for tested in subjects.map(Subject::tested) {
            match all.iter_mut().find(|known| known.system == tested.system) {
                Some(known) if known.bug != tested.bug => known.bug = None,
                Some(_) => {}
                None => all.push(tested),
            }
        }
        all
    }
}

/// The start of the line that announces a test of these scenarios.
#[must_use]
pub fn announcement(subjects: &[&Subject]) -> String {
    let systems: Vec<String> = Tested::all(subjects.iter().copied()).iter().map(Tested::to_string).collect();
    let scenarios = match subjects {
        [only] => printable(&only.file),
        _ => format!("{} scenarios", subjects.len()),
    };
    format!("Testing {} on {scenarios}", systems.join(", "))
}

impl fmt::Display for Tested {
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
    pub(crate) fn external(&self) -> Option<String> {
        self.asked.external().or_else(|| self.scenario.project_program().map(str::to_owned))
    }

    /// The system that runs this scenario.
    pub(crate) fn tested(&self) -> Tested {
        let mut plan = self.scenario.plan(self.seeds.first());
        self.asked.overrides.apply(&mut plan);
        let external = self.external().filter(|_| plan.system.name == PROGRAM);
        Tested {
            is_external: external.is_some(),
            system: external.unwrap_or(plan.system.name),
            bug: plan.system.bug,
        }
    }

    /// The command that repeats the run of `seed`, with `tail` at its end.
    #[must_use]
    pub fn repeat(&self, seed: u64, tail: &str) -> String {
        self.command(&format!("--seed {seed}"), tail)
    }

    /// The command that shows the run of `seed` again, with its trace. For a capsule this is `replay`, which also
    /// checks that the run is identical.
    #[must_use]
    pub fn again(&self, seed: u64) -> String {
        let tail = "--trace short";
        match self.scenario.found() {
            Some(_) => format!(
                "{} replay {}{} {tail}",
                self.asked.program,
                quoted(&self.file),
                self.exemption_options()
            ),
            None => self.repeat(seed, tail),
        }
    }

    /// The command that repeats all runs.
    #[must_use]
    pub fn repeat_all(&self) -> String {
        match (self.seeds.first(), self.seeds.last()) {
            (first, last) if first == last => self.repeat(first, ""),
            (_, _) => self.command(&format!("--seeds {}", self.seeds.argument()), ""),
        }
    }

    /// The seeds as text.
    #[must_use]
    pub fn seeds(&self) -> String {
        format!("{}{}", self.seeds, if self.fixed { " (fixed)" } else { "" })
    }

    /// The timeline for a seed.
    #[must_use]
    pub fn timeline(&self, seed: u64) -> Vec<TimelineAct> {
        self.scenario.plan(seed).without_annotations().timeline
    }

    /// The options for waivers and known failures that the user gave, each after a space.
    #[must_use]
    pub fn exemption_options(&self) -> String {
        let exemptions = self.scenario.exemptions();
        let waivers = exemptions.waivers().iter().filter(|one| one.source == Source::CommandLine);
        let known = exemptions.known_failures().iter().filter(|one| one.source == Source::CommandLine);
        waivers
            .map(|one| format!(" --waive {}", one.property.name()))
            .chain(known.map(|one| format!(" --known-failure {}", quoted(&one.cause.to_string()))))
            .chain(exemptions.is_strict().then(|| " --no-known-failures".to_owned()))
            .collect()
    }

    fn command(&self, seeds: &str, tail: &str) -> String {
        let Asked { program, overrides, settings, stop_early, judge } = &self.asked;
        let mut line = format!("{program} run {} {seeds}", quoted(&self.file));
        settings.iter().for_each(|setting| line += &format!(" --set {}", quoted(setting)));
        for (option, value) in [("--system", &overrides.system), ("--bug", &overrides.bug)] {
            // A program is named before the command.
            if let Some(value) = value.as_ref().filter(|value| *value != PROGRAM) {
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
        if !tail.is_empty() {
            line += &format!(" {tail}");
        }
        line
    }
}

/// Quotes a word for the shell if needed.
#[must_use]
pub fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=+@%".contains(c);
    match !word.is_empty() && word.chars().all(plain) {
        true => word.to_owned(),
        false if word.contains(steers) => format!("$'{}'", word.chars().map(spelt).collect::<String>()),
        false => shlex::try_quote(word).expect("NUL is a control character").into_owned(),
    }
}

/// Escapes a character between `$'` and `'`. Control characters become escape sequences.
fn spelt(c: char) -> String {
    match c {
        '\'' | '\\' => format!("\\{c}"),
        c if steers(c) => format!("\\u{:04x}", u32::from(c)),
        c => c.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(file: &str) -> Subject {
        let asked = Asked { program: "whitewater".to_owned(), ..Asked::default() };
        let seeds = "3..9".parse().unwrap();
        let text = r#"{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s" }"#;
        let scenario = Scenario::parse(file, text).unwrap();
        Subject { name: "a".to_owned(), file: file.to_owned(), scenario, seeds, fixed: false, asked }
    }

    #[test]
    fn the_line_carries_all_that_has_a_say() {
        let mut subject = subject("scenarios/a.json");
        assert_eq!(subject.repeat(7, ""), "whitewater run scenarios/a.json --seed 7");
        subject.asked.overrides =
            Overrides { system: Some("noraft".to_owned()), bug: Some("a-bug".to_owned()) };
        (subject.asked.stop_early, subject.asked.judge) = (true, true);
        subject.asked.settings = vec!["run_for=5s".to_owned(), "chaos[0].every=1s".to_owned()];
        let line = "whitewater run scenarios/a.json --seed 7 --set run_for=5s --set 'chaos[0].every=1s' \
                    --system noraft --bug a-bug --stop early --judge --trace short";
        assert_eq!(subject.repeat(7, "--trace short"), line);
        assert!(subject.repeat_all().starts_with("whitewater run scenarios/a.json --seeds 3..9 --set"));
        subject.seeds = SeedRange::one(3);
        assert!(subject.repeat_all().starts_with("whitewater run scenarios/a.json --seed 3 --set"));
    }

    #[test]
    fn odd_names_survive_a_shell() {
        assert_eq!(subject("my file.json").repeat(1, ""), "whitewater run 'my file.json' --seed 1");
        assert_eq!(quoted("it's"), "\"it's\"");
        assert_eq!(quoted(""), "''");
        assert_eq!(quoted("$(rm)"), "'$(rm)'");
        assert_eq!(quoted("a\u{1b}[2J'b\\c\u{202e}.json"), r"$'a\u001b[2J\'b\\c\u202e.json'");
    }

    #[test]
    fn a_story_with_a_seed_of_its_own_says_so() {
        let mut story = subject("a.json");
        (story.seeds, story.fixed) = (SeedRange::one(8), true);
        assert_eq!(story.seeds(), "seed 8 (fixed)");
        assert_eq!(subject("a.json").seeds(), "seeds 3..9");
    }
}
