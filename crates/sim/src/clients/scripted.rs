//! Scripted clients, whose every request is listed in the scenario as an `Action::Ask`. Scripted
//! clients ignore leader hints and retry only when the scenario says so.

use crate::clients::{ClientKind, Clients, NewOperation, workload};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::KeyGenerator;
use whitewater_scenario::plan::ScriptedRequest;

impl Clients {
    /// Starts a request from the given scripted client. The request reaches node `to` without network
    /// delay. Returns `None` if the request is a retry but the client has not sent anything yet.
    pub(crate) fn start_scripted_request(
        &mut self,
        scripted_client_id: u32,
        request_kind: ScriptedRequest,
        to: NodeId,
        now: Nanos,
        keys: &mut KeyGenerator,
    ) -> Option<NewOperation> {
        let existing_client =
            self.clients.iter().position(|client| client.kind == ClientKind::Scripted(scripted_client_id));
        // A new client would change the numbers of later ones.
        if existing_client.is_none() && request_kind == ScriptedRequest::Again {
            return None;
        }
        let client = existing_client.map_or_else(
            || self.add_client(ClientKind::Scripted(scripted_client_id), keys),
            |index| index as u32,
        );
        self.clients[client as usize].presumed_leader = to;
        let (session, operation) = match request_kind {
            ScriptedRequest::Again => {
                // A retry keeps its session and serial number, so that the system can recognize it as a
                // duplicate (thesis §6.3).
                let session = self.sessions.iter().rposition(|session| session.client == client)?;
                let operation = self.sessions[session].operation?;
                return Some(NewOperation {
                    request: self.send(session as u32, to, now),
                    operation,
                    next_request_delay: None,
                });
            }
            ScriptedRequest::Get(_)
            | ScriptedRequest::Put(_)
            | ScriptedRequest::Append(_)
            | ScriptedRequest::CompareAndSet(_) => {
                let session = self.acquire_idle_session(client);
                let value = self.next_command(session).word();
                (
                    session,
                    workload::scripted_operation(
                        request_kind,
                        value,
                        self.clients[client as usize].last_seen_value,
                    )?,
                )
            }
        };
        self.clients[client as usize].operation_count += 1;
        let op_number = self.clients[client as usize].operation_count;
        let request = self.begin_operation(session, operation, op_number, now);
        Some(NewOperation { request, operation, next_request_delay: None })
    }
}
