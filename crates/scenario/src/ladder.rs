//! A capsule's digest ladder: checkpoints that locate where a replay diverges from the recorded
//! run.
//!
//! A checkpoint is 16 bits of the digest after a step, in order of step completion. A run of up to
//! 65,536 steps has one per step. A longer run has one every k steps, where k is the smallest power
//! of two that fits. This keeps capsules small and narrows a divergence down to k steps. The text
//! form is the base64 of the 32-bit step count and the 16-bit checkpoints, all little-endian.
//!
//! Two different digests have the same checkpoint with probability 1 in 65,536, in which case a
//! later step is reported. To test whether two runs are equal, compare their full digests.

use base64::prelude::{BASE64_STANDARD, Engine};

#[doc(hidden)]
pub use crate::compat::ladder::*;

/// The digest of a run after one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepDigest {
    /// The number of the completed step.
    pub step: u32,
    /// The low 32 bits of the digest after it.
    pub digest: u32,
}

const MAX_CHECKPOINTS: usize = 1 << 16;

/// The digest checkpoints of a recorded run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestLadder {
    /// The number of steps in the run.
    steps: usize,
    /// The low 16 bits of the digest after every k-th step.
    checkpoints: Vec<u16>,
}

/// Where a replay diverges from the recorded run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Divergence {
    /// The first differing step is in this range, numbered as in the replay.
    Among {
        /// The first candidate step.
        first: u32,
        /// The last candidate step. Equal to `first` if the step is known exactly.
        last: u32,
    },
    /// The replay ended earlier than the recorded run.
    Ends {
        /// The number of steps in the replay.
        after: usize,
        /// The number of steps in the recorded run.
        of: usize,
    },
}

/// Encodes a run's checkpoints as base64, given the digest after every step.
#[must_use]
pub fn encode(digests: &[StepDigest]) -> String {
    let steps = u32::try_from(digests.len()).expect("steps are counted in 32 bits");
    let mut bytes = steps.to_le_bytes().to_vec();
    let spacing = spacing(digests.len());
    for digest in digests.iter().skip(spacing - 1).step_by(spacing) {
        bytes.extend(truncated_digest(digest).to_le_bytes());
    }
    BASE64_STANDARD.encode(bytes)
}

/// Decodes the output of [`encode`]. Returns `None` if the text is malformed.
#[must_use]
pub fn decode(text: &str) -> Option<DigestLadder> {
    let bytes = BASE64_STANDARD.decode(text).ok()?;
    let (steps, rest) = bytes.split_first_chunk()?;
    let steps = usize::try_from(u32::from_le_bytes(*steps)).ok()?;
    let (checkpoints, remainder) = rest.as_chunks();
    let is_complete = remainder.is_empty() && checkpoints.len() == steps / spacing(steps);
    is_complete.then(|| DigestLadder {
        steps,
        checkpoints: checkpoints.iter().copied().map(u16::from_le_bytes).collect(),
    })
}

impl DigestLadder {
    /// Finds where a replay diverges from the recorded run, if the checkpoints show it. `replay` has one
    /// digest per step of the replay. `final_digests_match` covers the steps after the last checkpoint.
    #[must_use]
    pub fn find_divergence(&self, replay: &[StepDigest], final_digests_match: bool) -> Option<Divergence> {
        let spacing = spacing(self.steps);
        let mismatch = |(index, checkpoint): (usize, &u16)| {
            let end = (index + 1) * spacing;
            replay
                .get(end - 1)
                .is_none_or(|digest| truncated_digest(digest) != *checkpoint)
                .then_some((end - spacing, end))
        };
        let tail = (self.checkpoints.len() * spacing, self.steps + 1);
        let diverged = self.checkpoints.iter().enumerate().find_map(mismatch);
        if diverged.is_none() && replay.len() == self.steps && final_digests_match {
            return None;
        }
        let (from, to) = diverged.unwrap_or(tail);
        let steps = replay[from.min(replay.len())..to.min(replay.len())].iter().map(|digest| digest.step);
        match (steps.clone().min(), steps.max()) {
            (Some(first), Some(last)) => Some(Divergence::Among { first, last }),
            (_, _) if replay.len() == self.steps => None,
            (_, _) => Some(Divergence::Ends { after: replay.len(), of: self.steps }),
        }
    }
}

/// The number of steps between checkpoints.
fn spacing(steps: usize) -> usize {
    steps.div_ceil(MAX_CHECKPOINTS).next_power_of_two()
}

