//! Explains which configuration a node used (§6, thesis §4.1), and where it came from.

use crate::recording::Moment;
use crate::why::format::{commas, nodes, shortfall};
use crate::why::priority::Priority;
use crate::why::quorums::Quorum;
use crate::why::slice::{Slice, Topic};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::administered::Administered;

impl Slice<'_> {
    /// The nodes that a quorum was counted from, such as `(votes: n1, n3)`. Names the configuration and its
    /// source, unless all nodes are voters.
    pub(in crate::why) fn tally(
        &self,
        quorum: Quorum,
        noun: &str,
        (node, moment): (NodeId, Moment),
        members: Membership,
        agreed: u64,
    ) -> String {
        let is_default = members == Membership::of_first(self.film.nodes().into());
        let names = commas(agreed);
        let used = || self.sourced(node, members, moment);
        match (self.is_quorum(quorum, members, agreed), is_default) {
            (true, true) => format!("({noun}: {names})"),
            (true, false) => format!("({noun}: {names}; {})", used()),
            (false, _) if agreed == 0 => format!("with no {noun}"),
            (false, true) => {
                format!("with only {} of {} {noun} ({names})", agreed.count_ones(), self.film.nodes())
            }
            (false, false) => {
                format!("without a quorum ({noun}: {names}; {}; {})", shortfall(members, agreed), used())
            }
        }
    }

    /// The configuration in which a node was elected, or committed, in the step that ended at this moment. A
    /// configuration that the step adopted counts only if it makes `agreed` a quorum.
    pub(in crate::why) fn decided_in(
        &self,
        quorum: Quorum,
        node: NodeId,
        moment: Moment,
        agreed: u64,
    ) -> Membership {
        let members = self.members(quorum, node, moment, agreed);
        self.began_in(node, moment).filter(|_| !self.is_quorum(quorum, members, agreed)).unwrap_or(members)
    }

    /// Like `decided_in`, for the commit of an index. Committing a configuration entry may lead to the next
    /// configuration in the same step (§6), which had no say in the entries up to that one.
    pub(in crate::why) fn committed_in(
        &self,
        node: NodeId,
        index: Index,
        moment: Moment,
        copies: u64,
    ) -> Membership {
        let before = moment.saturating_sub(1);
        let [old, new] = [before, moment].map(|moment| self.film.frame(node, moment).commit_index);
        let pending = self.configurations(node, before).into_iter().find(|(at, _)| *at > old);
        let precedes = pending.is_some_and(|(at, _)| (index..=new).contains(&at));
        self.began_in(node, moment)
            .filter(|_| precedes)
            .unwrap_or_else(|| self.decided_in(Quorum::Commit, node, moment, copies))
    }

    /// The configuration in which a step began. `None` for a restart or an administrator's request, which
    /// set the configuration before the node counts.
    fn began_in(&self, node: NodeId, moment: Moment) -> Option<Membership> {
        let before = self.film.frame(node, moment.saturating_sub(1));
        let (_, event) = self.film.event(node, moment)?;
        (before.up && Administered::of(event).is_none()).then_some(before.members)
    }

    /// A configuration with its source, such as `voters {n1, n2} from entry 7`.
    pub(in crate::why) fn sourced(&self, node: NodeId, members: Membership, moment: Moment) -> String {
        let covered = self.film.frame(node, moment).covered;
        match self.source(node, members, moment) {
            Some(index) if index <= covered => format!("{members} from its snapshot at index {covered}"),
            Some(index) => format!("{members} from entry {index}"),
            None if members.everybody() == 0 => "an empty configuration".to_owned(),
            None if self.is_initial(members) => format!("initial {members}"),
            None => members.to_string(),
        }
    }

    /// Says that a node is not a voter, and in which configuration.
    pub(in crate::why) fn non_voter(&self, node: NodeId, moment: Moment) -> String {
        let members = self.film.frame(node, moment).members;
        let unused = self.configuration(node, Index::MAX, moment).filter(|(_, latest)| *latest != members);
        let unused = unused.map(|(index, latest)| format!("; it has not adopted entry {index} ({latest})"));
        let used = self.sourced(node, members, moment);
        format!("{node} is not a voter in its own configuration: {used}{}", unused.unwrap_or_default())
    }

    /// The entry that a node took a configuration from. The same configuration may occur more than once.
    fn source(&self, node: NodeId, members: Membership, moment: Moment) -> Option<Index> {
        let all = self.configurations(node, moment);
        let commit = self.film.frame(node, moment).commit_index;
        let mut equal = all.iter().rev().filter(|(_, other)| *other == members).map(|(index, _)| *index);
        equal.find(|index| *index <= commit || self.adopts_on_append() || !self.is_initial(members))
    }

    /// Returns true if a node began the run with this configuration.
    pub(super) fn is_initial(&self, members: Membership) -> bool {
        self.all().any(|node| self.initial(node) == members)
    }

    pub(super) fn initial(&self, node: NodeId) -> Membership {
        self.film.frame(node, self.steps_of(node).next().unwrap_or(0)).members
    }

    /// The configuration entries in a node's log, including those that its snapshot covers.
    pub(in crate::why) fn configurations(&self, node: NodeId, moment: Moment) -> Vec<(Index, Membership)> {
        let log = (1..).zip(self.film.reel(node).memory.whole(moment));
        log.filter_map(|(index, entry)| Some((index, Membership::of(entry.command?)?))).collect()
    }

    /// The last configuration entry in a node's log, up to an index.
    pub(in crate::why) fn configuration(
        &self,
        node: NodeId,
        last: Index,
        moment: Moment,
    ) -> Option<(Index, Membership)> {
        self.configurations(node, moment).into_iter().rfind(|(index, _)| *index <= last)
    }

    /// Explains the configuration in which a node counted a quorum in the step that ended at this moment.
    pub(in crate::why) fn counted_in(
        &mut self,
        quorum: Quorum,
        node: NodeId,
        moment: Moment,
        members: Membership,
        agreed: u64,
    ) {
        let before = moment.saturating_sub(1);
        self.configured.push((node, before));
        if let Some(index) = self.source(node, members, before) {
            self.proposed(node, index, before);
        }
        let frame = self.film.frame(node, before);
        let all = self.configurations(node, before);
        let Some(&(index, latest)) = all.last().filter(|(_, latest)| *latest != frame.members) else {
            return;
        };
        let text = format!(
            "{node} is not using the latest configuration in its log, entry {index} ({latest}); \
             it has applied up to index {}",
            frame.last_applied
        );
        self.tell(
            Priority::SUPERSEDED_CONFIGURATION,
            node,
            moment,
            "thesis §4.1",
            (Topic::Configuration, text.clone()),
        );
        // A design that adopts configurations when it applies them may lag by one entry. A second entry
        // proves that the first is committed.
        if let [.., (previous, committed), _] = all[..]
            && !self.is_quorum(quorum, committed, agreed)
            && !self.is_quorum(quorum, latest, agreed)
            && self.source(node, members, before).is_none_or(|used| used < previous)
        {
            self.restart(node, self.film.noted(moment));
            let text = format!(
                "{text}, and neither entry {previous} nor entry {index} makes {} a quorum",
                nodes(agreed)
            );
            self.lagging.get_or_insert((node, moment, text));
        }
    }

    /// Adds the step in which a leader appended the configuration entry that `holder` has at an index.
    pub(in crate::why) fn proposed(&mut self, holder: NodeId, index: Index, until: Moment) {
        let film = self.film;
        let Some(entry) = film.entry(holder, index, until) else { return };
        let appended = self.all().find_map(|node| {
            let mut moments = film.reel(node).memory.changes.iter().filter(|change| change.from <= index);
            let change =
                moments.find(|change| change.entries.get((index - change.from) as usize) == Some(&entry))?;
            let frame = film.frame(node, change.moment);
            (frame.role == Role::Leader && frame.term == entry.term).then_some((node, change.moment))
        });
        let Some(((node, moment), members)) = appended.zip(entry.command.and_then(Membership::of)) else {
            return;
        };
        let commit = film.frame(node, moment).commit_index;
        let pending = self.configuration(node, index - 1, moment).filter(|(earlier, old)| {
            let kept = [(members.outgoing, members.voters), (0, members.outgoing)];
            *earlier > commit && !kept.contains(&(old.outgoing, old.voters))
        });
        let text = format!("{node} appends entry {index} ({members})");
        match pending.filter(|_| !film.evidence(Property::OneChangeAtATime).is_empty()) {
            Some((earlier, old)) => {
                let text = format!(
                    "{text} before the previous configuration, entry {earlier} ({old}), is committed \
                     (commitIndex {commit})"
                );
                self.accuse(node, moment, "thesis §4.1", (Topic::Log, text));
                self.proposed(node, earlier, moment);
            }
            None => self.tell(
                Priority::CONFIGURATION_ENTRY,
                node,
                moment,
                "§6",
                (Topic::Log, text + " as leader"),
            ),
        }
    }
}
