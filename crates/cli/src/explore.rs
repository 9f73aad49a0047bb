//! `explore`: tries every schedule of a small cluster up to a bound.
//!
//! The first search counts only events that change a server, because that has the fewest states. If it finds a violation, a
//! second one counts every event, and so finds the shortest schedule.

use crate::args::{Common, Explore};
use crate::choices::Format;
use crate::display::{Display, Form};
use crate::exit::Exit;
use crate::folder::Folder;
use crate::load::{Loaded, load_file, parse};
use crate::one;
use crate::output::{Output, verdict_on};
use crate::replay::story_of;
use crate::say;
use crate::systems::told;
use crate::told::env;
use crate::values::Values;
use crate::whole::write_with;
use std::fs::{File, remove_file};
use std::io::BufReader;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use whitewater_campaign::batch::Batch;
use whitewater_campaign::capsule::explored_capsule;
use whitewater_campaign::explore::{End, Explored, Limits, Saved, Search, Violation, explore as visit, left};
use whitewater_report::explored::{Report, Shown};
use whitewater_report::page::Page;
use whitewater_report::why::Why;
use whitewater_report::words::grouped;
use whitewater_sim::explore::{Bounds, Grain};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::scenario::set::Setting;
use whitewater_systems::Listed;

/// The cluster that is explored if no scenario is named.
const CLUSTER: &str =
    r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;

/// How many states are visited in search of the shortest schedule.
const MOST: u64 = 20_000_000;

