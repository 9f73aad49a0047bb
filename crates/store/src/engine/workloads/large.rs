//! The workloads that age a store, give it large values, or make its log long.

use super::generator::Generator;
use crate::engine::cleanup::CLEANUP_SNAPSHOTS;
use crate::engine::script::{Scenario, Script, Step};
use crate::protocol::{LARGEST_BYTES, ORDINARY_BYTES, Part};

/// Sizes at which a length needs another byte, or a record another sector. They keep an aged folder small.
const AGED_SIZES: [u32; 10] = [0, 1, 7, 127, 128, 255, 256, 511, 1_001, 2_048];

const AGED_WRITES: usize = 32;

/// The sizes of common buffers, blocks and length fields. Each seed takes one.
const SIZE_BOUNDARIES: [u32; 8] = [1 << 16, 1 << 12, 1 << 14, 1 << 20, 1 << 13, 1 << 15, 1 << 9, 1 << 17];

/// The boundary that exceeds a small cache of entries.
const CACHE_BYTES: u32 = 1 << 17;

/// Records have headers of up to about this size.
const MAX_HEADER_BYTES: u32 = 48;

const LONG_ROUNDS: u32 = 28;

/// More entries than stores commonly write or delete at once.
const LONG_BATCH: u32 = 1_100;

/// The length of a long workload for a store without a log.
const LONG_WRITES: usize = 100;

/// Brings the last entry into a cache that only reads fill.
const LAST_ENTRY: Step = Step::Read { back: 0, count: 1 };

pub(super) fn aged(generator: &mut Generator<'_>, seed: u64) -> Vec<Step> {
    generator.sizes = (0..3).map(|_| generator.random.pick(&AGED_SIZES)).collect();
    let has_log = generator.declared.keeps(Part::Log);
    // A restart clears the store's caches and counters, so some workloads have few.
    let reopen_odds = if seed % 4 == 1 { 16 } else { 3 };
    let mut steps = Vec::new();
    for _ in 0..AGED_WRITES {
        let size = generator.snapshot_size();
        match generator.below(18) {
            0 if has_log => steps
                .extend([generator.fill(4, 4, size, 0), Step::Conflict { size, back: generator.below(4) }]),
            1 | 2 if has_log => {
                steps.push(Step::Snapshot { size, back: generator.below(10), keep: generator.below(5) })
            }
            3 if has_log => steps.push(generator.fill(12, 3, size, 0)),
            // Elections without a leader write only votes.
            4 => steps.extend([Step::Term { skip: 0 }, Step::Sync, Step::Vote]),
            5 if has_log => steps.push(Step::CatchUp { size, is_replaced: generator.random.one_in(2) }),
            // A leader appends while its previous entries are still being synced.
            6 if has_log => steps.extend(vec![Step::Append { sizes: vec![size] }; 3]),
            _ => steps.push(generator.write()),
        }
        steps.extend((!generator.random.one_in(4)).then_some(Step::Sync));
        if generator.random.one_in(reopen_odds) {
            // Some damage is done by one start, and shows only at the next.
            steps.extend(vec![Step::Reopen; generator.random.pick(&[1, 1, 1, 2])]);
        }
    }
    steps.push(Step::Sync);
    steps
}

pub(super) fn values(generator: &mut Generator<'_>, seed: u64) -> Vec<Step> {
    let boundary = SIZE_BOUNDARIES[(seed.wrapping_sub(1) % SIZE_BOUNDARIES.len() as u64) as usize];
    let above = (boundary + 1 + generator.below(MAX_HEADER_BYTES)).min(LARGEST_BYTES);
    let below = boundary - 1 - generator.below(MAX_HEADER_BYTES);
    let append = |size| Step::Append { sizes: vec![size] };
    generator.sizes = vec![0, 1, 33];
    // A store that splits a batch at some size must continue with the rest. One with a limit may apply it to the batch.
    let has_limit = generator.declared.limits.entry_bytes() < LARGEST_BYTES;
    let sizes = if has_limit { vec![above] } else { vec![1, above, 1, 1] };
    let mut steps = vec![Step::Vote, Step::Append { sizes: generator.batch() }];
    if generator.declared.reads {
        // A batch that is too large for a cache must still invalidate the entries that it replaces.
        let first_entry = Step::Read { back: sizes.len() as u32 - 1, count: 1 };
        steps.extend([append(1), LAST_ENTRY, Step::Replace { count: 1, sizes }, first_entry]);
    } else {
        steps.push(Step::Append { sizes });
    }
    steps.push(Step::Sync);
    if boundary <= 1 << 12 {
        // One of these records fills a block exactly, whatever its header.
        steps.push(generator.fill(MAX_HEADER_BYTES + 1, 1, boundary - MAX_HEADER_BYTES, MAX_HEADER_BYTES));
        // A crash can keep any part of a long batch.
        steps.push(Step::Append { sizes: vec![100; generator.batch_len(70, 100) as usize] });
    } else if boundary <= 1 << 16 {
        let sizes =
            [below, 0, boundary, 1].into_iter().take(generator.batch_len(4, boundary) as usize).collect();
        steps.extend([Step::Append { sizes }, Step::Reopen]);
    }
    steps.extend([
        append(0),
        append(1),
        Step::Sync,
        Step::Replace { count: 1, sizes: generator.batch() },
        Step::Vote,
        Step::Reopen,
    ]);
    steps.extend([Step::Snapshot { size: above, back: 1, keep: 0 }, Step::Reopen]);
    if boundary <= 1 << 15 {
        steps.extend([
            append(below),
            Step::Sync,
            Step::Replace { count: 1, sizes: vec![1] },
            Step::Reopen,
            Step::Install { size: boundary, ahead: 0 },
            Step::Reopen,
        ]);
    }
    if generator.declared.reads && !has_limit && boundary == CACHE_BYTES {
        // The cache may also begin after the first replaced entry, which was too large for it.
        steps.extend([
            append(above),
            append(1),
            Step::Replace { count: 2, sizes: vec![above, 1] },
            LAST_ENTRY,
        ]);
    }
    // A small value that replaces a large one must not keep its end.
    steps.extend([Step::Install { size: 1, ahead: 0 }, append(1), Step::Sync]);
    steps
}

