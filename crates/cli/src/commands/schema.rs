//! `schema` and `completions`: files for editors and shells.

use crate::args::choices::{SchemaFormat, SchemaKind};
use crate::args::{CliArgs, CompletionsArgs, GlobalArgs, SchemaArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::Output;
use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, Command, CommandFactory, ValueHint};
use clap_complete::{Shell, generate};
use std::path::Path;
use whitewater_components::{MACHINE, STORE};
use whitewater_report::schema::reference;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::planted_in;
use whitewater_systems::program;

/// Runs the `whitewater schema` subcommand.
pub(crate) fn schema(args: &SchemaArgs, global_args: &GlobalArgs) -> Result<Exit, CliError> {
    let scenario_schema = whitewater_scenario::scenario::schema;
    let text = match (args.of, args.format) {
        (SchemaKind::Scenarios, SchemaFormat::Json) => scenario_schema(),
        (SchemaKind::Scenarios, SchemaFormat::Markdown) => {
            reference(&serde_json::from_str(&scenario_schema()).expect("a schema is JSON"))
        }
        (SchemaKind::Program, SchemaFormat::Json) => program::schema(),
        (SchemaKind::Program, SchemaFormat::Markdown) => program::PROTOCOL_DOCS.to_owned(),
        (SchemaKind::Store, _) => STORE.protocol.to_owned(),
        (SchemaKind::Machine, _) => MACHINE.protocol.to_owned(),
    };
    write_output(args.output.as_deref(), global_args, &text)
}

/// Runs the `whitewater completions` subcommand.
pub(crate) fn completions(
    args: &CompletionsArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let (mut clap_command, mut bytes) = (command_with_known_values(systems), Vec::new());
    generate(args.shell, &mut clap_command, program, &mut bytes);
    let mut script = String::from_utf8_lossy(&bytes).into_owned();
    if args.shell == Shell::Fish {
        script += &fish_positional_completions(&clap_command, program);
    }
    write_output(args.output.as_deref(), global_args, &script)
}

/// Returns the clap definition with all system and bug names added as possible values, so that a
/// shell can complete `--system` and `--bug`.
fn command_with_known_values(systems: &[SystemEntry]) -> Command {
    let bug_names: Vec<&str> = planted_in(systems).iter().map(|bug| bug.name).collect();
    let system_names: Vec<&str> = systems.iter().map(|system| system.name).collect();
    let add_possible_values = |arg: Arg| match arg.get_id().as_str() {
        "system" => arg.value_parser(PossibleValuesParser::new(system_names.clone())),
        "bugs" => arg.value_parser(PossibleValuesParser::new(bug_names.clone())),
        _ => arg,
    };
    CliArgs::command().mut_subcommands(|subcommand| subcommand.mut_args(add_possible_values))
}

/// Generates fish completions for each subcommand's first positional argument, unless it is a
/// file. clap generates fish completions only for options, so fish would otherwise offer file
/// names.
fn fish_positional_completions(clap_command: &Command, program: &str) -> String {
    let mut script = String::new();
    for subcommand in clap_command.get_subcommands() {
        let Some(first_positional) = subcommand.get_positionals().next() else { continue };
        let values = first_positional.get_possible_values();
        if values.is_empty() && first_positional.get_value_hint() != ValueHint::Other {
            continue;
        }
        let names: Vec<&str> = values.iter().map(PossibleValue::get_name).collect();
        let names = names.join(" ");
        let condition =
            format!("__fish_{}_using_subcommand {}", program.replace('-', "_"), subcommand.get_name());
        script += &format!(
            "complete -c {program} -n \"{condition}; and not __fish_seen_subcommand_from {names}\" -f -a \"{names}\"\n"
        );
    }
    script
}

fn write_output(file: Option<&Path>, global_args: &GlobalArgs, text: &str) -> Result<Exit, CliError> {
    let mut output = Output::open(file, global_args.color)?;
    output.write_text(text);
    output.finish_with_exit(Exit::Held)
}