/// Runs the command `explore`.
pub(crate) fn explore(
    explore: &Explore,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Exit {
    try_explore(explore, common, program, systems, stop).unwrap_or_else(|exit| exit)
}

fn try_explore(
    explore: &Explore,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Result<Exit, Exit> {
    let began = Instant::now();
    let loaded = cluster(explore, systems)?;
    let overrides = explore.changes.overrides();
    let batch = one::batch(&loaded, one::seed(&loaded, None), &overrides, program, systems)?;
    let mut output = Output::open(explore.results.output.as_deref(), common.color)?;
    let place = explore.folder.report_dir.display().to_string();
    let folder = Folder::open(&explore.folder.report_dir).map_err(|error| verdict_on(&place, &error))?;
    let search = search(explore, &batch);
    let is_over = || {
        let late = explore.limit.is_some_and(|limit| began.elapsed() >= limit);
        late || stop.load(Ordering::Relaxed)
    };
    let (grain, explored) = visit_all(&search, explore, common, &is_over, |refusal| {
        one::refuse(&loaded, &told(refusal, &batch, program))
    })?;
    let shown = explored.violations.iter().map(|violation| keep(violation, &batch, &folder, &place));
    let shown = shown.collect::<Result<Vec<Shown>, Exit>>()?;
    let exit = match explored.end {
        _ if stop.load(Ordering::Relaxed) => Exit::Interrupted,
        End::Violated => Exit::Violated,
        End::Complete | End::Longest => Exit::Held,
        End::Memory | End::Stopped => Exit::Unmet,
    };
    let env = env(explore.threads.count(), began);
    let (plan, bounds) = (&search.plan, search.bounds);
    let report = Report { plan, bounds, grain, explored: &explored, shown: &shown, env: &env };
    match explore.results.format {
        Format::Human => {
            output.page(&report.page());
            shown.iter().for_each(|shown| output.page(&explained(shown, program, systems)));
        }
        Format::Json => output.text(&report.document(exit.code())),
        Format::Ndjson => output.text(&report.line(exit.code())),
    }
    output.finish()?;
    Ok(exit)
}

/// Explores the cluster, and looks for a shorter schedule if something is violated. Returns what counted as a choice in the
/// result.
fn visit_all(
    search: &Search,
    explore: &Explore,
    common: &Common,
    is_over: &dyn Fn() -> bool,
    refuse: impl Fn(Unsupported) -> Exit,
) -> Result<(Grain, Explored), Exit> {
    let limits = Limits { threads: explore.threads.count(), memory: explore.memory };
    let (mut display, began) = (Display::new(Form::of(common)), Instant::now());
    let mut go = |search: &Search, from: Option<Saved>, most: u64| {
        let goes_on = &mut |explored: &Explored| {
            let elapsed = began.elapsed();
            display.tell(elapsed, permille(explored), || words(explored, elapsed));
            explored.states < most && !is_over()
        };
        visit(search, limits, from, goes_on).map_err(&refuse)
    };
    let saved = explore.save.as_deref();
    let from = saved.filter(|file| file.exists()).map(|file| go_on_from(search, file)).transpose()?;
    let (explored, rest) = go(search, from, u64::MAX)?;
    if let Some(file) = saved {
        save(rest.as_ref(), search, file).map_err(|error| verdict_on(&file.display().to_string(), &error))?;
    }
    if explored.end == End::Violated && search.grain == Grain::Changes {
        let (shortest, _) = go(&Search { grain: Grain::Events, ..search.clone() }, None, MOST)?;
        if shortest.end == End::Violated {
            return Ok((Grain::Events, shortest));
        }
    }
    Ok((search.grain, explored))
}

/// How much is probably done, in thousandths. 0 as long as the end is not in sight.
fn permille(explored: &Explored) -> u64 {
    left(&explored.levels).map_or(0, |more| explored.states * 1_000 / (explored.states + more).max(1))
}

/// How many states there are, how many are probably left, and how fast they come.
fn words(explored: &Explored, elapsed: Duration) -> String {
    let speed = u128::from(explored.states) * 1_000 / elapsed.as_millis().max(1);
    let outlook = match permille(explored) {
        0 => "the end is not in sight".to_owned(),
        part => format!("about {} % of all", (part / 10).max(1)),
    };
    let (states, length) = (grouped(explored.states), explored.length());
    format!("{states} states, {outlook}, {length} choices deep, {} states/s", grouped(speed))
}

/// Reads an exploration that was stopped.
fn go_on_from(search: &Search, file: &Path) -> Result<Saved, Exit> {
    let read = File::open(file).and_then(|open| Saved::read(search, &mut BufReader::new(open)));
    read.map_err(|error| {
        say(format_args!("error: {}: {error}", file.display()));
        Exit::Usage
    })
}

/// Writes an exploration that was stopped. Removes the file of one that is over.
fn save(rest: Option<&Saved>, search: &Search, file: &Path) -> std::io::Result<()> {
    match rest {
        Some(rest) => write_with(file, |out| rest.write(search, out)),
        None if file.exists() => remove_file(file),
        None => Ok(()),
    }
}

/// The scenario of the cluster.
fn cluster(explore: &Explore, systems: &[Listed]) -> Result<Loaded, Exit> {
    let mut settings = explore.changes.settings.clone();
    settings.extend(explore.nodes.map(|nodes| format!("nodes={nodes}")));
    let values = Values::of(&settings, systems)?;
    if let Some(file) = &explore.scenario {
        return load_file(file, Some(&values));
    }
    let (name, settings): (_, Vec<Setting>) = ("explored", values.of_scenario(CLUSTER, true));
    let scenario = parse(name, CLUSTER, &settings).map_err(|wrong| {
        wrong.iter().for_each(say);
        Exit::Usage
    })?;
    Ok(Loaded { name: name.to_owned(), file: name.to_owned(), by_name: true, scenario })
}

fn search(explore: &Explore, batch: &Batch<'_>) -> Search {
    let Explore { timeouts, heartbeats, requests, crashes, copies, .. } = *explore;
    Search {
        plan: batch.plan(batch.seeds.first()),
        bounds: Bounds { timeouts, heartbeats, requests, crashes, copies },
        grain: if explore.steps.is_some() || copies.is_some() { Grain::Events } else { Grain::Changes },
        most: explore.steps.map(usize::from),
        runner: batch.runner,
    }
}

/// Writes the capsule of a schedule. `place` is the name of the folder.
fn keep(violation: &Violation, batch: &Batch<'_>, folder: &Folder, place: &str) -> Result<Shown, Exit> {
    let (property, name) = (violation.finding.property, &violation.plan.name);
    let about = format!("{} is violated. An exploration has found this schedule.", property.title());
    let Some((text, step)) = explored_capsule(&violation.plan, property, batch.runner, &about) else {
        say(format_args!(
            "error: a schedule violates {property} only while no time passes between its events; the system depends on the time"
        ));
        return Err(Exit::NotReproduced);
    };
    let file = format!("{}-{}.json", name.replace('/', "-"), property.name());
    let capsule = folder.keep(&file, &text).map_err(|error| verdict_on(place, &error))?;
    Ok(Shown { property, step, capsule })
}

/// The explanation of a schedule that was found.
fn explained(shown: &Shown, program: &str, systems: &[Listed]) -> Page {
    let file = Path::new(&shown.capsule);
    let explain = || {
        let loaded = load_file(file, None).ok()?;
        let (verdict, story) = story_of(file, program, systems)?;
        let asked = whitewater_report::subject::Asked { program: program.to_owned(), ..Default::default() };
        let subject = one::subject(&loaded, verdict.seed, asked);
        Some(Why { subject: &subject, verdict: &verdict, story: &story }.page())
    };
    explain().unwrap_or_default()
}
