//! Explains why the term of a node fell (§5.1), or why its commit index fell or went beyond its log (figure 2).

use crate::recording::Moment;
use crate::why::format::occasion;
use crate::why::slice::{Claim, Slice, Topic};
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::trace::{Record, What};

impl Slice<'_> {
    /// Returns true if the term of a node fell between two moments, also across a restart, and reports it.
    pub(super) fn falls(&mut self, node: NodeId, from: Moment, to: Moment) -> bool {
        let frames = &self.film.reel(node).frames;
        let live = frames.iter().filter(|(_, frame)| frame.up);
        let pairs: Vec<_> =
            live.clone().zip(live.skip(1)).filter(|(_, (moment, _))| (from..=to).contains(moment)).collect();
        for ((_, before), (moment, now)) in pairs {
            if now.term >= before.term {
                continue;
            }
            let event = self.film.event(node, *moment);
            let (how, section) = match event.map(|(place, record)| (place, record.what)) {
                Some((place, What::Started)) if now.term >= now.stored_term => {
                    return self.stored_lower(node, before.term, place);
                }
                Some((_, What::Started)) => (" at startup".to_owned(), "figure 2"),
                _ => (event.map_or_else(String::new, |(_, record)| occasion(record)), "§5.1"),
            };
            let text = format!("{node} lowers its term from {} to {}{how}", before.term, now.term);
            self.accuse(node, *moment, section, text);
            return true;
        }
        false
    }

    /// A node starts in a lower term than before, because of what its disk holds. Returns true if the node had stored
    /// the lower term after the higher one, and reports it.
    fn stored_lower(&mut self, node: NodeId, term: Term, start: usize) -> bool {
        let previous = self.last_record(node, What::Started, 0, start).unwrap_or(0);
        if self.disk_loss(node, previous, start, &format!("term {term}")) {
            return true;
        }
        let higher = |record: &Record| {
            record.node == node && record.what == What::Wrote && Term::from(record.term) >= term
        };
        let Some((since, _)) = self.records(0, start).rfind(|(_, record)| higher(record)) else {
            return false;
        };
        let lower = |record: &Record| {
            let wrote = record.node == node && record.what == What::Wrote;
            wrote && (1..term).contains(&Term::from(record.term))
        };
        let Some((place, record)) = self.records(since, start).rfind(|(_, record)| lower(record)) else {
            return false;
        };
        self.accuse_at(place, "§5.1", format!("{node} persists term {} after term {term}", record.term));
        true
    }

    /// Reports a commit index that fell or went beyond the log, or an applied index that fell, in the step that ended
    /// at this moment.
    pub(super) fn commit_falls(&mut self, node: NodeId, moment: Moment) {
        let (before, now) = (self.film.frame(node, moment.saturating_sub(1)), self.film.frame(node, moment));
        let at = self.trigger(node, moment);
        if before.life == now.life && now.commit_index < before.commit_index {
            let text = (
                Topic::Commit,
                format!("{node} lowers commitIndex from {} to {}{at}", before.commit_index, now.commit_index),
            );
            self.accuse(node, moment, "figure 2", text);
            self.ask(Claim::Committed(node, before.commit_index, moment.saturating_sub(1)));
        } else if before.life == now.life && now.last_applied < before.last_applied {
            let text =
                format!("{node} lowers lastApplied from {} to {}{at}", before.last_applied, now.last_applied);
            self.accuse(node, moment, "figure 2", text);
        } else if now.commit_index > now.last_index {
            let text = format!(
                "{node} has commitIndex {} but last log index {}{at}",
                now.commit_index, now.last_index
            );
            self.accuse(node, moment, "figure 2", text);
        }
    }
}
