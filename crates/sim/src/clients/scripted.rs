//! Clients that a scenario controls request by request, with `Act::Ask`. They follow no hints and never retry by
//! themselves.

use crate::clients::{Asked, Clients, Kind, workload};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::chance::Keys;
use whitewater_scenario::plan::Ask;

impl Clients {
    /// Lets the client with this number send a request to `to`, where it arrives at once. Returns `None` if the client
    /// is to repeat its last request and has not sent any.
    pub(crate) fn told(
        &mut self,
        number: u32,
        ask: Ask,
        to: NodeId,
        now: Nanos,
        keys: &Keys,
    ) -> Option<Asked> {
        let known = self.clients.iter().position(|client| client.kind == Kind::Told(number));
        let client = known.map_or_else(|| self.add(Kind::Told(number), keys), |place| place as u32);
        self.clients[client as usize].target = to;
        let (session, operation) = match ask {
            Ask::Again => {
                let session = self.sessions.iter().rposition(|session| session.client == client)?;
                let operation = self.sessions[session].operation?;
                return Some(Asked { request: self.send(session as u32, to), operation, next: None });
            }
            Ask::Get(_) | Ask::Put(_) | Ask::Append(_) | Ask::CompareAndSet(_) => {
                let session = self.idle_session(client);
                let value = self.next_command(session).word();
                (session, workload::told(ask, value, self.clients[client as usize].known)?)
            }
        };
        self.clients[client as usize].asked += 1;
        let nth = self.clients[client as usize].asked;
        let request = self.begin(session, operation, nth, now);
        Some(Asked { request, operation, next: None })
    }
}
