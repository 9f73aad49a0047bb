//! `list`: lists scenarios, systems, faults, properties and other choices.

pub(crate) mod faults;
mod layout;

use crate::args::choices::{ListTopic, OutputFormat};
use crate::args::{GlobalArgs, ListArgs};
use crate::commands::list::faults::FaultDoc;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::names::{BUILT_IN_DIR, SCENARIO_DIR};
use crate::input::load::{LoadRequest, LoadedScenario, load};
use crate::output::{Output, eprint, refuse_to_overwrite_input};
use clap::ValueEnum;
use std::path::{Path, PathBuf};
use whitewater_check::markers::all_markers;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_report::list::{Item, document, json_lines, table};
use whitewater_scenario::measure::Measure;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::{Bug, planted_in, required_option};

/// So many scenarios fit a screen with their descriptions.
const MAX_ITEMS_IN_DETAIL: usize = 8;

/// Runs the `whitewater list` subcommand.
pub(crate) fn list(
    args: &ListArgs,
    global_args: &GlobalArgs,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let takes_names = matches!(args.topic, Some(ListTopic::Scenarios | ListTopic::Faults));
    if !takes_names && !args.paths.is_empty() {
        return Err(CliError::usage("only `list scenarios` and `list faults` take names"));
    }
    let (topic, items) = match args.topic {
        None => ("topics", ListTopic::value_variants().iter().filter_map(topic_item).collect()),
        Some(ListTopic::Scenarios) => ("scenarios", scenario_items(args, global_args)?),
        Some(ListTopic::Systems) => {
            ("systems", systems.iter().map(|system| system_item(system, args.results.format)).collect())
        }
        Some(ListTopic::Properties) => {
            ("properties", Property::ALL.map(|property| property_item(property, args.results.format)).into())
        }
        Some(ListTopic::Faults) => {
            ("faults", faults::select(&args.paths)?.into_iter().map(fault_item).collect())
        }
        Some(ListTopic::Bugs) => ("bugs", planted_in(systems).iter().map(bug_item).collect()),
        Some(ListTopic::Markers) => ("markers", all_markers().map(coverage_counter_item).collect()),
        Some(ListTopic::Measures) => ("measures", Measure::ALL.into_iter().map(metric_item).collect()),
    };
    if args.topic == Some(ListTopic::Bugs) && items.is_empty() && !global_args.quiet {
        eprint("note: these systems have no planted bugs; see `list systems`");
    }
    let mut output = Output::open(args.results.output.as_deref(), global_args.color)?;
    let wants_details = global_args.verbose || !args.paths.is_empty() || items.len() <= MAX_ITEMS_IN_DETAIL;
    match args.results.format {
        OutputFormat::Human if takes_names && wants_details => output.write_text(&layout::in_detail(&items)),
        OutputFormat::Human if args.topic == Some(ListTopic::Faults) => {
            output.write_text(&faults::overview())
        }
        OutputFormat::Human if takes_names => output.write_text(&layout::by_folder(&items)),
        OutputFormat::Human => output.write_styled(&table(&items)),
        OutputFormat::Json => output.write_text(&document(topic, &items)),
        OutputFormat::Ndjson => output.write_text(&json_lines(&items)),
    }
    output.finish_with_exit(Exit::Held)
}

fn topic_item(topic: &ListTopic) -> Option<Item> {
    let value = topic.to_possible_value()?;
    let (name, description) = (value.get_name().to_owned(), value.get_help()?.to_string());
    Some(Item { shown: format!("list {name}"), name, about: description, ..Item::default() })
}

fn scenario_items(args: &ListArgs, global_args: &GlobalArgs) -> Result<Vec<Item>, CliError> {
    let default_paths =
        [PathBuf::from(if Path::new(SCENARIO_DIR).is_dir() { SCENARIO_DIR } else { BUILT_IN_DIR })];
    let project_paths = global_args.project.as_ref().map_or(&[][..], |project| &project.scenario_paths);
    let paths =
        [&args.paths, project_paths].into_iter().find(|paths| !paths.is_empty()).unwrap_or(&default_paths);
    refuse_to_overwrite_input(args.results.output.as_deref(), paths)?;
    let to_item = |loaded_scenario: LoadedScenario| {
        let [name, description] =
            [loaded_scenario.scenario.name(), loaded_scenario.scenario.about()].map(str::to_owned);
        Item {
            name,
            about: description,
            file: loaded_scenario.file,
            shown: loaded_scenario.name,
            ..Item::default()
        }
    };
    let scenarios = load(LoadRequest { paths, ..LoadRequest::default() }, global_args.quiet)?;
    // The components come last, so that they stay on the screen.
    let components = global_args.named_components().into_iter().filter(|_| args.paths.is_empty());
    let component_items = components.flat_map(|kind| kind.scenarios).map(|scenario| Item {
        name: scenario.name.to_owned(),
        about: scenario.about.to_owned(),
        ..Item::default()
    });
    Ok(scenarios.into_iter().map(to_item).chain(component_items).collect())
}

fn fault_item(FaultDoc { name, description, example }: FaultDoc) -> Item {
    Item { name: name.to_owned(), about: description, example: example.to_owned(), ..Item::default() }
}

fn system_item(system: &SystemEntry, format: OutputFormat) -> Item {
    let (supported_options_text, example) = match system.supports {
        [] => ("No options.".to_owned(), String::new()),
        options if format == OutputFormat::Human => ("Supports:".to_owned(), options.join("\n")),
        options => (format!("Supports {}.", options.join(", ")), String::new()),
    };
    let (name, version) = (system.name.to_owned(), system.version.to_owned());
    Item {
        name,
        remark: version,
        about: format!("{} {supported_options_text}", system.about),
        example,
        ..Item::default()
    }
}

fn bug_item(bug: &Bug) -> Item {
    let detecting_properties: Vec<&str> = bug.properties.iter().map(|property| property.name()).collect();
    let detecting_properties = match detecting_properties[..] {
        [only_property] => only_property.to_owned(),
        _ => format!("one of: {}", detecting_properties.join(", ")),
    };
    let seen_in_text = match bug.seen {
        [] => "No public report found.".to_owned(),
        projects => format!("Seen in {}.", projects.join(", ")),
    };
    let enabled_option_text =
        required_option(bug.name).map_or(String::new(), |(option, _)| format!(" Enables {option}."));
    let description =
        format!("{}{enabled_option_text} Caught by {detecting_properties}. {seen_in_text}", bug.about);
    Item { name: bug.name.to_owned(), remark: bug.section.to_owned(), about: description, ..Item::default() }
}

fn property_item(property: Property, format: OutputFormat) -> Item {
    let class_label = match property.class() {
        _ if format == OutputFormat::Human => property.class_label(),
        PropertyClass::Outcome => "outcome",
        PropertyClass::Early => "early",
    };
    let description = match property.paper_section() {
        "" => property.description().to_owned(),
        section => format!("{} ({section})", property.description()),
    };
    Item {
        name: property.name().to_owned(),
        remark: class_label.to_owned(),
        about: description,
        ..Item::default()
    }
}

fn coverage_counter_item((name, about): (&str, &str)) -> Item {
    Item { name: name.to_owned(), about: about.to_owned(), ..Item::default() }
}

fn metric_item(measure: Measure) -> Item {
    Item { name: measure.name().to_owned(), about: measure.description().to_owned(), ..Item::default() }
}
