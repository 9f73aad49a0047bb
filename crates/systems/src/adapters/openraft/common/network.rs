//! Calls between nodes, on the simulator's messages.

use super::io::{IoRequest, NodeIo, SimulatedIo};
use super::wire::{Request, Response, Wire};
use super::{AppendEntriesRequest, executor};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::oneshot;
use whitewater_check::types::NodeId;

/// Number of recent request IDs kept per peer.
const MAX_RECENT_REQUEST_IDS: usize = 1000;

/// An outstanding RPC. Dropping it discards the response.
pub(super) struct Call {
    io: SimulatedIo,
    pub(super) id: u64,
    response: oneshot::Receiver<Rc<Response>>,
}

impl Call {
    pub(super) fn start(io: &SimulatedIo, to: NodeId, follows: Option<u64>, request: Request) -> Self {
        let (sender, response) = oneshot::channel();
        let mut state = io.state.borrow_mut();
        state.last_request_id += 1;
        let id = state.last_request_id;
        state.response_senders.insert(id, sender);
        state
            .pending_requests
            .push(IoRequest::Send(to, Wire::Request { id, follows, request: request.into() }));
        Self { io: io.clone(), id, response }
    }

    /// Waits for the response, without a timeout. Fails if the peer refuses the connection.
    pub(super) async fn response(mut self) -> io::Result<Rc<Response>> {
        if let Ok(response) = (&mut self.response).await {
            return Ok(response);
        }
        // If a refusal took no time, a caller that retries at once would never end its step.
        executor::sleep(Duration::from_millis(1)).await;
        Err(io::ErrorKind::ConnectionRefused.into())
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.io.abort_call(self.id);
    }
}

impl NodeIo {
    pub(super) fn deliver_response(&self, request_id: u64, response: &Rc<Response>) {
        // A late or duplicate response finds no call.
        if let Some(sender) = self.state.borrow_mut().response_senders.remove(&request_id) {
            _ = sender.send(Rc::clone(response));
        }
    }

    pub(super) fn abort_call(&self, request_id: u64) {
        self.state.borrow_mut().response_senders.remove(&request_id);
    }

    /// Shortens a batch to what one call carries. Returns true if entries were left out.
    pub(super) fn shorten(&self, request: &mut AppendEntriesRequest) -> bool {
        let is_too_long = request.entries.len() > self.habits.entries_per_call;
        request.entries.truncate(self.habits.entries_per_call);
        is_too_long
    }
}

/// Does for one peer's requests what TCP would: it drops duplicates, and keeps the order within a stream.
#[derive(Clone, Debug, Default)]
pub(super) struct Inbox {
    served_ids: BTreeSet<u64>,
    /// Requests that have overtaken the previous one in their stream, by the ID of that one.
    early_requests: BTreeMap<u64, (u64, Rc<Request>)>,
}

impl Inbox {
    /// Passes the requests that are now due to `serve`, in order.
    pub(super) fn receive(
        &mut self,
        id: u64,
        follows: Option<u64>,
        request: &Rc<Request>,
        mut serve: impl FnMut(u64, Rc<Request>),
    ) {
        let mut next = Some((id, Rc::clone(request)));
        if let Some(previous) = follows.filter(|previous| !self.served_ids.contains(previous)) {
            self.early_requests.extend(next.take().map(|request| (previous, request)));
        }
        while let Some((id, request)) = next.filter(|(id, _)| self.served_ids.insert(*id)) {
            serve(id, request);
            next = self.early_requests.remove(&id);
        }
        while self.served_ids.len() > MAX_RECENT_REQUEST_IDS {
            self.served_ids.pop_first();
        }
    }
}
