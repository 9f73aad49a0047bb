//! `list`: lists scenarios, systems, faults, properties and other choices.

pub(crate) mod faults;

use crate::args::choices::{Format, Topic};
use crate::args::{GlobalArgs, List};
use crate::commands::list::faults::{Fault, faults};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::names::{BUILT_IN, SCENARIO_DIR};
use crate::input::load::{LoadRequest, LoadedScenario, load};
use crate::output::{Output, eprint, protect_inputs};
use clap::ValueEnum;
use std::path::{Path, PathBuf};
use whitewater_check::markers::Marker;
use whitewater_check::property::{Class, Property};
use whitewater_report::list::{Item, document, json_lines, table};
use whitewater_scenario::measure::Measure;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::{Bug, planted_in, required_option};

/// Runs the command `list`.
pub(crate) fn list(list: &List, common: &GlobalArgs, systems: &[SystemEntry]) -> Result<Exit, Error> {
    if list.topic != Some(Topic::Scenarios) && !list.paths.is_empty() {
        return Err(Error::usage("only `list scenarios` takes files and folders"));
    }
    let (topic, items) = match list.topic {
        None => ("topics", Topic::value_variants().iter().filter_map(topic_item).collect()),
        Some(Topic::Scenarios) => ("scenarios", scenario_items(list, common.quiet)?),
        Some(Topic::Systems) => {
            ("systems", systems.iter().map(|entry| system_item(entry, list.results.format)).collect())
        }
        Some(Topic::Properties) => {
            ("properties", Property::ALL.map(|entry| property_item(entry, list.results.format)).into())
        }
        Some(Topic::Faults) => ("faults", faults().into_iter().map(fault_item).collect()),
        Some(Topic::Bugs) => ("bugs", planted_in(systems).iter().map(bug_item).collect()),
        Some(Topic::Markers) => ("markers", Marker::ALL.into_iter().map(marker_item).collect()),
        Some(Topic::Measures) => ("measures", Measure::ALL.into_iter().map(measure_item).collect()),
    };
    if list.topic == Some(Topic::Bugs) && items.is_empty() && !common.quiet {
        eprint("note: these systems have no planted bugs; see `list systems`");
    }
    let mut output = Output::open(list.results.output.as_deref(), common.color)?;
    match list.results.format {
        Format::Human => output.write_styled(&table(&items)),
        Format::Json => output.text(&document(topic, &items)),
        Format::Ndjson => output.text(&json_lines(&items)),
    }
    output.finish_with(Exit::Held)
}

fn topic_item(topic_item: &Topic) -> Option<Item> {
    let value = topic_item.to_possible_value()?;
    let (name, description) = (value.get_name().to_owned(), value.get_help()?.to_string());
    Some(Item { shown: format!("list {name}"), name, about: description, ..Item::default() })
}

fn scenario_items(list: &List, quiet: bool) -> Result<Vec<Item>, Error> {
    let default = [PathBuf::from(if Path::new(SCENARIO_DIR).is_dir() { SCENARIO_DIR } else { BUILT_IN })];
    let paths = if list.paths.is_empty() { &default[..] } else { &list.paths };
    protect_inputs(list.results.output.as_deref(), paths)?;
    let item = |loaded: LoadedScenario| {
        let [name, description] = [loaded.scenario.name(), loaded.scenario.about()].map(str::to_owned);
        Item { name, about: description, file: loaded.file, shown: loaded.name, ..Item::default() }
    };
    Ok(load(LoadRequest { paths, ..LoadRequest::default() }, quiet)?.into_iter().map(item).collect())
}

fn fault_item(Fault { name, description, example }: Fault) -> Item {
    Item { name: name.to_owned(), about: description, example: example.to_owned(), ..Item::default() }
}

fn system_item(system_item: &SystemEntry, format: Format) -> Item {
    let (supports, example) = match system_item.supports {
        [] => ("No options.".to_owned(), String::new()),
        options if format == Format::Human => ("Supports:".to_owned(), options.join("\n")),
        options => (format!("Supports {}.", options.join(", ")), String::new()),
    };
    let (name, version) = (system_item.name.to_owned(), system_item.version.to_owned());
    Item {
        name,
        remark: version,
        about: format!("{} {supports}", system_item.about),
        example,
        ..Item::default()
    }
}

fn bug_item(bug_item: &Bug) -> Item {
    let caught_by: Vec<&str> = bug_item.properties.iter().map(|property| property.name()).collect();
    let caught_by = match caught_by[..] {
        [only] => only.to_owned(),
        _ => format!("one of: {}", caught_by.join(", ")),
    };
    let seen_in = match bug_item.seen {
        [] => "No public report found.".to_owned(),
        projects => format!("Seen in {}.", projects.join(", ")),
    };
    let enables =
        required_option(bug_item.name).map_or(String::new(), |(option, _)| format!(" Enables {option}."));
    let description = format!("{}{enables} Caught by {caught_by}. {seen_in}", bug_item.about);
    Item {
        name: bug_item.name.to_owned(),
        remark: bug_item.section.to_owned(),
        about: description,
        ..Item::default()
    }
}

fn property_item(property_item: Property, format: Format) -> Item {
    let class = match property_item.class() {
        _ if format == Format::Human => property_item.class_label(),
        Class::Outcome => "outcome",
        Class::Early => "early",
    };
    let description = match property_item.section() {
        "" => property_item.description().to_owned(),
        section => format!("{} ({section})", property_item.description()),
    };
    Item {
        name: property_item.name().to_owned(),
        remark: class.to_owned(),
        about: description,
        ..Item::default()
    }
}

fn marker_item(marker_item: Marker) -> Item {
    Item {
        name: marker_item.name().to_owned(),
        about: marker_item.description().to_owned(),
        ..Item::default()
    }
}

fn measure_item(measure_item: Measure) -> Item {
    Item {
        name: measure_item.name().to_owned(),
        about: measure_item.description().to_owned(),
        ..Item::default()
    }
}
