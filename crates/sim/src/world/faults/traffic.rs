//! Acts on the traffic between nodes, for which roles or chance decide who is meant.

use crate::chance::Key;
use crate::environment::flight::Envelope;
use crate::net::network::grouped;
use crate::net::payloads::Sent;
use crate::plan::{Act, Interference, MessagePick, Messages, Nth, Target, Traffic};
use crate::record::trace::{Shape, What};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::Sequel;
use crate::world::faults::targets::draw_some;
use whitewater_check::types::Nanos;

/// The addresses of the draws for the senders and the receivers of messages.
const SENDERS: u64 = 0;
const RECEIVERS: u64 = 1;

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
        let sequel = self.cut(Shape::Groups, &[half], grouped(&[half]))?;
        self.tell(Act::Partition(vec![half]), lasts);
        Some(sequel)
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
