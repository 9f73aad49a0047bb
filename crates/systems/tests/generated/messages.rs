//! A trigger or a waiting delivery fires on the message that the trace shows, and a filter for clients hits what it selects.

use crate::Finding;
use crate::actions::check_target;
use crate::model::{Effect, Fault, faults_of, logged_actions, mask_of};
use crate::run::Run;
use std::collections::BTreeMap;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::ClientMessage::{Reply, Request};
use whitewater_scenario::plan::MessageStage::{Delivered, Sent};
use whitewater_scenario::plan::{
    Action, Endpoint, Interference, MessageSelector, MessageStage, MessageTrigger, Nth, Target, Trigger,
};
use whitewater_sim::SeenMessage;
use whitewater_sim::trace::{Record, RecordKind};

fn message_of(record: &Record) -> Option<(MessageStage, SeenMessage)> {
    let peer = |kind, from, to| SeenMessage::Peer { kind, term: record.term.into(), from, to };
    Some(match record.what {
        RecordKind::Asked | RecordKind::AskedAgain => (Sent, SeenMessage::Client(Request, record.node)),
        RecordKind::Requested => (Delivered, SeenMessage::Client(Request, record.node)),
        RecordKind::Replied => (Sent, SeenMessage::Client(Reply, record.node)),
        RecordKind::Answered => (Delivered, SeenMessage::Client(Reply, record.node)),
        RecordKind::Severed(_) | RecordKind::Missed(_) => return None,
        // Admin requests are traced as messages without a cause.
        _ if record.cause == 0 => return None,
        RecordKind::Received(kind) => (Delivered, peer(kind, record.peer, record.node)),
        other => (Sent, peer(other.message()?, record.node, record.peer)),
    })
}

/// Roles and names match any node here.
fn may_select(selector: &MessageSelector, message: SeenMessage) -> bool {
    let [senders, receivers] = [selector.from, selector.to].map(mask_of);
    match message {
        SeenMessage::Client(kind, node) => {
            selector.client == Some(kind) && senders & receivers & node.bit() != 0
        }
        SeenMessage::Peer { kind, term, from, to } => {
            selector.client.is_none()
                && selector.kind.unwrap_or(kind) == kind
                && selector.term.unwrap_or(term) == term
                && senders & from.bit() != 0
                && receivers & to.bit() != 0
        }
    }
}

/// A client without backoff follows a hint without a record. The client of a `request` action never backs off.
fn traces_every_request(run: &Run) -> bool {
    let choices = run.plan.chaos.iter().flat_map(|rule| &rule.pick).map(|choice| &choice.action);
    let mut actions = run.plan.timeline.iter().map(|entry| &entry.action).chain(choices);
    let has_action_client = actions.any(|action| matches!(action, Action::Request(..)));
    let has_refusal = || run.scenario_records().iter().any(|record| record.what == RecordKind::Refused);
    run.backs_off && !(has_action_client && has_refusal())
}

fn has_fixed_ends(selector: &MessageSelector) -> bool {
    [selector.from, selector.to].iter().all(|target| matches!(target, Target::All | Target::Nodes(_)))
}

fn ran_at(records: &[Record], index: usize) -> Option<Nanos> {
    let is_of_entry = |record: &&Record| record.what == RecordKind::Act && record.a as usize == index + 1;
    records.iter().find(is_of_entry).map(|record| record.time)
}

/// No message that a `deliver` or a `deliver_copy` selects is sent and received while that entry waits.
pub(crate) fn check_waiting_deliveries(run: &Run) -> Result<(), Finding> {
    let records = run.scenario_records();
    for (index, entry) in run.plan.timeline.iter().enumerate() {
        let (Action::Deliver(selector) | Action::DeliverCopy(selector)) = &entry.action else {
            continue;
        };
        let Some(since) = run.verdict.details.periods.actions.timeline[index].waited_since else { continue };
        if !has_fixed_ends(selector)
            || run.names_of(index).is_some()
            || matches!(selector.nth, Nth::Only(2..) | Nth::From(2..))
        {
            continue;
        }
        let wait = since + 1..ran_at(records, index).unwrap_or(run.plan.run_for);
        let mut send_times = BTreeMap::new();
        for record in records.iter().filter(|record| wait.contains(&record.time)) {
            match message_of(record).filter(|(_, message)| may_select(selector, *message)) {
                Some((Sent, _)) => {
                    send_times.insert((record.step, record.peer), record.time);
                }
                // A message without latency is never in flight.
                Some((Delivered, _)) => require!(
                    send_times.get(&(record.cause, record.node)).is_none_or(|time| *time == record.time),
                    "a waiting delivery misses its message",
                    "timeline[{index}]: {record:?}"
                ),
                None => {}
            }
        }
    }
    Ok(())
}

