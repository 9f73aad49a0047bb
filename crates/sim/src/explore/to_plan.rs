//! Converts a schedule to a plan, in which each choice becomes timeline actions.

use crate::environment::node_messages::Envelope;
use crate::explore::cluster::{ReplayCluster, effects_before_crash};
use crate::explore::model::{CLIENT, MILLISECOND, WRITE, action, all_nodes, clock_advance_before};
use crate::explore::{Choice, EventSubject, ExploreEvent};
use crate::replica::System;
use whitewater_scenario::plan::{Action, MessageFilter, MessageSelector, Plan, Target, TrafficAction};

/// Converts a schedule to a scenario with the explorer's environment. The last event is not
/// executed, because it may hang an external program.
pub(super) fn scenario<S: System>(
    cluster: &mut ReplayCluster<S>,
    path: &[Choice],
    reads_clock: bool,
) -> Plan {
    let mut plan = cluster.plan().clone();
    if path.is_empty() {
        return plan;
    }
    // Identify messages by fingerprint, because their indexes change once deliveries consume them.
    let message_at = |position: usize| {
        cluster.replay(&path[..position]);
        cluster.message_fingerprint(path[position].happens)
    };
    let messages: Vec<Option<u64>> = (0..path.len()).map(message_at).collect();
    // In a scenario, a message that is delivered does not stay in flight.
    let redelivers = std::mem::replace(&mut cluster.redelivers, false);
    cluster.restart();
    for (time, (choice, message)) in (1..).zip(path.iter().zip(&messages)) {
        let later = &messages[time as usize..];
        let event =
            message.map_or(choice.happens, |hash| cluster.delivery_event(hash, later.contains(message)));
        let choice = Choice { happens: event, ..*choice };
        // Clock jumps are left out of the scenario if no node could notice them.
        let jump = clock_advance_before(event).filter(|_| reads_clock);
        let jump = jump.map(|delta| Action::Jump(Target::Nodes(all_nodes(&plan)), delta));
        let actions = jump.into_iter().chain(actions_for(cluster, choice));
        plan.timeline.extend(actions.map(|scripted_action| action(time * MILLISECOND, scripted_action)));
        plan.run_for = (time + 1) * MILLISECOND;
        if !later.is_empty() {
            cluster.step(choice);
        }
    }
    cluster.redelivers = redelivers;
    cluster.restart();
    plan
}

/// The timeline actions that reproduce a choice in the cluster's current state.
fn actions_for<S: System>(
    cluster: &ReplayCluster<S>,
    Choice { happens: event, crash_after }: Choice,
) -> Vec<Action> {
    let (messages, node) = match event.subject() {
        EventSubject::Node(node) => (MessageSelector::default(), node),
        EventSubject::Message(index) => {
            let envelopes = cluster.envelopes();
            let Some(envelope) = envelopes.get(index) else { return Vec::new() };
            (select_message(&envelopes, index), envelope.to)
        }
    };
    let target = Target::node(node);
    let action = match event {
        ExploreEvent::Timeout(_) => Action::Timeout(target),
        ExploreEvent::Heartbeat(_) => Action::Traffic(TrafficAction::Heartbeat(target)),
        ExploreEvent::Request(_) => Action::Ask(target, CLIENT, WRITE),
        ExploreEvent::Arrives(_) => Action::Traffic(TrafficAction::Deliver(messages)),
        ExploreEvent::CopyArrives(_) => Action::Traffic(TrafficAction::DeliverCopy(messages)),
        ExploreEvent::Crash(_) => Action::Crash(target),
        ExploreEvent::Restart(_) => Action::Restart(target),
    };
    let crash = effects_before_crash(crash_after).map(|effects| Action::CrashAfterEffects(target, effects));
    // The crash must be armed before the event that it interrupts.
    crash.into_iter().chain([action]).collect()
}

/// A selector for the message at index `index`, by kind, sender, receiver and term. It includes an
/// ordinal only if several messages match.
fn select_message(envelopes: &[Envelope], index: usize) -> MessageSelector {
    let Envelope { info, from, to, .. } = envelopes[index];
    let is_match = |other: &&Envelope| {
        // Term 0 cannot be selected, so such a message is counted among those of all terms.
        (other.info.kind, other.from, other.to) == (info.kind, from, to)
            && (info.term == 0 || other.info.term == info.term)
    };
    let earlier_matches = envelopes[..index].iter().filter(is_match).count();
    let nth = (envelopes.iter().filter(is_match).count() > 1).then_some(earlier_matches as u32 + 1);
    let term = Some(info.term).filter(|term| *term > 0);
    MessageSelector::from(MessageFilter { kind: Some(info.kind), from: from.bit(), to: to.bit(), term, nth })
}
