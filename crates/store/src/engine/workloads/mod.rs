//! Draws the script of a run from its seed.
//!
//! | module | job |
//! |---|---|
//! | `generator` | the ordinary writes of a node |
//! | `large` | aged stores, large values, long logs and many snapshots |
//! | `segments` | finding where a store's segments end, and cutting the log there |

mod generator;
mod large;
mod segments;

pub(crate) use self::segments::{aim_at_segments, rotation_after_crash};

use self::generator::Generator;
use crate::engine::script::{Scenario, Script, Step};
use crate::protocol::{Declarations, Part};
use whitewater_machine::internal::{mix, seeded_random};

/// The sizes of entries and snapshots: empty, and on each side of a sector and of a page. Large ones are
/// more likely, because only a write of several pages can lose its middle.
const SIZES: [u32; 9] = [0, 16, 100, 700, 1_500, 3_000, 3_000, 6_000, 6_000];

/// With small entries, a flipped bit often hits a header or a checksum.
const SMALL_SIZES: [u32; 2] = [4, 24];

/// For one seed in this many, injected errors come during or soon after a recovery.
const RESTART_PERIOD: u64 = 3;

/// One seed in this many starts just below the limit of an 8-, 16- or 32-bit number.
const HIGH_START_PERIOD: u64 = 5;
const HIGH_TERMS: [u64; 2] = [(1 << 8) - 3, (1 << 16) - 3];
const HIGH_INDEXES: [u64; 3] = [(1 << 8) - 4, (1 << 16) - 4, (1 << 32) - 4];

/// Where an integer, a varint or a decimal number needs more room. The large scenarios cross them in turn.
const NUMBER_BOUNDARIES: [u64; 13] = [
    1 << 32,
    1 << 7,
    1_000,
    1 << 16,
    1 << 31,
    100,
    10_000,
    1 << 14,
    1_000_000,
    1 << 8,
    1_000_000_000,
    100_000,
    1 << 15,
];

/// How far a workload can get from its first term, and from its first index apart from its appends.
const TERM_MARGIN: u64 = 150;
const INDEX_MARGIN: u64 = 500;

/// The entries that can follow a crash.
const LATER_ENTRIES: u64 = 20;

/// One seed in this many runs some requests an instruction at a time, if they write through a mapping.
const WATCH_PERIOD: u64 = 16;

/// Draws the script of one run.
pub(crate) fn generate(scenario: Scenario, seed: u64, declared: &Declarations) -> Script {
    let mut random = seeded_random(mix(seed, scenario as u64));
    // With few sizes in one workload, new records often line up with stale ones.
    let choices = if scenario == Scenario::FlippedBit { &SMALL_SIZES[..] } else { &SIZES };
    let sizes = Vec::from_iter((0..=random.below(3)).map(|_| random.pick(choices)));
    let mut generator = Generator { random, sizes, declared };
    let is_error = matches!(scenario, Scenario::FailedFsync | Scenario::FullDisk);
    let restarts = scenario == Scenario::SecondCrash
        || ((is_error || scenario == Scenario::Aged) && seed.is_multiple_of(RESTART_PERIOD));
    let mut short_steps = |write_counts: &[usize]| {
        let write_count = generator.random.pick(write_counts);
        generator.steps(write_count)
    };
    let steps = match scenario {
        // Some workloads are long enough to fill several segments, and to replace a snapshot twice.
        Scenario::Crash => short_steps(&[6, 10, 10, 20]),
        Scenario::SecondCrash => short_steps(&[3, 6, 10]),
        Scenario::FailedFsync | Scenario::FullDisk | Scenario::FlippedBit => {
            generator.steps(if restarts { 4 } else { 8 })
        }
        Scenario::Aged => large::aged(&mut generator, seed),
        Scenario::Segments => vec![segments::first_fill(seed)],
        Scenario::Values => large::values(&mut generator, seed),
        Scenario::Long => large::long(&mut generator, seed),
        Scenario::Cleanup => return large::cleanup(&mut generator, seed),
    };
    let later_steps = if restarts { generator.steps(if is_error { 1 } else { 3 }) } else { Vec::new() };
    let mut script = Script { restarts, later_steps, ..Script::new(scenario, seed, steps) };
    script.watches_mappings =
        matches!(scenario, Scenario::Crash | Scenario::Aged) && seed % WATCH_PERIOD == 1;
    script.brief_full_disk = scenario == Scenario::FullDisk && seed % 2 == 1;
    script.binary =
        declared.takes_binary() && matches!(scenario, Scenario::Aged | Scenario::Values) && seed % 2 == 1;
    limit_entries(&mut script.steps, declared);
    add_high_start(&mut script, &mut generator);
    if declared.reads && (is_error || scenario >= Scenario::Aged) {
        add_reads(&mut script.steps, &mut generator);
    }
    script
}

