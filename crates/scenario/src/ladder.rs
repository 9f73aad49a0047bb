//! Digest checkpoints (the "ladder") that a capsule (a saved failing run) stores in order to locate
//! the step at which a replay diverges from the recorded run.
//!
//! A checkpoint is the low 16 bits of the run's digest after a simulation step. Checkpoints are stored
//! in the order in which steps complete. A run of up to 65,536 steps has one checkpoint per step. A
//! longer run has one every k steps, where k is the smallest power of two that gives at most 65,536
//! checkpoints. This keeps capsules small and narrows a divergence down to k steps. The text form is
//! the base64 of the 32-bit step count and the 16-bit checkpoints, all little-endian.
//!
//! Two different digests have the same checkpoint with probability 1 in 65,536, in which case a
//! later step is reported. To test whether two runs are equal, compare their full digests.

use base64::prelude::{BASE64_STANDARD, Engine};

/// The digest of a run after one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepDigest {
    /// The number of the completed step.
    pub step: u32,
    /// The low 32 bits of the run's digest after this step.
    pub digest: u32,
}

const MAX_CHECKPOINTS: usize = 1 << 16;

/// The commands keep the digests of this many steps at most, so that their memory does not grow with a run's length. A
/// later difference still shows in the final digest.
pub const LIMITED_STEPS: usize = 1 << 18;

/// The digest checkpoints of a recorded run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DigestCheckpoints {
    /// The number of steps in the run.
    step_count: usize,
    /// The low 16 bits of the run's digest, recorded every `checkpoint_spacing` steps.
    checkpoints: Vec<u16>,
}

/// Where a replay diverges from the recorded run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Divergence {
    /// The first step that differs from the recorded run is in this inclusive range of the replay's step
    /// numbers.
    Among {
        /// The earliest step that may be the first to differ.
        first: u32,
        /// The latest step that may be the first to differ. Equal to `first` if the step is known exactly.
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
    let step_count = u32::try_from(digests.len()).expect("steps are counted in 32 bits");
    let mut bytes = step_count.to_le_bytes().to_vec();
    let spacing = checkpoint_spacing(digests.len());
    for digest in digests.iter().skip(spacing - 1).step_by(spacing) {
        bytes.extend(truncated_digest(digest).to_le_bytes());
    }
    BASE64_STANDARD.encode(bytes)
}

/// Decodes the output of [`encode`]. Returns `None` if the text is malformed.
#[must_use]
pub fn decode(text: &str) -> Option<DigestCheckpoints> {
    let bytes = BASE64_STANDARD.decode(text).ok()?;
    let (step_count_bytes, checkpoint_bytes) = bytes.split_first_chunk()?;
    let step_count = usize::try_from(u32::from_le_bytes(*step_count_bytes)).ok()?;
    let (checkpoints, remainder) = checkpoint_bytes.as_chunks();
    let is_complete =
        remainder.is_empty() && checkpoints.len() == step_count / checkpoint_spacing(step_count);
    is_complete.then(|| DigestCheckpoints {
        step_count,
        checkpoints: checkpoints.iter().copied().map(u16::from_le_bytes).collect(),
    })
}

