//! Acts on the traffic between nodes, for which roles or chance decide who is meant.

use crate::environment::flight::Envelope;
use crate::net::network::grouped;
use crate::net::payloads::Sent;
use crate::net::stragglers::Straggler;
use crate::record::trace::{Shape, What};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::Sequel;
use crate::world::faults::targets::draw_some;
use whitewater_check::membership::Membership;
use whitewater_check::types::Nanos;
use whitewater_scenario::chance::{Key, between};
use whitewater_scenario::plan::{Act, Interference, MessagePick, Messages, Nth, Straggle, Target, Traffic};

/// The addresses of the draws for the senders and the receivers of messages.
const SENDERS: u64 = 0;
const RECEIVERS: u64 = 1;

/// The addresses of the draws for the kind and the latency of a late message, and for the voters to cut off.
const KIND: u64 = 2;
const LATENCY: u64 = 3;
const VOTERS: u64 = 4;

impl<S: System> World<S> {
    /// Does something to the traffic between nodes, or to that of these nodes. Returns `None` if that is not possible now.
    pub(crate) fn direct(
        &mut self,
        traffic: &Traffic,
        nodes: u64,
        lasts: Option<Nanos>,
        luck: Key,
    ) -> Option<Sequel> {
        match traffic {
            Traffic::Halve => self.halve(lasts, luck),
            Traffic::Intercept(messages, how) => {
                let messages = self.named_ends(messages, luck)?;
                self.intercept(messages, *how, lasts)
            }
            Traffic::Deliver(messages) => {
                let messages = self.named_ends(messages, luck)?;
                let slots = self.meant(&messages);
                let held = (!slots.is_empty()).then(|| self.environment.pull_out(&slots))?;
                if held > 0 {
                    self.environment.note_cluster(What::Released, held as u64, 0);
                }
                slots.into_iter().for_each(|slot| self.later(0, Sequel::Arrive(slot)));
                self.tell(Act::Traffic(Traffic::Deliver(messages)), None);
                Some(Sequel::Nothing)
            }
            Traffic::DeliverCopy(messages) => {
                let messages = self.named_ends(messages, luck)?;
                let slots = self.meant(&messages);
                slots.iter().for_each(|slot| {
                    let copy = self.copy_message(*slot);
                    self.later(0, Sequel::Arrive(copy));
                });
                (!slots.is_empty()).then(|| self.tell(Act::Traffic(Traffic::DeliverCopy(messages)), None))?;
                Some(Sequel::Nothing)
            }
            Traffic::Heartbeat(_) => {
                self.each(nodes, Self::beat);
                self.tell(Act::Traffic(Traffic::Heartbeat(Target::Nodes(nodes))), None);
                Some(Sequel::Nothing)
            }
            Traffic::Straggle(straggle) => self.straggle(*straggle, lasts, luck),
            Traffic::CutQuorum(_) => self.split_off(majority_without(self.members(), nodes, luck), lasts),
            Traffic::Quiet => {
                self.nemesis.suspend(self.environment.now.saturating_add(lasts.unwrap_or(Nanos::MAX)));
                Some(Sequel::Nothing)
            }
            _ => None,
        }
    }

    /// Makes a second copy of a message that is held or on its way. Returns its slot.
    pub(crate) fn copy_message(&mut self, slot: u32) -> u32 {
        let copy = self.environment.copy(slot);
        self.payloads.double(Sent { slot, copy: Some(copy) });
        copy
    }

    /// The messages that are meant among those that are held or on their way, by their slots, in the order in which
    /// they were sent. `messages` names its nodes.
    fn meant(&self, messages: &Messages) -> Vec<u32> {
        let mut slots: Vec<u32> =
            every(messages).into_iter().flat_map(|pick| self.environment.under_way(pick)).collect();
        slots.sort_by_key(|slot| {
            let Envelope { sent_in, number, from, to, copy, .. } = self.environment.messages[*slot];
            (sent_in, from, to, number, copy)
        });
        let (first, count) = match messages.nth {
            Nth::Every => (1, usize::MAX),
            Nth::Only(nth) => (nth, 1),
            Nth::From(nth) => (nth, usize::MAX),
        };
        slots.into_iter().skip((first as usize).saturating_sub(1)).take(count).collect()
    }

    /// Splits the cluster into two halves.
    fn halve(&mut self, lasts: Option<Nanos>, luck: Key) -> Option<Sequel> {
        let half = draw_some(self.node_set(|_| true), self.plan.nodes / 2, luck);
        self.split_off(half, lasts)
    }

    /// Partitions a group from all other nodes.
    fn split_off(&mut self, group: u64, lasts: Option<Nanos>) -> Option<Sequel> {
        let sequel = self.cut(Shape::Groups, &[group], grouped(&[group]))?;
        self.tell(Act::Partition(vec![group]), lasts);
        Some(sequel)
    }

