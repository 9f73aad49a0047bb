//! `read_loop`: each node answers its own clients' reads, in batches, as etcd does (thesis §6.4).
//!
//! A node asks the leader for one ReadIndex at a time, and answers that batch once it has applied the index. Reads that
//! arrive meanwhile form the next batch.

use crate::whitewater::Server;
use crate::whitewater::habits::waiting::{RequestQueue, WaitingRequest, refuse};
use crate::whitewater::wire::Relayed;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_sim::effects::Effects;

/// etcd's `readIndexRetryTime`.
const RETRY_INTERVAL: Nanos = 500_000_000;

/// A batch of reads, as the token of the leader's ReadIndex.
#[derive(Clone, Copy, Debug)]
pub(in crate::whitewater) struct BatchToken {
    pub node: NodeId,
    pub id: u32,
}

impl BatchToken {
    /// The other tokens are commands of clients, and only a configuration has this bit.
    const MARK: u64 = 1 << 63;

    pub(in crate::whitewater) fn encode(self) -> u64 {
        Self::MARK | u64::from(self.node.0) << 32 | u64::from(self.id)
    }

    pub(in crate::whitewater) fn decode(token: u64) -> Option<Self> {
        (token & Self::MARK != 0).then_some(Self { node: NodeId((token >> 32) as u8), id: token as u32 })
    }
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    #[default]
    Idle,
    /// The ID is the step that closed the batch, so no reply to an earlier batch can have it, even across a restart.
    Asking {
        id: u32,
        retry_at: Nanos,
    },
    Confirmed(Index),
    /// The state machine has the entries, and shows them from this time on.
    Applying(Nanos),
}

#[derive(Debug, Default)]
pub(super) struct ReadLoop {
    phase: Phase,
    batch: RequestQueue,
    next_batch: RequestQueue,
    leader: Option<(NodeId, Term)>,
    /// The first of the entries that the state machine applies last, and when it does.
    latest_apply: (Index, Nanos),
}

impl ReadLoop {
    pub(super) fn insert(&mut self, read: WaitingRequest) {
        self.next_batch.insert(read);
    }

    pub(super) fn on_apply(&mut self, first_index: Index, applied_at: Nanos) {
        if applied_at > self.latest_apply.1 {
            self.latest_apply = (first_index, applied_at);
        }
    }

    pub(super) fn next_look(&self) -> Option<Nanos> {
        let time = match self.phase {
            Phase::Asking { retry_at: time, .. } | Phase::Applying(time) => Some(time),
            Phase::Idle | Phase::Confirmed(_) => None,
        };
        [time, self.batch.next_look(), self.next_batch.next_look()].into_iter().flatten().min()
    }

    /// Refuses the reads that have timed out, and the whole batch if there is a new leader.
    fn give_up(&mut self, leader: Option<(NodeId, Term)>, effects: &mut Effects<'_, Server>) {
        let now = effects.clock();
        let has_new_leader = std::mem::replace(&mut self.leader, leader) != leader && leader.is_some();
        let batch_limit = if has_new_leader { Nanos::MAX } else { now };
        for (queue, limit) in [(&mut self.batch, batch_limit), (&mut self.next_batch, now)] {
            while let Some(read) = queue.pop_until(limit, effects) {
                refuse(read.command, effects);
            }
        }
        if self.batch.next_look().is_none() {
            self.phase = Phase::Idle;
        }
    }

    /// Answers what is ready. Returns the ID of the batch if the leader must be asked now.
    fn advance(&mut self, last_applied: Index, effects: &mut Effects<'_, Server>) -> Option<u32> {
        let now = effects.clock();
        loop {
            self.phase = match self.phase {
                Phase::Idle if self.next_batch.next_look().is_some() => {
                    std::mem::swap(&mut self.batch, &mut self.next_batch);
                    Phase::Asking { id: effects.step(), retry_at: now }
                }
                Phase::Asking { id, retry_at } if retry_at <= now => {
                    self.phase = Phase::Asking { id, retry_at: now + RETRY_INTERVAL };
                    return Some(id);
                }
                Phase::Confirmed(index) if index <= last_applied => {
                    let (first_index, applied_at) = self.latest_apply;
                    Phase::Applying(if index < first_index { now } else { applied_at })
                }
                Phase::Applying(time) if time <= now => {
                    while let Some(read) = self.batch.pop(effects) {
                        effects.answer(read.command);
                    }
                    Phase::Idle
                }
                Phase::Idle | Phase::Asking { .. } | Phase::Confirmed(_) | Phase::Applying(_) => return None,
            };
        }
    }
}

impl Server {
    pub(super) fn run_read_loop(&mut self, effects: &mut Effects<'_, Self>) {
        let leader = self.node.leader_hint().map(|leader| (NodeId(leader.0), self.node.current_term()));
        // A leader with a lease, or without peers, confirms its own batch at once.
        loop {
            let last_applied = self.node.last_applied();
            let Some(read_loop) = &mut self.forwarding().read_loop else { return };
            read_loop.give_up(leader, effects);
            let Some((id, (leader, _))) = read_loop.advance(last_applied, effects).zip(leader) else {
                return;
            };
            if leader.0 == self.node.state().id.0 {
                self.request_read_index(leader, id, effects);
            } else {
                self.relay(leader, Relayed::ReadIndex { id }, effects);
            }
        }
    }

    /// Passes on the indexes that the node has confirmed.
    #[cold]
    pub(in crate::whitewater) fn report_read_indexes(&mut self, effects: &mut Effects<'_, Self>) {
        while let Some((BatchToken { node, id }, index)) = self.driver_state.read_indexes.pop() {
            if node.0 == self.node.state().id.0 {
                self.confirm_reads(id, index);
            } else {
                self.announce_commit(node, effects);
                self.relay(node, Relayed::ReadIndexReply { id, index }, effects);
            }
        }
    }

    pub(super) fn confirm_reads(&mut self, id: u32, index: Index) {
        if let Some(read_loop) = &mut self.forwarding().read_loop
            && matches!(read_loop.phase, Phase::Asking { id: asked, .. } if asked == id)
        {
            read_loop.phase = Phase::Confirmed(index);
        }
    }
}
