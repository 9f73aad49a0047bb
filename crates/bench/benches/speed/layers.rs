//! What the parts of the simulator cost, and what other people's Raft costs in it.

use crate::plans::{QUIET, Water};
use crate::rows::{Figure, Row, TRACED, UNCHECKED, WATCHED, held, interleave, runner};
use crate::table::{Table, number};

/// The simulator with and without some of its work.
pub(crate) fn layers() -> Table {
    let faulty = Water { faults: true, seconds: 30, ..QUIET };
    let mut rows = [
        Row::run("all checks enabled", QUIET, WATCHED),
        Row::run("without checks", QUIET, UNCHECKED),
        Row::run("with a trace", QUIET, TRACED),
        Row::run("without requests", Water { rate: 0, seconds: 600, ..QUIET }, WATCHED),
        Row::run("with crashes and partitions", faulty, WATCHED),
    ];
    let figures = interleave(&mut rows, 7);
    let about = "Five nodes, 500 requests/s, best of 7 rounds. The digest is always computed.";
    let mut table =
        Table::new("Cost per event", about, &["configuration", "events/s", "ns/event", "relative"]);
    for (row, figure) in rows.iter().zip(&figures) {
        let times = figure.per_event() / figures[0].per_event();
        let cells = [number(figure.per_second()), number(figure.per_event()), format!("{times:.2}")];
        table.add([row.name.clone()].into_iter().chain(cells));
    }
    table
}

/// CPU time per committed client command, for each system in the same scenario.
pub(crate) fn peers() -> Table {
    let systems: &[&str] = if cfg!(feature = "raft-rs") {
        &["whitewater", "noraft", "raft-rs"]
    } else {
        &["whitewater", "noraft"]
    };
    let water = |system| Water { system, rate: 50, seconds: 120, ..QUIET };
    let commits = |&system: &&'static str| {
        let (mut runner, plan) = (runner(system), water(system).plan(1));
        Row::new(system, move || held(runner.as_mut(), plan.clone(), &WATCHED).commits)
    };
    let mut rows: Vec<Row> = systems.iter().map(commits).collect();
    let figures = interleave(&mut rows, 5);
    let about = "CPU time per committed client command, including the simulated network, disks and \
                 checks. Five nodes, 50 requests/s, best of 5 rounds.";
    let mut table = Table::new("Rust libraries", about, &["system", "µs/commit", "relative"]);
    let times = |figure: &Figure| figure.per_event() / figures[0].per_event();
    for (row, figure) in rows.iter().zip(&figures) {
        table.add([row.name.clone(), number(figure.per_event() / 1e3), format!("{:.2}", times(figure))]);
    }
    table
}

/// CPU time per committed entry, for noraft on this simulator and on turmoil.
#[cfg(feature = "bench-turmoil")]
pub(crate) fn simulators() -> Table {
    const SECONDS: u64 = 60;
    let mut rows = Vec::new();
    for rate in [50, 500] {
        let plan = Water { system: "noraft", rate: rate.into(), seconds: SECONDS, ..QUIET }.plan(1);
        let mut runner = runner("noraft");
        let ours = move || held(runner.as_mut(), plan.clone(), &WATCHED).commits;
        rows.push(Row::new(format!("Whitewater, {rate} requests/s"), ours));
        let theirs = move || crate::turmoil_cluster::commits(SECONDS, rate);
        rows.push(Row::new(format!("turmoil, {rate} requests/s"), theirs));
    }
    let figures = interleave(&mut rows, 3);
    let about = "Five noraft nodes for 60 simulated seconds, best of 3 rounds. The work differs. Whitewater also \
                 simulates disks, message loss, client sessions and a state machine, and checks every step. \
                 turmoil 0.7 runs a tokio runtime per host and advances each in ticks of 1 ms, so its cost \
                 depends mostly on simulated time. In return it can run any tokio program, not only a Raft.";
    let mut table =
        Table::new("Compared with turmoil", about, &["simulator", "commits", "µs/commit", "relative"]);
    for (place, (row, figure)) in rows.iter().zip(&figures).enumerate() {
        let times = figure.per_event() / figures[place / 2 * 2].per_event();
        let cells = [figure.events.to_string(), number(figure.per_event() / 1e3), format!("{times:.2}")];
        table.add([row.name.clone()].into_iter().chain(cells));
    }
    table
}
