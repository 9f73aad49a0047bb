//! Finds systems by name, and checks if they support what scenarios ask for.

use crate::error::Error;
use crate::files::error::Trouble;
use crate::input::load::Loaded;
use crate::input::selection::OPTIONAL;
use whitewater_campaign::batch::{Batch, MakeRunner, Overrides};
use whitewater_campaign::fit;
use whitewater_report::subject::quoted;
use whitewater_scenario::plan::SystemConfig;
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::Diagnostic;
use whitewater_scenario::scenario::asked::Part;
use whitewater_scenario::single::of_one_node;
use whitewater_sim::replica::Unsupported;
use whitewater_systems::bugs::{SYSTEM, find, planted_in};
use whitewater_systems::{Listed, SYSTEMS, program};

pub(crate) use crate::input::selection::{no_such_system, selected};

/// Systems that the command `whitewater` always has. Commands for other systems may not have them.
const OURS: [&str; 2] = ["whitewater", "noraft"];

/// The runner of the system with this name.
pub(crate) fn find_system(name: &str, systems: &[Listed]) -> Option<MakeRunner> {
    systems.iter().find(|system| system.name == name).map(|system| system.runner)
}

/// The reason why a system refuses a scenario. If the system does not know a bug, the text names the command that lists
/// bugs.
pub(crate) fn told(Unsupported(why): Unsupported, batch: &Batch<'_>, program: &str) -> String {
    let planted = batch.plan(batch.seeds.first()).system;
    match names_alone(planted.bugs()).find(|bug| why.contains(&format!("`{bug}`"))) {
        Some(bug) if planted.name == SYSTEM => format!("{why}; {}", bug_help(bug, program)),
        Some(_) => format!("{why}; see `{program} list bugs`"),
        None => why,
    }
}

/// The planted bug that was probably meant, and the command that lists them all.
pub(crate) fn bug_help(typed: &str, program: &str) -> String {
    let names = || planted_in(SYSTEMS).iter().map(|bug| bug.name);
    let completed = || names().find(|name| typed.len() > 3 && name.contains(typed));
    match nearest(typed, names()).or_else(completed).filter(|near| *near != typed) {
        Some(near) => format!("did you mean `{near}`? see `{program} list bugs`"),
        None => format!("see `{program} list bugs`"),
    }
}

/// The names of bugs without the nodes that have them.
fn names_alone<'a>(bugs: impl Iterator<Item = &'a str>) -> impl Iterator<Item = &'a str> {
    bugs.map(|bug| of_one_node(bug).map_or(bug, |(_, name)| name))
}

/// The first of these bugs that does not exist, without the node that was to have it.
pub(crate) fn unknown_bug<'a>(bugs: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    names_alone(bugs).find(|bug| find(bug).is_none())
}

/// Checks that the systems of these scenarios support them.
///
/// # Errors
///
/// Returns all errors, if there are any.
pub(crate) fn must_fit(
    loaded: &[Loaded],
    overrides: &Overrides,
    program: &str,
    systems: &[Listed],
) -> Result<(), Error> {
    let wrong: Vec<Trouble> =
        loaded.iter().flat_map(|one| misfits(one, overrides, program, systems)).collect();
    if wrong.is_empty() { Ok(()) } else { Err(Error::diagnostics(wrong)) }
}

/// The errors in what a scenario asks of its own system. A system that only other builds include cannot be checked.
pub(crate) fn misfits(
    loaded: &Loaded,
    overrides: &Overrides,
    program: &str,
    systems: &[Listed],
) -> Vec<Trouble> {
    if overrides.system.is_some() || loaded.refusal.is_some() {
        return Vec::new();
    }
    let scenario = &loaded.scenario;
    let system = &scenario.choices()[0];
    let elsewhere = OURS.iter().chain(&OPTIONAL).any(|name| *name == system.name);
    let mut wrong = match find_system(&system.name, systems) {
        Some(runner) => fit::misfits(scenario, runner),
        None if elsewhere => Vec::new(),
        None if system.name == program::NAME => {
            let found = scenario.found().and_then(|found| found.system.clone());
            let command = found.filter(|found| found != program::NAME);
            let command = command.unwrap_or_else(|| "COMMAND".to_owned());
            let why = match scenario.found() {
                Some(_) => "recorded with an external program",
                None => "this scenario needs an external program",
            };
            vec![(Part::System, format!("{why}; pass `--program {}`", quoted(&command)))]
        }
        None => vec![(Part::System, no_such_system(&system.name, systems))],
    };
    wrong.retain(|(part, _)| *part != Part::Bug || overrides.bug.is_none());
    let shown =
        |(part, why): (Part, String)| scenario.wrong(&part, &why, help(&part, system, program, systems));
    let mut wrong: Vec<Diagnostic> = wrong.into_iter().map(shown).collect();
    wrong.sort_by_key(|wrong| (wrong.line, wrong.column));
    wrong.iter().map(|wrong| Trouble::of_text(&loaded.file, wrong)).collect()
}

/// A suggestion for a part that the system refused.
fn help(part: &Part, asked: &SystemConfig, program: &str, systems: &[Listed]) -> Option<String> {
    let near = match part {
        Part::System => {
            nearest(&asked.name, systems.iter().map(|system| system.name)).filter(|near| *near != asked.name)
        }
        Part::Option(_) => None,
        Part::Bug => nearest(unknown_bug(asked.bugs())?, planted_in(systems).iter().map(|bug| bug.name)),
    };
    let list = (*part == Part::Bug).then(|| format!("see `{program} list bugs`"));
    match (near, list) {
        (Some(near), Some(list)) => Some(format!("did you mean `{near}`? {list}")),
        (Some(near), None) => Some(format!("did you mean `{near}`?")),
        (None, list) => list,
    }
}
