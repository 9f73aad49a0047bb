//! Finds the entries at which a store starts a new file, and truncates and compacts the log around them.

use crate::disk::image::{Change, Inode};
use crate::engine::script::{Script, Step};
use crate::engine::session::Session;
use std::collections::BTreeSet;

/// The size and the number of the entries. They fill a dozen segments of 16 KiB, or several of 64 KiB or 64 entries.
const FILLS: [(u32, u32); 6] =
    [(3_000, 80), (1_000, 140), (6_000, 48), (100, 200), (4_096, 64), (1_500, 100)];

/// With this many segments, their numbers have one and two digits.
const MAX_BOUNDARIES: usize = 11;

/// The number of entries for a store that has started no new file.
const UNSEGMENTED_COUNT: u32 = 12;

/// The number of cuts around a boundary. A store starts a file before the entry that does not fit, or after the one
/// that has filled the previous file, and a bug is off by one from that.
const OFFSET_COUNT: u64 = 4;

pub(super) fn first_fill(seed: u64) -> Step {
    let (size, count) = FILLS[(seed.wrapping_sub(1) % FILLS.len() as u64) as usize];
    Step::Fill { count, batch: 1, size, spread: 0, replaces: 0 }
}

/// The numbers, from 1, of the entries of the fill during which a lasting file got a new name.
fn boundaries(session: &Session) -> Vec<u32> {
    let Some(fill) = session.history.fills.first() else { return Vec::new() };
    let last_image = session.image(&session.kill_at_end());
    let (mut known_names, mut numbers) = (BTreeSet::new(), Vec::new());
    for timed in &session.timeline.changes {
        let (Change::Names(names), request) = (&timed.change, session.answered(timed.event)) else {
            continue;
        };
        for (name, _) in names.iter().filter(|(_, inode)| matches!(inode, Some(Inode::File(_)))) {
            if known_names.insert(name) && last_image.names.contains_key(name) && fill.contains(&request) {
                // Each entry has an append and a sync.
                numbers.push((request - fill.start) as u32 / 2 + 1);
            }
        }
    }
    numbers.dedup();
    numbers.into_iter().filter(|number| *number > 2).take(MAX_BOUNDARIES).collect()
}

/// From the same script and recording as [`aim_at_segments`]: one that crashes in the last append to the first segment,
/// and starts the next segment right after the recovery.
pub(crate) fn rotation_after_crash(script: &Script, session: &Session) -> Option<Script> {
    let mut steps = script.steps.clone();
    let Some(Step::Fill { count, size, .. }) = steps.last_mut() else { return None };
    // Either the entry at the boundary has filled the segment, or the one before it.
    *count = boundaries(session).first()? - 1 - (script.seed % 2) as u32;
    let append = Step::Append { sizes: vec![*size] };
    steps.push(append.clone());
    Some(Script { steps, restarts: true, later_steps: vec![append, Step::Sync], ..script.clone() })
}

/// Completes a script that ends with its first fill, of which `session` is the recording. Returns false if
/// the store has started no new file.
pub(crate) fn aim_at_segments(script: &mut Script, session: &Session, reads: bool) -> bool {
    let Some(Step::Fill { count, size, .. }) = script.steps.last_mut() else { return false };
    let mut boundaries = boundaries(session);
    let has_segments = !boundaries.is_empty();
    if !has_segments {
        // The store may still have blocks or pages, but more entries would not reveal them.
        (boundaries, *size) = (Vec::from_iter((3..UNSEGMENTED_COUNT).step_by(2)), *size / 4);
    }
    *count = boundaries[boundaries.len() - 1] + 2;
    let (mut len, size, seed, last) = (*count, *size, script.seed, boundaries.len() - 1);
    // Whether the cut is a truncation, and its boundary. One cut of each kind removes several segments.
    let deep = last - last.div_ceil(2).min(3);
    let mut cuts = [
        (true, last),
        (true, deep),
        (false, 0),
        (false, 1.min(deep / 2)),
        (false, 4.min(deep.saturating_sub(1))),
    ];
    if seed.is_multiple_of(2) {
        cuts.rotate_left(2);
    }
    let mut add = |step| {
        script.steps.extend([step, Step::Sync]);
        script.steps.extend(reads.then_some(Step::Read { back: 0, count: u16::MAX.into() }));
    };
    // A store may cut a segment that it has loaded in another way than one that it has written.
    add(if seed % 3 == 1 { Step::Reopen } else { Step::Vote });
    for (turn, (is_truncation, position)) in (seed % OFFSET_COUNT..).zip(cuts) {
        let before_cut = (boundaries[position] - 2 + (turn % OFFSET_COUNT) as u32).min(len);
        let back = len - before_cut;
        if is_truncation {
            add(Step::Replace { count: back, sizes: vec![if seed % 4 < 2 { size } else { size / 3 }] });
            len = before_cut + 1;
        } else {
            add(Step::Snapshot { size: 16, back, keep: 0 });
        }
    }
    // The next segment may get the name or the file of one that was removed.
    let segment_len = boundaries[0];
    add(Step::Fill { count: segment_len.min(UNSEGMENTED_COUNT * 6), batch: 2, size, spread: 0, replaces: 0 });
    add(match seed % 3 {
        0 => Step::Install { size: 16, ahead: 1 },
        1 => Step::Conflict { size: 16, back: segment_len },
        _ => Step::Snapshot { size: 16, back: 0, keep: 0 },
    });
    add(Step::Append { sizes: vec![size] });
    has_segments
}
