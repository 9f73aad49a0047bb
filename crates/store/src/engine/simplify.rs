//! The steps that shrinking tries in place of one.

use crate::engine::script::{CATCH_UP_ENTRIES, Step};
use crate::protocol::ORDINARY_BYTES;

/// The size that entries get if their size does not matter.
const SMALL_SIZE: u32 = 16;

/// Simpler forms of a step, the simplest first.
pub(super) fn simplifications(step: &Step) -> Vec<Step> {
    let smaller_batches = |sizes: &[u32]| {
        let small_sizes = Vec::from_iter(sizes.iter().map(|size| SMALL_SIZE.min(*size)));
        let shorter = [&sizes[..1], &sizes[..sizes.len() / 8 * 4], &sizes[1..], &sizes[..sizes.len() - 1]]
            .map(<[u32]>::to_vec);
        let batches = [small_sizes[..1].to_vec()]
            .into_iter()
            .chain(shorter)
            .chain([small_sizes, sizes.iter().copied().map(reduce_large).collect()]);
        Vec::from_iter(batches.filter(|batch| !batch.is_empty()))
    };
    match *step {
        Step::Append { ref sizes } => {
            smaller_batches(sizes).into_iter().map(|sizes| Step::Append { sizes }).collect()
        }
        Step::Replace { count, ref sizes } => {
            let smaller = smaller_batches(sizes).into_iter().map(|sizes| Step::Replace { count, sizes });
            let others = [
                Step::Append { sizes: sizes.clone() },
                Step::Replace { count: count.min(1), sizes: sizes.clone() },
            ];
            others.into_iter().chain(smaller).collect()
        }
        Step::Snapshot { size, back, keep } => vec![
            Step::Sync,
            Step::Snapshot { size, back: 0, keep: 0 },
            Step::Snapshot { size: SMALL_SIZE.min(size), back, keep },
            Step::Snapshot { size: reduce_large(size), back, keep },
        ],
        Step::Install { size, ahead } => {
            vec![
                Step::Sync,
                Step::Install { size: SMALL_SIZE.min(size), ahead: 0 },
                Step::Install { size: SMALL_SIZE.min(size), ahead },
                Step::Install { size: reduce_large(size), ahead: 0 },
            ]
        }
        Step::Term { .. } => vec![Step::Term { skip: 0 }],
        Step::Conflict { size, back } => vec![
            Step::Install { size, ahead: 0 },
            Step::Conflict { size: SMALL_SIZE.min(size), back: back.min(1) },
        ],
        Step::Fill { count, batch, size, spread, replaces } => {
            let fewer = [count.div_ceil(2), count - count / 8, count.max(2) - 1].map(|count| Step::Fill {
                count,
                batch,
                size,
                spread,
                replaces,
            });
            let others = [
                Step::Append { sizes: vec![size] },
                Step::Fill { count, batch, size: SMALL_SIZE.min(size), spread: 0, replaces },
                Step::Fill { count, batch, size, spread, replaces: 0 },
            ];
            others.into_iter().chain(fewer).collect()
        }
        Step::CatchUp { size, .. } => vec![
            Step::Append { sizes: vec![size; CATCH_UP_ENTRIES as usize] },
            Step::CatchUp { size, is_replaced: false },
        ],
        Step::Reopen => vec![Step::Sync],
        Step::Read { .. } | Step::LateCompaction | Step::Vote | Step::Sync => Vec::new(),
    }
}

/// The next power of two below a large size. It shows which buffer or length field is too small.
fn reduce_large(size: u32) -> u32 {
    if size > ORDINARY_BYTES { 1 << (size - 1).ilog2() } else { size }
}
