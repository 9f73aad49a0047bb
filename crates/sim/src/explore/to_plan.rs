//! Turns a schedule into a plan, with each choice as actions of the timeline.

use crate::environment::flight::Envelope;
use crate::explore::model::{CLIENT, MILLISECOND, WRITE, act, all_nodes, time_before};
use crate::explore::trial::{Trial, effects_before_crash};
use crate::explore::{About, Choice, Happens};
use crate::replica::System;
use whitewater_scenario::plan::{Act, MessagePick, Messages, Plan, Target, Traffic};

/// A schedule as a scenario, in the surroundings of the explorer. The last event is not run, because it may
/// hang an external program.
pub(super) fn scenario<S: System>(trial: &mut Trial<S>, way: &[Choice], reads_clock: bool) -> Plan {
    let mut plan = trial.plan().clone();
    if way.is_empty() {
        return plan;
    }
    let message = |before: usize| {
        trial.repeat(&way[..before]);
        trial.message(way[before].happens)
    };
    let messages: Vec<Option<u64>> = (0..way.len()).map(message).collect();
    // In a scenario, a message that is delivered does not stay in flight.
    let keeps = std::mem::replace(&mut trial.keeps, false);
    trial.begin();
    for (time, (choice, message)) in (1..).zip(way.iter().zip(&messages)) {
        let later = &messages[time as usize..];
        let happens = message.map_or(choice.happens, |print| trial.arrival(print, later.contains(message)));
        let choice = Choice { happens, ..*choice };
        let jump = time_before(happens).filter(|_| reads_clock);
        let jump = jump.map(|by| Act::Jump(Target::Nodes(all_nodes(&plan)), by));
        let acts = jump.into_iter().chain(told(trial, choice));
        plan.timeline.extend(acts.map(|what| act(time * MILLISECOND, what)));
        plan.run_for = (time + 1) * MILLISECOND;
        if !later.is_empty() {
            trial.step(choice);
        }
    }
    trial.keeps = keeps;
    trial.begin();
    plan
}

/// A choice that is about to be made, as acts.
fn told<S: System>(trial: &Trial<S>, Choice { happens, crash_after }: Choice) -> Vec<Act> {
    let (messages, node) = match happens.about() {
        About::Node(node) => (Messages::default(), node),
        About::Message(number) => {
            let all = trial.envelopes();
            let Some(envelope) = all.get(number) else { return Vec::new() };
            (named(&all, number), envelope.to)
        }
    };
    let target = Target::node(node);
    let event = match happens {
        Happens::Timeout(_) => Act::Timeout(target),
        Happens::Heartbeat(_) => Act::Traffic(Traffic::Heartbeat(target)),
        Happens::Request(_) => Act::Ask(target, CLIENT, WRITE),
        Happens::Arrives(_) => Act::Traffic(Traffic::Deliver(messages)),
        Happens::CopyArrives(_) => Act::Traffic(Traffic::DeliverCopy(messages)),
        Happens::Crash(_) => Act::Crash(target),
        Happens::Restart(_) => Act::Restart(target),
    };
    let crash = effects_before_crash(crash_after).map(|effects| Act::CrashAfterEffects(target, effects));
    crash.into_iter().chain([event]).collect()
}

/// The message with this number, by its kind, ends and term. Its place among those that match is given only if there are
/// several.
fn named(all: &[Envelope], number: usize) -> Messages {
    let Envelope { brief, from, to, .. } = all[number];
    let is_alike = |other: &&Envelope| {
        // Term 0 cannot be selected, so such a message is counted among those of all terms.
        (other.brief.kind, other.from, other.to) == (brief.kind, from, to)
            && (brief.term == 0 || other.brief.term == brief.term)
    };
    let before = all[..number].iter().filter(is_alike).count();
    let nth = (all.iter().filter(is_alike).count() > 1).then_some(before as u32 + 1);
    let term = Some(brief.term).filter(|term| *term > 0);
    Messages::from(MessagePick { kind: Some(brief.kind), from: from.bit(), to: to.bit(), term, nth })
}
