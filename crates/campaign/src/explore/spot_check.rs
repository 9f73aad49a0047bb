//! Uses random schedules to test a finished search, and to identify the behaviour of a system.

use crate::explore::worker::Search;
use whitewater_check::exemptions::Exemptions;
use whitewater_sim::explore::{Explorer, fingerprint};
use whitewater_sim::replica::Unsupported;

/// The number of random schedules.
const SAMPLES: u64 = 400;

/// A digest of the system's behaviour on random schedules. Errors are left for the search to
/// report.
pub(super) fn behaviour_digest(search: &Search) -> u64 {
    let digest = |explorer: &mut dyn Explorer| {
        let initial = explorer.fingerprint();
        let samples = (0..SAMPLES).map_while(|seed| explorer.sample(seed).ok());
        samples.fold(initial, |digest, sample| fingerprint(&(digest, sample.digest)))
    };
    search.with_explorer(&Exemptions::default(), digest).unwrap_or_default()
}

/// Cross-checks a search that found no violation against random schedules. Returns true if one of
/// them elects a leader. These schedules ignore the depth limit.
///
/// # Errors
///
/// If a random schedule contradicts the search.
pub(super) fn cross_check(search: &Search, exemptions: &Exemptions) -> Result<bool, Unsupported> {
    search.with_explorer(exemptions, |explorer| {
        let is_covered = |length: usize| search.most.is_none_or(|max_depth| length <= max_depth);
        let mut elects_leader = false;
        for seed in 0..SAMPLES {
            let sample = match explorer.sample(seed) {
                Ok(sample) => sample,
                Err(_) if explorer.program_failure().is_some_and(|(.., length)| !is_covered(length)) => break,
                Err(error) => return Err(error),
            };
            if sample.violated_after.is_some_and(is_covered) {
                return Err(Unsupported(format!(
                    "a random schedule within the bounds violates a safety property, and the search missed \
                     it: the fingerprints of {} omit some state, or it does not treat nodes symmetrically",
                    search.plan.system.name
                )));
            }
            elects_leader |= sample.reached.elections > 0;
        }
        Ok(elects_leader)
    })?
}
