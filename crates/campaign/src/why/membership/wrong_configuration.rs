//! Finds the step since which a node's configuration does not follow from its log and snapshot (§6, §7).

use crate::recording::Moment;
use crate::recording::reel::Frame;
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Topic};
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::trace::What;

impl Slice<'_> {
    /// Checks every configuration that the explanation depends on.
    pub(in crate::why) fn check_configurations(&mut self) {
        for (node, moment) in std::mem::take(&mut self.configured) {
            self.wrong_configuration(node, moment);
        }
        if let Some((node, moment, text)) = self.lagging.take().filter(|_| !self.has_blame()) {
            self.accuse(node, moment, "§6", (Topic::Configuration, text));
        }
    }

    /// Returns true if a follower in this run adopted a configuration as soon as it appended the entry. Other
    /// designs, such as etcd's, wait until they apply it.
    pub(super) fn adopts_on_append(&self) -> bool {
        let adopts = |node| {
            self.film.reel(node).memory.changes.iter().any(|change| {
                let [old, new] = self.transition(node, change.moment);
                let is_new = old.up && old.members != new.members && new.role == Role::Follower;
                let first = || {
                    let mut all = self.configurations(node, change.moment).into_iter();
                    all.find(|(_, members)| *members == new.members).map_or(0, |(index, _)| index)
                };
                is_new && !self.is_initial(new.members) && first() > new.commit_index
            })
        };
        *self.on_append.get_or_init(|| self.all().any(adopts))
    }

    /// Returns true if neither design allows the node's configuration at the end of one of its steps.
    fn is_misconfigured(&self, node: NodeId, moment: Moment) -> bool {
        let frame = self.film.frame(node, moment);
        if frame.members.everybody() == 0 && frame.covered > 0 {
            return frame.up;
        }
        if !frame.up || frame.last_index > 0 && self.film.entry(node, frame.last_index, moment).is_none() {
            return false;
        }
        let all = self.configurations(node, moment);
        let Some(&(latest_index, latest)) = all.last() else {
            return !self.is_initial(frame.members)
                && frame.members.everybody() != 0
                && self.adopts_on_append();
        };
        // A single voter can append, commit and compact a configuration in one step, so that no log shows it.
        if latest.voters.count_ones() == 1 && latest_index < frame.covered && frame.members.is_joint() {
            return false;
        }
        let compacted = all.iter().rposition(|(index, _)| *index <= frame.covered);
        let is_compacted = |row| all[row..].iter().all(|(_, members)| *members != frame.members);
        latest != frame.members && (self.adopts_on_append() || compacted.is_some_and(is_compacted))
    }

    /// The step since which the node has had the wrong configuration that it has at this moment.
    fn misconfigured_since(&self, node: NodeId, moment: Moment) -> Option<Moment> {
        let members = self.film.frame(node, moment).members;
        let mut checked = None;
        let wrong = self.steps_of(node).rev().skip_while(|step| *step > moment).take_while(|step| {
            let frame = self.film.frame(node, *step);
            checked.replace(frame) == Some(frame)
                || frame.members == members && self.is_misconfigured(node, *step)
        });
        wrong.last()
    }

    /// Returns true if the node's configuration at this moment is wrong, and blames the step that made it so.
    pub(in crate::why) fn wrong_configuration(&mut self, node: NodeId, moment: Moment) -> bool {
        let Some(since) = self.misconfigured_since(node, moment) else { return false };
        let Some((place, event)) = self.film.event(node, since) else { return false };
        if self.lines_of(event.step).any(|told| told.line.broken) {
            return true;
        }
        let frame = self.film.frame(node, since);
        let latest = self.configuration(node, Index::MAX, since);
        let instead = latest.map_or(" instead of the initial one".to_owned(), |(index, members)| {
            self.proposed(node, index, since);
            format!(" instead of entry {index} ({members})")
        });
        let used = name(frame.members);
        let text = format!("{node} uses {used}{instead}{}", self.trigger(node, since));
        let taken = self.snapshot_origin(node, frame.covered, self.film.noted(since));
        match taken.filter(|_| self.is_from_snapshot(node, since)) {
            Some(taken) => {
                self.tell_of(Priority::WRONG_CONFIGURATION, place, "§7", (Topic::Configuration, text));
                let text = format!(
                    "{} takes a snapshot at index {} that yields {used}{instead}",
                    self.record(taken).node,
                    frame.covered
                );
                self.accuse_at(taken, "§7", (Topic::Snapshot, text));
            }
            None => self.accuse_at(place, "§6", (Topic::Configuration, text)),
        }
        true
    }

    /// Returns true if the node's snapshot supplied the configuration that it has after a step.
    fn is_from_snapshot(&self, node: NodeId, moment: Moment) -> bool {
        let [old, new] = self.transition(node, moment);
        let is_restart = !old.up || old.life != new.life;
        let is_overridden =
            self.configuration(node, Index::MAX, moment).is_some_and(|(at, _)| at > new.covered);
        if new.covered == 0 || is_overridden {
            return false;
        }
        let metadata = self.film.snapshot_metadata(node, new.covered).unwrap_or_default();
        if let Some(stored) = Membership::of_bytes(metadata) {
            return stored == new.members;
        }
        // The format is unknown. The snapshot is the source unless ignoring it gives the same result.
        let kept = if is_restart { self.initial(node) } else { old.members };
        metadata.is_empty() && new.members.everybody() == 0
            || new.members != kept && (is_restart || old.covered != new.covered)
    }

    /// The state of a node before and after a step. Other moments pass while a step waits for its disk.
    fn transition(&self, node: NodeId, moment: Moment) -> [Frame; 2] {
        let before = self.film.event(node, moment).map_or(moment, |(place, _)| self.film.before(place));
        [before, moment].map(|at| self.film.frame(node, at))
    }

    /// The position at which the snapshot that a node has was taken, by this node or another.
    fn snapshot_origin(&self, node: NodeId, index: Index, until: usize) -> Option<usize> {
        let (place, wrote) = self.records(0, until).rfind(|(_, record)| {
            record.node == node && record.what == What::WroteSnapshot && record.event().log_index() == index
        })?;
        match self.film.tape().event(wrote.step)? {
            (arrival, event) if event.what == What::Received(Kind::InstallSnapshot) => {
                self.snapshot_origin(event.peer, index, arrival)
            }
            _ => Some(place),
        }
    }
}

fn name(members: Membership) -> String {
    if members.everybody() == 0 { "an empty configuration".to_owned() } else { members.to_string() }
}
