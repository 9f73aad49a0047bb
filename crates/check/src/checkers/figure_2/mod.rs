//! The rules of figure 2 that no other checker watches, one in each file. They are judged from messages, timers and
//! writes. The manual's `properties.md` maps every rule of that figure to its check.
//!
//! A departure that can lose data, or keep a healthy cluster from having a stable leader, violates a protocol invariant.
//! Any other is a [`Departure`](crate::departures::Departure), which fails nothing.

pub(crate) mod early_election;
pub(crate) mod later_term;
pub(crate) mod matching_ack;
pub(crate) mod prev_log_index;
pub(crate) mod requested_vote;
pub(crate) mod restless_leader;
pub(crate) mod silent_leader;
pub(crate) mod stale_entries;
pub(crate) mod stubborn_candidate;
pub(crate) mod timer_resets;
pub(crate) mod up_to_date_vote;
