//! The ways in which production systems run the election timer.

use crate::whitewater::Server;
use crate::whitewater::habits::PEER_POLL_TIMER;
use crate::whitewater::habits::options::{HabitOptions, MIN_HEARTBEATS};
use whitewater_check::types::{Nanos, Term};
use whitewater_raft::effects::Reason;
use whitewater_raft::types::Role;
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::StartState;

#[derive(Debug)]
pub(super) struct ElectionTimer {
    style: Style,
    min_timeout: Nanos,
    /// The node's term and role after its latest step.
    standing: (Term, Role),
    advance: Option<Advance>,
}

/// `tick_advance`: once a node has reached its peers after a start, it skips all but two ticks of the min timeout.
#[derive(Clone, Copy, Debug)]
struct Advance {
    started_at: Nanos,
    skipped_time: Nanos,
}

/// How often, and for how long, etcd's `adjustTicks` looks for peers.
const PEER_POLL_INTERVAL: Nanos = 50_000_000;
const PEER_POLL_LIMIT: Nanos = 5_000_000_000;

#[derive(Debug)]
enum Style {
    /// As in the paper: each reset draws a new timeout.
    Paper,
    /// `tick_timer`: the node counts ticks, and draws their number only when its term or role changes.
    Ticks(Ticks),
    /// `polled_timer`: messages do not restart the timer. When it fires, a follower starts an election if its last
    /// contact is a min timeout old.
    Polled { last_contact: Option<Nanos> },
}

#[derive(Debug)]
struct Ticks {
    random_key: u64,
    length: Nanos,
    /// How many different timeouts there are.
    choices: u64,
    /// How many timeouts the node has drawn in this term, and how many ticks the latest exceeds the min.
    draw_count: u64,
    extra_ticks: u64,
    /// Whether the timer has fired since the node last heard from a leader.
    has_fired: bool,
}

impl Ticks {
    fn draw(&mut self, term: Term) {
        self.draw_count += 1;
        self.extra_ticks =
            uniform_between(mix(mix(self.random_key, term), self.draw_count), 0, self.choices - 1);
    }

    /// The time until the last tick. Part of the first has passed already.
    fn timeout(&self, min_timeout: Nanos, now: Nanos) -> Nanos {
        let passed = (now % self.length + self.random_key % self.length) % self.length;
        // Real ticks can end before the min timeout, but the voters then mostly still ignore the candidate.
        min_timeout + (self.extra_ticks * self.length).saturating_sub(passed)
    }
}

impl ElectionTimer {
    pub(super) fn new(
        options: &HabitOptions,
        start_state: &StartState<'_>,
        effects: &mut Effects<'_, Server>,
    ) -> Self {
        let ((min_timeout, max_timeout), term) = (start_state.election_timeout, start_state.hard_state.term);
        let style = if options.tick_timer {
            // With so few ticks, the timeouts would differ too little to end a split vote.
            let has_few_ticks = max_timeout - min_timeout < MIN_HEARTBEATS * start_state.heartbeat;
            let length = if has_few_ticks { 1 } else { start_state.heartbeat.max(1) };
            let choices = ((max_timeout - min_timeout) / length).max(1);
            let mut ticks = Ticks {
                random_key: start_state.luck,
                length,
                choices,
                draw_count: 0,
                extra_ticks: 0,
                has_fired: false,
            };
            ticks.draw(term);
            Style::Ticks(ticks)
        } else if options.polled_timer {
            Style::Polled { last_contact: None }
        } else {
            Style::Paper
        };
        let advance = options.tick_advance.then(|| {
            effects.set_timer(PEER_POLL_TIMER, PEER_POLL_INTERVAL);
            Advance {
                started_at: effects.clock(),
                skipped_time: min_timeout.saturating_sub(2 * start_state.heartbeat),
            }
        });
        Self { style, min_timeout, standing: (term, Role::Follower), advance }
    }

    /// Shortens the first timeout if the node has reached its peers, and otherwise looks again later.
    pub(super) fn advance_if(&mut self, has_peers: bool, effects: &mut Effects<'_, Server>) {
        let (Some(Advance { started_at, skipped_time }), Style::Ticks(ticks)) = (self.advance, &self.style)
        else {
            return;
        };
        let uptime = effects.clock() - started_at;
        if has_peers {
            let timeout = ticks.timeout(self.min_timeout, started_at);
            effects.choose_election_timeout(timeout.saturating_sub(skipped_time + uptime));
            effects.set_election_timer();
        } else if uptime < PEER_POLL_LIMIT {
            effects.set_timer(PEER_POLL_TIMER, PEER_POLL_INTERVAL);
        }
    }

    /// Handles the node's request to restart the timer.
    pub(super) fn set(&mut self, reason: Reason, effects: &mut Effects<'_, Server>) {
        // Only the first timeout is advanced: a leader's next heartbeat would undo any other advance.
        self.advance.take_if(|_| reason != Reason::Started);
        match (&mut self.style, reason) {
            (Style::Polled { last_contact }, Reason::HeardLeader | Reason::GrantedVote) => {
                *last_contact = Some(effects.clock());
                return;
            }
            (Style::Polled { last_contact }, Reason::SteppedDown) => *last_contact = Some(effects.clock()),
            // Giving up a pre-vote is a change of role in etcd.
            (Style::Ticks(ticks), Reason::HeardLeader) if ticks.has_fired => {
                ticks.has_fired = false;
                ticks.draw(self.standing.0);
            }
            (Style::Paper | Style::Ticks(_) | Style::Polled { .. }, _) => {}
        }
        self.restart(effects);
    }

    /// Handles the timer's expiry. Returns true if the node has timed out.
    pub(super) fn expire(&mut self, role: Role, effects: &mut Effects<'_, Server>) -> bool {
        match &mut self.style {
            Style::Paper => true,
            Style::Ticks(ticks) => {
                ticks.has_fired = true;
                true
            }
            Style::Polled { last_contact } => {
                let is_in_contact =
                    last_contact.is_some_and(|time| effects.clock() - time < self.min_timeout);
                self.restart_after_step(role, effects);
                role != Role::Follower || !is_in_contact
            }
        }
    }

    /// Restarts the timer of a node that has one. It runs from the end of the step, after any blocking fsync.
    pub(super) fn restart_after_step(&self, role: Role, effects: &mut Effects<'_, Server>) {
        if role != Role::Leader {
            self.restart(effects);
        }
    }

    pub(super) fn finish_step(&mut self, (term, role): (Term, Role), effects: &mut Effects<'_, Server>) {
        let (old_term, old_role) = std::mem::replace(&mut self.standing, (term, role));
        match &mut self.style {
            // Even a candidate that is denied the vote restarts the timer, through its higher term.
            Style::Ticks(ticks) if (term, role) != (old_term, old_role) => {
                self.advance = None;
                if term != old_term {
                    ticks.draw_count = 0;
                }
                ticks.has_fired = false;
                ticks.draw(term);
                self.restart_after_step(role, effects);
            }
            Style::Polled { .. } if role != old_role => self.restart_after_step(role, effects),
            Style::Paper | Style::Ticks(_) | Style::Polled { .. } => {}
        }
    }

    fn restart(&self, effects: &mut Effects<'_, Server>) {
        if let Style::Ticks(ticks) = &self.style {
            effects.choose_election_timeout(ticks.timeout(self.min_timeout, effects.clock()));
        }
        effects.set_election_timer();
    }
}