pub(crate) fn check_triggers(run: &Run) -> Result<(), Finding> {
    let records = run.scenario_records();
    for (index, entry) in run.plan.timeline.iter().enumerate() {
        let Some(MessageTrigger { stage, selector, .. }) = entry.trigger.message() else {
            continue;
        };
        let report = &run.verdict.details.periods.actions.timeline[index];
        let fired = report.fired_on.map(|sighting| (sighting.time, sighting.message));
        if let Some(time) = report.waited_since.or(ran_at(records, index)) {
            let due = fired.zip(entry.trigger.awaited()).map(|((time, _), (_, delay))| time + delay.max(1));
            require!(
                due == Some(time),
                "an entry does not follow its message",
                "timeline[{index}]: {report:?}"
            );
        }
        let since = if index == 0 || matches!(entry.trigger, Trigger::Whenever(..)) {
            Some(0)
        } else {
            ran_at(records, index - 1)
        };
        // The trace has no record of an entry that is skipped, or of some clients' following a hint.
        let Some(since) =
            since.filter(|_| traces_every_request(run) || (*stage, selector.client) != (Sent, Some(Request)))
        else {
            continue;
        };
        let period = since..run.plan.run_for.min(run.verdict.time).saturating_sub(1);
        let mut candidates =
            records.iter().filter(|record| period.contains(&record.time)).filter_map(|record| {
                let (other_stage, message) = message_of(record)?;
                (other_stage == *stage && may_select(selector, message)).then_some((record.time, message))
            });
        let Nth::Only(nth) = selector.nth else { panic!("a trigger selects one message") };
        let is_right = if has_fixed_ends(selector) {
            candidates.nth(nth as usize - 1) == fired
        } else {
            fired.is_none_or(|fired| candidates.skip(nth as usize - 1).any(|candidate| candidate == fired))
        };
        require!(is_right, "a trigger fires on the wrong message", "timeline[{index}]: {fired:?}");
        if let Some((time, message)) = fired
            && let Some(receiver) = message.node_at(Endpoint::Receiver)
            && matches!(selector.to, Target::Leader | Target::Candidate | Target::Follower)
        {
            check_target(
                run,
                Some(selector.to),
                &records[..records.partition_point(|record| record.time <= time)],
                receiver.bit(),
            )?;
        }
    }
    Ok(())
}

pub(crate) fn check_client_filters(run: &Run) -> Result<(), Finding> {
    let mut filters = faults_of(run);
    filters.retain(|fault| matches!(fault.effect, Effect::ClientFilter(..)));
    if filters.is_empty() {
        return Ok(());
    }
    let mut earliest_arrivals = BTreeMap::new();
    for record in &run.verdict.trace {
        let Some((stage, SeenMessage::Client(message, node))) = message_of(record) else { continue };
        if message == Request && !run.backs_off {
            continue;
        }
        let key = (message == Reply, record.event().request().map(|request| request.to_string()));
        let earliest = earliest_arrivals.entry(key).or_insert(Nanos::MAX);
        if stage == Delivered {
            require!(record.time >= *earliest, "a client's message escapes its filter", "{record:?}");
            continue;
        }
        let active = Vec::from_iter(
            filters
                .iter()
                .filter(|fault| fault.node == node && (fault.start..=fault.end).contains(&record.time)),
        );
        let arrival = |fault: &&Fault| match fault.effect {
            Effect::ClientFilter(other, Nth::Every, interference)
                if other == message && ![fault.start, fault.end].contains(&record.time) =>
            {
                match interference {
                    Interference::Drop => Nanos::MAX,
                    Interference::Hold => fault.end,
                    Interference::Delay(latency) if active.len() == 1 => record.time + latency,
                    _ => 0,
                }
            }
            _ => 0,
        };
        *earliest = active.iter().map(arrival).max().unwrap_or(0).min(*earliest);
    }
    check_reply_counts(run, &filters)
}

fn check_reply_counts(run: &Run, filters: &[Fault]) -> Result<(), Finding> {
    let logged = logged_actions(run);
    for filter in filters.chunk_by(|a, b| a.action == b.action) {
        let Fault {
            effect: Effect::ClientFilter(Reply, nth, Interference::Drop | Interference::Hold),
            start,
            end,
            action,
            ..
        } = filter[0]
        else {
            continue;
        };
        let replies = run.verdict.trace.iter().filter(|record| {
            record.what == RecordKind::Replied && filter.iter().any(|fault| fault.node == record.node)
        });
        let times =
            Vec::from_iter(replies.map(|record| record.time).filter(|time| (start..=end).contains(time)));
        let Some(index) = logged[action].1.filter(|_| !times.contains(&start) && !times.contains(&end))
        else {
            continue;
        };
        let is_selected = |number: &u32| match nth {
            Nth::Every => true,
            Nth::Only(nth) => *number == nth,
            Nth::From(nth) => *number >= nth,
        };
        let count = (1..=times.len() as u32).filter(is_selected).count() as u64;
        let report = &run.verdict.details.periods.actions.timeline[index];
        require!(
            report.message_count == Some(count),
            "the output miscounts replies",
            "timeline[{index}] selects {count}: {report:?}"
        );
    }
    Ok(())
}
