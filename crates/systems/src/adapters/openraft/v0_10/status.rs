//! Reads the status of openraft 0.10 from its metrics. A question would wake the core, and so hide a lost wake-up.

use super::Raft;
use super::convert::{to_sim_index, to_sim_members, to_sim_term};
use super::executor::Executor;
use super::io::NodeIo;
use super::openraft::async_runtime::watch::WatchReceiver;
use super::server::{NodeStatus, to_role};

pub(super) fn read(raft: &Raft, io: &NodeIo, _: &Executor) -> NodeStatus {
    let receiver = raft.metrics();
    let metrics = receiver.borrow_watched();
    if let Err(error) = &metrics.running_state {
        panic!("openraft has stopped: {error}");
    }
    NodeStatus {
        role: to_role(metrics.state),
        // The metrics show a vote only once every earlier write is durable.
        term: io.state.borrow().vote.map_or(0, |vote| to_sim_term(&vote.leader_id)),
        // They also lag while the core waits for a full channel, although the state machine goes on.
        commit_index: to_sim_index(metrics.local_committed.max(io.state.borrow().commit)),
        members: to_sim_members(metrics.membership_config.membership()),
    }
}
