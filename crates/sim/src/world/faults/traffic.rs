//! Scenario actions that delay, drop, deliver or partition messages between nodes. The senders and
//! receivers are chosen by role or at random.

use crate::action_reports::{NoEffect, Origin};
use crate::active_faults::{Fault, FaultKind};
use crate::capacity::ActiveThrottle;
use crate::environment::node_messages::Envelope;
use crate::net::client_filters::ClientFilter;
use crate::net::late_messages::LateMessageFault;
use crate::net::network::partition_reachability;
use crate::net::payloads::SentSlots;
use crate::net::tally::Tally;
use crate::node::selection::pick_random_nodes;
use crate::record::periods::{FaultEffect, FaultKey, FaultedMessages};
use crate::record::trace::{PartitionShape, RecordKind};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::FollowUp;
use crate::world::faults::applied::Applied;
use crate::world::faults::groups::assign_nodes;
use crate::world::faults::rare_events::electable_nodes;
use whitewater_check::membership::Membership;
use whitewater_check::types::Nanos;
use whitewater_scenario::draws::{Key, uniform_between};
use whitewater_scenario::plan::{
    Action, Interference, LateMessagePlan, MessageFilter, MessageSelector, Nth, Target, Throttle,
};

/// Identifiers of the independent random numbers that choose the senders and the receivers.
const SENDERS_RNG_STREAM: u64 = 0;
const RECEIVERS_RNG_STREAM: u64 = 1;

/// Identifiers of the independent random numbers that choose a late message's kind and latency, and
/// the voters to partition away.
const MESSAGE_KIND_RNG_STREAM: u64 = 2;
const LATENCY_RNG_STREAM: u64 = 3;
const VOTERS_RNG_STREAM: u64 = 4;

