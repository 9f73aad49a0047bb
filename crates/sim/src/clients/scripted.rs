//! Clients that a scenario controls request by request, with `Act::Ask`. They follow no hints and never retry by
//! themselves.

use crate::clients::{ClientKind, Clients, NewOperation, workload};
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::Keys;
use whitewater_scenario::plan::ScriptedRequest;

impl Clients {
    /// Starts a request from scripted client `script_id`, which reaches `to` without network delay.
    /// Returns `None` if a retry is requested but the client has not sent anything yet.
    pub(crate) fn scripted_request(
        &mut self,
        script_id: u32,
        request_kind: ScriptedRequest,
        to: NodeId,
        now: Nanos,
        keys: &Keys,
    ) -> Option<NewOperation> {
        let existing = self.clients.iter().position(|client| client.kind == ClientKind::Scripted(script_id));
        let client =
            existing.map_or_else(|| self.add(ClientKind::Scripted(script_id), keys), |index| index as u32);
        self.clients[client as usize].target = to;
        let (session, operation) = match request_kind {
            ScriptedRequest::Again => {
                // A retry keeps its session and serial number, so that the system can recognize it as a
                // duplicate (thesis §6.3).
                let session = self.sessions.iter().rposition(|session| session.client == client)?;
                let operation = self.sessions[session].operation?;
                return Some(NewOperation {
                    request: self.send(session as u32, to),
                    operation,
                    next_delay: None,
                });
            }
            ScriptedRequest::Get(_)
            | ScriptedRequest::Put(_)
            | ScriptedRequest::Append(_)
            | ScriptedRequest::CompareAndSet(_) => {
                let session = self.idle_session(client);
                let value = self.next_command(session).word();
                (
                    session,
                    workload::scripted_operation(
                        request_kind,
                        value,
                        self.clients[client as usize].last_seen,
                    )?,
                )
            }
        };
        self.clients[client as usize].operation_count += 1;
        let op_number = self.clients[client as usize].operation_count;
        let request = self.begin(session, operation, op_number, now);
        Some(NewOperation { request, operation, next_delay: None })
    }
}
