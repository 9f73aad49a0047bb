//! The cluster that the simulated one has replaced in a forced recovery, and whose leader has returned.
//!
//! The checks follow a single cluster, so the old one runs outside the simulated network, and passes on no entries.

use std::time::Duration;
use whitewater_check::types::{Command, Index};
use whitewater_raft::service::{
    BoxError, Builder, Envelope, Error, MemoryStorage, NodeId, Output, Raft, StateMachine, Storage,
};

struct NoState;

impl StateMachine for NoState {
    type Command = Command;
    type Output = ();

    fn apply(&mut self, _: Index, _: &Command) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(&mut self, _: &[u8]) -> Result<(), BoxError> {
        Ok(())
    }
}

/// The AppendEntries that the old leader keeps sending to one node, which it still has as a member.
#[derive(Debug)]
pub(super) struct OldLeader(Envelope<Command>);

impl OldLeader {
    pub(super) fn of(node: NodeId) -> Result<Self, Error> {
        // The old leader has the ID of one of the node's present peers.
        let id = NodeId(u8::from(node.0 == 0));
        let mut leader = Builder::member(id, 1).start(Duration::ZERO, MemoryStorage::default(), NoState)?;
        let now = Duration::from_secs(60);
        leader.bootstrap(now, [id])?;
        while leader.poll()?.is_some() {}
        leader.change_members(now, [id], [node])?;
        leader.tick(leader.deadline())?;
        loop {
            if let Output::Send(envelope) = leader.poll()?.expect("a leader sends to a new learner") {
                return Ok(Self(envelope));
            }
        }
    }

    /// Delivers the message, and asserts that the node refuses it and keeps running.
    pub(super) fn contact(
        &self,
        node: &mut Raft<impl StateMachine<Command = Command>, impl Storage<Command>>,
        now: Duration,
    ) {
        let error = node.receive(now, self.0.clone()).expect_err("accepted a message of the old cluster");
        assert!(matches!(error, Error::WrongCluster { .. }), "{error}");
    }
}