impl<S: System> World<S> {
    pub(super) fn partition_by_role(
        &mut self,
        groups: &[Vec<Target>],
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<Applied> {
        let sides = assign_nodes(groups, key, |target| self.matching_nodes_and_count(target))?;
        self.partition_from_rest(&sides[..groups.len()], duration)
    }

    pub(super) fn cut_quorum(&mut self, nodes: u64, duration: Option<Nanos>, key: Key) -> Option<Applied> {
        self.partition_from_rest(
            &[pick_majority_excluding(self.view().current_members(), nodes, key)],
            duration,
        )
    }

    pub(super) fn intercept(
        &mut self,
        selector: &MessageSelector,
        interference: Interference,
        duration: Option<Nanos>,
        key: Key,
        uses_names: bool,
    ) -> Option<Applied> {
        // A filter that lists its nodes starts even if they have no link, and is then reported as having no effect. A name
        // from `as` is like a role: the action waits for two different nodes.
        let selector = if selector.to_filter().is_some() && !uses_names {
            *selector
        } else {
            self.resolve_sender_and_receiver(selector, key)?
        };
        self.start_interception(selector, interference, duration)
    }

    /// Returns true if the action's nodes were filled in from names.
    pub(super) fn uses_names(&self, action: &Action, origin: Origin) -> bool {
        match origin {
            Origin::Timeline(index) => !self.plan.timeline[index].names.uses.is_empty(),
            Origin::Chaos(rule) => {
                let mut choices = self.plan.chaos[rule].pick.iter();
                choices.any(|choice| choice.action == *action && !choice.names.uses.is_empty())
            }
            Origin::OtherAction => false,
        }
    }

    pub(super) fn deliver_now(&mut self, selector: &MessageSelector, key: Key) -> Option<Applied> {
        let selector = self.resolve_sender_and_receiver(selector, key)?;
        let message_slots = self.matching_message_slots(&selector);
        // If no message matches, the action fails, and the timeline retries it once a message matches.
        let held_count =
            (!message_slots.is_empty()).then(|| self.environment.unschedule_messages(&message_slots))?;
        if held_count > 0 {
            self.environment.trace_cluster_event(RecordKind::Released, held_count as u64, 0);
        }
        message_slots.iter().for_each(|slot| self.schedule_follow_up(0, FollowUp::DeliverMessage(*slot)));
        self.log_action(Action::Deliver(selector), None);
        Some(Applied { message_count: Some(message_slots.len() as u64), ..Applied::DONE })
    }

    pub(super) fn deliver_copy_now(&mut self, selector: &MessageSelector, key: Key) -> Option<Applied> {
        // An ordered connection never duplicates a message.
        if self.environment.connections.are_enabled() {
            return Some(Applied::DONE.unless(true, NoEffect::OrderedLink));
        }
        let selector = self.resolve_sender_and_receiver(selector, key)?;
        let message_slots = self.matching_message_slots(&selector);
        message_slots.iter().for_each(|slot| {
            let copy_slot = self.copy_message(*slot);
            self.note_copied_message(*slot, &selector);
            self.schedule_follow_up(0, FollowUp::DeliverMessage(copy_slot));
        });
        (!message_slots.is_empty()).then(|| self.log_action(Action::DeliverCopy(selector), None))?;
        Some(Applied { message_count: Some(message_slots.len() as u64), ..Applied::DONE })
    }

    pub(super) fn start_throttle(
        &mut self,
        mut limits: Throttle,
        nodes: u64,
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<Applied> {
        let peers = self.choose_peers(limits.peer, nodes, key)?;
        limits.node = Target::Nodes(nodes);
        limits.peer = if limits.peer == Target::All { Target::All } else { Target::Nodes(peers) };
        self.log_action(Action::Throttle(limits), duration);
        if !self.environment.capacity.is_limited {
            return Some(Applied::DONE.unless(true, NoEffect::Disabled));
        }
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::Throttle, nodes);
        self.environment.capacity.throttles.push(ActiveThrottle { id, nodes, peers, limits });
        self.environment.update_rates();
        self.environment.note_fault(FaultKey::Id(id), nodes, FaultEffect::Throttle(limits));
        Some(fault.into())
    }

    /// Chooses the other ends of the links of `nodes`. Returns `None` if no other node has that role.
    pub(super) fn choose_peers(&self, peer: Target, nodes: u64, key: Key) -> Option<u64> {
        let mut selector = MessageSelector::default();
        (selector.from, selector.to) = (Target::Nodes(nodes), peer);
        Some(self.resolve_sender_and_receiver(&selector, key)?.to_filter()?.to)
    }

    fn note_copied_message(&mut self, slot: u32, selector: &MessageSelector) {
        let Envelope { from, to, .. } = self.environment.messages[slot];
        let (from, to) = (from.bit(), to.bit());
        let message = FaultedMessages { from, to, kind: selector.kind, term: selector.term, is_single: true };
        self.environment
            .note_instant_fault(from | to, FaultEffect::Intercept(message, Interference::Duplicate(0)));
    }

    /// Duplicates a held or in-flight message. Returns the duplicate's slot in the message pool.
    pub(crate) fn copy_message(&mut self, slot: u32) -> u32 {
        let copy_slot = self.environment.copy_envelope(slot);
        self.payloads.store_duplicate(SentSlots { slot, duplicate_slot: Some(copy_slot) });
        copy_slot
    }

    /// Returns the pool slots of the held or in-flight messages that match `selector`, in send order.
    /// The selector's sender and receiver roles must already be resolved to nodes.
    fn matching_message_slots(&self, selector: &MessageSelector) -> Vec<u32> {
        let mut message_slots: Vec<u32> = filter_ignoring_nth(selector)
            .into_iter()
            .flat_map(|filter| self.environment.matching_message_slots(filter))
            .collect();
        // The selector's `nth` counts messages in send order, which differs from queue and slot order.
        message_slots.sort_by_key(|slot| {
            let Envelope { sent_step, sequence, from, to, is_duplicate, .. } =
                self.environment.messages[*slot];
            (sent_step, from, to, sequence, is_duplicate)
        });
        let count = if matches!(selector.nth, Nth::Only(_)) { 1 } else { usize::MAX };
        message_slots.into_iter().skip(skipped_count(selector.nth)).take(count).collect()
    }

    pub(super) fn partition_in_half(&mut self, duration: Option<Nanos>, key: Key) -> Option<Applied> {
        let half_of_nodes = pick_random_nodes(self.view().nodes_where(|_| true), self.plan.nodes / 2, key);
        self.partition_from_rest(&[half_of_nodes], duration)
    }

    /// Partitions the nodes in each bitmask of `groups` from all other nodes.
    pub(super) fn partition_from_rest(&mut self, groups: &[u64], duration: Option<Nanos>) -> Option<Applied> {
        let applied = self.cut_links(PartitionShape::Groups, groups, partition_reachability(groups))?;
        self.log_action(Action::Partition(groups.to_vec()), duration);
        Some(applied)
    }

    /// Starts a late-message fault, which delays the next message of one kind on each selected link and
    /// drops later messages of that kind. The action log gets the randomly chosen values, so that
    /// shrinking can replay the fault without randomness.
    pub(super) fn start_late_message_fault(
        &mut self,
        mut late_message_fault: LateMessagePlan,
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<Applied> {
        let selector = self.late_message_selector(&late_message_fault, key)?;
        let timing = self.plan.timing;
        // Short delays in this range end within one election, and long ones outlast the election.
        let (min_delay, max_delay) =
            (timing.election_timeout_min / 4, timing.election_timeout_max.saturating_mul(2));
        let delay = late_message_fault
            .takes
            .unwrap_or_else(|| uniform_between(key.draw(LATENCY_RNG_STREAM), min_delay, max_delay));
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::Straggle, 0);
        let filter = selector.to_filter()?;
        let late_message_rule = LateMessageFault::new(id, filter, delay, late_message_fault.isolate);
        self.environment.note_straggle(id, filter, late_message_fault.isolate);
        self.environment.interceptor.late_message_faults.active_faults.push(late_message_rule);
        // Store the randomly chosen values, so that the logged action replays without randomness.
        (late_message_fault.kind, late_message_fault.takes) = (selector.kind, Some(delay));
        (late_message_fault.from, late_message_fault.to) = (selector.from, selector.to);
        self.log_action(Action::Straggle(late_message_fault), duration);
        Some(Applied::pending(fault, NoEffect::NoMessage))
    }

    /// Chooses the messages that a late-message fault applies to. Returns `None` if no node has the
    /// sender or receiver role, or if the kind is random and the system has not sent any message yet.
    fn late_message_selector(
        &self,
        late_message_fault: &LateMessagePlan,
        key: Key,
    ) -> Option<MessageSelector> {
        let sent_message_kinds = &self.environment.interceptor.late_message_faults.sent_kinds;
        let pick_random_kind = || {
            Some(
                sent_message_kinds[uniform_between(
                    key.draw(MESSAGE_KIND_RNG_STREAM),
                    0,
                    sent_message_kinds.len().checked_sub(1)? as u64,
                ) as usize],
            )
        };
        let selector = MessageSelector {
            kind: Some(late_message_fault.kind.or_else(pick_random_kind)?),
            from: late_message_fault.from,
            to: late_message_fault.to,
            ..MessageSelector::default()
        };
        self.resolve_sender_and_receiver(&selector, key)
    }

    fn start_interception(
        &mut self,
        selector: MessageSelector,
        interference: Interference,
        duration: Option<Nanos>,
    ) -> Option<Applied> {
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::Filter(interference), 0);
        if let Some(message) = selector.client {
            // The client's end selects all nodes.
            let nodes =
                self.matching_nodes_and_count(selector.from).0 & self.matching_nodes_and_count(selector.to).0;
            let interceptor = &mut self.environment.interceptor;
            interceptor.client_filters.active.push(ClientFilter {
                id,
                message,
                nodes,
                nth: selector.nth,
                interference,
                tally: Tally::default(),
            });
            interceptor.is_watching = true;
            if selector.nth == Nth::Every {
                self.environment.note_fault(
                    FaultKey::Id(id),
                    nodes,
                    FaultEffect::InterceptClients(message, interference),
                );
            }
        } else if let Nth::From(nth) = selector.nth {
            // A `MessageFilter` can match only the n-th message itself. Matching every message from the
            // n-th onward needs a separate interceptor call.
            let filter = MessageFilter { nth: Some(nth), ..filter_ignoring_nth(&selector)? };
            self.environment.interceptor.intercept_from_nth_match(id, filter, interference);
            self.environment.note_interception(id, filter, selector.nth, interference);
        } else {
            let filter = selector.to_filter()?;
            self.environment.interceptor.begin_interception(id, filter, interference);
            self.environment.note_interception(id, filter, selector.nth, interference);
        }
        self.log_action(Action::Intercept(selector, interference), duration);
        Some(Applied::pending(fault, NoEffect::NoMessage))
    }