/// Omits the appends for which the store has no room.
fn limit_entries(steps: &mut Vec<Step>, declared: &Declarations) {
    let max_by_index = declared.limits.max_index.unwrap_or(u64::MAX) - INDEX_MARGIN;
    let mut room = declared.limits.max_entries.unwrap_or(u64::MAX).min(max_by_index) - LATER_ENTRIES;
    steps.retain_mut(|step| {
        if let Step::Fill { count, .. } = step {
            // The rest is left for the other steps.
            *count = u64::from(*count).min(room / 2).max(1) as u32;
        }
        room.checked_sub(step.entry_count().into()).map(|rest| room = rest).is_some()
    });
}

/// Only the start of a workload skips far ahead, because stores loop over the gap that a snapshot leaves in a log.
fn add_high_start(script: &mut Script, generator: &mut Generator<'_>) {
    let Script { scenario, seed, .. } = *script;
    let entry_count: u64 = script.steps.iter().map(|step| u64::from(step.entry_count())).sum();
    let (skip, ahead) = if scenario < Scenario::Aged && seed.is_multiple_of(HIGH_START_PERIOD) {
        let turn = (seed / HIGH_START_PERIOD) as usize;
        (HIGH_TERMS[turn % HIGH_TERMS.len()], HIGH_INDEXES[turn % HIGH_INDEXES.len()])
    } else if scenario < Scenario::Aged || scenario == Scenario::Long || seed.is_multiple_of(4) {
        return;
    } else {
        // Each scenario begins at another boundary, so that few seeds cover them all.
        let turn = seed - seed / 4 - 1 + (scenario as u64 - Scenario::Aged as u64) * 4;
        let boundary = NUMBER_BOUNDARIES[(turn % NUMBER_BOUNDARIES.len() as u64) as usize];
        let distance = if generator.declared.keeps(Part::Log) { (entry_count / 4).min(10) } else { 0 };
        (boundary - 3, boundary - 3 - distance)
    };
    let limits = generator.declared.limits;
    let term = limits.max_term.is_none_or(|max| skip + TERM_MARGIN <= max).then_some(Step::Term { skip });
    let install = limits
        .max_index
        .is_none_or(|max| ahead + entry_count + INDEX_MARGIN <= max)
        .then(|| Step::Install { size: generator.snapshot_size(), ahead });
    script.steps.splice(..0, term.into_iter().chain(install));
}

/// Reads new entries as a leader does, and old ones as it does for a slow follower.
fn add_reads(steps: &mut Vec<Step>, generator: &mut Generator<'_>) {
    for step in std::mem::take(steps) {
        let is_synced = matches!(step, Step::Sync | Step::Reopen);
        steps.push(step);
        if is_synced {
            let (back, count) = generator.random.pick(&[
                (0, 1),
                (0, 8),
                (0, 8),
                (1, 2),
                (3, 1),
                (0, 100),
                (300, 70),
                (10_000, 3),
            ]);
            steps.push(Step::Read { back, count });
        }
    }
}
