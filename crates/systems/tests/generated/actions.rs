//! Each entry of the timeline runs at its time and on its nodes, and the output says whether it had an effect.

use crate::Finding;
use crate::model::{Effect, Fault, effect_of, faults_of, logged_actions, mask_of, repairs, time_of};
use crate::outcomes::acts_in;
use crate::run::Run;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Action, Interference, Nth, Target, TimelineEntry, Trigger};
use whitewater_sim::NoEffect;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    let (records, logged, faults) = (run.scenario_records(), logged_actions(run), faults_of(run));
    for (position, record) in records.iter().enumerate().filter(|(_, record)| record.what == RecordKind::Act)
    {
        let index = record.a as usize - 1;
        let entry = &run.plan.timeline[index];
        let action = &entry.action;
        let own_action = logged.iter().position(|(_, owner)| *owner == Some(index));
        let (own, others): (Vec<Fault>, _) =
            faults.iter().partition(|fault| Some(fault.action) == own_action);
        if effect_of(action).is_some() {
            require!(own_action.is_some(), "a fault is not injected", "entry {}", record.a);
        }
        // An operator leaves out the nodes on which the action is not possible.
        if let Some(hit) = own_action.and_then(|position| logged[position].0.action.target())
            && !matches!(action, Action::Administer(..))
            && !action.is_operator_action()
            && run.names_of(index).is_none()
        {
            check_target(run, action.target(), &records[..=position], mask_of(hit))?;
            // A fault of links may wait for its peer.
            if let (Trigger::At(due), Some(Target::Nodes(_) | Target::All)) =
                (&entry.trigger, action.target())
                && !matches!(action, Action::Links(_) | Action::Throttle(_) | Action::CutQuorum(_))
            {
                require!(record.time == *due, "a fault of named nodes is late", "entry {}", record.a);
            }
        }
        let report = &run.verdict.details.periods.actions.timeline[index];
        // The trace does not tell which of several events of one instant made a change.
        let is_simultaneous = |logged: &TimelineEntry| {
            [0, logged.duration.unwrap_or(0)]
                .map(|duration| time_of(logged) + duration)
                .contains(&record.time)
        };
        if record.time < run.plan.run_for
            && !follows_delayed_crash(run, entry, &records[..=position])
            && (run.names_of(index).is_none() || report.waited_since.is_none())
            && logged.iter().filter(|(logged, _)| is_simultaneous(logged)).count() <= 1
            && let Some(has_effect) = effect_in_trace(&records[..=position], action, &own, &others)
        {
            require!(
                report.no_effect.is_none() == has_effect,
                "the output misreports an effect",
                "entry {}: {report:?}",
                record.a
            );
        }
        if let Some((count, are_dropped)) = selected_count(&run.verdict.trace[position..], &own) {
            let spares_leader = entry.standing
                && report.cut_short.is_empty()
                && run.verdict.omitted_probe().is_some_and(|note| note.contains("message filter"));
            let has_effect = count > 0 || spares_leader;
            // The trace shows a message that a partition has cut like one that a filter has dropped.
            let may_be_shadowed = are_dropped && matches!(action, Action::Intercept(_, Interference::Hold));
            let is_effect_right = report.no_effect.is_none() == has_effect
                || may_be_shadowed && report.no_effect == Some(NoEffect::OlderFilter);
            let is_excepted = report.no_effect.is_none() && may_block_connection(run, &own[0]);
            require!(
                report.message_count == Some(count) && (is_effect_right || is_excepted),
                "the output miscounts messages",
                "entry {} selects {count}: {report:?}",
                record.a
            );
        }
        check_reported_times(run, record, &own)?;
    }
    Ok(())
}