    /// Resolves the sender and receiver roles in `selector` to nodes. Returns `None` if no node has one
    /// of the roles.
    fn resolve_sender_and_receiver(&self, selector: &MessageSelector, key: Key) -> Option<MessageSelector> {
        let resolve_role = |target, excluded_nodes: u64, rng_stream| {
            if target == Target::All {
                return Some(Target::All);
            }
            let (nodes, count) = self.matching_nodes_and_count(target);
            let nodes = pick_random_nodes(nodes & !excluded_nodes, count, key.subkey(rng_stream));
            (nodes != 0).then_some(Target::Nodes(nodes))
        };
        let from = resolve_role(selector.from, 0, SENDERS_RNG_STREAM)?;
        // A node sends no messages to itself, so exclude a sole sender from the receivers.
        let sole_sender_mask = if let Target::Nodes(sender_mask) = from
            && sender_mask.count_ones() == 1
        {
            sender_mask
        } else {
            0
        };
        let mut resolved_selector = *selector;
        (resolved_selector.from, resolved_selector.to) =
            (from, resolve_role(selector.to, sole_sender_mask, RECEIVERS_RNG_STREAM)?);
        Some(resolved_selector)
    }

    /// Whether the links or the messages that an action needs exist now. `None` if it needs neither.
    pub(crate) fn has_links_or_messages_for(&self, action: &Action, key: Key) -> Option<bool> {
        let has_link = |node, peer| {
            self.select_nodes(node, key).is_some_and(|nodes| self.choose_peers(peer, nodes, key).is_some())
        };
        #[expect(clippy::wildcard_enum_match_arm, reason = "other actions need only their target")]
        Some(match action {
            Action::Straggle(fault) => self.late_message_selector(fault, key).is_some(),
            Action::PartitionByRole(groups) => {
                assign_nodes(groups, key, |target| self.matching_nodes_and_count(target)).is_some()
            }
            Action::CutQuorum(target) => self
                .select_nodes(*target, key)
                .is_some_and(|nodes| pick_majority_excluding(self.view().current_members(), nodes, key) != 0),
            Action::Throttle(throttle) => has_link(throttle.node, throttle.peer),
            Action::Links(fault) => has_link(fault.node, fault.peer),
            Action::ElectAfterRareEvent => electable_nodes(self) != 0,
            Action::Intercept(selector, _) => self.resolve_sender_and_receiver(selector, key).is_some(),
            Action::Deliver(selector) | Action::DeliverCopy(selector) => {
                let filter =
                    self.resolve_sender_and_receiver(selector, key).as_ref().and_then(filter_ignoring_nth);
                filter.is_some_and(|filter| {
                    self.environment.matching_message_slots(filter).nth(skipped_count(selector.nth)).is_some()
                })
            }
            _ => return None,
        })
    }
}

