//! The action `elect_after_rare_event`. A rare event on a follower can damage state that only a leader reads, and a
//! restart repairs most such damage. So the bug shows only if that node is elected soon afterwards.
//!
//! The election is arranged with ordinary actions, which the action log records and the shrinker can remove.

use crate::action_reports::Origin;
use crate::node::selection::pick_random_nodes;
use crate::replica::{Ability, System, lacks_persistence};
use crate::world::World;
use crate::world::faults::applied::Applied;
use whitewater_check::observe::{Kind, MessageName};
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::{Action, AdminRequest, Direction, Interference, MessageFilter, Target};

const METHOD_RNG_STREAM: u64 = 0;

/// A bitmask of the voters that have had a rare event, can reach the leader, and have all that it has committed.
pub(super) fn electable_nodes<S: System>(world: &World<S>) -> u64 {
    let Some(leader) = world.view().leader() else { return 0 };
    let observations = &world.environment.observations;
    let commit_index = observations[leader.slot()].commit_index;
    let followers = world.view().live_nodes() & world.view().current_members().voters & !leader.bit();
    world.environment.checks.rare_event_nodes()
        & followers
        & world.view().nodes_where(|node| {
            observations[node.slot()].last_index >= commit_index
                && world.view().can_exchange_messages(leader, node)
        })
}

/// Returns `None` if there is no node to elect.
pub(super) fn elect_after_rare_event<S: System>(world: &mut World<S>, key: Key) -> Option<Applied> {
    let (leader, chosen) = (world.view().leader()?, pick_random_nodes(electable_nodes(world), 1, key));
    let node = NodeId((chosen != 0).then(|| chosen.trailing_zeros() as u8)?);
    world.environment.checks.forget_rare_events(node);

    // A transfer keeps the old leader running, and a crash does not rely on the system's help. Both are tried.
    let can_transfer = world.systems.for_node(leader).abilities().contains(&Ability::Transfer);
    if can_transfer && key.subkey(METHOD_RNG_STREAM).draw(0) & 1 == 0 {
        let transfer = Action::Administer(Target::node(leader), AdminRequest::Transfer(Target::node(node)));
        world.perform_action(&transfer, None, key, Origin::OtherAction);
        return Some(Applied::DONE);
    }
    // Voters that have just heard from the leader may deny the first attempt (thesis §4.2.3), so wait for a second.
    let duration = Some(world.plan.timing.election_timeout_max.saturating_mul(2));
    let rivals = world.view().nodes_where(|other| other != node);
    for kind in [Some(Kind::RequestVote), MessageName::new("PreVote").map(Kind::Named)] {
        let requests = MessageFilter { kind, from: rivals, to: u64::MAX, term: None, nth: None };
        world.perform_action(
            &Action::Intercept(requests.into(), Interference::Drop),
            duration,
            key,
            Origin::OtherAction,
        );
    }
    let leader = Target::node(leader);
    let fault = if lacks_persistence::<S>() {
        Action::Isolate(leader, Direction::Both)
    } else {
        Action::Crash(leader)
    };
    world.perform_action(&fault, duration, key, Origin::OtherAction);
    world.perform_action(&Action::Timeout(Target::node(node)), None, key, Origin::OtherAction);
    Some(Applied::DONE)
}
