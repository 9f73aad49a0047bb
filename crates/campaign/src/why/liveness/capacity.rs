//! Shows what a node that failed the capacity check was sent, and what it installed. The failure's own text has the
//! totals. No step is blamed, because no single one breaks a rule.

use crate::why::explainer::Explainer;
use crate::why::format::format_snapshot;
use crate::why::message_fields::Message;
use crate::why::priority::Priority;
use std::collections::BTreeMap;
use whitewater_check::finding::Stall;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_sim::trace::{Record, RecordKind};

/// Two rounds of a loop show that it is one.
const SHOWN_ROUNDS: usize = 2;
/// Data that is sent fewer times than this needs no explanation.
const MIN_SHOWN_SENDS: usize = 3;

impl Explainer<'_> {
    pub(in crate::why) fn explain_lack_of_capacity(&mut self, stall: Stall, node: NodeId, since_pos: usize) {
        // The positions at which each chunk, or each batch with the same first entry, was sent.
        let mut sends: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (pos, record) in self.records(since_pos, usize::MAX).filter(|(_, record)| record.peer == node) {
            let message = self.fields.read(record);
            let data = if let Message::InstallSnapshot { last_index, chunk } = message {
                last_index.map(|index| (index, Some(chunk)))
            } else {
                message.entries().map(|entries| (entries.start, None))
            };
            if let Some((index, chunk)) = data
                && matches!(record.what, RecordKind::Sent(_) | RecordKind::Lost(_))
            {
                sends.entry((record.node, index, chunk)).or_default().push(pos);
            }
        }
        let most_sends = sends
            .values()
            .max_by_key(|positions| positions.len())
            .filter(|_| stall != Stall::EndlessSnapshots);
        if let Some(positions) = most_sends.filter(|positions| positions.len() >= MIN_SHOWN_SENDS) {
            for count in [1, 2, positions.len()] {
                self.show_send(positions[count - 1], count);
            }
        }
        let mut transfers = BTreeMap::new();
        for ((_, last_index, _), positions) in sends.iter().filter(|((_, _, chunk), _)| chunk.is_some()) {
            transfers.entry(*last_index).or_insert(positions[0]);
        }
        let transfers = Vec::from_iter(transfers.into_values().filter(|_| stall != Stall::RepeatedData));
        transfers
            .windows(2)
            .take(SHOWN_ROUNDS)
            .for_each(|pair| self.show_outdated_transfer(pair[0], pair[1]));
        let elections = self
            .records(since_pos, usize::MAX)
            .filter(|(_, record)| record.what == RecordKind::Became(Role::Leader));
        for (pos, Record { node, term, .. }) in elections.take(SHOWN_ROUNDS) {
            self.add_line(
                Priority::STALLED_LEADER,
                pos,
                "§5.2",
                format!("{node} becomes leader of term {term}"),
            );
        }
    }

    fn show_send(&mut self, pos: usize, count: usize) {
        let &Record { node, peer, .. } = self.record_at(pos);
        let message = self.fields.read(self.record_at(pos));
        let data = if let Message::InstallSnapshot { last_index, chunk } = message {
            let part = chunk.map_or_else(String::new, |chunk| format!("chunk {chunk} of "));
            format!("{part}its {}", format_snapshot(last_index))
        } else {
            format!("the entries after index {}", message.prev_index().expect("only known data is counted"))
        };
        let repeat = if count > 1 { format!(" (copy {count})") } else { String::new() };
        self.add_line(Priority::STUCK_REQUEST, pos, "", format!("{node} sends {peer} {data}{repeat}"));
    }

    /// Shows what happened between the start of one snapshot transfer and that of the next.
    fn show_outdated_transfer(&mut self, start_pos: usize, next_pos: usize) {
        let &Record { node: leader, peer, .. } = self.record_at(start_pos);
        self.show_send(start_pos, 1);
        self.show_send(next_pos, 1);
        for (node, kind, action) in [
            (peer, RecordKind::Restored, "starts to restore the snapshot at"),
            (leader, RecordKind::WroteSnapshot, "takes a newer snapshot at"),
        ] {
            if let Some(pos) = self.last_record_pos(node, kind, start_pos, next_pos) {
                let text = format!("{node} {action} index {}", self.record_at(pos).a);
                self.add_line(Priority::STUCK_REQUEST_CAUSE, pos, "§7", text);
            }
        }
    }
}
