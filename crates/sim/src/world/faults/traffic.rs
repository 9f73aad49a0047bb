//! Actions on inter-node traffic whose endpoints are chosen by role or at random.

use crate::environment::node_messages::Envelope;
use crate::net::network::grouped;
use crate::net::payloads::SentSlots;
use crate::net::stragglers::Straggler;
use crate::record::trace::{RecordKind, Shape};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::targets::draw_nodes;
use whitewater_check::membership::Membership;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, between};
use whitewater_scenario::plan::{
    Action, Interference, MessageFilter, MessageSelector, Nth, Straggle, Target, TrafficAction,
};

/// Indexes of the random draws for the senders and receivers.
const SENDERS_DRAW: u64 = 0;
const RECEIVERS_DRAW: u64 = 1;

/// Indexes of the random draws for a straggler's kind and latency, and for the voters to cut off.
const KIND_DRAW: u64 = 2;
const LATENCY_DRAW: u64 = 3;
const VOTERS_DRAW: u64 = 4;

impl<S: System> World<S> {
    /// Applies a traffic action, with `nodes` as its target. Returns `None` if it is not possible now.
    pub(crate) fn apply_traffic_action(
        &mut self,
        traffic: &TrafficAction,
        nodes: u64,
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<FollowUp> {
        match traffic {
            TrafficAction::Halve => self.split_in_half(duration, key),
            TrafficAction::Intercept(messages, interference) => {
                let messages = self.resolve_endpoints(messages, key)?;
                self.intercept(messages, *interference, duration)
            }
            TrafficAction::Deliver(messages) => {
                let messages = self.resolve_endpoints(messages, key)?;
                let slots = self.matching_slots(&messages);
                // With no matching message the action fails, and the timeline retries it when there is one.
                let held = (!slots.is_empty()).then(|| self.environment.take_in_flight(&slots))?;
                if held > 0 {
                    self.environment.record_cluster(RecordKind::Released, held as u64, 0);
                }
                slots.into_iter().for_each(|slot| self.schedule_follow_up(0, FollowUp::Deliver(slot)));
                self.log_action(Action::Traffic(TrafficAction::Deliver(messages)), None);
                Some(FollowUp::Nothing)
            }
            TrafficAction::DeliverCopy(messages) => {
                let messages = self.resolve_endpoints(messages, key)?;
                let slots = self.matching_slots(&messages);
                slots.iter().for_each(|slot| {
                    let copy = self.copy_message(*slot);
                    self.schedule_follow_up(0, FollowUp::Deliver(copy));
                });
                (!slots.is_empty())
                    .then(|| self.log_action(Action::Traffic(TrafficAction::DeliverCopy(messages)), None))?;
                Some(FollowUp::Nothing)
            }
            TrafficAction::Heartbeat(_) => {
                self.for_each_node(nodes, Self::force_heartbeat);
                self.log_action(Action::Traffic(TrafficAction::Heartbeat(Target::Nodes(nodes))), None);
                Some(FollowUp::Nothing)
            }
            TrafficAction::Straggle(straggle) => self.start_straggle(*straggle, duration, key),
            TrafficAction::CutQuorum(_) => {
                self.split_off(majority_without(self.current_members(), nodes, key), duration)
            }
            TrafficAction::Quiet => {
                self.nemesis.suspend(self.environment.now.saturating_add(duration.unwrap_or(Nanos::MAX)));
                Some(FollowUp::Nothing)
            }
            _ => None,
        }
    }

    /// Duplicates a held or in-flight message. Returns the duplicate's slot.
    pub(crate) fn copy_message(&mut self, slot: u32) -> u32 {
        let copy = self.environment.copy_envelope(slot);
        self.payloads.store_duplicate(SentSlots { slot, duplicate: Some(copy) });
        copy
    }

    /// The slots of the held or in-flight messages that match `messages`, in send order. Its endpoints
    /// must already be resolved.
    fn matching_slots(&self, messages: &MessageSelector) -> Vec<u32> {
        let mut slots: Vec<u32> = select_all(messages)
            .into_iter()
            .flat_map(|selector| self.environment.matching_in_flight(selector))
            .collect();
        // Queue order and slot numbers are arbitrary, but `nth` must count in send order.
        slots.sort_by_key(|slot| {
            let Envelope { sent_step, sequence, from, to, is_duplicate, .. } =
                self.environment.messages[*slot];
            (sent_step, from, to, sequence, is_duplicate)
        });
        let (first, count) = match messages.nth {
            Nth::Every => (1, usize::MAX),
            Nth::Only(nth) => (nth, 1),
            Nth::From(nth) => (nth, usize::MAX),
        };
        slots.into_iter().skip((first as usize).saturating_sub(1)).take(count).collect()
    }

    fn split_in_half(&mut self, duration: Option<Nanos>, key: Key) -> Option<FollowUp> {
        let half = draw_nodes(self.node_set(|_| true), self.plan.nodes / 2, key);
        self.split_off(half, duration)
    }

    /// Partitions a group from all other nodes.
    fn split_off(&mut self, group: u64, duration: Option<Nanos>) -> Option<FollowUp> {
        let follow_up = self.cut(Shape::Groups, &[group], grouped(&[group]))?;
        self.log_action(Action::Partition(vec![group]), duration);
        Some(follow_up)
    }

    /// Starts a `straggle` fault. It is logged with its drawn values, so that shrinking needs no draws.
    fn start_straggle(
        &mut self,
        mut straggle: Straggle,
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<FollowUp> {
        let messages = self.straggle_selection(&straggle, key)?;
        let timing = self.plan.timing;
        // The range covers messages that arrive within an election, and ones that outlast it.
        let (min, max) = (timing.election_timeout_min / 4, timing.election_timeout_max.saturating_mul(2));
        let delay = straggle.takes.unwrap_or_else(|| between(key.draw(LATENCY_DRAW), min, max));
        let id = self.nemesis.next_id();
        let straggler = Straggler::new(id, messages.to_filter()?, delay, straggle.isolate);
        self.environment.interceptor.stragglers.active.push(straggler);
        // Store the drawn values, so that the logged action replays without randomness.
        (straggle.kind, straggle.takes) = (messages.kind, Some(delay));
        (straggle.from, straggle.to) = (messages.from, messages.to);
        self.log_action(Action::Traffic(TrafficAction::Straggle(straggle)), duration);
        Some(FollowUp::EndInterception(id))
    }

    /// The messages that a `straggle` selects now. `None` if a role is vacant or there is no kind to draw yet.
    fn straggle_selection(&self, straggle: &Straggle, key: Key) -> Option<MessageSelector> {
        let kinds = &self.environment.interceptor.stragglers.kinds;
        let drawn =
            || Some(kinds[between(key.draw(KIND_DRAW), 0, kinds.len().checked_sub(1)? as u64) as usize]);
        let mut messages = MessageSelector::default();
        messages.kind = Some(straggle.kind.or_else(drawn)?);
        (messages.from, messages.to) = (straggle.from, straggle.to);
        self.resolve_endpoints(&messages, key)
    }

    fn intercept(
        &mut self,
        messages: MessageSelector,
        interference: Interference,
        duration: Option<Nanos>,
    ) -> Option<FollowUp> {
        let id = self.nemesis.next_id();
        if let Nth::From(nth) = messages.nth {
            // A plain filter can select only the n-th message, so "from the n-th on" has its own path.
            let selector = MessageFilter { nth: Some(nth), ..select_all(&messages)? };
            self.environment.interceptor.begin_from_nth(id, selector, interference);
            self.log_action(Action::Traffic(TrafficAction::Intercept(messages, interference)), duration);
        } else {
            let selector = messages.to_filter()?;
            self.environment.interceptor.begin(id, selector, interference);
            self.log_action(Action::Intercept(selector, interference), duration);
        }
        Some(FollowUp::EndInterception(id))
    }

    /// Resolves the sender and receiver roles in `messages` to nodes. `None` if a role is vacant.
    fn resolve_endpoints(&self, messages: &MessageSelector, key: Key) -> Option<MessageSelector> {
        let resolve = |target, excluded: u64, draw_index| {
            if target == Target::All {
                return Some(Target::All);
            }
            let (nodes, count) = self.candidates_for(target);
            let nodes = draw_nodes(nodes & !excluded, count, key.subkey(draw_index));
            (nodes != 0).then_some(Target::Nodes(nodes))
        };
        let from = resolve(messages.from, 0, SENDERS_DRAW)?;
        // A node sends no messages to itself.
        let sender = if let Target::Nodes(node) = from
            && node.count_ones() == 1
        {
            node
        } else {
            0
        };
        let mut resolved = *messages;
        (resolved.from, resolved.to) = (from, resolve(messages.to, sender, RECEIVERS_DRAW)?);
        Some(resolved)
    }

    /// Returns true if a waiting traffic action can run now: its sender and receiver roles are filled,
    /// and for a delivery, a matching message exists.
    pub(crate) fn can_apply_traffic_action(&self, action: &Action, key: Key) -> bool {
        if let Action::Traffic(TrafficAction::Straggle(straggle)) = action {
            return self.straggle_selection(straggle, key).is_some();
        }
        if let Action::Traffic(TrafficAction::CutQuorum(target)) = action {
            return self
                .select_nodes(*target, key)
                .is_some_and(|nodes| majority_without(self.current_members(), nodes, key) != 0);
        }
        let Some(messages) = action.messages() else { return false };
        let Some(messages) = self.resolve_endpoints(&messages, key) else { return false };
        !matches!(action, Action::Traffic(TrafficAction::Deliver(_) | TrafficAction::DeliverCopy(_)))
            || !self.matching_slots(&messages).is_empty()
    }
}

/// A selector for all matching messages, ignoring `nth`. `None` if the endpoints are unresolved.
fn select_all(messages: &MessageSelector) -> Option<MessageFilter> {
    let mut all = *messages;
    all.nth = Nth::Every;
    all.to_filter()
}

/// Draws a majority of the voters, or as many as there are outside `spared`. In a joint configuration it is a
/// majority of one side, with as few voters of the other side as possible.
fn majority_without(members: Membership, spared: u64, key: Key) -> u64 {
    let Membership { voters, outgoing, .. } = members;
    // A joint configuration needs a majority of both sides (§6), so blocking one side is enough.
    let use_outgoing =
        outgoing & !spared != 0 && (voters & !spared == 0 || key.subkey(VOTERS_DRAW).draw(0) & 1 == 1);
    let (side, other) = if use_outgoing { (outgoing, voters) } else { (voters, outgoing) };
    let majority = side.count_ones() as u8 / 2 + 1;
    let exclusive = draw_nodes(side & !spared & !other, majority, key);
    exclusive | draw_nodes(side & !spared & other, majority - exclusive.count_ones() as u8, key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use whitewater_scenario::draws::Purpose;

    #[test]
    fn majority_without_draws_a_voter_majority_excluding_spared_nodes() {
        for (voters, outgoing, expected) in [
            (0b00001, 0, vec![0]),
            (0b00011, 0, vec![0b00010]),
            (0b00111, 0, vec![0b00110]),
            (0b01110, 0, vec![0b00110, 0b01010, 0b01100]),
            (0b11100, 0b00111, vec![0b00110, 0b11000]),
            (0b00001, 0b00111, vec![0b00110]),
        ] {
            let members = Membership { voters, outgoing, learners: 0b10_0000 };
            let cut = |seed| majority_without(members, 0b1, Key::new(seed, Purpose::Nemesis, 0));
            assert_eq!(
                (0..40).map(cut).collect::<BTreeSet<_>>(),
                BTreeSet::from_iter(expected),
                "{members:?}"
            );
        }
    }
}
