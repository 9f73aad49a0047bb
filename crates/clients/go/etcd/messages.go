package main

import (
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"whitewater"
)

// send passes a message to the network or, if it is a response of the storage, back to the library.
func (n *node) send(message *raftpb.Message, do *whitewater.Effects) {
	if message.GetTo() == n.id {
		// A node that has been removed rejects its own acknowledgements.
		_ = n.raw.Step(message)
		return
	}
	// The receiver may append to this slice, which points into the sender's log.
	message.Entries = slices.Clip(message.Entries)
	sent := n.described(message)
	sent.Body = n.encode(message, do)
	if sent.Kind != whitewater.AppendEntriesReply {
		do.LogPosition(message.GetIndex(), message.GetLogTerm())
	}
	do.Send(sent)
}

func (n *node) sendAll(messages []*raftpb.Message, do *whitewater.Effects) {
	for _, message := range messages {
		n.send(message, do)
	}
}

// described describes a message to the checkers.
func (n *node) described(message *raftpb.Message) whitewater.Message {
	sent := whitewater.Message{
		To:           int(message.GetTo()),
		Term:         message.GetTerm(),
		Granted:      !message.GetReject(),
		PrevLogIndex: message.GetIndex(),
		Entries:      len(message.Entries),
		CommitIndex:  message.GetCommit(),
	}
	switch kind := message.GetType(); kind {
	case raftpb.MsgVote:
		sent.Kind = whitewater.RequestVote
	case raftpb.MsgVoteResp:
		sent.Kind = whitewater.RequestVoteReply
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		sent.Kind = whitewater.AppendEntries
	case raftpb.MsgAppResp:
		sent.Kind, sent.Acknowledged = whitewater.AppendEntriesReply, message.GetIndex()
	case raftpb.MsgHeartbeatResp:
		// It acknowledges no entries.
		sent.Kind = "HeartbeatReply"
	case raftpb.MsgSnap:
		sent.Kind, sent.PrevLogIndex = whitewater.InstallSnapshot, message.GetSnapshot().GetMetadata().GetIndex()
	case raftpb.MsgPreVote:
		// These carry a proposed term, not the sender's current term.
		sent.Kind, sent.Term = "PreVote", *n.inner.term
	case raftpb.MsgPreVoteResp:
		sent.Kind, sent.Term = "PreVoteReply", *n.inner.term
	case raftpb.MsgTransferLeader:
		// Like a forwarded proposal, it promises nothing, so the library sends it before its term is durable.
		sent.Kind, sent.Term = "TransferLeader", 0
	default:
		sent.Kind = whitewater.Kind(strings.TrimPrefix(kind.String(), "Msg"))
	}
	return sent
}
