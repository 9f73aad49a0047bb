//! Draws the ordinary writes of a node.

use crate::engine::script::Step;
use crate::protocol::{Declarations, Part};
use whitewater_machine::Random;

const MAX_BATCH_LEN: u64 = 4;
const MAX_REPLACED_ENTRIES: u64 = 8;

/// The max distance of a snapshot from the end of the log, and of a compaction from its snapshot.
const MAX_SNAPSHOT_DISTANCE: u64 = 3;

/// An allowance for the header of a record.
const HEADER_BYTES: u32 = 64;

pub(super) struct Generator<'a> {
    pub(super) random: Random,
    pub(super) sizes: Vec<u32>,
    pub(super) declared: &'a Declarations,
}

impl Generator<'_> {
    pub(super) fn steps(&mut self, write_count: usize) -> Vec<Step> {
        let mut steps = Vec::new();
        for position in 1..=write_count {
            steps.push(self.write());
            // Without a sync in between, several writes are at risk together.
            if position == write_count || !self.random.one_in(4) {
                steps.push(Step::Sync);
            }
        }
        steps
    }

    pub(super) fn write(&mut self) -> Step {
        loop {
            let (part, step) = match self.random.below(16) {
                0 => (Part::Vote, Step::Term { skip: 0 }),
                1 | 2 => (Part::Vote, Step::Vote),
                3..=5 => {
                    let count = 1 + self.random.below(MAX_REPLACED_ENTRIES) as u32;
                    let mut sizes = self.batch();
                    // A short replacement leaves most of the old records uncovered.
                    sizes.truncate(self.random.pick(&[1, sizes.len()]));
                    (Part::Log, Step::Replace { count, sizes })
                }
                6 | 7 => {
                    let (back, keep) = (self.distance(), self.random.pick(&[0, 0, 1, 2]));
                    (Part::Log, Step::Snapshot { size: self.snapshot_size(), back, keep })
                }
                8 => {
                    // A store that has only a log still compacts it.
                    let part = if self.declared.keeps(Part::Log) { Part::Log } else { Part::Snapshot };
                    (part, Step::Install { size: self.snapshot_size(), ahead: self.distance().into() })
                }
                _ => (Part::Log, Step::Append { sizes: self.batch() }),
            };
            if self.declared.keeps(part) {
                return step;
            }
        }
    }

    pub(super) fn batch(&mut self) -> Vec<u32> {
        (0..=self.random.below(MAX_BATCH_LEN)).map(|_| self.random.pick(&self.sizes)).collect()
    }

    /// Several libraries take an empty snapshot for none.
    pub(super) fn snapshot_size(&mut self) -> u32 {
        self.random.pick(&self.sizes).max(1)
    }

    /// A store that limits an entry usually applies that limit to a whole batch.
    pub(super) fn batch_len(&self, wanted: u32, size: u32) -> u32 {
        wanted.min(self.declared.limits.entry_bytes() / (size + HEADER_BYTES)).max(1)
    }

    pub(super) fn fill(&self, count: u32, batch: u32, size: u32, spread: u32) -> Step {
        Step::Fill { count, batch: self.batch_len(batch, size + spread), size, spread, replaces: 0 }
    }

    pub(super) fn below(&mut self, limit: u32) -> u32 {
        self.random.below(limit.into()) as u32
    }

    fn distance(&mut self) -> u32 {
        self.random.below(MAX_SNAPSHOT_DISTANCE + 1) as u32
    }
}
