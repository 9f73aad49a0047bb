//! What a found bug costs, and what the cost of a run depends on.
//!
//! | what | file |
//! |---|---|
//! | CPU time for each find of a planted bug | `finds` |
//! | seeds a second | `campaign` |
//! | the parts of the simulator, and other people's Raft | `layers` |
//! | the node alone, beside raft-rs | `node` |
//! | the same Raft on another simulator | `turmoil_cluster` |
//! | one dial turned at a time | `growth` |
//! | bytes and allocations | `memory` |
//! | the scenarios that are measured | `plans` |
//! | timing side by side | `rows` |
//! | how it is shown | `page`, `table`, `plot` |
//! | fixed sections of the page | `method.md`, `builds.md` |
//!
//! `make bench` runs it and writes `reports/performance.md`.

mod campaign;
mod finds;
mod growth;
mod layers;
mod memory;
#[cfg(feature = "raft-rs")]
mod node;
mod page;
mod plans;
mod plot;
mod rows;
mod table;
#[cfg(feature = "bench-turmoil")]
mod turmoil_cluster;

use crate::campaign::{Pace, built_in};
use crate::finds::{Figure8, Finds};
use crate::growth::Growth;
use crate::layers::{layers, peers};
use crate::table::Table;
use std::fs;
use std::path::PathBuf;

fn main() {
    let arguments = Arguments::parse(std::env::args().skip(1));
    let [default, night] = ["campaign/default", "campaign/night"].map(|name| Pace::measure(&built_in(name)));
    let mut tables = Vec::new();
    let mut add = |table: Table| {
        show(&table);
        tables.push(table);
    };
    add(campaign::table(&[("campaign/default", &default), ("campaign/night", &night)]));
    add(layers());
    add(peers());
    #[cfg(feature = "raft-rs")]
    add(node::table());
    #[cfg(feature = "bench-turmoil")]
    add(layers::simulators());
    let growth = [growth::nodes(), growth::log(), growth::rate(), growth::faults()];
    growth.iter().map(Growth::table).for_each(&mut add);
    add(memory::table());
    add(Figure8::measure().table());
    let finds = Finds::measure();
    add(finds.table());
    if let Some(folder) = &arguments.folder {
        let page = page::page(&page::summary(&default, &finds), &arguments.about, &tables);
        let panels: Vec<_> = growth.iter().map(Growth::panel).collect();
        fs::write(folder.join("performance.md"), page).expect("the report folder is writable");
        fs::write(folder.join("performance.svg"), plot::svg(&panels)).expect("the report folder is writable");
    }
}

#[expect(clippy::print_stdout, reason = "a benchmark prints its figures")]
fn show(table: &Table) {
    println!("{}", table.text());
}

/// The command line.
#[derive(Debug, Default)]
struct Arguments {
    /// Where the report goes.
    folder: Option<PathBuf>,
    /// The date and the machine, for the report.
    about: Vec<String>,
}

impl Arguments {
    fn parse(words: impl Iterator<Item = String>) -> Self {
        let mut arguments = Self::default();
        let mut words = words.filter(|word| word != "--bench");
        while let Some(word) = words.next() {
            match word.as_str() {
                "--report-dir" => arguments.folder = words.next().map(PathBuf::from),
                _ => arguments.about.push(word),
            }
        }
        arguments
    }
}
