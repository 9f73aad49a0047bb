//! Splits a snapshot into chunks and assembles it again, which openraft 0.10 leaves to the application.

use super::convert::to_sim_index;
use super::io::NodeIo;
use super::openraft::type_config::alias::SnapshotMetaOf;
use super::snapshot::CHUNK_LEN;
use super::wire::Response;
use super::{Raft, Snapshot, Types, Vote};
use whitewater_check::types::NodeId;

#[derive(Clone, Debug)]
pub struct ChunkRequest {
    pub(super) vote: Vote,
    pub(super) meta: SnapshotMetaOf<Types>,
    pub(super) offset: u64,
    data: Vec<u8>,
    done: bool,
}

/// The follower lacks an earlier chunk.
#[derive(Clone, Copy, Debug)]
pub struct ChunkRefusal;

/// The chunks of a snapshot that have arrived, without a gap.
#[derive(Clone, Debug)]
pub(super) struct PartialFile {
    meta: SnapshotMetaOf<Types>,
    data: Vec<u8>,
}

pub(super) fn split(vote: Vote, Snapshot { meta, snapshot: file }: Snapshot) -> Vec<ChunkRequest> {
    let to_request = |(number, data): (usize, &[u8])| {
        let offset = number * CHUNK_LEN;
        let done = offset + data.len() == file.len();
        ChunkRequest { vote, meta: meta.clone(), offset: offset as u64, data: data.into(), done }
    };
    file.chunks(CHUNK_LEN).enumerate().map(to_request).collect()
}

/// Returns `None` if openraft has stopped.
pub(super) async fn receive(
    raft: &Raft,
    io: &NodeIo,
    from: NodeId,
    chunk: &ChunkRequest,
) -> Option<Response> {
    let Some(file) = add_chunk(&mut io.version.partial_files.borrow_mut()[from.slot()], chunk) else {
        return Some(Response::InstallSnapshot { result: Err(ChunkRefusal), accepted: None });
    };
    if !chunk.done {
        // The sender ignores this vote. openraft judges the leader only once the snapshot is complete.
        let vote = io.state.borrow().vote.unwrap_or(Vote::new(0, 0));
        return Some(Response::InstallSnapshot { result: Ok(vote), accepted: None });
    }
    io.prepare_installation();
    let snapshot = Snapshot { meta: chunk.meta.clone(), snapshot: file };
    // A core that waits for a batch of writes takes the snapshot in a later step.
    io.state.borrow_mut().queued_snapshot_count += 1;
    let vote = raft.install_full_snapshot(chunk.vote, snapshot).await.ok()?.vote;
    io.state.borrow_mut().queued_snapshot_count -= 1;
    let accepted = (vote == chunk.vote).then(|| to_sim_index(chunk.meta.last_log_id));
    Some(Response::InstallSnapshot { result: Ok(vote), accepted })
}

/// Returns the file so far, or `None` if the chunk does not continue it.
fn add_chunk(file: &mut Option<PartialFile>, chunk: &ChunkRequest) -> Option<Vec<u8>> {
    let offset = chunk.offset as usize;
    let is_same_snapshot = file.as_ref().is_some_and(|file| file.meta == chunk.meta);
    if offset == 0 && !is_same_snapshot {
        *file = Some(PartialFile { meta: chunk.meta.clone(), data: Vec::new() });
    }
    let file = file.as_mut().filter(|file| file.meta == chunk.meta && offset <= file.data.len())?;
    // A chunk comes again if its response was lost.
    if offset == file.data.len() {
        file.data.extend(&chunk.data);
    }
    Some(file.data.clone())
}
