//! `schema` and `completions`: files for editors and shells.

use crate::args::choices::{SchemaFormat, SchemaKind};
use crate::args::{Args, Completions, GlobalArgs, Schema};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::Output;
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, Command, CommandFactory, ValueHint};
use clap_complete::{Shell, generate};
use std::path::Path;
use whitewater_report::schema::reference;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::planted_in;
use whitewater_systems::program;

/// Runs the command `schema`.
pub(crate) fn schema(schema: &Schema, common: &GlobalArgs) -> Result<Exit, Error> {
    let scenarios = whitewater_scenario::scenario::schema;
    let text = match (schema.of, schema.format) {
        (SchemaKind::Scenarios, SchemaFormat::Json) => scenarios(),
        (SchemaKind::Scenarios, SchemaFormat::Markdown) => {
            reference(&serde_json::from_str(&scenarios()).expect("a schema is JSON"))
        }
        (SchemaKind::Program, SchemaFormat::Json) => program::schema(),
        (SchemaKind::Program, SchemaFormat::Markdown) => program::PROTOCOL_DOCS.to_owned(),
    };
    write_output(schema.output.as_deref(), common, &text)
}

/// Runs the command `completions`.
pub(crate) fn completions(
    completions: &Completions,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, Error> {
    let (mut command, mut bytes) = (command_with_known_values(systems), Vec::new());
    generate(completions.shell, &mut command, program, &mut bytes);
    let mut script = String::from_utf8_lossy(&bytes).into_owned();
    if completions.shell == Shell::Fish {
        script += &fish_positional_completions(&command, program);
    }
    write_output(completions.output.as_deref(), common, &script)
}

/// The command line with the names of all systems and bugs, so that a shell can complete them.
fn command_with_known_values(systems: &[SystemEntry]) -> Command {
    let bugs: Vec<&str> = planted_in(systems).iter().map(|bug| bug.name).collect();
    let systems: Vec<&str> = systems.iter().map(|system| system.name).collect();
    let add_values = |arg: Arg| match arg.get_id().as_str() {
        "system" => arg.value_parser(PossibleValuesParser::new(systems.clone())),
        "bugs" => arg.value_parser(PossibleValuesParser::new(bugs.clone())),
        _ => arg,
    };
    Args::command().mut_subcommands(|command| command.mut_args(add_values))
}

/// Completions for fish, for the first argument of each command that does not take a file there. Without them fish
/// offers files, because clap only writes completions for options.
fn fish_positional_completions(command: &Command, program: &str) -> String {
    let mut script = String::new();
    for command in command.get_subcommands() {
        let Some(first) = command.get_positionals().next() else { continue };
        let values = first.get_possible_values();
        if values.is_empty() && first.get_value_hint() != ValueHint::Other {
            continue;
        }
        let names: Vec<&str> = values.iter().map(PossibleValue::get_name).collect();
        let names = names.join(" ");
        let condition =
            format!("__fish_{}_using_subcommand {}", program.replace('-', "_"), command.get_name());
        script += &format!(
            "complete -c {program} -n \"{condition}; and not __fish_seen_subcommand_from {names}\" -f -a \"{names}\"\n"
        );
    }
    script
}

fn write_output(file: Option<&Path>, common: &GlobalArgs, text: &str) -> Result<Exit, Error> {
    let mut output = Output::open(file, common.color)?;
    output.text(text);
    output.finish_with(Exit::Held)
}
