//! What an administrator asks nodes for.
//!
//! If he has asked the leader for other members and hears nothing of it, he asks again, as clients do, because the leader may
//! be another node by now. He may wait for several changes.

use crate::chance::Key;
use crate::node::process::Input;
use crate::plan::{Act, Change, Order, Target};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::Sequel;
use crate::world::faults::targets::draw_some;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;

/// A change that the administrator waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wish {
    change: Change,
    /// Counts the wishes of a run.
    number: u32,
}

impl Wish {
    /// Returns true if the change is part of these members, which are committed.
    fn is_done(&self, members: Option<Membership>) -> bool {
        members.is_some_and(|members| self.change.of(members) == members)
    }
}

impl<S: System> World<S> {
    /// Lets an administrator ask these nodes for something. `asked` is how the act names them. Returns `None` if that is
    /// not possible now.
    pub(crate) fn administer(
        &mut self,
        nodes: u64,
        asked: Target,
        order: &Order,
        luck: Key,
    ) -> Option<Sequel> {
        match order {
            Order::Transfer(to) => self.hand_over(nodes, *to, luck)?,
            Order::Members(change) => {
                let change = change.aimed_at(|target| self.pick(target, luck).map(Target::Nodes))?;
                if asked == Target::Leader {
                    self.wish_for(change)?;
                }
                self.each(nodes, |world, node| world.ask_for_change(node, change));
            }
            Order::Snapshot => self.each(nodes, |world, node| {
                if world.environment.processes[node.slot()].up {
                    world.tell(Act::Administer(Target::node(node), Order::Snapshot), None);
                    world.receive(node, Input::Snapshot);
                }
            }),
            _ => return None,
        }
        Some(Sequel::Nothing)
    }

    /// Asks these nodes to hand leadership over to one of the nodes that `to` means.
    fn hand_over(&mut self, nodes: u64, to: Target, luck: Key) -> Option<()> {
        let (heirs, _) = self.choice(to);
        self.each(nodes, |world, node| {
            // A node that is to hand over to itself has nothing to do.
            let heir = draw_some(heirs & !node.bit(), 1, luck.subkey(u64::from(node.0)));
            if heir != 0 && world.environment.processes[node.slot()].up {
                let order = Order::Transfer(Target::Nodes(heir));
                world.tell(Act::Administer(Target::node(node), order), None);
                world.receive(node, Input::Transfer(NodeId(heir.trailing_zeros() as u8)));
            }
        });
        (heirs != 0).then_some(())
    }

    /// From now on the administrator wants this change, too. Returns `None` if it would leave no voters.
    fn wish_for(&mut self, change: Change) -> Option<()> {
        if change.of(self.members()).voters == 0 {
            return None;
        }
        let changed_to = self.environment.changed_to.take();
        self.roster.wishes.retain(|wish| !wish.is_done(changed_to));
        self.roster.wished += 1;
        let number = self.roster.wished;
        self.roster.wishes.push(Wish { change, number });
        self.ask_later(number);
        Some(())
    }

    /// Asks a node for the members that it would have after this change.
    fn ask_for_change(&mut self, node: NodeId, change: Change) {
        let wanted = change.of(self.membership_at(node));
        let Some(command) = wanted.to_command().filter(|_| self.environment.processes[node.slot()].up) else {
            return;
        };
        let order = Order::Members(Change::Set(wanted.voters, wanted.learners));
        self.tell(Act::Administer(Target::node(node), order), None);
        self.receive(node, Input::Change(command));
    }

    fn ask_later(&mut self, number: u32) {
        self.later(self.plan.timing.election_timeout_max, Sequel::AskAgain(number));
    }

    /// The administrator asks the leader again for what is not done yet.
    pub(crate) fn ask_again(&mut self, number: u32) {
        let Some(place) = self.roster.wishes.iter().position(|wish| wish.number == number) else { return };
        let wish = self.roster.wishes[place];
        if wish.is_done(self.environment.changed_to) || self.settle.is_some() {
            self.roster.wishes.remove(place);
            return;
        }
        if let Some(leader) = self.leader() {
            self.ask_for_change(leader, wish.change);
        }
        self.ask_later(number);
    }

    /// Returns true unless an administrator has to wait with this act, because no node fits what it asks for.
    pub(crate) fn can_be_asked_for(&self, act: &Act) -> bool {
        let Act::Administer(_, order) = act else { return true };
        let targets = match order {
            Order::Transfer(to) => vec![*to],
            Order::Members(change) => change.targets(),
            Order::Snapshot | _ => Vec::new(),
        };
        targets.into_iter().all(|target| self.choice(target).0 != 0)
    }
}
