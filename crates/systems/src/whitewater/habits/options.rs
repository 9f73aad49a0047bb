//! The scenario options that select habits.

use crate::whitewater::wire::Relayed;
use whitewater_check::types::Nanos;
use whitewater_raft::features::Habits;
use whitewater_scenario::draws::mix;
use whitewater_sim::Transport;
use whitewater_sim::replica::{StartState, Unsupported};

/// The names of the options. `docs/reference/deployments.md` describes them, with their sources.
pub(in crate::whitewater) const HABIT_NAMES: [&str; 22] = [
    "pipeline",
    "group_commit",
    "blocking_sync",
    "sync_before_send",
    "fsyncs_per_write",
    "backend_commit_ms",
    "tick_timer",
    "polled_timer",
    "sticky_leader",
    "leader_lease",
    "periodic_quorum_check",
    "forward",
    "fail_fast",
    "leader_poll_ms",
    "transfer_on_stop",
    "tick_advance",
    "read_loop",
    "scaled_request_timeout",
    "replication_backoff",
    "tcp_streams",
    "tcp_pool",
    "campaign_when_behind",
];

/// Neither product can be configured with fewer heartbeats per election timeout or lease. A scenario that has fewer gets
/// timeouts that are not rounded to ticks, and a longer lease, so that its leaders last.
pub(super) const MIN_HEARTBEATS: Nanos = 5;

const SECOND: Nanos = 1_000_000_000;

/// etcd sends a link heartbeat three times per `ConnReadTimeout`. In 3.5 that timeout itself has no effect, because its
/// `Dial` yields to a `DialContext`. Only TCP's keepalive ends a silent stream: nine probes after 30 s, which
/// are 15 s apart since Go 1.23. `PeerDialTimeout` is a second more than the default election timeout.
const ETCD_STREAMS: Transport = Transport {
    timeout: 165 * SECOND,
    dial_timeout: 2 * SECOND,
    keepalive: Some(5 * SECOND / 3),
    has_pool: false,
    uses_second_connection: |_| false,
};

/// Consul gives each call of Raft ten seconds, and forwards requests over a connection of its own.
const CONSUL_POOL: Transport = Transport {
    timeout: 10 * SECOND,
    dial_timeout: 10 * SECOND,
    keepalive: None,
    has_pool: true,
    uses_second_connection: Relayed::is_forwarding,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::whitewater) struct HabitOptions {
    pipeline: bool,
    group_commit: bool,
    pub(super) blocking_sync: bool,
    sync_before_send: bool,
    pub(super) fsyncs_per_write: u64,
    /// 0 if the state machine does not write to the disk.
    pub(super) backend_commit_interval: Nanos,
    pub(super) tick_timer: bool,
    pub(super) polled_timer: bool,
    sticky_leader: bool,
    /// In percent of the min election timeout; 0 stands for the max election timeout.
    leader_lease: u64,
    periodic_quorum_check: bool,
    pub(super) forward: bool,
    pub(super) fail_fast: bool,
    pub(super) leader_poll_interval: Nanos,
    transfer_on_stop: bool,
    pub(super) tick_advance: bool,
    pub(super) read_loop: bool,
    scaled_request_timeout: bool,
    pub(super) replication_backoff: bool,
    tcp_streams: bool,
    tcp_pool: bool,
    campaign_when_behind: bool,
}

impl Default for HabitOptions {
    fn default() -> Self {
        Self {
            pipeline: false,
            group_commit: false,
            blocking_sync: false,
            sync_before_send: false,
            fsyncs_per_write: 1,
            backend_commit_interval: 0,
            tick_timer: false,
            polled_timer: false,
            sticky_leader: false,
            leader_lease: 0,
            periodic_quorum_check: false,
            forward: false,
            fail_fast: false,
            leader_poll_interval: 0,
            transfer_on_stop: true,
            tick_advance: false,
            read_loop: false,
            scaled_request_timeout: false,
            replication_backoff: false,
            tcp_streams: false,
            tcp_pool: false,
            campaign_when_behind: false,
        }
    }
}

impl HabitOptions {
    /// Sets one of [`HABIT_NAMES`].
    pub(in crate::whitewater) fn set(&mut self, name: &str, value: u64) -> Result<(), Unsupported> {
        let within = |min: u64, max: u64| {
            let separator = if max == 1 { "or" } else { "to" };
            let error = || Unsupported(format!("{name} is {value}; it must be {min} {separator} {max}"));
            (min..=max).contains(&value).then_some(value).ok_or_else(error)
        };
        let flag = || within(0, 1).map(|value| value == 1);
        match name {
            "pipeline" => self.pipeline = flag()?,
            "group_commit" => self.group_commit = flag()?,
            "blocking_sync" => self.blocking_sync = flag()?,
            "sync_before_send" => self.sync_before_send = flag()?,
            "fsyncs_per_write" => self.fsyncs_per_write = within(1, 10)?,
            "backend_commit_ms" => self.backend_commit_interval = within(0, 60_000)? * 1_000_000,
            "tick_timer" => self.tick_timer = flag()?,
            "polled_timer" => self.polled_timer = flag()?,
            "sticky_leader" => self.sticky_leader = flag()?,
            "leader_lease" => self.leader_lease = within(0, 1_000)?,
            "periodic_quorum_check" => self.periodic_quorum_check = flag()?,
            "forward" => self.forward = flag()?,
            "fail_fast" => self.fail_fast = flag()?,
            "leader_poll_ms" => self.leader_poll_interval = within(0, 60_000)? * 1_000_000,
            "transfer_on_stop" => self.transfer_on_stop = flag()?,
            "tick_advance" => self.tick_advance = flag()?,
            "read_loop" => self.read_loop = flag()?,
            "scaled_request_timeout" => self.scaled_request_timeout = flag()?,
            "replication_backoff" => self.replication_backoff = flag()?,
            "tcp_streams" => self.tcp_streams = flag()?,
            "tcp_pool" => self.tcp_pool = flag()?,
            "campaign_when_behind" => self.campaign_when_behind = flag()?,
            _ => unreachable!("{name} is not a habit"),
        }
        Ok(())
    }

