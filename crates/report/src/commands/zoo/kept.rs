//! The results for planted bugs as a Markdown file: the command, the meaning of the columns, and a row for each bug.

use crate::commands::zoo::{Hunted, Row, smaller, truth};
use crate::text::format::grouped;
use crate::text::markdown_table::{self, Align};
use whitewater_campaign::zoo::Caught;

/// The columns of the table.
const COLUMNS: [(&str, Align); 15] = [
    ("bug", Align::Left),
    ("what is wrong", Align::Left),
    ("rule", Align::Left),
    ("seen in", Align::Left),
    ("campaign", Align::Left),
    ("median", Align::Right),
    ("p90", Align::Right),
    ("missed", Align::Right),
    ("early", Align::Left),
    ("outcome", Align::Left),
    ("to outcome", Align::Right),
    ("named", Align::Right),
    ("false", Align::Right),
    ("steps", Align::Right),
    ("faults", Align::Right),
];

/// The meaning of the columns.
fn legend(campaigns: u64, seeds: u64) -> String {
    let seeds = grouped(seeds);
    format!(
        "Each mistake is planted alone and hunted for in {campaigns} campaigns that share no seed, each of up to \
         {seeds} seeds of the campaign file named.\n\n\
         - *campaign*: the file; a campaign of `liveness` is judged as a whole, stalls and bounds on what all its runs \
         measured, at 20, 50, 100, 200 and 300 seeds, and its seeds are the size that was enough.\n\
         - *median*, *p90*: how many seeds half and nine tenths of the campaigns took to the first violation of any \
         property named for the mistake.\n\
         - *missed*: how many campaigns saw none, and in how many of these the mistake was not tried, because it changed no \
         run.\n\
         - *early*, *outcome*: the broken rule and the broken promise that most campaigns saw first.\n\
         - *to outcome*: how many seeds half of the campaigns took to a broken promise.\n\
         - *named*: of the stories that `why` tells of violated runs, how many name a step that decided the run: without the \
         mistake in it the same would not have been found.\n\
         - *false*: how many lines of those stories say of an honest step that it breaks a rule. On the correct node every run \
         is told as one that has stalled, and any such line is false.\n\
         - *steps*: the step that shows the violation in the run of the lowest seed that broke a promise, or else a \
         rule, and in the smallest run that it was shrunk to.\n\
         - *faults*: how many faults were done to the cluster before that step, in the one and in the other.\n\n\
         A dash under *steps* and *faults* stands where no single run shows the mistake, or where none was shrunk.\n\n"
    )
}

/// The systems in which the bug was found. Empty for the correct node.
fn seen_in(one: &Hunted) -> String {
    match one.seen {
        [] if one.bug.is_some() => "no public report found".to_owned(),
        some => some.join(", "),
    }
}

/// The results as a Markdown file.
#[must_use]
pub fn markdown(hunted: &[impl Row], command: &str, (campaigns, seeds): (u64, u64)) -> String {
    let mut text = format!("# The bug zoo\n\nWritten by `{command}`.\n\n{}", legend(campaigns, seeds));
    text += &markdown_table::header(COLUMNS);
    for row in hunted {
        let (one, [named, false_accusations]) = (row.hunted(), truth(row));
        let [early, outcome] = one.mostly();
        let missed = match row.untried() {
            0 => one.missed().to_string(),
            untried => format!("{}, {untried} not tried", one.missed()),
        };
        let [steps, faults] = one.smallest.as_ref().map_or(["-", "-"].map(str::to_owned), smaller);
        let cells = [
            one.name().to_owned(),
            one.about.to_owned(),
            one.section.to_owned(),
            seen_in(one),
            one.campaign.to_owned(),
            one.seeds(Caught::first, 50),
            one.seeds(Caught::first, 90),
            missed,
            early,
            outcome,
            one.to_outcome(),
            named,
            false_accusations,
            steps,
            faults,
        ];
        text += &markdown_table::row(cells);
    }
    text
}
