//! Changes of the members: by joint consensus (§6), or one voter at a time (thesis §4.1).
//!
//! An administrator says who is to belong to the cluster. If only one voter changes and the feature is on, the leader goes
//! there with one entry. Otherwise it goes through a joint configuration, in which the old and the new voters both decide.
//! When that is committed, the leader adds the new one by itself. A leader that is no longer a member leads until this is
//! committed (thesis §4.2.2).

use alloc::vec::Vec;
use core::iter;

use crate::effects::Effects;
use crate::features::{PromotionRound, Time};
use crate::members::{Members, NodeSet, Placed};
use crate::node::Node;
use crate::progress::Progress;
use crate::quorum;
use crate::types::{Index, NodeId, Role, Snapshot};

/// For how many election timeouts a round of catching up vouches for the learners that finished it.
const ROUND_VALIDITY: Time = 4;

/// Why a node does not change the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unchanged {
    /// Only the leader can.
    NotLeader {
        /// The leader of the current term, if this node knows it.
        hint: Option<NodeId>,
    },
    /// An earlier change is not committed, this leader has not committed an entry of its own yet, or a
    /// leadership transfer is in progress.
    TooEarly,
    /// This learner lacks committed entries or is silent, and may not vote yet (thesis §4.2.1).
    Behind(NodeId),
    /// The cluster would have no voters, a node would both vote and learn, or the driver has no command for this
    /// configuration.
    Impossible,
}

impl<C: Clone> Node<C> {
    /// An administrator wants these voters and learners. Returns the index of the entry with which the change begins. If
    /// they are the members already, this is the index of the present configuration. The change is done when
    /// [`Node::settled_members`] returns them.
    ///
    /// # Errors
    ///
    /// If this node cannot begin the change now; [`Unchanged`] says why.
    pub fn change_members(
        &mut self,
        voters: NodeSet,
        learners: NodeSet,
        out: &mut impl Effects<C>,
    ) -> Result<Index, Unchanged> {
        if self.state.role != Role::Leader {
            return Err(Unchanged::NotLeader { hint: self.state.leader });
        }
        let now = self.state.members;
        if voters.is_empty() || voters.iter().any(|node| learners.contains(node)) {
            return Err(Unchanged::Impossible);
        }
        if now.voters == voters && now.learners == learners {
            return Ok(self.state.members_since);
        }
        // thesis §3.10: the log must not grow during a transfer. Removing or demoting the target aborts it.
        let awaits_transfer = self.transfer.is_some_and(|transfer| voters.contains(transfer.to));
        if awaits_transfer || !(self.rules.may_change)(&self.state) {
            return Err(Unchanged::TooEarly);
        }
        if let Some(node) =
            voters.iter().filter(|node| now.learners.contains(*node)).find(|node| self.lags(*node))
        {
            if self.round_within(1).is_none() {
                let (since, goal) = (self.now, self.state.commit_index);
                self.promotion = Some(PromotionRound { since, goal, finished: NodeSet::default() });
            }
            return Err(Unchanged::Behind(node));
        }
        let changes = |node: &NodeId| now.voters.contains(*node) != voters.contains(*node);
        let changed = now.voters.union(voters).iter().filter(changes).count();
        let is_direct = changed == 0 || changed == 1 && self.features.single_changes;
        let outgoing = if is_direct { NodeSet::default() } else { now.voters };
        let index =
            self.append_members(Members { voters, outgoing, learners }, out).ok_or(Unchanged::Impossible)?;
        self.continue_change(out);
        self.check_invariants();
        Ok(index)
    }

    fn lags(&self, learner: NodeId) -> bool {
        let Some(slot) = self.state.slot(learner) else { return false };
        let patience = self.features.election_timeout_max;
        let round = self.round_within(ROUND_VALIDITY).filter(|round| round.finished.contains(learner));
        let goal = round.map_or(self.state.commit_index, |round| round.goal);
        !(self.rules.has_caught_up)(&self.state.progress[slot], goal)
            || !(self.rules.is_in_touch)(self.contact.voters[slot], self.now, patience)
    }

    /// The latest round of catching up, if it started within this many election timeouts.
    fn round_within(&self, timeouts: Time) -> Option<PromotionRound> {
        let limit = self.features.election_timeout_max.saturating_mul(timeouts);
        self.promotion.filter(|round| self.now.saturating_sub(round.since) < limit)
    }

    /// Records which learners have finished the current round.
    fn update_round(&mut self) {
        let Some(round) = self.round_within(1) else { return };
        let has_finished = |learner: &NodeId| {
            self.state
                .progress(*learner)
                .is_some_and(|progress| (self.rules.has_caught_up)(progress, round.goal))
        };
        let finished = self.state.members.learners.iter().filter(has_finished).collect();
        self.promotion = Some(PromotionRound { finished, ..round });
    }

    /// Appends a configuration to the leader's log, uses it from now on, and sends it.
    fn append_members(&mut self, members: Members, out: &mut impl Effects<C>) -> Option<Index> {
        let command = out.command(&members)?;
        if self.transfer.is_some_and(|transfer| !members.voters.contains(transfer.to)) {
            self.end_transfer(None, out);
        }
        let index = self.append(Some(command), out);
        self.history.push(Placed { index, members });
        self.use_members();
        self.promotion = None;
        self.send_now(out);
        self.ask_new_members(out);
        Some(index)
    }

