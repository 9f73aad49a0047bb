//! The outline of a run: the few trace records that say what happened to the cluster as a whole.
//!
//! The trace of an hour of virtual time takes gigabytes. The outline leaves out messages, writes and client requests, so
//! any run can keep one. A long run also leaves out most commits, but keeps enough to draw any period that begins at
//! its start or reaches its end. A commit record whose `a` exceeds the previous one's `b` follows omitted commits.

use crate::record::admin_requests::AdminEvent;
use crate::record::trace::{Record, RecordKind};

/// An outline with fewer records has every commit.
const MIN_RECORDS_TO_THIN: usize = 1 << 16;

/// Omitting commits leaves no gap longer than this fraction of the distance to the start or the end of the run.
const RESOLUTION: u64 = 256;

#[derive(Debug, Default)]
pub(crate) struct Outline {
    pub(crate) records: Vec<Record>,
    highest_commit_index: u32,
    len_after_thinning: usize,
}

impl Outline {
    /// Keeps the record if it belongs in the outline.
    pub(super) fn offer(&mut self, record: Record) {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the other kinds are routine traffic")]
        let belongs = match record.what {
            // Followers repeat each of the leader's commits.
            RecordKind::Committed if record.b > self.highest_commit_index => {
                self.highest_commit_index = record.b;
                true
            }
            RecordKind::Sent(_) | RecordKind::Received(_) => {
                record.cause == 0 && AdminEvent::from_record(&record).is_some()
            }
            RecordKind::Started
            | RecordKind::ElectionTimeout
            | RecordKind::Became(_)
            | RecordKind::Truncated
            | RecordKind::Restored
            | RecordKind::Crashed
            | RecordKind::Halted
            | RecordKind::DidNotStart
            | RecordKind::Paused
            | RecordKind::Resumed
            | RecordKind::Partitioned(_)
            | RecordKind::Healed
            | RecordKind::Disk(_)
            | RecordKind::Clogged(_)
            | RecordKind::Unclogged
            | RecordKind::ClockRate
            | RecordKind::Act
            | RecordKind::Settling => true,
            _ => false,
        };
        if belongs {
            self.records.push(record);
            if self.records.len() >= MIN_RECORDS_TO_THIN.max(2 * self.len_after_thinning) {
                self.thin_commits();
            }
        }
    }

    /// Omits the commits before the recovery phase that are close to their neighbours.
    #[cold]
    fn thin_commits(&mut self) {
        let is_commit = |record: &Record| record.what == RecordKind::Committed;
        let scenario = self.records.iter().take_while(|record| record.what != RecordKind::Settling);
        let commits: Vec<Record> = scenario.copied().filter(is_commit).collect();
        let end = commits.last().map_or(0, |commit| commit.time);
        let gaps = commits.windows(2).filter(|pair| pair[1].a <= pair[0].b);
        let longest_gap = gaps.max_by_key(|pair| pair[1].time - pair[0].time).unwrap_or_default();
        let (mut following_commits, mut last_kept) = (commits.iter().skip(1), None::<Record>);
        self.records.retain(|record| {
            if !is_commit(record) {
                return true;
            }
            let is_omitted = following_commits.next().zip(last_kept).is_some_and(|(next, previous)| {
                next.time - previous.time <= previous.time.min(end - next.time) / RESOLUTION
                    && next.a > previous.b
                    && longest_gap.iter().all(|edge| edge.b != record.b)
            });
            if !is_omitted {
                last_kept = Some(*record);
            }
            !is_omitted
        });
        self.len_after_thinning = self.records.len();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::NodeId;

    #[test]
    fn long_outline_is_bounded_and_keeps_its_longest_gap_and_last_commit() {
        let mut outline = Outline::default();
        for index in 1..=500_000 {
            let time = u64::from(index) * 10 + if index > 70_000 { 5 } else { 0 };
            let (node, what) = (NodeId(0), RecordKind::Committed);
            outline.offer(Record {
                time,
                step: 0,
                cause: 0,
                term: 1,
                a: index - 1,
                b: index,
                node,
                peer: node,
                what,
            });
            assert!(outline.records.len() < MIN_RECORDS_TO_THIN);
        }
        let gaps = outline.records.windows(2).filter(|pair| pair[1].a <= pair[0].b);
        let longest_gap = gaps.map(|pair| (pair[1].time - pair[0].time, pair[0].b)).max();
        assert_eq!(longest_gap, Some((15, 70_000)));
        assert_eq!(outline.records.last().map(|commit| commit.b), Some(500_000));
    }
}
