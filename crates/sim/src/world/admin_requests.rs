//! Sends the scenario's admin requests to nodes.
//!
//! A membership change addressed to the leader is retried until it completes, because the leader may change.
//! Several changes may be pending at once.

use crate::node::disk::Condition;
use crate::node::process::Input;
use crate::replica::System;
use crate::world::World;
use crate::world::faults::Sequel;
use crate::world::faults::targets::draw_some;
use crate::world::requests::{ChangeRequest, Replacement, Stage};
use crate::world::scene::Scene;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::chance::Key;
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{Act, Change, Order, Target};
use whitewater_scenario::text::nodes_of;

/// A change that the administrator waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wish {
    change: Change,
    /// The position of the change in `Requests::changes`.
    number: u32,
    /// For the removal that starts a disk replacement, its position in `Requests::replacements`.
    replacement: Option<usize>,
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
    #[expect(clippy::wildcard_enum_match_arm, reason = "the plan of a world has no annotations")]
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
                let number = match asked == Target::Leader {
                    true => self.wish_for(change, None)?,
                    false => self.add_change(change, false),
                };
                self.each(nodes, |world, node| world.send_change(node, number));
            }
            Order::ReplaceDisk => self.replace_disks(nodes)?,
            Order::SwapDisk => self.each(nodes, |world, node| {
                if world.wipe_obstacle(node).is_none() {
                    world.install_disk(node);
                }
            }),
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
        let (targets, _) = self.choice(to);
        self.each(nodes, |world, node| {
            // A node that is to hand over to itself has nothing to do.
            let chosen = draw_some(targets & !node.bit(), 1, luck.subkey(u64::from(node.0)));
            if chosen != 0 && world.environment.processes[node.slot()].up {
                let target = NodeId(chosen.trailing_zeros() as u8);
                world.note_admin_responses();
                world.requests.add_transfer(node, target, world.environment.now);
                if let Some(term) = world.term_led_by(node)
                    && chosen & world.live() & world.roster.committed.members().voters != 0
                {
                    world.requests.unfinished_transfer = Some((target, term));
                }
                world.ask_for_transfer(node, target);
                world.note_admin_responses();
            }
        });
        (targets != 0).then_some(())
    }

    pub(crate) fn ask_for_transfer(&mut self, node: NodeId, target: NodeId) {
        self.tell(Act::Administer(Target::node(node), Order::Transfer(Target::node(target))), None);
        self.receive(node, Input::Transfer(target));
    }

    fn term_led_by(&self, node: NodeId) -> Option<Term> {
        let look = &self.environment.looks[node.slot()];
        (look.role == Role::Leader).then_some(look.term)
    }

    /// Records a requested change, and returns its number.
    fn add_change(&mut self, change: Change, is_retried: bool) -> u32 {
        let committed = self.roster.committed.members();
        let completed = change.of(committed) == committed;
        self.requests.changes.push(ChangeRequest {
            change,
            is_retried,
            term: None,
            completed,
            awaited: 0,
            refused: false,
        });
        self.requests.changes.len() as u32 - 1
    }

    fn send_change(&mut self, node: NodeId, number: u32) {
        self.note_admin_responses();
        self.requests.await_response(node, number as usize);
        let term = self.term_led_by(node);
        let request = &mut self.requests.changes[number as usize];
        request.term = term.or(request.term);
        let change = request.change;
        self.ask_for_change(node, change);
        self.note_admin_responses();
    }

    /// Attributes new refusals and aborts to the node of the last step. Called around each request, and after
    /// every step while a request with an ID is pending.
    pub(crate) fn note_admin_responses(&mut self) {
        self.requests.responded(self.acting, self.environment.tally.orders, self.environment.now);
    }

    /// Why an admin action could not run just now. `None` for other actions.
    pub(crate) fn admin_obstacle(&self, act: &Act, luck: Key) -> Option<&'static str> {
        let Act::Administer(asked, order) = act else { return None };
        Some(match self.pick(*asked, luck) {
            None => "no node could take the request",
            Some(_) if !self.can_be_asked_for(act) => "no node matched the role that it names",
            Some(nodes) if *order == Order::ReplaceDisk && self.includes_sole_voter(nodes) => {
                "the node was once the only voter and could elect itself with an empty disk; use `replace`"
            }
            Some(_) => "it would leave the cluster without voters",
        })
    }

    fn includes_sole_voter(&self, nodes: u64) -> bool {
        nodes_of(nodes).any(|node| self.roster.committed.was_sole_voter(node))
    }

    /// Requests a change from the leader, now or as soon as there is one.
    fn pursue(&mut self, change: Change, replacement: Option<usize>) -> Option<()> {
        let number = self.wish_for(change, replacement)?;
        self.leader().into_iter().for_each(|leader| self.send_change(leader, number));
        Some(())
    }

    /// Starts to replace the disks of `nodes`: each is removed, wiped, restarted and added again in its
    /// former role. Returns `None` if no voter would remain, or an empty node could elect itself.
    fn replace_disks(&mut self, nodes: u64) -> Option<()> {
        let members = self.members();
        if members.voters & !nodes == 0 || self.includes_sole_voter(nodes) {
            return None;
        }
        for node in nodes_of(nodes) {
            let target = Target::node(node);
            let rejoin = match (members.voters & node.bit(), members.learners & node.bit()) {
                (0, 0) => Change::Remove(target),
                (0, _) => Change::Learn(target),
                _ => Change::Add(target),
            };
            let position = self.requests.replacements.len();
            self.requests.replacements.push(Replacement {
                node,
                rejoin,
                stage: Stage::Removing,
                completed: false,
            });
            self.pursue(Change::Remove(target), Some(position))?;
        }
        Some(())
    }

    /// What makes it unsafe to wipe `node` now, if anything does.
    fn wipe_obstacle(&self, node: NodeId) -> Option<Stage> {
        let committed = &self.roster.committed;
        let includes = |members: Membership| members.everybody() & node.bit() != 0;
        let lags = |member: &NodeId| {
            self.environment.looks[member.slot()].last_applied < committed.members_index()
                || includes(self.membership_at(*member))
        };
        if includes(committed.members()) {
            Some(Stage::Removing)
        } else if let Some(member) = nodes_of(committed.members().everybody()).find(lags) {
            Some(Stage::AwaitingMember(member))
        } else if self.wipe_revives_old_quorum(node) {
            Some(Stage::AwaitingOldQuorum)
        } else {
            self.view().flights().iter().any(|flight| flight.from == node).then_some(Stage::Draining)
        }
    }

    /// Updates the stage of a replacement. Returns true if the disk can be swapped now.
    fn prepare_swap(&mut self, position: usize) -> bool {
        let node = self.requests.replacements[position].node;
        let Some(stage) = self.wipe_obstacle(node) else { return true };
        self.requests.replacements[position].stage = stage;
        if stage == Stage::Draining && self.environment.processes[node.slot()].up {
            self.tell(Act::Crash(Target::node(node)), None);
            self.crash(node);
        }
        false
    }

    /// Restarts a node with an empty, working disk. It is recorded as a guarded action, so that shrinking
    /// cannot turn it into the wipe of a member, which breaks a correct Raft too.
    fn install_disk(&mut self, node: NodeId) {
        self.tell(Act::Administer(Target::node(node), Order::SwapDisk), None);
        self.wipe(node);
        self.environment.processes[node.slot()].disk.damaged = false;
        self.set_condition(node, Condition::Works);
        self.unstall(node);
        self.environment.tally.faults += 1;
        self.environment.tally.families[Family::Wipe as usize] += 1;
        self.restart(node.bit());
    }

    /// Gives a removed node a new disk, and requests its former role.
    fn swap_disk(&mut self, position: usize) {
        let Replacement { node, rejoin, .. } = self.requests.replacements[position];
        self.install_disk(node);
        self.requests.replacements[position].stage = Stage::Rejoining;
        self.requests.committed(self.roster.committed.members());
        if !self.requests.replacements[position].completed {
            self.pursue(rejoin, None);
        }
    }

    /// From now on the administrator wants this change, too. Returns `None` if it would leave no voters.
    fn wish_for(&mut self, change: Change, replacement: Option<usize>) -> Option<u32> {
        if change.of(self.members()).voters == 0 {
            return None;
        }
        let changed_to = self.environment.changed_to.take();
        self.roster.wishes.retain(|wish| wish.replacement.is_some() || !wish.is_done(changed_to));
        let number = self.add_change(change, true);
        self.roster.wishes.push(Wish { change, number, replacement });
        self.ask_later(number);
        Some(number)
    }

    /// Asks a node for the members that it would have after this change.
    pub(crate) fn ask_for_change(&mut self, node: NodeId, change: Change) {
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
        let is_done = match wish.replacement {
            Some(position) => self.settle.is_none() && self.prepare_swap(position),
            None => wish.is_done(self.environment.changed_to),
        };
        if is_done || self.settle.is_some() {
            self.roster.wishes.remove(place);
            if let Some(position) = wish.replacement.filter(|_| self.settle.is_none()) {
                self.swap_disk(position);
            }
            return;
        }
        let is_spreading = wish.replacement.is_some() && wish.is_done(Some(self.roster.committed.members()));
        if let Some(leader) = self.leader().filter(|_| !is_spreading) {
            self.send_change(leader, number);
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
