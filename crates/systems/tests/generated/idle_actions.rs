//! An entry that is said to have no effect can be removed without changing what any node does.

use crate::Finding;
use crate::generator::runner_for;
use crate::run::Run;
use whitewater_scenario::plan::{Action, TimelineEntry, Trigger};
use whitewater_sim::NoEffect;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};

/// What the nodes did before the recovery check.
fn behaviour(trace: &[Record]) -> impl Iterator<Item = (u64, u8, RecordKind)> {
    let is_of_node = |record: &&Record| {
        matches!(
            record.what,
            RecordKind::Received(_)
                | RecordKind::Started
                | RecordKind::Crashed
                | RecordKind::Applied
                | RecordKind::Became(_)
        )
    };
    let records = trace.iter().take_while(|record| record.what != RecordKind::Settling);
    records.filter(is_of_node).map(|record| (record.time, record.node.0, record.what))
}

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    let reports = &run.verdict.details.periods.actions;
    // A lost request still takes a session number from later clients, and the service derives each command's size from that.
    let sizes_follow_sessions = run.plan.system.name == "whitewater-service" && !run.plan.clients.is_empty();
    // Other entries may depend on an entry's ID, its names, or the time at which it ran.
    let is_idle = |index: &usize| {
        let entry = &run.plan.timeline[*index];
        let report = &reports.timeline[*index];
        // A node that ignores a timeout still restarts its timer. `outcomes` checks that it did no more.
        report.no_effect.is_some_and(|reason| reason != NoEffect::NoElection)
            // A request reaches its node, even if it asks for nothing new.
            && !matches!(entry.action, Action::Administer(..)) && !entry.action.is_operator_action()
            && !(sizes_follow_sessions && matches!(entry.action, Action::Request(..) | Action::Ask(..)))
            && report.waited_since.is_none()
            && matches!(entry.trigger, Trigger::At(_))
            && entry.id.is_none() && entry.names.is_empty()
            && run
                .scenario_records()
                .iter()
                .any(|record| record.what == RecordKind::Act && record.a as usize == index + 1)
    };
    let idle_indexes = Vec::from_iter((0..reports.timeline.len()).filter(is_idle));
    if idle_indexes.is_empty() || !reports.is_complete {
        return Ok(());
    }
    let index = idle_indexes[run.plan.seed as usize % idle_indexes.len()];
    let mut plan = run.plan.clone();
    let entry = &mut plan.timeline[index];
    *entry = TimelineEntry { action: Action::Nothing, duration: None, standing: false, ..entry.clone() };
    plan.settles = false;
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let without = runner_for(&plan).run(plan, &settings).expect("the system accepts the file");
    // A message that a fault of links kept from a node that is down could have arrived just after its restart.
    let is_of_idle_links = reports.timeline[index].no_effect == Some(NoEffect::NodeDown)
        && matches!(
            run.plan.timeline[index].action,
            Action::Isolate(..)
                | Action::Partition(_)
                | Action::Bridge(_)
                | Action::Ring
                | Action::Clog(..)
                | Action::Flap(..)
                | Action::Swizzle(_)
                | Action::Links(_)
                | Action::PartitionByRole(_)
                | Action::CutQuorum(_)
        );
    let is_own = |record: &Record| record.what == RecordKind::Act && record.a as usize == index + 1;
    let mut later = run.verdict.trace.iter().skip_while(|record| !is_own(record));
    let restart = later.find(|record| is_of_idle_links && record.what == RecordKind::Started);
    let end = restart.map_or(run.plan.run_for, |record| record.time.min(run.plan.run_for));
    let is_in_time = |event: &(u64, u8, RecordKind)| event.0 < end;
    require!(
        behaviour(&run.verdict.trace).filter(is_in_time).eq(behaviour(&without.trace).filter(is_in_time)),
        format!("an entry has an effect, but is reported as {:?}", reports.timeline[index].no_effect),
        "timeline[{index}]"
    );
    Ok(())
}
