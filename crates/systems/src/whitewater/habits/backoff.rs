//! `replication_backoff`: a leader calls a follower less and less often while its connections are refused.
//!
//! hashicorp/raft has two loops for each follower, one for entries and one for heartbeats, and each backs off by itself.

use crate::whitewater::Server;
use whitewater_check::types::{Command, Nanos, NodeId, Term};
use whitewater_raft::message::{Body, Extension, Message};
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::StartState;

/// `failureWait` and `maxFailureScale`: the wait doubles from the third failure to the twelfth.
const FIRST_WAIT: Nanos = 10_000_000;
const MAX_COUNTED_FAILURES: u32 = 12;

#[derive(Clone, Copy, Debug, Default)]
struct Loop {
    failures: u32,
    next_call: Nanos,
}

impl Loop {
    /// Returns true if the loop calls now. `pause` is what it waits between any two calls.
    fn calls(&mut self, now: Nanos, is_refused: bool, (first_wait, pause): (Nanos, Nanos)) -> bool {
        if now < self.next_call {
            return false;
        }
        if is_refused {
            // The loop has its own timer, so the time until the node's next message does not add to its waits.
            let called_at = if self.failures == 0 { now } else { self.next_call };
            self.failures = MAX_COUNTED_FAILURES.min(self.failures + 1);
            self.next_call = called_at + (first_wait << self.failures.saturating_sub(2)) + pause;
        } else {
            self.failures = 0;
        }
        true
    }
}

#[derive(Debug)]
pub(in crate::whitewater) struct Backoff {
    /// For each follower: the term of its loops, that for entries, and that for heartbeats.
    loops: Vec<(Term, Loop, Loop)>,
    min_timeout: Nanos,
    heartbeat: Nanos,
    random_key: u64,
}

impl Backoff {
    pub(super) fn new(start_state: &StartState<'_>) -> Self {
        Self {
            loops: vec![Default::default(); start_state.voters.into()],
            min_timeout: start_state.election_timeout.0,
            heartbeat: start_state.heartbeat,
            random_key: start_state.luck,
        }
    }

    /// What the node sends in place of `message`, if anything.
    pub(in crate::whitewater) fn filter<'a>(
        &mut self,
        to: NodeId,
        message: Message<'a, Command>,
        effects: &Effects<'_, Server>,
    ) -> Option<Message<'a, Command>> {
        let is_heartbeat = matches!(message.body, Body::Extension(Extension::Heartbeat { .. }));
        let is_replication = matches!(
            message.body,
            Body::AppendEntries { .. } | Body::InstallSnapshot(_) | Body::Extension(Extension::Piece { .. })
        );
        let Some(loops) = self.loops.get_mut(to.slot()).filter(|_| is_heartbeat || is_replication) else {
            return Some(message);
        };
        if loops.0 != message.term {
            *loops = (message.term, Loop::default(), Loop::default());
        }
        let (now, is_refused) = (effects.clock(), effects.is_connection_refused(to));
        // Consul allows no election timeout below a second. A scenario that has one gets waits in proportion.
        let first_wait = FIRST_WAIT.min(self.min_timeout / 100);
        let waits = |pause| (first_wait, uniform_between(mix(self.random_key, now), pause, 2 * pause));
        let replicates = loops.1.calls(now, is_refused, waits(self.heartbeat / 2));
        let sends_heartbeat = loops.2.calls(now, is_refused, waits(self.min_timeout / 10));
        if replicates || is_heartbeat && sends_heartbeat {
            return Some(message);
        }
        // Rounds count from 1, so this one confirms no read.
        sends_heartbeat
            .then_some(Message { body: Body::Extension(Extension::Heartbeat { round: 0 }), ..message })
    }
}
