//! `schema` and `completions`: files for editors and shells.

use crate::args::choices::{SchemaFormat, SchemaOf};
use crate::args::{Args, Common, Completions, Schema};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::Output;
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, Command, CommandFactory, ValueHint};
use clap_complete::{Shell, generate};
use std::path::Path;
use whitewater_report::reference::reference;
use whitewater_systems::Listed;
use whitewater_systems::bugs::planted_in;
use whitewater_systems::program;

/// Runs the command `schema`.
pub(crate) fn schema(schema: &Schema, common: &Common) -> Result<Exit, Error> {
    let scenarios = whitewater_scenario::scenario::schema;
    let text = match (schema.of, schema.format) {
        (SchemaOf::Scenarios, SchemaFormat::Json) => scenarios(),
        (SchemaOf::Scenarios, SchemaFormat::Markdown) => {
            reference(&serde_json::from_str(&scenarios()).expect("a schema is JSON"))
        }
        (SchemaOf::Program, SchemaFormat::Json) => program::schema(),
        (SchemaOf::Program, SchemaFormat::Markdown) => program::PAGE.to_owned(),
    };
    write(schema.output.as_deref(), common, &text)
}

/// Runs the command `completions`.
pub(crate) fn completions(
    completions: &Completions,
    common: &Common,
    program: &str,
    systems: &[Listed],
) -> Result<Exit, Error> {
    let (mut command, mut bytes) = (with_names(systems), Vec::new());
    generate(completions.shell, &mut command, program, &mut bytes);
    let mut script = String::from_utf8_lossy(&bytes).into_owned();
    if completions.shell == Shell::Fish {
        script += &first_words(&command, program);
    }
    write(completions.output.as_deref(), common, &script)
}

/// The command line with the names of all systems and bugs, so that a shell can complete them.
fn with_names(systems: &[Listed]) -> Command {
    let bugs: Vec<&str> = planted_in(systems).iter().map(|bug| bug.name).collect();
    let systems: Vec<&str> = systems.iter().map(|system| system.name).collect();
    let named = |arg: Arg| match arg.get_id().as_str() {
        "system" => arg.value_parser(PossibleValuesParser::new(systems.clone())),
        "bugs" => arg.value_parser(PossibleValuesParser::new(bugs.clone())),
        _ => arg,
    };
    Args::command().mut_subcommands(|command| command.mut_args(named))
}

/// Completions for fish, for the first argument of each command that does not take a file there. Without them fish
/// offers files, because clap only writes completions for options.
fn first_words(command: &Command, program: &str) -> String {
    let mut script = String::new();
    for command in command.get_subcommands() {
        let Some(first) = command.get_positionals().next() else { continue };
        let values = first.get_possible_values();
        if values.is_empty() && first.get_value_hint() != ValueHint::Other {
            continue;
        }
        let names: Vec<&str> = values.iter().map(PossibleValue::get_name).collect();
        let names = names.join(" ");
        let using = format!("__fish_{}_using_subcommand {}", program.replace('-', "_"), command.get_name());
        script += &format!(
            "complete -c {program} -n \"{using}; and not __fish_seen_subcommand_from {names}\" -f -a \"{names}\"\n"
        );
    }
    script
}

fn write(file: Option<&Path>, common: &Common, text: &str) -> Result<Exit, Error> {
    let mut output = Output::open(file, common.color)?;
    output.text(text);
    output.end(Exit::Held)
}
