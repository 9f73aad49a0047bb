//! The entries of the timeline that wait for a message.
//!
//! Messages are judged just after their instant. So an entry also sees those that the action before it has caused.

use crate::environment::watched_messages::TRIGGER_DELAY;
use crate::net::intercept::Interceptor;
use crate::replica::System;
use crate::sightings::Sighting;
use crate::world::World;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{Endpoint, MessageStage, MessageTrigger, Nth, Plan, Target, TargetField};

#[derive(Debug)]
struct Watch {
    /// The position in the timeline.
    entry: usize,
    trigger: MessageTrigger,
    since: Option<Nanos>,
    match_count: u32,
    fired_on: Option<Sighting>,
}

#[derive(Debug)]
pub(crate) struct MessageTriggers(Vec<Watch>);

impl MessageTriggers {
    pub(super) fn new(plan: &Plan) -> Self {
        let watches = plan.timeline.iter().enumerate().filter_map(|(entry, action)| {
            Some(Watch {
                entry,
                trigger: action.trigger.message()?.clone(),
                since: None,
                match_count: 0,
                fired_on: None,
            })
        });
        Self(watches.collect())
    }

    /// Asks for the messages that a trigger may still need.
    pub(crate) fn subscribe(&self, interceptor: &mut Interceptor) {
        let waiting = self.0.iter().filter(|watch| watch.fired_on.is_none());
        interceptor.sightings.wanted.clear();
        interceptor
            .sightings
            .wanted
            .extend(waiting.map(|watch| (watch.trigger.stage, watch.trigger.selector)));
        interceptor.is_watching |= !self.0.is_empty();
        interceptor.is_always_needed |= !self.0.is_empty();
    }

    pub(super) fn arm(&mut self, entry: usize, now: Nanos) {
        if let Some(watch) = self.0.iter_mut().find(|watch| watch.entry == entry) {
            watch.since = Some(now);
        }
    }

    /// The node that `sender` or `receiver` stands for in this entry, once there is one.
    pub(crate) fn node_at(&self, entry: usize, end: Endpoint) -> Option<NodeId> {
        self.0.iter().rfind(|watch| watch.entry <= entry)?.fired_on?.message.node_at(end)
    }
}

/// Schedules the entries whose message has come.
#[cold]
pub(crate) fn read_sightings<S: System>(world: &mut World<S>) {
    if world.recovery.is_some() {
        return world.environment.interceptor.sightings.wanted.clear();
    }
    while let Some(&sighting) = world.environment.interceptor.sightings.unread.front()
        && sighting.time < world.environment.now
    {
        world.environment.interceptor.sightings.unread.pop_front();
        for position in 0..world.timeline.message_triggers.0.len() {
            if !is_match(world, &world.timeline.message_triggers.0[position], sighting) {
                continue;
            }
            let watch = &mut world.timeline.message_triggers.0[position];
            watch.match_count += 1;
            if watch.trigger.selector.nth == Nth::Only(watch.match_count) {
                watch.fired_on = Some(sighting);
                let entry = watch.entry;
                world.environment.action_reports.timeline[entry].fired_on = Some(sighting);
                world.timeline.message_triggers.subscribe(&mut world.environment.interceptor);
                let (_, delay) =
                    world.plan.timeline[entry].trigger.awaited().expect("the entry has a `when`");
                world.schedule_timeline_action(entry, delay.saturating_sub(TRIGGER_DELAY));
            }
        }
    }
}

fn is_match<S: System>(world: &World<S>, watch: &Watch, sighting: Sighting) -> bool {
    let MessageTrigger { stage, selector, names } = &watch.trigger;
    let Sighting { time, message, roles: [mut sender_role, receiver_role], .. } = sighting;
    if watch.fired_on.is_some()
        || watch.since.is_none_or(|since| time < since)
        || *stage != sighting.stage
        || !message.has_kind_and_term(selector)
    {
        return false;
    }
    // A node takes its new role in the step that sends its vote requests, or its first entries.
    if *stage == MessageStage::Sent
        && let Some(replica) =
            message.node_at(Endpoint::Sender).and_then(|node| world.replicas[node.slot()].as_ref())
    {
        sender_role = Some(replica.look().role);
    }
    let ends = [
        (Endpoint::Sender, TargetField::From, selector.from, sender_role),
        (Endpoint::Receiver, TargetField::To, selector.to, receiver_role),
    ];
    ends.into_iter().all(|(end, field, target, role)| {
        // A filter does not tell clients apart.
        let Some(node) = message.node_at(end) else { return true };
        if let Some((_, references)) = names.uses.iter().find(|(other, _)| *other == field) {
            return world.timeline.names.nodes_in_trigger(world, references, watch.entry) & node.bit() != 0;
        }
        #[expect(clippy::wildcard_enum_match_arm, reason = "a step changes no other role at once")]
        match target {
            Target::Leader => role == Some(Role::Leader),
            Target::Candidate => role == Some(Role::Candidate),
            Target::Follower => {
                role == Some(Role::Follower) && world.view().current_members().voters & node.bit() != 0
            }
            _ => world.matching_nodes_and_count(target).0 & node.bit() != 0,
        }
    })
}
