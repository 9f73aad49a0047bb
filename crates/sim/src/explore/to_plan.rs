//! Converts a schedule to a plan, in which each choice becomes timeline actions.

use crate::environment::node_messages::Envelope;
use crate::explore::cluster::{ReplayCluster, effects_before_crash};
use crate::explore::model::{
    MILLISECOND, SCRIPTED_CLIENT_ID, SCRIPTED_WRITE, all_nodes_mask, clock_advance_before, timeline_entry_at,
};
use crate::explore::{Choice, EventTarget, ExploreEvent};
use crate::replica::System;
use whitewater_scenario::plan::{Action, MessageFilter, MessageSelector, Plan, Target};

/// Converts a schedule to a scenario with the explorer's environment. The last event is not
/// executed, because it may hang an external program.
pub(super) fn schedule_to_plan<S: System>(
    cluster: &mut ReplayCluster<S>,
    path: &[Choice],
    reads_clock: bool,
) -> Plan {
    let mut plan = cluster.plan().clone();
    if path.is_empty() {
        return plan;
    }
    // Identify messages by fingerprint, because in-flight indexes shift when a delivery removes a
    // message.
    let message_fingerprint_at = |position: usize| {
        cluster.replay(&path[..position]);
        cluster.message_fingerprint(path[position].happens)
    };
    let message_fingerprints: Vec<Option<u64>> = (0..path.len()).map(message_fingerprint_at).collect();
    // Turn off redelivery, because in a scenario a delivered message does not stay in flight.
    let saved_allows_redelivery = std::mem::replace(&mut cluster.allows_redelivery, false);
    cluster.restart();
    for (time_ms, (choice, message)) in (1..).zip(path.iter().zip(&message_fingerprints)) {
        let later_messages = &message_fingerprints[time_ms as usize..];
        let event = message
            .map_or(choice.happens, |hash| cluster.delivery_event(hash, later_messages.contains(message)));
        let choice = Choice { happens: event, ..*choice };
        // Omit clock jumps from the scenario if no node reads its clock.
        let clock_jump = clock_advance_before(event).filter(|_| reads_clock);
        let clock_jump =
            clock_jump.map(|clock_advance| Action::Jump(Target::Nodes(all_nodes_mask(&plan)), clock_advance));
        let actions = clock_jump.into_iter().chain(actions_for_choice(cluster, choice));
        plan.timeline
            .extend(actions.map(|scripted_action| timeline_entry_at(time_ms * MILLISECOND, scripted_action)));
        plan.run_for = (time_ms + 1) * MILLISECOND;
        if !later_messages.is_empty() {
            cluster.step(choice);
        }
    }
    cluster.allows_redelivery = saved_allows_redelivery;
    cluster.restart();
    plan
}

/// The timeline actions that reproduce a choice in the cluster's current state.
fn actions_for_choice<S: System>(
    cluster: &ReplayCluster<S>,
    Choice { happens: event, crash_after }: Choice,
) -> Vec<Action> {
    let (message_selector, node) = match event.target() {
        EventTarget::Node(node) => (MessageSelector::default(), node),
        EventTarget::Message(index) => {
            let envelopes = cluster.envelopes();
            let Some(envelope) = envelopes.get(index) else { return Vec::new() };
            (select_message(&envelopes, index), envelope.to)
        }
    };
    let target = Target::node(node);
    let action = match event {
        ExploreEvent::Timeout(_) => Action::Timeout(target),
        ExploreEvent::Heartbeat(_) => Action::Heartbeat(target),
        ExploreEvent::Request(_) => Action::Ask(target, SCRIPTED_CLIENT_ID, SCRIPTED_WRITE),
        ExploreEvent::Arrives(_) => Action::Deliver(message_selector),
        ExploreEvent::CopyArrives(_) => Action::DeliverCopy(message_selector),
        ExploreEvent::Crash(_) => Action::Crash(target),
        ExploreEvent::Restart(_) => Action::Restart(target),
    };
    let crash_action =
        effects_before_crash(crash_after).map(|effect_count| Action::CrashAfterEffects(target, effect_count));
    // The crash must be armed before the event that it interrupts.
    crash_action.into_iter().chain([action]).collect()
}

/// Builds a selector that identifies `envelopes[index]` by kind, sender, receiver and term. If
/// several messages match, the selector also says which match is meant (the n-th).
fn select_message(envelopes: &[Envelope], index: usize) -> MessageSelector {
    let Envelope { info, from, to, .. } = envelopes[index];
    let is_match = |other: &&Envelope| {
        // A selector cannot specify term 0, so for a term-0 message, messages of any term count as matches.
        (other.info.kind, other.from, other.to) == (info.kind, from, to)
            && (info.term == 0 || other.info.term == info.term)
    };
    let earlier_matches = envelopes[..index].iter().filter(is_match).count();
    let match_number = (envelopes.iter().filter(is_match).count() > 1).then_some(earlier_matches as u32 + 1);
    let term = Some(info.term).filter(|term| *term > 0);
    MessageSelector::from(MessageFilter {
        kind: Some(info.kind),
        from: from.bit(),
        to: to.bit(),
        term,
        nth: match_number,
    })
}