impl DigestCheckpoints {
    /// Finds where a replay diverges from the recorded run. Returns `None` if the checkpoints show no
    /// divergence. `replay_digests` has one digest per step of the replay. If `final_digests_match` is
    /// false but every checkpoint matches, the steps after the last checkpoint are reported.
    #[must_use]
    pub fn find_divergence(
        &self,
        replay_digests: &[StepDigest],
        final_digests_match: bool,
    ) -> Option<Divergence> {
        let spacing = checkpoint_spacing(self.step_count);
        // If either run kept only the digests of its first steps, nothing is known about the later ones.
        let is_limited = self.step_count.min(replay_digests.len()) == LIMITED_STEPS;
        let checkpoint_count = if is_limited { LIMITED_STEPS / spacing } else { self.checkpoints.len() };
        let interval_if_mismatched = |(index, checkpoint): (usize, &u16)| {
            let end = (index + 1) * spacing;
            replay_digests
                .get(end - 1)
                .is_none_or(|digest| truncated_digest(digest) != *checkpoint)
                .then_some((end - spacing, end))
        };
        let steps_after_last_checkpoint = (self.checkpoints.len() * spacing, self.step_count + 1);
        let diverged_interval =
            self.checkpoints[..checkpoint_count].iter().enumerate().find_map(interval_if_mismatched);
        if diverged_interval.is_none()
            && (is_limited || replay_digests.len() == self.step_count && final_digests_match)
        {
            return None;
        }
        let (interval_start, interval_end) = diverged_interval.unwrap_or(steps_after_last_checkpoint);
        let possibly_diverged_steps = replay_digests
            [interval_start.min(replay_digests.len())..interval_end.min(replay_digests.len())]
            .iter()
            .map(|digest| digest.step);
        match (possibly_diverged_steps.clone().min(), possibly_diverged_steps.max()) {
            (Some(first), Some(last)) => Some(Divergence::Among { first, last }),
            (_, _) if replay_digests.len() == self.step_count => None,
            (_, _) => Some(Divergence::Ends { after: replay_digests.len(), of: self.step_count }),
        }
    }
}

/// The number of steps between checkpoints.
fn checkpoint_spacing(step_count: usize) -> usize {
    step_count.div_ceil(MAX_CHECKPOINTS).next_power_of_two()
}

