//! Chooses the length of a script's log, and the size of its values.

use super::ScriptKind;
use crate::engine::script::{KEY_SIZE, MAX_DENSE_LOG, MAX_VALUE_SIZE};
use crate::random::Random;

/// The max number of entries in most logs.
pub(super) const MAX_SHORT_LOG: u64 = 28;

/// One log in this many is longer, up to [`MAX_DENSE_LOG`]. With disk faults or an upgrade, four times as many
/// are, to age the files and the state.
const MEDIUM_LOG_ODDS: u64 = 32;

/// The length of each long log and the size of its values, by seed. Each length is well above a number at which
/// caches evict and batches split. The longest log that adds keys has a seed whose choices are not skewed.
pub(super) const LONG_LOGS: [(u64, Option<u32>); 10] = [
    (400, None),
    (1_300, None),
    (600, Some(KEY_SIZE)),
    (400, Some(2_049)),
    (400, None),
    (600, None),
    (4_500, Some(KEY_SIZE)),
    (1_300, None),
    (11_000, None),
    (400, None),
];

/// One seed in this many asks for large values. Its log is tiny, because every later state may contain them.
const LARGE_VALUE_PERIOD: u64 = 20;
const MAX_LOG_WITH_LARGE_VALUES: u64 = 5;

/// The sizes of those values, by seed. Each is just above what a length field or a usual buffer holds.
const VALUE_SIZES: [u32; 12] = [65_537, 129, 4_097, 257, 1_025, 129, 16_385, 257, 513, 4_097, 1_025, 8_193];

/// One seed in this many asks for [`MAX_VALUE_SIZE`] instead. Its log ends once the state holds such a value.
const HUGE_VALUE_PERIOD: u64 = 2_000;

/// One upgrade in this many has a long log, which adds keys every second time.
const LONG_UPGRADE_PERIOD: u64 = 250;
const LONG_UPGRADE_LOG: u64 = 600;

/// The length of the log and the size of its values, if the seed has a long log.
fn long_log_of(kind: ScriptKind, seed: u64) -> Option<(u64, Option<u32>)> {
    if kind == ScriptKind::LongLog {
        return Some(LONG_LOGS[(seed % LONG_LOGS.len() as u64) as usize]);
    }
    let adds_keys = (seed / LONG_UPGRADE_PERIOD).is_multiple_of(2);
    (kind == ScriptKind::Upgrade && seed % LONG_UPGRADE_PERIOD == LONG_UPGRADE_PERIOD / 2)
        .then_some((LONG_UPGRADE_LOG, adds_keys.then_some(KEY_SIZE)))
}

pub(super) fn value_size_of(kind: ScriptKind, seed: u64) -> Option<u32> {
    if let Some((_, value_size)) = long_log_of(kind, seed) {
        value_size
    } else if kind == ScriptKind::Replicas && seed % HUGE_VALUE_PERIOD == HUGE_VALUE_PERIOD / 4 {
        Some(MAX_VALUE_SIZE)
    } else if kind != ScriptKind::Clock && seed.is_multiple_of(LARGE_VALUE_PERIOD) {
        let turn = (seed / LARGE_VALUE_PERIOD).checked_sub(1)?;
        Some(VALUE_SIZES[(turn % VALUE_SIZES.len() as u64) as usize])
    } else {
        None
    }
}

pub(super) fn draw_entry_count(kind: ScriptKind, seed: u64, random: &mut Random) -> u64 {
    if let Some((entry_count, _)) = long_log_of(kind, seed) {
        return entry_count;
    }
    let is_aged = matches!(kind, ScriptKind::Disk | ScriptKind::Upgrade);
    let (min, max) = match value_size_of(kind, seed) {
        _ if kind == ScriptKind::Clock => return MAX_DENSE_LOG,
        Some(MAX_VALUE_SIZE) => return MAX_SHORT_LOG,
        Some(size) if size > u16::MAX.into() => return MAX_LOG_WITH_LARGE_VALUES,
        Some(_) => (3, MAX_LOG_WITH_LARGE_VALUES),
        None if random.one_in(MEDIUM_LOG_ODDS / if is_aged { 4 } else { 1 }) => {
            (MAX_SHORT_LOG, MAX_DENSE_LOG)
        }
        None => (2, MAX_SHORT_LOG),
    };
    min + random.below(max - min + 1)
}
