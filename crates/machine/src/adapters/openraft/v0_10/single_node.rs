//! The least that openraft needs to commit blank entries: one initialised node, which wins term 1.

use super::no_network::NoNetwork;
use super::spec::OpenraftSpec;
use super::types;
use crate::client::machine::BoxError;
use futures_util::{Stream, StreamExt};
use openraft_0_10::entry::RaftEntry;
use openraft_0_10::storage::{
    ApplyResponder, EntryResponder, IOFlushed, LogState, RaftLogStorage, RaftStateMachine,
};
use openraft_0_10::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft_0_10::vote::{RaftLeaderId, RaftTerm};
use openraft_0_10::{
    Config, LogId, OptionalSend, Raft, RaftLogReader, RaftSnapshotBuilder, RaftTypeConfig, ServerState,
    SnapshotPolicy,
};
use std::io;
use std::ops::{Bound, RangeBounds};
use tokio::sync::mpsc::UnboundedSender;

/// The node sends the responder of each write to `responders`. It has no ticks, files or sockets.
pub(super) async fn start<S: OpenraftSpec>(
    responders: UnboundedSender<ApplyResponder<S::Config>>,
) -> Result<Raft<S::Config, Node<S::Config>>, BoxError> {
    let first_entry = types::membership_entry::<S>(types::log_id::<S>(0, 0), &[1]);
    let membership = types::membership_in::<S>(&first_entry).ok_or("`membership_entry` has no membership")?;
    let node = Node::<S::Config> { id: S::node_id(1), membership, responders };
    let config = Config { enable_tick: false, snapshot_policy: SnapshotPolicy::Never, ..Config::default() };
    let raft = Raft::new(S::node_id(1), config.into(), NoNetwork, node.clone(), node).await?;
    raft.trigger().elect(false).await?;
    raft.wait(None).state(ServerState::Leader, "the only voter leads").await?;
    Ok(raft)
}

/// The log and the state machine. It stores no entries, because all that follow the membership are blank.
#[derive(Clone)]
pub(super) struct Node<C: RaftTypeConfig> {
    id: C::NodeId,
    membership: StoredMembershipOf<C>,
    responders: UnboundedSender<ApplyResponder<C>>,
}

impl<C: RaftTypeConfig> Node<C> {
    fn log_id(&self, index: u64) -> LogIdOf<C> {
        let term = if index == 0 { C::Term::default() } else { C::Term::default().next() };
        LogId::new(C::LeaderId::new(term, self.id.clone()).to_committed(), index)
    }
}

impl<C: RaftTypeConfig> RaftLogReader<C> for Node<C> {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, range: R) -> io::Result<Vec<C::Entry>> {
        let indexes = match (range.start_bound(), range.end_bound()) {
            (Bound::Included(&first), Bound::Excluded(&end)) => first..end,
            (Bound::Included(&first), Bound::Included(&last)) => first..last + 1,
            _ => return unsupported(),
        };
        Ok(indexes.map(|index| C::Entry::new_blank(self.log_id(index))).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<C::Vote>> {
        Ok(None)
    }
}

impl<C: RaftTypeConfig> RaftLogStorage<C> for Node<C> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        Ok(LogState { last_purged_log_id: None, last_log_id: Some(self.log_id(0)) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, _: &C::Vote) -> io::Result<()> {
        Ok(())
    }

    async fn append<I>(&mut self, _: I, callback: IOFlushed<C>) -> io::Result<()> {
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, _: Option<LogIdOf<C>>) -> io::Result<()> {
        unsupported()
    }

    async fn purge(&mut self, _: LogIdOf<C>) -> io::Result<()> {
        unsupported()
    }
}

impl<C: RaftTypeConfig> RaftStateMachine<C> for Node<C> {
    type SnapshotData = ();
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        Ok((Some(self.log_id(0)), self.membership.clone()))
    }

    async fn apply<E>(&mut self, mut entries: E) -> io::Result<()>
    where
        E: Stream<Item = io::Result<EntryResponder<C>>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            if let (_, Some(responder)) = item? {
                self.responders.send(responder).map_err(|_| io::ErrorKind::BrokenPipe)?;
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<C>, (): ()) -> io::Result<()> {
        unsupported()
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<C, ()>>> {
        Ok(None)
    }
}

impl<C: RaftTypeConfig> RaftSnapshotBuilder<C> for Node<C> {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<C, ()>> {
        unsupported()
    }
}

fn unsupported<T>() -> io::Result<T> {
    Err(io::ErrorKind::Unsupported.into())
}