    /// A leader takes the next step of a change as soon as it may: from a joint configuration to the new one, or out of
    /// office if it is no longer a member.
    pub(crate) fn continue_change(&mut self, out: &mut impl Effects<C>) {
        // With a replaced rule, the members may depend on more than the log.
        self.use_members();
        if self.state.role != Role::Leader {
            return;
        }
        self.update_round();
        let members = self.state.members;
        let is_latest = self.history.all().last().is_some_and(|last| last.index == self.state.members_since);
        if is_latest && members.is_joint() && (self.rules.leaves_joint)(&self.state) {
            self.append_members(Members { outgoing: NodeSet::default(), ..members }, out);
        }
        if (self.rules.retires)(&self.state) {
            self.become_follower(self.state.current_term, None, out);
        }
    }

    /// Begins with the configuration that the driver has given at the start, or with that of the snapshot, if there is one.
    pub(crate) fn begin_with(&mut self, founders: Members, snapshot: &Snapshot, out: &impl Effects<C>) {
        if snapshot.last_index == 0 {
            self.history.begin_with(Placed { index: 0, members: founders });
            self.learn_members(1, out);
        } else {
            self.restore_members(snapshot, out);
        }
        self.meet_members();
    }

    /// A snapshot now stands for the first entries. The driver knows the members that belong to it.
    pub(crate) fn restore_members(&mut self, snapshot: &Snapshot, out: &impl Effects<C>) {
        let members = out.members_of(snapshot).unwrap_or_default();
        self.history.begin_with(Placed { index: snapshot.last_index, members });
        self.learn_members(snapshot.last_index.saturating_add(1), out);
    }

    /// The entries from this index on are new. They replace all that were there.
    pub(crate) fn learn_members(&mut self, from: Index, out: &impl Effects<C>) {
        if (self.rules.takes_back)(&self.state, from) {
            self.history.truncate(from);
        }
        for (index, entry) in (from..).zip(self.state.log.suffix(from)) {
            if let Some(members) = entry.command.as_ref().and_then(|command| out.members(command)) {
                self.history.push(Placed { index, members });
            }
        }
        self.use_members();
    }

    /// Names the present state of the state machine, for a snapshot up to `last_index` that also holds the members. Returns
    /// `None` if the node does not know them: a new server may apply entries before it receives a configuration.
    pub(crate) fn snapshot_with_members(
        &mut self,
        last_index: Index,
        out: &mut impl Effects<C>,
    ) -> Option<u64> {
        let members = self.history.since(last_index).first().map(|first| first.members)?;
        if members.voters.is_empty() {
            return None;
        }
        self.history.begin_with(Placed { index: last_index, members });
        Some(out.snapshot_with(&members))
    }

    /// Finds the configuration that is in force.
    pub(crate) fn use_members(&mut self) {
        let Placed { index, members } = (self.rules.in_force)(&self.state, self.history.all());
        self.state.members_since = index;
        if members != self.state.members {
            self.state.members = members;
            self.meet_members();
        }
    }

    /// Lists the nodes of the present configuration, and keeps what is known about those that stay.
    fn meet_members(&mut self) {
        let (members, state) = (self.state.members, &self.state);
        let nodes: Vec<NodeId> = members.everybody().union(iter::once(state.id).collect()).iter().collect();
        let fresh = Progress::new(state.log.last_index());
        let progress =
            nodes.iter().map(|node| state.slot(*node).map_or(fresh, |slot| state.progress[slot])).collect();
        let heard = |node: &NodeId| self.contact.voters.get(state.slot(*node)?).copied();
        self.contact.voters = nodes.iter().map(|node| heard(node).unwrap_or(self.now)).collect();
        self.pieces.retain_receivers(|node| nodes.contains(&node));
        self.all_vote = !members.is_joint() && members.voters.len() == nodes.len();
        (self.state.voters, self.state.progress) = (nodes, progress);
        self.own_slot = self.state.slot(self.state.id).unwrap_or(0);
    }

    /// Returns true if this node may stand for election.
    pub(crate) fn may_stand(&self) -> bool {
        !self.features.members
            || (self.rules.may_stand)(&self.state, self.history.since(self.state.commit_index))
    }

    /// Returns true if these nodes are a quorum. `size` returns how many are needed, of this number of voters.
    #[inline]
    pub(crate) fn is_quorum(&self, nodes: &[NodeId], size: fn(usize) -> usize) -> bool {
        if self.all_vote {
            return quorum::has_quorum(nodes, size(self.state.voters.len()));
        }
        let votes = |half: NodeSet| nodes.iter().filter(|node| half.contains(**node)).count();
        self.halves().all(|half| votes(half) >= size(half.len()))
    }

    /// The sets of nodes each of which must have a quorum.
    pub(crate) fn halves(&self) -> impl Iterator<Item = NodeSet> {
        let [voters, outgoing] = (self.rules.electorates)(&self.state.members);
        iter::once(voters).chain(Some(outgoing).filter(|half| !half.is_empty()))
    }

    /// The highest index that a quorum holds, if not every node votes. At least the commit index.
    #[inline(never)]
    pub(crate) fn held_by_quorums(&self) -> Index {
        let state = &self.state;
        let held = self.halves().map(|half| {
            let nodes = state.voters.iter().zip(&state.progress).filter(|(node, _)| half.contains(**node));
            let held = nodes.map(|(_, progress)| progress.match_index);
            quorum::highest_held(held, (self.rules.commit_quorum)(half.len()), state.commit_index)
        });
        held.min().unwrap_or(state.commit_index)
    }
}