/// The low 16 bits of a digest, which a checkpoint stores.
fn truncated_digest(step: &StepDigest) -> u16 {
    step.digest as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digests of a run whose steps are numbered from 1 and complete in order.
    fn digests(steps: u32) -> Vec<StepDigest> {
        (1..=steps).map(|step| StepDigest { step, digest: step.wrapping_mul(0x9e37_79b1) }).collect()
    }

    /// The digests of the same run, altered from `step` onwards.
    fn diverged_at(steps: u32, step: u32) -> Vec<StepDigest> {
        let alter = |entry: StepDigest| {
            if entry.step < step { entry } else { StepDigest { digest: !entry.digest, ..entry } }
        };
        digests(steps).into_iter().map(alter).collect()
    }

    fn ladder(steps: u32) -> DigestLadder {
        decode(&encode(&digests(steps))).unwrap()
    }

    fn diverges_at(step: u32) -> Option<Divergence> {
        Some(Divergence::Among { first: step, last: step })
    }

    #[test]
    fn checkpoint_spacing_grows_only_beyond_65536_steps() {
        for (steps, interval, checkpoints) in [
            (0, 1, 0),
            (1, 1, 1),
            (65_535, 1, 65_535),
            (65_536, 1, 65_536),
            (65_537, 2, 32_768),
            (131_073, 4, 32_768),
            (1_000_000, 16, 62_500),
        ] {
            let ladder = ladder(steps);
            assert_eq!(
                (spacing(ladder.steps), ladder.checkpoints.len()),
                (interval, checkpoints),
                "{steps} steps"
            );
            assert_eq!(ladder.find_divergence(&digests(steps), true), None, "{steps} steps");
            let tail_start = (interval > 1 && steps % interval as u32 != 0)
                .then(|| ladder.steps / interval * interval + 1);
            let first = |divergence| match divergence {
                Divergence::Among { first, .. } => first as usize,
                Divergence::Ends { after, .. } => after,
            };
            assert_eq!(
                ladder.find_divergence(&digests(steps), false).map(first),
                tail_start,
                "{steps} steps"
            );
        }
    }

    #[test]
    fn divergence_names_first_differing_step() {
        for step in [1, 2, 499, 500] {
            assert_eq!(ladder(500).find_divergence(&diverged_at(500, step), false), diverges_at(step));
        }
        assert_eq!(ladder(65_536).find_divergence(&diverged_at(65_536, 65_536), false), diverges_at(65_536));
    }

    #[test]
    fn divergence_uses_step_numbers_of_the_replay() {
        let mut replay = diverged_at(9, 4);
        (replay[3].step, replay[4].step) = (5, 4);
        assert_eq!(ladder(9).find_divergence(&replay, false), diverges_at(5));
    }

    #[test]
    fn divergence_in_long_run_names_a_step_range() {
        let ladder = ladder(200_001);
        let diverges_within = |first, last| Some(Divergence::Among { first, last });
        assert_eq!(ladder.find_divergence(&diverged_at(200_001, 1), false), diverges_within(1, 4));
        assert_eq!(ladder.find_divergence(&diverged_at(200_001, 4), false), diverges_within(1, 4));
        assert_eq!(
            ladder.find_divergence(&diverged_at(200_001, 100_002), false),
            diverges_within(100_001, 100_004)
        );
        assert_eq!(
            ladder.find_divergence(&diverged_at(200_001, 200_001), false),
            diverges_at(200_001),
            "behind the last rung"
        );
        assert_eq!(
            ladder.find_divergence(&digests(100_002), false),
            diverges_within(100_001, 100_002),
            "it ends within an interval"
        );
        assert_eq!(
            ladder.find_divergence(&digests(100_000), false),
            Some(Divergence::Ends { after: 100_000, of: 200_001 })
        );
    }

    #[test]
    fn shorter_or_longer_replay_is_a_divergence() {
        assert_eq!(ladder(9).find_divergence(&digests(7), false), Some(Divergence::Ends { after: 7, of: 9 }));
        assert_eq!(ladder(9).find_divergence(&[], false), Some(Divergence::Ends { after: 0, of: 9 }));
        assert_eq!(ladder(9).find_divergence(&digests(12), false), diverges_at(10));
        assert_eq!(ladder(0).find_divergence(&digests(12), false), diverges_at(1));
    }

    #[test]
    fn decode_rejects_malformed_text() {
        let encoded = |steps: u32, checkpoints: usize| {
            BASE64_STANDARD.encode([&steps.to_le_bytes()[..], &vec![7; 2 * checkpoints]].concat())
        };
        assert_eq!(decode(&encoded(3, 3)).map(|ladder| ladder.checkpoints), Some(vec![0x0707; 3]));
        assert!(decode(&encoded(u32::MAX, 65_535)).is_some());
        for text in [
            "",
            "AAAA",
            "AAA",
            "====",
            "not base64",
            "AAAAAAA=\n",
            &encoded(3, 2),
            &encoded(3, 4),
            &encoded(0, 1),
            &encoded(u32::MAX, 1),
            &BASE64_STANDARD.encode([1, 0, 0, 0, 7]),
        ] {
            assert_eq!(decode(text), None, "{text}");
        }
    }
}