    /// Starts a `straggle`. It is recorded with all its drawn values, so that shrinking needs no draws.
    fn straggle(&mut self, mut straggle: Straggle, lasts: Option<Nanos>, luck: Key) -> Option<Sequel> {
        let messages = self.late_messages(&straggle, luck)?;
        let timing = self.plan.timing;
        let (min, max) = (timing.election_timeout_min / 4, timing.election_timeout_max.saturating_mul(2));
        let takes = straggle.takes.unwrap_or_else(|| between(luck.draw(LATENCY), min, max));
        let id = self.nemesis.next_id();
        let straggler = Straggler::new(id, messages.pick()?, takes, straggle.isolate);
        self.environment.interceptor.stragglers.active.push(straggler);
        (straggle.kind, straggle.takes) = (messages.kind, Some(takes));
        (straggle.from, straggle.to) = (messages.from, messages.to);
        self.tell(Act::Traffic(Traffic::Straggle(straggle)), lasts);
        Some(Sequel::LetThrough(id))
    }

    /// The messages that a `straggle` selects now. `None` if a role is vacant or there is no kind to draw yet.
    fn late_messages(&self, straggle: &Straggle, luck: Key) -> Option<Messages> {
        let kinds = &self.environment.interceptor.stragglers.kinds;
        let drawn = || Some(kinds[between(luck.draw(KIND), 0, kinds.len().checked_sub(1)? as u64) as usize]);
        let mut messages = Messages::default();
        messages.kind = Some(straggle.kind.or_else(drawn)?);
        (messages.from, messages.to) = (straggle.from, straggle.to);
        self.named_ends(&messages, luck)
    }

    fn intercept(&mut self, messages: Messages, how: Interference, lasts: Option<Nanos>) -> Option<Sequel> {
        let id = self.nemesis.next_id();
        if let Nth::From(nth) = messages.nth {
            let pick = MessagePick { nth: Some(nth), ..every(&messages)? };
            self.environment.interceptor.begin_and_go_on(id, pick, how);
            self.tell(Act::Traffic(Traffic::Intercept(messages, how)), lasts);
        } else {
            let pick = messages.pick()?;
            self.environment.interceptor.begin(id, pick, how);
            self.tell(Act::Intercept(pick, how), lasts);
        }
        Some(Sequel::LetThrough(id))
    }

    /// The same messages, with the nodes that have the roles of their senders and receivers now. `None` if no node has
    /// one of these roles.
    fn named_ends(&self, messages: &Messages, luck: Key) -> Option<Messages> {
        let ends = |target, others: u64, address| {
            if target == Target::All {
                return Some(Target::All);
            }
            let (nodes, count) = self.choice(target);
            let nodes = draw_some(nodes & !others, count, luck.subkey(address));
            (nodes != 0).then_some(Target::Nodes(nodes))
        };
        let from = ends(messages.from, 0, SENDERS)?;
        // A node sends no messages to itself.
        let sender = if let Target::Nodes(node) = from
            && node.count_ones() == 1
        {
            node
        } else {
            0
        };
        let mut named = *messages;
        (named.from, named.to) = (from, ends(messages.to, sender, RECEIVERS)?);
        Some(named)
    }

    /// Returns true if an act on messages that had to wait can be done now: nodes have the roles of its senders and
    /// receivers, and there is a message to deliver if it delivers one.
    pub(crate) fn can_be_directed(&self, act: &Act, luck: Key) -> bool {
        if let Act::Traffic(Traffic::Straggle(straggle)) = act {
            return self.late_messages(straggle, luck).is_some();
        }
        if let Act::Traffic(Traffic::CutQuorum(target)) = act {
            return self
                .pick(*target, luck)
                .is_some_and(|nodes| majority_without(self.members(), nodes, luck) != 0);
        }
        let Some(messages) = act.messages() else { return false };
        let Some(messages) = self.named_ends(&messages, luck) else { return false };
        !matches!(act, Act::Traffic(Traffic::Deliver(_) | Traffic::DeliverCopy(_)))
            || !self.meant(&messages).is_empty()
    }
}

/// All of these messages, whatever their number. `None` if they do not name their nodes.
fn every(messages: &Messages) -> Option<MessagePick> {
    let mut every = *messages;
    every.nth = Nth::Every;
    every.pick()
}

/// Draws a majority of the voters, or as many as there are outside `spared`. In a joint configuration it is a
/// majority of one side, with as few voters of the other side as possible.
fn majority_without(members: Membership, spared: u64, luck: Key) -> u64 {
    let Membership { voters, outgoing, .. } = members;
    let takes_old =
        outgoing & !spared != 0 && (voters & !spared == 0 || luck.subkey(VOTERS).draw(0) & 1 == 1);
    let (side, other) = if takes_old { (outgoing, voters) } else { (voters, outgoing) };
    let majority = side.count_ones() as u8 / 2 + 1;
    let exclusive = draw_some(side & !spared & !other, majority, luck);
    exclusive | draw_some(side & !spared & other, majority - exclusive.count_ones() as u8, luck)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use whitewater_scenario::chance::Purpose;

    #[test]
    fn a_node_loses_its_quorum_and_keeps_all_other_nodes() {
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