/// The report of the entry that `record` begins must show each delay and each early end.
fn check_reported_times(run: &Run, record: &Record, own: &[Fault]) -> Result<(), Finding> {
    let index = record.a as usize - 1;
    let entry = &run.plan.timeline[index];
    let report = &run.verdict.details.periods.actions.timeline[index];
    if let Trigger::At(due) = entry.trigger {
        require!(
            report.waited_since.unwrap_or(record.time) == due,
            "the output hides a delay",
            "entry {}: {report:?}",
            record.a
        );
    }
    let asked_end =
        entry.duration.map(|duration| record.time + duration).or(entry.standing.then_some(Nanos::MAX));
    for fault in own.iter().filter(|fault| Some(fault.end) < asked_end && fault.end < run.verdict.time) {
        let is_reported = report.cut_short.iter().any(|(end, _)| *end == fault.end);
        require!(is_reported, "the output hides an early end", "{fault:?}: {report:?}");
    }
    Ok(())
}

/// Returns true if the entry may have fired on a crash that happened some time after its action, and so is not among the
/// logged actions of this instant. `records` ends with that of the entry.
fn follows_delayed_crash(run: &Run, entry: &TimelineEntry, records: &[Record]) -> bool {
    let time = records[records.len() - 1].time;
    let mut simultaneous = records.iter().rev().take_while(|other| other.time == time);
    let mut actions = run.plan.actions();
    entry.trigger.awaited().is_some()
        && simultaneous.any(|other| other.what == RecordKind::Crashed)
        && actions.any(|action| matches!(action, Action::CrashAfterEffects(..)))
}

/// `records` ends with that of the entry.
pub(crate) fn check_target(
    run: &Run,
    target: Option<Target>,
    records: &[Record],
    hit: u64,
) -> Result<(), Finding> {
    let Record { time, a: number, .. } = records[records.len() - 1];
    let earlier = &records[..records.partition_point(|record| record.time < time)];
    // Another event of the same instant may have changed the roles.
    let had_role = |role| {
        let is_change = |record: &&Record| {
            record.node.bit() == hit && matches!(record.what, RecordKind::Became(_) | RecordKind::Crashed)
        };
        let changes = records[earlier.len()..].iter().filter(is_change).map(Some);
        changes.chain([earlier.iter().rfind(is_change)]).any(|change| {
            match change.map(|record| record.what) {
                Some(RecordKind::Became(other)) => other == role,
                _ => role == Role::Follower,
            }
        })
    };
    let (node_count, has_fixed_voters) = (u32::from(run.plan.nodes), run.plan.initial_members().is_none());
    let is_right = match target {
        Some(Target::Nodes(nodes)) => hit == nodes,
        Some(Target::All) => hit.count_ones() == node_count,
        Some(Target::Leader) => had_role(Role::Leader),
        Some(Target::Candidate) => had_role(Role::Candidate),
        Some(Target::Follower) => hit.count_ones() == 1 && had_role(Role::Follower),
        Some(Target::Minority) if has_fixed_voters => hit.count_ones() == (node_count - 1) / 2,
        Some(Target::Majority) if has_fixed_voters => hit.count_ones() == node_count / 2 + 1,
        Some(Target::Random | Target::Member | Target::Learner | Target::Outsider) => hit.count_ones() == 1,
        _ => true,
    };
    require!(is_right, "a fault hits the wrong nodes", "entry {number} hits {hit:#b}");
    Ok(())
}

