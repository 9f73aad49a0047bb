//! Warns about the targets of acts: no node at all, more nodes than count, or more than Raft survives.

use crate::file::File;
use crate::file::action::Act;
use crate::file::message::MessageKind;
use crate::model::plan::Target;
use crate::syntax::path::Path;
use crate::validate::Checker;

impl Checker<'_> {
    /// Warns about the target of each act, and about a `beyond_raft` that no act needs.
    pub(super) fn aims(&mut self, file: &File, root: &Path<'_>) {
        let timeline = root.field("timeline");
        for (n, entry) in file.timeline.iter().enumerate() {
            let entry_path = timeline.item(n);
            entry.act.iter().for_each(|act| self.aim(act, &entry_path.field("do")));
        }
        let streams = root.field("chaos");
        for (n, chaos) in file.chaos.iter().enumerate() {
            let stream = streams.item(n);
            let picks = stream.field("pick");
            for (n, pick) in chaos.pick.iter().enumerate() {
                self.aim(&pick.act, &picks.item(n).field("do"));
            }
        }
        let beyond = |act: &Act| matches!(act, Act::Wipe(_)) || self.damages_a_majority(act);
        if file.beyond_raft && !file.acts().any(beyond) {
            let message = "`beyond_raft` is not needed: there is no `wipe`, and no `damage` to a majority";
            self.wrong(&root.field("beyond_raft"), message.to_owned());
        }
    }

    /// Systems name their own messages, so an unknown name is not an error.
    fn misspelt_kind(&mut self, act: &Act, path: &Path<'_>) {
        let kind =
            if let Act::Drop(pick) | Act::Hold(pick) | Act::Deliver(pick) | Act::DeliverCopy(pick) = act {
                pick.kind
            } else if let Act::Delay(timed) | Act::Duplicate(timed) = act {
                timed.kind
            } else if let Act::Straggle(straggle) = act {
                straggle.filter().kind
            } else {
                None
            };
        // The names in a capsule were recorded from the system.
        if let Some((name, meant)) = kind.and_then(MessageKind::likely_typo)
            && self.scenario.found.is_none()
        {
            let message =
                format!("`{name}` matches only messages with exactly that name; did you mean `{meant}`?");
            self.wrong(&path.field(act.name()).field("kind"), message);
        }
    }

    fn aim(&mut self, act: &Act, path: &Path<'_>) {
        self.misspelt_kind(act, path);
        let Some(target) = act.target() else { return };
        let path = path.field(act.name());
        if let Act::Transfer(transfer) = act
            && matches!(target, Target::Nodes(node) if node.count_ones() == 1)
            && transfer.heir() == target
        {
            let message = "transferring leadership from a node to itself has no effect";
            self.wrong(&path.field("to"), message.to_owned());
        }
        let path = path.field("node");
        if target == Target::Minority && self.most_nodes() <= 2 {
            self.wrong(&path, "`minority` selects no nodes in a cluster of one or two".to_owned());
        } else if matches!(act, Act::Bridge(_)) && self.at_least(target) > 1 {
            self.wrong(&path, "`bridge` takes one node; only the first is used".to_owned());
        } else if !self.scenario.beyond_raft && self.damages_a_majority(act) {
            let message = "corrupting a majority of the disks is outside Raft's fault model; set \
                           `\"beyond_raft\": true` if this is intended";
            self.wrong(&path, message.to_owned());
        }
    }

    fn damages_a_majority(&self, act: &Act) -> bool {
        let Act::Damage(at) = act else { return false };
        let target = at.node.0;
        let by_name = matches!(target, Target::All | Target::Majority);
        by_name || 2 * self.at_least(target) > self.most_nodes()
    }

    fn most_nodes(&self) -> u64 {
        self.scenario.nodes.range().map_or(u64::MAX, |(_, high)| high)
    }

    /// How many nodes a target has at least.
    fn at_least(&self, target: Target) -> u64 {
        match target {
            Target::Nodes(nodes) => u64::from(nodes.count_ones()),
            Target::All => self.nodes,
            Target::Majority => self.nodes / 2 + 1,
            Target::Minority => self.nodes.saturating_sub(1) / 2,
            Target::Leader
            | Target::Follower
            | Target::Candidate
            | Target::Random
            | Target::Member
            | Target::Outsider
            | Target::Learner => 1,
            Target::Crashed => 0,
        }
    }
}