/// The log grows for most rounds although it is compacted, and then shrinks.
pub(super) fn long(generator: &mut Generator<'_>, seed: u64) -> Vec<Step> {
    generator.sizes = vec![0, 9, 40];
    if !generator.declared.keeps(Part::Log) {
        return generator.steps(LONG_WRITES);
    }
    // One kind of seed has more entries, and the other larger ones and more restarts.
    let (counts, spread, reopen_period) =
        if seed % 2 == 1 { ([40, 130, 300], 20, 20) } else { ([10, 30, 70], 300, 4) };
    let mut len = 270;
    let mut steps = vec![Step::Vote, generator.fill(len, 1, 0, spread)];
    if seed % 2 == 1 {
        // A batch with more entries than a cache holds must still invalidate the one that it replaces.
        let batch = generator.batch_len(LONG_BATCH, spread);
        steps.extend([
            LAST_ENTRY,
            Step::Fill { count: LONG_BATCH, batch, size: 0, spread, replaces: 1 },
            Step::Read { back: LONG_BATCH - 1, count: 1 },
        ]);
        // A leader that was cut off has a long tail to discard, and stores delete in batches.
        steps.extend([Step::Replace { count: LONG_BATCH, sizes: vec![1] }, Step::Sync, Step::Reopen]);
    }
    for round in 1..=LONG_ROUNDS {
        let (count, batch) = match round {
            3 if seed % 2 == 1 => (LONG_BATCH, LONG_BATCH),
            _ => (generator.random.pick(&counts), generator.random.pick(&[16, 64, 300])),
        };
        let size = generator.below(spread);
        steps.push(generator.fill(count, batch, size, spread));
        len += count;
        if generator.random.one_in(3) {
            let count = generator.random.pick(&[1, 10, len / 8 + 1]).min(len);
            steps.extend([Step::Replace { count, sizes: vec![size] }, Step::Vote, Step::Sync]);
            len = len - count + 1;
        }
        let is_shrinking = round > LONG_ROUNDS * 3 / 4;
        if is_shrinking || generator.random.one_in(2) {
            len -= if is_shrinking { len / 2 } else { 1 + generator.below(len / 16 + 1) };
            steps.extend([
                Step::Snapshot {
                    size: generator.snapshot_size(),
                    back: len,
                    keep: generator.random.pick(&[0, 0, 10]),
                },
                Step::Sync,
            ]);
        }
        steps.extend(round.is_multiple_of(reopen_period).then_some(Step::Reopen));
    }
    steps
}

/// Each append has enough entries to fill a small segment.
pub(super) fn cleanup(generator: &mut Generator<'_>, seed: u64) -> Script {
    let batch_len = generator.batch_len(3, ORDINARY_BYTES);
    let append = || Step::Append { sizes: vec![ORDINARY_BYTES; batch_len as usize] };
    let (size, declared) = (generator.snapshot_size(), generator.declared);
    let install = || Step::Install { size, ahead: 1 };
    let snapshot = |back| Step::Snapshot { size, back, keep: 0 };
    if seed % 4 == 2 && declared.keeps(Part::Log) && declared.late_compactions != Some(false) {
        // The late compaction meets an empty log, and then one of several segments. It can move the start of the log
        // in memory or on the disk, so each kind of request follows it, with and without a restart.
        let (replace, read) = (Step::Replace { count: 2, sizes: vec![1] }, Step::Read { back: 0, count: 9 });
        let steps = [
            &[append(), install(), Step::LateCompaction, append(), read.clone()][..],
            &[install(), Step::LateCompaction, Step::Reopen, append(), install(), append()],
            &[append(), append(), Step::LateCompaction, read.clone(), replace, read.clone(), Step::Reopen],
            &[Step::LateCompaction, snapshot(1), read, Step::Sync],
        ];
        return Script::new(Scenario::Cleanup, seed, steps.concat());
    }
    let mut round = vec![append()];
    // A truncation must delete its segments too, but a store with a fixed capacity has no room for them.
    if declared.limits.max_entries.is_none() {
        round.extend([append(), Step::Replace { count: batch_len + 1, sizes: vec![ORDINARY_BYTES] }]);
    }
    // Stores have separate code for a compaction inside the log, at its end, and past it.
    round.push(match seed % 4 {
        1 => snapshot(1),
        2 => snapshot(batch_len),
        3 => install(),
        _ => snapshot(0),
    });
    let steps = vec![round; CLEANUP_SNAPSHOTS].concat();
    let later_steps = if seed % 2 == 1 { steps.clone() } else { Vec::new() };
    Script { later_steps, ..Script::new(Scenario::Cleanup, seed, steps) }
}