/// Whether the action with which `records` ends changed anything. `None` if the trace does not show that.
fn effect_in_trace(records: &[Record], action: &Action, own: &[Fault], others: &[Fault]) -> Option<bool> {
    let (&Record { time, .. }, earlier) = records.split_last()?;
    let just_before =
        || earlier.iter().rev().take_while(|record| record.time == time && record.what != RecordKind::Act);
    let follows = |kind| just_before().any(|record| record.what == kind);
    let ends_fault = others.iter().any(|fault| fault.end == time && repairs(action, fault.effect));
    match action {
        // It may also call off a crash that is still to come.
        Action::Restart(_) if time > 0 => {
            (follows(RecordKind::Started) || !ends_fault).then(|| follows(RecordKind::Started))
        }
        Action::Resume(_) | Action::Heal | Action::Release => Some(ends_fault),
        // A node that resumes at this instant may time out by itself.
        Action::Timeout(_) => {
            let is_acted_on =
                |record: &Record| record.what == RecordKind::ElectionTimeout && acts_in(records, record);
            (just_before().any(is_acted_on) && !follows(RecordKind::Resumed)).then_some(true)
        }
        // The node's crash may be what this action has waited for.
        _ if action.target() == Some(Target::Crashed) || follows(RecordKind::Halted) => None,
        Action::Crash(_) | Action::Kill(_) | Action::Pause(_) | Action::StallDisk(_) => {
            let is_covered = |fault: &Fault| {
                others.iter().any(|other| {
                    (other.node, other.effect) == (fault.node, fault.effect)
                        && other.start < time
                        && other.end >= fault.end
                })
            };
            let has_record = [RecordKind::Crashed, RecordKind::Paused, RecordKind::Disk(DiskState::Stalled)]
                .into_iter()
                .any(follows);
            // A disk is not used while its node is down.
            let is_unused = |fault: &Fault| {
                let is_change = |record: &&Record| {
                    record.node == fault.node
                        && matches!(record.what, RecordKind::Started | RecordKind::Crashed)
                };
                matches!(action, Action::StallDisk(_))
                    && earlier.iter().rfind(is_change).is_none_or(|record| record.what == RecordKind::Crashed)
            };
            if own.iter().any(is_unused) {
                let stays_down = |fault: &Fault| {
                    others.iter().any(|other| {
                        (other.node, other.effect) == (fault.node, Effect::Down)
                            && other.start < time
                            && other.end > fault.end
                    })
                };
                return own.iter().all(|fault| is_unused(fault) && stays_down(fault)).then_some(false);
            }
            if own.iter().all(is_covered) { Some(false) } else { has_record.then_some(true) }
        }
        _ => None,
    }
}

/// How many of the messages in `records` a `drop` or a `hold` selects. `None` if one is sent just as the filter ends.
fn selected_count(records: &[Record], filter: &[Fault]) -> Option<(u64, bool)> {
    let &Fault { effect: Effect::Filter(selector, Interference::Drop | Interference::Hold), end, .. } =
        filter.first()?
    else {
        return None;
    };
    let matches = Vec::from_iter(records.iter().take_while(|record| record.time <= end).filter(|record| {
        !matches!(record.what, RecordKind::Received(_) | RecordKind::Severed(_) | RecordKind::Missed(_))
            && record.cause > 0
            && record.what.message().is_some_and(|kind| selector.kind.is_none_or(|other| other == kind))
            && selector.term.is_none_or(|term| term == u64::from(record.term))
            && filter
                .iter()
                .any(|fault| fault.node == record.node && fault.receivers & record.peer.bit() != 0)
    }));
    let count = matches.len() as u64;
    let (skipped, count) = match selector.nth {
        Nth::Every => (0, count),
        Nth::Only(nth) => (nth - 1, u64::from(count >= u64::from(nth))),
        Nth::From(nth) => (nth - 1, (count + 1).saturating_sub(nth.into())),
    };
    let mut selected = matches.iter().skip(skipped as usize).take(count as usize);
    let are_dropped = selected.all(|record| matches!(record.what, RecordKind::Dropped(_)));
    matches.last().is_none_or(|record| record.time < end).then_some((count, are_dropped))
}

/// The trace has no record of a connection that a filter has blocked, or of the link that a client's message needed.
fn may_block_connection(run: &Run, filter: &Fault) -> bool {
    let has_regions = !run.plan.geography.regions.is_empty();
    let forwards = run.plan.system.options.keys().any(|name| name.ends_with("forward"));
    (run.plan.network.is_ordered() || has_regions || forwards)
        && matches!(filter.effect, Effect::Filter(selector, _) if selector.kind.is_none() && selector.term.is_none())
}