/// The low 16 bits of a digest, which a checkpoint stores.
fn truncated_digest(step_digest: &StepDigest) -> u16 {
    step_digest.digest as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digests of a run whose steps are numbered from 1 and complete in order.
    fn sample_digests(step_count: u32) -> Vec<StepDigest> {
        (1..=step_count).map(|step| StepDigest { step, digest: step.wrapping_mul(0x9e37_79b1) }).collect()
    }

    /// The digests of a test run in which every digest from `step` onwards is altered.
    fn digests_altered_from(step_count: u32, step: u32) -> Vec<StepDigest> {
        let alter_digest = |step_digest: StepDigest| {
            if step_digest.step < step {
                step_digest
            } else {
                StepDigest { digest: !step_digest.digest, ..step_digest }
            }
        };
        sample_digests(step_count).into_iter().map(alter_digest).collect()
    }

    fn recorded_checkpoints(step_count: u32) -> DigestCheckpoints {
        decode(&encode(&sample_digests(step_count))).unwrap()
    }

    fn divergence_at_step(step: u32) -> Option<Divergence> {
        Some(Divergence::Among { first: step, last: step })
    }

    #[test]
    fn checkpoint_spacing_grows_only_beyond_65536_steps() {
        for (step_count, expected_spacing, checkpoint_count) in [
            (0, 1, 0),
            (1, 1, 1),
            (65_535, 1, 65_535),
            (65_536, 1, 65_536),
            (65_537, 2, 32_768),
            (131_073, 4, 32_768),
            (1_000_000, 16, 62_500),
        ] {
            let ladder = recorded_checkpoints(step_count);
            assert_eq!(
                (checkpoint_spacing(ladder.step_count), ladder.checkpoints.len()),
                (expected_spacing, checkpoint_count),
                "{step_count} steps"
            );
            assert_eq!(ladder.find_divergence(&sample_digests(step_count), true), None, "{step_count} steps");
            let first_unchecked_step = (expected_spacing > 1 && step_count % expected_spacing as u32 != 0)
                .then(|| ladder.step_count / expected_spacing * expected_spacing + 1);
            let first_step = |divergence| match divergence {
                Divergence::Among { first, .. } => first as usize,
                Divergence::Ends { after: replay_steps, .. } => replay_steps,
            };
            assert_eq!(
                ladder.find_divergence(&sample_digests(step_count), false).map(first_step),
                first_unchecked_step,
                "{step_count} steps"
            );
        }
    }

    #[test]
    fn replay_divergence_is_located_at_first_differing_step() {
        for step in [1, 2, 499, 500] {
            assert_eq!(
                recorded_checkpoints(500).find_divergence(&digests_altered_from(500, step), false),
                divergence_at_step(step)
            );
        }
        assert_eq!(
            recorded_checkpoints(65_536).find_divergence(&digests_altered_from(65_536, 65_536), false),
            divergence_at_step(65_536)
        );
    }

    #[test]
    fn divergence_reports_replay_step_number_when_steps_complete_out_of_order() {
        let mut replay_digests = digests_altered_from(9, 4);
        (replay_digests[3].step, replay_digests[4].step) = (5, 4);
        assert_eq!(recorded_checkpoints(9).find_divergence(&replay_digests, false), divergence_at_step(5));
    }

    #[test]
    fn divergence_in_long_run_is_located_between_two_checkpoints() {
        let ladder = recorded_checkpoints(200_001);
        let divergence_in_range = |first, last| Some(Divergence::Among { first, last });
        assert_eq!(
            ladder.find_divergence(&digests_altered_from(200_001, 1), false),
            divergence_in_range(1, 4)
        );
        assert_eq!(
            ladder.find_divergence(&digests_altered_from(200_001, 4), false),
            divergence_in_range(1, 4)
        );
        assert_eq!(
            ladder.find_divergence(&digests_altered_from(200_001, 100_002), false),
            divergence_in_range(100_001, 100_004)
        );
        assert_eq!(
            ladder.find_divergence(&digests_altered_from(200_001, 200_001), false),
            divergence_at_step(200_001),
            "behind the last rung"
        );
        assert_eq!(
            ladder.find_divergence(&sample_digests(100_002), false),
            divergence_in_range(100_001, 100_002),
            "it ends within an interval"
        );
        assert_eq!(
            ladder.find_divergence(&sample_digests(100_000), false),
            Some(Divergence::Ends { after: 100_000, of: 200_001 })
        );
    }

    #[test]
    fn limited_digests_are_compared_only_as_far_as_they_go() {
        let (limit, whole) = (LIMITED_STEPS as u32, 1_000_000);
        for (recorded, replayed) in [(limit, limit), (whole, limit), (limit, whole)] {
            let checkpoints = recorded_checkpoints(recorded);
            assert_eq!(checkpoints.find_divergence(&sample_digests(replayed), true), None);
            assert!(checkpoints.find_divergence(&digests_altered_from(replayed, limit), false).is_some());
        }
    }

    #[test]
    fn replay_with_different_step_count_is_reported_as_diverged() {
        assert_eq!(
            recorded_checkpoints(9).find_divergence(&sample_digests(7), false),
            Some(Divergence::Ends { after: 7, of: 9 })
        );
        assert_eq!(
            recorded_checkpoints(9).find_divergence(&[], false),
            Some(Divergence::Ends { after: 0, of: 9 })
        );
        assert_eq!(
            recorded_checkpoints(9).find_divergence(&sample_digests(12), false),
            divergence_at_step(10)
        );
        assert_eq!(
            recorded_checkpoints(0).find_divergence(&sample_digests(12), false),
            divergence_at_step(1)
        );
    }

    #[test]
    fn checkpoint_decoding_rejects_malformed_text() {
        let encode_with_counts = |step_count: u32, checkpoint_count: usize| {
            BASE64_STANDARD.encode([&step_count.to_le_bytes()[..], &vec![7; 2 * checkpoint_count]].concat())
        };
        assert_eq!(decode(&encode_with_counts(3, 3)).map(|ladder| ladder.checkpoints), Some(vec![0x0707; 3]));
        assert!(decode(&encode_with_counts(u32::MAX, 65_535)).is_some());
        for text in [
            "",
            "AAAA",
            "AAA",
            "====",
            "not base64",
            "AAAAAAA=\n",
            &encode_with_counts(3, 2),
            &encode_with_counts(3, 4),
            &encode_with_counts(0, 1),
            &encode_with_counts(u32::MAX, 1),
            &BASE64_STANDARD.encode([1, 0, 0, 0, 7]),
        ] {
            assert_eq!(decode(text), None, "{text}");
        }
    }
}