pub(super) fn is_delivery(action: &Action) -> bool {
    matches!(action, Action::Deliver(_) | Action::DeliverCopy(_))
}

/// How many matching messages come before the first that `nth` selects.
fn skipped_count(nth: Nth) -> usize {
    match nth {
        Nth::Every => 0,
        Nth::Only(nth) | Nth::From(nth) => (nth as usize).saturating_sub(1),
    }
}

/// Converts a selector to a filter that ignores `nth`, and so passes every matching message.
/// Returns `None` if the selector's sender or receiver role is not resolved to nodes.
fn filter_ignoring_nth(selector: &MessageSelector) -> Option<MessageFilter> {
    let mut unrestricted_selector = *selector;
    unrestricted_selector.nth = Nth::Every;
    unrestricted_selector.to_filter()
}

/// Picks a random majority of the voters outside `excluded_nodes`, or all such voters if there are too few.
/// In a joint configuration, picks a majority of either the old or the new voter set, including as
/// few voters of the other set as possible.
fn pick_majority_excluding(members: Membership, excluded_nodes: u64, key: Key) -> u64 {
    let Membership { voters, outgoing, .. } = members;
    // A joint configuration needs a majority of both voter sets (§6), so blocking one set is enough.
    let use_old_voters = outgoing & !excluded_nodes != 0
        && (voters & !excluded_nodes == 0 || key.subkey(VOTERS_RNG_STREAM).draw(0) & 1 == 1);
    let (voter_set, other_set) = if use_old_voters { (outgoing, voters) } else { (voters, outgoing) };
    let majority_size = voter_set.count_ones() as u8 / 2 + 1;
    let picked_exclusive_voters =
        pick_random_nodes(voter_set & !excluded_nodes & !other_set, majority_size, key);
    picked_exclusive_voters
        | pick_random_nodes(
            voter_set & !excluded_nodes & other_set,
            majority_size - picked_exclusive_voters.count_ones() as u8,
            key,
        )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use whitewater_scenario::draws::KeyPurpose;

    #[test]
    fn random_voter_majority_never_contains_an_excluded_node() {
        for (voters, outgoing, expected) in [
            (0b00001, 0, vec![0]),
            (0b00011, 0, vec![0b00010]),
            (0b00111, 0, vec![0b00110]),
            (0b01110, 0, vec![0b00110, 0b01010, 0b01100]),
            (0b11100, 0b00111, vec![0b00110, 0b11000]),
            (0b00001, 0b00111, vec![0b00110]),
        ] {
            let members = Membership { voters, outgoing, learners: 0b10_0000 };
            let pick_majority =
                |seed| pick_majority_excluding(members, 0b1, Key::new(seed, KeyPurpose::Nemesis, 0));
            assert_eq!(
                (0..40).map(pick_majority).collect::<BTreeSet<_>>(),
                BTreeSet::from_iter(expected),
                "{members:?}"
            );
        }
    }
}
