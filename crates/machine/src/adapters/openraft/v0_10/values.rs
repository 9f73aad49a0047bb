//! Builds openraft's values for any `RaftTypeConfig`. `whitewater-store` uses this too; it is not part of the stable API.

pub use crate::adapters::openraft::default_node_id;

use openraft_0_10::entry::RaftEntry;
use openraft_0_10::type_config::alias::{LogIdOf, StoredMembershipOf};
use openraft_0_10::vote::RaftLeaderId;
use openraft_0_10::{BasicNode, EmptyNode, LogId, Membership, NodeInfo, RaftTypeConfig, StoredMembership};
use std::any::{Any, type_name};
use std::collections::BTreeMap;

/// Returns the value if it is a `T`. This lets a default serve the usual types, where a bound would shut out all others.
pub(super) fn downcast<T: 'static>(value: impl Any) -> Option<T> {
    (&mut Some(value) as &mut dyn Any).downcast_mut().and_then(Option::take)
}

/// A node with an address of its own.
///
/// # Panics
///
/// If `N` is a type of the user's.
#[must_use]
pub fn default_node<N: Clone + 'static>(number: u8) -> N {
    let address = format!("n{number}");
    let candidates: [&dyn Any; 5] =
        [&BasicNode::new(&address), &NodeInfo::new(&address, ""), &EmptyNode::new(), &address, &()];
    let node = candidates.into_iter().find_map(<dyn Any>::downcast_ref).cloned();
    node.unwrap_or_else(|| panic!("no default for nodes of type `{}`; implement `node`", type_name::<N>()))
}

/// An entry with openraft's own `Membership`.
///
/// # Panics
///
/// If `C` has another type of membership.
#[must_use]
pub fn default_membership_entry<C: RaftTypeConfig>(
    log_id: LogIdOf<C>,
    voters: BTreeMap<C::NodeId, C::Node>,
) -> C::Entry {
    let membership = downcast(Membership::<C::NodeId, C::Node>::from(voters));
    C::Entry::new_membership(
        log_id,
        membership.expect("no default for your type of membership; implement `membership_entry`"),
    )
}

/// The membership that an entry sets, if any.
pub fn membership_in<C: RaftTypeConfig>(entry: &C::Entry) -> Option<StoredMembershipOf<C>> {
    #[allow(unused_imports, reason = "early pre-releases have `get_membership` in this trait")]
    use openraft_0_10::entry::RaftPayload;
    entry.get_membership().map(|membership| StoredMembership::new(Some(entry.log_id()), membership))
}

/// The ID of an entry from `leader`.
pub fn log_id<C: RaftTypeConfig<Term: From<u64>>>(leader: C::NodeId, term: u64, index: u64) -> LogIdOf<C> {
    LogId::new(C::LeaderId::new(term.into(), leader).to_committed(), index)
}

/// Reverses [`log_id`]. A committed leader ID reveals only its order, so this finds the term bit by bit.
pub fn term<C: RaftTypeConfig<Term: From<u64>>>(leader: &C::NodeId, id: &LogIdOf<C>) -> u64 {
    let is_reached = |term| log_id::<C>(leader.clone(), term, id.index) <= *id;
    let width = (0..u64::BITS).take_while(|bit| is_reached(1 << bit)).count();
    (0..width).rev().fold(0, |term, bit| if is_reached(term | 1 << bit) { term | 1 << bit } else { term })
}
