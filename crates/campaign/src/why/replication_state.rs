//! Explains why a leader believes that a follower has entries that it lacks.

use crate::recording::Moment;
use crate::recording::tape::{is_granted, is_sent, receives};
use crate::why::format::message;
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::{DiskState, What};

impl Slice<'_> {
    /// Returns true, and blames the step, if a leader's final matchIndex is one that the peer has neither
    /// acked nor reached.
    pub(super) fn unacked_match(&mut self, leader: NodeId, peer: NodeId) -> bool {
        let film = self.film;
        let Some((moment, index)) = film.last_match(leader, peer) else { return false };
        let Some((place, event)) = film.event(leader, moment) else { return false };
        let has_reached = film.reel(peer).first(0, |frame| frame.last_index >= index).is_some();
        if has_reached || !self.tells_acknowledgements() || self.last_ack(leader, peer, index).is_some() {
            return false;
        }
        let text = format!(
            "{leader} advances matchIndex for {peer} to {index}{}, although {peer} has not acked that index",
            self.trigger(leader, moment)
        );
        self.accuse_at(place, "§5.3", text);
        let sent = film.tape().of_step(event.step).filter(|(_, it)| is_sent(it) && it.peer == peer);
        self.losses(sent.map(|(place, _)| place).collect());
        true
    }

    /// The position at which a leader last received an ack of at least this index from a peer.
    fn last_ack(&self, leader: NodeId, peer: NodeId, index: Index) -> Option<usize> {
        let found = self.records(0, usize::MAX).rfind(|(_, it)| {
            (it.node, it.peer) == (leader, peer)
                && receives(it, "AppendEntries reply")
                && is_granted(it)
                && it.event().log_index() >= index
        });
        found.map(|(place, _)| place)
    }

    /// The committed entry that had removed a node before its disk was wiped, and a node that holds it.
    fn removal(&self, node: NodeId, wipe: usize) -> Option<(NodeId, Index)> {
        let moment = self.film.before(wipe);
        let commit = |holder| self.film.frame(holder, moment).commit_index;
        let holder = self.all().max_by_key(|holder| commit(*holder))?;
        let newest_first = self.configurations(holder, moment).into_iter().rev();
        let (index, _) = newest_first.take_while(|(_, members)| !includes(*members, node)).last()?;
        (index <= commit(holder)).then_some((holder, index))
    }

    /// Returns true if a node was not a member when its disk was wiped. Adds its removal and its return.
    pub(super) fn replaced_disk(&mut self, node: NodeId, wipe: usize) -> bool {
        let Some((holder, removed)) = self.removal(node, wipe) else { return false };
        self.proposed(holder, removed, self.film.before(wipe));
        let text = format!("{node}'s disk is replaced with an empty one while it is not a member");
        self.tell_of(Priority::DISK_LOSS, wipe, "", (Topic::Crash, text));
        let last = self.film.moments().len() - 1;
        let added = self.all().find_map(|holder| {
            let mut all = self.configurations(holder, last).into_iter();
            Some((holder, all.find(|(index, members)| *index > removed && includes(*members, node))?.0))
        });
        added.into_iter().for_each(|(holder, index)| self.proposed(holder, index, last));
        true
    }

    /// A leader is stuck above an index that a peer acked. Blames it if the ack came from a replaced disk.
    pub(super) fn ack_from_replaced_disk(
        &mut self,
        leader: NodeId,
        peer: NodeId,
        index: Index,
        last: Moment,
    ) {
        let film = self.film;
        let Some(ack) = self.last_ack(leader, peer, index) else { return };
        let sent = film.tape().sender(ack).unwrap_or(ack);
        let wipe = self.last_record(peer, What::Disk(DiskState::Wiped), sent, usize::MAX);
        let Some(wipe) = wipe.filter(|wipe| self.replaced_disk(peer, *wipe)) else { return };
        let since = film.reel(leader).since(last, |it| it.role == Role::Leader && includes(it.members, peer));
        let added = since.and_then(|since| self.steps_of(leader).find(|moment| *moment >= since));
        let Some(added) = added.filter(|added| film.noted(*added) > wipe) else { return };
        if ack < film.noted(added) {
            let text = format!("{leader} adds {peer} again, but still relies on an ack from its old disk");
            self.accuse(leader, added, "§5.3", text);
        } else {
            let text = format!(
                "{leader} receives {peer}'s {}, sent before its disk was replaced",
                message(self.record(ack))
            );
            self.tell_of(Priority::DISK_LOSS, ack, "", (Topic::Start, text));
        }
    }
}

fn includes(members: Membership, node: NodeId) -> bool {
    members.everybody() & node.bit() != 0
}
