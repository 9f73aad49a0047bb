//! Runs random schedules to cross-check a finished exhaustive search, and to compute a digest of a
//! system's behaviour.

use crate::explore::worker::Search;
use whitewater_check::exemptions::Exemptions;
use whitewater_sim::explore::{Explorer, fingerprint};
use whitewater_sim::replica::Unsupported;

const RANDOM_SCHEDULE_COUNT: u64 = 400;

/// Returns a digest of the system's behaviour on a fixed set of random schedules. Errors are ignored
/// here, because the search itself will hit and report them.
pub(super) fn behaviour_digest(search: &Search) -> u64 {
    let compute_digest = |explorer: &mut dyn Explorer| {
        let initial_fingerprint = explorer.fingerprint();
        let samples = (0..RANDOM_SCHEDULE_COUNT).map_while(|seed| explorer.sample(seed).ok());
        samples.fold(initial_fingerprint, |digest, sample| fingerprint(&(digest, sample.digest)))
    };
    search.with_explorer(&Exemptions::default(), compute_digest).unwrap_or_default()
}

/// Runs random schedules to cross-check a search that found no violation. Returns true if any random
/// schedule elects a leader. Random schedules may be longer than the search's depth limit.
///
/// # Errors
///
/// Returns an error if a random schedule within the depth limit violates a safety property, which
/// means that the search missed a state.
pub(super) fn cross_check_with_random_schedules(
    search: &Search,
    exemptions: &Exemptions,
) -> Result<bool, Unsupported> {
    search.with_explorer(exemptions, |explorer| {
        let is_within_depth_limit =
            |schedule_len: usize| search.most.is_none_or(|max_depth| schedule_len <= max_depth);
        let mut elects_leader = false;
        for seed in 0..RANDOM_SCHEDULE_COUNT {
            let sample = match explorer.sample(seed) {
                Ok(sample) => sample,
                Err(_)
                    if explorer
                        .program_failure()
                        .is_some_and(|(.., schedule_len)| !is_within_depth_limit(schedule_len)) =>
                {
                    break;
                }
                Err(error) => return Err(error),
            };
            if sample.violated_after.is_some_and(is_within_depth_limit) {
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
