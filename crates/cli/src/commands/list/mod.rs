//! `list`: lists scenarios, systems, faults, properties and other choices.

pub(crate) mod faults;

use crate::args::choices::{Format, Topic};
use crate::args::{Common, List};
use crate::commands::list::faults::{Fault, faults};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::names::{BUILT_IN, HOME};
use crate::input::load::{Loaded, Wanted, load};
use crate::output::{Output, say, spare_inputs};
use clap::ValueEnum;
use std::path::{Path, PathBuf};
use whitewater_check::markers::Marker;
use whitewater_check::property::{Class, Property};
use whitewater_report::list::{Item, document, json_lines, table};
use whitewater_scenario::measure::Measure;
use whitewater_systems::Listed;
use whitewater_systems::bugs::{Bug, needs, planted_in};

/// Runs the command `list`.
pub(crate) fn list(list: &List, common: &Common, systems: &[Listed]) -> Result<Exit, Error> {
    if list.topic != Some(Topic::Scenarios) && !list.paths.is_empty() {
        return Err(Error::usage("only `list scenarios` takes files and folders"));
    }
    let (topic, items) = match list.topic {
        None => ("topics", Topic::value_variants().iter().filter_map(topic).collect()),
        Some(Topic::Scenarios) => ("scenarios", scenarios(list, common.quiet)?),
        Some(Topic::Systems) => {
            ("systems", systems.iter().map(|one| system(one, list.results.format)).collect())
        }
        Some(Topic::Properties) => {
            ("properties", Property::ALL.map(|one| property(one, list.results.format)).into())
        }
        Some(Topic::Faults) => ("faults", faults().into_iter().map(fault).collect()),
        Some(Topic::Bugs) => ("bugs", planted_in(systems).iter().map(bug).collect()),
        Some(Topic::Markers) => ("markers", Marker::ALL.into_iter().map(marker).collect()),
        Some(Topic::Measures) => ("measures", Measure::ALL.into_iter().map(measure).collect()),
    };
    if list.topic == Some(Topic::Bugs) && items.is_empty() && !common.quiet {
        say("note: these systems have no planted bugs; see `list systems`");
    }
    let mut output = Output::open(list.results.output.as_deref(), common.color)?;
    match list.results.format {
        Format::Human => output.page(&table(&items)),
        Format::Json => output.text(&document(topic, &items)),
        Format::Ndjson => output.text(&json_lines(&items)),
    }
    output.end(Exit::Held)
}

fn topic(topic: &Topic) -> Option<Item> {
    let value = topic.to_possible_value()?;
    let (name, about) = (value.get_name().to_owned(), value.get_help()?.to_string());
    Some(Item { shown: format!("list {name}"), name, about, ..Item::default() })
}

fn scenarios(list: &List, quiet: bool) -> Result<Vec<Item>, Error> {
    let default = [PathBuf::from(if Path::new(HOME).is_dir() { HOME } else { BUILT_IN })];
    let paths = if list.paths.is_empty() { &default[..] } else { &list.paths };
    spare_inputs(list.results.output.as_deref(), paths)?;
    let item = |loaded: Loaded| {
        let [name, about] = [loaded.scenario.name(), loaded.scenario.about()].map(str::to_owned);
        Item { name, about, file: loaded.file, shown: loaded.name, ..Item::default() }
    };
    Ok(load(Wanted { paths, ..Wanted::default() }, quiet)?.into_iter().map(item).collect())
}

fn fault(Fault { name, about, example }: Fault) -> Item {
    Item { name: name.to_owned(), about, example: example.to_owned(), ..Item::default() }
}

fn system(system: &Listed, format: Format) -> Item {
    let (supports, example) = match system.supports {
        [] => ("No options.".to_owned(), String::new()),
        some if format == Format::Human => ("Supports:".to_owned(), some.join("\n")),
        some => (format!("Supports {}.", some.join(", ")), String::new()),
    };
    let (name, remark) = (system.name.to_owned(), system.version.to_owned());
    Item { name, remark, about: format!("{} {supports}", system.about), example, ..Item::default() }
}

fn bug(bug: &Bug) -> Item {
    let caught: Vec<&str> = bug.properties.iter().map(|property| property.name()).collect();
    let caught = match caught[..] {
        [one] => one.to_owned(),
        _ => format!("one of: {}", caught.join(", ")),
    };
    let seen = match bug.seen {
        [] => "No public report found.".to_owned(),
        some => format!("Seen in {}.", some.join(", ")),
    };
    let on = needs(bug.name).map_or(String::new(), |(option, _)| format!(" Enables {option}."));
    let about = format!("{}{on} Caught by {caught}. {seen}", bug.about);
    Item { name: bug.name.to_owned(), remark: bug.section.to_owned(), about, ..Item::default() }
}

fn property(property: Property, format: Format) -> Item {
    let class = match property.class() {
        _ if format == Format::Human => property.class_label(),
        Class::Outcome => "outcome",
        Class::Early => "early",
    };
    let about = match property.section() {
        "" => property.about().to_owned(),
        section => format!("{} ({section})", property.about()),
    };
    Item { name: property.name().to_owned(), remark: class.to_owned(), about, ..Item::default() }
}

fn marker(marker: Marker) -> Item {
    Item { name: marker.name().to_owned(), about: marker.about().to_owned(), ..Item::default() }
}

fn measure(measure: Measure) -> Item {
    Item { name: measure.name().to_owned(), about: measure.about().to_owned(), ..Item::default() }
}