    /// Turns off the habits that need one which is off, and refuses those that exclude each other.
    pub(in crate::whitewater) fn reconcile(&mut self, check_quorum: bool) -> Result<(), Unsupported> {
        if self.tick_timer && self.polled_timer {
            return Err(Unsupported(
                "tick_timer and polled_timer exclude each other; turn one off".to_owned(),
            ));
        }
        if self.tcp_streams && self.tcp_pool {
            return Err(Unsupported("tcp_streams and tcp_pool exclude each other; turn one off".to_owned()));
        }
        self.tick_advance &= self.tick_timer;
        self.read_loop &= self.forward;
        self.scaled_request_timeout &= self.forward;
        self.group_commit |= self.blocking_sync;
        if !check_quorum {
            (self.sticky_leader, self.leader_lease, self.periodic_quorum_check) = (false, 0, false);
        }
        if !self.forward {
            (self.fail_fast, self.leader_poll_interval, self.backend_commit_interval) = (false, 0, 0);
        }
        Ok(())
    }

    /// The value in force of each option that [`Self::reconcile`] can change, or that the simulator asks for.
    pub(in crate::whitewater) fn effective_value(&self, name: &str) -> Option<u64> {
        match name {
            "group_commit" => Some(self.group_commit.into()),
            "sticky_leader" => Some(self.sticky_leader.into()),
            "leader_lease" => Some(self.leader_lease),
            "periodic_quorum_check" => Some(self.periodic_quorum_check.into()),
            "fail_fast" => Some(self.fail_fast.into()),
            "backend_commit_ms" => Some(self.backend_commit_interval / 1_000_000),
            "leader_poll_ms" => Some(self.leader_poll_interval / 1_000_000),
            "transfer_on_stop" => Some(self.transfer_on_stop.into()),
            "tick_advance" => Some(self.tick_advance.into()),
            "read_loop" => Some(self.read_loop.into()),
            "scaled_request_timeout" => Some(self.scaled_request_timeout.into()),
            _ => None,
        }
    }

    /// Returns true if the driver needs state and timers of its own.
    pub(in crate::whitewater) fn concern_the_driver(&self) -> bool {
        self.blocking_sync
            || self.fsyncs_per_write > 1
            || self.tick_timer
            || self.polled_timer
            || self.forward
            || self.replication_backoff
            || self.transport().is_some()
    }

    pub(super) fn transport(&self) -> Option<Transport> {
        self.tcp_streams.then_some(ETCD_STREAMS).or(self.tcp_pool.then_some(CONSUL_POOL))
    }

    /// When a node gives up on a request: etcd's `ReqTimeout`, or else Consul's `rpc_hold_timeout`.
    pub(super) fn request_timeout(&self, start_state: &StartState<'_>) -> Nanos {
        if self.scaled_request_timeout { 5 * SECOND + 2 * start_state.election_timeout.0 } else { 7 * SECOND }
    }

    /// The habits of the node itself.
    pub(in crate::whitewater) fn of_node(&self, start_state: &StartState<'_>) -> Habits {
        let mut habits = Habits::default();
        habits.pipelines = self.pipeline;
        habits.group_commit = self.group_commit;
        habits.syncs_before_sending = self.sync_before_send;
        habits.campaigns_when_behind = self.campaign_when_behind;
        habits.sticky_leader = self.sticky_leader;
        if self.leader_lease > 0 || self.periodic_quorum_check {
            habits.quorum_timeout = Some(self.quorum_timeout(start_state));
        }
        habits.quorum_check_phase = self.periodic_quorum_check.then(|| mix(start_state.luck, u64::MAX) >> 1);
        habits
    }

    fn quorum_timeout(&self, start_state: &StartState<'_>) -> Nanos {
        let (min, max) = start_state.election_timeout;
        if self.leader_lease == 0 {
            return max;
        }
        (min * self.leader_lease / 100).max(max.min(MIN_HEARTBEATS * start_state.heartbeat))
    }

    /// With CheckQuorum, for how long a leader may go without replies.
    pub(in crate::whitewater) fn max_silence(&self, start_state: &StartState<'_>) -> Nanos {
        self.quorum_timeout(start_state) * if self.periodic_quorum_check { 2 } else { 1 }
    }
}
