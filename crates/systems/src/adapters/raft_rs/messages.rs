//! Sends raft-rs messages, and summarizes them for the property checkers.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::to_sim_id;
use raft::eraftpb::{Message, MessageType};
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::Term;
use whitewater_sim::effects::Effects;

/// Summarizes a message for the checkers.
pub(super) fn describe(message: &Message) -> MessageInfo {
    let kind = rpc_kind(message.msg_type).unwrap_or(Kind::Other);
    let base_info = MessageInfo { kind, term: sender_term(message), ..MessageInfo::default() };
    match base_info.kind {
        Kind::Other if message.msg_type == MessageType::MsgRequestPreVoteResponse => {
            MessageInfo { granted: Some(!message.reject), ..base_info }
        }
        Kind::RequestVote | Kind::Other | Kind::Named(_) => base_info,
        Kind::InstallSnapshot => {
            MessageInfo { prev_log_index: message.get_snapshot().get_metadata().index, ..base_info }
        }
        Kind::RequestVoteReply => MessageInfo { granted: Some(!message.reject), ..base_info },
        Kind::AppendEntries => MessageInfo {
            commit_index: Some(message.commit),
            prev_log_index: message.index,
            entries: message.entries.len() as u32,
            ..base_info
        },
        Kind::AppendEntriesReply if message.msg_type == MessageType::MsgHeartbeatResponse => base_info,
        Kind::AppendEntriesReply if message.reject => {
            MessageInfo { granted: Some(false), prev_log_index: message.index, ..base_info }
        }
        Kind::AppendEntriesReply => {
            MessageInfo { granted: Some(true), acknowledged: Some(message.index), ..base_info }
        }
    }
}

/// Maps a message type to the paper's RPC, or returns the crate's own name as `Err` if there is none.
/// The crate's separate heartbeat messages map to AppendEntries.
pub(super) fn rpc_kind(message_type: MessageType) -> Result<Kind, &'static str> {
    use MessageType as M;
    match message_type {
        M::MsgRequestVote => Ok(Kind::RequestVote),
        M::MsgRequestVoteResponse => Ok(Kind::RequestVoteReply),
        M::MsgAppend | M::MsgHeartbeat => Ok(Kind::AppendEntries),
        M::MsgAppendResponse | M::MsgHeartbeatResponse => Ok(Kind::AppendEntriesReply),
        M::MsgSnapshot => Ok(Kind::InstallSnapshot),
        M::MsgHup => Err("Hup"),
        M::MsgBeat => Err("Beat"),
        M::MsgPropose => Err("Propose"),
        M::MsgUnreachable => Err("Unreachable"),
        M::MsgSnapStatus => Err("SnapStatus"),
        M::MsgCheckQuorum => Err("CheckQuorum"),
        M::MsgTransferLeader => Err("TransferLeader"),
        M::MsgTimeoutNow => Err("TimeoutNow"),
        M::MsgReadIndex => Err("ReadIndex"),
        M::MsgReadIndexResp => Err("ReadIndexReply"),
        M::MsgRequestPreVote => Err("PreVote"),
        M::MsgRequestPreVoteResponse => Err("PreVoteReply"),
    }
}

/// The sender's current term. PreVote requests and granted PreVote replies carry the next term
/// instead. Such a reply does not reveal the voter's term, so it is reported as 0.
fn sender_term(message: &Message) -> Term {
    match (message.msg_type, message.reject) {
        (MessageType::MsgRequestPreVote, _) => message.term.saturating_sub(1),
        (MessageType::MsgRequestPreVoteResponse, false) => 0,
        (_, _) => message.term,
    }
}

/// Sends a message without copying it.
pub(super) fn send_message(message: Message, effects: &mut Effects<'_, Server>) {
    let to = to_sim_id(message.to).expect("raft-rs sent a message without a recipient");
    if rpc_kind(message.msg_type).is_ok() {
        effects.send_with(to, &describe(&message), |slot| *slot = message);
    } else {
        // Only `send` names the message. These are rare and small.
        effects.send(to, &message);
    }
}
